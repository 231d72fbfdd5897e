//! Risk limits: storage of what operators set, and resolution of the limits that apply to an
//! account.
//!
//! For a firm, counts (shares, open orders, exposure) include all its accounts together. For the
//! venue or an instrument they are those of each account. Message rates always apply to a port, and
//! duplicates are detected within one account.
//!
//! Limits are stored for their subject as they were set. The limits that apply to an account are
//! resolved when it is first used after a change, so setting a limit takes constant time. Most
//! accounts have equal limits, so each distinct result is stored once, as a profile, and the
//! account's balance of cash stores the profile's place: a check needs no look-up. For an
//! instrument with limits of its own, the account's balance of these shares stores a second place.

use rialto_protocol::types::command::RiskLimit;
use rialto_protocol::types::{
    AccountId, CurrencyCode, CurrencyId, FirmCode, FirmId, InstrumentId, PortId, PortKind,
    PortName, Quantity, Refusal, RiskKey, RiskScope, Symbol,
};
use rialto_runtime::sys::memory::prefetch;
use serde::{Deserialize, Serialize};

use super::table::{index, name_key};
use super::{Balance, BalanceId, IdMap, IndexSeed, OrderManager};

mod profiles;
mod snapshot;

pub(super) use profiles::{Exposure, ExposureMax, OrderLimits};
use profiles::{Profile, Profiles};

/// The most subjects for which limits can be set.
pub(crate) const SUBJECTS_MAX: usize = 1 << 16;

/// Length of an array indexed by [`RiskKey`], whose numbers start at 1.
const KEYS: usize = 13;

/// The longest duplicate window: a day, in milliseconds.
const WINDOW_MS_MAX: u64 = 86_400_000;

/// The account and the instrument whose limits are wanted.
#[derive(Clone, Copy)]
pub(super) struct LimitKey {
    /// The account's dense number.
    pub(super) account: u32,
    pub(super) firm: FirmId,
    pub(super) instrument: InstrumentId,
    /// The instrument's currency.
    pub(super) currency: CurrencyId,
}

/// The scope and the rows to which a limit applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subject {
    /// The scope, which determines the meaning of the other fields.
    pub scope: RiskScope,
    /// The number of the firm or port, or the dense number of the account.
    pub who: u32,
    /// The number of the instrument. For a scope without one, the number of the currency of a
    /// monetary limit.
    pub what: u16,
}

impl Subject {
    const fn new(scope: RiskScope, who: u32, what: u16) -> Self {
        Self { scope, who, what }
    }

    fn key(self) -> u64 {
        u64::from(self.scope.byte()) << 48 | u64::from(self.who) << 16 | u64::from(self.what)
    }
}

/// The limits that were set, and those resolved from them.
#[derive(Debug)]
pub struct Limits {
    /// The limits of each subject, in the order in which the subjects were first used.
    sets: Vec<LimitSet>,
    by_subject: IdMap,
    /// The scopes that have any subject, one bit each. Most venues use few, so most look-ups can be
    /// skipped.
    named: u128,
    /// For each instrument number, whether a limit was ever set for orders of this instrument: for
    /// everyone, a firm or an account. Numbers after the last have none.
    instruments: Vec<bool>,
    /// The current generation. Profiles resolved under an earlier one are stale.
    generation: u32,
    /// For each key, the number of subjects that have a limit of it.
    set: [u32; KEYS],
    profiles: Profiles,
}

/// The limits of a subject, indexed by key; 0 = not set.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct LimitSet {
    subject: Subject,
    values: [u64; KEYS],
}

/// The most profiles. When they are used up, all are discarded and resolved again.
const PROFILES_MAX: usize = 1 << 16;

/// Refers to a resolved profile.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ProfileRef {
    generation: u32,
    /// The profile's place among all profiles.
    place: u32,
}

impl ProfileRef {
    /// No profile was resolved yet.
    pub(super) const NONE: Self = Self { generation: 0, place: 0 };
}

impl Limits {
    /// Without any limit, with room for the profiles of this number of balances.
    pub(super) fn new(balances: u32, seed: IndexSeed) -> Self {
        let profiles = PROFILES_MAX.min(balances as usize).max(2);
        Self {
            sets: Vec::new(),
            by_subject: IdMap::with_capacity(0, seed),
            named: 0,
            instruments: Vec::new(),
            generation: 1,
            set: [0; KEYS],
            profiles: Profiles::new(profiles, seed),
        }
    }

    /// All limits, grouped by subject.
    pub(crate) fn all(&self) -> impl Iterator<Item = (Subject, RiskKey, u64)> {
        self.sets.iter().flat_map(|set| {
            set.values.iter().zip(0..).filter(|(value, _)| **value != 0).map(|(&value, key)| {
                (set.subject, RiskKey::from_byte(key).expect("values are indexed by key"), value)
            })
        })
    }

    /// Whether any limit of this key is set.
    pub(crate) fn has(&self, key: RiskKey) -> bool {
        self.set[usize::from(key.byte())] != 0
    }

    fn set(&mut self, subject: Subject, key: RiskKey, value: u64) -> Result<(), Refusal> {
        let id = match self.number_of(subject) {
            Some(id) => id as usize,
            None if self.sets.len() == SUBJECTS_MAX => return Err(Refusal::Capacity),
            None => {
                self.add(LimitSet { subject, values: [0; KEYS] });
                self.sets.len()
            }
        };
        let key = usize::from(key.byte());
        let was = std::mem::replace(&mut self.sets[id - 1].values[key], value);
        self.set[key] = self.set[key] - u32::from(was != 0) + u32::from(value != 0);
        self.forget_profiles();
        Ok(())
    }

    /// Adds a subject that has no limits yet.
    fn add(&mut self, set: LimitSet) {
        let subject = set.subject;
        self.sets.push(set);
        let number = u32::try_from(self.sets.len()).expect("at most SUBJECTS_MAX");
        self.by_subject.insert(subject.key(), number, |_| false);
        self.named |= 1 << subject.scope.byte();
        if subject.scope.has_instrument() {
            let instrument = usize::from(subject.what);
            self.instruments.resize(self.instruments.len().max(instrument + 1), false);
            self.instruments[instrument] = true;
        }
    }

    /// The limits set for each of these subjects.
    fn find<const N: usize>(&self, subjects: [Subject; N]) -> [Option<&LimitSet>; N] {
        self.sets(self.numbers_of(subjects))
    }

    /// The numbers of the sets of limits for each of these subjects, 0 = none.
    fn numbers_of<const N: usize>(&self, subjects: [Subject; N]) -> [u32; N] {
        subjects.map(|subject| {
            let is_named = self.named >> subject.scope.byte() & 1 != 0;
            if is_named { self.number_of(subject).unwrap_or(0) } else { 0 }
        })
    }

    fn sets<const N: usize>(&self, numbers: [u32; N]) -> [Option<&LimitSet>; N] {
        numbers.map(|number| self.sets.get(index(number)))
    }

    fn number_of(&self, subject: Subject) -> Option<u32> {
        self.by_subject.get(subject.key(), |id| self.sets[id as usize - 1].subject == subject)
    }

    /// The limits that apply now to an account in an instrument and in its currency. Its
    /// balances remember them.
    #[inline(always)]
    pub(super) fn resolve(
        &mut self,
        [cash, shares]: &mut [&mut Balance; 2],
        key: LimitKey,
    ) -> (&OrderLimits, &Exposure) {
        // Room for both profiles is made first: discarding them later would invalidate the first.
        if self.profiles.are_full() {
            self.forget_profiles();
        }
        let of_account = self.place(cash, LimitKey { instrument: InstrumentId::NONE, ..key });
        let position =
            if self.has_own_limits(key.instrument) { self.place(shares, key) } else { of_account };
        (&self.profiles.get(position).position, &self.profiles.get(of_account).exposure)
    }

    /// Whether the instrument may have limits of its own: for everyone, a firm or an account.
    fn has_own_limits(&self, InstrumentId(instrument): InstrumentId) -> bool {
        self.instruments.get(usize::from(instrument)).is_some_and(|&has_own| has_own)
    }

    /// The place of the profile to which a balance refers. It is resolved if a limit has changed
    /// since the last time.
    #[inline(always)]
    fn place(&mut self, balance: &mut Balance, key: LimitKey) -> u32 {
        if balance.profile.generation != self.generation {
            let place = self.resolve_anew(key.account, key.firm, key.instrument, key.currency);
            balance.profile = ProfileRef { generation: self.generation, place };
        }
        balance.profile.place
    }

    /// Computes the profile of an account in a currency, or its position limits in one instrument,
    /// and returns the profile's place.
    #[cold]
    fn resolve_anew(
        &mut self,
        account: u32,
        firm: FirmId,
        instrument: InstrumentId,
        CurrencyId(currency): CurrencyId,
    ) -> u32 {
        let firm = u32::from(firm.0);
        let symbol = instrument.0;
        let numbers = self.numbers_of([
            Subject::new(RiskScope::FirmSymbol, firm, symbol),
            Subject::new(RiskScope::Firm, firm, 0),
            Subject::new(RiskScope::Firm, firm, currency),
            Subject::new(RiskScope::Symbol, 0, symbol),
            Subject::new(RiskScope::AccountSymbol, account, symbol),
            Subject::new(RiskScope::Venue, 0, 0),
            Subject::new(RiskScope::Account, account, 0),
            Subject::new(RiskScope::Venue, 0, currency),
            Subject::new(RiskScope::Account, account, currency),
        ]);
        let key = (numbers, instrument.is_none());
        if let Some(place) = self.profiles.latest(key) {
            return place;
        }
        let sets = self.sets(numbers);
        let (of_firm, of_account) = sets.split_at(3);
        let position = OrderLimits::of(&sets, of_firm, of_account);
        // Only the profile of the cash has the exposure limits. With them in all, there would be a
        // profile for each instrument and each of these limits.
        let exposure = if instrument.is_none() {
            Exposure::of(ExposureMax::of(of_account), ExposureMax::of(of_firm))
        } else {
            Exposure::NONE
        };
        self.profiles.keep(key, Profile { position, exposure })
    }

    fn forget_profiles(&mut self) {
        self.generation = self.generation.checked_add(1).expect("fewer than 2^32 changes");
        self.profiles.clear();
    }
}

/// The tightest of the values that were set; 0 = none was set.
fn tightest(key: RiskKey, sets: &[Option<&LimitSet>]) -> u64 {
    let values = sets.iter().flatten().map(|set| set.values[usize::from(key.byte())]);
    let values = values.filter(|&value| value != 0);
    // A longer window is a tighter limit.
    let tightest = if key == RiskKey::DuplicateWindow { values.max() } else { values.min() };
    tightest.unwrap_or(0)
}

/// Converts a value to a limit of 32 bits.
fn short(value: u64) -> u32 {
    u32::try_from(or_none(value)).unwrap_or(u32::MAX)
}

/// Converts a value to a limit: 0, which means not set, becomes the largest number.
const fn or_none(value: u64) -> u64 {
    if value == 0 { u64::MAX } else { value }
}

impl OrderManager {
    /// Prefetches the limits of an account in an instrument, whose balances are given. Any numbers
    /// are allowed.
    pub(crate) fn prefetch_limits(
        &self,
        instrument: InstrumentId,
        shares: BalanceId,
        cash: BalanceId,
    ) {
        let prefetch_profile = |id: BalanceId| {
            let balance = self.wallet.balances().get(id.index());
            let profile = balance.and_then(|row| self.limits.profiles.find(row.profile.place));
            if let Some(profile) = profile {
                prefetch(profile);
            }
        };
        prefetch_profile(cash);
        if self.limits.has_own_limits(instrument) {
            prefetch_profile(shares);
        }
    }

    /// Sets or lifts a limit, and returns its subject and key.
    ///
    /// # Errors
    /// [`Refusal::Invalid`] for an unknown scope or key, a key that the scope does not allow, a
    /// value above the key's maximum, or a name that the scope does not use; [`Refusal::Unknown`]
    /// for a name that does not exist; [`Refusal::Capacity`] if limits are set for [`SUBJECTS_MAX`]
    /// other subjects.
    pub(crate) fn set_limit(&mut self, limit: &RiskLimit) -> Result<(Subject, RiskKey), Refusal> {
        let scope = RiskScope::from_byte(limit.scope).ok_or(Refusal::Invalid)?;
        let key = RiskKey::from_byte(limit.key).ok_or(Refusal::Invalid)?;
        require(scope_takes(scope, key) && limit.value <= limit_max(key))?;
        let subject = self.subject(scope, key, limit)?;
        self.limits.set(subject, key, limit.value)?;
        if key == RiskKey::SymbolMessageRate && scope == RiskScope::Symbol {
            let row = self.instruments.get_mut(subject.what.into()).expect("found above");
            row.symbol_messages_max = short(limit.value);
        } else if matches!(key, RiskKey::MessageRate | RiskKey::SymbolMessageRate) {
            for port in 1..=self.ports.len() {
                self.resolve_rates(PortId(port));
            }
        }
        Ok((subject, key))
    }

    /// Converts the limits in shares of an instrument by `after`, and returns those that changed.
    /// Limits without an instrument stay unchanged, because they apply to other shares too.
    pub(super) fn split_limits(
        &mut self,
        id: InstrumentId,
        after: impl Fn(u64) -> u64,
    ) -> Vec<(Subject, RiskKey, u64)> {
        let by_shares = [RiskKey::OrderQuantity, RiskKey::SharesPerDay];
        let all = self.limits.all();
        let all = all.filter(|(subject, key, _)| {
            subject.scope.has_instrument() && subject.what == id.0 && by_shares.contains(key)
        });
        let changed = all.filter_map(|(subject, key, was)| {
            let value = after(was).min(limit_max(key));
            (value != was).then_some((subject, key, value))
        });
        let changed: Vec<_> = changed.collect();
        for &(subject, key, value) in &changed {
            self.limits.set(subject, key, value).expect("the subject has a limit already");
        }
        changed
    }

    /// Determines how many messages a port may send in a second.
    pub(super) fn resolve_rates(&mut self, id: PortId) {
        let port = self.ports.get_mut(id.0).expect("ports are dense");
        let sets = self.limits.find([
            Subject::new(RiskScope::Venue, 0, 0),
            Subject::new(RiskScope::Firm, port.firm.0.into(), 0),
            Subject::new(RiskScope::Port, id.0, 0),
        ]);
        let rate = |key| short(tightest(key, &sets));
        let defined = if port.message_rate_max == 0 { u32::MAX } else { port.message_rate_max };
        port.messages_max = rate(RiskKey::MessageRate).min(defined);
        port.symbol_messages_max = rate(RiskKey::SymbolMessageRate);
        port.find_room();
    }

    /// The highest of the message rates that limit order entry: of ports, of ports for each symbol,
    /// and of symbols. `None` if there is no limit.
    #[must_use]
    pub fn message_rate_max(&self) -> Option<u32> {
        let ports = self.ports.rows().iter().filter(|port| port.kind == PortKind::OrderEntry);
        let rates = ports.flat_map(|port| [port.messages_max, port.symbol_messages_max]);
        let of_symbols = self.instruments.rows().iter().map(|row| row.symbol_messages_max);
        rates.chain(of_symbols).filter(|&rate| rate != u32::MAX).max()
    }

    pub(super) fn subject(
        &self,
        scope: RiskScope,
        key: RiskKey,
        limit: &RiskLimit,
    ) -> Result<Subject, Refusal> {
        use RiskScope as S;
        let &RiskLimit { symbol, account, firm, currency, port, .. } = limit;
        let has_firm = matches!(scope, S::Firm | S::FirmSymbol);
        let has_account = matches!(scope, S::Account | S::AccountSymbol);
        let has_symbol = scope.has_instrument();
        let has_currency = is_amount(key) && !has_symbol;
        require(has_firm || is_blank(&firm.0))?;
        require(has_account || account.is_none())?;
        require(has_symbol || is_blank(&symbol.0))?;
        require(has_currency || is_blank(&currency.0))?;
        require(scope == S::Port || is_blank(&port.0))?;
        let who = match scope {
            S::Venue | S::Symbol => 0,
            S::Firm | S::FirmSymbol => self.firm(firm).ok_or(Refusal::Unknown)?.0.into(),
            S::Account | S::AccountSymbol => self.account(account).ok_or(Refusal::Unknown)?,
            S::Port => self.ports.find(name_key(&port.upper().0)).ok_or(Refusal::Unknown)?,
        };
        let what = if has_symbol {
            self.instrument(symbol).ok_or(Refusal::Unknown)?.0
        } else if has_currency {
            self.currency(currency).ok_or(Refusal::Unknown)?.0
        } else {
            0
        };
        Ok(Subject { scope, who, what })
    }

    /// The names of a subject, as in the command that sets the limit. Unused names are blank.
    pub(crate) fn name_subject(&self, subject: Subject, key: RiskKey) -> RiskNames {
        use RiskScope as S;
        let Subject { scope, who, what } = subject;
        let mut names = RiskNames::default();
        match scope {
            S::Venue | S::Symbol => {}
            S::Firm | S::FirmSymbol => names.firm = self.firms.get(who).expect("it exists").code,
            S::Account | S::AccountSymbol => {
                names.account = self.accounts.get(who).expect("it exists").id;
            }
            S::Port => names.port = self.ports.get(who).expect("it exists").name,
        }
        if scope.has_instrument() {
            let instrument = self.instruments.get(what.into()).expect("it exists");
            names.symbol = instrument.symbol;
            names.instrument = instrument.id;
        } else if is_amount(key) {
            names.currency = self.currencies.get(what.into()).expect("it exists").code;
        }
        names
    }
}

/// The names that identify a subject.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RiskNames {
    pub(crate) firm: FirmCode,
    pub(crate) account: AccountId,
    pub(crate) symbol: Symbol,
    pub(crate) instrument: InstrumentId,
    pub(crate) currency: CurrencyCode,
    pub(crate) port: PortName,
}

/// Whether values of this key are amounts of cash.
const fn is_amount(key: RiskKey) -> bool {
    matches!(key, RiskKey::OrderNotional | RiskKey::GrossExposure | RiskKey::NetExposure)
}

/// Whether limits of this key can be set for this scope.
#[must_use]
pub const fn scope_takes(scope: RiskScope, key: RiskKey) -> bool {
    use RiskKey as K;
    use RiskScope as S;
    match key {
        K::OrderQuantity | K::OrderNotional | K::Collar | K::SharesPerDay | K::NoMarketOrders => {
            !matches!(scope, S::Port)
        }
        K::OpenOrders | K::GrossExposure | K::NetExposure | K::DuplicateWindow => {
            matches!(scope, S::Venue | S::Firm | S::Account)
        }
        K::MessageRate => matches!(scope, S::Venue | S::Firm | S::Port),
        K::SymbolMessageRate => matches!(scope, S::Venue | S::Firm | S::Port | S::Symbol),
        K::Restricted => scope.has_instrument(),
    }
}

/// The largest allowed value of a key.
#[must_use]
pub const fn limit_max(key: RiskKey) -> u64 {
    use RiskKey as K;
    match key {
        K::OrderQuantity => Quantity::MAX.0 as u64,
        K::OrderNotional | K::SharesPerDay | K::GrossExposure | K::NetExposure => i64::MAX as u64,
        K::Collar => 10_000,
        K::OpenOrders | K::MessageRate | K::SymbolMessageRate => u32::MAX as u64,
        K::DuplicateWindow => WINDOW_MS_MAX,
        K::Restricted | K::NoMarketOrders => 1,
    }
}

fn is_blank(bytes: &[u8]) -> bool {
    bytes.iter().all(|&byte| byte == 0) || bytes.iter().all(|&byte| byte == b' ')
}

fn require(rule: bool) -> Result<(), Refusal> {
    if rule { Ok(()) } else { Err(Refusal::Invalid) }
}
