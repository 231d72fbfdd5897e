//! Trading days without a calendar, which end at the market's midnight.

use std::fs;
use std::process::Command;

use rialto_config::Zone;
use rialto_config::venue::{Endpoint, Program};
use rialto_harness::{
    Broker, SMALL_MARKET, Venue, VenuePlan, eventually, keep_users_deadlines, must_say, rialto,
    signal, succeeds, wait_for,
};
use rialto_protocol::types::{Date, Nanos};
use rialto_runtime::agent::real_time;

use crate::clock::TestClock;

/// Its summer time ended with the year 2009: at midnight the clocks went back to 23:00.
const ZONE: &str = "Asia/Dhaka";
const HOUR: u64 = 3_600;

/// When the market's clocks first show this many seconds after 00:00 of `date`.
fn at(date: &str, seconds: u64) -> Nanos {
    Zone::named(ZONE).unwrap().moment(date.parse().unwrap(), seconds)
}

/// A venue whose first day is Monday, 2009-12-28.
fn start(plan: VenuePlan, clock: &TestClock) -> Venue {
    clock.set(at("2009-12-28", 10 * HOUR));
    let plan = plan.market(format!("time_zone = {ZONE:?}\n{SMALL_MARKET}"));
    Venue::start(&plan.settings("node.outage_s = 4000000000").environment(clock.variables()))
}

/// Restarts the running `hosts` with their clocks at `time`.
fn restart_at(venue: &mut Venue, hosts: &[u32], clock: &TestClock, time: Nanos) {
    for &host in hosts {
        venue.stop(host);
    }
    clock.set(time);
    for &host in hosts {
        venue.start_host(host);
    }
    for &host in hosts {
        venue.await_ready(host);
    }
}

#[track_caller]
fn must_be_in_day(broker: &Broker, date: &str) {
    let session = broker.client.session();
    let date = date.parse::<Date>().unwrap();
    assert!((date.session(0)..=date.session(9_999)).contains(&session), "{session} on {date}");
}

#[test]
fn after_a_stop_over_midnight_the_first_login_is_in_the_new_day() {
    let clock = TestClock::new();
    let mut venue = start(VenuePlan::new(1).only(&[Program::Days]), &clock);
    // The second start does not find out from the companion's last status that the day is overdue.
    for (date, has_status) in [("2009-12-29", true), ("2010-01-04", false)] {
        venue.stop(1);
        if !has_status {
            fs::remove_file(venue.path("days/status.json")).unwrap();
        }
        clock.set(at(date, 10 * HOUR));
        venue.start_host(1);
        // This broker does not wait for `ready`.
        let mut alfa = venue.broker("ALFA01");
        must_be_in_day(&alfa, date);
        alfa.bids(100, "ACME", "25.00");
        venue.await_ready(1);
    }

    restart_at(&mut venue, &[1], &clock, at("2010-01-05", 10 * HOUR));
    venue.log_in(venue.public(Endpoint::OrderEntry), "ALFA01", 0).expect("`ready` is true");
    venue.operate(&["day-end"]);
    restart_at(&mut venue, &[1], &clock, at("2010-01-06", 10 * HOUR));
    let login = venue.log_in(venue.public(Endpoint::OrderEntry), "ALFA01", 0);
    assert!(login.is_err(), "a day that an operator has ended stays ended");
}

#[test]
fn an_instrument_that_an_operator_has_closed_does_not_open_at_midnight() {
    let clock = TestClock::new();
    let mut venue = start(VenuePlan::new(1).only(&[Program::Days]), &clock);
    let state = |venue: &Venue| venue.run(1, &["book", "ACME"]).1;
    venue.operate(&["phase", "closed", "--symbol", "ACME"]);
    for date in ["2009-12-29", "2009-12-30"] {
        restart_at(&mut venue, &[1], &clock, at(date, 10 * HOUR));
        must_be_in_day(&venue.broker("ALFA01"), date);
        must_say(&state(&venue), &["closed"]);
    }
    venue.operate(&["phase", "continuous", "--symbol", "ACME"]);
    venue.broker("ALFA01").bids(100, "ACME", "25.00");

    venue.operate(&["phase", "closed"]);
    venue.operate(&["day-end"]);
    venue.operate(&["day-start"]);
    venue.broker("ALFA01").bids(100, "ACME", "25.00");
}

#[test]
fn a_companion_that_cannot_start_keeps_nobody_out_for_long_nor_in_silence() {
    keep_users_deadlines();
    let clock = TestClock::new();
    let mut venue = start(VenuePlan::new(1).only(&[Program::Days]), &clock);
    venue.stop(1);
    clock.set(at("2009-12-29", 10 * HOUR));
    // A node looks for its companions beside its own program.
    let alone = venue.folder.join("rialto");
    let program = rialto().get_program().to_owned();
    fs::hard_link(&program, &alone).or_else(|_| fs::copy(&program, &alone).map(drop)).unwrap();
    let mut run = Command::new(alone);
    run.args(["run", "--config"]).arg(venue.config_file(1)).envs(clock.variables());
    let mut node = venue.start_beside("alone", &mut run);
    must_be_in_day(&venue.broker("ALFA01"), "2009-12-28");
    eventually("the log says so", || node.log_text().contains("may be overdue"));
    node.stop();
}

#[test]
fn a_venue_with_long_days_keeps_its_day_until_the_third_midnight() {
    let clock = TestClock::new();
    let plan = VenuePlan::new(1).only(&[Program::Days]).settings("venue.long_days = true");
    let mut venue = start(plan, &clock);
    restart_at(&mut venue, &[1], &clock, at("2009-12-30", 23 * HOUR));
    must_be_in_day(&venue.broker("ALFA01"), "2009-12-28");
    // A start that takes longer than these seconds finds the limit passed, with the same result.
    restart_at(&mut venue, &[1], &clock, at("2009-12-30", 24 * HOUR - 3));
    let manifest = venue.directory(1).join("archive/0912280001/manifest.json");
    eventually("the day is archived", || manifest.exists());
    must_be_in_day(&venue.broker("ALFA01"), "2009-12-31");
}

/// A cluster, and the actions of its brokers and its operator.
struct Week {
    venue: Venue,
    clock: TestClock,
}

impl Week {
    fn restart_at(&mut self, hosts: &[u32], time: Nanos) {
        restart_at(&mut self.venue, hosts, &self.clock, time);
    }

    fn send(&self, port: &str, actions: &[&str]) {
        let address = self.venue.public(Endpoint::OrderEntry).to_string();
        let mut client = self.venue.command(1, &["client", "--connect", &address, "--user", port]);
        succeeds(client.arg("--secrets").arg(self.venue.secrets()).args(actions));
    }

    /// BETA sells this many shares, which must be in the day of `date`.
    fn sell(&self, date: &str, shares: u32) {
        let [mut alfa, mut beta] = ["ALFA01", "BETA01"].map(|port| self.venue.broker(port));
        must_be_in_day(&alfa, date);
        // Carried orders have the lowest numbers.
        (alfa.next_ref, beta.next_ref) = (100, 100);
        alfa.bids(shares, "ACME", "25.00");
        beta.sells(shares, "ACME", "25.00");
        alfa.must_hear(&[&format!("executed #100 {shares} 25.00 A")]);
    }

    /// The prices of the bids for ACME.
    fn bids(&self) -> Vec<String> {
        let book = self.venue.run(self.venue.leader(), &["book", "ACME", "--json"]).1;
        let book: serde_json::Value = serde_json::from_str(&book).unwrap();
        let levels = book["bids"].as_array().unwrap().iter();
        levels.map(|level| level["price"].as_str().unwrap()[..2].to_owned()).collect()
    }

    fn dividend_waits(&self) -> bool {
        self.venue.run(self.venue.leader(), &["market", "show"]).1.contains("dividend")
    }

    /// The output of a report, once the leader's database has all of its dates.
    fn report(&self, words: &[&str]) -> String {
        let host = self.venue.leader();
        let database = self.venue.directory(host).join("reporter/report.db");
        wait_for("the report is whole", || {
            let mut report = self.venue.command(host, &["report"]);
            rialto_harness::output(report.args(words).arg("--database").arg(&database)).ok()
        })
    }

    /// The symbols and shares of BETA's taxable gains on these dates.
    fn gains(&self, from: &str, to: &str) -> Vec<String> {
        let tax = ["tax", "--account", "2001", "--format", "csv", "--from", from, "--to", to];
        let columns = |row: &str| row.split(',').skip(1).take(2).collect::<Vec<_>>().join(" ");
        self.report(&tax).lines().skip(1).map(columns).collect()
    }

    /// The number of trades in the export of a date.
    fn exported(&self, date: &str) -> usize {
        let out = self.venue.folder.file("export");
        self.report(&["regulators", "--date", date, "--out", &out]);
        let file = format!("{out}/{}_Trade.jsonl", date.replace('-', ""));
        fs::read_to_string(file).unwrap().lines().count()
    }
}

mod long {
    use super::*;

    #[test]
    fn each_date_of_a_week_with_new_year_a_change_of_clocks_and_a_failover_has_what_is_its_own() {
        const HOSTS: [u32; 3] = [1, 2, 3];
        let clock = TestClock::new();
        let plan = VenuePlan::new(3).only(&[Program::Days, Program::Reporter]);
        let mut week = Week { venue: start(plan, &clock), clock };
        week.send(
            "BETA01",
            &["buy 1 ACME 24.00", "buy 1 ACME 23.00 until=2009-12-31", "buy 1 ACME 22.00 gtc"],
        );
        week.venue.operate(&["dividend", "GLOBX", "0.10", "--date", "2010-01-01"]);
        week.sell("2009-12-28", 28);
        assert_eq!(week.bids(), ["24", "23", "22"]);

        // This is 23:30 for the second time, in the 25th hour of the year's last date.
        let new_year = at("2010-01-01", 0);
        week.restart_at(&HOSTS, new_year.since(Nanos::from_secs(HOUR / 2)));
        week.sell("2009-12-31", 31);
        assert_eq!(week.bids(), ["23", "22"]);
        assert!(week.dividend_waits());

        // The leader fails at midnight, before it has ended the day. If the start takes longer than
        // these seconds, it fails just after that, with the same result.
        let until_midnight = Nanos::from_secs(6);
        week.restart_at(&HOSTS, new_year.since(until_midnight));
        let midnight = week.clock.when_it_shows(new_year);
        let leader = week.venue.leader();
        signal(week.venue.companion(leader, Program::Days), "STOP");
        eventually("it is midnight", || real_time() >= midnight);
        signal(week.venue.companion(leader, Program::Days), "KILL");
        week.venue.kill(leader);
        week.sell("2010-01-01", 1);
        assert_eq!(week.bids(), ["22"]);
        assert!(!week.dividend_waits());

        let others: Vec<_> = HOSTS.into_iter().filter(|host| *host != leader).collect();
        week.restart_at(&others, at("2010-01-03", 10 * HOUR));
        week.sell("2010-01-03", 3);
        week.venue.operate(&["day-end"]);

        assert_eq!(week.gains("2009-01-01", "2009-12-31"), ["ACME 28", "ACME 31"]);
        assert_eq!(week.gains("2010-01-01", "2010-01-01"), ["ACME 1", "GLOBX 0"]);
        assert_eq!(week.gains("2010-01-02", "2010-01-03"), ["ACME 3"]);
        let dates =
            ["2009-12-28", "2009-12-29", "2009-12-31", "2010-01-01", "2010-01-02", "2010-01-03"];
        assert_eq!(dates.map(|date| week.exported(date)), [1, 0, 1, 1, 0, 1]);
    }
}
