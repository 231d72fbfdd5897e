//! A replay's trades are the record's, and a strategy sees nothing of the future.

use std::fmt::Write as _;
use std::fs;

use rialto_harness::{Rng, fails, must_say, prints};
use serde_json::{Value, json};

use crate::replay::{MESSAGES, Place, summary};
use crate::strategies::lockstep;

const HEADER: &str = "ts_recv,symbol,action,side,price,size,order_id\n";

/// Databento's rows at a millisecond after 10:00.
fn at(millisecond: usize, rows: &str) -> String {
    rows.split_whitespace().fold(String::new(), |mut text, row| {
        writeln!(text, "2026-03-02T10:00:00.{millisecond:03}Z,ACME,{row}").unwrap();
        text
    })
}

fn with(record: &str) -> Place {
    let place = Place::new();
    fs::write(place.directory.join(MESSAGES), record).unwrap();
    place
}

/// Runs Python in lockstep: `first`, then `each` for every event `it`. Returns its lines of output
/// and the summary.
fn run(record: &str, options: &str, first: &str, each: &str) -> (Vec<String>, Value) {
    let code = format!(
        "import random\nfrom rialto import *\nvenue = connect()\nbook = venue.books['ACME']\n\
         {first}\nfor it in venue:\n {each}"
    );
    let said = prints(&mut lockstep(&with(record), options, &["python3", "-c", &code]));
    // The first line names the record.
    let lines = said.lines().skip(1).filter(|it| !it.starts_with('{'));
    (lines.map(String::from).collect(), summary(&said))
}

fn verified(record: &str) -> Value {
    let arguments = [MESSAGES, "--speed", "max", "--verify", "--json"];
    summary(&prints(&mut with(record).command("replay", &arguments)))
}

/// A market that begins with an empty book, and has trades out of turn, icebergs and auctions.
#[derive(Clone, Default)]
struct Market {
    rows: String,
    /// Bids and offers: ticks from 10.50, id and shares.
    orders: [Vec<(usize, usize, usize)>; 2],
    steps: usize,
    volume: usize,
}

impl Market {
    fn after(mut self, steps: usize, random: &mut Rng) -> Self {
        for _ in 0..steps {
            self.steps += 1;
            let rows = self.step(random);
            self.rows += &at(2 * self.steps + 1, &rows);
        }
        self
    }

    fn step(&mut self, random: &mut Rng) -> String {
        let (index, id, shares) = (random.index(2), self.steps, 1 + random.index(50));
        let (side, other, orders) = (["B", "A"][index], ["A", "B"][index], &mut self.orders[index]);
        let price = |ticks| format!("10.{}", [50 - ticks, 50 + ticks][index]);
        orders.retain(|order| order.2 > 0);
        orders.sort_unstable();
        match random.index(if orders.is_empty() { 1 } else { 30 }) {
            0..15 => {
                let ticks = 1 + random.index(2);
                orders.push((ticks, id, shares));
                format!("A,{side},{},{shares},{id}", price(ticks))
            }
            15..21 => {
                let chosen = random.index(orders.len());
                let (ticks, id, open) = &mut orders[chosen];
                let shares = shares.min(*open);
                *open -= shares;
                format!("C,{side},{},{shares},{id}", price(*ticks))
            }
            21..29 => {
                let (best, mut sum) = (orders[0].0, 0);
                let (price, mut fills, mut cancels) = (price(best), String::new(), String::new());
                for (_, id, open) in orders.iter_mut().filter(|order| order.0 == best) {
                    if random.index(3) == 0 {
                        let shown = shares.min(*open);
                        let filled = if random.index(4) == 0 { shares } else { shown };
                        (*open, sum) = (*open - shown, sum + filled);
                        write!(fills, " F,{side},{price},{filled},{id}").unwrap();
                        write!(cancels, " C,{side},{price},{shown},{id}").unwrap();
                    }
                }
                self.volume += sum.max(1);
                match sum {
                    0 => "T,N,10.505,1,0".to_owned(),
                    _ => format!("T,{other},{price},{sum},0{fills}{cancels}"),
                }
            }
            _ => {
                self.rows += &at(2 * id, "A,B,11.00,9,1001 A,A,10.00,9,1002");
                self.volume += 9;
                "T,N,10.50,9,0 F,N,10.50,9,1001 F,N,10.50,9,1002 C,B,11.00,9,1001 C,A,10.00,9,1002"
                    .to_owned()
            }
        }
    }

    fn record(&self) -> String {
        [HEADER, &at(0, "R,N,,0,0"), &self.rows].concat()
    }
}

#[test]
fn every_share_of_a_random_record_trades_at_its_price() {
    let market = Market::default().after(490, &mut Rng::new(rialto_harness::seed()));
    let result = verified(&market.record());
    let all = json!({"equal": market.volume, "all": market.volume, "extra": 0});
    assert_eq!(result["volume"], all, "{result}");
}

#[test]
fn verify_counts_the_shares_that_repairs_leave_out() {
    let rows = "1,1,1,100,250000,1\n2,4,1,30,250000,1\n3,5,0,7,250000,1\n4,6,0,500,250000,1\n";
    assert_eq!(verified(rows)["volume"], json!({"equal": 30, "all": 537, "extra": 0}));
}

#[test]
fn with_a_whole_book_another_future_changes_nothing_that_a_strategy_has_seen() {
    let trades = "print(venue.now, it, book.levels('B'), book.levels('S'))\n \
        if type(it) is Timer:\n  venue.after(0.007)\n  \
        venue.enter(random.choice('BS'), 9, 'ACME', random.randrange(104800, 105300, 100))\n  \
        venue.cancel(random.choice(list(venue.orders.values())))";
    let random = &mut Rng::new(rialto_harness::seed());
    for options in ["", "--from 10:00:00.1", "--order-latency 9ms", "--feed-latency 3ms"] {
        let past = Market::default().after(100 + random.index(200), random);
        let end = (36_000_000 + 2 * past.steps + 2) * 1_000_000;
        let [one, other] = [(); 2].map(|()| {
            let record = past.clone().after(50 + random.index(100), random).record();
            let (lines, _) = run(&record, options, "random.seed(1); venue.after(0)", trades);
            lines.into_iter().partition::<Vec<_>, _>(|it| it[..14].parse::<usize>().unwrap() < end)
        });
        assert!(one.0.len() > 50 && one.1 != other.1, "{options}");
        assert_eq!(one.0, other.0, "{options}");
    }
}

#[test]
fn without_a_snapshot_lockstep_shows_inferred_orders_only_on_request() {
    let record = [HEADER, &at(0, "A,B,10.00,5,9"), &at(500, "C,A,10.02,70,2")].concat();
    for options in ["", "--from 10:00:00.1"] {
        let refused = fails(&mut lockstep(&with(&record), options, &["true"]));
        must_say(&refused, &["the future", "snapshot", "--allow-look-ahead"]);
        let (_, result) = run(&record, &format!("{options} --allow-look-ahead"), "", "pass");
        let mending = &result["mended"]["earlier_orders"];
        assert_eq!(mending["favours"], "user");
        must_say(mending["remedy"].as_str().unwrap(), &["snapshot"]);
    }
    // No inferred order is left at this start.
    let longer = record.clone() + &at(900, "A,B,10.00,5,10");
    let (offers, _) = run(&longer, "--from 10:00:00.6", "print(book.ask)", "pass");
    assert_eq!(offers, ["None"]);
    let said = prints(&mut with(&record).command("replay", &[MESSAGES, "--speed", "max"]));
    must_say(&said, &["look-ahead in your favour", "snapshot"]);
}

#[test]
fn a_user_who_is_first_in_the_queue_gets_an_execution_out_of_turn() {
    let rows = "1,1,1,5,90000,1\n2,1,2,100,100000,1\n3,1,3,100,100000,1\n4,4,3,100,100000,1\n\
        5,3,2,100,100000,1\n";
    let (bids, result) =
        run(rows, "", "venue.enter('B', 100, 'ACME', 100000)", "print(book.levels('B'))");
    assert_eq!(result["program"]["shares"], 100);
    assert_eq!(bids.last().unwrap(), "[(90000, 5)]");
}

#[test]
fn nobody_trades_in_a_crossed_book_and_the_auction_has_its_own_price() {
    let record = [
        HEADER,
        &at(0, "A,A,10.00,5,1 A,A,11.01,5,2 A,B,11.00,8,3"),
        &at(300, "A,B,10.90,4,4"),
        &at(500, "T,N,11.00,5,0 F,N,11.00,5,3 F,N,11.00,5,1 C,A,10.00,5,1 M,B,11.00,3,3"),
        &at(600, "C,B,11.00,3,3 T,A,10.90,4,0 F,B,10.90,4,4 C,B,10.90,4,4"),
    ];
    let first = "venue.enter('B', 99, 'ACME', 120000, time_in_force='ioc')\n\
        venue.enter('S', 99, 'ACME', 90000, time_in_force='ioc')\n\
        venue.enter('B', 4, 'ACME', 109000)";
    let each = "if type(it) in (itch.Trade, ouch.Executed): print(it.shares, it.price)";
    // The resting bid is older than the recorded one, and gets its fill.
    let (trades, result) = run(&record.concat(), "", first, each);
    assert_eq!(trades, ["5 110000", "4 109000"]);
    assert_eq!(result["program"]["shares"], 4);
}

/// No message between 09:30 and 10:05.
const QUIET: &str = "34200,1,1,500,100000,1\n34200,1,2,500,102000,-1\n36300,3,1,500,100000,1\n";

#[test]
fn the_books_are_full_at_connect_whatever_the_latencies() {
    for options in ["", "--from 09:31", "--from 09:31 --feed-latency 1s", "--order-latency 1s"] {
        let (lines, _) = run(QUIET, options, "print(book.bid, book.ask)", "pass");
        assert_eq!(lines, ["100000 102000"], "{options}");
    }
}

#[test]
fn a_run_lasts_until_its_end_also_without_messages() {
    let each = "if type(it) is Timer: venue.enter('B', 1, 'ACME', book.ask); venue.after(59)";
    for (options, fills) in [("--to 10:00", 31), ("--from 09:58 --to 10:00", 3)] {
        let (_, result) = run(QUIET, options, "venue.after(0)", each);
        assert_eq!(
            [&result["program"]["fills"], &result["to"]],
            [&json!(fills), &json!("10:00:00")]
        );
    }
    let arguments = [MESSAGES, "--to", "09:30:02", "--speed", "10", "--json"];
    let result = summary(&prints(&mut with(QUIET).command("replay", &arguments)));
    assert!(result["milliseconds"]["play"].as_u64().unwrap() >= 200, "a tenth of 2 s: {result}");
}
