//! The link to `rialto replay --lockstep`: a program's side of the [turns](crate::lockstep).

use std::env;
use std::io::{BufReader, Read as _, Write as _};
use std::os::unix::net::UnixStream;

use rialto_runtime::sys::process::inherited;

use super::port::MARKED;
use super::unanswered::{MARK, Unanswered};
use crate::ClientError;
use crate::lockstep::{self, END, HEADER_BYTES, Item, OUCH, TIME};

#[derive(Debug)]
pub(crate) struct Turns {
    socket: BufReader<UnixStream>,
    /// The answer to the current turn.
    answer: Vec<u8>,
    unanswered: Unanswered,
    /// The last nanosecond of the current turn.
    horizon: u64,
    has_ended: bool,
}

impl Turns {
    /// Joins the replay that has started this program, if one has, and appends its first turn.
    pub(crate) fn join(items: &mut Vec<u8>) -> Result<Option<Self>, ClientError> {
        let Some(number) = env::var(lockstep::SOCKET).ok().and_then(|it| it.parse().ok()) else {
            return Ok(None);
        };
        let socket = inherited(number).map_err(unreachable)?;
        let mut turns = Self {
            socket: BufReader::new(socket.into()),
            answer: Vec::new(),
            unanswered: Unanswered::default(),
            horizon: 0,
            has_ended: false,
        };
        turns.read(items)?;
        Ok(Some(turns))
    }

    /// Adds a request to the answer, with the time at which the program has sent it.
    pub(crate) fn queue(&mut self, time: u64, message: &[u8]) -> Result<(), ClientError> {
        if message.len() >= u16::MAX.into() {
            return Err(ClientError::TooLong(message.len()));
        }
        self.unanswered.sent(message);
        Item { kind: OUCH, time, message }.append_to(&mut self.answer);
        Ok(())
    }

    /// Adds a mark to the answer, and returns its number.
    pub(crate) fn mark(&mut self, time: u64) -> u64 {
        Item { kind: OUCH, time, message: &MARK }.append_to(&mut self.answer);
        self.unanswered.marked()
    }

    /// Answers the current turn, and appends the next.
    pub(crate) fn take(
        &mut self,
        timer: Option<u64>,
        items: &mut Vec<u8>,
    ) -> Result<(), ClientError> {
        if let Some(time) = timer {
            Item { kind: TIME, time, message: &[] }.append_to(&mut self.answer);
        }
        self.send_answer()?;
        self.read(items)
    }

    fn send_answer(&mut self) -> Result<(), ClientError> {
        lockstep::seal(&mut self.answer);
        let sent = self.socket.get_mut().write_all(&self.answer);
        self.answer.clear();
        sent.map_err(unreachable)
    }

    fn read(&mut self, items: &mut Vec<u8>) -> Result<(), ClientError> {
        let mut length = [0; 4];
        self.socket.read_exact(&mut length).map_err(unreachable)?;
        let mut at = items.len();
        items.resize(at + u32::from_be_bytes(length) as usize, 0);
        if let Err(error) = self.socket.read_exact(&mut items[at..]) {
            items.truncate(at);
            return Err(unreachable(error));
        }
        while let Some(Item { kind, time, message }) = Item::first_of(&items[at..]) {
            let size = HEADER_BYTES + message.len();
            self.horizon = time;
            self.has_ended |= kind == END;
            if kind == OUCH && self.unanswered.heard(message) {
                items[at] = MARKED;
            }
            at += size;
        }
        Ok(())
    }

    /// Plays on until all requests are answered, and appends those turns and the end.
    pub(crate) fn close(&mut self, now: u64, items: &mut Vec<u8>) -> Result<(), ClientError> {
        let mut heard = Ok(());
        if !self.unanswered.is_empty() {
            let mark = self.mark(now);
            while heard.is_ok() && !self.has_ended && !self.unanswered.has_heard(mark) {
                heard = self.take(None, items);
            }
        }
        Item { kind: END, time: self.horizon, message: &[] }.append_to(items);
        self.unanswered.give_up(heard)
    }
}

impl Drop for Turns {
    /// The replay counts a program that leaves a turn unanswered as failed.
    fn drop(&mut self) {
        let _replay_has_ended = self.send_answer();
    }
}

fn unreachable(source: std::io::Error) -> ClientError {
    ClientError::Io { action: "reach the replay", source }
}
