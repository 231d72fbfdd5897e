//! The strategy's process, and the socket on which it takes turns with the replay.

use std::ffi::OsString;
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::process::{Child, Command};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{env, thread};

use flate2::Crc;
use rialto_client::lockstep::{SOCKET, seal};
use rialto_local::TURN;
use rialto_runtime::sys::network::wait;
use rialto_runtime::sys::process::hand_on;

use super::IN_FLIGHT_BYTES_MAX;
use crate::error::{Error, Result};

/// Most answers come sooner than a sleeping process wakes up.
const SPIN: Duration = Duration::from_micros(100);

pub(super) struct Program<'a> {
    process: Child,
    socket: UnixStream,
    timeout: Duration,
    stop: &'a AtomicBool,
    buffer: Vec<u8>,
    has_answered: bool,
    checksum: Crc,
}

impl<'a> Program<'a> {
    pub(super) fn start(
        words: &[OsString],
        timeout: Duration,
        stop: &'a AtomicBool,
    ) -> Result<Self> {
        let (socket, theirs) = UnixStream::pair()?;
        socket.set_nonblocking(true)?;
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]).env(SOCKET, hand_on(&theirs)?.to_string());
        // Python would iterate over a set of strings in another order in each run.
        command.env("PYTHONHASHSEED", env::var_os("PYTHONHASHSEED").unwrap_or("0".into()));
        let failed = |why| Error::in_file(words[0].as_ref(), format!("cannot be started: {why}"));
        let process = command.spawn().map_err(failed)?;
        let buffer = vec![0; 4_096];
        Ok(Self {
            process,
            socket,
            timeout,
            stop,
            buffer,
            has_answered: false,
            checksum: Crc::new(),
        })
    }

    /// Sends these items as a turn. Returns false if the program has left.
    pub(super) fn tell(&mut self, items: &mut Vec<u8>) -> Result<bool> {
        seal(items);
        self.checksum.update(items);
        let start = Instant::now();
        let mut rest = &items[..];
        while !rest.is_empty() {
            match self.socket.write(rest) {
                Ok(count) => rest = &rest[count..],
                Err(why) if self.waits(&why, start, |it| wait::writable(it, TURN))? => {}
                Err(_) => return Ok(false),
            }
        }
        Ok(true)
    }

    /// The items of the program's turn; `None` if it has left.
    pub(super) fn hear(&mut self) -> Result<Option<&[u8]>> {
        let start = Instant::now();
        let mut filled = 0;
        let mut end = 4;
        while filled < end {
            match self.socket.read(&mut self.buffer[filled..]) {
                Ok(count @ 1..) => filled += count,
                Err(why) if self.waits(&why, start, |it| wait::readable(it, TURN))? => {}
                _ if filled == 0 => return Ok(None),
                _ => return Err("the program left in the middle of a turn".to_owned().into()),
            }
            let length = self.buffer[..filled].first_chunk().copied().map_or(0, u32::from_be_bytes);
            end = 4 + length as usize;
            if end > IN_FLIGHT_BYTES_MAX || filled > end {
                let head = self.buffer[..filled.min(20)].escape_ascii();
                return Err(format!(
                    "the program sent \"{head}\", which is not one turn of at most 64 MiB"
                )
                .into());
            }
            self.buffer.resize(self.buffer.len().max(end), 0);
        }
        self.has_answered = true;
        self.checksum.update(&self.buffer[..end]);
        Ok(Some(&self.buffer[4..end]))
    }

    /// Waits a moment for the socket. Returns false if the program has left.
    fn waits(
        &mut self,
        why: &io::Error,
        start: Instant,
        sleep: fn(&UnixStream) -> io::Result<()>,
    ) -> Result<bool> {
        if !matches!(why.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) {
            return Ok(false);
        }
        if start.elapsed() < SPIN {
            std::hint::spin_loop();
            return Ok(true);
        }
        // A child of the program may hold the socket open.
        if start.elapsed() > TURN && self.process.try_wait()?.is_some() {
            return Ok(false);
        }
        self.check_time(start, "answered")?;
        sleep(&self.socket)?;
        Ok(true)
    }

    fn check_time(&self, start: Instant, done: &str) -> Result<()> {
        if start.elapsed() > self.timeout || self.stop.load(Ordering::Relaxed) {
            let seconds = self.timeout.as_secs();
            return Err(format!(
                "the program has not {done} in {seconds} s; if it needs longer, raise --timeout"
            )
            .into());
        }
        Ok(())
    }

    /// Waits for the program's end, which must be a success.
    pub(super) fn finish(&mut self) -> Result<()> {
        let _closed = self.socket.shutdown(Shutdown::Write);
        let start = Instant::now();
        loop {
            match self.process.try_wait()? {
                Some(status) if !status.success() => {
                    return Err(format!("the program ended with {status}").into());
                }
                Some(_) if self.has_answered => return Ok(()),
                Some(_) => {
                    let why =
                        "the program ended before it answered; see docs/connecting/lockstep.md";
                    return Err(why.to_owned().into());
                }
                None => self.check_time(start, "ended")?,
            }
            thread::sleep(Duration::from_millis(1));
        }
    }

    pub(super) fn checksum(&self) -> u32 {
        self.checksum.sum()
    }
}

impl Drop for Program<'_> {
    fn drop(&mut self) {
        let _ended = self.process.kill().and_then(|()| self.process.wait());
    }
}
