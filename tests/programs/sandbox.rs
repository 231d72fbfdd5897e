//! Runs `rialto sandbox` as a user does, and causes each of its faults.

use std::net::Ipv4Addr;
use std::process::Command;
use std::time::{Duration, Instant};

use rialto::client::{Credentials, FeedItem, FeedOrder, FeedSocket, read_snapshot};
use rialto::types::SessionId;
use rialto::wire::itch::Message;
use rialto_site::{Broker, SOON, eventually, fails, must_say, rialto, succeeds, wait_for};

use crate::replay::{MESSAGES, Place, Started};

fn stop(mut sandbox: Started) {
    rialto::sys::process::terminate(&mut sandbox.process).unwrap();
    sandbox.finish();
}

#[test]
fn each_fault_reaches_the_client() {
    let place = Place::new();
    let mut feed = FeedSocket::join(place.feed.parse().unwrap(), Ipv4Addr::LOCALHOST).unwrap();
    let sandbox = Started::new(&mut place.command("sandbox", &["--rate", "0"]));
    let with_secret = |secret: &str, words: &str| -> Command {
        let mut command = rialto();
        command.args(["sandbox", "fault", "--connect", &format!("{}:9009", place.host)]);
        command.args(["--secret", secret]).args(words.split(' '));
        command
    };
    let fault = |words: &str| with_secret(&sandbox.secret("faults"), words);
    let log_in = |port: &str| {
        let login = Credentials::new(port, &sandbox.secret(&format!("user {port}"))).unwrap();
        Broker::login_to((place.host, 9_001).into(), login, SessionId::BLANK, 0).unwrap()
    };
    let (mut user, mut other) = (log_in("USER"), log_in("USR2"));
    must_say(&fails(&mut with_secret("GUESS", "cut USER")), &["wrong secret"]);

    // The feed is quiet once the subscriber has seen the first order.
    let mut order = FeedOrder::new(false);
    let mut hear = |wanted: &dyn Fn(FeedItem<'_>) -> Option<u64>| {
        wait_for("the feed has it", || {
            let mut found = None;
            while let Some(datagram) = feed.receive(Duration::from_millis(10)).unwrap() {
                order.take(datagram, |item| found = found.or(wanted(item)));
                if found.is_some() {
                    break;
                }
            }
            found
        })
    };
    user.bids(100, "GLAS", "84.00");
    hear(&|item| matches!(item, FeedItem::Message { message: [b'A', ..], .. }).then_some(0));
    succeeds(&mut fault("drop 1"));
    user.bids(100, "GLAS", "83.00");
    assert_eq!(
        hear(&|item| if let FeedItem::Gap { count, .. } = item { Some(count) } else { None }),
        1
    );

    other.offers(10, "GLAS", "84.00");
    assert!(user.hears().starts_with("executed #1 10"));
    let trade = hear(&|item| match item {
        FeedItem::Message { message, .. } => match Message::parse(message) {
            Ok(Message::OrderExecuted(executed)) => Some(executed.match_number.get()),
            _ => None,
        },
        _ => None,
    });
    succeeds(&mut fault(&format!("bust {trade}")));
    assert!(user.hears().starts_with("broken"));

    succeeds(&mut fault("halt salt"));
    user.buys(1, "SALT", "21.00");
    assert_eq!(user.hears(), "rejected #3 0x07");
    succeeds(&mut fault("resume SALT"));
    user.bids(1, "SALT", "21.00");
    must_say(&fails(&mut fault("halt NOSUCH")), &["rialto: "]);

    succeeds(&mut fault("delay user 200"));
    let start = Instant::now();
    user.bids(1, "SILK", "130.00");
    assert!((Duration::from_millis(200)..SOON).contains(&start.elapsed()));

    succeeds(&mut fault("cut USER"));
    user.must_be_disconnected();
    must_say(&fails(&mut fault("cut WEB")), &["WEB is not connected"]);
    log_in("USER");
    stop(sandbox);
}

#[test]
fn the_demos_traders_fill_the_books() {
    let place = Place::new();
    let sandbox = Started::new(&mut place.command("sandbox", &["--rate", "2000"]));
    eventually("a book has twenty levels on each side", || {
        let mut levels = std::collections::HashSet::new();
        let read =
            read_snapshot((place.host, 9_102).into(), |message| match Message::parse(message) {
                Ok(Message::AddOrder(add)) if add.symbol.text() == "GLAS" => {
                    levels.insert((add.side, add.price.get()));
                }
                _ => {}
            });
        read.is_ok()
            && b"BS".iter().all(|side| levels.iter().filter(|level| level.0 == *side).count() >= 20)
    });
    stop(sandbox);
}

#[test]
fn the_next_day_can_be_started_after_the_traders_have_left() {
    let place = Place::new();
    let sandbox = Started::new(&mut place.command("sandbox", &["--dir", "exchange"]));
    let operate = |words: &str| {
        let mut command = rialto();
        command.current_dir(place.directory.join("exchange")).args(["market", words]);
        succeeds(command.args([
            "--config",
            "node.toml",
            "--port",
            "OPER01",
            "--secrets",
            "secrets",
        ]));
    };
    operate("day-end");
    operate("day-start");
    let login = Credentials::new("USER", &sandbox.secret("user USER")).unwrap();
    let user = Broker::login_to((place.host, 9_001).into(), login, SessionId::BLANK, 0);
    user.unwrap().bids(1, "GLAS", "84.00");
    stop(sandbox);
}

#[test]
fn a_record_can_be_the_flow() {
    let place = Place::new();
    let arguments = ["--replay", MESSAGES, "--speed", "max", "--dir", "exchange"];
    let mut sandbox = Started::new(&mut place.command("sandbox", &arguments));
    assert!(sandbox.next_line().starts_with("played 8 messages"));
    stop(sandbox);
    assert_eq!(place.books(), ["ACME B 249900 70", "ACME S 250200 60"]);
}
