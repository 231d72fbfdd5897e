//! A venue that outgrows the capacity with which it was founded.

use std::fs;

use rialto_harness::{Venue, VenuePlan, eventually, fails, must_say, succeeds};

#[test]
fn a_raised_capacity_holds_after_a_restart_and_on_a_host_that_joins() {
    let mut venue = Venue::start(&VenuePlan::new(3).only(&[]).settings("capacity.accounts = 8"));
    let raise = |venue: &Venue, host, accounts: u32| {
        venue.configure(host, &format!("capacity.accounts = {accounts}"));
        venue.command(host, &["cluster", "raise-capacity"])
    };
    must_say(&fails(&mut raise(&venue, 1, 7)), &["capacity.accounts = 7", "cannot be lowered"]);
    must_say(&fails(&mut raise(&venue, 1, 129)), &["at most 16"]);
    must_say(&fails(&mut raise(&venue, 1, 20)), &["between two days"]);
    succeeds(&mut venue.command(1, &["market", "day-end"]));
    must_say(&succeeds(&mut raise(&venue, 1, 20)), &["20 accounts"]);

    let market = venue.directory(1).join("market.toml");
    let accounts = (1..10).map(|number| {
        format!("\n[[account]]\nnumber = {number}\nfirm = 'ALFA'\nstatus = 'approved'")
    });
    let more = fs::read_to_string(&market).unwrap() + &accounts.collect::<Vec<_>>().concat();
    fs::write(&market, more).unwrap();
    succeeds(venue.command(1, &["market", "apply", "--market"]).arg(&market));
    succeeds(&mut venue.command(1, &["market", "day-start"]));

    venue.stop(2);
    venue.start_host(2);
    venue.await_ready(2);
    venue.wipe(3);
    venue.join(3);
    assert_eq!(venue.config(3).capacity().accounts, 20);
    venue.start_host(3);
    venue.await_ready(3);
    for host in [2, 3] {
        eventually("the host has the limits", || {
            raise(&venue, host, 20).output().unwrap().status.success()
        });
    }
    venue.broker("ALFA01").bids(1, "ACME", "24.00");
}
