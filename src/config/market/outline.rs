//! A market as plain tables of keys and values, for a three-way merge.
//!
//! The log is the market, and each host has a file that may be out of date. So only what a file
//! changes against its base, the one that was last applied or exported, is meant to change.

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};

use super::limits::LimitKey;
use super::{Defined, Market, TradingCalendar};
use crate::error::{ConfigError, Source};

/// The value of `list.item` for an item of a list.
pub(super) const LISTED: &str = "listed";
/// Keys for which zero or false is not the default.
const ALWAYS: [&str; 4] = ["cash_decimals", "price_decimals", "grace_ms", "market_orders"];

type Keys = Vec<(String, String)>;

/// Tables in their order. A name begins with that of its list, as in "instrument ACME". Displayed,
/// it is a market file.
#[derive(Clone, Debug, Default)]
pub struct Outline {
    names: Vec<String>,
    tables: BTreeMap<String, Keys>,
}

impl Outline {
    /// The market of a log.
    #[must_use]
    pub fn of(defined: &Defined, calendar: Option<TradingCalendar>) -> Self {
        Market::of(defined, calendar).outline()
    }

    /// As lines for [`Outline::read`]. Unlike a market file, they need not be consistent.
    #[must_use]
    pub fn stored(&self) -> String {
        let mut text = String::new();
        for (name, keys) in &self.tables {
            for (key, value) in keys {
                let _infallible = writeln!(text, "{name}\t{key}\t{value}");
            }
        }
        text
    }

    /// Reads what [`Outline::stored`] gave.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        text.lines().try_fold(Self::default(), |mut outline, line| {
            let (name, rest) = line.split_once('\t')?;
            let (key, value) = rest.split_once('\t')?;
            outline.set(name, key, Some(value));
            Some(outline)
        })
    }

    /// The tables of a file that differ from those of the log.
    #[must_use]
    pub fn differences(self, log: &Self) -> Vec<String> {
        let file = self.settled(log);
        let differ = file.keys_with(log).filter(|&(name, key)| {
            file.get(name, key) != log.get(name, key) && file.is_about(name)
        });
        let mut names: Vec<_> = differ.map(|(name, _)| name.trim_end().to_owned()).collect();
        names.dedup();
        names
    }

    /// This base after a part of `file` was applied, which has turned the log `before` into `log`.
    #[must_use]
    pub fn advanced(self, file: Self, before: &Self, log: &Self) -> Self {
        let base = self.settled(log);
        let file = file.settled(log);
        let mut next = Self::default();
        for (name, key) in file.keys_with(&base) {
            let [was, ours, earlier, now] = [&base, &file, before, log].map(|it| it.get(name, key));
            next.set(name, key, if ours == now || earlier != now { now } else { was });
        }
        next
    }

    pub(super) fn add(&mut self, name: &str, keys: Keys) {
        if !keys.is_empty() && self.tables.insert(name.to_owned(), keys).is_none() {
            self.names.push(name.to_owned());
        }
    }

    fn set(&mut self, name: &str, key: &str, value: Option<&str>) {
        let entry = value.map(|value| (key.to_owned(), value.to_owned()));
        match self.tables.get_mut(name) {
            Some(keys) => keys.extend(entry),
            None => self.add(name, Vec::from_iter(entry)),
        }
    }

    fn get(&self, name: &str, key: &str) -> Option<&str> {
        self.tables.get(name)?.iter().find(|it| it.0 == key).map(|it| it.1.as_str())
    }

    /// Each key of either, table by table.
    fn keys_with<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = (&'a str, &'a str)> {
        let more = other.names.iter().filter(|name| !self.tables.contains_key(*name));
        self.names.iter().chain(more).flat_map(move |name| {
            let [own, more] = [self, other].map(|it| it.tables.get(name).into_iter().flatten());
            let more = more.filter(move |it| self.get(name, &it.0).is_none());
            own.chain(more).map(move |it| (name.as_str(), it.0.as_str()))
        })
    }

    /// Whether a file has a say about a table. Other things stay if it does not mention them.
    fn is_about(&self, name: &str) -> bool {
        match list_name(name) {
            "limit" | "fee" | "schedule" | "calendar" => true,
            "tick_table" => false,
            _ => self.tables.contains_key(name),
        }
    }

    /// Spells past splits and symbols, and the default of open orders, as the log does.
    fn settled(mut self, log: &Self) -> Self {
        for (name, keys) in &mut self.tables {
            let last = log.get(name, "last_split");
            let is_past =
                |key: &str| key.strip_prefix("splits.").is_some_and(|date| Some(date) <= last);
            let has_last =
                last.is_some() && keys.iter().any(|it| it.0.strip_prefix("splits.") == last);
            keys.retain(|it| !is_past(&it.0));
            for (key, value) in keys {
                let is_logs = match key.as_str() {
                    "last_split" => has_last,
                    "open_orders_max" => list_name(name) == "firm" && value == "0",
                    key => key == "renamed_from",
                };
                if let Some(logged) = log.get(name, key).filter(|_| is_logs) {
                    logged.clone_into(value);
                }
            }
        }
        self
    }
}

fn list_name(name: &str) -> &str {
    name.split(' ').next().unwrap_or(name)
}

impl Market {
    /// This market with what has changed in the `log` since `base`, and the names of those tables.
    ///
    /// # Errors
    /// The keys that both have changed.
    pub fn merged(
        self,
        base: Outline,
        log: &Outline,
    ) -> Result<(Self, Vec<String>), Vec<ConfigError>> {
        let file = self.outline().settled(log);
        let base = base.settled(log);
        let mut merged = Outline::default();
        let mut kept = Vec::new();
        let mut conflicts = Vec::new();
        for (name, key) in file.keys_with(log) {
            let [ours, was, theirs] = [&file, &base, log].map(|it| it.get(name, key));
            if list_name(name) == "tick_table" {
                merged.set(name, key, ours.or(theirs));
            } else if ours == theirs || theirs == was {
                merged.set(name, key, ours);
            } else if ours == was {
                merged.set(name, key, theirs);
                kept.extend(file.is_about(name).then(|| name.trim_end().to_owned()));
            } else {
                let [ours, was, theirs] = [ours, was, theirs].map(|it| it.unwrap_or("(absent)"));
                let rule = format!(
                    "was changed elsewhere from {was} to {theirs}: run `rialto market export \
                     --output {}`, and change that file",
                    self.path.display()
                );
                let table = name.strip_suffix(key).map_or(name, |it| it.trim_end_matches(": "));
                conflicts.push(Source::new(&self.path).broken(
                    format!("{table}: {key}"),
                    ours,
                    rule,
                ));
            }
        }
        kept.dedup();
        if !conflicts.is_empty() || kept.is_empty() {
            return if conflicts.is_empty() { Ok((self, kept)) } else { Err(conflicts) };
        }
        let path = format!("{}, with the changes made elsewhere", self.path.display());
        let mut market = Self::parse(path.as_ref(), &merged.to_string()).map_err(|it| vec![it])?;
        let is_renamed = |symbol| self.find(symbol).is_some() && market.find(symbol).is_none();
        let transfers = self.transfers.iter().filter(|it| !is_renamed(it.asset));
        market.transfers = transfers.copied().collect();
        // An outline has no limit of 0, but the plan must see it.
        let is_set =
            |it| market.limits.iter().any(|other| LimitKey::from(other) == LimitKey::from(it));
        let zeroes: Vec<_> =
            self.limits.iter().filter(|it| it.value == 0 && !is_set(*it)).collect();
        market.limits.extend(zeroes);
        Ok((market, kept))
    }
}

impl fmt::Display for Outline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for name in &self.names {
            match list_name(name) {
                "market" => {}
                "calendar" => writeln!(f, "\n[calendar]")?,
                list => writeln!(f, "\n[[{list}]]")?,
            }
            let mut lists = BTreeMap::<_, Vec<_>>::new();
            for (key, value) in &self.tables[name] {
                match (value.as_str(), key.split_once('.')) {
                    (LISTED, Some((list, item))) => lists.entry(list).or_default().push(item),
                    ("0" | "false" | "\"\"", _) if !ALWAYS.contains(&key.as_str()) => {}
                    _ => writeln!(f, "{key} = {value}")?,
                }
            }
            for (list, items) in lists {
                writeln!(f, "{list} = [{}]", items.join(", "))?;
            }
        }
        Ok(())
    }
}
