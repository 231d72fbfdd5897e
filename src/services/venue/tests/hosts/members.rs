//! Staff find a member that floods, or block its address, and that holds at every gateway.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};

use rialto_config::venue::{Endpoint, Program};
use rialto_harness::fix::{self, Session};
use rialto_harness::http::Caller;
use rialto_harness::{SOON, Venue, VenuePlan, eventually, wait_for};
use socket2::{Domain, Socket, Type};

pub(crate) fn venue(programs: &[Program]) -> Venue {
    let settings = "api.trusted_proxies = ['127.0.0.0/8']\n[[fix.session]]\ncomp_id = 'ALFA01'\n\
        port = 'ALFA01'\nversion = 'FIX.4.4'\nnetworks = ['127.0.0.0/8']";
    Venue::start(&VenuePlan::new(1).only(programs).settings(settings))
}

/// Has one of the staff ask for an action, and another approve it if it needs that.
pub(crate) fn desk(venue: &Venue, words: &[&str]) {
    let run = |name: &str, words: &[&str]| {
        let secret = fs::read_to_string(venue.staff_secret(name)).unwrap();
        let mut command = venue.command(1, &[&["desk"], words].concat());
        let done = command.env("RIALTO_DESK_SECRET", secret.trim()).output().unwrap();
        done.status.success().then(|| String::from_utf8(done.stdout).unwrap())
    };
    let said =
        wait_for("the desk answers", || run("admin1", &[words, &["--reason", "a test"]].concat()));
    let number = said.split(|it: char| !it.is_ascii_digit()).find(|it| !it.is_empty()).unwrap();
    let _may_be_done = run("admin2", &["approve", number]);
}

/// Logs on from 127.0.0.`host`.
pub(crate) fn log_on(venue: &Venue, host: u8) -> Option<Session> {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    socket.bind(&SocketAddr::from((Ipv4Addr::new(127, 0, 0, host), 0)).into()).unwrap();
    socket.connect(&venue.public(Endpoint::Fix).into()).ok()?;
    socket.set_read_timeout(Some(SOON)).unwrap();
    let mut broker = Session::over(Box::new(TcpStream::from(socket)), "FIX.4.4", "ALFA01");
    broker.send_logon(&venue.secret("ALFA01"), &[(141, "Y")]);
    (broker.hear()?.get(35) == "A").then_some(broker)
}

#[test]
fn a_flood_of_rejects_is_named_and_not_limited_unless_its_firm_is_stopped() {
    let venue = venue(&[Program::Desk]);
    desk(&venue, &["stop-firm", "ALFA"]);
    desk(&venue, &["start-firm", "ALFA"]);
    let mut alfa = venue.broker("ALFA01");
    eventually("the doctor names it", || {
        (0..1_100).for_each(|_| _ = alfa.buys(1, "NOSUCH", "24.00"));
        (0..1_100).for_each(|_| drop(alfa.hears()));
        venue.run(1, &["doctor"]).1.contains("port ALFA01 gets")
    });
    assert_eq!(venue.counter(1, "order_entry.throttled"), Some(0));
}

#[test]
fn the_access_file_judges_the_clients_of_fix_and_rest() {
    let venue = venue(&[Program::Desk, Program::Fix, Program::Api]);
    let caller = Caller::new(venue.public(Endpoint::Api), None);
    caller.await_trading().unwrap();
    let status_of = |client: &str| {
        caller.send_as("GET", "/v1/time", &[("X-Forwarded-For", client.to_owned())], "").status
    };
    let mut broker = wait_for("FIX serves", || log_on(&venue, 66));
    desk(&venue, &["block", "127.0.0.66"]);
    desk(&venue, &["block", "192.0.2.0/24"]);
    broker.is_logged_out("access list");
    assert!(log_on(&venue, 66).is_none());
    eventually("REST refuses", || status_of("192.0.2.7") == 403);
    assert_eq!(status_of("198.51.100.7"), 200);
    desk(&venue, &["unblock", "127.0.0.66/32"]);
    let mut broker = wait_for("it returns", || log_on(&venue, 66));

    let file = venue.path("access/access.toml");
    fs::write(&file, "ports.ALFA01 = ['127.0.0.2']\n").unwrap();
    broker.is_logged_out("access list");
    let mut owner = wait_for("the owner logs on", || log_on(&venue, 2));
    assert_eq!(owner.ask(fix::buy("o1", 1, "24.00")).get(150), "0");
    drop(owner);
    fs::write(&file, "ports.ALFA01 = ['127.0.0.1']\n").unwrap();
    let mut broker =
        wait_for("an entry of the gateway alone keeps FIX open", || log_on(&venue, 66));
    // This network includes the gateway's address, 127.0.0.1.
    fs::write(&file, "ports.ALFA01 = ['127.0.0.0/30']\n").unwrap();
    broker.is_logged_out("access list");
    assert!(log_on(&venue, 66).is_none());
    wait_for("the owner logs on", || log_on(&venue, 2));
}

#[test]
fn the_doctor_compares_the_access_files_of_the_hosts() {
    let venue = Venue::start(&VenuePlan::new(3).only(&[]));
    let write = |host, text| fs::write(venue.directory(host).join("access/access.toml"), text);
    let differ = || venue.run(1, &["doctor"]).1.contains("access files differ");
    write(2, "block = ['192.0.2.1']").unwrap();
    eventually("they differ", differ);
    write(1, "block = ['192.0.2.1/32']").and(write(3, "block = ['192.0.2.1'] # x")).unwrap();
    eventually("they are equal", || !differ());
    for (text, is_invalid) in [("block = ['192.0.2']", true), ("block = ['192.0.2.1']", false)] {
        write(1, text).unwrap();
        eventually(text, || venue.run(1, &["doctor"]).1.contains("file is invalid") == is_invalid);
    }
}
