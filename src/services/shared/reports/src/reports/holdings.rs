//! The open lots of accounts, from those that a closed day has stored.
//!
//! An account may hold the lots of years. A sale takes the oldest and a purchase adds the newest,
//! so those in between stay in the database until a sale reaches them.

use std::collections::BTreeMap;

use super::lots::{Gain, Lots, can_add};
use crate::ReportError;
use crate::answer::Record;
use crate::question::Statement;
use crate::rows::LotsRow;
use crate::store::Store;

/// The last row of each instrument of the account `$1` up to the day `$2`. The recursion skips the
/// rows of other days.
const LAST_ROWS: &str = "WITH RECURSIVE held (instrument) AS (
        SELECT MIN(instrument) FROM lots WHERE account = $1 UNION ALL
        SELECT (SELECT MIN(instrument) FROM lots WHERE account = $1 AND instrument > h.instrument)
        FROM held h WHERE h.instrument IS NOT NULL
    ) SELECT l.instrument, taken_day, shares, priced, cost, oldest FROM held h CROSS JOIN lots l
    WHERE l.account = $1 AND l.instrument = h.instrument AND l.day = (
        SELECT MAX(day) FROM lots WHERE account = $1 AND instrument = h.instrument AND day <= $2
    )";
const NEXT_LOTS: &str = "SELECT day, newest FROM lots WHERE account = $1 AND instrument = $2 \
                         AND day > $3 AND day <= $4 AND newest <> '[]' ORDER BY day LIMIT 1";

/// The lots of one instrument.
#[derive(Debug, Default)]
struct Holding {
    oldest: Lots,
    /// The lots that days after this one have added are still in the database.
    taken_day: i64,
    /// Their [`Lots::totals`].
    stored: [i64; 3],
    newest: Lots,
    has_moved: bool,
}

/// The lots of one account at a time.
#[derive(Debug)]
pub(super) struct Holdings {
    closed_day: i64,
    pub(super) account: i64,
    held: BTreeMap<i64, Holding>,
}

fn sum(a: [i64; 3], b: [i64; 3]) -> [i64; 3] {
    [0, 1, 2].map(|at| a[at] + b[at])
}

impl Holdings {
    pub(super) const fn after(closed_day: i64) -> Self {
        Self { closed_day, account: -1, held: BTreeMap::new() }
    }

    pub(super) fn turn_to(&mut self, account: i64, store: &mut Store) -> Result<(), ReportError> {
        if std::mem::replace(&mut self.account, account) == account {
            return Ok(());
        }
        self.held.clear();
        if self.closed_day == 0 {
            return Ok(());
        }
        let damaged = store.damaged("lots");
        let see = &mut |row: &Record<'_>| {
            let holding = Holding {
                oldest: Lots::parse(row.text("oldest")).ok_or_else(&damaged)?,
                taken_day: row.integer("taken_day"),
                stored: ["shares", "priced", "cost"].map(|column| row.integer(column)),
                ..Holding::default()
            };
            if !holding.stored.iter().all(|total| can_add([*total])) {
                return Err(damaged());
            }
            self.held.insert(row.integer("instrument"), holding);
            Ok(())
        };
        store.ask(&Statement::new(LAST_ROWS, [account, self.closed_day]), see).map(drop)
    }

    /// Applies a movement, and returns the gains that it realises.
    pub(super) fn apply(
        &mut self,
        row: &Record<'_>,
        store: &mut Store,
    ) -> Result<Vec<Gain>, ReportError> {
        let [account, instrument, time, amount, notional, fee] =
            ["account", "instrument", "time", "amount", "notional", "fee"]
                .map(|it| row.integer(it));
        if !can_add([amount, notional, fee, row.integer("balance")]) {
            return Err(store.damaged("share_movements")());
        }
        self.turn_to(account, store)?;
        let income =
            Gain { bought: time, sold: time, shares: 0, cost: Some(0), proceeds: notional };
        let mut gains = Vec::new();
        let realised = |gain| gains.push(gain);
        match row.text("kind") {
            "dividend" => gains.push(income),
            "split" => {
                self.lots(instrument, None, store)?.split(time, row.integer("balance"), realised);
            }
            "fraction" => {
                let ratio = ["new_shares", "old_shares"].map(|column| row.integer(column));
                let lots = self.lots(instrument, None, store)?;
                gains.push(lots.sell_fraction(time, ratio, notional).unwrap_or(income));
            }
            kind => {
                let cash = (kind == "trade").then(|| notional + amount.signum() * fee);
                self.lots(instrument, Some(amount), store)?.change(time, amount, cash, realised);
            }
        }
        Ok(gains)
    }

    /// The lots that a change by `amount` needs; without it, all.
    fn lots(
        &mut self,
        instrument: i64,
        amount: Option<i64>,
        store: &mut Store,
    ) -> Result<&mut Lots, ReportError> {
        let Holding { oldest, taken_day, stored, newest, has_moved } =
            self.held.entry(instrument).or_default();
        *has_moved = true;
        let side = oldest.side() + stored[0].signum() + newest.side();
        if amount.is_some_and(|amount| amount.signum() * side >= 0) {
            return Ok(newest);
        }
        while !amount.is_some_and(|amount| oldest.cover(amount.abs())) {
            if stored[0] == 0 {
                oldest.append(newest);
                break;
            }
            let key = [self.account, instrument, *taken_day, self.closed_day];
            let mut next = None;
            store.ask(&Statement::new(NEXT_LOTS, key), &mut |row| {
                (*taken_day, next) = (row.integer("day"), Lots::parse(row.text("newest")));
                Ok(())
            })?;
            let mut next = next.ok_or_else(store.damaged("lots"))?;
            *stored = sum(*stored, next.totals().map(|total| -total));
            oldest.append(&mut next);
        }
        Ok(oldest)
    }

    /// The account's [`Lots::totals`] by instrument.
    pub(super) fn totals(&self) -> BTreeMap<i64, [i64; 3]> {
        let totals = |it: &Holding| sum(sum(it.oldest.totals(), it.stored), it.newest.totals());
        self.held.iter().map(|(instrument, holding)| (*instrument, totals(holding))).collect()
    }

    /// The rows of the account's lots that the day after the closed one has changed.
    pub(super) fn rows(&self) -> impl Iterator<Item = LotsRow> {
        self.held.iter().filter(|(_, it)| it.has_moved).map(|(&instrument, it)| {
            let [shares, priced, cost] = sum(it.stored, it.newest.totals());
            LotsRow {
                account: self.account,
                instrument,
                day: self.closed_day + 1,
                taken_day: if it.stored[0] == 0 { self.closed_day } else { it.taken_day },
                shares,
                priced,
                cost,
                oldest: it.oldest.text(),
                newest: it.newest.text(),
            }
        })
    }
}
