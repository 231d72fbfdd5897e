//! The market file: currencies, firms, instruments, accounts, ports, fees, limits and opening
//! balances. A [`Plan`] turns whatever a log lacks into commands. Replay never reads the file, and
//! the file contains no secret.

mod calendar;
mod defined;
mod export;
mod feed_prices;
mod fees;
mod instrument;
mod keys;
mod limits;
mod listing;
mod outline;
mod plan;
mod schedule;
mod table;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

pub use calendar::{TradingCalendar, TradingDay};
pub use defined::Defined;
pub use instrument::parse_symbol;
pub use outline::Outline;
pub use plan::{Change, Plan};
use rialto_engine::order_manager;
use rialto_protocol::types::command::{
    AccountOpen, Calendar, CommandHeader, CurrencyDefine, Fee, FirmDefine, InstrumentDefine,
    PortDefine, PriceBand, RiskLimit, Transfer,
};
use rialto_protocol::types::{
    AccountId, AccountStatus, AssetKind, ClusterKey, CurrencyCode, DisconnectPolicy, FirmCode, Lei,
    Line, Nanos, OuchVersion, PortKind, PortName, SelfMatchKey, Symbol,
};
use twox_hash::XxHash3_64;
use zerocopy::FromZeros as _;

use self::instrument::Life;
use self::keys::{Keys, is_capital};
use self::listing::{Listing, NamedTicks};
use self::table::{
    AccountTable, CurrencyTable, DisconnectWord, File, FirmTable, KindWord, PortTable,
    ProtocolWord, SelfMatchWord, StatusWord,
};
use super::error::{ConfigError, Source};
use super::secrets::PortSecrets;
use super::{Capacity, Config, Zone, decimal, read};
use crate::values::quoted;

/// A market, checked by [`Market::load`]: every name that it uses is defined exactly once.
#[derive(Clone, Debug)]
pub struct Market {
    path: PathBuf,
    zone: Zone,
    currencies: Vec<CurrencyDefine>,
    firms: Vec<FirmDefine>,
    leis: BTreeMap<FirmCode, Option<Lei>>,
    tick_tables: Vec<NamedTicks>,
    instruments: Vec<InstrumentDefine>,
    /// The place of each instrument in the lists.
    places: BTreeMap<Symbol, usize>,
    /// One entry for each instrument.
    listings: Vec<Listing>,
    /// One entry for each instrument.
    lives: Vec<Life>,
    /// One entry for each instrument.
    bands: Vec<PriceBand>,
    schedules: Vec<Calendar>,
    calendar: Option<TradingCalendar>,
    accounts: Vec<AccountOpen>,
    /// The numbers of the accounts.
    numbers: BTreeSet<u32>,
    /// The verifiers of their secrets are blank until [`Market::commands`].
    ports: Vec<PortDefine>,
    fees: Vec<Fee>,
    limits: Vec<RiskLimit>,
    transfers: Vec<Transfer>,
}

impl Market {
    /// Reads and checks the file.
    ///
    /// # Errors
    /// The first problem: file, key, value and the rule that the value breaks.
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        Self::parse(path, &read(path)?)
    }

    /// Checks `text`. Errors call it `path`.
    ///
    /// # Errors
    /// Those of [`Market::load`].
    pub fn parse(path: &Path, text: &str) -> Result<Self, ConfigError> {
        let source = Source::new(path);
        let file: File = source.parse(text)?;
        let mut market = Self {
            path: path.to_owned(),
            zone: zone(&source, file.time_zone.as_deref())?,
            currencies: Vec::new(),
            firms: Vec::new(),
            leis: BTreeMap::new(),
            tick_tables: Vec::new(),
            instruments: Vec::new(),
            places: BTreeMap::new(),
            listings: Vec::new(),
            lives: Vec::new(),
            bands: Vec::new(),
            schedules: Vec::new(),
            calendar: None,
            accounts: Vec::new(),
            numbers: BTreeSet::new(),
            ports: Vec::new(),
            fees: Vec::new(),
            limits: Vec::new(),
            transfers: Vec::new(),
        };
        for (index, table) in file.currency.into_iter().enumerate() {
            let currency = market.currency(&Keys::new(&source, "currency", index), &table)?;
            market.currencies.push(currency);
        }
        for (index, table) in file.firm.into_iter().enumerate() {
            let keys = Keys::new(&source, "firm", index);
            let firm = market.firm(&keys, &table)?;
            let lei = table.lei.map(|text| {
                let lei = Lei::new(&text).unwrap_or_default();
                lei.check().map_err(|rule| keys.broken("lei", quoted(&text), rule))
            });
            market.leis.insert(firm.code, lei.transpose()?);
            market.firms.push(firm);
        }
        for (index, table) in file.tick_table.into_iter().enumerate() {
            let ticks = market.tick_table(&Keys::new(&source, "tick_table", index), table)?;
            market.tick_tables.push(ticks);
        }
        for (index, table) in file.instrument.into_iter().enumerate() {
            let keys = Keys::new(&source, "instrument", index);
            let (instrument, listing) = market.instrument(&keys, &table)?;
            let life = market.life(&keys, &table)?;
            market.add_instrument(instrument.split_last(life.last_split()));
            market.listings.push(listing);
            market.lives.push(life);
            market.bands.push(Self::band(&keys, instrument.symbol, &table)?);
        }
        for (index, table) in file.schedule.into_iter().enumerate() {
            let schedule = market.schedule(&Keys::new(&source, "schedule", index), &table)?;
            market.schedules.push(schedule);
        }
        if let Some(table) = &file.calendar {
            market.calendar = Some(TradingCalendar::check(&source, table, &market.schedules)?);
        }
        for (index, table) in file.account.into_iter().enumerate() {
            let keys = Keys::new(&source, "account", index);
            let account = market.account(&keys, &table)?;
            market.accounts.push(account);
            market.numbers.insert(table.number);
            market.opening_balances(&keys, &table)?;
        }
        for (index, table) in file.port.into_iter().enumerate() {
            let port = market.port(&Keys::new(&source, "port", index), &table)?;
            market.ports.push(port);
        }
        for (index, table) in file.fee.into_iter().enumerate() {
            let fee = market.fee(&Keys::new(&source, "fee", index), &table)?;
            market.fees.push(fee);
        }
        for (index, table) in file.limit.into_iter().enumerate() {
            let limits = market.limits_of(&Keys::new(&source, "limit", index), &table)?;
            market.limits.extend(limits);
        }
        market.check_issues(&source)?;
        Ok(market)
    }

    /// Checks that a node has room for the market, that its gateways read sessions faster than the
    /// market's message rates, and that its feed can represent all prices.
    ///
    /// # Errors
    /// [`ConfigError::Rule`], which names the list that is too long, the rate or the price.
    pub fn fits(&self, config: &Config) -> Result<(), ConfigError> {
        self.fits_capacity(config.capacity())?;
        let rule = "needs a venue, whose leader starts and ends the days: see `rialto init`, or \
                    `rialto migrate` for an exchange that exists";
        let is_followed = self.calendar.is_none() || config.venue().is_some();
        Source::new(&self.path).rule(is_followed, "calendar", "[table]", rule)?;
        let Some(service) = config.service() else { return Ok(()) };
        self.rates_are_heard(service.order_entry.messages_per_second_max)?;
        self.prices_are_told(service.feed.price_decimals)
    }

    /// Checks that a node with this capacity has room for the market.
    ///
    /// # Errors
    /// [`ConfigError::Rule`], which names the list that is too long.
    pub fn fits_capacity(&self, capacity: &Capacity) -> Result<(), ConfigError> {
        let source = Source::new(&self.path);
        let fits = |key: &str, length: usize, most: u32, rule: std::fmt::Arguments| {
            let fits = u32::try_from(length).is_ok_and(|length| length <= most);
            source.rule(fits, key, format_args!("[{length} tables]"), rule)
        };
        for (key, length, name, most) in [
            ("instrument", self.instruments.len(), "instruments", capacity.instruments),
            ("account", self.accounts.len(), "accounts", capacity.accounts),
            ("port", self.ports.len(), "ports", capacity.ports),
        ] {
            let rule = format_args!(
                "must be at most the node's capacity.{name} = {most}; raise that before the first \
                 start, in a venue with `rialto init --settings`, or later with `rialto cluster \
                 raise-capacity`"
            );
            fits(key, length, most, rule)?;
        }
        let tables = capacity.tables();
        for (key, length, most) in [
            ("currency", self.currencies.len(), tables.currencies),
            ("firm", self.firms.len(), tables.firms),
        ] {
            fits(key, length, most.into(), format_args!("must be at most {most}"))?;
        }
        let open = self.firms.iter().map(|firm| match firm.open_orders_max {
            0 => order_manager::Capacity::open_orders_default(tables.orders),
            most => most,
        });
        let open: u64 = open.map(u64::from).sum();
        let most = tables.orders;
        let rule = format_args!(
            "the sum of open_orders_max must be at most the node's capacity.orders = {most}; a \
             firm without that key counts as {}",
            order_manager::Capacity::open_orders_default(most)
        );
        source.rule(open <= most.into(), "firm", format_args!("[{open} open orders]"), rule)?;
        let balances = self.transfers.len();
        let most = tables.balances;
        let rule = format_args!(
            "must be at most {most}, for the node's capacity.accounts and capacity.instruments"
        );
        let fits = u32::try_from(balances).is_ok_and(|balances| balances <= most);
        source.rule(fits, "account", format_args!("[{balances} opening balances]"), rule)
    }

    /// Checks that the file is not empty, as it is for example after a failed copy.
    ///
    /// # Errors
    /// [`ConfigError::Rule`].
    pub fn defines_something(&self) -> Result<(), ConfigError> {
        let is_empty = self.currencies.is_empty() && self.firms.is_empty() && self.ports.is_empty();
        let rule =
            "the file defines nothing: write the market into it, as in hwconfig/market-small.toml";
        Source::new(&self.path).rule(!is_empty, "market", "(empty)", rule)
    }

    /// Checks that an exchange can begin with this market. Without an administrative port nobody
    /// could ever change it.
    ///
    /// # Errors
    /// [`ConfigError::Rule`].
    pub fn can_begin(&self) -> Result<(), ConfigError> {
        self.defines_something()?;
        let source = Source::new(&self.path);
        let administered = self.ports.iter().any(|port| port.kind == PortKind::Admin.byte());
        let rule =
            "is needed: without an administrative port nobody can open a day or change the market";
        source.rule(administered, "port", "(none of kind \"admin\")", rule)
    }

    /// The calendar, if the file has one.
    #[must_use]
    pub const fn calendar(&self) -> Option<&TradingCalendar> {
        self.calendar.as_ref()
    }

    /// The time zone of its dates and times.
    #[must_use]
    pub const fn zone(&self) -> &Zone {
        &self.zone
    }

    /// The latest close of a schedule, counted from the day's midnight.
    #[must_use]
    pub fn last_close(&self) -> Option<Nanos> {
        self.schedules.iter().map(|schedule| schedule.close).max()
    }

    /// The names of the ports, for which secrets are needed.
    pub fn port_names(&self) -> impl Iterator<Item = PortName> + '_ {
        self.ports.iter().map(|port| port.name)
    }

    /// The number of definitions of each kind, as text.
    #[must_use]
    pub fn summary(&self) -> String {
        format!(
            "{} currencies, {} firms, {} instruments, {} accounts, {} ports, {} fees, {} limits, \
             {} opening balances",
            self.currencies.len(),
            self.firms.len(),
            self.instruments.len(),
            self.accounts.len(),
            self.ports.len(),
            self.fees.len(),
            self.limits.len(),
            self.transfers.len()
        )
    }

    /// The commands that create this market in an empty log. Each thing is defined before it is
    /// used.
    ///
    /// # Panics
    /// If `secrets` were not made for [`Market::port_names`].
    #[must_use]
    pub fn commands(&self, key: &ClusterKey, secrets: &PortSecrets, now: Nanos) -> Vec<Vec<Line>> {
        let plan = Plan::between(self, &Defined::default()).expect("nothing is defined yet");
        let mut commands = plan.commands(key, secrets);
        for command in &mut commands {
            let header = CommandHeader::view_mut(command).expect("a command has a header");
            header.receive_time = now;
        }
        commands
    }

    fn currency(&self, keys: &Keys, table: &CurrencyTable) -> Result<CurrencyDefine, ConfigError> {
        let CurrencyTable { code, cash_decimals } = table;
        let rule = "must be 3 or 4 capital letters, as in ISO 4217";
        let named = (3..=4).contains(&code.len()) && code.bytes().all(|b| b.is_ascii_uppercase());
        keys.rule(named, "code", quoted(code), rule)?;
        let code =
            CurrencyCode::new(code).ok_or_else(|| keys.broken("code", quoted(code), rule))?;
        let unique = self.currencies.iter().all(|other| other.code != code);
        keys.rule(unique, "code", quoted(&code.text()), "is defined twice")?;
        keys.decimals("cash_decimals", *cash_decimals)?;
        Ok(CurrencyDefine {
            header: CommandHeader::internal::<CurrencyDefine>(Nanos::ZERO),
            code,
            cash_decimals: *cash_decimals,
            ..CurrencyDefine::new_zeroed()
        })
    }

    fn firm(&self, keys: &Keys, table: &FirmTable) -> Result<FirmDefine, ConfigError> {
        let rule = "must be 1 to 4 capital letters or digits";
        keys.rule(is_capital(&table.code), "code", quoted(&table.code), rule)?;
        let code = FirmCode::new(&table.code);
        let code = code.ok_or_else(|| keys.broken("code", quoted(&table.code), rule))?;
        let unique = self.firms.iter().all(|other| other.code != code);
        keys.rule(unique, "code", quoted(&table.code), "is defined twice")?;
        Ok(FirmDefine {
            header: CommandHeader::internal::<FirmDefine>(Nanos::ZERO),
            code,
            self_match_key: match table.self_match {
                SelfMatchWord::None => SelfMatchKey::None,
                SelfMatchWord::Firm => SelfMatchKey::Firm,
                SelfMatchWord::Account => SelfMatchKey::Account,
                SelfMatchWord::Group => SelfMatchKey::Group,
            }
            .byte(),
            open_orders_max: table.open_orders_max,
            ..FirmDefine::new_zeroed()
        })
    }

    fn account(&self, keys: &Keys, table: &AccountTable) -> Result<AccountOpen, ConfigError> {
        let AccountTable { number, group_id, .. } = *table;
        keys.rule(number > 0, "number", number, "must be at least 1")?;
        let unique = !self.numbers.contains(&number);
        keys.rule(unique, "number", number, "is opened twice")?;
        let firm = self.known_firm(keys, &table.firm)?;
        let unique = |other: &AccountOpen| other.firm != firm || other.group_id != group_id;
        let unique = group_id == 0 || self.accounts.iter().all(unique);
        keys.rule(unique, "group_id", group_id, "belongs to another account of the same firm")?;
        let status = match table.status {
            StatusWord::Pending => AccountStatus::Pending,
            StatusWord::Approved => AccountStatus::Approved,
            StatusWord::Suspended => AccountStatus::Suspended,
        };
        Ok(AccountOpen {
            header: CommandHeader::internal::<AccountOpen>(Nanos::ZERO),
            account: AccountId(number),
            firm,
            status: status.byte(),
            short_allowed: u8::from(table.short_allowed),
            group_id,
            ..AccountOpen::new_zeroed()
        }
        .for_replay(table.replay))
    }

    fn opening_balances(&mut self, keys: &Keys, table: &AccountTable) -> Result<(), ConfigError> {
        for (code, text) in &table.cash {
            let key = format!("cash.{code}");
            let currency = self.known_currency(keys, &key, code)?;
            let units = decimal::parse(text, currency.cash_decimals);
            let units = units.map_err(|rule| keys.broken(&key, quoted(text), rule))?;
            let asset = Symbol::new(code).expect("a currency code is shorter than a symbol");
            self.deposit(keys, &key, table.number, AssetKind::Cash, asset, units)?;
        }
        for (symbol, &shares) in &table.shares {
            let key = format!("shares.{symbol}");
            let known = Symbol::new(symbol).filter(|symbol| self.places.contains_key(symbol));
            let asset = known.ok_or_else(|| keys.broken(&key, shares, "no such instrument"))?;
            self.deposit(keys, &key, table.number, AssetKind::Shares, asset, shares)?;
        }
        Ok(())
    }

    fn deposit(
        &mut self,
        keys: &Keys,
        key: &str,
        account: u32,
        kind: AssetKind,
        asset: Symbol,
        units: u64,
    ) -> Result<(), ConfigError> {
        let amount = i64::try_from(units);
        let amount = amount.map_err(|_| keys.broken(key, units, "is too large a number"))?;
        if amount == 0 {
            return Ok(());
        }
        self.transfers.push(Transfer {
            header: CommandHeader::internal::<Transfer>(Nanos::ZERO),
            reference: opening_reference(account, kind, asset),
            amount,
            asset,
            account: AccountId(account),
            asset_kind: kind.byte(),
            ..Transfer::new_zeroed()
        });
        Ok(())
    }

    fn port(&self, keys: &Keys, table: &PortTable) -> Result<PortDefine, ConfigError> {
        let rule = "must be 1 to 6 letters or digits";
        let named = table.name.bytes().all(|byte| byte.is_ascii_alphanumeric());
        keys.rule(named && !table.name.is_empty(), "name", quoted(&table.name), rule)?;
        let name = PortName::new(&table.name);
        let name = name.ok_or_else(|| keys.broken("name", quoted(&table.name), rule))?.upper();
        let unique = self.ports.iter().all(|other| other.name != name);
        keys.rule(unique, "name", quoted(&table.name), "is defined twice")?;
        let firm = self.known_firm(keys, &table.firm)?;
        let kind = match table.kind {
            KindWord::OrderEntry => PortKind::OrderEntry,
            KindWord::Admin => PortKind::Admin,
            KindWord::DropCopy => PortKind::DropCopy,
        };
        let disconnect = match table.disconnect {
            DisconnectWord::Keep => DisconnectPolicy::Keep,
            DisconnectWord::Cancel => DisconnectPolicy::Cancel,
        };
        let rule = format_args!("must be at most {GRACE_MS_MAX}");
        keys.rule(table.grace_ms <= GRACE_MS_MAX, "grace_ms", table.grace_ms, rule)?;
        let default_account = match table.default_account {
            None => {
                let rule = "is needed: orders that name no account use it";
                let needed = kind == PortKind::OrderEntry;
                keys.rule(!needed, "default_account", "(absent)", rule)?;
                AccountId::NONE
            }
            Some(number) => {
                let account = self.accounts.iter().find(|other| other.account.0 == number);
                let rule = "no account has this number";
                let account =
                    account.ok_or_else(|| keys.broken("default_account", number, rule))?;
                let rule = format_args!("belongs to {}, the port to {firm}", account.firm);
                keys.rule(account.firm == firm, "default_account", number, rule)?;
                account.account
            }
        };
        let ouch_version = match table.protocol {
            ProtocolWord::Ouch50 => OuchVersion::V50,
            ProtocolWord::Ouch42 => {
                let rule = "is only for ports of kind \"order_entry\"";
                keys.rule(kind == PortKind::OrderEntry, "protocol", "\"ouch42\"", rule)?;
                OuchVersion::V42
            }
        };
        Ok(PortDefine {
            header: CommandHeader::internal::<PortDefine>(Nanos::ZERO),
            name,
            firm,
            kind: kind.byte(),
            disconnect: disconnect.byte(),
            grace_ms: table.grace_ms,
            default_account,
            message_rate_max: table.message_rate_max,
            account_by_group: u8::from(table.account_by_group),
            ouch_version: ouch_version.byte(),
            open_orders_max: table.open_orders_max,
            ..PortDefine::new_zeroed()
        })
    }

    fn known_currency(
        &self,
        keys: &Keys,
        key: &str,
        code: &str,
    ) -> Result<CurrencyDefine, ConfigError> {
        let found = self.currencies.iter().find(|other| other.code.text() == code);
        found.copied().ok_or_else(|| keys.broken(key, quoted(code), "no such currency"))
    }

    fn known_firm(&self, keys: &Keys, code: &str) -> Result<FirmCode, ConfigError> {
        let found = self.firms.iter().find(|other| other.code.text() == code);
        found.map(|firm| firm.code).ok_or_else(|| keys.broken("firm", quoted(code), "no such firm"))
    }
}

/// The time zone called `name`; UTC without a name.
fn zone(source: &Source, name: Option<&str>) -> Result<Zone, ConfigError> {
    let Some(name) = name else { return Ok(Zone::UTC) };
    let rule =
        "must be a time zone of the IANA database, such as \"America/New_York\" or \"Asia/Seoul\"";
    Zone::named(name).ok_or_else(|| source.broken("time_zone", quoted(name), rule))
}

/// The reference of an account's opening balance. It is equal in every version of the file, so that
/// the balance is paid only once. The highest bit distinguishes it from references that operators
/// choose.
fn opening_reference(account: u32, kind: AssetKind, asset: Symbol) -> u64 {
    let mut bytes = [0; 13];
    bytes[..4].copy_from_slice(&account.to_le_bytes());
    bytes[4] = kind.byte();
    bytes[5..].copy_from_slice(&asset.0);
    XxHash3_64::oneshot(&bytes) | OPENING_BIT
}

const OPENING_BIT: u64 = 1 << 63;

/// One hour. Ports that need longer should keep their orders on disconnect.
const GRACE_MS_MAX: u32 = 3_600_000;

#[cfg(test)]
mod tests;
