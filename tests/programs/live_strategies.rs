//! A live strategy's view is true, or it gets an error: in Python and in Rust.

use std::assert_matches;
use std::process::Command;
use std::sync::atomic::Ordering;
use std::time::Duration;
use std::{env, thread};

use rialto::client::{Settings, Update, Venue};
use rialto::types::{Price, Quantity, Side, UserRefNum};
use rialto::wire::ouch::{
    Cancel, Options, Outbound, REPLACE_OR_KEEP_BYTES_MAX, Replace, emit_replace_or_keep,
};
use rialto_harness::{Rng, must_say, order, rialto, succeeds};

use crate::replay::Place;
use crate::strategies::{ROOT, lockstep, sandbox, within};

fn python(place: &Place, script: &str) -> Command {
    let mut python = within(place, Command::new("python3"));
    python.arg(format!("{ROOT}/tests/programs/python/{script}"));
    python
}

/// Calls functions of `sandbox.py`.
fn prepare(place: &Place, calls: &str) {
    let code = format!("import sys; sys.path += sys.argv[1:]; from sandbox import *; {calls}");
    let folder = format!("{ROOT}/tests/programs/python");
    succeeds(within(place, Command::new("python3")).args(["-c", &code, &folder]));
}

fn must_agree_with_the_reporter(program: &[&str]) {
    let (place, seed) = (Place::new(), rialto_harness::seed().to_string());
    let _venue = sandbox(&place, "--no-page --rate 0 --dir site");
    succeeds(python(&place, "seeded.py").arg(rialto().get_program()).arg(seed).args(program));
}

fn buy(venue: &mut Venue, shares: u32) {
    let mut order = order(Side::Buy, shares, "GLAS", "84.00");
    order.user_ref_num = venue.number().0.into();
    venue.enter(&order, &Options::default()).unwrap();
}

fn filled(update: Update<'_>) -> u32 {
    let Update::Ouch(message) = update else { return 0 };
    match Outbound::parse(message).unwrap() {
        Outbound::Executed(fill, _) => fill.quantity.get(),
        _ => 0,
    }
}

/// Returns the shares of the last fills.
fn leave(mut venue: Venue) -> u32 {
    venue.close().unwrap();
    std::iter::from_fn(|| venue.receive().unwrap().map(filled)).sum()
}

#[test]
fn a_python_strategy_has_a_true_view_or_an_error() {
    let place = Place::new();
    let _venue = sandbox(&place, "--no-page --rate 0");
    succeeds(&mut python(&place, "true_view.py"));
}

#[test]
fn a_python_strategy_is_warned_only_of_stale_books() {
    succeeds(&mut python(&Place::new(), "age.py"));
}

#[test]
fn the_age_of_a_rust_strategy_grows_in_a_pause_and_falls_with_a_heartbeat() {
    let (place, pause) = (Place::new(), Duration::from_millis(500));
    let _venue = sandbox(&place, "--no-page --rate 0");
    let mut venue = Venue::open(&place.directory.join("venue.json")).unwrap();
    thread::sleep(pause);
    assert!(venue.age() >= pause);
    while venue.age() >= pause {
        assert!(venue.age() < Duration::from_mins(1), "no heartbeat renews the age");
        venue.wake_after(Duration::from_millis(20));
        while venue.receive().unwrap().unwrap() != Update::Timer {}
    }
}

#[test]
fn a_seeded_python_strategy_agrees_with_the_reporter_after_faults_and_signals() {
    must_agree_with_the_reporter(&[]);
}

#[test]
fn a_seeded_rust_strategy_agrees_with_the_reporter_after_faults_and_signals() {
    let Ok(seed) = env::var("STRATEGY_SEED") else {
        let this = env::current_exe().unwrap();
        return must_agree_with_the_reporter(&[
            this.to_str().unwrap(),
            "--nocapture",
            "a_seeded_rust_strategy",
        ]);
    };
    let stop = rialto_local::stop_flag().unwrap();
    let (mut venue, mut random) = (Venue::connect().unwrap(), Rng::new(seed.parse().unwrap()));
    let mut position = 0;
    venue.wake_after(Duration::ZERO);
    while !stop.load(Ordering::Relaxed) {
        match venue.receive().unwrap().unwrap() {
            Update::Timer => {
                buy(&mut venue, 1 + u32::try_from(random.index(50)).unwrap());
                venue.wake_after(Duration::from_millis(20));
            }
            Update::Ouch([b'A', ..]) => println!("step"),
            update => position += filled(update),
        }
    }
    buy(&mut venue, 7);
    println!("position {}", position + leave(venue));
}

#[test]
fn each_timer_that_a_rust_strategy_misses_fires_after_the_fills_before_it() {
    let place = Place::new();
    let _venue = sandbox(&place, "--no-page --rate 0");
    prepare(&place, "quote(); fault('delay USER 10')");
    let mut venue = Venue::open(&place.directory.join("venue.json")).unwrap();
    venue.receive().unwrap();
    let (start, mut timers, mut position) = (venue.now(), 20, 0);
    (0..timers).for_each(|_| venue.wake_after(Duration::ZERO));
    thread::sleep(Duration::from_millis(100));
    while timers > 0 {
        let update = venue.receive().unwrap().unwrap();
        position += filled(update);
        assert!(!matches!(update, Update::Ouch([b'Q', ..])), "the strategy has sent no query");
        if update == Update::Timer {
            assert!(venue.now().since(start).0 >= 100_000_000, "the next timer counts from now");
            timers -= 1;
            if position < 500 {
                buy(&mut venue, 100);
            }
        }
    }
    assert_eq!(position + leave(venue), 500);
}

#[test]
fn a_timer_that_a_rust_strategy_misses_fires_after_the_market_data_before_it() {
    let place = Place::new();
    let _venue = sandbox(&place, "--no-page --rate 0");
    let mut venue = Venue::open(&place.directory.join("venue.json")).unwrap();
    venue.wake_after(Duration::ZERO);
    prepare(&place, "crowd()");
    let mut added = 0;
    while let Some(update) = venue.receive().unwrap().filter(|it| *it != Update::Timer) {
        added += u32::from(matches!(update, Update::Feed([b'A', ..])));
    }
    assert_eq!(added, 100);
}

#[test]
fn timers_of_a_rust_strategy_wait_for_a_venue_that_is_silent_on_an_open_connection() {
    let place = Place::new();
    let _venue = sandbox(&place, "--no-page --rate 0");
    prepare(&place, "quote(); fault('delay USER 100')");
    let mut venue = Venue::open(&place.directory.join("venue.json")).unwrap();
    let (mut timers, mut position) = (20, 0);
    venue.wake_after(Duration::ZERO);
    while timers > 0 {
        let update = venue.receive().unwrap().unwrap();
        position += filled(update);
        if update == Update::Timer {
            timers -= 1;
            if position < 500 {
                buy(&mut venue, 100);
            }
            venue.wake_after(Duration::from_millis(1));
        }
    }
    assert_eq!(position + leave(venue), 500);
}

#[test]
fn a_rust_strategy_that_loses_its_port_gets_an_error_and_the_requests_in_doubt() {
    let place = Place::new();
    let _venue = sandbox(&place, "--no-page --rate 0");
    let settings = Settings::default().credentials(place.directory.join("venue.json"));
    let settings = settings.patience(Duration::from_secs(5));
    let open = || Venue::connect_with(&settings).unwrap();
    let (mut first, mut second) = (open(), open());
    while let Ok(update) = first.receive() {
        assert_matches!(update, Some(Update::Feed(_)));
    }
    buy(&mut second, 1);
    while !matches!(second.receive().unwrap(), Some(Update::Ouch([b'A', ..]))) {}
    prepare(&place, "fault('delay USER 60000')");
    buy(&mut second, 1);
    prepare(&place, "fault('cut USER')");
    must_say(&second.close().unwrap_err().to_string(), &["In doubt: order 2."]);
}

#[test]
fn a_rust_cancel_ends_an_order_by_either_number_whatever_becomes_of_its_replace() {
    let place = Place::new();
    let _venue = sandbox(&place, "--no-page --rate 0");
    let mut venue = Venue::open(&place.directory.join("venue.json")).unwrap();
    let none = Options::default();
    for case in 0..8 {
        let [is_valid, names_new, waits] = [1, 2, 4].map(|bit| case & bit != 0);
        buy(&mut venue, 10);
        let new = venue.number();
        let old = UserRefNum(new.0 - 1);
        let price = Price(if is_valid { 830_000 } else { 830_001 });
        let mut message = [0; REPLACE_OR_KEEP_BYTES_MAX];
        let size =
            emit_replace_or_keep(&Replace::new(old, new, Quantity(10), price), &none, &mut message);
        venue.send(&message[..size]).unwrap();
        while waits && !matches!(venue.receive().unwrap(), Some(Update::Ouch([b'U' | b'J', ..]))) {}
        let named = if names_new { new } else { old };
        venue.cancel(&Cancel::new(named, Quantity::ZERO), &none).unwrap();
        venue.wake_after(Duration::ZERO);
        let mut canceled = Vec::new();
        while let Some(update) = venue.receive().unwrap().filter(|it| *it != Update::Timer) {
            if let Update::Ouch(message) = update
                && let Ok(Outbound::Canceled(it, _)) = Outbound::parse(message)
            {
                canceled.push(UserRefNum(it.user_ref_num.get()));
            }
        }
        assert_eq!(canceled, [if is_valid { new } else { old }], "case {case}");
    }
}

#[test]
fn leaving_names_the_requests_that_came_after_the_end() {
    if env::var_os("RIALTO_LOCKSTEP").is_some() {
        let mut venue = Venue::connect().unwrap();
        while venue.receive().unwrap().is_some() {}
        buy(&mut venue, 1);
        return venue
            .cancel(&Cancel::new(UserRefNum(1), Quantity::ZERO), &Options::default())
            .unwrap();
    }
    let this = env::current_exe().unwrap();
    let python = "import rialto
with rialto.connect() as venue:
    list(venue)
    venue.cancel(venue.enter('B', 1, 'ACME', 100))";
    for program in
        [[this.to_str().unwrap(), "--nocapture", "leaving_names_the"], ["python3", "-c", python]]
    {
        let output = lockstep(&Place::new(), "", &program).output().unwrap();
        let said = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success(), "{said}");
        assert_eq!(said.matches("Without effect: order 1, cancel of order 1").count(), 1, "{said}");
    }
}

#[test]
fn positions_are_whole_after_a_python_strategy_has_left_a_replay() {
    let python = "import rialto
with rialto.connect() as venue:
    next(it for it in venue if venue.books['ACME'].bid)
    venue.enter('S', 10, 'ACME', venue.books['ACME'].bid)
assert venue.positions['ACME'] == -10";
    succeeds(&mut lockstep(&Place::new(), "", &["python3", "-c", python]));
}
