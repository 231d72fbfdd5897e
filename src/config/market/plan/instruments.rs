//! Plans the changes of instruments: terms, listing rules, names, symbols, splits and retirements.

use rialto_protocol::types::command::{
    CommandHeader, CorporateAction, InstrumentDefine, InstrumentName, InstrumentUpdate,
    IssueDefine, TickTableDefine,
};
use rialto_protocol::types::event::InstrumentDefined;
use rialto_protocol::types::{
    AccountId, ActionKind, ActionTerms, Date, ListingRules, Nanos, Price, Symbol, pad_name,
};
use zerocopy::FromZeros as _;

use super::{Planner, name};
use crate::decimal;
use crate::market::instrument::{Issue, Life, SplitOf};
use crate::market::listing::{Listing, describe_ticks};
use crate::market::{Defined, Market, quoted};

/// The definition of the instrument that the file calls `symbol`: under this symbol, or under its
/// former one.
pub(super) fn of<'a>(
    market: &Market,
    symbol: Symbol,
    defined: &'a Defined,
) -> Option<&'a InstrumentDefined> {
    let place = *market.places.get(&symbol)?;
    let former = || market.lives[place].renamed_from;
    defined.instruments.get(&symbol).or_else(|| defined.instruments.get(&former()?))
}

/// The definitions with the limits and fees of renamed instruments under their new symbols; `None`
/// if no instrument is renamed.
pub(super) fn renamed(market: &Market, defined: &Defined) -> Option<Defined> {
    let mut renamed: Option<Defined> = None;
    for instrument in &market.instruments {
        let there = of(market, instrument.symbol, defined);
        let former = there.map(|there| there.symbol).filter(|name| *name != instrument.symbol);
        if let Some(former) = former {
            let defined = renamed.get_or_insert_with(|| defined.clone());
            defined.rename_rules(former, instrument.symbol);
        }
    }
    renamed
}

impl Planner<'_> {
    pub(super) fn instruments(&mut self, market: &Market, defined: &Defined) {
        for (index, (wanted, life)) in market.instruments.iter().zip(&market.lives).enumerate() {
            let listing = &market.listings[index];
            let wanted = &self.with_tick_table(index, wanted, listing);
            let Some(there) = of(market, wanted.symbol, defined) else {
                let ticks =
                    Self::ticks(wanted.rules().unwrap_or_default(), wanted.tick_size, wanted);
                let symbol = wanted.symbol;
                let currency = wanted.currency;
                let text = format!("+ instrument {symbol} in {currency}, ticks of {ticks}");
                self.add(text, wanted);
                self.long_name(symbol, None, listing);
                if life.retired {
                    let update = update(symbol, wanted, life);
                    self.add_waiting(
                        format!("~ instrument {symbol}: retired"),
                        &update,
                        defined.day_is_open,
                    );
                }
                continue;
            };
            let fixed = self.differences.len();
            let mut keys = self.keys("instrument", index);
            keys.same(
                "currency",
                &quoted(&wanted.currency.text()),
                &quoted(&there.currency.text()),
            );
            keys.same("price_decimals", &wanted.price_decimals, &there.price_decimals);
            if self.differences.len() > fixed || !self.splits(index, wanted, life, there, defined) {
                continue;
            }
            let was = defined.long_names.get(&there.header.instrument);
            self.long_name(there.symbol, was, listing);
            self.update_instrument(wanted, life, there, defined);
        }
    }

    /// The definition with the number of its tick table. The log knows tables only by their steps,
    /// so a table that it lacks is added, and a changed table is a new one.
    fn with_tick_table(
        &mut self,
        index: usize,
        wanted: &InstrumentDefine,
        listing: &Listing,
    ) -> InstrumentDefine {
        let Some(steps) = listing.ticks else { return *wanted };
        let known = self.tick_tables.iter().find(|(_, other)| **other == steps);
        let tick_table = if let Some((&table, _)) = known {
            table
        } else if let Ok(table) = u8::try_from(self.tick_tables.len() + 1) {
            self.tick_tables.insert(table, steps);
            let header = CommandHeader::internal::<TickTableDefine>(Nanos::ZERO);
            let command = TickTableDefine { header, steps, table, ..TickTableDefine::new_zeroed() };
            let text = describe_ticks(&steps, wanted.price_decimals);
            self.add(format!("+ tick table {table}: {text}"), &command);
            table
        } else {
            let key = format!("instrument[{index}].tick_table");
            let rule = "an exchange has room for 255 different tick tables";
            self.differences.push(self.source.broken(key, "(a new one)", rule));
            0
        };
        wanted.with_rules(ListingRules { tick_table, ..wanted.rules().unwrap_or_default() })
    }

    /// Ticks in words, with the decimals of `wanted`.
    fn ticks(rules: ListingRules, tick_size: u64, wanted: &InstrumentDefine) -> String {
        match rules.tick_table {
            0 => decimal::show(tick_size, wanted.price_decimals),
            table => format!("table {table}"),
        }
    }

    fn long_name(&mut self, symbol: Symbol, was: Option<&String>, listing: &Listing) {
        if was == listing.long_name.as_ref() {
            return;
        }
        let will_be = listing.long_name.as_deref().unwrap_or_default();
        let header = CommandHeader::internal::<InstrumentName>(Nanos::ZERO);
        let name = pad_name(will_be).expect("the market file was checked");
        let command = InstrumentName { header, symbol, name, ..InstrumentName::new_zeroed() };
        let was = quoted(was.map_or("", String::as_str));
        self.add(format!("~ long name of {symbol}: {was} -> {}", quoted(will_be)), &command);
    }

    /// Plans the splits that the log lacks. Returns `false` after an error: the file may have been
    /// written before a split.
    fn splits(
        &mut self,
        index: usize,
        wanted: &InstrumentDefine,
        life: &Life,
        there: &InstrumentDefined,
        defined: &Defined,
    ) -> bool {
        let done = there.last_split();
        let price = |units: Price| decimal::show(units.0, wanted.price_decimals);
        if life.last_split() < done {
            let key = format!("instrument[{index}].splits");
            let rule = format!(
                "the log has a split of {done} that the file lacks: add it, and give the prices, \
                 ticks and lots that apply after it"
            );
            let value = life.splits.last().map_or("(none)".to_owned(), ToString::to_string);
            self.differences.push(self.source.broken(key, value, rule));
            return false;
        }
        let news: Vec<&SplitOf> =
            life.splits.iter().filter(|split| split.date.number() > done).collect();
        let symbol = there.symbol;
        let after = defined.after_splits(there);
        let has_table = there.rules().tick_table != 0;
        // Today's price would be stale on the ex-date, so the engine divides the close of its eve.
        let follows = there.rules().follows_close && defined.rules().has_corporate_actions();
        let has_price = wanted.reference_price == after.reference_price
            || follows && after.reference_price == there.reference_price;
        let has_terms = has_price
            && wanted.lot_size == after.lot_size
            && (has_table || wanted.tick_size == after.tick_size);
        // The terms in the file are those after the last split.
        let is_last = |split: &SplitOf| news.last() == Some(&split);
        let is_same = |split: &SplitOf, terms: &ActionTerms| {
            (split.date.number(), split.new, split.old)
                == (terms.date, terms.new_shares, terms.old_shares)
                && (!is_last(split) || has_terms && defined.splits(there).last() == Some(*terms))
        };
        for terms in defined.splits(there).filter(|it| !news.iter().any(|split| is_same(split, it)))
        {
            let date = Date::from_number(terms.date).expect("the engine has checked it");
            let text = format!("- instrument {symbol}: the waiting split of {date}");
            self.add(text, &CorporateAction { revokes: 1, ..CorporateAction::new(symbol, terms) });
        }
        for split in
            news.iter().filter(|split| !defined.splits(there).any(|it| is_same(split, &it)))
        {
            let mut terms = ActionTerms::new(ActionKind::Split, split.date.number());
            (terms.new_shares, terms.old_shares) = (split.new, split.old);
            if terms.leaves_fractions() && !(defined.has_issuer(there) && life.issue.account != 0) {
                let rule = "can leave fractions of a share, for which no account pays: give the \
                            instrument an issuer_account and apply that first";
                let key = format!("instrument[{index}].splits");
                self.differences.push(self.source.broken(key, split, rule));
                return false;
            }
            if is_last(split) {
                if wanted.reference_price == there.reference_price && !follows {
                    let key = format!("instrument[{index}].reference_price");
                    let rule =
                        format!("is the price before the split {split}: give the price after it");
                    self.differences.push(self.source.broken(
                        key,
                        price(wanted.reference_price),
                        rule,
                    ));
                    return false;
                }
                terms.reference_price = if follows { Price(0) } else { wanted.reference_price };
                terms.lot_size = wanted.lot_size;
                // Must suit the table that the instrument has until the update after the split.
                terms.tick_size = if has_table { 0 } else { wanted.tick_size };
            }
            // `Market::check_dates` is where an operator says that it is late.
            let action = CorporateAction { is_late: 1, ..CorporateAction::new(symbol, terms) };
            let text = format!("~ instrument {symbol}: split {split}");
            if defined.rules().has_corporate_actions() {
                self.add(format!("{text}, when the first day from then on starts"), &action);
            } else {
                self.add_waiting(text, &action.split(), defined.day_is_open);
            }
        }
        true
    }

    /// After the accounts, which issues name.
    pub(super) fn issues(&mut self, market: &Market, defined: &Defined) {
        for (&InstrumentDefine { symbol, .. }, life) in market.instruments.iter().zip(&market.lives)
        {
            let there = of(market, symbol, defined)
                .and_then(|it| defined.issues.get(&it.header.instrument));
            let (was, Issue { account, shares, isin }) =
                (there.copied().unwrap_or_default(), life.issue);
            if was != life.issue {
                let text = format!("~ issue of {symbol}: {was} -> {}", life.issue);
                let header = CommandHeader::internal::<IssueDefine>(Nanos::ZERO);
                let account = AccountId(account);
                let command = IssueDefine { header, symbol, shares, account, isin, request: 0 };
                self.add_waiting(text, &command, self.waiting.contains(&symbol));
            }
        }
    }

    fn update_instrument(
        &mut self,
        wanted: &InstrumentDefine,
        life: &Life,
        there: &InstrumentDefined,
        defined: &Defined,
    ) {
        let is_split = life.splits.iter().any(|split| split.date.number() > there.last_split());
        let mut wanted = *wanted;
        if is_split && defined.rules().has_corporate_actions() {
            // The file's terms wait with the split.
            (wanted.reference_price, wanted.lot_size) = (there.reference_price, there.lot_size);
            if wanted.rules().unwrap_or_default().tick_table | there.rules().tick_table == 0 {
                wanted.tick_size = there.tick_size;
            }
        }
        let wanted = &wanted;
        let price = |units: u64| decimal::show(units, wanted.price_decimals);
        let letter = |byte| format!("{:?}", char::from(byte));
        let flag = |byte: u8| (byte == 1).to_string();
        let different = |terms: Vec<(&str, String, String)>| {
            let terms = terms.into_iter().filter(|(_, was, will_be)| was != will_be);
            terms.map(|(key, was, will_be)| format!("{key} {was} -> {will_be}")).collect::<Vec<_>>()
        };
        let mut at_once = different(vec![
            ("display_symbol", name(there.display_symbol), name(wanted.display_symbol)),
            ("product", letter(there.product), letter(wanted.product)),
            ("short_allowed", flag(there.short_allowed), flag(wanted.short_allowed)),
        ]);
        let mut fixed = vec![
            ("symbol", there.symbol.text(), wanted.symbol.text()),
            ("market_category", letter(there.market_category), letter(wanted.market_category)),
            (
                "cut_limit_width",
                there.cuts_limit_width().to_string(),
                wanted.cuts_limit_width().to_string(),
            ),
            ("retired", there.is_retired().to_string(), life.retired.to_string()),
        ];
        let was = there.rules();
        let will_be = wanted.rules().unwrap_or_default();
        fixed.extend(
            words(was)
                .into_iter()
                .zip(words(will_be))
                .map(|((key, was), (_, will_be))| (key, was, will_be)),
        );
        if !is_split || was.tick_table != 0 || will_be.tick_table != 0 {
            let ticks = [(was, there.tick_size), (will_be, wanted.tick_size)];
            let [was, will_be] = ticks.map(|(rules, size)| Self::ticks(rules, size, wanted));
            fixed.push(("tick_size", was, will_be));
        }
        if !is_split {
            let prices = (there.reference_price.0, wanted.reference_price.0);
            fixed.extend([
                ("lot_size", there.lot_size.to_string(), wanted.lot_size.to_string()),
                ("reference_price", price(prices.0), price(prices.1)),
            ]);
        }
        let mut fixed = different(fixed);
        let symbol = there.symbol;
        if defined.day_is_open && !at_once.is_empty() {
            // This update keeps the terms that apply until the day has ended.
            let now = InstrumentUpdate {
                new_symbol: symbol,
                tick_size: there.tick_size,
                reference_price: there.reference_price,
                lot_size: there.lot_size,
                market_category: there.market_category,
                retired: u8::from(there.is_retired()),
                ..update(symbol, wanted, life)
            }
            .with_rules(was)
            .cutting_limit_width(there.cuts_limit_width());
            self.add(format!("~ instrument {symbol}: {}", at_once.join(", ")), &now);
            at_once.clear();
        }
        fixed.append(&mut at_once);
        if fixed.is_empty() {
            return;
        }
        if defined.day_is_open && symbol != wanted.symbol {
            self.waiting.push(wanted.symbol);
        }
        let text = format!("~ instrument {symbol}: {}", fixed.join(", "));
        self.add_waiting(text, &update(symbol, wanted, life), defined.day_is_open);
    }
}

/// The listing rules besides the tick table, as keys and values of the file.
fn words(rules: ListingRules) -> [(&'static str, String); 4] {
    let reference = if rules.follows_close { "previous_close" } else { "fixed" };
    let round_lot =
        if rules.round_lot == 0 { "lot_size".to_owned() } else { rules.round_lot.to_string() };
    [
        ("daily_limit_bps", rules.daily_limit_bps.to_string()),
        ("reference", quoted(reference)),
        ("round_lot", round_lot),
        ("test", rules.is_test.to_string()),
    ]
}

/// The command that gives the instrument `symbol` the terms of the file.
fn update(symbol: Symbol, wanted: &InstrumentDefine, life: &Life) -> InstrumentUpdate {
    InstrumentUpdate {
        header: CommandHeader::internal::<InstrumentUpdate>(Nanos::ZERO),
        symbol,
        new_symbol: wanted.symbol,
        display_symbol: wanted.display_symbol,
        tick_size: wanted.tick_size,
        reference_price: wanted.reference_price,
        lot_size: wanted.lot_size,
        market_category: wanted.market_category,
        product: wanted.product,
        short_allowed: wanted.short_allowed,
        retired: u8::from(life.retired),
        ..InstrumentUpdate::new_zeroed()
    }
    .with_rules(wanted.rules().unwrap_or_default())
    .cutting_limit_width(wanted.cuts_limit_width())
}
