//! Corporate actions: which may wait, and what they do to balances and prices on their date.

use std::collections::BTreeMap;

use rialto_protocol::types::command::{CorporateAction, IssueDefine};
use rialto_protocol::types::{
    AccountId, ActionKind, ActionTerms, Date, HaltCause, InstrumentId, Isin, Price, Refusal,
    SnapshotError, SnapshotReader, Ticks, consistent,
};
use serde::{Deserialize, Serialize};

use crate::order_manager::changes::require;
use crate::order_manager::table::{is_name, name_key};
use crate::order_manager::{Asset, Effects, Instrument, OrderManager};

/// The waiting actions of one instrument.
const WAITING_MAX: usize = 32;
/// ITCH's reason code for a halt by a corporate action.
const FAILED: [u8; 4] = *b"M1  ";

/// By instrument, date and kind.
pub(in crate::order_manager) type Actions = BTreeMap<(InstrumentId, u32, u8), ActionTerms>;

/// See [`IssueDefine`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Issue {
    pub(crate) shares: u64,
    pub(crate) account: AccountId,
    pub(crate) isin: Isin,
}

impl Issue {
    pub(crate) const NONE: Self = Self { shares: 0, account: AccountId::NONE, isin: Isin::BLANK };

    pub(in crate::order_manager) fn covers(self, supply: i64) -> bool {
        self.shares == 0 || i128::from(supply) <= self.shares.into()
    }
}

/// Only a last dividend may fall on the date of a delisting, and nothing after it.
fn excludes(one: &ActionTerms, other: &ActionTerms) -> bool {
    let last = one.date + u32::from(other.kind() == Some(ActionKind::Dividend));
    (one.date, one.action) == (other.date, other.action)
        || one.kind() == Some(ActionKind::Delisting) && other.date >= last
}

impl OrderManager {
    /// The waiting corporate actions, each instrument's in the order in which they are carried out.
    pub fn actions(&self) -> impl Iterator<Item = (InstrumentId, ActionTerms)> {
        self.actions.iter().map(|(key, terms)| (key.0, *terms))
    }

    /// The waiting actions by date, and whether each could be carried out with the present prices
    /// and balances, after those before it have been paid.
    #[must_use]
    pub fn forecast(&self) -> Vec<(InstrumentId, ActionTerms, Result<(), Refusal>)> {
        let mut paid = BTreeMap::new();
        let mut ratios = BTreeMap::new();
        let mut check = |id: InstrumentId, terms: &ActionTerms| {
            let row = self.instruments.get(id.0.into()).ok_or(Refusal::Unknown)?;
            let price = self.price_after(row, terms)?;
            // Earlier splits multiply the shares that get a dividend.
            let (new, old) = ratios.entry(id).or_insert((1_u64, 1_u64));
            let terms =
                ActionTerms { amount: terms.amount.saturating_mul(*new).div_ceil(*old), ..*terms };
            *new = new.saturating_mul(terms.new_shares.max(1).into());
            *old = old.saturating_mul(terms.old_shares.max(1).into());
            let Some(issuer) = self.account(row.controls.issue.account) else { return Ok(()) };
            let cash = Asset::Cash(row.currency);
            let payments = self.payments(row, &terms, price)?;
            let sum = paid.entry((issuer, cash)).or_insert(0);
            let after =
                *sum - payments.iter().find(|it| it.0 == issuer).map_or(0, |it| i128::from(it.1));
            if after > self.wallet.copy(issuer, cash).total.max(0).into() {
                return Err(Refusal::Balance);
            }
            *sum = after;
            Ok(())
        };
        let mut actions: Vec<_> = self.actions().collect();
        actions.sort_by_key(|(_, terms)| terms.date);
        actions.into_iter().map(|(id, terms)| (id, terms, check(id, &terms))).collect()
    }

    /// The fractions that a split would drop unpaid, at the present positions and price and after
    /// the splits that wait before it. For each holder who loses one: its size in parts of
    /// `old_shares`, and its value in cash units. Empty if an issuer's account pays for them.
    #[must_use]
    pub fn unpaid_fractions(&self, row: &Instrument, split: &ActionTerms) -> Vec<(u64, u64)> {
        let is_split = |it: &ActionTerms| {
            it.kind() == Some(ActionKind::Split) && it.new_shares != 0 && it.old_shares != 0
        };
        if !is_split(split) || !row.controls.issue.account.is_none() {
            return Vec::new();
        }
        let earlier = self.actions.range((row.id, 0, 0)..(row.id, split.date, 0)).map(|it| it.1);
        let ratio = |it: &ActionTerms| [it.new_shares, it.old_shares].map(i128::from);
        let price = i128::from(row.trading.last_price.0) * i128::from(row.scale);
        let loss = |mut shares: i128| {
            let mut price = price;
            for [new, old] in earlier.clone().filter(|it| is_split(it)).map(ratio) {
                (shares, price) =
                    (shares.saturating_mul(new) / old, price.saturating_mul(old) / new);
            }
            let [new, old] = ratio(split);
            // A short position gains by the rounding.
            let parts = u64::try_from(shares % old * new % old).ok().filter(|parts| *parts > 0)?;
            Some((
                parts,
                u64::try_from(price.saturating_mul(parts.into()) / new).unwrap_or(u64::MAX),
            ))
        };
        let holders = self.wallet.balances().iter().filter(|it| it.asset == Asset::Shares(row.id));
        holders.filter_map(|it| loss(it.total.into())).collect()
    }

    pub(crate) fn define_issue(&mut self, define: &IssueDefine) -> Result<InstrumentId, Refusal> {
        let issue = Issue { shares: define.shares, account: define.account, isin: define.isin };
        require(issue.isin == Isin::BLANK || issue.isin.check().is_ok())?;
        let id = self.instrument(define.symbol).ok_or(Refusal::Unknown)?;
        if !issue.account.is_none() {
            self.account(issue.account).ok_or(Refusal::Unknown)?;
        }
        require(issue.covers(self.wallet.supply(Asset::Shares(id))))?;
        self.instruments.get_mut(id.0.into()).expect("found").controls.issue = issue;
        Ok(id)
    }

    /// Adds or revokes an action, and returns it. `last_date` is that of the latest trading day.
    pub(crate) fn announce(
        &mut self,
        &CorporateAction { symbol, terms, is_late, revokes, .. }: &CorporateAction,
        last_date: u32,
    ) -> Result<(InstrumentId, ActionTerms), Refusal> {
        require(is_late <= 1 && revokes <= 1 && Date::from_number(terms.date).is_some())?;
        let id = self.instrument(symbol).ok_or(Refusal::Unknown)?;
        let key = (id, terms.date, terms.action);
        if revokes == 1 {
            return Ok((id, self.actions.remove(&key).ok_or(Refusal::Unknown)?));
        }
        if terms.date <= last_date && is_late == 0 {
            return Err(Refusal::Day);
        }
        self.price_after(self.instruments.get(id.0.into()).expect("found"), &terms)?;
        let own = || self.actions.range((id, 0, 0)..(id, u32::MAX, 0)).map(|(_, other)| other);
        let is_promised = terms.kind() == Some(ActionKind::NewSymbol)
            && self.actions.values().any(|other| other.new_symbol == terms.new_symbol);
        if is_promised || own().any(|other| excludes(other, &terms) || excludes(&terms, other)) {
            return Err(Refusal::Exists);
        }
        if own().count() >= WAITING_MAX {
            return Err(Refusal::Capacity);
        }
        self.actions.insert(key, terms);
        Ok((id, terms))
    }

    /// Carries out a waiting action between two days. One that fails halts its instrument, and
    /// keeps waiting.
    pub(crate) fn take_action(
        &mut self,
        id: InstrumentId,
        terms: &ActionTerms,
    ) -> Result<Effects, Refusal> {
        let effects = self.act(id, terms).inspect_err(|_| {
            let row = self.instruments.get_mut(id.0.into()).expect("it has actions");
            row.controls.halts[HaltCause::Instrument as usize].get_or_insert(FAILED);
        })?;
        self.actions.remove(&(id, terms.date, terms.action));
        Ok(effects)
    }

    fn act(&mut self, id: InstrumentId, terms: &ActionTerms) -> Result<Effects, Refusal> {
        let row = *self.instruments.get(id.0.into()).expect("it has actions");
        let price = self.price_after(&row, terms)?;
        // Opened first, so that the payments know how much room is left.
        let takes_fractions =
            terms.kind() == Some(ActionKind::Split) && self.rules.actions_conserve();
        let issuer = self.account(row.controls.issue.account).filter(|_| takes_fractions);
        let remainder = issuer
            .map(|it| self.wallet.open(it, Asset::Shares(id)).ok_or(Refusal::Capacity))
            .transpose()?;
        let payments = self.payments(&row, terms, price)?;
        let mut effects = Effects::default();
        let changed = self.instruments.get_mut(id.0.into()).expect("as above");
        match terms.kind() {
            Some(ActionKind::Dividend) => changed.rebase(price, self.rules),
            Some(ActionKind::NewSymbol) => {
                changed.symbol = terms.new_symbol;
                self.instruments.rename(id.0.into(), name_key(&terms.new_symbol.0)).expect("free");
            }
            Some(ActionKind::Split) => {
                effects =
                    self.split(&CorporateAction::new(row.symbol, *terms).split(), remainder)?.1;
            }
            _ => changed.retired = true,
        }
        effects.balances.extend(self.wallet.pay(Asset::Cash(row.currency), &payments));
        Ok(effects)
    }

    /// Checks the terms of an action, and returns the reference price after it; 0 = none.
    fn price_after(&self, row: &Instrument, terms: &ActionTerms) -> Result<Price, Refusal> {
        let last = row.trading.last_price;
        match terms.kind() {
            _ if row.retired => Err(Refusal::Phase),
            // Its amount is for the shares before that split.
            Some(ActionKind::Dividend) if terms.date <= row.last_split => Err(Refusal::Exists),
            Some(ActionKind::Dividend) => {
                self.account(row.controls.issue.account).ok_or(Refusal::Unknown)?;
                let is_fixed = row.rules.has_day_prices() && !row.rules.follows_close;
                let before = if is_fixed { row.reference_price } else { last };
                let fall = terms.amount.div_ceil(row.scale.unsigned_abs());
                let after = Price(before.0.saturating_sub(fall));
                require(fall > 0 && after >= row.ticks().first())?;
                Ok(row.ticks().nearest(after))
            }
            Some(ActionKind::Split) => {
                let after =
                    row.terms_after(&CorporateAction::new(row.symbol, *terms).split(), self.rules)?;
                let ticks = Ticks::new(after.tick_size, &row.tick_table);
                let exact =
                    Price(last.0 * u64::from(terms.old_shares) / u64::from(terms.new_shares));
                require(match (terms.reference_price, last) {
                    (Price(0), Price(0)) => true,
                    (Price(0), _) => (ticks.first()..=Price::MAX).contains(&exact),
                    (given, _) => ticks.allows(given),
                })?;
                if terms.leaves_fractions() && self.rules.fractions_need_a_payer() {
                    self.account(row.controls.issue.account).ok_or(Refusal::Unknown)?;
                }
                Ok(after.reference_price)
            }
            Some(ActionKind::NewSymbol) => {
                require(is_name(&terms.new_symbol.0))?;
                self.instrument(terms.new_symbol).map_or(Ok(last), |_| Err(Refusal::Exists))
            }
            Some(ActionKind::Delisting) => Ok(last),
            _ => Err(Refusal::Invalid),
        }
    }

    /// The cash that each account gets, the issuer's too. Short positions pay.
    fn payments(
        &self,
        row: &Instrument,
        terms: &ActionTerms,
        price: Price,
    ) -> Result<Vec<(u32, i64)>, Refusal> {
        let Some(issuer) = self.account(row.controls.issue.account) else { return Ok(Vec::new()) };
        let [new, old] = [terms.new_shares, terms.old_shares].map(i128::from);
        let value = i128::from(price.0) * i128::from(row.scale);
        let due = |shares: i128| match terms.kind() {
            Some(ActionKind::Dividend) => shares * i128::from(terms.amount),
            Some(ActionKind::Split) => shares * new % old * value / old,
            _ => 0,
        };
        let holders = self.wallet.balances().iter().filter(|it| it.asset == Asset::Shares(row.id));
        let dues = holders.map(|it| (it.account, due(it.total.into())));
        self.wallet.check_payments(Asset::Cash(row.currency), issuer, dues)
    }

    pub(in crate::order_manager) fn read_actions(
        &mut self,
        input: &mut SnapshotReader<'_>,
    ) -> Result<(), SnapshotError> {
        for (id, terms) in input.take::<Vec<(InstrumentId, ActionTerms)>>()? {
            let key = (id, terms.date, terms.action);
            let is_sound = self.instruments.get(id.0.into()).is_some()
                && Date::from_number(terms.date).is_some()
                && self.actions.last_key_value().is_none_or(|(last, _)| *last < key);
            consistent(is_sound, "an invalid corporate action")?;
            self.actions.insert(key, terms);
        }
        Ok(())
    }
}
