//! Fair shares: all accounts trade through one port, and the exchange limits a port and its firm as
//! a whole. So an account may use only a part of each such limit.

use std::collections::{HashMap, HashSet};
use std::sync::{Mutex, MutexGuard};
use std::time::Instant;

use axum::http::StatusCode;
use rialto_event_store::checkpoint::Raw;
use rialto_protocol::events;
use rialto_protocol::types::event::{Event, PortDefined};
use rialto_protocol::types::{
    AccountId, Conditions, FirmCode, PortName, RiskKey, Rules, SelfMatchKey, SelfMatchStrategy,
    Symbol,
};
use rialto_runtime::sync::lock;
use serde::{Deserialize, Serialize};

use crate::wire::error::ApiError;

/// An account's share is the whole divided by this, and at least 1.
const DIVISOR: u64 = 4;
/// Before version 4 a firm has this many client order ids a day for each order it may have open.
const IDS_PER_OPEN_ORDER: u64 = 8;

/// The limits of the server's port and of its firm, folded from the event log.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct PortLimits {
    name: Option<PortName>,
    port: Option<Raw<PortDefined>>,
    /// Each firm's maximum of open orders.
    firm_orders: HashMap<FirmCode, u32>,
    /// The firms that the kill switch has stopped.
    stopped: HashSet<FirmCode>,
    /// The firms that prevent self-matches within each account.
    by_account: HashSet<FirmCode>,
    /// The operator's risk limits, by [`RiskKey`] and subject.
    risk_limits: HashMap<(u8, Subject), u64>,
    /// The client order ids that each account has used today.
    ids: HashMap<AccountId, u64>,
    rules: Rules,
}

/// The orders to which a risk limit applies. A blank field matches all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Subject {
    firm: FirmCode,
    port: PortName,
    account: AccountId,
    symbol: Symbol,
}

/// An account's share of each limit; `None` if there is no limit.
#[derive(Debug, Default)]
struct Allowance {
    open_orders: Option<u64>,
    ids_per_day: Option<u64>,
    /// Orders and replaces a second, in all and in one symbol.
    rate: Option<u64>,
    symbol_rate: Option<u64>,
}

/// A share that an account has used up.
struct Exhausted {
    share: u64,
    /// The code with which the exchange rejects an order beyond the whole limit.
    code: &'static str,
    unit: &'static str,
}

/// The use of the shares that the log does not show.
#[derive(Debug)]
pub(crate) struct FairShares {
    epoch: Instant,
    usage: Mutex<Usage>,
}

#[derive(Debug, Default)]
struct Usage {
    /// Orders that were sent and may be open before the log shows them.
    reserved: HashMap<AccountId, u64>,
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
    /// The number of the account's open orders; `None` if the request cannot add one.
    pub(crate) open_orders: Option<usize>,
    pub(crate) has_client_id: bool,
}

/// Counts an order as open until it is dropped.
#[derive(Debug)]
pub(crate) struct Reservation<'a> {
    shares: &'a FairShares,
    account: AccountId,
}

impl Subject {
    const ALL: Self = Self {
        firm: FirmCode::BLANK,
        port: PortName::BLANK,
        account: AccountId::NONE,
        symbol: Symbol::BLANK,
    };
}

impl PortLimits {
    pub(crate) fn of_port(name: Option<PortName>) -> Self {
        Self { name, ..Self::default() }
    }

    pub(crate) fn apply(&mut self, event: &Event<'_>) {
        match event {
            Event::DayStarted(_) => *self = Self::of_port(self.name),
            Event::FirmDefined(e) => {
                self.firm_orders.insert(e.code, e.open_orders_max);
                // A firm's rule can be set once, and never changes after that.
                if e.self_match_key == SelfMatchKey::Account.byte() {
                    self.by_account.insert(e.code);
                }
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
                let port = e.port.upper();
                let subject = Subject { firm: e.firm, port, account: e.account, symbol: e.symbol };
                self.risk_limits.insert((e.key, subject), e.value);
            }
            Event::VersionActivated(e) => self.rules = Rules::of(e.version),
            Event::OrderIdentified(e) if !self.rules.ids_have_a_window() => {
                let used = self.ids.entry(e.account).or_default();
                *used = used.saturating_add(1);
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

    /// The self-match strategy of an order; 0 = the default, which cancels the incoming order.
    ///
    /// A stop order enters while its owner is away, so it cancels the owner's resting order and
    /// goes on. Under a rule for the whole firm, that could be another customer's order.
    pub(crate) fn self_match_of(&self, conditions: Conditions) -> u8 {
        let is_by_account = |Raw(port): &Raw<PortDefined>| self.by_account.contains(&port.firm);
        if conditions.stop().is_some() && self.port.as_ref().is_some_and(is_by_account) {
            SelfMatchStrategy::CancelOldest.byte()
        } else {
            0
        }
    }

    /// The tightest of the subjects' risk limits and of the `defined` ones. 0 means no limit.
    fn tightest(&self, key: RiskKey, subjects: &[Subject], defined: &[u64]) -> Option<u64> {
        let set =
            subjects.iter().filter_map(|subject| self.risk_limits.get(&(key.byte(), *subject)));
        set.chain(defined).copied().filter(|limit| *limit > 0).min()
    }

    fn allowance(&self, account: AccountId, symbol: Symbol) -> Allowance {
        let Some(Raw(port)) = &self.port else { return Allowance::default() };
        let all = Subject::ALL;
        let of_firm = Subject { firm: port.firm, ..all };
        let of_port = Subject { port: port.name.upper(), ..all };
        let firm_orders = self.firm_orders.get(&port.firm).map_or(0, |most| u64::from(*most));

        // An account for which the operator has set a limit needs no share: the engine bounds it.
        let own_limit = self.tightest(RiskKey::OpenOrders, &[all, Subject { account, ..all }], &[]);
        let open_orders = if own_limit.is_some() {
            None
        } else {
            let defined = [firm_orders, port.open_orders_max.into()];
            self.tightest(RiskKey::OpenOrders, &[of_firm], &defined)
        };
        let ids = (!self.rules.ids_have_a_window()).then_some(firm_orders * IDS_PER_OPEN_ORDER);
        let senders = [all, of_firm, of_port];
        let rate = self.tightest(RiskKey::MessageRate, &senders, &[port.message_rate_max.into()]);
        let senders =
            [all, of_firm, of_port, Subject { symbol, ..all }, Subject { symbol, ..of_firm }];
        let symbol_rate = self.tightest(RiskKey::SymbolMessageRate, &senders, &[]);

        let share = |whole: u64| (whole / DIVISOR).max(1);
        Allowance {
            open_orders: open_orders.map(share),
            ids_per_day: ids.map(share),
            rate: rate.map(share),
            symbol_rate: symbol_rate.map(share),
        }
    }
}

impl FairShares {
    pub(crate) fn new() -> Self {
        Self { epoch: Instant::now(), usage: Mutex::default() }
    }

    /// Counts a request against its account's shares, or refuses it. `is_alone` says whether no
    /// other account can trade through the server; such an account may use the whole limits.
    pub(crate) fn claim(
        &self,
        limits: &PortLimits,
        claim: Claim,
        now: Instant,
        is_alone: impl FnOnce() -> bool,
    ) -> Result<Option<Reservation<'_>>, ApiError> {
        let account = claim.account;
        let second = now.duration_since(self.epoch).as_secs();
        let allowance = limits.allowance(account, claim.symbol);
        let ids_used = limits.ids.get(&account).copied().unwrap_or(0);
        let mut usage = self.lock();
        if second > usage.second {
            usage.second = second;
            usage.sent.clear();
        }
        if let Some(Exhausted { share, code, unit }) = usage.exhausted(claim, &allowance, ids_used)
            && !is_alone()
        {
            let message = format!("the account has reached its share of {share} {unit}");
            return Err(ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, code, message));
        }
        for symbol in [Symbol::BLANK, claim.symbol] {
            *usage.sent.entry((account, symbol)).or_default() += 1;
        }
        if claim.open_orders.is_none() {
            return Ok(None);
        }
        *usage.reserved.entry(account).or_default() += 1;
        Ok(Some(Reservation { shares: self, account }))
    }

    fn lock(&self) -> MutexGuard<'_, Usage> {
        lock(&self.usage)
    }
}

impl Usage {
    /// The first share that leaves no room for this request.
    fn exhausted(&self, claim: Claim, allowance: &Allowance, ids_used: u64) -> Option<Exhausted> {
        let reserved = self.reserved.get(&claim.account).copied().unwrap_or(0);
        let sent = |symbol| self.sent.get(&(claim.account, symbol)).copied().unwrap_or(0);
        if let Some(share) = allowance.open_orders
            && claim.open_orders.is_some_and(|open| open as u64 + reserved >= share)
        {
            return Some(Exhausted { share, code: "NOT_ACCEPTED", unit: "open orders" });
        }
        if let Some(share) = allowance.ids_per_day
            && claim.has_client_id
            && ids_used >= share
        {
            return Some(Exhausted { share, code: "NOT_ACCEPTED", unit: "client order ids a day" });
        }
        if let Some(share) = allowance.rate
            && sent(Symbol::BLANK) >= share
        {
            let unit = "orders and replaces a second";
            return Some(Exhausted { share, code: "ORDER_RATE_EXCEEDED", unit });
        }
        if let Some(share) = allowance.symbol_rate
            && sent(claim.symbol) >= share
        {
            let unit = "orders and replaces a second in one symbol";
            return Some(Exhausted { share, code: "SYMBOL_RATE_EXCEEDED", unit });
        }
        None
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        self.shares.lock().reserved.entry(self.account).and_modify(|count| *count -= 1);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use zerocopy::FromZeros as _;

    use super::*;

    fn limits(open_orders_max: u32, message_rate_max: u32) -> PortLimits {
        let port = PortDefined { message_rate_max, ..PortDefined::new_zeroed() };
        let firm_orders = HashMap::from([(port.firm, open_orders_max)]);
        PortLimits { port: Some(Raw(port)), firm_orders, ..PortLimits::default() }
    }

    fn order(account: u32, symbol: &str) -> Claim {
        let (account, symbol) = (AccountId(account), Symbol::new(symbol).unwrap());
        Claim { account, symbol, open_orders: Some(0), has_client_id: false }
    }

    #[test]
    fn before_version_4_an_account_has_a_quarter_of_its_firms_ids() {
        let (mut limits, shares) = (limits(12, 0), FairShares::new());
        let claim = Claim { has_client_id: true, ..order(1, "A") };
        let passes = [(3, 23), (3, 24), (4, 24)].map(|(version, used)| {
            limits.rules = Rules::of(version);
            limits.ids = [(claim.account, used)].into();
            shares.claim(&limits, claim, shares.epoch, || false).is_ok()
        });
        assert_eq!(passes, [true, false, true]);
    }

    #[test]
    fn orders_under_way_count_as_open() {
        let (limits, shares) = (limits(8, 0), FairShares::new());
        let claim = |account| shares.claim(&limits, order(account, "A"), shares.epoch, || false);
        let under_way = [claim(1).unwrap(), claim(1).unwrap()];
        assert_eq!(claim(1).unwrap_err().code, "NOT_ACCEPTED");
        claim(2).unwrap();
        drop(under_way);
        claim(1).unwrap();
    }

    #[test]
    fn an_account_has_a_quarter_of_the_ports_rates_in_each_second() {
        let (mut limits, shares) = (limits(100, 12), FairShares::new());
        let of_a = Subject { symbol: Symbol::new("A").unwrap(), ..Subject::ALL };
        limits.risk_limits.insert((RiskKey::SymbolMessageRate.byte(), of_a), 8);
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
