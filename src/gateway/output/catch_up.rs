//! Sends sessions the messages that they have missed or asked for again, each session in its turn.

use std::mem;

use rialto_net::Transport;
use rialto_protocol::types::event::{Event, EventHeader};
use rialto_protocol::types::{DownReason, Nanos, PortId};
use rialto_runtime::agent::{AgentError, WorkResult};
use tracing::error;
use tracing::field::display;

use super::history::Job;
use super::replay::{Cursor, Purpose};
use crate::core::Core;
use crate::sessions::connection::{LoginState, Turn};

/// Sessions that have a turn in one duty cycle.
const TURNS_PER_CYCLE_MAX: usize = 64;
/// Messages that one session gets in one turn.
const MESSAGES_PER_TURN_MAX: usize = 64;
/// Recent events that are read in one turn, which takes some hundred microseconds.
const STEPS_PER_TURN_MAX: usize = 192;

/// The work done for a session in one turn.
#[derive(Debug, Default)]
struct TurnWork {
    /// Messages sent.
    messages: usize,
    /// Reads of the log on the gateway's thread.
    steps: usize,
    /// Whether the turn ended because the connection had no room.
    is_connection_full: bool,
}

impl Core {
    /// Gives lagging sessions their turns. Returns the amount of work done.
    pub(crate) fn catch_up<T: Transport>(&mut self, transport: &mut T) -> usize {
        let mut work = 0;
        while let Some(job) = self.history.take_back() {
            self.on_job_done(job, transport);
            work += 1;
        }
        // A session that joins the queue again has its next turn in the next duty cycle.
        for _ in 0..self.lagging.len().min(TURNS_PER_CYCLE_MAX) {
            let Some(token) = self.lagging.pop_front() else { break };
            if let Some(slot) = self.slot_of_token(token) {
                work += self.take_turn(slot, transport);
            }
        }
        work
    }

    /// Sends a session some of its messages, and queues it again if more can be sent.
    fn take_turn<T: Transport>(&mut self, slot: u32, transport: &mut T) -> usize {
        let Some(connection) = &mut self.connections[slot as usize] else { return 0 };
        debug_assert_eq!(connection.turn, Turn::Queued, "the queue holds a session once");
        connection.turn = Turn::None;
        let LoginState::Up { port, .. } = connection.login else { return 0 };

        let mut work = 0;
        for purpose in [Purpose::Stream, Purpose::Retransmission] {
            match self.send_missed(slot, port, purpose, transport) {
                Ok(done) => work += done,
                Err(error) => self.end_unreadable(slot, &error, transport),
            }
        }

        // The history thread and the transport queue the session again when they are ready for it.
        let Some(connection) = &self.connections[slot as usize] else { return work };
        let request = self.peers.retransmission(slot);
        let can_retransmit = request.is_some_and(|it| it.is_due() && !it.cursor.is_lent);
        let can_replay = !connection.cursor.is_live && !connection.cursor.is_lent;
        let needs_turn = (can_retransmit || can_replay) && connection.turn != Turn::Parked;
        if connection.cursor.is_live {
            self.end_if_day_is_over(slot, transport);
        }
        if needs_turn {
            self.queue_turn(slot);
        }
        work
    }

    /// Gives a session its replay back from the history thread.
    fn on_job_done<T: Transport>(&mut self, job: Job, transport: &mut T) {
        let Some(slot) = self.slot_of_token(job.token) else { return };
        if let Err(error) = job.outcome {
            return self.end_unreadable(slot, &error.into(), transport);
        }
        if let Some(cursor) = self.cursor_mut(slot, job.purpose) {
            cursor.take_back(job.replay);
        }
        self.queue_turn(slot);
    }

    fn cursor_mut(&mut self, slot: u32, purpose: Purpose) -> Option<&mut Cursor> {
        match purpose {
            Purpose::Stream => Some(&mut self.connections[slot as usize].as_mut()?.cursor),
            Purpose::Retransmission => Some(&mut self.peers.retransmission(slot)?.cursor),
        }
    }

    /// An unreadable part of the log only ends the session that needs it.
    fn end_unreadable<T: Transport>(&mut self, slot: u32, error: &AgentError, transport: &mut T) {
        let Some(connection) = &self.connections[slot as usize] else { return };
        if connection.reads_day_before {
            // Retention has removed that day. Further logins to it are refused.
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

    /// Sends one turn's messages of the session's stream, or of its retransmission request.
    fn send_missed<T: Transport>(
        &mut self,
        slot: u32,
        port: PortId,
        purpose: Purpose,
        transport: &mut T,
    ) -> WorkResult {
        let Some(connection) = &mut self.connections[slot as usize] else { return Ok(0) };
        if connection.reads_day_before && self.day_before.is_none() {
            return Err("the day before is no longer in the log".into());
        }
        // The cursor is moved out for the turn, because sending borrows its owner. An error loses
        // it, but also ends the session.
        let (mut cursor, end) = match purpose {
            Purpose::Stream => (mem::take(&mut connection.cursor), u32::MAX),
            Purpose::Retransmission => match self.peers.retransmission(slot) {
                Some(request) if request.is_due() => (mem::take(&mut request.cursor), request.end),
                _ => return Ok(0),
            },
        };
        let work = self.send_range(slot, port, purpose, &mut cursor, end, transport)?;
        if let Some(place) = self.cursor_mut(slot, purpose) {
            *place = cursor;
        }
        if work.is_connection_full {
            self.park(slot);
        }
        Ok(work.messages + work.steps)
    }

    /// Sends messages from `cursor` on and before number `end`, as far as one turn allows.
    fn send_range<T: Transport>(
        &mut self,
        slot: u32,
        port: PortId,
        purpose: Purpose,
        cursor: &mut Cursor,
        end: u32,
        transport: &mut T,
    ) -> Result<TurnWork, AgentError> {
        let mut work = TurnWork::default();
        let Some(connection) = &mut self.connections[slot as usize] else { return Ok(work) };
        let (day, ports) = match &mut self.day_before {
            Some(before) if connection.reads_day_before => (Some(before.day), &mut before.ports),
            _ => (self.day, &mut self.ports),
        };
        let midnight = day.map_or(Nanos::ZERO, |day| day.midnight);
        let day_start = ports.day_start;

        while work.messages < MESSAGES_PER_TURN_MAX
            && work.steps < STEPS_PER_TURN_MAX
            && cursor.next < end
            && !cursor.is_lent
        {
            let next = cursor.next;
            let Some(stream) = ports.stream_mut(port) else { break };
            let Some(replay) = cursor.replay(stream, day_start) else { break };
            let Some(message) = replay.first() else {
                // The next message has yet to be read from the log.
                if self.history.is_cold(replay) {
                    self.history.lend(connection.token, purpose, cursor.lend());
                } else {
                    replay.step(&mut self.history.log)?;
                    work.steps += 1;
                }
                continue;
            };

            let lines = message.lines();
            let event = Event::parse(lines)?;
            let owner = EventHeader::view(lines).map_or(PortId::NONE, |header| header.port);
            let form = ports.form_for(port, owner);
            let packet = self.encoder.encode(form, lines, &event, message.stamp, midnight);
            if !connection.socket.send(next, &packet, &mut self.peers, transport) {
                work.is_connection_full = true;
                break;
            }
            replay.pop();
            cursor.next += 1;
            connection.session.note_sent(self.now);
            work.messages += 1;
            match purpose {
                Purpose::Stream => self.counters.messages_replayed += 1,
                Purpose::Retransmission => self.counters.messages_retransmitted += 1,
            }
        }
        Ok(work)
    }
}
