//! A trader who enters an order, cancels it, and enters the next one. An order without an answer is
//! sent again with the same id, so that it counts once.

use std::io::Write as _;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use rialto_runtime::agent::real_time;
use serde_json::{Value, json};

use super::{Args, BenchError, RETRY, call, connect};
use crate::number::millis;

/// What became of the orders.
#[derive(Debug, Default)]
pub(super) struct Traded {
    pub(super) entered: u64,
    /// Attempts that brought no answer, or none from the exchange.
    pub(super) repeated: u64,
    /// Orders that the exchange did not take, each with its answer.
    pub(super) refused: Vec<String>,
    /// The numbers of the orders that it took.
    pub(super) orders: Vec<String>,
}

/// Answers that are kept of refused orders; a few tell enough.
const REFUSED_MAX: usize = 10;

/// Trades until `over` is set.
pub(super) fn trade(args: &Args, key: &[String; 2], over: &AtomicBool) -> Traded {
    let mut traded = Traded::default();
    let mut number = 0_u64;
    while !over.load(Ordering::Relaxed) {
        number += 1;
        let order = json!({
            "symbol": args.symbol,
            "side": "BUY",
            "quantity": "1",
            "price": args.price,
            "clientOrderId": format!("visitor-{number}"),
        });
        if let Some(id) = enter(args, key, &order.to_string(), over, &mut traded) {
            // If it is not answered, the order may rest: there is room for many.
            let _unanswered = ask(args, key, ("DELETE", &format!("/v1/order/{id}"), ""));
            traded.orders.push(id);
        }
        thread::sleep(Duration::from_millis(args.pause_ms));
    }
    traded
}

/// Enters an order, and returns its number once the exchange has taken it.
fn enter(
    args: &Args,
    key: &[String; 2],
    order: &str,
    over: &AtomicBool,
    traded: &mut Traded,
) -> Option<String> {
    while !over.load(Ordering::Relaxed) {
        match ask(args, key, ("POST", "/v1/order", order)) {
            Ok((200 | 201, body)) => {
                let placed: Value = serde_json::from_str(&body).unwrap_or_default();
                let Some(id) = placed["orderId"].as_str() else {
                    traded.refused.push(format!("an order without a number: {body}"));
                    return None;
                };
                traded.entered += 1;
                return Some(id.to_owned());
            }
            // The exchange has no leader, or the server has just begun.
            Err(_) | Ok((503 | 504, _)) => traded.repeated += 1,
            Ok((status, body)) => {
                if traded.refused.len() < REFUSED_MAX {
                    traded.refused.push(format!("{status} {body}"));
                }
                return None;
            }
        }
        thread::sleep(RETRY);
    }
    None
}

/// How many of these orders the server does not know.
pub(super) fn lost(args: &Args, key: &[String; 2], orders: &[String]) -> usize {
    let is_known = |id: &&String| {
        let answer = ask(args, key, ("GET", &format!("/v1/order/{id}"), ""));
        !answer.is_ok_and(|(status, _)| status == 200)
    };
    orders.iter().filter(is_known).count()
}

fn ask(
    args: &Args,
    key: &[String; 2],
    request: (&str, &str, &str),
) -> Result<(u16, String), BenchError> {
    let time = millis(real_time()).to_string();
    let mut stream = connect(args.connect)?;
    stream.write_all(&call::signed(args.connect, key, &time, request))?;
    call::answer(&mut stream)
}
