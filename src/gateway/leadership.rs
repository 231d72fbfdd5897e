//! Decides when a gateway serves: only while its node leads, after the start of the node's term and
//! of the trading day are in the event log.

use rialto_protocol::types::SessionId;

/// The phase of a gateway, and the term that the event log has reached.
#[derive(Debug)]
pub(super) struct Leadership {
    phase: Phase,
    /// The latest term whose start is in the event log.
    begun: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// This node does not lead.
    Follows,
    /// This node leads, and the gateway reads the event log up to the start of `term` and of `day`.
    Starts { term: u32, day: FirstDay },
    /// Participants may connect.
    Serves { term: u32 },
}

/// The trading day that must have started before a gateway serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FirstDay {
    /// None: a lone node without a day serves its operators.
    Optional,
    /// Any: in a cluster, the first leader defines the market after the cluster has started.
    Any,
    /// The day that starts together with the term.
    This(SessionId),
}

impl Leadership {
    /// `term` is the term that a lone node leads from its start on, and `day` the day that starts
    /// with it, if any. 0 = the node belongs to a cluster, which calls [`Leadership::lead`].
    pub(super) fn new(term: u32, day: Option<SessionId>) -> Self {
        let day = day.map_or(FirstDay::Optional, FirstDay::This);
        let phase = if term == 0 { Phase::Follows } else { Phase::Starts { term, day } };
        Self { phase, begun: 0 }
    }

    pub(super) fn lead(&mut self, term: u32) {
        self.phase = Phase::Starts { term, day: FirstDay::Any };
    }

    pub(super) fn follow(&mut self) {
        self.phase = Phase::Follows;
    }

    /// Notes the start of a term in the event log. The start of another node's term ends service.
    pub(super) fn note_term(&mut self, begun: u32) {
        self.begun = begun;
        if matches!(self.phase, Phase::Serves { term } if term != begun) {
            self.phase = Phase::Follows;
        }
    }

    /// Whether the term has started, and the day that is needed. `latest` is the latest day in the
    /// event log.
    pub(super) fn may_serve(&self, latest: Option<SessionId>) -> bool {
        let Phase::Starts { term, day } = self.phase else { return false };
        let has_day = match day {
            FirstDay::Optional => true,
            FirstDay::Any => latest.is_some(),
            FirstDay::This(day) => latest == Some(day),
        };
        self.begun == term && has_day
    }

    /// Starts to serve in the term that has begun, and returns it.
    pub(super) fn serve(&mut self) -> u32 {
        assert!(
            matches!(self.phase, Phase::Starts { term, .. } if term == self.begun),
            "a gateway serves only in its node's term"
        );
        self.phase = Phase::Serves { term: self.begun };
        self.begun
    }

    pub(super) const fn serves(&self) -> bool {
        matches!(self.phase, Phase::Serves { .. })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAYS: [SessionId; 2] = [SessionId(*b"0000000001"), SessionId(*b"0000000002")];

    #[test]
    fn a_lone_node_serves_after_its_term_and_the_new_day_have_started() {
        let mut gateway = Leadership::new(3, Some(DAYS[1]));
        gateway.note_term(2);
        assert!(!gateway.may_serve(Some(DAYS[1])));
        gateway.note_term(3);
        assert!(!gateway.may_serve(Some(DAYS[0])));
        assert!(gateway.may_serve(Some(DAYS[1])) && !gateway.serves());
        assert_eq!(gateway.serve(), 3);
        assert!(gateway.serves());
    }

    #[test]
    fn a_lone_node_without_a_day_serves_its_operators() {
        let mut gateway = Leadership::new(1, None);
        gateway.note_term(1);
        assert!(gateway.may_serve(None));
    }

    #[test]
    fn a_member_serves_while_it_leads_and_a_day_has_started() {
        let mut gateway = Leadership::new(0, None);
        // The event log may reach the term before the gateway is told that its node leads.
        gateway.note_term(5);
        assert!(!gateway.may_serve(Some(DAYS[0])));
        gateway.lead(5);
        assert!(!gateway.may_serve(None));
        assert!(gateway.may_serve(Some(DAYS[0])));
        gateway.serve();
        gateway.follow();
        assert!(!gateway.serves() && !gateway.may_serve(Some(DAYS[0])));
    }

    #[test]
    fn the_start_of_another_nodes_term_ends_service() {
        let mut gateway = Leadership::new(0, None);
        gateway.lead(5);
        gateway.note_term(5);
        gateway.serve();
        gateway.note_term(6);
        assert!(!gateway.serves() && !gateway.may_serve(Some(DAYS[0])));
    }
}
