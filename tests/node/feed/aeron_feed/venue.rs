//! A venue that replicates and publishes over Aeron. All its hosts have the same `[recovery]`.

use rialto_config::venue::Program;
use rialto_harness::process::{sockets, udp_sockets};
use rialto_harness::{Port, Running, Scratch, Transport, Venue, VenuePlan, eventually, rialto};

#[test]
fn every_host_publishes_at_its_own_address_and_no_companion_gets_the_socket() {
    let (claim, memory) = (Port::claim(), Scratch::in_memory());
    let port = claim.address.port();
    let keys = format!("control_port = {port}\nshared_memory = '{}'", memory.display());
    let plan = VenuePlan::new(3).only(&[]).settings(&format!("[recovery.aeron]\n{keys}"));
    let mut venue = Venue::start(&plan.transport(Transport::Aeron));
    let mut command = rialto();
    command.args(["feed", "--shared-memory"]).arg(&*memory);
    for host in 1..=3 {
        command.arg("--aeron").arg(format!("{}:{port}", venue.ip(host)));
    }
    let mut feed = Running::spawn(&mut command, &venue.folder.join("feed.log")).unwrap();
    let joined = |host| format!("publisher {}:{port} joined", venue.ip(host));
    let mut missing: Vec<_> = (1..=3).map(joined).collect();
    // The first packet of the day's feed, which may be a heartbeat.
    missing.push("session ".to_owned());
    while !missing.is_empty() {
        let line = feed.await_line("");
        missing.retain(|awaited| !line.starts_with(awaited.as_str()));
    }
    eventually("host 1 has a subscriber", || {
        venue.counter(1, "recovery.aeron.connected") == Some(1)
    });
    feed.stop();

    let link = venue.companion(1, Program::Link);
    let of_feed = udp_sockets(port);
    assert!(of_feed.len() >= 3, "{of_feed:?}");
    assert_eq!(sockets(link).find(|socket| of_feed.contains(socket)), None, "the link has one");

    venue.broker("BETA01").offers(100, "ACME", "25.00");
    venue.kill(venue.leader());
    let mut buyer = venue.broker("ALFA01");
    buyer.bids(100, "ACME", "25.00");
    buyer.must_hear(&["executed #1 100 25.00 R"]);
}

mod long {
    use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::Relaxed};

    use rialto::types::{Date, Nanos, SessionId, Side};
    use rialto::wire::ouch::{Enter, Options};
    use rialto_client::{Incoming, SessionClient};
    use rialto_config::venue::Endpoint;
    use rialto_harness::{SOON, credentials, immediate, order, prints, said};

    use super::*;

    static ANSWERED: AtomicU32 = AtomicU32::new(0);
    static IS_OVER: AtomicBool = AtomicBool::new(false);

    fn orders(venue: &Venue, port: &str, orders: &[&str]) -> String {
        let (address, secret) =
            (venue.public(Endpoint::OrderEntry).to_string(), venue.secret(port));
        let login = ["client", "--connect", &address, "--user", port, "--secret", &secret];
        prints(rialto().args(login).args(["--sequence", "1", "--wait-ms", "2000"]).args(orders))
    }

    /// Sends orders until the session ends. Each must be answered once, in order.
    fn load(client: &mut SessionClient) -> Option<()> {
        while !IS_OVER.load(Relaxed) {
            let numbers = (ANSWERED.load(Relaxed) + 1..).take(32);
            for number in numbers.clone() {
                let order = Enter {
                    user_ref_num: number.into(),
                    ..immediate(order(Side::Buy, 1, "ACME", "20.00"))
                };
                client.enter(&order, &Options::default()).ok()?;
            }
            client.flush().ok()?;
            for number in numbers {
                let Incoming::Message { message, .. } = client.receive(SOON).ok()?? else {
                    return None;
                };
                let heard = said(message);
                assert!(heard.starts_with(&format!("accepted #{number} ")), "{heard}");
                ANSWERED.store(number, Relaxed);
            }
        }
        Some(())
    }

    #[test]
    fn a_venue_of_the_last_release_is_upgraded_under_load_and_keeps_its_stops_and_its_split() {
        let plan = VenuePlan::new(3).only(&[]).transport(Transport::Aeron);
        let mut venue = Venue::start(&plan.release(crate::cluster::identity::long::release()));
        orders(&venue, "BETA01", &["sell 10 ACME market stop=24.00 gtc", "sell 5 ACME 24.50 gtc"]);
        let date = Date::of(rialto::agent::real_time().after(Nanos::from_secs(7 * 86_400)));
        venue.operate(&["split", "GLOBX", "2:1", "--date", &date.to_string()]);

        let (address, secrets) = (venue.public(Endpoint::OrderEntry), venue.secrets());
        let broker = std::thread::spawn(move || {
            while !IS_OVER.load(Relaxed) {
                let mut client = rialto_harness::wait_for("the broker logs in", || {
                    let (login, next) =
                        (credentials(&secrets, "ALFA01").unwrap(), ANSWERED.load(Relaxed) + 2);
                    SessionClient::login(address, login, SessionId::BLANK, next.into(), SOON).ok()
                });
                load(&mut client);
            }
        });
        let trades = || {
            let before = ANSWERED.load(Relaxed);
            eventually("orders are answered", || ANSWERED.load(Relaxed) > before + 3_000);
        };
        venue.upgrade();
        for host in [3, 1, 2] {
            trades();
            venue.stop(host);
            trades();
            venue.open(host, &[]).unwrap();
            trades();
        }
        IS_OVER.store(true, Relaxed);
        broker.join().unwrap();

        venue.operate(&["day-end"]);
        let newest = rialto::engine::VERSION_MAX.to_string();
        eventually("the newest rules are active", || {
            venue.run(venue.leader(), &["cluster", "activate", &newest]).0
        });
        venue.operate(&["day-start"]);
        assert!(venue.run(venue.leader(), &["market", "show"]).1.contains("GLOBX: split 2:1"));
        // The stop order finds no bid at first, and rests at its protection, 10 % below its stop.
        orders(&venue, "ALFA01", &["buy 1 ACME 24.00"]);
        orders(&venue, "BETA01", &["sell 1 ACME 24.00"]);
        let mut buyer = venue.broker("ALFA01");
        buyer.next_ref = 2;
        buyer.bids(15, "ACME", "24.50");
        for fill in ["10 21.60", "5 24.50"] {
            let heard = buyer.hears();
            assert!(heard.starts_with("executed") && heard.contains(fill), "{heard}");
        }
    }
}
