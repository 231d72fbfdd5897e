//! `rialto client` as brokers' scripts use it: requests, output and exit status.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Command, Output, Stdio};

use rialto::wire::ouch::{Options, Outbound};
use rialto_harness::{Broker, Node, Setup, Site, eventually, rialto};
use serde_json::Value;

use crate::trading::operator::Operator;

/// The result of a command.
pub(crate) struct Client {
    succeeded: bool,
    /// The received messages, as JSON objects.
    pub(crate) messages: Vec<Value>,
    /// The client's own messages on standard error.
    said: String,
}

impl Client {
    /// The received messages of this type.
    fn heard(&self, kind: &str) -> Vec<&Value> {
        self.messages.iter().filter(|message| message["type"] == kind).collect()
    }
}

/// The command that logs in as a port.
pub(crate) fn command(node: &Node, port: &str) -> Command {
    let secret = String::from_utf8(node.site.credentials(port).secret.to_vec()).unwrap();
    let mut command = rialto();
    command.args(["client", "--connect", &node.site.order_entry.to_string(), "--user", port]);
    command.args(["--wait-ms", "300"]).env("RIALTO_SECRET", secret.trim_end());
    command
}

/// Runs the client with more arguments.
pub(crate) fn client(node: &Node, port: &str, more: &[&str]) -> Client {
    let Output { status, stdout, stderr } =
        command(node, port).arg("--json").args(more).output().unwrap();
    let stdout = String::from_utf8(stdout).unwrap();
    let messages = stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    Client { succeeded: status.success(), messages, said: String::from_utf8(stderr).unwrap() }
}

/// The session and the number of the next message, as the client printed them at its logout.
fn place(client: &Client) -> (String, String) {
    let line = client.said.lines().find(|line| line.starts_with("logged out")).unwrap();
    let words: Vec<_> = line.split([' ', ',']).collect();
    let after = |word: &str| words.iter().skip_while(|found| **found != word).nth(1).unwrap();
    (after("session").to_string(), after("message").to_string())
}

#[test]
fn a_replaced_order_stays_hidden_post_only_or_reserve_after_a_new_login() {
    let node = Node::start();
    let entered = ["buy 500 ACME 20.00 hidden", "buy 500 ACME 19.00 show=100 post"];
    let first = client(&node, "ALFA01", &entered);
    assert!(first.succeeded, "{}", first.said);
    let replaced = client(&node, "ALFA01", &["replace 1 400", "replace 2 300 19.50"]);
    assert!(replaced.succeeded, "{}", replaced.said);
    let mut alfa = Broker::login_at(&node, "ALFA01", 4).unwrap();
    let terms = [(); 2].map(|()| {
        let message = alfa.hears_bytes();
        let Ok(Outbound::Replaced(replaced, options)) = Outbound::parse(&message) else {
            panic!("{message:?}")
        };
        let options = Options::parse(options).unwrap();
        (char::from(replaced.display), options.max_floor, options.post_only)
    });
    assert_eq!(terms, [('N', 0, 0), ('Y', 100, b'P')]);

    // A client that has not received an order's acceptance does not guess its terms.
    let (session, next) = place(&replaced);
    let later = client(
        &node,
        "ALFA01",
        &["--session", &session, "--sequence", &next, "replace 3 200", "query"],
    );
    assert!(!later.succeeded && later.said.contains("replace ref 3: not sent"), "{}", later.said);
    assert_eq!(later.heard("replaced").len(), 0);
}

#[test]
fn continued_sessions_lose_no_order() {
    let node = Node::start();
    let first = client(&node, "ALFA01", &["buy 100 ACME 20.00"]);
    let (session, next) = place(&first);
    for (more, price) in [
        (&["--session", &session, "--sequence", &next][..], "20.01"),
        (&["--sequence", "0"], "20.02"),
        (&["--sequence", "3"], "20.03"),
        (&[], "20.04"),
    ] {
        let order = format!("buy 100 ACME {price}");
        let later = client(&node, "ALFA01", &[more, &[&order]].concat());
        assert!(later.succeeded, "{more:?}: {}", later.said);
        let last = later.heard("accepted").last().unwrap()["price"].as_u64().unwrap();
        assert_eq!(last, price.replace('.', "").parse::<u64>().unwrap() * 100, "{more:?}");
    }
}

#[test]
fn prices_have_the_decimals_of_their_instrument() {
    let site = Site::new(&Setup::default());
    site.change_market("symbol = \"INITECH\"", "symbol = \"INITECH\"\nprice_decimals = 2");
    let node = Node::start_at(site);
    let sold = client(&node, "BETA01", &["sell 100 INITECH 7.15", "sell 100 INITECH 40.00"]);
    assert!(sold.succeeded, "{}", sold.said);
    let bought = client(&node, "ALFA01", &["buy 200 INITECH 7.15", "buy 1 ACME 20.00"]);
    assert!(bought.succeeded, "{}", bought.said);
    let prices = |kind| bought.heard(kind).iter().map(|m| m["price"].clone()).collect::<Vec<_>>();
    assert_eq!(
        (prices("executed"), prices("accepted")),
        (vec![715.into()], vec![715.into(), 200_000.into()])
    );

    // The client sends nothing if one of the prices is impossible for its instrument.
    let odd = client(&node, "ALFA01", &["buy 1 ACME 20.01", "buy 1 INITECH 7.155"]);
    assert!(
        !odd.succeeded && odd.said.contains("7.155 is not a price with 2 decimals"),
        "{}",
        odd.said
    );
    assert_eq!(odd.heard("accepted").len(), 2);
    let output = command(&node, "ALFA01").output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(text.contains("INITECH at 7.15 as") && text.contains("ACME at 20.0000 as"), "{text}");
}

#[test]
fn refused_and_ignored_requests_make_the_client_fail() {
    let node = Node::start();
    let cases: [(&[&str], bool, &str); 8] = [
        (&["buy 100 ACME 20.00"], true, ""),
        (&["buy 100 NOSUCH 20.00"], false, "1 of 1 requests not carried out"),
        (&["buy 100 ACME 20.00", "buy 1 ACME 20.001"], false, "1 of 2 requests not carried out"),
        (&["--first-ref", "1", "buy 100 ACME 20.00"], false, "enter ref 1: ignored"),
        (&["cancel 99"], false, "cancel ref 99: no such order is open"),
        (&["cancel 1"], true, ""),
        // The order is canceled, as requested.
        (&["cancel 1"], true, ""),
        (&["replace 1 50"], false, "replace ref 1: not done"),
    ];
    for (asked, succeeds, why) in cases {
        let client = client(&node, "ALFA01", asked);
        assert!(
            client.succeeded == succeeds && client.said.contains(why),
            "{asked:?}: {}",
            client.said
        );
    }
}

#[test]
fn a_client_that_leaves_open_orders_warns_when_they_will_be_canceled() {
    let node = Node::start_with(&Setup { grace_ms: 2_500, ..Setup::default() });
    let left = client(&node, "ALFA01", &["buy 100 ACME 20.00", "buy 100 ACME 20.01"]);
    let warning = "2 orders are open: the exchange cancels open orders 2.5s after the logout";
    assert!(left.said.contains(warning), "{}", left.said);
    let done = client(&node, "BETA01", &["buy 100 ACME 20.00 ioc"]);
    assert!(!done.said.contains("open"), "{}", done.said);
}

#[test]
fn a_refused_login_gives_the_reason_and_an_ended_day_can_be_read() {
    let node = Node::start();
    let traded = client(&node, "ALFA01", &["buy 100 ACME 20.00"]);
    let (session, _) = place(&traded);
    let wrong = || {
        let mut command = command(&node, "ALFA02");
        let output = command.args(["--secret", "WRONG"]).output().unwrap();
        assert!(!output.status.success());
        String::from_utf8(output.stderr).unwrap()
    };
    assert!(wrong().contains("unknown user or wrong secret"));
    // The exchange asks for a wait after three failures, and doubles it after each further one, so
    // that even on a slow machine one of the attempts comes too early.
    eventually("the exchange asks for a wait", || wrong().contains("too many failures, wait "));
    let ahead = client(&node, "ALFA01", &["--sequence", "99", "query"]);
    assert!(ahead.said.contains("the next message is 3"), "{}", ahead.said);

    let mut operator = Operator::login(&node);
    operator.ends_the_day();
    operator.must_hear(&["1: day ended"]);
    let order = client(&node, "ALFA01", &["buy 100 ACME 20.00"]);
    assert!(!order.succeeded && order.said.contains("no trading day is open"), "{}", order.said);
    for more in [&[][..], &["--session", &session, "--sequence", "2"]] {
        let read = client(&node, "ALFA01", more);
        assert!(read.succeeded && read.said.contains("end of session"), "{}", read.said);
        assert_eq!((read.heard("accepted").len(), read.heard("canceled").len()), (1, 1));
    }
    node.site.await_log("login refused: no trading day is open");
    node.site.await_log("login refused: too many failures, wait");
}

/// Runs the client with a script on standard input. Returns whether it succeeded, the quantities of
/// the accepted orders, and its own messages.
fn scripted(node: &Node, sequence: &str, script: &[u8]) -> (bool, Vec<u64>, String) {
    let file = node.site.disk.join("orders.txt");
    fs::write(&file, script).unwrap();
    with_input(node, sequence, File::open(file).unwrap().into())
}

/// As [`scripted`], through a pipe.
fn piped(node: &Node, script: &[u8]) -> (bool, Vec<u64>, String) {
    let (reader, mut writer) = std::io::pipe().unwrap();
    writer.write_all(script).unwrap();
    drop(writer);
    with_input(node, "0", reader.into())
}

fn with_input(node: &Node, sequence: &str, input: Stdio) -> (bool, Vec<u64>, String) {
    let mut command = command(node, "ALFA01");
    command.args(["--json", "--sequence", sequence]).stdin(input);
    let Output { status, stdout, stderr } = command.output().unwrap();
    let messages = serde_json::Deserializer::from_slice(&stdout).into_iter::<Value>();
    let accepted = messages.map(Result::unwrap).filter(|message| message["type"] == "accepted");
    let quantities = accepted.map(|message| message["quantity"].as_u64().unwrap()).collect();
    (status.success(), quantities, String::from_utf8(stderr).unwrap())
}

#[test]
fn the_answers_to_a_long_script_are_printed_while_it_is_sent() {
    // Half of these are more than the sockets' buffers hold.
    const ORDERS: usize = 300_000;
    let node = Node::start();
    let script = node.site.disk.join("script");
    fs::write(&script, "buy 1 ACME 24.00 ioc\n".repeat(ORDERS)).unwrap();
    let mut command = command(&node, "ALFA01");
    command.stdin(File::open(script).unwrap()).stdout(Stdio::piped());
    let mut client = command.spawn().unwrap();
    // The client waits once this pipe is full.
    let mut printed = BufReader::new(client.stdout.take().unwrap()).lines();
    let is_accepted = printed.any(|line| line.unwrap().contains("accepted"));
    let entered = node.stat("order_entry.messages_in");
    client.kill().unwrap();
    client.wait().unwrap();
    assert!(is_accepted && entered < ORDERS as u64 / 2, "{entered} orders before the first answer");
}

#[test]
fn a_script_is_entered_whole_or_fails_with_the_cause() {
    let node = Node::start();
    let windows = "\u{feff}buy 1 ACME 20.01\r\nbuy 2 ACME 20.02\r\n";
    let utf16: Vec<_> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let old_mac = b"buy 1 ACME 20.01\rbuy 2 ACME 20.02\rquit\rnotes";
    let commented = b"# two bids\nbuy 1 ACME 20.01\n  # buy 9 ACME 20.09\nbuy 2 ACME 20.02\n";
    for script in [windows.as_bytes(), &utf16, old_mac, commented] {
        let (succeeded, entered, said) = scripted(&node, "0", script);
        assert_eq!((succeeded, entered), (true, vec![1, 2]), "{said}");
    }
    for (line, cause) in [
        (&b"buy 2\xA0ACME 20.02"[..], "line 3 is not valid UTF-8"),
        (b"by 2 ACME 20.02", "line 3: `by 2 ACME 20.02` is not one of"),
        (b"buy 2 ACME 20.00001", "line 3: ACME: 20.00001 is not a price with 4 decimals"),
    ] {
        let script = [b"buy 1 ACME 20.01\n\n", line, b"\nbuy 3 ACME 20.03\n"].concat();
        let (succeeded, entered, said) = scripted(&node, "0", &script);
        assert_eq!((succeeded, entered), (false, vec![]), "{said}");
        assert!(said.contains(&format!("nothing was sent: {cause}")), "{said}");
        let (succeeded, entered, said) = piped(&node, &script);
        assert_eq!((succeeded, entered), (false, vec![1]), "{said}");
        assert!(said.contains(&format!("no later line was sent: {cause}")), "{said}");
    }

    // The stream of an ended day can be read, but takes no order.
    assert!(node.market(&["day-end"]).0);
    assert!(scripted(&node, "1", b"\nquit\n").0);
    let (succeeded, _, said) = scripted(&node, "1", b"buy 4 ACME 20.04\n");
    assert!(!succeeded && said.contains("the session has ended: not sent"), "{said}");
}

#[test]
fn a_pipe_that_is_still_open_at_the_end_of_the_day_makes_the_client_fail() {
    let node = Node::start();
    let mut command = command(&node, "ALFA01");
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut client = command.spawn().unwrap();
    let _pipe = client.stdin.take();
    let mut printed = BufReader::new(client.stdout.take().unwrap()).lines();
    assert!(printed.any(|line| line.unwrap().contains("logged in")));
    assert!(node.market(&["day-end"]).0);
    let Output { status, stderr, .. } = client.wait_with_output().unwrap();
    let said = String::from_utf8(stderr).unwrap();
    assert!(!status.success() && said.contains("the session has ended before the input"), "{said}");
}
