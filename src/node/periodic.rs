//! The periodic work of a node's main thread, which belongs to no stage.

use std::ops::Range;
use std::time::{Duration, Instant};

use rialto_event_store::Control;
use rialto_protocol::events;
use rialto_protocol::types::event::LogEvent;
use rialto_protocol::types::{LINE_BYTES, Position};
use rialto_runtime::agent::{real_time, steady_time};
use rialto_runtime::log::info;

use crate::administration::alone;
use crate::cluster::Role;
use crate::monitoring::health::Seen;
use crate::{Node, NodeError};

/// Commands committed after the last record are checked or written again after a failure.
const MARK_INTERVAL: Duration = Duration::from_secs(1);
/// A day that follows at once, as in a market that never closes, must not wait for the disk.
const SWITCH_DELAY: Duration = Duration::from_millis(500);
/// Event frames that are read in one call, so that a stop is noticed in between.
const NOTED_FRAMES_MAX: usize = 16_384;

impl Node {
    pub(super) fn poll(&mut self) -> Result<(), NodeError> {
        if let Some(access) = &mut self.access {
            access.poll();
        }
        self.latency.poll();
        self.devices.poll(steady_time());
        // A new process opens the port from the beginning, and shares its queues with no thread.
        #[cfg(feature = "dpdk")]
        if rialto_net::dpdk::Port::any_was_reset() {
            rialto_runtime::log::warn!("{}", NodeError::PortReset);
            return Err(NodeError::PortReset);
        }
        self.duties.poll();
        self.errors.look();
        if let Some(observing) = &mut self.observing {
            observing.poll(&self.commands);
        }
        self.note_days()?;
        if let Some(durability_switch) = &self.durability_switch {
            durability_switch
                .set(self.sync_commits_from.is_some_and(|from| from <= Instant::now()));
        }
        let leads = self.role.as_ref().is_none_or(|role| role.term() != 0);
        self.reload.poll(self.access.as_mut(), &self.supervisor, &self.devices);
        self.disk.poll(leads, &mut self.proposals);
        if let Some(key_ring) = &mut self.key_ring {
            key_ring.poll(leads, &mut self.proposals);
        }
        self.exchange.poll(leads, &mut self.proposals)?;
        if self.health.is_due() {
            self.report_health();
        }
        self.handle_requests();
        if self.background.is_none() {
            self.mark_durable()?;
        }
        Ok(())
    }

    pub(super) fn report_health(&mut self) {
        self.health.report(Seen {
            disk_troubles: self.disk.troubles(),
            disk_percent: self.disk.used(),
            refuses_orders: self.disk.refuses(),
            port_has_link: self.devices.has_link(),
            syncs_behind: self.background.is_some(),
            overdue_before: self.exchange.overdue_before(real_time()),
            has_joined: self.role.as_ref().is_none_or(Role::has_joined),
        });
    }

    /// Carries out operators' requests if the node is in no cluster; otherwise the replica does.
    fn handle_requests(&mut self) {
        while self.role.is_none()
            && let Some((request, responder)) = self.requests.take()
        {
            info!(?request, "operator's request");
            responder.send(alone::carry_out(&request, &mut self.proposals));
        }
    }

    /// Records the session id of each new trading day in the control file, so that the loss of a
    /// log does not lose it. A new day also ends the state "commits may be lost", because it has a
    /// new session id.
    pub(super) fn note_days(&mut self) -> Result<(), NodeError> {
        let mut routine = Range::default();
        for _ in 0..NOTED_FRAMES_MAX {
            self.events.skip_routine(&mut routine);
            let Some(frame) = self.events.next_frame()? else { break };
            for record in self.digests.rare_events(&frame) {
                if let Some(key_ring) = &mut self.key_ring {
                    key_ring.learn(record.lines);
                }
                self.exchange.note(record.lines)?;
                let day = match LogEvent::parse(record.lines) {
                    Ok(LogEvent::DayStarted(day)) => day,
                    Ok(LogEvent::DayEnded(_)) => {
                        self.health.day_open = false;
                        self.sync_commits_from = Some(Instant::now() + SWITCH_DELAY);
                        continue;
                    }
                    Ok(LogEvent::EntrySwitched(switched)) => {
                        self.disk.note(switched);
                        continue;
                    }
                    Ok(LogEvent::StateConfirmed(confirmed)) => {
                        if let Some(observing) = &mut self.observing {
                            observing.note(confirmed);
                        }
                        continue;
                    }
                    Ok(
                        events! {
                            TermStarted TimePassed SystemMessage Refused VenueLimitsSet
                            VersionActivated CurrencyDefined FirmDefined PortDefined AccountDefined
                            BalanceChanged InstrumentDefined TradingAction FeeSet RiskLimitSet
                            CalendarSet PriceBandSet SharesSplit TimeZoneSet FeeRemoved
                            ShortSalesSet PortWentUp PortWentDown AccountAnswered Modified Accepted
                            Rested Executed Canceled Rejected Replaced Reduced Restated
                            SelfMatchCanceled MassCanceled CrossTraded Indication TradeBusted
                            TradeCorrected CancelRejected FillBusted FillCorrected Reprinted
                            OrderIdentified RowPut TickTableDefined InstrumentNamed ActionNoted
                            IssueDefined
                        },
                    )
                    | Err(_) => continue,
                };
                (self.founds, self.health.day_open, self.sync_commits_from) = (false, true, None);
                self.control.update(|state| {
                    let session = state.session.max(day.session);
                    Control { cut: false, session, ..state }
                })?;
            }
        }
        Ok(())
    }

    /// Records regularly how far the command log is committed, if commits wait for the disk. After
    /// a failure of the machine, the node knows that this part was committed; after a failure of
    /// the process, it need not write this part again.
    fn mark_durable(&mut self) -> Result<(), NodeError> {
        if self.marked_at.elapsed() < MARK_INTERVAL {
            return Ok(());
        }
        self.marked_at = Instant::now();
        // The next frame will do, if this one is damaged.
        let Ok((durable, durable_sequence)) = self.durable_end() else { return Ok(()) };
        Ok(self.control.update(|state| Control { durable, durable_sequence, ..state })?)
    }

    /// The end of the committed commands that are on this node's disk: its position, and the
    /// sequence of the next command. A log in memory is never durable.
    pub(super) fn durable_end(&mut self) -> Result<(Position, u64), NodeError> {
        let end = self.role.as_ref().map_or_else(|| self.commands.committed(), Role::durable);
        if self.volatile || end == Position::FIRST {
            return Ok((Position::FIRST, 1));
        }
        let last = self.commands.frame_containing(Position(end.0 - LINE_BYTES as u64))?.header;
        Ok((end, last.first_sequence + u64::from(last.count)))
    }
}
