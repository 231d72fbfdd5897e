//! A venue that keeps two days, and the orders of one firm.

use std::process::Command;

use rialto_config::venue::Program;
use rialto_event_store::manifest::{CLOSING, sessions};
use rialto_harness::process::threads;
use rialto_harness::{Scratch, Venue, VenuePlan, eventually, must_say, signal, succeeds};
use rialto_protocol::types::{Date, Nanos};
use rialto_runtime::agent::real_time;

#[test]
fn days_leave_every_host_once_a_backup_has_them_and_a_new_host_gets_their_closing() {
    let scratch = Scratch::on_disk();
    let copies = scratch.file("copies");
    let plan = VenuePlan::new(3).only(&[Program::Reporter, Program::Days]).settings(&format!(
        "archive = {{ keep_days = 2, copies = '{copies}' }}\nreporter.firms = ['ALFA']"
    ));
    let (mut venue, start) = (Venue::start(&plan), real_time());
    let date = |days: u64| Date::of(start.after(Nanos::from_secs(days * 86_400)));
    for day in 1..=4 {
        let [mut buyer, mut seller] = ["ALFA01", "BETA01"].map(|port| venue.broker(port));
        buyer.bids(100, "ACME", "25.00");
        seller.offers(100, "ACME", "25.00");
        venue.operate(&["day-end"]);
        venue.start_date(date(day + 1)).unwrap();
    }
    let has_days = |venue: &Venue, host, count| {
        eventually("the host has so many days, all closed", || {
            let days = sessions(&venue.directory(host).join("archive")).unwrap_or_default();
            days.len() == count && days.iter().all(|day| day.1.join(CLOSING).exists())
        });
    };
    // With the open date, each answer would say up to when it reaches.
    let to = date(4).to_string();
    let trades = |database: &str, from: &str| {
        venue.run(1, &["report", "trades", "--database", database, "--from", from, "--to", &to])
    };
    let own = |host| venue.directory(host).join("reporter/report.db").display().to_string();
    (1..=3).for_each(|host| has_days(&venue, host, 4));
    let kept = date(3).to_string();
    let [all, recent] = ["2020-01-01", &kept].map(|from| trades(&own(1), from).1);
    assert_eq!([&all, &recent].map(|it| it.matches("ACME").count()), [4, 2], "{all}");

    for backup in ["first", "second"].map(|name| scratch.file(name)) {
        must_say(&venue.run(1, &["backup", &backup, "--days", &copies]).1, &["keys: "]);
        must_say(&venue.run(1, &["backup", &backup, "--verify"]).1, &["every file matches"]);
    }
    for host in 1..=3 {
        has_days(&venue, host, 2);
        eventually("the database lets go", || {
            trades(&own(host), "2020-01-01").1.contains("report load")
        });
        assert_eq!(trades(&own(host), &kept).1, recent);
    }
    let loaded = scratch.file("loaded.db");
    assert!(venue.run(1, &["report", "load", "--archive", &copies, "--database", &loaded]).0);
    assert_eq!(trades(&loaded, "2020-01-01").1, all);

    let closing = sessions(copies.as_ref()).unwrap().pop().unwrap().1.join(CLOSING);
    std::fs::write(closing, "damage").unwrap();
    let (is_made, said) = venue.run(1, &["backup", &scratch.file("third"), "--days", &copies]);
    assert!(!is_made);
    must_say(&said, &[CLOSING, "Move this copy"]);

    // The operator has meanwhile decided to keep everything.
    let new = venue.followers()[0];
    let replace = |venue: &mut Venue, changes: &str| {
        venue.wipe(new);
        venue.join(new);
        let settings = venue.config_file(new);
        let mut table: toml::Table = std::fs::read_to_string(&settings).unwrap().parse().unwrap();
        table.remove("archive").unwrap();
        table["reporter"].as_table_mut().unwrap().remove("firms").unwrap();
        std::fs::write(settings, table.to_string()).unwrap();
        venue.configure(new, changes);
        venue.start_host(new);
    };
    // Without an archiver the host has only what it fetches.
    replace(&mut venue, "venue.without = ['api', 'fix', 'desk', 'metrics', 'days']");
    has_days(&venue, new, 2);

    replace(&mut venue, "");
    let archive = venue.directory(new).join("archive");
    eventually("the host has also the days that only its log had", || {
        sessions(&archive).is_ok_and(|days| days.len() == 4)
    });
    assert!(venue.run(new, &["archive", "verify", &archive.display().to_string()]).0);
}

#[test]
fn a_reporter_that_is_killed_before_it_has_told_a_days_supervision_makes_it_again() {
    let plan = VenuePlan::new(1).only(&[Program::Reporter]).settings("reporter.firms = ['NONE']");
    let venue = Venue::start(&plan);
    eventually("the firm is named", || venue.log_text(1).contains("no firm has the code"));
    must_say(&venue.run(1, &["doctor"]).1, &["reporter.firms names no firm of the market: NONE"]);
    venue.broker("ALFA01").bids(100, "ACME", "25.00");
    // The reporter stands still when it opens this pipe to tell its results.
    let pipe = venue.directory(1).join("reporter/status.new");
    succeeds(Command::new("mkfifo").arg(&pipe));
    venue.operate(&["day-end"]);
    let reporter = venue.companion(1, Program::Reporter);
    eventually("the day is compared", || {
        let mut places = threads(reporter).filter_map(|thread| thread.wait_channel());
        places.any(|place| ["wait_for_partner", "fifo_open"].contains(&place.as_str()))
    });
    std::fs::remove_file(pipe).unwrap();
    signal(reporter, "KILL");
    eventually("the results are told", || venue.counter(1, "health.reconciled_s") > Some(0));
    assert_eq!(venue.counter(1, "health.supervision_alerts"), Some(0));
}

mod long {
    use super::*;

    #[test]
    fn root_types_the_manual_beside_a_service_whose_storage_comes_and_goes() {
        let (folder, mut lab) = (Scratch::on_disk(), Command::new("sh"));
        lab.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../.."));
        lab.args(["hwconfig/lab.sh", "src/services/venue/tests/hosts/manual.sh"]);
        succeeds(lab.arg(rialto_harness::rialto().get_program()).arg(&*folder));
    }
}
