//! The feed as a file: written live and from the log, read by others' parsers, and replayed.

use std::fs;

use itchy::{Body, MessageStream};
use rialto_harness::{
    Broker, Node, Outcome as _, Running, Setup, fails, installed, must_say, prints, rialto,
};

use crate::replay::{Place, orders};

#[test]
fn our_own_files_are_read_by_others_and_replay_to_our_own_books() {
    let mut node = Node::start_with(&Setup { recovery: true, ..Setup::default() });
    let (mut alfa, mut beta) = (Broker::greeted(&node, "ALFA01"), Broker::greeted(&node, "BETA01"));
    alfa.bids(100, "ACME", "25.00");
    alfa.bids(200, "ACME", "25.00");
    alfa.bids(300, "ACME", "24.90");
    alfa.offers(5, "GLOBX", "113.00");
    alfa.replaces(3, 250, "25.00");
    alfa.hears();
    alfa.cancels(2, 150);
    alfa.hears();
    beta.offers(130, "ACME", "25.00");
    // In an auction the feed shows a crossed book.
    node.market(&["phase", "closing-auction", "--symbol", "GLOBX"]).must_succeed();
    let number = beta.buys(8, "GLOBX", "114.00");
    while !beta.hears().starts_with(&format!("accepted #{number} ")) {}
    node.market(&["phase", "continuous", "--symbol", "GLOBX"]).must_succeed();

    let place = Place::new();
    let file = |name: &str| place.directory.join(name);
    let export = |name: &str| {
        let mut command = rialto();
        command.args(["log", "feed"]).arg(node.site.events()).arg(file(name));
        command
    };
    let said = prints(&mut export("day.itch"));
    let count = said.split(": ").nth(1).unwrap().split(' ').next().unwrap();
    prints(&mut export("day.pcap.gz"));
    must_say(&fails(&mut export("day.itch")), &["day.itch: File exists"]);
    must_say(&fails(export("none").args(["--session", "1"])), &["no session 1; the newest are"]);

    // A subscriber that comes late requests the whole day.
    let mut live = rialto();
    live.args([
        "feed",
        "--quiet",
        "--from-start",
        "--until",
        count,
        "--group",
        &node.site.feed.to_string(),
    ]);
    live.args(["--recover", &node.site.requests.to_string(), "--write"]).arg(file("live.itch"));
    assert!(Running::spawn(&mut live, &file("live.log")).unwrap().wait().success());
    let binary = fs::read(file("day.itch")).unwrap();
    assert_eq!(fs::read(file("live.itch")).unwrap(), binary);

    // Without recovery it lacks them.
    let mut late = rialto();
    late.args(["feed", "--from-start", "--until", count, "--group", &node.site.feed.to_string()]);
    let said = fails(late.arg("--write").arg(file("late.itch")));
    must_say(&said, &["the file lacks", "--recover"]);

    let bodies: Vec<_> =
        MessageStream::from_reader(&binary[..]).map(|read| read.unwrap().body).collect();
    assert_eq!(bodies.len().to_string(), count);
    let executed = bodies.iter().filter_map(|body| match body {
        Body::OrderExecuted { executed, .. } => Some(*executed),
        _ => None,
    });
    assert_eq!(executed.collect::<Vec<_>>(), [100, 30]);

    let mut tshark = installed("tshark", "tshark");
    tshark.args([
        "-n",
        "-d",
        "udp.port==9100,moldudp64",
        "-o",
        "ip.check_checksum:TRUE",
        "-Tfields",
    ]);
    tshark.args([
        "-Y",
        "ip.checksum.status == 1 && !_ws.malformed",
        "-e",
        "moldudp64.msgdata",
        "-r",
    ]);
    let captured = prints(tshark.arg(file("day.pcap.gz")));
    let framed = captured.split([',', '\n']).filter(|message| !message.is_empty());
    let framed: Vec<_> =
        framed.map(|message| format!("{:04x}{message}", message.len() / 2)).collect();
    assert_eq!(
        framed.concat(),
        binary.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat()
    );

    node.stop_in_order();
    let ours = orders(&node.site.books());
    assert_eq!(ours, ["ACME B 250000 120", "ACME B 250000 250", "GLOBX B 1140000 3"]);
    for name in ["day.itch", "day.pcap.gz"] {
        prints(
            &mut place
                .command("replay", &[name, "--speed", "max", "--verify", "--dir", "exchange"]),
        );
        assert_eq!(place.books(), ours, "{name}");
        fs::remove_dir_all(file("exchange")).unwrap();
    }
}
