//! A plan: the changes that bring a log's definitions in line with a market file. Limits, fees and
//! schedules that the file no longer has are lifted. Currencies, firms, accounts, ports and
//! instruments that it no longer mentions stay, and the plan lists them. A difference that cannot
//! be changed is an error that names the key.
//!
//! Some changes of instruments are possible only between two trading days; all others at any time.
//!
//! The plan has opening balances only for new accounts: those that do not exist yet, or exist but
//! are not used yet. An application that was interrupted is therefore completed by the next one.

mod instruments;
mod lifted;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};

use rialto_engine::order_manager::Capacity;
use rialto_protocol::types::command::{
    AccountOpen, AccountUpdate, Command, CommandHeader, FirmDefine, PortDefine, Put, TimeZone,
    Transfer,
};
use rialto_protocol::types::event::AccountDefined;
use rialto_protocol::types::{
    AccountId, AccountStatus, AssetKind, ClusterKey, CurrencyCode, CurrencyId, DisconnectPolicy,
    FirmCode, InstrumentId, Line, Nanos, OuchVersion, PortKind, PortName, Record, SelfMatchKey,
    SuspensionCauses, Symbol, TickTable,
};
use zerocopy::FromZeros as _;

use super::limits::{self, LimitKey};
use super::schedule::{describe_band, describe_schedule};
use super::{Defined, Market, fees, quoted};
use crate::decimal;
use crate::error::{ConfigError, Source};
use crate::secrets::PortSecrets;

/// A list of changes, in which each thing is defined before it is used.
#[derive(Debug)]
pub struct Plan {
    changes: Vec<Change>,
    passed_over: Vec<String>,
    suspensions: Vec<String>,
}

/// One change of a plan. Displayed, it says what it changes.
#[derive(Debug)]
pub struct Change {
    description: String,
    command: Definition,
    waits: bool,
}

impl Change {
    /// Whether the change is possible only after the current trading day has ended.
    #[must_use]
    pub const fn waits_for_day_end(&self) -> bool {
        self.waits
    }

    /// The port that the change defines, if any.
    #[must_use]
    pub const fn port(&self) -> Option<PortName> {
        match &self.command {
            Definition::Port(port) => Some(port.name),
            Definition::Other(_) => None,
        }
    }
}

#[derive(Debug)]
enum Definition {
    /// The definition of a port. The verifier is blank until its secret is known.
    Port(PortDefine),
    Other(Vec<Line>),
}

impl Plan {
    /// Plans the changes from `defined` to `market`.
    ///
    /// # Errors
    /// All differences that no command can change.
    pub fn between(market: &Market, defined: &Defined) -> Result<Self, Vec<ConfigError>> {
        let mut planner = Planner {
            source: Source::new(&market.path),
            changes: Vec::new(),
            differences: Vec::new(),
            passed_over: Vec::new(),
            waiting: Vec::new(),
            tick_tables: defined.tick_tables.clone(),
        };
        // Limits and fees move with a renamed instrument.
        let renamed = instruments::renamed(market, defined);
        let defined = renamed.as_ref().unwrap_or(defined);
        planner.time_zone(market, defined);
        planner.currencies(market, defined);
        planner.firms(market, defined);
        planner.instruments(market, defined);
        planner.bands(market, defined);
        planner.schedules(market, defined);
        planner.accounts(market, defined);
        planner.issues(market, defined);
        planner.ports(market, defined);
        planner.fees(market, defined);
        planner.limits(market, defined);
        planner.opening_balances(market, defined);
        planner.lift(market, defined);
        planner.pass_over(market, defined);
        let Planner { changes, differences, passed_over, .. } = planner;
        if !differences.is_empty() {
            return Err(differences);
        }
        Ok(Self { changes, passed_over, suspensions: suspensions(market, defined) })
    }

    /// The accounts of `defined` that get an opening balance, unless they turn out to have traded.
    #[must_use]
    pub fn unfunded(market: &Market, defined: &Defined) -> BTreeSet<AccountId> {
        let unpaid = market.transfers.iter().filter(|it| paid(it, market, defined).is_none());
        let accounts = unpaid.map(|transfer| transfer.account);
        accounts.filter(|it| defined.has_account(*it) && !defined.used.contains(it)).collect()
    }

    /// The changes, in the order in which they must be made.
    #[must_use]
    pub fn changes(&self) -> &[Change] {
        &self.changes
    }

    /// Number of definitions in [`Plan::passed_over`].
    #[must_use]
    pub fn unmentioned(&self) -> usize {
        self.passed_over.len()
    }

    /// Definitions that the file does not mention, and opening balances that are not paid because
    /// the account is in use. Each is described in words.
    #[must_use]
    pub fn passed_over(&self) -> &[String] {
        &self.passed_over
    }

    /// The suspensions of the file's accounts that the file cannot lift, each described in words.
    #[must_use]
    pub fn suspensions(&self) -> &[String] {
        &self.suspensions
    }

    /// The names of the new ports, for which secrets are needed.
    pub fn port_names(&self) -> impl Iterator<Item = PortName> + '_ {
        self.changes.iter().filter_map(Change::port)
    }

    /// The names of the new ports of a firm.
    pub fn ports_of(&self, firm: FirmCode) -> impl Iterator<Item = PortName> + '_ {
        self.changes.iter().filter_map(move |change| match &change.command {
            Definition::Port(port) if port.firm == firm => Some(port.name),
            Definition::Port(_) | Definition::Other(_) => None,
        })
    }

    /// The command of each change. The request numbers are zero.
    ///
    /// # Panics
    /// If `secrets` were not made for [`Plan::port_names`].
    #[must_use]
    pub fn commands(&self, key: &ClusterKey, secrets: &PortSecrets) -> Vec<Vec<Line>> {
        let commands = self.changes.iter().map(|change| match &change.command {
            Definition::Other(lines) => lines.clone(),
            Definition::Port(port) => {
                let secret = secrets.get(port.name).expect("secrets are made for the plan's ports");
                let verifier = key.verifier(port.name, secret);
                PortDefine { verifier, ..*port }.lines().to_vec()
            }
        });
        commands.collect()
    }
}

impl Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.description)
    }
}

/// Collects the changes and errors of a plan.
struct Planner<'a> {
    source: Source<'a>,
    changes: Vec<Change>,
    differences: Vec<ConfigError>,
    passed_over: Vec<String>,
    /// New symbols of instruments that are renamed only after the current day.
    waiting: Vec<Symbol>,
    /// The tick tables of the log, and those that the plan adds.
    tick_tables: BTreeMap<u8, TickTable>,
}

impl Planner<'_> {
    fn time_zone(&mut self, market: &Market, defined: &Defined) {
        let name = market.zone.record();
        let there = &defined.time_zone;
        if name == *there || TimeZone::is_utc(&name) && TimeZone::is_utc(there) {
            return;
        }
        let was = defined.zone().map_or_else(|name| name, |zone| zone.name().to_owned());
        let header = CommandHeader::internal::<TimeZone>(Nanos::ZERO);
        let command = TimeZone { header, name, ..TimeZone::new_zeroed() };
        self.add(
            format!("~ time zone from the next day on: {was} -> {}", market.zone.name()),
            &command,
        );
    }

    fn currencies(&mut self, market: &Market, defined: &Defined) {
        for (index, wanted) in market.currencies.iter().enumerate() {
            let Some(there) = defined.currencies.get(&wanted.code) else {
                let code = wanted.code;
                let decimals = wanted.cash_decimals;
                self.add(format!("+ currency {code}, {decimals} decimals"), wanted);
                continue;
            };
            let mut keys = self.keys("currency", index);
            keys.same("cash_decimals", &wanted.cash_decimals, &there.cash_decimals);
        }
    }

    fn firms(&mut self, market: &Market, defined: &Defined) {
        for (index, wanted) in market.firms.iter().enumerate() {
            let Some(there) = defined.firms.get(&wanted.code) else {
                self.add(format!("+ firm {}", wanted.code), wanted);
                continue;
            };
            let most = match wanted.open_orders_max {
                0 => Capacity::open_orders_default(defined.orders),
                most => most,
            };
            let was = there.open_orders_max;
            let had_none = there.self_match_key == SelfMatchKey::None.byte();
            let [wanted_rule, present_rule] =
                [wanted.self_match_key, there.self_match_key].map(self_match_word);
            // This comes first, because a raise must repeat the firm's rule.
            if had_none && wanted_rule != present_rule && defined.rules().self_match_can_be_set() {
                let text = format!("~ firm {}: self_match none -> {wanted_rule}", wanted.code);
                let define = FirmDefine { open_orders_max: was, ..*wanted };
                self.add_waiting(text, &define, defined.day_is_open);
            } else {
                self.keys("firm", index).same("self_match", wanted_rule, present_rule);
            }
            if most > was && defined.rules().firm_limits_rise() {
                let text = format!("~ firm {}: open_orders_max {was} -> {most}", wanted.code);
                self.add_waiting(
                    text,
                    &FirmDefine { open_orders_max: most, ..*wanted },
                    defined.day_is_open,
                );
            } else {
                self.keys("firm", index).same("open_orders_max", &most, &was);
            }
        }
        for (&firm, &wanted) in &market.leis {
            let there = defined.leis.get(&firm).copied().flatten();
            if wanted != there {
                let [was, is] = [there, wanted].map(|it| it.map_or("none".into(), |it| it.text()));
                let command = Put::lei(firm, wanted.unwrap_or_default());
                self.add(format!("~ LEI of {firm}: {was} -> {is}"), &command);
            }
        }
    }

    fn bands(&mut self, market: &Market, defined: &Defined) {
        for wanted in &market.bands {
            let instrument = instruments::of(market, wanted.symbol, defined);
            let there = instrument.and_then(|row| defined.bands.get(&row.header.instrument));
            if let Some(description) = describe_band(wanted, there) {
                self.add(description, wanted);
            }
        }
    }

    fn schedules(&mut self, market: &Market, defined: &Defined) {
        for wanted in &market.schedules {
            let there = defined.schedules.get(&wanted.group);
            if let Some(description) = describe_schedule(wanted, there) {
                self.add(description, wanted);
            }
        }
    }

    fn accounts(&mut self, market: &Market, defined: &Defined) {
        for (index, wanted) in market.accounts.iter().enumerate() {
            let Some(there) = defined.accounts.get(&wanted.account) else {
                let number = wanted.account;
                let firm = wanted.firm;
                let status = status_word(wanted.status);
                self.add(
                    format!("+ account {number} of {firm}, {status}"),
                    &wanted.for_replay(wanted.is_replay() && defined.firms.is_empty()),
                );
                continue;
            };
            let mut keys = self.keys("account", index);
            keys.same("firm", &quoted(&wanted.firm.text()), &quoted(&there.firm.text()));
            keys.same("group_id", &wanted.group_id, &there.group_id);
            self.update_account(wanted, there);
        }
    }

    /// Only the status and the permission for short sales of an account can be changed.
    fn update_account(&mut self, wanted: &AccountOpen, there: &AccountDefined) {
        if (wanted.status, wanted.short_allowed) == (there.defined_status(), there.short_allowed) {
            return;
        }
        let shown = |status, short_allowed| match short_allowed {
            1 => format!("{}, may sell short", status_word(status)),
            _ => status_word(status).to_owned(),
        };
        let was = shown(there.defined_status(), there.short_allowed);
        let will_be = shown(wanted.status, wanted.short_allowed);
        let update = AccountUpdate {
            header: CommandHeader::internal::<AccountUpdate>(Nanos::ZERO),
            account: wanted.account,
            status: wanted.status,
            short_allowed: wanted.short_allowed,
            ..AccountUpdate::new_zeroed()
        };
        self.add(format!("~ account {}: {was} -> {will_be}", wanted.account), &update);
    }

    fn ports(&mut self, market: &Market, defined: &Defined) {
        for (index, wanted) in market.ports.iter().enumerate() {
            let Some(there) = defined.ports.get(&wanted.name) else {
                let name = wanted.name;
                let firm = wanted.firm;
                let kind = kind_word(wanted.kind);
                let description = format!("+ port {name} of {firm}, {kind}");
                let command = Definition::Port(*wanted);
                self.changes.push(Change { description, command, waits: false });
                continue;
            };
            let disconnect =
                (disconnect_word(wanted.disconnect), disconnect_word(there.disconnect));
            let protocol = (protocol_word(wanted.ouch_version), protocol_word(there.ouch_version));
            let by_group = (wanted.account_by_group == 1, there.account_by_group == 1);
            let mut keys = self.keys("port", index);
            keys.same("firm", &quoted(&wanted.firm.text()), &quoted(&there.firm.text()));
            keys.same("kind", kind_word(wanted.kind), kind_word(there.kind));
            keys.same("protocol", protocol.0, protocol.1);
            keys.same("disconnect", disconnect.0, disconnect.1);
            keys.same("grace_ms", &wanted.grace_ms, &there.grace_ms);
            keys.same("default_account", &wanted.default_account, &there.default_account);
            keys.same("message_rate_max", &wanted.message_rate_max, &there.message_rate_max);
            keys.same("account_by_group", &by_group.0, &by_group.1);
            keys.same("open_orders_max", &wanted.open_orders_max, &there.open_orders_max);
        }
    }

    /// Every value of a fee can be changed.
    fn fees(&mut self, market: &Market, defined: &Defined) {
        for wanted in &market.fees {
            let (key, terms) = fees::of_command(wanted);
            let there = defined.fees.get(&key);
            if there != Some(&terms) {
                let payer = fees::payer(wanted);
                let was = fees::shown(there);
                let will_be = fees::shown(Some(&terms));
                self.add(format!("~ fees of {payer}: {was} -> {will_be}"), wanted);
            }
        }
    }

    /// Every limit can be changed.
    fn limits(&mut self, market: &Market, defined: &Defined) {
        for wanted in &market.limits {
            let there = defined.limits.get(&LimitKey::from(wanted)).copied().unwrap_or(0);
            if there != 0 && limits::is_unclear_zero(wanted) {
                self.differences.push(self.source.broken(
                    limits::describe(wanted),
                    0,
                    limits::ZERO,
                ));
            } else if wanted.value != there {
                let limit = limits::describe(wanted);
                let was = limits::shown(market, wanted, there);
                let will_be = limits::shown(market, wanted, wanted.value);
                self.add(format!("~ {limit}: {was} -> {will_be}"), wanted);
            }
        }
    }

    fn opening_balances(&mut self, market: &Market, defined: &Defined) {
        for wanted in &market.transfers {
            let paid = paid(wanted, market, defined);
            if paid == Some(wanted.amount) {
                continue;
            }
            let description = describe_opening(market, wanted);
            if paid.is_none() && !defined.used.contains(&wanted.account) {
                self.add(format!("+ {description}"), wanted);
            } else if paid.is_some() || !defined.may_lack_openings() {
                self.passed_over.push(format!(
                    "{description}: the account is already open; use `rialto market deposit`"
                ));
            }
        }
    }

    fn add<C: Record>(&mut self, description: String, command: &C) {
        self.add_waiting(description, command, false);
    }

    /// Adds a change that `waits` for the end of the day, or not. A change of an instrument whose
    /// new symbol waits has to wait too.
    fn add_waiting<C: Record>(&mut self, description: String, command: &C, waits: bool) {
        let lines = command.lines().to_vec();
        let names = |symbol: &Symbol| self.waiting.contains(symbol);
        let about = match Command::parse(&lines) {
            Ok(Command::PriceBand(c)) => names(&c.symbol),
            Ok(Command::Fee(c)) => names(&c.symbol),
            Ok(Command::RiskLimit(c)) => names(&c.symbol),
            Ok(Command::Transfer(c)) => names(&c.asset),
            _ => false,
        };
        let waits = waits || about;
        self.changes.push(Change { description, command: Definition::Other(lines), waits });
    }

    fn keys(&mut self, list: &'static str, index: usize) -> Keys<'_> {
        Keys { source: &self.source, differences: &mut self.differences, list, index }
    }
}

/// Compares the keys of one table with what is defined.
struct Keys<'a> {
    source: &'a Source<'a>,
    differences: &'a mut Vec<ConfigError>,
    list: &'static str,
    index: usize,
}

impl Keys<'_> {
    fn same<T: PartialEq + Display + ?Sized>(&mut self, key: &str, wanted: &T, there: &T) {
        if wanted != there {
            let key = format!("{}[{}].{key}", self.list, self.index);
            let rule = format!("is {there} in the log, and cannot be changed");
            self.differences.push(self.source.broken(key, wanted, rule));
        }
    }
}

fn suspensions(market: &Market, defined: &Defined) -> Vec<String> {
    let accounts = market.accounts.iter().filter_map(|wanted| defined.account(wanted.account));
    let lines = accounts.filter_map(|there| {
        let causes = there.causes().with(SuspensionCauses::MARKET_FILE, false);
        (causes != SuspensionCauses::NONE)
            .then(|| format!("suspension of account {}: {causes}", there.account))
    });
    lines.collect()
}

/// The opening balance that was paid in the account and asset of a transfer.
fn paid(transfer: &Transfer, market: &Market, defined: &Defined) -> Option<i64> {
    let asset = if transfer.asset_kind == AssetKind::Shares.byte() {
        (CurrencyId::NONE, instruments::of(market, transfer.asset, defined)?.header.instrument)
    } else {
        let code = CurrencyCode::new(&transfer.asset.text())?;
        (defined.currencies.get(&code)?.currency, InstrumentId::NONE)
    };
    defined.opened.get(&(transfer.account, asset)).copied()
}

fn describe_opening(market: &Market, transfer: &Transfer) -> String {
    let units = transfer.amount.unsigned_abs();
    let asset = transfer.asset.text();
    let mut currencies = market.currencies.iter();
    let decimals = match AssetKind::from_byte(transfer.asset_kind) {
        Some(AssetKind::Cash) => {
            currencies.find(|currency| currency.code.text() == asset).map_or(0, |c| c.cash_decimals)
        }
        _ => 0,
    };
    let amount = decimal::show(units, decimals);
    format!("opening balance of account {}: {amount} {asset}", transfer.account)
}

fn name(padded: [u8; 16]) -> String {
    quoted(String::from_utf8_lossy(&padded).trim_end())
}

pub(super) fn status_word(status: u8) -> &'static str {
    match AccountStatus::from_byte(status) {
        Some(AccountStatus::Pending) => "pending",
        Some(AccountStatus::Approved) => "approved",
        Some(AccountStatus::Suspended) => "suspended",
        None => "?",
    }
}

pub(super) fn kind_word(kind: u8) -> &'static str {
    match PortKind::from_byte(kind) {
        Some(PortKind::OrderEntry) => "order_entry",
        Some(PortKind::Admin) => "admin",
        Some(PortKind::DropCopy) => "drop_copy",
        None => "?",
    }
}

pub(super) fn protocol_word(version: u8) -> &'static str {
    match OuchVersion::from_byte(version) {
        Some(OuchVersion::V50) => "ouch50",
        Some(OuchVersion::V42) => "ouch42",
        None => "?",
    }
}

pub(super) fn self_match_word(key: u8) -> &'static str {
    match SelfMatchKey::from_byte(key) {
        Some(SelfMatchKey::None) => "none",
        Some(SelfMatchKey::Firm) => "firm",
        Some(SelfMatchKey::Account) => "account",
        Some(SelfMatchKey::Group) => "group",
        None => "?",
    }
}

pub(super) fn disconnect_word(policy: u8) -> &'static str {
    match DisconnectPolicy::from_byte(policy) {
        Some(DisconnectPolicy::Keep) => "keep",
        Some(DisconnectPolicy::Cancel) => "cancel",
        None => "?",
    }
}

#[cfg(test)]
mod tests;
