//! Checks the instruments of the market file.

use std::fmt;

use rialto_engine::order_manager::RATIO_MAX;
use rialto_engine::order_manager::{Asset, OrderManager};
use rialto_protocol::types::command::{CommandHeader, InstrumentDefine};
use rialto_protocol::types::{AssetKind, Date, Isin, Nanos, Price, Quantity, Symbol, Ticks};
use zerocopy::FromZeros as _;

use super::listing::{self, Listing};
use super::table::InstrumentTable;
use super::{Defined, Keys, Market, calendar, quoted};
use crate::decimal;
use crate::error::{ConfigError, Source};

impl Market {
    pub(super) fn instrument(
        &self,
        keys: &Keys,
        table: &InstrumentTable,
    ) -> Result<(InstrumentDefine, Listing), ConfigError> {
        let symbol = symbol(keys, "symbol", &table.symbol)?;
        let unique = !self.places.contains_key(&symbol);
        keys.rule(unique, "symbol", quoted(&table.symbol), "is defined twice")?;

        let (display_symbol, long_name) = listing::short_and_long_name(keys, table)?;

        let currency = self.known_currency(keys, "currency", &table.currency)?;
        let decimals = table.price_decimals;
        let rule = format_args!(
            "must be at most the {} cash_decimals of {}, or values would be rounded",
            currency.cash_decimals, table.currency
        );
        keys.rule(decimals <= currency.cash_decimals, "price_decimals", decimals, rule)?;
        let (tick_size, ticks) = self.ticks(keys, table)?;
        let reference_price = keys.price("reference_price", &table.reference_price, decimals)?;
        let tick = Ticks::new(tick_size, &ticks.unwrap_or_default()).at(Price(reference_price));
        let rule = match &table.tick_size {
            Some(size) => format!("must be a multiple of tick_size = {size:?}"),
            None => format!(
                "must be a multiple of {}, the tick at this price",
                decimal::trimmed(tick.into(), decimals, 0)
            ),
        };
        let on_tick = reference_price.is_multiple_of(tick);
        keys.rule(on_tick, "reference_price", quoted(&table.reference_price), rule)?;
        let lots = 1..=Quantity::MAX.0;
        let rule = format_args!("must be in {lots:?}");
        keys.rule(lots.contains(&table.lot_size), "lot_size", table.lot_size, rule)?;
        let define = InstrumentDefine {
            header: CommandHeader::internal::<InstrumentDefine>(Nanos::ZERO),
            symbol,
            display_symbol,
            currency: currency.code,
            lot_size: table.lot_size,
            tick_size,
            reference_price: Price(reference_price),
            price_decimals: decimals,
            market_category: keys.letter("market_category", table.market_category)?,
            product: keys.letter("product", table.product)?,
            short_allowed: u8::from(table.short_allowed),
            ..InstrumentDefine::new_zeroed()
        }
        .cutting_limit_width(table.cut_limit_width);
        Ok((define.with_rules(listing::rules(keys, table)?), Listing { ticks, long_name }))
    }

    /// The instrument with this symbol.
    pub(super) fn find(&self, symbol: Symbol) -> Option<&InstrumentDefine> {
        self.places.get(&symbol).map(|&place| &self.instruments[place])
    }

    pub(super) fn add_instrument(&mut self, instrument: InstrumentDefine) {
        self.places.insert(instrument.symbol, self.instruments.len());
        self.instruments.push(instrument);
    }
}

/// The former symbol, the splits, the issue and the retirement of an instrument.
#[derive(Clone, Debug, Default)]
pub(super) struct Life {
    /// The instrument's former symbol.
    pub(super) renamed_from: Option<Symbol>,
    pub(super) retired: bool,
    /// Splits in the order of their dates.
    pub(super) splits: Vec<SplitOf>,
    /// The date of a past split whose ratio the file does not have.
    pub(super) past_split: Option<Date>,
    pub(super) issue: Issue,
}

/// The issuer's account, the issued shares and the ISIN; 0 or blank = none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Issue {
    pub(super) account: u32,
    pub(super) shares: u64,
    pub(super) isin: Isin,
}

impl fmt::Display for Issue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let keys = [
            (self.isin != Isin::BLANK).then(|| format!("isin {}", self.isin)),
            (self.account != 0).then(|| format!("issuer_account {}", self.account)),
            (self.shares != 0).then(|| format!("issued_shares {}", self.shares)),
        ];
        let keys = keys.into_iter().flatten().reduce(|all, key| format!("{all}, {key}"));
        f.write_str(keys.as_deref().unwrap_or("none"))
    }
}

/// A split: before the trading day of `date`, every `old` shares become `new` shares.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SplitOf {
    pub(super) date: Date,
    pub(super) new: u32,
    pub(super) old: u32,
}

impl fmt::Display for SplitOf {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{} of {}", self.new, self.old, self.date)
    }
}

impl Life {
    /// Date of the last split as YYYYMMDD; 0 = there was none.
    pub(super) fn last_split(&self) -> u32 {
        self.splits.last().map(|split| split.date).max(self.past_split).map_or(0, Date::number)
    }
}

impl Market {
    pub(super) fn life(&self, keys: &Keys, table: &InstrumentTable) -> Result<Life, ConfigError> {
        let renamed_from = match &table.renamed_from {
            None => None,
            Some(text) => {
                let former = symbol(keys, "renamed_from", text)?;
                let unused = *text != table.symbol
                    && self.lives.iter().all(|life| life.renamed_from != Some(former));
                let rule = "must be neither this instrument's symbol nor the former symbol of \
                            another instrument";
                keys.rule(unused, "renamed_from", quoted(text), rule)?;
                Some(former)
            }
        };
        let mut splits = Vec::new();
        for (date, ratio) in &table.splits {
            let key = format!("splits.{date}");
            let rule = "must be written as 2026-12-01 = \"2:1\": two new shares for each old one, \
                        from that trading day on";
            let of = ratio.split_once(':').and_then(|(new, old)| {
                Some(SplitOf {
                    date: date.parse().ok()?,
                    new: new.trim().parse().ok()?,
                    old: old.trim().parse().ok()?,
                })
            });
            let of = of.filter(|&SplitOf { new, old, .. }| {
                (1..=RATIO_MAX).contains(&new) && (1..=RATIO_MAX).contains(&old) && new != old
            });
            splits.push(of.ok_or_else(|| keys.broken(&key, quoted(ratio), rule))?);
        }
        splits.sort_by_key(|split| split.date.number());
        let past_split = table.last_split.as_ref().map(|date| {
            calendar::text(date).parse().map_err(|rule| keys.broken("last_split", date, rule))
        });
        let isin = table.isin.as_ref().map_or(Ok(Isin::BLANK), |text| {
            let isin = Isin::new(text).unwrap_or_default();
            isin.check().map_err(|rule| keys.broken("isin", quoted(text), rule))
        })?;
        let issue = Issue { account: table.issuer_account, shares: table.issued_shares, isin };
        let past_split = past_split.transpose()?;
        Ok(Life { renamed_from, retired: table.retired, splits, past_split, issue })
    }

    /// Checks the instruments' issues against the accounts and their opening balances.
    pub(super) fn check_issues(&self, source: &Source<'_>) -> Result<(), ConfigError> {
        let mut opened = vec![0_u64; self.instruments.len()];
        for transfer in self.transfers.iter().filter(|it| it.asset_kind == AssetKind::Shares.byte())
        {
            let sum = &mut opened[self.places[&transfer.asset]];
            *sum = sum.saturating_add(transfer.amount.unsigned_abs());
        }
        let mut listed = std::collections::BTreeSet::new();
        for (index, (life, opened)) in self.lives.iter().zip(opened).enumerate() {
            let (keys, Issue { account, shares, isin }) =
                (Keys::new(source, "instrument", index), life.issue);
            let is_known = account == 0 || self.numbers.contains(&account);
            keys.rule(is_known, "issuer_account", account, "no account has this number")?;
            let fits = shares == 0 || opened <= shares || life.last_split() != 0;
            let rule = format_args!("is less than the {opened} shares of the opening balances");
            keys.rule(fits, "issued_shares", shares, rule)?;
            let is_own = isin == Isin::BLANK
                || life.retired
                || listed.insert((isin, self.instruments[index].currency));
            keys.rule(is_own, "isin", isin, "another instrument in this currency has it")?;
        }
        Ok(())
    }

    /// Whether an instrument of `defined` gets another number of issued shares.
    #[must_use]
    pub fn caps_shares(&self, defined: &Defined) -> bool {
        self.instruments.iter().zip(&self.lives).any(|(wanted, life)| {
            defined.instrument(wanted.symbol).is_some_and(|there| {
                life.issue.shares
                    != defined.issues.get(&there.header.instrument).map_or(0, |it| it.shares)
            })
        })
    }

    /// Checks the issued shares against those that the accounts hold.
    pub fn check_supply(&self, manager: &OrderManager) -> Result<(), ConfigError> {
        let source = Source::new(&self.path);
        for row in manager.instruments.rows() {
            let Some(&index) = self.places.get(&row.symbol) else { continue };
            let shares = self.lives[index].issue.shares;
            let held = manager.wallet.supply(Asset::Shares(row.id));
            let fits = shares == 0 || i128::from(held) <= shares.into();
            let rule = format_args!("is less than the {held} shares that the accounts hold");
            Keys::new(&source, "instrument", index).rule(fits, "issued_shares", shares, rule)?;
        }
        Ok(())
    }

    /// Checks the dates of the splits that `defined` lacks. One for a date that has been traded
    /// must be marked as `late`.
    pub fn check_dates(
        &self,
        defined: &Defined,
        now: Nanos,
        late: bool,
    ) -> Result<(), ConfigError> {
        let source = Source::new(&self.path);
        let today = self.zone.date_of(now);
        for (index, (wanted, life)) in self.instruments.iter().zip(&self.lives).enumerate() {
            let there = defined
                .instrument(wanted.symbol)
                .or_else(|| defined.instrument(life.renamed_from?));
            for split in &life.splits {
                let date = split.date.number();
                let fault = match there {
                    None => (split.date > today).then_some(
                        "a new instrument has no waiting split: list it at today's price, then \
                         add the split",
                    ),
                    Some(there) if date <= there.last_split() => None,
                    Some(there) if defined.splits(there).any(|it| it.date == date) => None,
                    Some(_) => defined.check_date(split.date, now, late).err(),
                };
                if let Some(rule) = fault {
                    return Err(
                        Keys::new(&source, "instrument", index).broken("splits", split, rule)
                    );
                }
            }
        }
        Ok(())
    }
}

/// Characters allowed after the first one of a symbol, besides letters and digits. Exchanges mark
/// classes, warrants, rights, units and the like by `BRK.B`, `BRK A`, `ABC+`, `ABC^`, `ABC=`,
/// `ABC#` and others, and some names have an ampersand.
const SYMBOL_MARKS: &[u8] = b".-+^=#$*!~%/&@";

/// Parses the symbol at `key`.
fn symbol(keys: &Keys, key: &str, text: &str) -> Result<Symbol, ConfigError> {
    parse_symbol(text).map_err(|rule| keys.broken(key, quoted(text), rule))
}

/// Parses a symbol that a market file may have.
///
/// # Errors
/// The rule for symbols, in words that follow the value.
pub fn parse_symbol(text: &str) -> Result<Symbol, String> {
    let is_plain = |byte: u8| byte.is_ascii_uppercase() || byte.is_ascii_digit();
    let words = text.split(' ').all(|word| !word.is_empty());
    let begins = text.bytes().next().is_some_and(is_plain);
    let marked = |byte| is_plain(byte) || byte == b' ' || SYMBOL_MARKS.contains(&byte);
    let is_valid = words && begins && text.bytes().all(marked);
    let symbol = Symbol::new(text).filter(|_| is_valid);
    symbol.ok_or_else(|| {
        let marks = str::from_utf8(SYMBOL_MARKS).expect("ASCII");
        format!(
            "must be 1 to 8 capital letters, digits, single spaces or {marks}, with a letter or \
             digit first"
        )
    })
}
