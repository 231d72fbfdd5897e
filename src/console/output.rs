//! Standard output and standard error of the commands. Printing never panics and never stops a
//! command.
//!
//! The macros of `std` panic if the reader of a pipe has closed it, as in `rialto market day-end |
//! true`. The macros of this module have the same names, and commands import them instead. Clippy's
//! `print_stdout` and `print_stderr` find a file that lacks the import.

use std::fmt::Arguments;
use std::io::{self, ErrorKind, Write};
use std::sync::Mutex;

/// Prints to standard output.
#[macro_export]
macro_rules! print {
    ($($words:tt)*) => { $crate::output::to_stdout(format_args!($($words)*)) };
}

/// Prints a line to standard output.
#[macro_export]
macro_rules! println {
    ($($words:tt)*) => {
        $crate::output::to_stdout(format_args!("{}\n", format_args!($($words)*)))
    };
}

/// Prints to standard error.
#[macro_export]
macro_rules! eprint {
    ($($words:tt)*) => { $crate::output::to_stderr(format_args!($($words)*)) };
}

/// Prints a line to standard error.
#[macro_export]
macro_rules! eprintln {
    ($($words:tt)*) => {
        $crate::output::to_stderr(format_args!("{}\n", format_args!($($words)*)))
    };
}

/// The first error of standard output that is not a closed pipe, such as a full disk.
static FAILED: Mutex<Option<io::Error>> = Mutex::new(None);

pub fn to_stdout(words: Arguments<'_>) {
    if let Err(error) = write(&mut io::stdout().lock(), words) {
        FAILED.lock().unwrap_or_else(std::sync::PoisonError::into_inner).get_or_insert(error);
    }
}

pub fn to_stderr(words: Arguments<'_>) {
    // An error of standard error cannot be reported anywhere.
    let _ = write(&mut io::stderr().lock(), words);
}

/// Writes and flushes. A closed pipe is not an error.
fn write(out: &mut impl Write, words: Arguments<'_>) -> io::Result<()> {
    match out.write_fmt(words).and_then(|()| out.flush()) {
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
        written => written,
    }
}

/// The output of a command could not be written.
#[derive(Debug, thiserror::Error)]
#[error("cannot write to standard output: {0}; the command was carried out")]
pub struct OutputError(io::Error);

/// Reports whether the output of the command was written.
///
/// # Errors
/// The first error of standard output, except that its reader has closed the pipe.
pub fn written() -> Result<(), OutputError> {
    let failed = FAILED.lock().unwrap_or_else(std::sync::PoisonError::into_inner).take();
    failed.map_or(Ok(()), |error| Err(OutputError(error)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A writer that refuses every write with this error.
    struct Closed(ErrorKind);

    impl Write for Closed {
        fn write(&mut self, _: &[u8]) -> io::Result<usize> {
            Err(self.0.into())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_closed_pipe_is_not_an_error_and_a_full_disk_is() {
        write(&mut Closed(ErrorKind::BrokenPipe), format_args!("done\n")).unwrap();
        let full = write(&mut Closed(ErrorKind::StorageFull), format_args!("done\n"));
        assert_eq!(full.unwrap_err().kind(), ErrorKind::StorageFull);
    }
}
