//! The page's Account and System views against real venues. The scenarios are in
//! `tests/page/live/access.js`.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::Stdio;

use rialto_config::venue::{Endpoint, Program};
use rialto_harness::{Backend, Venue, VenuePlan, eventually, installed, prints, wait_for};

use crate::venue::{at, await_trading};

pub(crate) const TESTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests");

/// Runs a scenario of `access.js` against the server of a host.
fn access(scenario: &str, venue: &mut Venue, host: u32, act: impl Fn(&mut Venue, &str) -> String) {
    let address = venue.address(host, Endpoint::Api).to_string();
    play(&["live/access.js", scenario, &address], venue, act);
}

/// Runs a script with its arguments. `act` answers each of its lines.
pub(crate) fn play(script: &[&str], venue: &mut Venue, act: impl Fn(&mut Venue, &str) -> String) {
    let mut node = installed("node", "nodejs");
    node.current_dir(format!("{TESTS}/page"));
    node.args(script);
    let mut browser = node.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    for line in BufReader::new(browser.stdout.take().unwrap()).lines().map(Result::unwrap) {
        writeln!(browser.stdin.as_mut().unwrap(), "{}", act(venue, &line)).unwrap();
    }
    assert!(browser.wait().unwrap().success());
}

/// A new key of account 1001, as its id and its secret.
pub(crate) fn key(venue: &Venue) -> String {
    let (id, secret) = venue.caller(&["--account=1001", "--scope=trade"]).unwrap().key.unwrap();
    format!("{id} {secret}")
}

fn desk(venue: &Venue, words: &str) -> String {
    let mut desk = venue.command(1, &["desk"]);
    desk.args(words.split(' ')).args(["--reason", "a test", "--secret"]);
    prints(desk.arg(venue.staff_secret("admin1")))
}

#[test]
fn over_https_a_customer_applies_reads_history_on_postgresql_and_is_suspended() {
    let server = rialto_harness::postgresql::Server::start();
    let [people, reports] = ["people", "reports"].map(|name| {
        server.create_database(name);
        format!("postgres://reporter@{}/{name}", server.host_for_companions())
    });
    let files = rialto_harness::Scratch::on_disk();
    let [certificate, private] = ["certificate.pem", "key.pem"].map(|name| {
        std::fs::copy(format!("{TESTS}/tls/{name}"), files.file(name)).unwrap();
        files.file(name)
    });
    let plan = VenuePlan::new(1)
        .only(&[Program::Api, Program::Desk, Program::Reporter])
        .settings(&format!("api = {{ tls_certificate = '{certificate}', tls_key = '{private}' }}"))
        .settings(&format!("reporter.database = '{reports}'"))
        .init_arguments(&["--applications", &people]);
    access("https", &mut Venue::start(&plan), 1, |venue, act| match act {
        "key" => key(venue),
        "next day" => {
            venue.next_day();
            String::new()
        }
        words => desk(venue, words).replace('\n', " "),
    });
}

#[test]
fn a_customer_signs_in_through_a_proxy_and_sees_a_dpdk_port() {
    let plan = VenuePlan::new(1).only(&[Program::Api]).backend(Backend::Dpdk);
    let mut venue = Venue::start(&plan.settings("api.trusted_proxies = ['127.0.0.0/8']"));
    await_trading(&venue, 1);
    access("proxy", &mut venue, 1, |venue, _| key(venue));
}

#[test]
fn a_lone_node_counts_its_committed_frames_over_a_restart_and_no_login_as_an_order() {
    let mut venue = crate::venue::start(1, "");
    let stats = |venue: &Venue| {
        let mut socket = rialto_harness::websocket::subscribed(&at(venue, 1, None), "stats");
        let mut next = || Some(rialto_harness::websocket::hear(&mut socket));
        wait_for("a sample", || next().filter(|it| it["cluster"].is_object()))
    };
    let committed = |venue: &Venue| stats(venue)["cluster"]["nodes"][0]["committed"].as_u64();
    let before = venue.counter(1, "sequencer.frames");
    eventually("the frames are committed", || committed(&venue) >= before);
    assert_eq!(stats(&venue)["latency"]["orders"], 0);

    venue.stop(1);
    venue.start_host(1);
    await_trading(&venue, 1);
    assert!(committed(&venue) > before);
}

mod long {
    use super::*;

    #[test]
    fn a_sign_out_beside_a_stopped_node_ends_the_session_once_the_node_goes_on() {
        rialto_harness::keep_users_deadlines();
        access("stopped", &mut crate::venue::start(1, ""), 1, |venue, act| {
            match act {
                "key" => return key(venue),
                "stop" => venue.node(1).suspend(),
                _ => venue.signal(1, "CONT"),
            }
            String::new()
        });
    }

    #[test]
    fn system_claims_nothing_without_a_quorum_and_signing_out_still_works() {
        rialto_harness::keep_users_deadlines();
        let mut venue = crate::venue::start(3, "cluster.election_ms = 3000");
        let last = venue.followers()[0];
        access("quorum", &mut venue, last, |venue, act| {
            if act == "key" {
                return key(venue);
            }
            for host in (1..=3).filter(|host| *host != last) {
                venue.kill(host);
            }
            String::new()
        });
    }
}
