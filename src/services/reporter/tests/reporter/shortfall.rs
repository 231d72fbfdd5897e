//! A report says when its database has not reached the time that was asked for.

use rialto_harness::Scratch;
use rialto_reports::{Filter, Reports};

use crate::catch_up;
use crate::databases::InFile as _;

#[test]
fn only_a_report_that_may_lack_events_says_so() {
    let scratch = Scratch::in_memory();
    std::fs::create_dir(scratch.logs()).unwrap();
    rialto_engine::tests::days::write_year(51, true, &scratch.logs());
    catch_up(&scratch, &scratch.sqlite());
    let mut reports = Reports::open(&scratch.sqlite()).unwrap();
    for (to, is_behind, expected) in [
        ("2099-01-05", false, Some("has not reached 2099-01-05")),
        ("2001-01-05", true, None),
        ("", true, Some("is behind the exchange")),
        ("", false, None),
    ] {
        let filter = Filter { to: to.parse().ok(), ..Filter::default() };
        let said = reports.shortfall(&filter, is_behind).unwrap();
        assert_eq!(said.as_deref().and_then(|text| text.split(';').next()), expected, "{to}");
    }
}
