//! The Unix sockets of node and link, and the messages of the link's protocols: a length of four
//! bytes, big-endian, and that many bytes of JSON.

use std::fs::{self, OpenOptions, Permissions};
use std::io::{self, ErrorKind, Read, Write};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::files::about;

/// The answer to a request: its result, or why it was refused.
pub type Answer = Result<String, String>;

/// The longest request, and the longest answer except that to a joining host.
pub const MESSAGE_BYTES_MAX: u32 = 16 << 10;

/// A message with its length.
///
/// # Panics
/// If it has no form in JSON, or 4 GiB.
#[must_use]
pub fn encode(message: &impl Serialize) -> Vec<u8> {
    let text = serde_json::to_vec(message).expect("plain fields");
    let length = u32::try_from(text.len()).expect("messages are bounded");
    [&length.to_be_bytes()[..], &text].concat()
}

/// Writes a message.
///
/// # Errors
/// The stream fails.
pub fn send(stream: &mut impl Write, message: &impl Serialize) -> io::Result<()> {
    stream.write_all(&encode(message))
}

/// Reads a message of at most `bytes_max` bytes, and nothing after it.
///
/// # Errors
/// The stream fails, or the message is too long or malformed.
pub fn receive<T: DeserializeOwned>(stream: &mut impl Read, bytes_max: u32) -> io::Result<T> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let length = checked_length(length, bytes_max)?;
    let mut text = Vec::new();
    if stream.take(length).read_to_end(&mut text)? as u64 != length {
        return Err(ErrorKind::UnexpectedEof.into());
    }
    decode(&text)
}

/// The length of a message.
///
/// # Errors
/// It is above `bytes_max`.
pub fn checked_length(bytes: [u8; 4], bytes_max: u32) -> io::Result<u64> {
    let length = u32::from_be_bytes(bytes);
    if length <= bytes_max { Ok(length.into()) } else { Err(malformed()) }
}

/// Parses a message without its length.
///
/// # Errors
/// It is malformed. The error does not quote it.
pub fn decode<T: DeserializeOwned>(text: &[u8]) -> io::Result<T> {
    serde_json::from_slice(text).map_err(|_| malformed())
}

fn malformed() -> io::Error {
    io::Error::new(ErrorKind::InvalidData, "the other side does not speak the link's protocol")
}

/// Listens at `path`, in place of the socket of an earlier process. Only the owner can connect.
///
/// # Errors
/// Errors of the operating system.
pub fn bind(path: &Path) -> io::Result<UnixListener> {
    let _ = fs::remove_file(path);
    let listener = by_short_path(path, |path| UnixListener::bind(path))?;
    fs::set_permissions(path, Permissions::from_mode(0o600))?;
    Ok(listener)
}

/// Connects to the socket at `path`.
///
/// # Errors
/// Errors of the operating system.
pub fn connect(path: &Path) -> io::Result<UnixStream> {
    by_short_path(path, |path| UnixStream::connect(path))
}

/// The address of a Unix socket has at most 107 bytes, so it names an open directory.
fn by_short_path<T>(path: &Path, open: impl FnOnce(&Path) -> io::Result<T>) -> io::Result<T> {
    let (Some(directory), Some(name)) = (path.parent(), path.file_name()) else {
        return Err(about(path, &ErrorKind::InvalidInput.into()));
    };
    // `O_PATH` needs no right to read the directory, which a confined companion lacks.
    let directory = OpenOptions::new().read(true).custom_flags(libc::O_PATH).open(directory);
    let opened = directory.and_then(|directory| {
        open(&Path::new("/proc/self/fd").join(directory.as_raw_fd().to_string()).join(name))
    });
    opened.map_err(|error| about(path, &error))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::requests::Call;

    #[test]
    fn a_socket_works_in_a_directory_with_a_long_path() {
        let scratch = tempfile::tempdir().unwrap();
        let directory = scratch.path().join("d".repeat(200));
        fs::create_dir(&directory).unwrap();
        let path = directory.join("socket");
        drop(bind(&path).unwrap());
        let listener = bind(&path).unwrap();
        send(&mut connect(&path).unwrap(), &7).unwrap();
        assert_eq!(receive::<u8>(&mut listener.accept().unwrap().0, 1).unwrap(), 7);
    }

    proptest! {
        #[test]
        fn a_message_is_read_whole_or_refused(text: String, cut: prop::sample::Index, rest: u8) {
            let mut bytes = encode(&text);
            let length = u32::try_from(bytes.len() - 4).unwrap();
            prop_assert!(receive::<String>(&mut &bytes[..cut.index(bytes.len())], length).is_err());
            prop_assert!(receive::<String>(&mut &bytes[..], length - 1).is_err());
            bytes.push(rest);
            let mut stream = &bytes[..];
            prop_assert_eq!(receive::<String>(&mut stream, length).unwrap(), text);
            prop_assert_eq!(stream, [rest]);
        }

        #[test]
        fn random_bytes_are_no_call(bytes: Vec<u8>) {
            prop_assert!(receive::<Call>(&mut &bytes[..], MESSAGE_BYTES_MAX).is_err());
            prop_assert!(decode::<Call>(&bytes).is_err());
        }
    }
}
