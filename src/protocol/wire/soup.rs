//! SoupBinTCP 3.00: the packets of an order-entry session, in both directions. The login of version
//! 4.10 is accepted too.
//!
//! Only parses and writes packets; the session decides which packet may follow which.

use crate::types::{PortName, SessionId};

/// Bytes before a packet's payload: two for the length, which counts the type byte but not itself,
/// and one for the type.
pub const HEADER_BYTES: usize = 3;
/// Bytes of a login request of version 4.10, the longest packet with a fixed layout.
pub const LOGIN_REQUEST_BYTES_MAX: usize = HEADER_BYTES + LOGIN_410;
/// Bytes of a login acceptance.
pub const LOGIN_ACCEPTED_BYTES: usize = HEADER_BYTES + ACCEPTED;

/// A complete server heartbeat packet.
pub const SERVER_HEARTBEAT: [u8; HEADER_BYTES] = [0, 1, kind::SERVER_HEARTBEAT];
/// A complete client heartbeat packet.
pub const CLIENT_HEARTBEAT: [u8; HEADER_BYTES] = [0, 1, kind::CLIENT_HEARTBEAT];
/// A complete end-of-session packet.
pub const END_OF_SESSION: [u8; HEADER_BYTES] = [0, 1, kind::END_OF_SESSION];
/// A complete logout request packet.
pub const LOGOUT_REQUEST: [u8; HEADER_BYTES] = [0, 1, kind::LOGOUT_REQUEST];

/// The type byte of each packet.
mod kind {
    pub(super) const DEBUG: u8 = b'+';
    pub(super) const LOGIN_ACCEPTED: u8 = b'A';
    pub(super) const LOGIN_REJECTED: u8 = b'J';
    pub(super) const SEQUENCED_DATA: u8 = b'S';
    pub(super) const SERVER_HEARTBEAT: u8 = b'H';
    pub(super) const END_OF_SESSION: u8 = b'Z';
    pub(super) const LOGIN_REQUEST: u8 = b'L';
    pub(super) const UNSEQUENCED_DATA: u8 = b'U';
    pub(super) const CLIENT_HEARTBEAT: u8 = b'R';
    pub(super) const LOGOUT_REQUEST: u8 = b'O';
}

/// Payload bytes of a login request of versions 3.00 and 4.00.
const LOGIN_300: usize = 46;
/// Payload bytes of a login request of version 4.10, which adds the heartbeat timeout.
const LOGIN_410: usize = 51;
/// Payload bytes of a login acceptance.
const ACCEPTED: usize = 30;

/// One packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Packet<'a> {
    /// Debug text for people, in either direction.
    Debug(&'a [u8]),
    /// Server: the login is accepted.
    LoginAccepted(LoginAccepted),
    /// Server: the login is rejected.
    LoginRejected(LoginReject),
    /// Server: the next message of the sequenced stream.
    SequencedData(&'a [u8]),
    /// Server: no other packet was sent for a second.
    ServerHeartbeat,
    /// Server: the session has ended, and the stream with it.
    EndOfSession,
    /// Client: logs in and names the session and the first message that it wants.
    LoginRequest(LoginRequest),
    /// Client: a message outside the sequenced stream. It may be lost.
    UnsequencedData(&'a [u8]),
    /// Client: no other packet was sent for a second.
    ClientHeartbeat,
    /// Client: logs out.
    LogoutRequest,
}

/// A login request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct LoginRequest {
    /// The user name, as sent.
    pub name: PortName,
    /// The password, as sent, padded with spaces.
    pub secret: [u8; 10],
    /// The requested session, blank = the current one.
    pub session: SessionId,
    /// The first requested message, 0 = the next one that is generated.
    pub sequence: u64,
    /// The silence after which the server may drop the connection, in milliseconds. Only in version
    /// 4.10.
    pub heartbeat_timeout_ms: Option<u32>,
}

impl std::fmt::Debug for LoginRequest {
    /// Omits the password, because many people can read logs.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LoginRequest")
            .field("name", &self.name)
            .field("session", &self.session)
            .field("sequence", &self.sequence)
            .field("heartbeat_timeout_ms", &self.heartbeat_timeout_ms)
            .finish_non_exhaustive()
    }
}

/// A login acceptance: the session, and where its stream continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LoginAccepted {
    /// The session.
    pub session: SessionId,
    /// The sequence of the next message.
    pub sequence: u64,
}

/// Why a login is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum LoginReject {
    /// The user is unknown, or the password is wrong.
    NotAuthorized = b'A',
    /// The session does not exist, or has not reached the requested sequence.
    SessionNotAvailable = b'S',
}

/// Why bytes are not a packet. The connection cannot be read any further after such an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SoupError {
    /// The length is zero, above the reader's limit, or wrong for this type.
    #[error("invalid packet length {0}")]
    Length(u16),
    /// No packet has this type.
    #[error("unknown packet type {0:#04x}")]
    UnknownType(u8),
    /// A field has an invalid value.
    #[error("malformed packet of type {0:#04x}")]
    Field(u8),
}

/// Parses the packet at the start of `bytes` and returns it with its size. `None` means that more
/// bytes are needed. A packet whose length (type and payload) exceeds `length_max` is refused as
/// soon as the length has arrived, so a reader needs no buffer for more.
///
/// # Errors
/// [`SoupError`]: the connection must be closed.
#[inline]
pub fn parse(bytes: &[u8], length_max: usize) -> Result<Option<(Packet<'_>, usize)>, SoupError> {
    let Some((&[high, low], rest)) = bytes.split_first_chunk() else { return Ok(None) };
    let length = u16::from_be_bytes([high, low]);
    let whole = usize::from(length);
    if whole == 0 || whole > length_max {
        return Err(SoupError::Length(length));
    }
    // The type is checked as soon as it has arrived, without waiting for the payload.
    let Some(&kind) = rest.first() else { return Ok(None) };
    if !length_fits(kind, whole - 1)? {
        return Err(SoupError::Length(length));
    }
    let Some(packet) = rest.get(..whole) else { return Ok(None) };
    Ok(Some((parse_payload(kind, &packet[1..])?, 2 + whole)))
}

/// Whether a packet of this type may have `payload` bytes.
fn length_fits(kind: u8, payload: usize) -> Result<bool, SoupError> {
    Ok(match kind {
        kind::DEBUG | kind::SEQUENCED_DATA | kind::UNSEQUENCED_DATA => true,
        kind::LOGIN_ACCEPTED => payload == ACCEPTED,
        kind::LOGIN_REJECTED => payload == 1,
        kind::LOGIN_REQUEST => payload == LOGIN_300 || payload == LOGIN_410,
        kind::SERVER_HEARTBEAT
        | kind::END_OF_SESSION
        | kind::CLIENT_HEARTBEAT
        | kind::LOGOUT_REQUEST => payload == 0,
        unknown => return Err(SoupError::UnknownType(unknown)),
    })
}

fn parse_payload(kind: u8, payload: &[u8]) -> Result<Packet<'_>, SoupError> {
    Ok(match kind {
        kind::DEBUG => Packet::Debug(payload),
        kind::SEQUENCED_DATA => Packet::SequencedData(payload),
        kind::UNSEQUENCED_DATA => Packet::UnsequencedData(payload),
        kind::SERVER_HEARTBEAT => Packet::ServerHeartbeat,
        kind::END_OF_SESSION => Packet::EndOfSession,
        kind::CLIENT_HEARTBEAT => Packet::ClientHeartbeat,
        kind::LOGOUT_REQUEST => Packet::LogoutRequest,
        kind::LOGIN_ACCEPTED => {
            let (&session, sequence) = payload.split_first_chunk().ok_or(SoupError::Field(kind))?;
            let sequence = parse_number(sequence).ok_or(SoupError::Field(kind))?;
            let session = SessionId(spaced(session));
            Packet::LoginAccepted(LoginAccepted { session, sequence })
        }
        kind::LOGIN_REJECTED => Packet::LoginRejected(match payload {
            b"A" => LoginReject::NotAuthorized,
            b"S" => LoginReject::SessionNotAvailable,
            _ => return Err(SoupError::Field(kind)),
        }),
        kind::LOGIN_REQUEST => {
            Packet::LoginRequest(parse_login(payload).ok_or(SoupError::Field(kind))?)
        }
        unknown => return Err(SoupError::UnknownType(unknown)),
    })
}

fn parse_login(payload: &[u8]) -> Option<LoginRequest> {
    let (&name, rest) = payload.split_first_chunk()?;
    let (&secret, rest) = rest.split_first_chunk()?;
    let (&session, rest) = rest.split_first_chunk()?;
    let (sequence, timeout) = rest.split_at_checked(20)?;
    Some(LoginRequest {
        name: PortName(spaced(name)),
        secret: spaced(secret),
        session: SessionId(spaced(session)),
        sequence: parse_number(sequence)?,
        heartbeat_timeout_ms: match timeout {
            [] => None,
            digits => Some(u32::try_from(parse_number(digits)?).ok()?),
        },
    })
}

/// Replaces the NULs of a text field by spaces, because some clients pad with NULs.
pub(super) fn spaced<const N: usize>(field: [u8; N]) -> [u8; N] {
    field.map(|byte| if byte == 0 { b' ' } else { byte })
}

/// Parses an ASCII number that is padded with spaces or NULs on either side, as clients differ in
/// this. Padding alone is zero.
fn parse_number(field: &[u8]) -> Option<u64> {
    let is_digit = |byte: &u8| !matches!(byte, 0 | b' ');
    let first = field.iter().position(is_digit).unwrap_or(field.len());
    let end = field.iter().rposition(is_digit).map_or(first, |last| last + 1);
    field[first..end].iter().try_fold(0_u64, |number, &byte| {
        let digit = byte.is_ascii_digit().then(|| u64::from(byte - b'0'))?;
        number.checked_mul(10)?.checked_add(digit)
    })
}

/// Writes `number` right-justified, as in the specification. Digits that do not fit are dropped;
/// the 20-byte fields hold every `u64`.
fn emit_number(mut number: u64, field: &mut [u8]) {
    field.fill(b' ');
    for byte in field.iter_mut().rev() {
        *byte = b'0' + u8::try_from(number % 10).expect("a digit is below ten");
        number /= 10;
        if number == 0 {
            return;
        }
    }
}

/// The header of a sequenced message of `payload` bytes, `None` if a packet cannot be that long.
#[must_use]
#[inline]
pub fn sequenced_header(payload: usize) -> Option<[u8; HEADER_BYTES]> {
    header(kind::SEQUENCED_DATA, payload)
}

/// The header of an unsequenced message of `payload` bytes, `None` if a packet cannot be that long.
#[must_use]
pub fn unsequenced_header(payload: usize) -> Option<[u8; HEADER_BYTES]> {
    header(kind::UNSEQUENCED_DATA, payload)
}

fn header(kind: u8, payload: usize) -> Option<[u8; HEADER_BYTES]> {
    let [high, low] = u16::try_from(payload.checked_add(1)?).ok()?.to_be_bytes();
    Some([high, low, kind])
}

impl LoginAccepted {
    /// The complete packet.
    #[must_use]
    #[inline]
    pub fn emit(&self) -> [u8; LOGIN_ACCEPTED_BYTES] {
        let mut packet = [0; LOGIN_ACCEPTED_BYTES];
        packet[..3].copy_from_slice(&[0, 31, kind::LOGIN_ACCEPTED]);
        packet[3..13].copy_from_slice(&self.session.0);
        emit_number(self.sequence, &mut packet[13..]);
        packet
    }
}

impl LoginReject {
    /// The complete packet.
    #[must_use]
    #[inline]
    pub const fn emit(self) -> [u8; 4] {
        [0, 2, kind::LOGIN_REJECTED, self as u8]
    }
}

/// The largest heartbeat timeout that fits the field's five digits.
const HEARTBEAT_TIMEOUT_MS_MAX: u32 = 99_999;

impl LoginRequest {
    /// Writes the complete packet, in the 4.10 form if there is a heartbeat timeout, and returns
    /// its size. A timeout above the field's maximum is written as the maximum.
    #[inline]
    pub fn emit(&self, packet: &mut [u8; LOGIN_REQUEST_BYTES_MAX]) -> usize {
        let payload = if self.heartbeat_timeout_ms.is_some() { LOGIN_410 } else { LOGIN_300 };
        let [.., length] = (1 + payload).to_be_bytes();
        packet[..3].copy_from_slice(&[0, length, kind::LOGIN_REQUEST]);
        packet[3..9].copy_from_slice(&self.name.0);
        packet[9..19].copy_from_slice(&self.secret);
        packet[19..29].copy_from_slice(&self.session.0);
        emit_number(self.sequence, &mut packet[29..49]);
        if let Some(timeout) = self.heartbeat_timeout_ms {
            emit_number(timeout.min(HEARTBEAT_TIMEOUT_MS_MAX).into(), &mut packet[49..]);
        }
        HEADER_BYTES + payload
    }
}

impl Packet<'_> {
    /// Writes the packet to the front of `out` and returns its size, `None` if it does not fit.
    #[inline]
    pub fn emit(&self, out: &mut [u8]) -> Option<usize> {
        match self {
            Self::Debug(payload) => emit_data(header(kind::DEBUG, payload.len())?, payload, out),
            Self::SequencedData(payload) => {
                emit_data(sequenced_header(payload.len())?, payload, out)
            }
            Self::UnsequencedData(payload) => {
                emit_data(unsequenced_header(payload.len())?, payload, out)
            }
            Self::LoginAccepted(accepted) => put(&accepted.emit(), out),
            Self::LoginRejected(reason) => put(&reason.emit(), out),
            Self::LoginRequest(login) => {
                let mut packet = [0; LOGIN_REQUEST_BYTES_MAX];
                let size = login.emit(&mut packet);
                put(&packet[..size], out)
            }
            Self::ServerHeartbeat => put(&SERVER_HEARTBEAT, out),
            Self::EndOfSession => put(&END_OF_SESSION, out),
            Self::ClientHeartbeat => put(&CLIENT_HEARTBEAT, out),
            Self::LogoutRequest => put(&LOGOUT_REQUEST, out),
        }
    }
}

fn emit_data(header: [u8; HEADER_BYTES], payload: &[u8], out: &mut [u8]) -> Option<usize> {
    let size = HEADER_BYTES + payload.len();
    let (head, body) = out.get_mut(..size)?.split_at_mut(HEADER_BYTES);
    head.copy_from_slice(&header);
    body.copy_from_slice(payload);
    Some(size)
}

fn put(packet: &[u8], out: &mut [u8]) -> Option<usize> {
    out.get_mut(..packet.len())?.copy_from_slice(packet);
    Some(packet.len())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const ANY_LENGTH: usize = u16::MAX as usize;

    fn login() -> LoginRequest {
        LoginRequest {
            name: PortName::new("BRKR01").unwrap(),
            secret: *b"SECRET0001",
            session: SessionId::new("2611220001").unwrap(),
            sequence: 17,
            heartbeat_timeout_ms: None,
        }
    }

    #[test]
    fn a_login_request_has_the_bytes_of_the_specification() {
        let mut packet = [0; LOGIN_REQUEST_BYTES_MAX];
        let size = login().emit(&mut packet);
        assert_eq!(&packet[..size], b"\0\x2fLBRKR01SECRET00012611220001                  17");
    }

    #[test]
    fn a_login_of_version_4_10_carries_its_timeout() {
        let request = LoginRequest { heartbeat_timeout_ms: Some(15_000), ..login() };
        let mut packet = [0; LOGIN_REQUEST_BYTES_MAX];
        assert_eq!(request.emit(&mut packet), 54);
        assert_eq!(&packet[49..], b"15000");
        let longer = LoginRequest { heartbeat_timeout_ms: Some(600_000), ..request };
        longer.emit(&mut packet);
        assert_eq!(&packet[49..], b"99999");
        request.emit(&mut packet);
        assert_eq!(
            parse(&packet, ANY_LENGTH),
            Ok(Some((Packet::LoginRequest(request), LOGIN_REQUEST_BYTES_MAX)))
        );
    }

    #[test]
    fn numbers_padded_on_either_side_are_read() {
        assert_eq!(parse_number(b"1                   "), Some(1));
        assert_eq!(parse_number(b"                   1"), Some(1));
        assert_eq!(parse_number(b"                    "), Some(0));
        assert_eq!(parse_number(b"18446744073709551615"), Some(u64::MAX));
        assert_eq!(parse_number(b"18446744073709551616"), None);
        assert_eq!(parse_number(b"42\0\0\0"), Some(42));
        assert_eq!(parse_number(b"\0\0\0\0\x0042"), Some(42));
        assert_eq!(parse_number(&[0; 20]), Some(0));
        assert_eq!(parse_number(b"1 2"), None);
        assert_eq!(parse_number(b"1\x002"), None);
        assert_eq!(parse_number(b"-1"), None);
    }

    #[test]
    fn names_padded_with_nuls_equal_those_padded_with_spaces() {
        let packet =
            b"\0\x2fLBRK\0\0\0SECRET\0\0\0\x002611220001\x0017\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0";
        let Ok(Some((Packet::LoginRequest(read), 49))) = parse(packet, ANY_LENGTH) else {
            panic!()
        };
        let (name, secret) = (PortName::new("BRK").unwrap(), *b"SECRET    ");
        assert_eq!(read, LoginRequest { name, secret, ..login() });
    }

    #[test]
    fn a_login_acceptance_is_right_justified() {
        let session = SessionId::new("2611220001").unwrap();
        let accepted = LoginAccepted { session, sequence: 42 };
        assert_eq!(accepted.emit(), *b"\0\x1fA2611220001                  42");
    }

    #[test]
    fn a_length_of_zero_or_above_the_limit_is_refused_before_the_packet_is_there() {
        assert_eq!(parse(&[0, 0], ANY_LENGTH), Err(SoupError::Length(0)));
        assert_eq!(parse(&[0, 101], 100), Err(SoupError::Length(101)));
        assert_eq!(parse(&[0, 100], 100), Ok(None));
    }

    #[test]
    fn an_unknown_type_is_refused_before_the_packet_is_there() {
        assert_eq!(parse(&[0, 9, b'?'], ANY_LENGTH), Err(SoupError::UnknownType(b'?')));
    }

    #[test]
    fn a_fixed_packet_of_another_length_is_refused() {
        assert_eq!(parse(&[0, 2, b'R', 0], ANY_LENGTH), Err(SoupError::Length(2)));
        assert_eq!(parse(&[0, 48, b'L'], ANY_LENGTH), Err(SoupError::Length(48)));
        assert_eq!(parse(&[0, 2, b'J', b'?'], ANY_LENGTH), Err(SoupError::Field(b'J')));
    }

    fn text<const N: usize>() -> impl Strategy<Value = [u8; N]> {
        prop::array::uniform(b' '..=b'~')
    }

    prop_compose! {
        fn any_login()(
            name in text(),
            secret in text(),
            session in text(),
            sequence: u64,
            heartbeat_timeout_ms in prop::option::of(0..=HEARTBEAT_TIMEOUT_MS_MAX),
        ) -> LoginRequest {
            let (name, session) = (PortName(name), SessionId(session));
            LoginRequest { name, secret, session, sequence, heartbeat_timeout_ms }
        }
    }

    proptest! {
        #[test]
        fn emitted_packets_are_parsed_back(
            login in any_login(),
            payload in prop::collection::vec(any::<u8>(), 0..300),
        ) {
            let accepted = LoginAccepted { session: login.session, sequence: login.sequence };
            let packets = [
                Packet::Debug(&payload),
                Packet::LoginAccepted(accepted),
                Packet::LoginRejected(LoginReject::NotAuthorized),
                Packet::LoginRejected(LoginReject::SessionNotAvailable),
                Packet::SequencedData(&payload),
                Packet::ServerHeartbeat,
                Packet::EndOfSession,
                Packet::LoginRequest(login),
                Packet::UnsequencedData(&payload),
                Packet::ClientHeartbeat,
                Packet::LogoutRequest,
            ];
            for packet in packets {
                let mut out = [0xA5; 400];
                let size = packet.emit(&mut out).unwrap();
                prop_assert_eq!(parse(&out, ANY_LENGTH), Ok(Some((packet, size))));
                for cut in 0..size {
                    prop_assert_eq!(parse(&out[..cut], ANY_LENGTH), Ok(None));
                }
                prop_assert_eq!(packet.emit(&mut out[..size - 1]), None);
            }
        }
    }

    #[test]
    fn no_bytes_make_the_parser_panic() {
        let mut seed = [0; LOGIN_REQUEST_BYTES_MAX];
        LoginRequest { heartbeat_timeout_ms: Some(1), ..login() }.emit(&mut seed);
        crate::wire::tests::each_damaged(&[&seed, &SERVER_HEARTBEAT], |bytes| {
            if let Ok(Some((_, consumed))) = parse(bytes, ANY_LENGTH) {
                assert!(consumed <= bytes.len());
            }
        });
    }
}
