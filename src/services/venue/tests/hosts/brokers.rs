//! Brokers follow the leader of a cluster, and keep their orders.

use std::assert_matches;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::process::Stdio;
use std::time::Duration;

use rialto_client::{Addresses, ClientError, Incoming, Protocol, SessionClient};
use rialto_config::venue::Endpoint;
use rialto_harness::{
    Backend, SMALL_MARKET, SOON, Venue, VenuePlan, credentials, eventually, order, rialto, said,
    wait_for,
};
use rialto_protocol::types::{SessionId, Side};
use rialto_protocol::wire::ouch::{Enter, Options};
use rialto_protocol::wire::ufo::{LoginRequest, Upstream};

const MOMENT: Duration = Duration::from_millis(100);

const SECOND_PORT: &str = "
[[port]]
name = 'ALFA02'
firm = 'ALFA'
kind = 'order_entry'
default_account = 1001
";

/// Three hosts with UFO. Both ports of ALFA have cancel on disconnect.
fn plan() -> VenuePlan {
    let market = format!("{SMALL_MARKET}{SECOND_PORT}");
    VenuePlan::new(3).only(&[]).market(market).init_arguments(&["--ufo"])
}

/// A cluster whose hosts serve at their own addresses, as in a cloud, and those addresses.
fn without_service_address() -> (Venue, Vec<SocketAddr>) {
    let mut venue = Venue::start(&plan().backend(Backend::Kernel));
    let port = venue.public(Endpoint::OrderEntry).port();
    let addresses: Vec<SocketAddr> = (1..=3).map(|host| (venue.ip(host), port).into()).collect();
    (1..=3).rev().for_each(|host| venue.stop(host));
    for (host, address) in (1..).zip(&addresses) {
        venue.configure(host, &format!("order_entry.listen = '{address}'"));
        venue.start_host(host);
    }
    venue.leader();
    (venue, addresses)
}

/// The address of UFO that follows the leader.
fn ufo(venue: &Venue) -> SocketAddr {
    venue.config(1).public_ufo().unwrap().into()
}

fn hand_over(venue: &Venue) {
    let old = venue.leader();
    eventually("the lead moves", || {
        venue.leader() != old || venue.run(old, &["cluster", "transfer"]).0
    });
}

/// A broker that sends a request again until it has the answer.
struct Broker {
    client: SessionClient,
    orders: u32,
}

impl Broker {
    fn log_in(venue: &Venue, port: &str, protocol: Protocol, addresses: &[SocketAddr]) -> Self {
        let addresses = Addresses::new(addresses.to_vec()).unwrap();
        let login = credentials(&venue.secrets(), port).unwrap();
        let today = SessionId::BLANK;
        let client = wait_for("the broker logs in", || {
            SessionClient::login_at_leader(protocol, &addresses, login, today, 0, SOON).ok()
        });
        Self { client, orders: 0 }
    }

    /// The next message, if one comes within a moment.
    fn hears(&mut self) -> Option<String> {
        match self.client.receive(MOMENT).unwrap()? {
            Incoming::Message { message, .. } => Some(said(message)),
            Incoming::EndOfSession => panic!("the day has ended"),
        }
    }

    /// Enters the next order, whose acceptance must be the next message.
    fn enters(&mut self, side: Side, price: &str) {
        self.orders += 1;
        let enter = Enter { user_ref_num: self.orders.into(), ..order(side, 100, "ACME", price) };
        let answer = wait_for("the order has an answer", || {
            self.client.enter(&enter, &Options::default()).unwrap();
            self.hears()
        });
        assert!(answer.starts_with(&format!("accepted #{} ", self.orders)), "{answer}");
    }

    /// Only receives, until the client has logged in again by itself.
    fn comes_through(&mut self, resumptions_before: u32) {
        eventually("the session is resumed", || {
            assert_eq!(self.hears(), None);
            self.client.resumptions() > resumptions_before
        });
    }
}

/// Each broker rests an order before a hand-over and before a kill. All orders trade afterwards.
fn keep_their_orders(venue: &mut Venue, brokers: &mut [Broker], seller_at: &[SocketAddr]) {
    let kill = |venue: &mut Venue| venue.kill(venue.leader());
    let faults: [&dyn Fn(&mut Venue); 2] = [&|venue| hand_over(venue), &kill];
    for fault in faults {
        let mut resumptions = Vec::new();
        for broker in brokers.iter_mut() {
            broker.enters(Side::Buy, "24.00");
            resumptions.push(broker.client.resumptions());
        }
        // In threads, because a client sends heartbeats and logins only while it receives.
        std::thread::scope(|scope| {
            for (broker, before) in brokers.iter_mut().zip(resumptions) {
                scope.spawn(move || broker.comes_through(before));
            }
            fault(venue);
        });
    }
    let mut seller = Broker::log_in(venue, "BETA01", Protocol::Soup, seller_at);
    for _ in 0..2 * brokers.len() {
        seller.enters(Side::Sell, "24.00");
        assert!(wait_for("the order trades", || seller.hears()).starts_with("executed"));
    }
    for broker in brokers {
        for number in 1..=2 {
            let heard = wait_for("the fill arrives", || broker.hears());
            assert_eq!(heard, format!("executed #{number} 100 24.00 A"));
        }
    }
}

#[test]
fn a_broker_over_ufo_keeps_its_orders_through_a_hand_over_and_a_kill() {
    let mut venue = Venue::start(&plan());
    let broker = Broker::log_in(&venue, "ALFA01", Protocol::Ufo, &[ufo(&venue)]);
    let ouch = venue.public(Endpoint::OrderEntry);
    keep_their_orders(&mut venue, &mut [broker], &[ouch]);
}

#[test]
fn a_broker_at_the_service_address_follows_a_hand_over_that_it_notices_late() {
    let venue = Venue::start(&plan());
    let ouch = [venue.public(Endpoint::OrderEntry)];
    let mut broker = Broker::log_in(&venue, "ALFA01", Protocol::Soup, &ouch);
    broker.enters(Side::Buy, "24.00");
    hand_over(&venue);
    // The address then leads to a host that answers logins, as after another login to the port.
    let mut seller = Broker::log_in(&venue, "BETA01", Protocol::Soup, &ouch);
    seller.enters(Side::Sell, "24.00");
    assert_eq!(wait_for("the fill arrives", || broker.hears()), "executed #1 100 24.00 A");
}

#[test]
fn a_leader_that_hands_over_tells_a_broker_over_ufo_and_the_next_answers_its_heartbeat() {
    let venue = Venue::start(&plan());
    let socket = UdpSocket::bind("0.0.0.0:0").unwrap();
    socket.connect(ufo(&venue)).unwrap();
    socket.set_read_timeout(Some(MOMENT)).unwrap();
    let send = |message: Upstream<'_>| {
        let mut datagram = [0; 100];
        let size = message.emit(&mut datagram, 0).unwrap();
        let _refused_without_a_leader = socket.send(&datagram[..size]);
    };
    let hears = |start: &[u8]| {
        let mut datagram = [0; 2_000];
        socket.recv(&mut datagram).is_ok_and(|size| datagram[..size].starts_with(start))
    };
    let port = credentials(&venue.secrets(), "ALFA01").unwrap();
    let login = LoginRequest { name: port.name, secret: port.secret, session: SessionId::BLANK };
    eventually("the login is accepted", || {
        send(Upstream::Login(login));
        hears(b"A")
    });
    hand_over(&venue);
    eventually("the old leader sends the notice unasked", || hears(b"JA"));
    eventually("the new leader answers", || {
        send(Upstream::Heartbeat);
        hears(b"JA")
    });
}

#[test]
fn brokers_with_a_list_follow_the_leader_past_a_silent_and_a_dead_address() {
    let (mut venue, hosts) = without_service_address();
    let silent = TcpListener::bind((venue.ip(8), 0)).unwrap();
    let dead = (venue.ip(9), hosts[0].port()).into();
    let list = [&[silent.local_addr().unwrap(), dead], &hosts[..]].concat();
    let mut brokers = [("ALFA01", Protocol::Ufo), ("ALFA02", Protocol::Soup)]
        .map(|(port, protocol)| Broker::log_in(&venue, port, protocol, &list));
    keep_their_orders(&mut venue, &mut brokers, &hosts);

    // Neither takes its port back from another login.
    for (mut broker, port) in brokers.into_iter().zip(["ALFA01", "ALFA02"]) {
        let _newer = Broker::log_in(&venue, port, Protocol::Soup, &hosts);
        let error = wait_for("the older session ends", || broker.client.receive(MOMENT).err());
        assert_matches!(error, ClientError::Closed, "{error}");
    }
}

#[test]
fn the_client_command_goes_on_with_its_script_after_a_hand_over() {
    let (venue, hosts) = without_service_address();
    let list = Addresses::new(hosts).unwrap().to_string();
    for (protocol, port) in [("soup", "ALFA01"), ("ufo", "ALFA02")] {
        let mut command = rialto();
        command.args(["client", "--connect", &list, "--protocol", protocol, "--user", port]);
        command.arg("--secrets").arg(venue.secrets());
        let mut client = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut script = client.stdin.take().unwrap();
        let mut lines = BufReader::new(client.stdout.take().unwrap()).lines().map(Result::unwrap);
        writeln!(script, "buy 100 ACME 24.00").unwrap();
        assert!(lines.any(|line| line.contains("accepted")), "{protocol}");
        hand_over(&venue);
        writeln!(script, "cancel 1").unwrap();
        drop(script);
        let rest = lines.collect::<Vec<_>>().join("\n");
        assert!(client.wait().unwrap().success(), "{protocol}: {rest}");
        assert!(rest.contains("logged in again") && rest.contains("canceled"), "{rest}");
    }
}
