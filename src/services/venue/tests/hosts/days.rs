//! Trading days by the calendar. Each change of the day comes from a new market file, so no test
//! depends on how soon a program starts.

use std::fs;
use std::ops::Range;
use std::process::Command;

use rialto_config::Zone;
use rialto_config::venue::{Endpoint, Program};
use rialto_harness::fix::{self, Session};
use rialto_harness::http::Caller;
use rialto_harness::websocket::{ask, hear, open};
use rialto_harness::{
    Broker, Running, SMALL_MARKET, Venue, VenuePlan, eventually, must_say, succeeds,
};
use rialto_protocol::types::{Date, Nanos};
use rialto_runtime::agent::real_time;
use serde_json::json;

use crate::clock::TestClock;

const HOUR: u64 = 3_600;
const DAY: u64 = 24 * HOUR;

/// A time zone in which it is about noon, so that no test meets a midnight.
struct Clock {
    zone: Zone,
    date: Date,
}

impl Clock {
    fn new() -> Self {
        let hour = i64::try_from(real_time().second() % DAY / HOUR).unwrap();
        let zone = Zone::named(&format!("Etc/GMT{:+}", hour - 12)).unwrap();
        Self { date: zone.date_of(real_time()), zone }
    }

    fn midnight(&self) -> u64 {
        self.zone.midnight(self.date).second()
    }

    /// The next whole second, since midnight.
    fn soon(&self) -> u64 {
        real_time().second() - self.midnight() + 1
    }

    /// A market that trades every day from 08:00 to 20:00, with a new trading day at each border.
    fn market(&self, borders: &[u64], more: &str) -> String {
        let times = [&[8 * HOUR], borders, &[20 * HOUR]].concat();
        let days: Vec<_> = times.array_windows().map(|&[start, end]| start..end).collect();
        self.market_of(&days, more)
    }

    /// A market that has these trading days on every date, in seconds since midnight.
    fn market_of(&self, days: &[Range<u64>], more: &str) -> String {
        let clock = |at: u64| format!("{:02}:{:02}:{:02}", at / HOUR, at / 60 % 60, at % 60);
        let hours = days.iter().map(|day| format!("{}-{}", clock(day.start), clock(day.end)));
        let hours: Vec<_> = hours.collect();
        format!(
            "time_zone = {:?}\n{SMALL_MARKET}\n[calendar]\nhours = {hours:?}\n\
             weekdays = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun']\n{more}",
            self.zone.name()
        )
    }

    fn in_days(&self, days: u64) -> Date {
        Date::of(self.date.midnight().after(Nanos::from_secs(days * DAY)))
    }
}

fn market(venue: &Venue, host: u32, verb: &str, text: &str) -> (bool, String) {
    let file = venue.folder.join("new.toml");
    fs::write(&file, text).unwrap();
    venue.run(host, &["market", verb, "--market", file.to_str().unwrap()])
}

#[track_caller]
fn apply(venue: &Venue, host: u32, text: &str) -> String {
    let (is_done, said) = market(venue, host, "apply", text);
    assert!(is_done, "{said}");
    said
}

#[track_caller]
fn await_due(venue: &Venue, host: u32, due: u64) {
    eventually("the calendar's next step", || {
        venue.counter(host, "health.calendar_due_s") == Some(due)
    });
}

#[test]
fn days_are_ended_archived_reconciled_and_started_also_by_the_next_leader() {
    let clock = Clock::new();
    let plan = VenuePlan::new(3).only(&[Program::Days, Program::Reporter]);
    let mut venue = Venue::start(&plan.market(clock.market(&[], "")));
    let mut borders = Vec::new();
    for (number, hosts) in [(1, &[1, 2, 3][..]), (2, &[2, 3])] {
        let (mut alfa, mut beta) = (venue.broker("ALFA01"), venue.broker("BETA01"));
        assert_eq!(alfa.client.session(), clock.date.session(number));
        alfa.bids(100, "ACME", "25.00");
        beta.sells(60, "ACME", "25.00");
        alfa.must_hear(&["executed #1 60 25.00 A"]);
        if !hosts.contains(&1) {
            venue.wipe(1);
            venue.leader();
        }
        // The day before may have started in this very second.
        borders.push(clock.soon() + 1);
        must_say(&apply(&venue, 2, &clock.market(&borders, "")), &["~ calendar: "]);
        for &host in hosts {
            let day = clock.date.session(number).to_string();
            let manifest = venue.directory(host).join("archive").join(day).join("manifest.json");
            eventually("the day is archived", || manifest.exists());
            await_due(&venue, host, clock.midnight() + 20 * HOUR);
            eventually("a day is reconciled", || {
                venue.counter(host, "health.reconciled_s") > Some(0)
            });
            assert_eq!(venue.counter(host, "health.reconcile_failing_s"), Some(0));
        }
        let shared = venue.counter(hosts[0], "health.reconciled_event").max(Some(1));
        eventually("the result is shared", || {
            venue.counter(3, "replica.reconciled_event") >= shared
        });
    }
    assert_eq!(venue.broker("ALFA01").client.session(), clock.date.session(3));
}

#[test]
fn a_day_that_starts_again_from_last_nights_disk_image_has_another_session_id() {
    let clock = Clock::new();
    let plan = VenuePlan::new(1).only(&[Program::Days]).market(clock.market(&[], ""));
    let mut venue = Venue::start(&plan);
    venue.operate(&["day-end"]);
    venue.stop(1);
    let shell =
        |script| succeeds(Command::new("sh").args(["-c", script]).current_dir(&venue.folder));
    shell("cp -a 1 image");
    let ahead = TestClock::new();
    let session_after = |seconds| {
        ahead.set_ahead(seconds);
        let log = venue.folder.join(format!("{seconds}.log"));
        let mut run = venue.command(1, &["run"]);
        let mut node = Running::start(run.envs(ahead.variables()), &log).unwrap();
        let session = venue.broker("ALFA01").client.session();
        node.stop();
        session
    };
    let lost = session_after(DAY);
    shell("rm -r 1 && cp -a image 1");
    let restored = session_after(DAY + 60);
    assert!(lost < restored, "{lost} and {restored}");
    assert!(lost > clock.in_days(1).session(0) && restored < clock.in_days(2).session(0));
}

/// Trades over OUCH, FIX and REST, and leaves an order of each open. The sessions stay connected.
fn trade_everywhere(venue: &Venue, caller: &Caller, day: u32) -> (Broker, Session) {
    let mut seller = venue.broker("BETA01");
    seller.offers(100, "ACME", "25.00");
    let secret = venue.secret("ALFA01");
    let mut buyer: Session =
        Session::log_on_soon(venue.public(Endpoint::Fix), "FIX.4.4", "ALFA01", &secret);
    assert_eq!(buyer.ask(fix::buy(&format!("rests{day}"), 10, "24.00")).get(39), "0");
    buyer.ask(fix::buy(&format!("trades{day}"), 10, "25.00"));
    seller.must_hear(&["executed #1 10 25.00 A"]);
    caller.await_trading().unwrap();
    for (price, status) in [("24.00", "NEW"), ("25.00", "FILLED")] {
        let order = json!({ "symbol": "ACME", "side": "BUY", "quantity": "5", "price": price });
        assert_eq!(caller.post("/v1/order", &order).json["status"], status);
    }
    (seller, buyer)
}

#[test]
fn three_hosts_log_no_warning_in_a_day_its_night_and_the_next_morning() {
    const HOSTS: [u32; 3] = [1, 2, 3];
    let clock = Clock::new();
    let venue = Venue::start(&VenuePlan::new(3).market(clock.market(&[], "")));
    let caller = venue.caller(&["--account", "1001", "--scope", "trade"]).unwrap();
    caller.await_trading().unwrap();
    eventually("the founding is over", || venue.counter(1, "replica.fit_voters") == Some(2));
    let founding = HOSTS.map(|host| venue.log_text(host).len());
    let since_founding = |host: u32| venue.log_text(host).split_off(founding[host as usize - 1]);
    let await_archive = |day| {
        for host in HOSTS {
            let manifest = format!("archive/{}/manifest.json", clock.date.session(day));
            eventually("the day is archived", || venue.directory(host).join(&manifest).exists());
            eventually("it is reconciled", || venue.counter(host, "health.reconciled_s") > Some(0));
        }
    };

    let sessions = trade_everywhere(&venue, &caller, 1);
    let first_day = 8 * HOUR..clock.soon() + 1;
    apply(&venue, 1, &clock.market_of(&[first_day.clone(), 19 * HOUR..20 * HOUR], ""));
    await_archive(1);
    eventually("the API and FIX try to log in at night", || {
        since_founding(1).matches("login refused: no trading day is open").count() >= 4
    });
    drop(sessions);

    apply(&venue, 1, &clock.market_of(&[first_day, clock.soon() + 1..20 * HOUR], ""));
    let _sessions = trade_everywhere(&venue, &caller, 2);
    for host in HOSTS {
        let log = since_founding(host);
        let is_warning = |line: &&str| line.contains(" WARN ") || line.contains(" ERROR ");
        assert_eq!(log.lines().filter(is_warning).collect::<Vec<_>>(), [""; 0], "host {host}");
    }
}

#[test]
fn a_day_that_an_operator_has_ended_stays_so_and_the_next_may_be_a_half_day() {
    let clock = Clock::new();
    let schedule =
        "[[schedule]]\nopen = '09:00:00'\nclosing_auction = '18:50:00'\nclose = '19:00:00'";
    let usual = clock.market(&[], schedule);
    let mut venue = Venue::start(&VenuePlan::new(1).only(&[Program::Days]).market(usual.clone()));
    await_due(&venue, 1, clock.midnight() + 20 * HOUR);
    let today = clock.market(&[], &format!("half_days.{} = '18:00:00'\n{schedule}", clock.date));
    must_say(&market(&venue, 1, "apply", &today).1, &["cannot move its auctions"]);
    assert!(venue.run(1, &["market", "day-end"]).0);
    await_due(&venue, 1, clock.midnight() + DAY + 8 * HOUR);
    venue.stop(1);
    venue.start_host(1);
    venue.await_ready(1);
    let doctor = || venue.run(1, &["doctor"]).1;
    eventually("the doctor knows the calendar", || doctor().contains("will start the next in"));
    must_say(&doctor(), &["Can a broker trade now? no", "ok       day"]);

    let (holiday, half) = (clock.in_days(1), clock.in_days(2));
    let dates = |half| format!("holidays = [{holiday}]\nhalf_days.{half} = '13:00:00'\n{schedule}");
    let (is_done, said) = market(&venue, 1, "apply", &clock.market(&[], &dates(holiday)));
    assert!(!is_done && said.contains("is also in calendar.holidays"), "{said}");
    let short = clock.market(&[], &dates(half));
    must_say(&apply(&venue, 1, &short), &[&format!("+ holiday {holiday}: done"), "2 changes"]);
    await_due(&venue, 1, clock.midnight() + 2 * DAY + 8 * HOUR);
    // The market file without a calendar is held against the engine's own schedule.
    let plain = format!("time_zone = {:?}\n{SMALL_MARKET}\n{schedule}", clock.zone.name());
    let engine_has = |times: &str| market(&venue, 1, "plan", &plain).1.contains(times);
    eventually("the half day is set", || engine_has("09:00:00, 12:50:00, 13:00:00 ->"));
    must_say(&market(&venue, 1, "plan", &short).1, &["nothing to change"]);

    apply(&venue, 1, &usual);
    eventually("the usual schedule is back", || !engine_has("~ schedule"));
    must_say(&apply(&venue, 1, &plain), &["days end at midnight"]);
    await_due(&venue, 1, 0);
}

#[test]
fn a_holiday_that_is_declared_on_its_date_ends_the_day_but_not_one_started_by_hand() {
    let clock = Clock::new();
    let plan = VenuePlan::new(1).only(&[Program::Days]).market(clock.market(&[], ""));
    let venue = Venue::start(&plan);
    apply(&venue, 1, &clock.market(&[], &format!("holidays = [{}]", clock.date)));
    await_due(&venue, 1, clock.midnight() + DAY + 8 * HOUR);
    assert!(venue.run(1, &["market", "day-start"]).0);
    let both = format!("holidays = [{}, {}]", clock.date, clock.in_days(1));
    apply(&venue, 1, &clock.market(&[], &both));
    await_due(&venue, 1, clock.midnight() + 2 * DAY + 8 * HOUR);
    venue.broker("ALFA01").bids(1, "ACME", "25.00");
}

#[test]
fn a_break_keeps_day_orders_takes_cancels_and_ends_by_auction() {
    let clock = Clock::new();
    let file = |more| clock.market(&[], more).replace("auction_ms = 60000", "auction_ms = 100");
    let venue = Venue::start(&VenuePlan::new(1).only(&[Program::Days]).market(file("")));
    let (mut alfa, mut beta) = (venue.broker("ALFA01"), venue.broker("BETA01"));
    alfa.bids(100, "ACME", "25.00");
    alfa.bids(10, "ACME", "25.01");
    let doctor_says = |text: &str| venue.run(1, &["doctor"]).1.contains(text);
    apply(&venue, 1, &file("breaks = ['18:00:00-19:00:00']"));
    eventually("the doctor names the break", || doctor_says("will begin a break in"));
    must_say(&apply(&venue, 1, &file("breaks = ['11:00:00-15:00:00']")), &["break 11:00:00"]);
    await_due(&venue, 1, clock.midnight() + 15 * HOUR);
    must_say(&venue.run(1, &["market", "export"]).1, &["breaks = [\"11:00:00-15:00:00\"]"]);
    beta.sells(60, "ACME", "25.00");
    must_say(&beta.hears(), &["rejected #1"]);
    alfa.cancels(2, 0);
    must_say(&alfa.hears(), &["canceled #2"]);
    eventually("the doctor names its end", || doctor_says("will end the break in"));

    apply(&venue, 1, &file("breaks = ['11:00:00-11:30:00']"));
    await_due(&venue, 1, clock.midnight() + 20 * HOUR);
    beta.sells(60, "ACME", "25.00");
    must_say(&alfa.hears(), &["executed #1 60 25.00"]);

    let two = venue.folder.join("two.toml");
    fs::write(&two, clock.market(&[15 * HOUR], "")).unwrap();
    let said = venue.run(1, &["config", "check", "--market", two.to_str().unwrap()]).1;
    must_say(&said, &["each entry of calendar.hours ends all day orders"]);
}

#[test]
fn rest_its_stream_and_fix_have_the_end_of_a_break_but_not_of_a_halt() {
    let clock = Clock::new();
    let plan = VenuePlan::new(1).only(&[Program::Days, Program::Api, Program::Fix]);
    let file = |end| clock.market(&[], &format!("breaks = ['11:00-{end}:00']"));
    let venue = Venue::start(&plan.settings("api.rate = 0").market(file(15)));
    let (caller, secret) = (Caller::new(venue.public(Endpoint::Api), None), venue.secret("ALFA01"));
    let mut broker: Session =
        Session::log_on_soon(venue.public(Endpoint::Fix), "FIX.4.4", "ALFA01", &secret);
    let mut await_end = |hour: Option<u64>| {
        let end = hour.map(|hour| Nanos::from_secs(clock.midnight() + hour * HOUR));
        let millis = json!(end.map(|end| end.second() * 1_000));
        eventually("the status has the end", || {
            let status = caller.try_get("/v1/status");
            status.is_some_and(|it| it.json["live"] == true && it.json["breakEnds"] == millis)
        });
        eventually("the stream has the end", || {
            let mut socket = open(&caller);
            ask(&mut socket, &json!({ "op": "subscribe", "channel": "instruments" }));
            hear(&mut socket)["rows"][0].get("ends") == Some(&millis)
        });
        let until = end.map_or_default(|end| format!(" until {}000", fix::time(end)));
        for request in ["g 335=all 263=0", "g 335=one 336=ACME 263=0"] {
            eventually("FIX has the end", || {
                broker.ask(request).get(58) == format!("trading is halted{until}")
            });
        }
    };
    await_end(Some(15));
    apply(&venue, 1, &file(16));
    await_end(Some(16));
    venue.operate(&["halt"]);
    await_end(None);
}

#[test]
fn a_halt_in_a_break_outlasts_it() {
    let clock = Clock::new();
    let venue =
        Venue::start(&VenuePlan::new(1).only(&[Program::Days]).market(clock.market(&[], "")));
    let mut alfa = venue.broker("ALFA01");
    apply(&venue, 1, &clock.market(&[], "breaks = ['11:00:00-15:00:00']"));
    await_due(&venue, 1, clock.midnight() + 15 * HOUR);
    venue.operate(&["halt"]);
    apply(&venue, 1, &clock.market(&[], "breaks = ['11:00:00-11:30:00']"));
    await_due(&venue, 1, clock.midnight() + 20 * HOUR);
    alfa.buys(1, "ACME", "24.00");
    must_say(&alfa.hears(), &["rejected #1"]);
}

#[test]
fn a_split_whose_fractions_no_issuer_pays_is_refused_or_reported() {
    let file = SMALL_MARKET.replacen("issuer_account", "# issuer_account", 1);
    let venue = Venue::start(&VenuePlan::new(1).only(&[Program::Desk]).market(file.clone()));
    let said = |words: &str| venue.run(1, &words.split(' ').collect::<Vec<_>>()).1;
    let split =
        |what, days| said(&format!("market split {what} --date {}", Clock::new().in_days(days)));
    let desk =
        || said(&format!("desk actions --secret {}", venue.staff_secret("admin1").display()));
    for harmless in [split("GLOBX 1:3", 7), split("ACME 4:1", 7)] {
        assert!(harmless.starts_with("announced") && !harmless.contains("lose"), "{harmless}");
    }
    must_say(&split("ACME 1:3", 8), &["refused", "issuer_account"]);
    apply(&venue, 1, SMALL_MARKET);
    assert!(split("ACME 1:3", 8).starts_with("announced"));
    // The issuer is removed again. Each holder has 40,000 shares at 6.25 by then, and one is left.
    let loss = "2 holders lose 0.6666 new shares worth 12.5000 USD, at most 6.2500 USD each";
    for told in [apply(&venue, 1, &file), said("doctor")] {
        must_say(&told, &[loss, "issuer_account"]);
    }
    eventually("the desk warns", || desk().contains(loss));
    apply(&venue, 1, SMALL_MARKET);
    assert!(!(said("doctor") + &desk()).contains("holders lose"));
}

#[test]
fn after_an_outage_a_lone_host_and_a_cluster_resume_by_auction() {
    for hosts in [1, 3] {
        let market = SMALL_MARKET.replace("disconnect = \"cancel\"", "disconnect = \"keep\"");
        let mut venue = Venue::start(&VenuePlan::new(hosts).only(&[]).market(market));
        venue.broker("ALFA01").bids(100, "ACME", "25.00");
        for host in 1..=hosts {
            venue.kill(host);
            venue.configure(host, "node.outage_s = 2\nnode.reopening_s = 3600");
        }
        // The outage itself.
        std::thread::sleep(std::time::Duration::from_millis(2_100));
        (1..=hosts).for_each(|host| venue.start_host(host));
        let mut beta = venue.broker("BETA01");
        beta.offers(100, "ACME", "25.00");
        let open = ["market", "phase", "continuous", "--symbol", "ACME"];
        assert!(venue.run(venue.leader(), &open).0);
        beta.must_hear(&["executed #1 100 25.00 H"]);
    }
}

#[test]
fn corporate_actions_reach_reports_and_archive_and_no_old_file_undoes_them() {
    let clock = Clock::new();
    let file = SMALL_MARKET.replacen("issuer_account = 9002", "issuer_account = 2001", 1);
    let file = format!("time_zone = {:?}\n{file}", clock.zone.name());
    let plan = VenuePlan::new(1).only(&[Program::Days, Program::Reporter]);
    let venue = Venue::start(&plan.market(file.clone()));
    let said = |words: &str| venue.run(1, &words.split(' ').collect::<Vec<_>>()).1;
    let today = format!("--date {} --late", clock.date);
    must_say(&said(&format!("market delist ACME --date {}", clock.date)), &["with --late"]);
    for action in ["dividend ACME 1.00", "split ACME 1:3", "rename GLOBX GLB"] {
        must_say(&said(&format!("market {action} {today}")), &["announced"]);
    }
    must_say(&said("doctor"), &["ACME: split 1:3", "differs from the log in instrument ACME"]);
    for verb in ["day-end", "day-start", "day-end"] {
        assert!(venue.run(1, &["market", verb]).0);
    }
    must_say(&said("market show"), &["72.0000", "GLB "]);
    let copy = venue.directory(1).join("copy.toml").display().to_string();
    must_say(&said(&format!("market export --output {copy}")), &["wrote"]);
    let exported = fs::read_to_string(&copy).unwrap();
    for (key, why) in [
        ("issued_shares = 5", "that the accounts hold"),
        ("isin = 'XX0000000010'", "another instrument"),
    ] {
        fs::write(&copy, exported.replace("[[instrument]]", &format!("[[instrument]]\n{key}")))
            .unwrap();
        must_say(&said(&format!("market plan --market {copy}")), &[why]);
    }
    must_say(&apply(&venue, 1, &file), &["elsewhere: instrument ACME", "nothing to change"]);
    assert_eq!(market(&venue, 1, "plan", &said("market export")).1.trim(), "nothing to change");

    let folder = venue.directory(1).display().to_string();
    let report =
        |what: &str| said(&format!("report {what} --database {folder}/reporter/report.db"));
    let reconciled = || report(&format!("reconcile --logs {folder}/logs"));
    eventually("both days are stored", || reconciled().contains("2 days"));
    must_say(&reconciled(), &[": 0 differences"]);
    for what in ["tax --account 1001", "statement 1001"] {
        must_say(&report(what), &["dividend", "fraction", "24.00"]);
    }
    must_say(&report("audit"), &["ActionNoted", "SharesSplit"]);
    let manifest = format!("{folder}/archive/{}/manifest.json", clock.date.session(2));
    eventually("the day is archived", || fs::exists(&manifest).unwrap());
    let (is_sound, why) = venue.run(1, &["archive", "verify", &format!("{folder}/archive")]);
    assert!(is_sound, "{why}");
}
