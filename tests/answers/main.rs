//! The same random requests, sent without waiting over OUCH, FIX and REST into one book, while an
//! operator busts and corrects trades. Then every answer, the drop copy, the streams and the
//! reporter are held against the event log.
//!
//! The clients and the oracle share no code with the gateways.
#![allow(clippy::unwrap_used, reason = "this is a test, its helpers too")]

mod fix;
mod oracle;
mod ouch;
mod reporter;
mod rest;
mod script;

use std::process::Command;
use std::thread;

use rialto_site::{Exchange, Plan, Random};

use crate::oracle::Log;

/// Requests that each client sends at once.
const BURST: usize = 30;

const PORTS: &str = "
[[port]]
name = 'ALFA02'
firm = 'ALFA'
kind = 'order_entry'
disconnect = 'keep'
default_account = 1002

[[port]]
name = 'ALFACC'
firm = 'ALFA'
kind = 'drop_copy'

[[account]]
number = 1002
firm = 'ALFA'
status = 'approved'
cash = { USD = '90000000.00' }
shares = { ACME = 1000000 }
";

/// One of the programs around the node.
fn program(name: &str) -> Command {
    let rialto = rialto_site::rialto();
    Command::new(std::path::Path::new(rialto.get_program()).with_file_name(name))
}

/// Busts or corrects one of the latest trades that stand.
fn amend_a_trade(exchange: &Exchange, random: &mut Random) {
    let log = Log::read(exchange);
    let standing: Vec<_> = log.fills.iter().rev().filter(|fill| !fill.is_busted).take(12).collect();
    if standing.is_empty() {
        return;
    }
    let fill = standing[random.below(standing.len())];
    let (number, price) = (fill.match_number.to_string(), script::price(fill.cents + 1));
    let command = match random.below(2) {
        0 => ["bust", "--match", &number, "--reason", "erroneous"],
        _ => ["correct", "--match", &number, "--price", &price],
    };
    exchange.operate(&[&command[..], &["--yes"]].concat()).unwrap();
}

fn trade_and_compare(bursts: usize) {
    let mut random = Random(Random::seed());
    let script = script::random(&mut random, bursts * BURST);
    let mut plan = Plan::of_test(env!("CARGO_TARGET_TMPDIR"));
    // Enough for any seed: over OUCH, a replace that is rejected cancels its order.
    plan.market = plan.market.replace("\"1000000.00\"", "\"90000000.00\"");
    plan.market = plan.market.replace("ACME = 10000,", "ACME = 1000000,") + PORTS;
    let exchange = Exchange::start(&plan).unwrap();
    let mut ouch = ouch::Trader::new(&exchange);
    let mut fix = fix::Trader::new(&exchange);
    let rest = rest::Trader::new(&exchange, script.len());

    for burst in script.chunks(BURST) {
        thread::scope(|scope| {
            scope.spawn(|| rest.send(burst));
            scope.spawn(|| ouch.send(burst));
            scope.spawn(|| fix.send(burst));
            amend_a_trade(&exchange, &mut random);
        });
    }
    // Each request has had its effect once its answer is there.
    let mut heard = ouch.hear_all();
    fix.await_answers(&script);
    heard.extend(ouch.hear_all());

    let log = Log::read(&exchange);
    assert!(log.fills.len() > bursts * 10, "the script hardly traded");
    ouch::compare(&heard, &log);
    fix.compare(&script, &log);
    rest.compare(&script, &log);
    reporter::compare(&exchange, &log);
}

#[test]
fn every_answer_is_true_of_the_log() {
    trade_and_compare(12);
}

mod long {
    #[test]
    fn every_answer_of_a_longer_day_is_true_of_the_log() {
        super::trade_and_compare(60);
    }
}

mod site {
    /// No test: it is the process of a node where the environment says so.
    #[test]
    fn a_node() {
        rialto_site::be_a_node();
    }
}
