//! A venue's safeguards against a wrong clock, a wide umask and settings that shut it out.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::process::Command;

use rialto_config::venue::Program;
use rialto_harness::{
    Outcome as _, Running, SMALL_MARKET, Venue, VenuePlan, eventually, fails, must_say, signal,
    succeeds,
};
use rialto_protocol::types::{Date, Nanos};
use rialto_runtime::agent::real_time;

use crate::clock::TestClock;

#[test]
fn a_start_long_after_the_log_waits_until_an_operator_confirms_the_date() {
    let calendar = "[calendar]\nhours = ['07:00:00-17:00:00']";
    // The first stop is one that needs no confirmation.
    for (calendar, usual_days, days) in [(calendar, 2, 400), ("", 29, 60)] {
        let clock = TestClock::new();
        let plan = VenuePlan::new(1).only(&[]).market(format!("{SMALL_MARKET}\n{calendar}"));
        let mut venue = Venue::start(&plan.environment(clock.variables()));
        venue.stop(1);
        clock.set_ahead(usual_days * 86_400);
        venue.open(1, &[]).unwrap();
        venue.stop(1);

        clock.set_ahead(days * 86_400);
        let [today, later] = [0, days]
            .map(|days| Date::of(real_time().after(Nanos::from_secs(days * 86_400))).to_string());
        let confirm = |date| venue.command(1, &["cluster", "confirm-date", date]);
        must_say(&fails(&mut confirm(&today)), &["correct the clock"]);
        // The second start would pass if the first had written its time.
        for _ in 0..2 {
            let said = fails(&mut venue.command(1, &["run"]));
            must_say(&said, &["nothing was written", "confirm-date"]);
        }
        succeeds(&mut confirm(&later));
        venue.open(1, &[]).unwrap();
    }
}

#[test]
fn the_doctor_names_a_venue_without_four_eyes_for_keys() {
    let plan = VenuePlan::new(1).only(&[Program::Desk]).init_arguments(&["--staff", "owner"]);
    let venue = Venue::start(&plan.settings("desk.four_eyes_keys = false"));
    must_say(&venue.run(1, &["doctor"]).1, &["ok       staff", "desk.four_eyes_keys"]);
    venue.configure(1, "desk.four_eyes_keys = true");
    assert!(!venue.run(1, &["doctor"]).1.contains("four_eyes_keys"));
}

#[test]
fn other_users_get_no_file_whatever_the_umask_and_an_earlier_release_allowed() {
    let venue = Venue::prepare(&VenuePlan::new(1).only(&[]));
    let logs = venue.config(1).logs().directory.clone();
    fs::create_dir_all(&logs).unwrap();
    fs::set_permissions(&logs, fs::Permissions::from_mode(0o755)).unwrap();
    let mut run = Command::new("sh");
    run.args(["-c", r#"umask 0; exec "$0" run --config "$1""#]);
    run.arg(rialto_harness::rialto().get_program()).arg(venue.config_file(1));
    Running::start(&mut run, &venue.folder.join("umask.log")).unwrap().stop();
    for name in ["", "commands", "events/00000000.seg"] {
        assert_eq!(logs.join(name).metadata().unwrap().mode() & 0o027, 0, "{name}");
    }
}

#[test]
fn the_firm_of_the_api_gets_a_second_port_only_on_request() {
    let plan = VenuePlan::new(1).only(&[Program::Api]).init_arguments(&["--api-firm=RETL"]);
    let venue = Venue::start(&plan);
    let file = venue.folder.file("new.toml");
    let with_port = |name: &str, firm: &str, words: &[&str]| {
        let port = format!("[[port]]\nname = '{name}'\nfirm = '{firm}'\nkind = 'drop_copy'");
        fs::write(&file, format!("{SMALL_MARKET}\n{port}")).unwrap();
        venue.run(1, &[&["market"], words, &["--market", &file]].concat())
    };
    for verb in ["plan", "apply"] {
        let (is_done, said) = with_port("COPY01", "RETL", &[verb]);
        assert!(!is_done, "{said}");
        must_say(&said, &["COPY01", "whose firm is RETL", "--unsafe-api-firm"]);
    }
    with_port("COPY02", "ALFA", &["apply"]).must_succeed();
    assert!(!venue.run(1, &["doctor"]).1.contains("customers"));

    with_port("COPY01", "RETL", &["apply", "--unsafe-api-firm"]).must_succeed();
    must_say(&venue.run(1, &["doctor"]).1, &["warning  customers"]);
    with_port("COPY03", "RETL", &["apply"]).must_succeed();
}

#[test]
fn the_doctor_knows_at_once_that_a_day_has_ended_or_started() {
    let venue = Venue::start(&VenuePlan::new(1).only(&[]));
    let doctor = || venue.run(1, &["doctor"]).1;
    eventually("the node has checked itself", || doctor().contains("ok       day"));
    for _ in 0..3 {
        venue.operate(&["day-end"]);
        must_say(&doctor(), &["FAILED   day", "Can a broker trade now? no"]);
        eventually("the counter follows", || venue.counter(1, "health.day_open") == Some(0));
        venue.operate(&["day-start"]);
        must_say(&doctor(), &["ok       day"]);
    }
}

#[test]
fn each_remedy_for_a_market_file_that_differs_from_the_log_ends_the_warning() {
    let venue = Venue::start(&VenuePlan::new(1).only(&[]));
    let file = venue.path("market.toml");
    let doctor = || venue.run(1, &["doctor"]).1;
    let next_week = Date::of(real_time().after(Nanos::from_secs(7 * 86_400))).to_string();
    venue.operate(&["split", "ACME", "2:1", "--date", &next_week]);
    eventually("it is noticed", || doctor().contains("differs from the log in instrument ACME"));
    must_say(&doctor(), &["remedy: the market was changed elsewhere"]);

    let edited = fs::read_to_string(&file).unwrap().replace("collar_bp = 1000", "collar_bp = 900");
    fs::write(&file, edited).unwrap();
    must_say(&doctor(), &["remedy: apply the file"]);
    venue.operate(&["apply", "--market", &file]);
    must_say(&doctor(), &["remedy: the market was changed elsewhere"]);
    venue.operate(&["export", "--output", &file]);
    assert!(!doctor().contains("differs from the log"));
}

#[test]
fn the_doctor_finds_that_order_entry_shuts_the_venue_out() {
    let venue =
        Venue::start(&VenuePlan::new(1).only(&[]).settings("order_entry.allow = ['192.0.2.0/24']"));
    eventually("it says so", || venue.run(1, &["doctor"]).1.contains("FAILED   connection"));
}

#[test]
fn the_doctor_warns_of_another_exchange_on_the_group_and_not_of_its_own_hosts() {
    let venue = Venue::start(&VenuePlan::new(3).only(&[]));
    let hosts = [venue.leader(), venue.followers()[0]];
    let warns = |host| venue.run(host, &["doctor"]).1.contains("another exchange sends");
    assert_eq!(hosts.map(warns), [false; 2]);
    let group = venue.config(1).service().unwrap().feed.group;
    let _other =
        Venue::start(&VenuePlan::new(1).only(&[]).settings(&format!("feed.group = '{group}'")));
    eventually("a follower hears both", || warns(hosts[1]));
}

#[test]
fn init_takes_the_durability_and_config_check_refuses_a_url_without_repeating_it() {
    let venue = Venue::prepare(&VenuePlan::new(1).init_arguments(&["--durability", "memory"]));
    assert_eq!(venue.config(1).logs().durability, rialto_config::Durability::Memory);
    venue.configure(1, "venue.applications = 'postgres://me:hunter2@db/people?sslmode=on'");
    let checked = venue.run(1, &["config", "check", venue.config_file(1).to_str().unwrap()]);
    assert!(!checked.1.contains("hunter2"));
    checked.must_fail_with("venue.applications: sslmode");
}

#[test]
fn the_doctor_notices_the_paused_api_server_of_a_lone_host() {
    rialto_harness::keep_users_deadlines();
    let venue = Venue::start(&VenuePlan::new(1).only(&[Program::Api]));
    eventually("it serves", || venue.log_text(1).contains("ready http"));
    let api = venue.companion(1, Program::Api);
    signal(api, "STOP");
    eventually("it is noticed", || venue.run(1, &["doctor"]).1.contains("FAILED   companions"));
    signal(api, "CONT");
}

#[test]
fn the_doctor_logs_in_without_a_trace_and_notices_a_paused_calendar() {
    rialto_harness::keep_users_deadlines();
    let venue = Venue::start(&VenuePlan::new(1).only(&[Program::Days]));
    let says = |words: &str| eventually(words, || venue.run(1, &["doctor"]).1.contains(words));
    says("ok       connection");
    let rejected = venue.counter(1, "order_entry.logins_rejected");
    let days = venue.companion(1, Program::Days);
    signal(days, "STOP");
    says("FAILED   companions");
    signal(days, "CONT");
    says("in order? yes");
    assert_eq!(venue.counter(1, "order_entry.logins_rejected").unwrap(), rejected.unwrap());
}

#[test]
fn a_damaged_database_of_the_reporter_alarms_the_operator_and_leaves_the_node_fit() {
    let mut venue = Venue::prepare(&VenuePlan::new(1).only(&[Program::Reporter]));
    fs::create_dir_all(venue.path("reporter")).unwrap();
    fs::write(venue.path("reporter/report.db"), [b'x'; 4_096]).unwrap();
    venue.open(1, &[]).unwrap();
    eventually("it is noticed", || venue.run(1, &["doctor"]).1.contains("or hang: 1, reporter"));
    assert_eq!(venue.counter(1, "health.troubles").unwrap() & 1, 0, "the trouble of a companion");
}

#[test]
fn a_companion_starts_again_when_the_certificate_of_its_database_is_replaced() {
    let mut venue = Venue::prepare(&VenuePlan::new(1).only(&[Program::Api]));
    let [root, new] = ["root.pem", "new.pem"].map(|name| venue.folder.file(name));
    for file in [&root, &new] {
        fs::write(file, include_str!("../../../../../tests/tls/certificate.pem")).unwrap();
    }
    let url = format!("postgres://me@{}:19099/past?sslrootcert={root}", venue.ip(1));
    venue.configure(1, &format!("reporter.database = '{url}'"));
    venue.open(1, &[]).unwrap();
    eventually("it serves", || venue.log_text(1).contains("ready http"));
    fs::rename(new, root).unwrap();
    eventually("it serves again", || venue.log_text(1).matches("ready http").count() == 2);
}

mod long {
    use super::*;

    #[test]
    fn a_companion_that_hangs_is_restarted() {
        rialto_harness::keep_users_deadlines();
        let venue = Venue::start(&VenuePlan::new(1).only(&[Program::Api]));
        eventually("it serves", || venue.log_text(1).contains("ready http"));
        signal(venue.companion(1, Program::Api), "STOP");
        eventually("it is noticed", || venue.log_text(1).contains("a companion hangs"));
        eventually("it serves again", || venue.log_text(1).matches("ready http").count() == 2);
    }

    #[test]
    fn a_leader_that_serves_no_fix_and_rest_fails_every_doctor_and_keeps_the_lead() {
        rialto_harness::keep_users_deadlines();
        let plan = VenuePlan::new(3).only(&[Program::Fix, Program::Api, Program::Link]);
        let venue = Venue::start(&plan.settings("cluster.election_ms = 2000"));
        let leader = venue.leader();
        let file = venue.directory(leader).join("access/access.toml");
        fs::write(&file, "block = ['127.0.0.0/8']").unwrap();
        let fails = |host| {
            let (is_ok, said) = venue.run(host, &["doctor"]);
            !is_ok && said.contains("takes no orders over FIX and REST")
        };
        for host in 1..=3 {
            eventually("the doctor fails", || fails(host));
        }
        assert_eq!(venue.counter(leader, "health.unserved"), Some(3));
        assert_eq!(venue.counter(leader, "health.troubles"), Some(0));
        assert_eq!(venue.leader(), leader);

        fs::write(&file, "").unwrap();
        for host in 1..=3 {
            eventually("brokers can trade", || venue.counter(host, "health.can_trade") == Some(1));
        }
    }
}
