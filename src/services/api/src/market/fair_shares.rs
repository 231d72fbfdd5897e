//! Fair shares: all accounts trade through one port, and the exchange limits a port and its firm as
//! a whole. So an account may use only a part of each such limit.

use std::collections::{HashMap, HashSet};
use std::sync::{Mutex, MutexGuard};
use std::time::Instant;

use axum::http::StatusCode;
use rialto_event_store::checkpoint::Raw;
use rialto_protocol::events;
use rialto_protocol::types::event::{Event, PortDefined};
use rialto_protocol::types::{AccountId, FirmCode, PortName, RiskKey, Rules, Symbol};
use rialto_runtime::sync::lock;
use serde::{Deserialize, Serialize};

use crate::wire::error::ApiError;

/// An account's share is the whole divided by this, and at least 1.
const DIVISOR: u64 = 4;
/// Before version 4 a firm has this many client order ids a day for each order it may have open.
const IDS_PER_OPEN_ORDER: u64 = 8;

/// The limits of the server's port and of its firm, folded from the event log.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Limits {
    name: Option<PortName>,
    port: Option<Raw<PortDefined>>,
    firm_orders: HashMap<FirmCode, u64>,
    /// The firms that the kill switch has stopped.
    stopped: HashSet<FirmCode>,
    set: HashMap<(u8, Subject), u64>,
    /// The client order ids that each account has used today.
    ids: HashMap<AccountId, u64>,
    rules: Rules,
}

/// For whom a risk limit is set. With all fields blank it is for everyone.
type Subject = (FirmCode, PortName, AccountId, Symbol);

/// The use of the shares that the log does not show.
#[derive(Debug)]
pub(crate) struct Shares {
    epoch: Instant,
    usage: Mutex<Usage>,
}

#[derive(Debug, Default)]
struct Usage {
    /// Orders that were sent and may be open before the log shows them.
    under_way: HashMap<AccountId, u64>,
    /// The second since the epoch that `sent` counts.
    second: u64,
    /// Orders and replaces by account and symbol; the blank symbol has the account's total.
    sent: HashMap<(AccountId, Symbol), u64>,
}

/// An order or a replace that is about to be sent.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Claim {
    pub(crate) account: AccountId,
    pub(crate) symbol: Symbol,
    /// The account's open orders, if this may become one more.
    pub(crate) open: Option<usize>,
    pub(crate) has_client_id: bool,
}

/// Counts an order as open until it is dropped.
#[derive(Debug)]
pub(crate) struct UnderWay<'a>(&'a Shares, AccountId);

impl Limits {
    pub(crate) fn of_port(name: Option<PortName>) -> Self {
        Self { name, ..Self::default() }
    }

    pub(crate) fn apply(&mut self, event: &Event<'_>) {
        match event {
            Event::DayStarted(_) => *self = Self::of_port(self.name),
            Event::FirmDefined(e) => {
                self.firm_orders.insert(e.code, e.open_orders_max.into());
                if e.is_stopped() {
                    self.stopped.insert(e.code);
                } else {
                    self.stopped.remove(&e.code);
                }
            }
            Event::PortDefined(e) if Some(e.name.upper()) == self.name => {
                self.port = Some(Raw(**e));
            }
            Event::RiskLimitSet(e) => {
                self.set.insert((e.key, (e.firm, e.port.upper(), e.account, e.symbol)), e.value);
            }
            Event::VersionActivated(e) => self.rules = Rules::of(e.version),
            Event::OrderIdentified(e) if !self.rules.ids_have_a_window() => {
                *self.ids.entry(e.account).or_default() += 1;
            }
            events! {
                TermStarted DayEnded TimePassed SystemMessage Refused VenueLimitsSet StateConfirmed
                CurrencyDefined PortDefined AccountDefined BalanceChanged InstrumentDefined
                TradingAction FeeSet CalendarSet PriceBandSet SharesSplit TimeZoneSet FeeRemoved
                ShortSalesSet PortWentUp PortWentDown EntrySwitched AccountAnswered Modified
                Accepted Rested Executed Canceled Rejected Replaced Reduced Restated
                SelfMatchCanceled MassCanceled CrossTraded Indication TradeBusted TradeCorrected
                CancelRejected FillBusted FillCorrected Reprinted OrderIdentified RowPut
                TickTableDefined InstrumentNamed ActionNoted IssueDefined
            } => {}
        }
    }

    pub(crate) fn is_firm_stopped(&self) -> bool {
        self.port.as_ref().is_some_and(|Raw(port)| self.stopped.contains(&port.firm))
    }

    /// The tightest limit of these subjects and of `defined`, where 0 is no limit.
    fn tightest(&self, key: RiskKey, subjects: &[Subject], defined: &[u64]) -> Option<u64> {
        let set = subjects.iter().filter_map(|subject| self.set.get(&(key.byte(), *subject)));
        set.chain(defined).copied().filter(|limit| *limit > 0).min()
    }

    /// An account's share of open orders, of client order ids, of the port's rate, and of its rate
    /// in one symbol. `None` is no limit.
    fn shares(&self, account: AccountId, symbol: Symbol) -> [Option<u64>; 4] {
        let Some(Raw(port)) = &self.port else { return [None; 4] };
        let all = (FirmCode::BLANK, PortName::BLANK, AccountId(0), Symbol::BLANK);
        let (firm, own) = ((port.firm, all.1, all.2, all.3), (all.0, all.1, account, all.3));
        let of_port = (all.0, port.name.upper(), all.2, all.3);
        let in_symbol = [all, firm].map(|subject| (subject.0, all.1, all.2, symbol));
        let firm_orders = self.firm_orders.get(&port.firm).copied().unwrap_or(0);
        // The engine bounds an account for which the operator has set a limit.
        let is_bounded = self.tightest(RiskKey::OpenOrders, &[all, own], &[]).is_some();
        let defined = [firm_orders, port.open_orders_max.into()];
        let senders = [all, firm, of_port, in_symbol[0], in_symbol[1]];
        [
            self.tightest(RiskKey::OpenOrders, &[firm], &defined).filter(|_| !is_bounded),
            (!self.rules.ids_have_a_window()).then_some(firm_orders * IDS_PER_OPEN_ORDER),
            self.tightest(RiskKey::MessageRate, &senders[..3], &[port.message_rate_max.into()]),
            self.tightest(RiskKey::SymbolMessageRate, &senders, &[]),
        ]
        .map(|whole| whole.map(|whole| (whole / DIVISOR).max(1)))
    }
}

impl Shares {
    pub(crate) fn new() -> Self {
        Self { epoch: Instant::now(), usage: Mutex::default() }
    }

    /// Counts a request against its account's shares, or refuses it with the code that the exchange
    /// has for the whole limit. `is_alone` says whether no other account can trade through the
    /// server; such an account has everything.
    pub(crate) fn claim(
        &self,
        limits: &Limits,
        Claim { account, symbol, open, has_client_id }: Claim,
        now: Instant,
        is_alone: impl FnOnce() -> bool,
    ) -> Result<Option<UnderWay<'_>>, ApiError> {
        let shares = limits.shares(account, symbol);
        let second = now.duration_since(self.epoch).as_secs();
        let mut usage = self.lock();
        if second > usage.second {
            usage.second = second;
            usage.sent.clear();
        }
        let under_way = usage.under_way.get(&account).copied().unwrap_or(0);
        let ids = limits.ids.get(&account).copied().unwrap_or(0);
        let sent = |symbol| Some(usage.sent.get(&(account, symbol)).copied().unwrap_or(0));
        let uses = [
            (open.map(|open| open as u64 + under_way), "NOT_ACCEPTED", "open orders"),
            (has_client_id.then_some(ids), "NOT_ACCEPTED", "client order ids a day"),
            (sent(Symbol::BLANK), "ORDER_RATE_EXCEEDED", "orders and replaces a second"),
            (sent(symbol), "SYMBOL_RATE_EXCEEDED", "orders and replaces a second in one symbol"),
        ];
        let exhausted = shares.into_iter().zip(uses).find_map(|(share, (used, code, what))| {
            (used? >= share?).then_some((share?, code, what))
        });
        if let Some((share, code, what)) = exhausted
            && !is_alone()
        {
            let message = format!("the account has reached its share of {share} {what}");
            return Err(ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, code, message));
        }
        for symbol in [Symbol::BLANK, symbol] {
            *usage.sent.entry((account, symbol)).or_default() += 1;
        }
        Ok(open.map(|_| {
            *usage.under_way.entry(account).or_default() += 1;
            UnderWay(self, account)
        }))
    }

    fn lock(&self) -> MutexGuard<'_, Usage> {
        lock(&self.usage)
    }
}

impl Drop for UnderWay<'_> {
    fn drop(&mut self) {
        self.0.lock().under_way.entry(self.1).and_modify(|count| *count -= 1);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use zerocopy::FromZeros as _;

    use super::*;

    fn limits(open_orders_max: u64, message_rate_max: u32) -> Limits {
        let port = PortDefined { message_rate_max, ..PortDefined::new_zeroed() };
        let firm_orders = HashMap::from([(port.firm, open_orders_max)]);
        Limits { port: Some(Raw(port)), firm_orders, ..Limits::default() }
    }

    fn order(account: u32, symbol: &str) -> Claim {
        let (account, symbol) = (AccountId(account), Symbol::new(symbol).unwrap());
        Claim { account, symbol, open: Some(0), has_client_id: false }
    }

    #[test]
    fn before_version_4_an_account_has_a_quarter_of_its_firms_ids() {
        let (mut limits, shares) = (limits(12, 0), Shares::new());
        let claim = Claim { has_client_id: true, ..order(1, "A") };
        let passes = [(3, 23), (3, 24), (4, 24)].map(|(version, used)| {
            (limits.rules, limits.ids) = (Rules::of(version), [(claim.account, used)].into());
            shares.claim(&limits, claim, shares.epoch, || false).is_ok()
        });
        assert_eq!(passes, [true, false, true]);
    }

    #[test]
    fn orders_under_way_count_as_open() {
        let (limits, shares) = (limits(8, 0), Shares::new());
        let claim = |account| shares.claim(&limits, order(account, "A"), shares.epoch, || false);
        let under_way = [claim(1).unwrap(), claim(1).unwrap()];
        assert_eq!(claim(1).unwrap_err().code, "NOT_ACCEPTED");
        claim(2).unwrap();
        drop(under_way);
        claim(1).unwrap();
    }

    #[test]
    fn an_account_has_a_quarter_of_the_ports_rates_in_each_second() {
        let (mut limits, shares) = (limits(100, 12), Shares::new());
        let of_a = (FirmCode::BLANK, PortName::BLANK, AccountId(0), Symbol::new("A").unwrap());
        limits.set.insert((RiskKey::SymbolMessageRate.byte(), of_a), 8);
        let code = |account, symbol, second| {
            let now = shares.epoch + Duration::from_secs(second);
            let claimed = shares.claim(&limits, order(account, symbol), now, || false);
            claimed.map_or_else(|error| error.code, |_| "")
        };
        let codes = ["A", "A", "A", "B", "B"].map(|symbol| code(1, symbol, 0));
        assert_eq!(codes, ["", "", "SYMBOL_RATE_EXCEEDED", "", "ORDER_RATE_EXCEEDED"]);
        assert_eq!([code(2, "A", 0), code(1, "A", 1)], ["", ""]);
    }
}
