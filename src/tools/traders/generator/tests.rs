//! The generator against a server that follows a script.

use std::assert_matches;
use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};

use rialto_client::ClientError;
use rialto_protocol::types::SessionId;
use rialto_protocol::wire::soup::{self, Packet};

use super::*;

const SOON: Duration = Duration::from_mins(1);

/// Sends numbers, and keeps what it hears with its sequence.
#[derive(Default)]
struct Numbers {
    sent: u8,
    heard: Vec<(u64, u8)>,
}

impl Flow for Numbers {
    type Tally = ();

    fn send(&mut self, _: Turn, out: &mut Outbox, (): &mut ()) {
        self.sent += 1;
        out.push(&[self.sent]);
    }

    fn hear(&mut self, heard: Heard<'_>, (): &mut ()) -> Result<(), Error> {
        self.heard.push((heard.sequence, heard.message[0]));
        Ok(())
    }

    fn in_flight(&self) -> usize {
        usize::from(self.sent) - self.heard.len()
    }
}

fn read_packet(stream: &mut TcpStream) -> Vec<u8> {
    let mut packet = vec![0; 2];
    stream.read_exact(&mut packet).unwrap();
    packet.resize(2 + usize::from(u16::from_be_bytes([packet[0], packet[1]])), 0);
    stream.read_exact(&mut packet[2..]).unwrap();
    packet
}

/// Accepts a login at the sequence that it asks for, which is returned.
fn admit(listener: &TcpListener) -> (TcpStream, u64) {
    let (mut stream, _) = listener.accept().unwrap();
    let packet = read_packet(&mut stream);
    let Ok(Some((Packet::LoginRequest(login), _))) = soup::parse(&packet, packet.len()) else {
        panic!("no login: {packet:?}")
    };
    let accepted = format!("\0\x1fA2027011001{:>20}", login.sequence);
    stream.write_all(accepted.as_bytes()).unwrap();
    (stream, login.sequence)
}

/// Answers this many requests with their own messages.
fn answer(stream: &mut TcpStream, count: usize) {
    for _ in 0..count {
        let mut packets = std::iter::repeat_with(|| read_packet(stream));
        let mut packet = packets.find(|packet| packet[2] == b'U').unwrap();
        packet[2] = b'S';
        stream.write_all(&packet).unwrap();
    }
}

#[test]
fn a_session_keeps_its_window_and_continues_its_stream_after_a_lost_connection() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let sockets = Sockets::new([listener.local_addr().unwrap()]).unwrap();
    let server = thread::spawn(move || {
        let (mut first, _) = admit(&listener);
        answer(&mut first, 3);
        first.shutdown(std::net::Shutdown::Write).unwrap();
        let (mut second, sequence) = admit(&listener);
        answer(&mut second, 2);
        (sequence, [first, second])
    });
    let credentials = Credentials::new("BRK01", "0123456789").unwrap();
    let mut generator = Generator::new(sockets, (), Idle::Sleep);
    let session = generator.add(Numbers::default());
    generator.log_in(session, credentials, StreamPosition::FIRST, SOON).unwrap();
    generator.follow(Load { window: 2, ..Load::of(Pace::Full) });
    let lost = loop {
        assert!(generator.in_flight() <= 2);
        if let Err(error) = generator.cycle(Nanos::MAX) {
            break error;
        }
    };
    assert_matches!(lost, Error::Session(ClientError::Closed));

    generator.stop();
    let position = generator.position(session);
    assert_ne!(position.session, SessionId::BLANK);
    generator.log_in(session, credentials, position, SOON).unwrap();
    generator.send(session, |flow, out, ()| {
        flow.sent = 5;
        out.push(&[4]);
        out.push(&[5]);
    });
    generator.await_answers(SOON).unwrap();
    assert_eq!(generator.flow(session).heard, [(1, 1), (2, 2), (3, 3), (4, 4), (5, 5)]);
    assert_eq!(server.join().unwrap().0, 4);
}

#[test]
fn a_login_without_an_answer_ends_at_its_limit() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let sockets = Sockets::new([listener.local_addr().unwrap()]).unwrap();
    let mut generator = Generator::new(sockets, (), Idle::Sleep);
    let session = generator.add(Numbers::default());
    let credentials = Credentials::new("BRK01", "0123456789").unwrap();
    let limit = Duration::from_millis(200);
    let failed = generator.log_in(session, credentials, StreamPosition::NEXT, limit);
    assert_matches!(failed, Err(Error::Silent(_)));
}
