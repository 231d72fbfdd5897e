//! Reports that wait until their broker logs on again.

use crate::site::FixVenue;

#[test]
fn who_was_away_gets_all_reports_however_many() {
    // More than the gateway keeps in memory.
    const ORDERS: usize = 2_000;
    let site = FixVenue::new();
    let mut broker = site.alfa();
    for first in (0..ORDERS).step_by(100) {
        for number in first..first + 100 {
            broker.enter(&format!("o{number}"), "1", "1", "24.00");
        }
        for number in first..first + 100 {
            assert_eq!(broker.receive().all([150, 11]), ["0", &format!("o{number}")]);
        }
    }
    assert_eq!(site.counters()["fix.sessions"], 1);
    let mut copies = site.copies();
    for number in 0..ORDERS {
        assert_eq!(copies.receive().all([150, 11]), ["0", &format!("o{number}")]);
    }
}
