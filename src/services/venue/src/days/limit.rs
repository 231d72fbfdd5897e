//! The limit of a day's length. The feed's timestamps count from the day's midnight and hold 78
//! hours, so a day that nothing else ends is ended at its third midnight.

use std::collections::BTreeSet;

use rialto_config::Zone;
use rialto_protocol::types::event::{DayEnded, DayStarted, PortDefined};
use rialto_protocol::types::{Nanos, OwnPort, PortId, Rules};

use super::step::Step;

/// Noon of the day that begins with the third midnight, also if the clocks change before it.
const TO_FOURTH_NOON: Nanos = Nanos::from_secs(84 * 3_600);

/// What the event log says about the limit of its last day.
#[derive(Debug, Default)]
pub(super) struct DayLimit {
    /// The ports of this program.
    own_ports: BTreeSet<PortId>,
    midnight: Nanos,
    started: Nanos,
    /// Whether the day began under rules that limit it.
    applies: bool,
    end: Option<End>,
}

#[derive(Clone, Copy, Debug)]
struct End {
    time: Nanos,
    /// Whether this program ended the day, and not an operator.
    is_own: bool,
}

impl DayLimit {
    pub(super) fn learn_port(&mut self, defined: &PortDefined) {
        if OwnPort::named(defined.name) == Some(OwnPort::Days) {
            self.own_ports.insert(defined.port);
        }
    }

    pub(super) const fn learn_start(&mut self, day: &DayStarted, time: Nanos) {
        self.midnight = day.midnight;
        self.started = time;
        self.applies = false;
        self.end = None;
    }

    /// The start of a day repeats the active version. A later activation does not count, because
    /// it would end a day that is older than the limit at once.
    pub(super) fn learn_rules(&mut self, rules: Rules, time: Nanos) {
        if time == self.started {
            self.applies = rules.days_end_in_time();
        }
    }

    pub(super) fn learn_end(&mut self, ended: &DayEnded, time: Nanos) {
        self.end = Some(End { time, is_own: self.own_ports.contains(&ended.header.port) });
    }

    /// The step that the limit asks for. A calendar starts the next day itself, and a day that an
    /// operator has ended stays ended.
    pub(super) fn next(&self, zone: &Zone, has_calendar: bool) -> Option<Step> {
        if !self.applies {
            return None;
        }
        let (_, limit) = zone.today(self.midnight.after(TO_FOURTH_NOON));
        let Some(end) = self.end else { return Some(Step::End(limit)) };
        let was_reached = end.is_own && end.time >= limit;
        (was_reached && !has_calendar).then_some(Step::StartAfterLimit(limit))
    }
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::Date;
    use zerocopy::FromZeros as _;

    use super::*;

    const OWN: PortId = PortId(7);
    const OPERATOR: PortId = PortId(8);

    /// Hours after the midnight of a Monday.
    fn hour(hours: u64) -> Nanos {
        "2026-11-23".parse::<Date>().unwrap().midnight().after(Nanos::from_secs(hours * 3_600))
    }

    /// A day that began at 09:00 under this version.
    fn day(version: u32) -> DayLimit {
        let mut limit = DayLimit::default();
        let name = OwnPort::Days.names()[0];
        limit.learn_port(&PortDefined { name, port: OWN, ..PortDefined::new_zeroed() });
        limit.learn_start(&DayStarted { midnight: hour(0), ..DayStarted::new_zeroed() }, hour(9));
        limit.learn_rules(Rules::of(version), hour(9));
        limit
    }

    fn ended(port: PortId, time: Nanos) -> DayLimit {
        let mut limit = day(8);
        let mut event = DayEnded::new_zeroed();
        event.header.port = port;
        limit.learn_end(&event, time);
        limit
    }

    #[test]
    fn an_open_day_ends_at_its_third_midnight() {
        for has_calendar in [false, true] {
            assert_eq!(day(8).next(&Zone::UTC, has_calendar), Some(Step::End(hour(72))));
        }
    }

    #[test]
    fn a_day_that_began_under_earlier_rules_goes_on_after_the_activation() {
        let mut limit = day(7);
        limit.learn_rules(Rules::of(8), hour(100));
        assert_eq!(limit.next(&Zone::UTC, false), None);
    }

    #[test]
    fn only_a_day_that_the_limit_has_ended_is_followed_by_the_next() {
        let start = Some(Step::StartAfterLimit(hour(72)));
        assert_eq!(ended(OWN, hour(72)).next(&Zone::UTC, false), start);
        assert_eq!(ended(OWN, hour(72)).next(&Zone::UTC, true), None, "the calendar starts it");
        assert_eq!(ended(OWN, hour(17)).next(&Zone::UTC, false), None, "a former calendar's end");
        assert_eq!(ended(OPERATOR, hour(80)).next(&Zone::UTC, false), None);
    }
}
