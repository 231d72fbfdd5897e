//! A session's messages in both directions as lines of text, for people who look for a fault.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::PathBuf;

use ironfix_core::message::RawMessage;
use ironfix_tagvalue::Decoder;
use rialto_protocol::types::Nanos;

use crate::fields;
use crate::journal::OWNER_ONLY;

/// The tags that can hold a credential: `SecureData`, `RawData`, `Password`, `NewPassword`, and the
/// encrypted forms of the last two.
const SECRET: [u32; 6] = [91, 96, 554, 925, 1402, 1404];
/// Longer values are cut.
const VALUE_BYTES_MAX: usize = 256;
/// Lines are written when they reach this size, and by [`MessageLog::flush`].
const BUFFER_BYTES: usize = 64 << 10;

#[derive(Debug)]
pub(crate) struct MessageLog {
    path: PathBuf,
    /// A file of this size is renamed, and replaces the previous one.
    file_bytes_max: u64,
    file: Option<File>,
    lines: Vec<u8>,
    is_failing: bool,
}

impl MessageLog {
    /// A log that takes about `bytes_max` in its two files together.
    pub(crate) const fn new(path: PathBuf, bytes_max: u64) -> Self {
        Self {
            path,
            file_bytes_max: bytes_max / 2,
            file: None,
            lines: Vec::new(),
            is_failing: false,
        }
    }

    pub(crate) fn inbound(&mut self, message: &RawMessage<'_>, time: Nanos) {
        self.add("in ", message, time);
    }

    /// Adds the whole messages that `bytes` consists of.
    pub(crate) fn outbound(&mut self, bytes: &[u8], time: Nanos) {
        let mut decoder = Decoder::new(bytes).with_checksum_validation(false);
        while let Ok(message) = decoder.decode() {
            self.add("out", &message, time);
        }
    }

    fn add(&mut self, direction: &str, message: &RawMessage<'_>, time: Nanos) {
        // Writing to a Vec cannot fail.
        let _ = write!(self.lines, "{} {direction} ", fields::time(time));
        for field in message.fields() {
            let value = if SECRET.contains(&field.tag) { b"***" } else { field.value };
            let _ = write!(self.lines, "{}=", field.tag);
            for &byte in value.iter().take(VALUE_BYTES_MAX) {
                if (b' '..=b'~').contains(&byte) && !b"|\\".contains(&byte) {
                    self.lines.push(byte);
                } else {
                    let _ = write!(self.lines, "\\x{byte:02x}");
                }
            }
            self.lines.extend(if value.len() > VALUE_BYTES_MAX { "...|" } else { "|" }.bytes());
        }
        self.lines.push(b'\n');
        if self.lines.len() >= BUFFER_BYTES {
            self.flush();
        }
    }

    /// Writes the buffered lines. If that fails they are dropped: trading does not depend on them.
    pub(crate) fn flush(&mut self) {
        if self.lines.is_empty() {
            return;
        }
        let written = self.write();
        if let Err(error) = &written
            && !self.is_failing
        {
            tracing::error!("{}: {error}; messages are missing from it", self.path.display());
        }
        self.is_failing = written.is_err();
        self.lines.clear();
    }

    fn write(&mut self) -> io::Result<()> {
        let mut options = OpenOptions::new();
        options.append(true).create(true).mode(OWNER_ONLY);
        let mut file = self.file.take().map_or_else(|| options.open(&self.path), Ok)?;
        if file.metadata()?.len() + self.lines.len() as u64 > self.file_bytes_max {
            fs::rename(&self.path, self.path.with_extension("messages.1"))?;
            file = options.open(&self.path)?;
        }
        self.file.insert(file).write_all(&self.lines)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::push_frame;

    #[test]
    fn the_log_has_a_line_a_message_no_password_and_a_bounded_size() {
        const BYTES_MAX: u64 = 1 << 20;
        let directory = tempfile::TempDir::new().unwrap();
        let path = directory.path().join("ALFA.messages");
        let mut log = MessageLog::new(path.clone(), BYTES_MAX);
        let mut frame = Vec::new();
        let fields = b"35=A\x01554=SESAME\x0195=8\x0196=\x011=SESAM\x0158=a|b\nc\x01";
        push_frame(&mut frame, "FIX.4.4", &[fields]);
        log.inbound(&Decoder::new(&frame).decode().unwrap(), Nanos::ZERO);
        log.outbound(&frame.repeat(2), Nanos::ZERO);
        log.flush();
        let line = |direction| {
            let fields = r"8=FIX.4.4|9=42|35=A|554=***|95=8|96=***|58=a\x7cb\x0ac|";
            format!("19700101-00:00:00.000000 {direction} {fields}\n")
        };
        assert_eq!(fs::read_to_string(&path).unwrap(), line("in ") + &line("out").repeat(2));

        log.outbound(&frame.repeat(20_000), Nanos::ZERO);
        let files = fs::read_dir(directory.path()).unwrap();
        let sizes: Vec<_> = files.map(|file| file.unwrap().metadata().unwrap().len()).collect();
        assert!(sizes.len() == 2 && sizes.iter().sum::<u64>() <= BYTES_MAX, "{sizes:?}");
    }
}
