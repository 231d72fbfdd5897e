//! Sends sessions the messages that they have missed or asked for again, each session in its turn.

use rialto_net::Transport;
use rialto_protocol::types::event::{EventHeader, LogEvent};
use rialto_protocol::types::{DownReason, Nanos, PortId};
use rialto_runtime::agent::{AgentError, WorkResult};
use rialto_runtime::log::error;
use rialto_runtime::log::tracing::field::display;

use super::connection::{ClientConnection, LoginState, Turn};
use super::core::Core;
use super::history::Job;

/// Sessions that have a turn in one duty cycle.
const TURNS_PER_CYCLE_MAX: usize = 64;
/// Messages that one session gets in one turn.
const MESSAGES_PER_TURN_MAX: usize = 64;
/// Recent events that are read in one turn, which takes some hundred microseconds.
const STEPS_PER_TURN_MAX: usize = 192;

impl Core {
    pub(super) fn catch_up<T: Transport>(&mut self, transport: &mut T) -> usize {
        let mut work = 0;
        while let Some(job) = self.history.take_back() {
            self.continue_after(job, transport);
            work += 1;
        }
        for _ in 0..self.lagging.len().min(TURNS_PER_CYCLE_MAX) {
            let Some(token) = self.lagging.pop_front() else { break };
            let Some(slot) = self.slot_of_token(token) else { continue };
            let Some(connection) = &mut self.connections[slot as usize] else { continue };
            connection.turn = Turn::None;
            let LoginState::Up { port, .. } = connection.login else { continue };
            for is_retransmission in [false, true] {
                match self.send_missed(slot, port, is_retransmission, transport) {
                    Ok(done) => work += done,
                    Err(error) => self.end_unreadable(slot, &error, transport),
                }
            }
            let again =
                self.peers.retransmission(slot).is_some_and(|it| it.is_due() && !it.cursor.is_lent);
            let Some(ClientConnection { cursor, turn, .. }) = &self.connections[slot as usize]
            else {
                continue;
            };
            let goes_on = (again || !(cursor.is_live || cursor.is_lent)) && *turn != Turn::Parked;
            if cursor.is_live {
                self.end_session(slot, transport);
            }
            if goes_on {
                self.lag(slot);
            }
        }
        work
    }

    fn continue_after<T: Transport>(&mut self, job: Job, transport: &mut T) {
        let Some(slot) = self.slot_of_token(job.of) else { return };
        if let Err(error) = job.outcome {
            return self.end_unreadable(slot, &error.into(), transport);
        }
        match (self.peers.retransmission(slot), &mut self.connections[slot as usize]) {
            (Some(again), _) if job.is_retransmission => again.cursor.take_back(job.replay),
            (_, Some(connection)) => connection.cursor.take_back(job.replay),
            (_, None) => {}
        }
        self.lag(slot);
    }

    /// An unreadable part of the log only ends the session that needs it.
    fn end_unreadable<T: Transport>(&mut self, slot: u32, error: &AgentError, transport: &mut T) {
        let Some(connection) = &self.connections[slot as usize] else { return };
        if connection.reads_day_before {
            // Retention has taken that day. Further logins to it are refused.
            self.day_before = None;
        } else if let LoginState::Up { port, .. } = connection.login {
            self.counters.unreadable += 1;
            if self.log_limits.alarms.has_room(self.now) {
                let name = connection.port_name(&self.ports).map(display);
                error!(
                    name, %port, %error,
                    "cannot read the port's events from the log: run `rialto log verify`"
                );
            }
        }
        self.disconnect(slot, DownReason::Lost, transport);
    }

    /// One turn of the session's stream or, with `is_retransmission`, of its retransmission request.
    fn send_missed<T: Transport>(
        &mut self,
        slot: u32,
        port: PortId,
        is_retransmission: bool,
        transport: &mut T,
    ) -> WorkResult {
        let Some(connection) = &mut self.connections[slot as usize] else { return Ok(0) };
        let (midnight, ports) = match &mut self.day_before {
            _ if !connection.reads_day_before => {
                (self.day.map_or(Nanos::ZERO, |day| day.midnight), &mut self.ports)
            }
            Some((day, ports)) => (day.midnight, ports),
            None => return Err("the day before is no longer in the log".into()),
        };
        // The link needs the peers meanwhile. An error ends the session, and its request with it.
        let again =
            self.peers.retransmission(slot).filter(|again| is_retransmission && again.is_due());
        let mut again = again.map(|again| (std::mem::take(&mut again.cursor), again.end));
        let (cursor, end, count) = match &mut again {
            Some((cursor, end)) => (cursor, *end, &mut self.counters.messages_retransmitted),
            None if is_retransmission => return Ok(0),
            None => (&mut connection.cursor, u32::MAX, &mut self.counters.messages_replayed),
        };
        let (day_start, mut sent, mut steps, mut has_room) = (ports.day_start, 0, 0, true);
        while sent < MESSAGES_PER_TURN_MAX
            && steps < STEPS_PER_TURN_MAX
            && cursor.next < end
            && !cursor.is_lent
        {
            let next = cursor.next;
            let Some(replay) = ports.stream_mut(port).and_then(|it| cursor.replay(it, day_start))
            else {
                break;
            };
            if let Some(message) = replay.first() {
                let (lines, event) = (message.lines(), LogEvent::parse(message.lines())?);
                let of = EventHeader::view(lines).map_or(PortId::NONE, |header| header.port);
                let form = ports.form_for(port, of);
                let packet = self.encoder.encode(form, (lines, message.stamp), &event, midnight);
                has_room = connection.link.send(next, &packet, &mut self.peers, transport);
                if !has_room {
                    break;
                }
                replay.pass();
                connection.session.note_sent(self.now);
                (cursor.next, sent, *count) = (next + 1, sent + 1, *count + 1);
            } else if self.history.is_cold(replay) {
                self.history.lend(connection.token, is_retransmission, cursor.lend());
            } else {
                replay.step(&mut self.history.log)?;
                steps += 1;
            }
        }
        if let Some(((cursor, _), again)) = again.zip(self.peers.retransmission(slot)) {
            again.cursor = cursor;
        }
        if !has_room {
            self.park(slot);
        }
        Ok(sent + steps)
    }
}
