//! The tick tables of the market file, and the listing rules and names of its instruments.

use rialto_protocol::types::{
    ListingRules, NAME_BYTES_MAX, Price, Quantity, TickError, TickStep, TickTable, pad_name,
};
use serde::Deserialize;

use super::table::{InstrumentTable, ReferenceWord};
use super::{Keys, Market, quoted};
use crate::decimal::{self, DECIMALS_MAX};
use crate::error::ConfigError;

/// A table `[[tick_table]]`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct TicksTable {
    name: String,
    steps: Vec<StepTable>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct StepTable {
    from: String,
    below: Option<String>,
    tick: String,
}

/// A tick table whose steps have neither gaps nor overlaps. Its prices have [`DECIMALS_MAX`]
/// decimals, because instruments with different decimals can share it.
#[derive(Clone, Debug)]
pub(super) struct NamedTicks {
    name: String,
    steps: Vec<TickStep>,
}

/// The attributes of an instrument that do not fit into its definition.
#[derive(Clone, Debug, Default)]
pub(super) struct Listing {
    /// Its tick table, whose number only a log knows.
    pub(super) ticks: Option<TickTable>,
    /// Its name, unless `display_symbol` of the definition has all of it.
    pub(super) long_name: Option<String>,
}

impl Market {
    pub(super) fn tick_table(
        &self,
        keys: &Keys,
        table: TicksTable,
    ) -> Result<NamedTicks, ConfigError> {
        let TicksTable { name, steps: written } = table;
        let unique = self.tick_tables.iter().all(|other| other.name != name);
        keys.rule(unique, "name", quoted(&name), "is defined twice")?;
        let count = format_args!("[{} steps]", written.len());
        let fits = (1..=TickTable::STEPS_MAX).contains(&written.len());
        keys.rule(fits, "steps", count, TickError::Count)?;
        let mut steps: Vec<TickStep> = Vec::new();
        // Where the step before ends, if it says so.
        let mut end = Some(0);
        for (index, step) in written.iter().enumerate() {
            let broken = |key: &str, text: &str, rule: &str| {
                keys.broken(&format!("steps[{index}].{key}"), quoted(text), rule)
            };
            let price = |key, text| {
                decimal::parse(text, DECIMALS_MAX).map_err(|rule| broken(key, text, &rule))
            };
            let from = price("from", &step.from)?;
            let tick = price("tick", &step.tick)?;
            let shown = |units: u64| decimal::trimmed(units.into(), DECIMALS_MAX, 0);
            let before = steps.last();
            let fault = match end {
                Some(end) if from > end => {
                    Some(format!("leaves a gap: no step has the prices from {} on", shown(end)))
                }
                Some(end) if from < end => {
                    Some(format!("overlaps the step before it, which ends below {}", shown(end)))
                }
                _ if before.is_some_and(|before| from <= before.from.0) => {
                    Some("overlaps the step before it: steps must rise".to_owned())
                }
                _ if tick == 0 => return Err(broken("tick", &step.tick, "must be above zero")),
                _ => {
                    let ticks = [tick, before.map_or(tick, |before| before.tick)];
                    let meets = ticks.iter().all(|&tick| from.is_multiple_of(tick));
                    (!meets).then(|| TickError::Boundary(index).to_string())
                }
            };
            if let Some(rule) = fault {
                return Err(broken("from", &step.from, &rule));
            }
            end = step.below.as_deref().map(|text| price("below", text)).transpose()?;
            if let Some(text) = &step.below {
                if end <= Some(from) {
                    return Err(broken("below", text, "must be above the step's `from`"));
                }
                if index + 1 == written.len() {
                    let rule = "leaves a gap above it: the last step must have no `below`";
                    return Err(broken("below", text, rule));
                }
            }
            steps.push(TickStep { from: Price(from), tick });
        }
        Ok(NamedTicks { name, steps })
    }

    /// The tick size of an instrument, and its tick table. With a table, the tick size is the
    /// largest of which all ticks are multiples.
    pub(super) fn ticks(
        &self,
        keys: &Keys,
        table: &InstrumentTable,
    ) -> Result<(u64, Option<TickTable>), ConfigError> {
        let decimals = table.price_decimals;
        let name = match (&table.tick_size, &table.tick_table) {
            (Some(size), None) => return Ok((keys.price("tick_size", size, decimals)?, None)),
            (None, Some(name)) => name,
            (None, None) => {
                let rule = "is needed, unless the instrument has a tick_table";
                return Err(keys.broken("tick_size", "(absent)", rule));
            }
            (Some(size), Some(_)) => {
                let rule = "must be left out, because the instrument has a tick_table";
                return Err(keys.broken("tick_size", quoted(size), rule));
            }
        };
        let broken = |rule: &dyn std::fmt::Display| keys.broken("tick_table", quoted(name), rule);
        let named = self.tick_tables.iter().find(|other| other.name == *name);
        let steps = &named.ok_or_else(|| broken(&"no such tick table"))?.steps;
        let unit = 10_u64.pow(DECIMALS_MAX.saturating_sub(decimals).into());
        if !steps.iter().all(|step| step.tick.is_multiple_of(unit)) {
            return Err(broken(&format_args!("has ticks finer than price_decimals = {decimals}")));
        }
        let own = steps
            .iter()
            .map(|step| TickStep { from: Price(step.from.0 / unit), tick: step.tick / unit });
        // No order reaches the steps above the highest price.
        let own: Vec<_> = own.filter(|step| step.from <= Price::MAX).collect();
        let ticks = TickTable::new(&own).map_err(|error| broken(&error))?;
        Ok((own.iter().fold(0, |size, step| common_divisor(size, step.tick)), Some(ticks)))
    }
}

const fn common_divisor(one: u64, other: u64) -> u64 {
    if other == 0 { one } else { common_divisor(other, one % other) }
}

/// The listing rules of an instrument, without the number of its tick table.
pub(super) fn rules(keys: &Keys, table: &InstrumentTable) -> Result<ListingRules, ConfigError> {
    let &InstrumentTable { daily_limit_bps, lot_size, .. } = table;
    let most = ListingRules::DAILY_LIMIT_BPS_MAX;
    let rule = format_args!("must be at most {most}");
    keys.rule(daily_limit_bps <= most, "daily_limit_bps", daily_limit_bps, rule)?;
    let round_lot = table.round_lot.unwrap_or(lot_size);
    let is_whole = (1..=Quantity::MAX.0).contains(&round_lot) && round_lot.is_multiple_of(lot_size);
    let rule =
        format_args!("must be a multiple of lot_size = {lot_size}, at most {}", Quantity::MAX);
    keys.rule(is_whole, "round_lot", round_lot, rule)?;
    let has_limit = daily_limit_bps != 0 || !table.cut_limit_width;
    keys.rule(has_limit, "cut_limit_width", true, "needs daily_limit_bps")?;
    Ok(ListingRules {
        tick_table: 0,
        daily_limit_bps,
        round_lot: if round_lot == lot_size { 0 } else { round_lot },
        follows_close: table
            .reference
            .map_or(daily_limit_bps != 0, |word| word == ReferenceWord::PreviousClose),
        is_test: table.test,
    })
}

/// The 16 ASCII characters that the definition has of an instrument's name, and the name itself if
/// they are not all of it. Programs that know no long names show its beginning, or the symbol.
pub(super) fn short_and_long_name(
    keys: &Keys,
    table: &InstrumentTable,
) -> Result<([u8; 16], Option<String>), ConfigError> {
    let name = table.display_symbol.as_deref().unwrap_or(&table.symbol).trim_end_matches(' ');
    let rule =
        format_args!("must be at most {NAME_BYTES_MAX} bytes of UTF-8, without control characters");
    keys.rule(pad_name(name).is_some(), "display_symbol", quoted(name), rule)?;
    let mut padded = [b' '; 16];
    let short = if name.is_ascii() { &name[..name.len().min(padded.len())] } else { &table.symbol };
    padded[..short.len()].copy_from_slice(short.as_bytes());
    Ok((padded, (short != name).then(|| name.to_owned())))
}

/// The steps of a table in words.
pub(super) fn describe_ticks(table: &TickTable, decimals: u8) -> String {
    let shown = |units: u64| decimal::trimmed(units.into(), decimals, 0);
    let step = |step: TickStep| format!("{} from {}", shown(step.tick), shown(step.from.0));
    table.steps().map(step).collect::<Vec<_>>().join(", ")
}
