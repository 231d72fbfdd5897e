//! Orders that outlive their day, and their leader.

use rialto_protocol::types::{
    Conditions, Price, Quantity, SessionId, Side, Symbol, TimeInForce, UserRefNum,
};
use rialto_protocol::wire::ouch::{
    CONDITIONAL_BYTES_MAX, Enter, MassCancel, Options, REQUEST_BYTES_MAX, emit_enter_with,
};

use crate::Failure;
use crate::clients::ouch;
use crate::log::Log;
use crate::market::PARKER;
use crate::run::Run;

/// Side, limit and stop in cents. Trades reach none of the limits, and only the last two stops.
const ORDERS: [(Side, u64, u64); 5] = [
    (Side::Buy, 2_400, 0),
    (Side::Buy, 2_400, 0),
    (Side::Buy, 2_300, 2_600),
    (Side::Buy, 2_350, 2_501),
    (Side::Sell, 2_600, 2_499),
];

/// First reference, open shares and day of the open orders, as they have entered the day.
fn open(log: &Log) -> Vec<(u64, u32, usize)> {
    let own = log.facts.orders.values().filter(|it| it.account == PARKER.account && it.leaves > 0);
    own.map(|it| (it.root, it.leaves, it.day)).collect()
}

impl Run {
    pub(super) fn park(&mut self) -> Result<(), Failure> {
        let (symbol, none) = (Symbol::new("ACME").ok_or("no symbol")?, Options::default());
        let triggers = self.venue.witness.log().triggers;
        let order = |(number, (side, limit, stop)): (u32, (Side, u64, u64))| {
            let (shares, limit) = (Quantity(if stop == 0 { 7 } else { 9 }), Price(limit * 100));
            let mut order =
                Enter::new(UserRefNum(number), side, shares, symbol, limit, TimeInForce::Day);
            order.time_in_force = Conditions::GOOD_TILL_CANCELED;
            let conditions = Conditions { stop: Price(stop * 100), ..Conditions::NONE };
            let mut bytes = [0; CONDITIONAL_BYTES_MAX];
            let size = emit_enter_with(&order, &none, conditions, &mut bytes);
            bytes[..size].to_vec()
        };
        let orders = |first| (first..).zip(ORDERS).map(order).collect();
        self.send_until("a stop is triggered", orders, |log| log.triggers > triggers)?;

        let days = self.venue.witness.log().days.len();
        self.command("day-end", |log| log.days[days - 1].ended.is_some())?;
        let (parked, leader) = (open(self.venue.witness.log()), self.venue.leader()?);
        self.venue.hosts.stop(leader, "KILL")?;
        self.venue.hosts.start(leader)?;
        self.command("day-start", |log| log.days.len() > days)?;
        self.venue.wait("the orders are carried", |it| {
            open(it.witness.log()).iter().all(|it| it.2 >= days)
        })?;
        // The orders without a stop share one queue, whose order must stay.
        let [parked, carried] = [parked, open(self.venue.witness.log())].map(|mut orders| {
            orders.sort_by_key(|&(root, shares, _)| (shares != 7).then_some(root));
            orders.into_iter().map(|(root, shares, _)| (root, shares)).collect::<Vec<_>>()
        });
        if parked.is_empty() || parked != carried {
            return Err(format!("{parked:?} were parked, and {carried:?} carried").into());
        }
        let cancel = |number| {
            let mut bytes = [0; REQUEST_BYTES_MAX];
            let size = MassCancel::new(UserRefNum(number), symbol).emit(&none, &mut bytes);
            vec![bytes[..size].to_vec()]
        };
        self.send_until("the orders are canceled", cancel, |log| open(log).is_empty())
    }

    /// Repeats requests with new numbers until the log shows their effect.
    fn send_until(
        &mut self,
        what: &str,
        requests: impl Fn(u32) -> Vec<Vec<u8>>,
        has_effect: impl Fn(&Log) -> bool,
    ) -> Result<(), Failure> {
        let secret = self.shared.secret(PARKER.port);
        self.venue.until(what, |venue| {
            let (mut connection, _) = ouch::log_in(PARKER.port, &secret, SessionId::BLANK, 0)?;
            for request in requests(u32::try_from(venue.witness.log().end)?) {
                connection.queue(&request)?;
            }
            connection.flush()?;
            venue.pass(1_000)?;
            has_effect(venue.witness.log()).then_some(()).ok_or_else(|| "not yet".into())
        })
    }
}
