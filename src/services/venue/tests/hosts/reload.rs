//! SIGHUP.

use std::fs;
use std::io::Read as _;
use std::net::TcpStream;

use rialto_config::venue::{Endpoint, Program};
use rialto_harness::{
    Outcome as _, SOON, Scratch, Venue, VenuePlan, eventually, installed, must_say, succeeds,
    wait_for,
};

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

#[test]
fn a_renewed_certificate_counts_for_the_doctor_only_once_it_is_served() {
    let files = Scratch::on_disk();
    let [chain, key] = ["chain.pem", "key.pem"].map(|name| files.file(name));
    let issue = |days, key: &str| {
        let mut openssl = installed("openssl", "openssl");
        openssl.args(["req", "-x509", "-nodes", "-newkey", "ec", "-subj", "/CN=t", "-days", days]);
        openssl.args(["-pkeyopt", "ec_paramgen_curve:P-256", "-out", &chain, "-keyout", key]);
        succeeds(&mut openssl);
    };
    issue("2", &key);
    let settings = format!("api = {{ tls_certificate = '{chain}', tls_key = '{key}' }}");
    let venue = Venue::start(&VenuePlan::new(1).only(&[]).settings(&settings));
    let expiry = || venue.counter(1, "health.certificate_expires_s").filter(|at| *at != 0);
    let first = wait_for("the first expiry", expiry);

    issue("90", &files.file("another.pem"));
    venue.signal(1, "HUP");
    eventually("the refusal", || venue.counter(1, "node.reloads_refused") == Some(1));
    // This age is published together with the expiry.
    let age = || venue.counter(1, "health.archive_age_s");
    let refused = age();
    eventually("the next look", || age() > refused);
    assert_eq!(expiry(), Some(first));

    issue("90", &key);
    venue.signal(1, "HUP");
    eventually("the new expiry", || expiry() > Some(first + 80 * 86_400));
}
