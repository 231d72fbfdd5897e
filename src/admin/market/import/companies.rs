//! Checks the rows of listings and turns them into instruments. Collects all problems.

use std::collections::BTreeMap;

use rialto_config::market::parse_symbol;
use rialto_protocol::types::{NAME_BYTES_MAX, Price, Quantity, Symbol};
use rialto_protocol::wire::itch::PRICE_DECIMALS;
use rialto_text::decimal::{self, DECIMALS_MAX};

use super::table::{Column, Row, Table};
use super::{Country, Options, numbers};

/// One unit of a currency. All prices here have [`DECIMALS_MAX`] decimals.
pub(super) const ONE: u64 = 10_u64.pow(DECIMALS_MAX as u32);

/// The first price and the tick of each step.
const US_TICKS: [(u64, u64); 2] = [(0, ONE / 10_000), (ONE, ONE / 100)];
const KR_TICKS: [(u64, u64); 7] = [
    (0, ONE),
    (2_000 * ONE, 5 * ONE),
    (5_000 * ONE, 10 * ONE),
    (20_000 * ONE, 50 * ONE),
    (50_000 * ONE, 100 * ONE),
    (200_000 * ONE, 500 * ONE),
    (500_000 * ONE, 1_000 * ONE),
];

/// The market that listings describe.
#[derive(Debug)]
pub(super) struct Import {
    pub(super) country: Option<Country>,
    /// The first price and the tick of each step; one step is a plain tick size.
    pub(super) ticks: Vec<(u64, u64)>,
    pub(super) price_decimals: u8,
    pub(super) companies: Vec<Company>,
    /// Notes on the values that were changed or left out.
    pub(super) notes: Vec<String>,
}

/// A row that passed the checks.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Company {
    pub(super) symbol: Symbol,
    pub(super) name: String,
    pub(super) currency: String,
    pub(super) price: u64,
    pub(super) lot_size: u32,
    pub(super) round_lot: u32,
    pub(super) category: Option<char>,
    pub(super) is_test: bool,
}

/// The settings that apply to all rows of a table.
struct Reading<'a> {
    /// The decimal mark; `None` if the table does not show it.
    mark: Option<char>,
    currency: Option<&'a str>,
    /// The price of rows that have none.
    price: Option<u64>,
    has_prices: bool,
}

impl Import {
    /// The instruments of the tables, or all problems.
    pub(super) fn of(tables: &[Table], options: &Options) -> Result<Self, Vec<String>> {
        let is_nasdaq = tables.iter().any(|table| table.is_nasdaq_directory);
        let country = options.rules.or(is_nasdaq.then_some(Country::Us));
        let mut problems = Vec::new();
        let mut option = |name, text: &Option<String>| {
            let parsed = decimal::parse(text.as_ref()?, DECIMALS_MAX);
            let is_price =
                |units: u64| Some(units).filter(|&units| units > 0).ok_or("must be above 0");
            let price = parsed.and_then(|units| Ok(is_price(units)?));
            price.map_err(|why| problems.push(format!("{name} {why}"))).ok()
        };
        let price = option("--price", &options.price);
        let ticks = match (option("--tick-size", &options.tick_size), country) {
            (Some(tick), _) => vec![(0, tick)],
            (None, Some(Country::Us)) => US_TICKS.to_vec(),
            (None, Some(Country::Kr)) => KR_TICKS.to_vec(),
            (None, None) => vec![(0, ONE / 100)],
        };
        let own = country.map(|country| if country == Country::Us { "USD" } else { "KRW" });
        let currency = options.currency.as_deref().or(own);
        let price_decimals = decimals_of(ticks[0].1);
        let companies = Vec::new();
        let notes = Vec::new();
        let mut import = Self { country, ticks, price_decimals, companies, notes };
        let mut seen = BTreeMap::new();
        let mut invalid = Vec::new();
        for table in tables {
            // A missing column is one problem, so the rows are checked with a stand-in for it.
            let mut lacks =
                |what: &str| problems.push(format!("{}: has no column of {what}", table.name));
            let mark = import.mark(table, options);
            let has_prices = table.has(Column::Price);
            let mut reading = Reading { mark, currency, price, has_prices };
            if price.is_none() && !has_prices {
                lacks(
                    "prices: give one for all with --price, or name it with --column price=HEADER",
                );
                reading.price = Some(import.ticks[0].1);
            }
            if currency.is_none() && !table.has(Column::Currency) {
                lacks("currencies: give --rules us, --rules kr, or --currency");
                reading.currency = Some("USD");
            }
            for row in &table.rows {
                let place = format!("{}: line {}", table.name, row.line);
                let mut faults = Vec::new();
                let company = import.company(row, &place, &reading, &mut faults);
                if let Some(symbol) = company.as_ref().map(|company| company.symbol)
                    && let Some(first) = seen.get(&symbol)
                {
                    faults.push(format!("symbol {symbol} is listed twice, first in {first}"));
                }
                invalid.extend(faults.iter().map(|fault| format!("{place}: {fault}")));
                if let Some(company) = company.filter(|_| faults.is_empty()) {
                    seen.insert(company.symbol, place);
                    import.companies.push(company);
                }
            }
        }
        if import.companies.len() > usize::from(u16::MAX) {
            problems.push(format!("a market has at most {} instruments", u16::MAX));
        }
        let skips = options.skip_invalid && !import.companies.is_empty();
        if !problems.is_empty() || !invalid.is_empty() && !skips {
            return Err([problems, invalid].concat());
        }
        import.notes.extend(invalid.iter().map(|fault| format!("{fault}: left out")));
        // Clients of OUCH and ITCH assume four decimals, so prices have them if they can.
        let fits = |company: &Company| company.price <= highest(PRICE_DECIMALS);
        if (1..PRICE_DECIMALS).contains(&price_decimals) && import.companies.iter().all(fits) {
            import.price_decimals = PRICE_DECIMALS;
        }
        Ok(import)
    }

    /// The decimal mark of a table: the one that most of its prices show.
    fn mark(&self, table: &Table, options: &Options) -> Option<char> {
        let prices = || table.rows.iter().map(|row| row.get(Column::Price));
        let count = |mark| prices().filter(|text| numbers::mark_of(text) == Some(mark)).count();
        let has = |mark| prices().any(|text| text.contains(mark));
        options.decimal_mark.or(match (count('.'), count(',')) {
            // All marks have three digits after them. Whole prices can only have separators.
            (0, 0) if self.price_decimals == 0 => Some(if has('.') { ',' } else { '.' }),
            (0, 0) if table.delimiter == b',' => Some('.'),
            (0, 0) => None,
            (points, commas) => Some(if points >= commas { '.' } else { ',' }),
        })
    }

    /// The instrument of a row, unless it has `faults`.
    fn company(
        &mut self,
        row: &Row,
        place: &str,
        reading: &Reading<'_>,
        faults: &mut Vec<String>,
    ) -> Option<Company> {
        if let Some(damage) = &row.damage {
            faults.push(damage.clone());
            return None;
        }
        let mut cells = Cells { row, faults };
        let symbol = cells.parse("symbol", Column::Symbol, |text| self.symbol(text));
        let price = cells.parse("price", Column::Price, |text| self.price(text, reading));
        let currency = cells.parse("currency", Column::Currency, |text| currency(text, reading));
        let lot_size = cells.parse("lot size", Column::LotSize, |text| shares(text, 1));
        let lot = lot_size.unwrap_or(1);
        let round_lot = cells.parse("round lot", Column::RoundLot, |text| shares(text, lot));
        let category = cells.parse("market category", Column::Category, category);
        let is_test = cells.parse("test issue", Column::Test, flag);
        let price = price?;
        let name = row.get(Column::Name);
        let company = Company {
            symbol: symbol?,
            name: name[..name.floor_char_boundary(NAME_BYTES_MAX)].trim_end().to_owned(),
            currency: currency?,
            price: self.nearest_tick(price),
            lot_size: lot_size?,
            round_lot: round_lot?,
            category: category?,
            is_test: is_test?,
        };
        if reading.has_prices
            && self.price(row.get(Column::Price), &Reading { price: None, ..*reading }).is_err()
        {
            self.notes.push(format!("{place}: has no price, and got that of --price"));
        }
        if company.name != name {
            self.notes.push(format!("{place}: the name was cut to {NAME_BYTES_MAX} bytes"));
        }
        if company.price != price {
            let was = show(price);
            let is = show(company.price);
            self.notes.push(format!("{place}: price {was} was rounded to the tick {is}"));
        }
        Some(company)
    }

    fn symbol(&self, text: &str) -> Result<Symbol, String> {
        // Spreadsheets drop the leading zeroes of Korea's codes, which have six characters.
        let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        if is_number && self.country == Some(Country::Kr) {
            return parse_symbol(&format!("{text:0>6}"));
        }
        // In a symbol of mixed case, small letters have a meaning of their own.
        let is_small = !text.bytes().any(|byte| byte.is_ascii_uppercase());
        parse_symbol(&if is_small { text.to_ascii_uppercase() } else { text.to_owned() })
    }

    fn price(&self, text: &str, reading: &Reading<'_>) -> Result<u64, String> {
        let is_absent =
            ["", "-", "n/a", "na", "#n/a", "nan", "null"].contains(&&*text.to_lowercase());
        let price = match reading.mark {
            _ if is_absent => 0,
            None if text.contains(['.', ',']) && numbers::parse(text, '.').is_ok() => {
                let why = "has a decimal mark or a thousands separator: give --decimal-mark";
                return Err(why.to_owned());
            }
            mark => numbers::parse(text, mark.unwrap_or('.'))?,
        };
        let price = Some(price).filter(|&price| price > 0).or(reading.price);
        let price = price.ok_or("is missing: --price gives one to such rows")?;
        let most = highest(self.price_decimals);
        let tick = show(self.ticks[0].1);
        if price > most || self.nearest_tick(price) > most {
            let most = show(most);
            return Err(format!(
                "must be at most {most} with ticks of {tick}, so that it can double: give a larger \
                 --tick-size"
            ));
        }
        Ok(price)
    }

    fn nearest_tick(&self, price: u64) -> u64 {
        let (_, tick) = self.ticks[self.ticks.partition_point(|&(from, _)| from <= price) - 1];
        (price.saturating_add(tick / 2) / tick).max(1) * tick
    }
}

/// Parses the cells of a row and collects their faults.
struct Cells<'a> {
    row: &'a Row,
    faults: &'a mut Vec<String>,
}

impl Cells<'_> {
    fn parse<T>(
        &mut self,
        what: &str,
        column: Column,
        parse: impl FnOnce(&str) -> Result<T, String>,
    ) -> Option<T> {
        let text = self.row.get(column);
        let shown = &text[..text.floor_char_boundary(40)];
        parse(text).map_err(|why| self.faults.push(format!("{what} {shown:?} {why}"))).ok()
    }
}

fn currency(text: &str, reading: &Reading<'_>) -> Result<String, String> {
    let code = if text.is_empty() { reading.currency.unwrap_or_default() } else { text };
    // London's GBp are pence, a hundredth of GBP.
    let is_code = (3..=4).contains(&code.len())
        && code.bytes().all(|byte| byte.is_ascii_alphabetic())
        && (code == code.to_uppercase() || code == code.to_lowercase());
    if is_code {
        Ok(code.to_uppercase())
    } else {
        Err(format!("must be a code such as USD, not {code:?}"))
    }
}

/// A number of shares in whole lots; one lot if the cell is empty.
fn shares(text: &str, lot: u32) -> Result<u32, String> {
    if text.is_empty() {
        return Ok(lot);
    }
    // 1,000 and 1.000 are ambiguous. Reading the mark as a thousands separator gives the larger
    // number.
    let units = ['.', ','].into_iter().filter_map(|mark| numbers::parse(text, mark).ok()).max();
    let whole = units.filter(|units| units.is_multiple_of(ONE * u64::from(lot)));
    let shares = whole.and_then(|units| u32::try_from(units / ONE).ok());
    let shares = shares.filter(|shares| (1..=Quantity::MAX.0).contains(shares));
    shares.ok_or_else(|| format!("must be a multiple of {lot}, from {lot} to {}", Quantity::MAX))
}

fn category(text: &str) -> Result<Option<char>, String> {
    match *text.as_bytes() {
        [] => Ok(None),
        [letter] if letter.is_ascii_alphanumeric() => Ok(Some(letter.to_ascii_uppercase().into())),
        _ => Err("must be one letter".to_owned()),
    }
}

fn flag(text: &str) -> Result<bool, String> {
    match text.to_lowercase().as_str() {
        "y" | "yes" | "true" | "1" => Ok(true),
        "n" | "no" | "false" | "0" | "" => Ok(false),
        _ => Err("must be Y or N".to_owned()),
    }
}

/// The highest reference price with this many decimals: half of the highest price of an order.
const fn highest(decimals: u8) -> u64 {
    Price::MAX.0 / 2 * 10_u64.pow((DECIMALS_MAX - decimals) as u32)
}

/// The decimals that a tick needs.
fn decimals_of(tick: u64) -> u8 {
    let suffices = |&decimals: &u8| tick.is_multiple_of(ONE / 10_u64.pow(decimals.into()));
    (0..DECIMALS_MAX).find(suffices).unwrap_or(DECIMALS_MAX)
}

/// A price without trailing zeroes.
pub(super) fn show(units: u64) -> String {
    decimal::trimmed(units.into(), DECIMALS_MAX, 0)
}
