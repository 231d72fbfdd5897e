//! SIGHUP.

use std::fs;
use std::io::Read as _;
use std::net::TcpStream;

use rialto_config::venue::{Endpoint, Program};
use rialto_site::{Outcome as _, SOON, VenuePlan, eventually, must_say};

use crate::confinement::StandIns;

#[test]
fn a_reload_reaches_the_companions_and_a_bad_file_changes_nothing() {
    let host = StandIns::start(VenuePlan::new(1).only(&[Program::Metrics]));
    let venue = &host.venue;
    let pid = venue.companion(1, Program::Metrics);
    let mut alfa = venue.broker("ALFA01");
    let copy = || host.run(Program::Metrics, "cat $RIALTO_CONFIG").must_succeed();
    let before = copy();
    let good = fs::read_to_string(venue.config_file(1)).unwrap();
    let session = "fix.session = [{ comp_id = 'NEWCOMER', port = 'BETA01' }]";
    for (count, (changes, why)) in (1..).zip([
        ("fix.journal_mib = 0", "fix.journal_mib = 0: must be in"),
        ("api = { tls_certificate = '/none.pem', tls_key = '/none.key' }", "/none.pem"),
        ("order_entry.access_file = '/none.toml'", "/none.toml: cannot be read"),
    ]) {
        venue.configure(1, &format!("{session}\norder_entry.allow = ['192.0.2.0/24']\n{changes}"));
        let (is_valid, said) = venue.run(1, &["config", "check"]);
        assert!(!is_valid && said.contains(why), "{said}");
        venue.signal(1, "HUP");
        eventually("the refusal", || venue.counter(1, "node.reloads_refused") == Some(count));
        eventually("its reason", || venue.log_text(1).contains(why));
        assert_eq!(copy(), before);
        fs::write(venue.config_file(1), &good).unwrap();
    }
    alfa.bids(100, "ACME", "25.00");
    assert!(!venue.directory(1).join("metrics/hung-up").exists());

    venue.configure(1, &format!("{session}\norder_entry.allow = ['192.0.2.0/24']\napi.rate = 77"));
    venue.signal(1, "HUP");
    eventually("the signal is passed on", || venue.directory(1).join("metrics/hung-up").exists());
    let after = copy();
    assert!(after.contains("NEWCOMER") && !after.contains("rate = 77"), "{after}");
    eventually("the log names the rest", || venue.log_text(1).contains("at the next start"));
    must_say(&venue.log_text(1), &["tables=\"api\""]);
    // Loopback is no longer allowed.
    alfa.must_be_disconnected();
    let mut stranger = TcpStream::connect(venue.public(Endpoint::OrderEntry)).unwrap();
    stranger.set_read_timeout(Some(SOON)).unwrap();
    assert_eq!(stranger.read(&mut [0]).unwrap_or_default(), 0);
    assert_eq!(venue.companion(1, Program::Metrics), pid);
}
