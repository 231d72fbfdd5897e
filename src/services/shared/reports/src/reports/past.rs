//! Orders and executions of an account, and trades of an instrument, page by page and oldest first,
//! for programs that show them to participants.

use std::collections::HashMap;
use std::fmt::Write as _;
use std::ops::Range;

use rialto_event_store::Cursor;
use rialto_protocol::types::{Date, Nanos, Position};

use super::Reports;
use crate::ReportError;
use crate::answer::{Columns, Record, Value};
use crate::days::Days;
use crate::question::{Filter, Span, Statement};
use crate::rows::{is_price, is_quantity};
use crate::store::{See, Store};

/// A page of an account's past.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Past {
    /// The account.
    pub account: u32,
    /// Only this instrument.
    pub instrument: Option<u32>,
    /// Only the order with this number.
    pub order: Option<u64>,
    /// Only rows of events with these numbers.
    pub events: Range<u64>,
    /// Only rows of these times.
    pub times: Range<Nanos>,
    /// The most rows. The oldest are taken.
    pub limit: u32,
}

/// Orders `o`, in the state of their last continuation `z`, with its own shares and fills only.
const ORDERS: &str = "SELECT o.order_number, o.time, r.symbol, o.side, i.price_decimals, \
    CASE WHEN c.stop_price > 0 THEN o.price ELSE z.price END AS price, \
    i.tick_size, o.min_quantity, o.time_in_force, z.order_state, r.state, COALESCE((
        SELECT CASE v.action WHEN 'canceled' THEN v.reason ELSE 'Q' END FROM order_events v
        WHERE v.order_number = z.order_number AND v.day BETWEEN z.day AND z.day + 1
        AND v.leaves = 0 AND v.action IN ('canceled', 'self_match_canceled')
    ), '') AS reason, COALESCE((
        SELECT x.identifier FROM order_identifiers x
        WHERE x.order_number = o.order_number AND x.day = o.day
    ), '') AS identifier, COALESCE(b.first_order, o.replaces) AS replaces, r.successor, o.post_only,
    o.display, o.max_floor, o.cross_type, o.instrument, z.day, z.executed_before, COALESCE((
        SELECT m.leaves + COALESCE((
            SELECT CAST(SUM(e.quantity) AS BIGINT) FROM executions e
            WHERE e.order_number = m.order_number AND e.day = z.day AND e.sequence < m.sequence
        ), 0) FROM order_events m
        WHERE m.order_number = z.order_number AND m.day BETWEEN z.day AND z.day + 1
        AND m.leaves > 0 AND m.action IN ('modified', 'canceled', 'self_match_canceled')
        ORDER BY m.sequence DESC LIMIT 1
    ), z.quantity) AS own_quantity, r.executed AS own_executed, COALESCE((
        SELECT CAST(SUM(e.price * e.quantity) AS BIGINT) FROM standing_executions e
        WHERE e.order_number = z.order_number AND e.day = z.day
    ), 0) AS own_value, (
        SELECT COUNT(*) FROM executions e JOIN amended_trades a ON a.match_number = e.match_number
        WHERE e.order_number = z.order_number AND e.day = z.day AND a.action = 'busted'
    ) AS own_busts, z.order_number AS last_number, COALESCE(c.stop_price, 0) AS stop_price,
    COALESCE(c.waits, 0) AS waits, COALESCE(c.last_date, 0) AS last_date
    FROM orders o LEFT JOIN order_conditions k ON k.order_number = o.order_number
    LEFT JOIN order_conditions c ON c.order_number = (
        SELECT MAX(l.order_number) FROM order_conditions l
        WHERE l.first_order = COALESCE(k.first_order, o.order_number)
    ) LEFT JOIN order_conditions b ON b.order_number = o.replaces
    JOIN orders z
    ON z.order_number = COALESCE(c.order_number, o.order_number) AND z.day = COALESCE(c.day, o.day)
    JOIN report_orders r ON r.order_number = z.order_number AND r.day = z.day
    JOIN instruments i ON i.instrument = o.instrument
    WHERE o.account = $1";
const IS_NO_CONTINUATION: &str = "COALESCE(k.first_order, o.order_number) = o.order_number";

/// The executions of the order `$1` of the day `$2` and of the orders that it replaced, each with
/// its present price and the event that busted it, if one did.
const CHAIN: &str = "WITH RECURSIVE chain AS (
        SELECT order_number, replaces, executed_before, day FROM orders
        WHERE order_number = $1 AND day = $2
        UNION ALL
        SELECT o.order_number, o.replaces, o.executed_before, o.day
        FROM chain c JOIN orders o ON o.order_number = c.replaces
        WHERE c.executed_before > 0 AND o.day BETWEEN c.day - 1 AND c.day
     ) SELECT e.order_number, e.quantity, COALESCE(a.price, e.price) AS price, COALESCE((
        SELECT b.sequence FROM trade_amendments b
        WHERE b.match_number = e.match_number AND b.day >= c.day AND b.action = 'busted'
     ), 0) AS bust
     FROM chain c CROSS JOIN executions e
     LEFT JOIN amended_trades a ON a.match_number = e.match_number
     WHERE e.order_number = c.order_number AND e.day = c.day";

/// The fills of an order and of the orders that it replaced.
#[derive(Debug, Default)]
struct Fills {
    /// Shares that were not busted, and the sum of their prices.
    executed: i64,
    value: i64,
    /// The event and the shares of each bust.
    busts: Vec<(i64, i64)>,
    /// The executed shares whose rows are gone, and which `value` lacks.
    unpriced: i64,
}

/// Trades of the instrument `$1` with match numbers from `$2` on and below `$3`.
const TRADES: &str = "SELECT t.match_number, t.time, t.symbol, t.price, t.price_decimals, \
     i.tick_size, t.quantity, t.aggressor, t.auction, t.amended, t.instrument,
        COALESCE(b.old_price, t.price) AS last_price
    FROM report_trades t JOIN instruments i ON i.instrument = t.instrument
    LEFT JOIN trade_amendments b ON b.match_number = t.match_number AND b.action = 'busted'
     WHERE t.instrument = $1 AND t.match_number >= $2 AND t.match_number < $3
     ORDER BY t.match_number";

/// Executions at their present prices and fees; `busted` is 1 if the trade was undone.
const EXECUTIONS: &str = "SELECT o.sequence, o.time, o.match_number,
    COALESCE(k.first_order, o.order_number) AS order_number,
     COALESCE(n.symbol, i.symbol) AS symbol,
     o.side, o.liquidity, i.price_decimals, i.tick_size, o.quantity, c.cash_decimals,
     CASE WHEN a.action = 'corrected' THEN a.price ELSE o.price END AS price,
     CASE WHEN a.action = 'corrected' AND o.side = 'B' THEN a.buy_fee
          WHEN a.action = 'corrected' THEN a.sell_fee ELSE o.fee END AS fee,
     CASE WHEN a.action = 'busted' THEN 1 ELSE 0 END AS busted, o.instrument, c.code AS currency,
        COALESCE(b.old_price, a.price, o.price) AS last_price,
        CASE WHEN o.side = 'B' THEN COALESCE(b.buy_old_fee, a.buy_fee, o.fee)
            ELSE COALESCE(b.sell_old_fee, a.sell_fee, o.fee) END AS last_fee,
        CASE WHEN a.action = 'corrected' THEN 1 ELSE 0 END AS corrected
    FROM executions o JOIN instruments i ON i.instrument = o.instrument
     JOIN currencies c ON c.currency = o.currency
     LEFT JOIN symbols n ON n.instrument = o.instrument AND n.day = o.day
     LEFT JOIN order_conditions k ON k.order_number = o.order_number
    LEFT JOIN amended_trades a ON a.match_number = o.match_number
    LEFT JOIN trade_amendments b ON b.match_number = a.match_number AND b.action = 'busted'
    WHERE o.account = $1";

impl Reports {
    /// The number and the time of the last event in the database. Later ones are missing in all
    /// answers.
    ///
    /// # Errors
    /// Errors of the database.
    pub fn reached(&mut self) -> Result<(u64, Nanos), ReportError> {
        let text = "SELECT event_sequence, time FROM log_position".to_owned();
        let mut reached = (0, Nanos::ZERO);
        self.run(&Statement { text, parameters: Vec::new() }, &mut |row| {
            let sequence = row.integer("event_sequence").cast_unsigned();
            reached = (sequence, Nanos(row.integer("time").cast_unsigned()));
            Ok(())
        })?;
        Ok(reached)
    }

    /// The date of the last session that has begun in the database.
    ///
    /// # Errors
    /// Errors of the database.
    pub fn last_date(&mut self) -> Result<Option<Date>, ReportError> {
        Ok(Date::from_number(Days::read(&mut self.database)?.last().date))
    }

    /// The numbers of the events of all sessions of a date, which are those of its statements. The
    /// range has no event if the date has no session, and no end while a session is open.
    ///
    /// # Errors
    /// Errors of the database.
    pub fn events_on(&mut self, date: Date) -> Result<Range<u64>, ReportError> {
        let filter = Filter { from: Some(date), to: Some(date), ..Filter::default() };
        let (first, last) =
            Days::read(&mut self.database)?.span(&filter).unwrap_or(Span::NONE).events;
        Ok(first.cast_unsigned()..last.saturating_add(1).cast_unsigned())
    }

    /// The database's place in the event log, which tells whether a log has the same history.
    /// `None` while the database is empty.
    ///
    /// # Errors
    /// Errors of the database.
    pub fn cursor(&mut self) -> Result<Option<Cursor>, ReportError> {
        // `Store::position` would lock the row against the reporter.
        let text = "SELECT event_frame, event_sequence, event_hash FROM log_position".to_owned();
        let mut cursor = None;
        self.run(&Statement { text, parameters: Vec::new() }, &mut |row| {
            let [frame, sequence, hash] = ["event_frame", "event_sequence", "event_hash"]
                .map(|column| row.integer(column).cast_unsigned());
            cursor = Some(Cursor { frame: Position(frame), sequence, hash });
            Ok(())
        })?;
        Ok(cursor)
    }

    /// Orders of an account, in the order in which they were entered. These columns include the
    /// orders that an order replaced:
    ///
    /// - `executed`: shares that were not busted;
    /// - `value`: the sum of their present prices, in price units;
    /// - `busted`: shares that were busted, and `busted_before` those before the order entered;
    /// - `quantity`: the order's own shares, and those executed and not busted when it entered.
    ///
    /// `reason` is that of the cancel that closed the order; `Q` is self-match prevention.
    ///
    /// An order may have begun on days whose rows are gone. The column `unpriced` has the shares
    /// that it executed then. Such an order has the time at which its first day began, the kind of
    /// sale with which it was carried, and names no order that it replaces.
    ///
    /// # Errors
    /// Errors of the database and of `see`.
    pub fn past_orders(&mut self, past: &Past, see: See<'_>) -> Result<Columns, ReportError> {
        let wanted = past.order.filter(|order| past.events.contains(order));
        self.ask_kept(past, see, |reports, first, see| {
            let Some((order, (carried, Nanos(time)))) = wanted.zip(first) else {
                let select = format!("{ORDERS} AND {IS_NO_CONTINUATION}");
                return reports.orders(past, &select, see);
            };
            let entry = format!("SELECT {order} AS order_number, {time} AS time");
            let select = ORDERS.replace("SELECT o.order_number, o.time", &entry);
            let select = select.replace("COALESCE(b.first_order, o.replaces)", "0");
            let past = Past { events: carried..carried + 1, ..past.clone() };
            reports.orders(&past, &select, see)
        })
    }

    /// Executions of an account, in the order in which they happened. A busted one has `price` and
    /// `fee` as it was made, and `last_price` and `last_fee` as they were before the bust. An order
    /// that was carried beyond the days whose rows are gone gives its later executions, unless
    /// `past` asks for a time.
    ///
    /// # Errors
    /// Errors of the database and of `see`.
    pub fn past_executions(&mut self, past: &Past, see: See<'_>) -> Result<Columns, ReportError> {
        self.ask_kept(past, see, |reports, first, see| {
            let start = first.map_or(0, |(carried, _)| carried);
            let events = past.events.start.max(start)..past.events.end;
            reports.executions(&Past { events, ..past.clone() }, see)
        })
    }

    /// Asks from [`Reports::first_kept`] on, and again if that day is removed meanwhile.
    fn ask_kept(
        &mut self,
        past: &Past,
        see: See<'_>,
        ask: impl Fn(&mut Self, Option<(u64, Nanos)>, See<'_>) -> Result<Columns, ReportError>,
    ) -> Result<Columns, ReportError> {
        loop {
            let first = self.first_kept(past)?;
            let mut page = Vec::new();
            let answer = ask(self, first, &mut |row: &Record<'_>| {
                page.push(row.values().to_vec());
                Ok(())
            });
            let is_removed = matches!(answer, Err(ReportError::DayRemoved { .. }));
            if !is_removed || self.first_kept(past)? == first {
                let columns = answer?;
                page.iter().try_for_each(|values| see(&columns.record(values)))?;
                return Ok(columns);
            }
        }
    }

    /// If rows of `past.order` were removed or omitted: the number under which it was carried into
    /// the days after those, and the start of its first day.
    fn first_kept(&mut self, past: &Past) -> Result<Option<(u64, Nanos)>, ReportError> {
        let Some(order) = past.order.filter(|_| past.times == (Nanos::ZERO..Nanos::MAX)) else {
            return Ok(None);
        };
        let days = Days::read(&mut self.database)?;
        let omitted = self.database.numbers(&format!(
            "SELECT COALESCE(MAX(day), 0) FROM omitted_firms JOIN accounts USING (firm) \
             WHERE account = {}",
            past.account
        ))?;
        let entered = days.with_event(order);
        let gone = omitted[0].max(days.first - 1);
        let Some(day) = days.row(entered).filter(|_| entered <= gone) else { return Ok(None) };
        let carried = self.database.numbers(&format!(
            "SELECT order_number FROM order_conditions WHERE first_order = {} AND day > {gone} \
             ORDER BY 1 LIMIT 1",
            integer(order)
        ))?;
        Ok(carried.first().map(|number| (number.cast_unsigned(), day.start_time)))
    }

    fn orders(&mut self, past: &Past, select: &str, see: See<'_>) -> Result<Columns, ReportError> {
        let mut page = Vec::new();
        let span = self.span_of(past, true)?;
        self.database.require_orders(Some(past.account), span.days)?;
        let own = self.run_on(span, past.statement(select, "order_number", span), &mut |row| {
            page.push(row.values().to_vec());
            Ok(())
        })?;
        let columns =
            own.and(&["quantity", "executed", "busted", "busted_before", "value", "unpriced"]);
        // By the newest order of each chain so far, so that a page walks a chain only once.
        let mut chains = HashMap::<i64, Fills>::new();
        for mut values in page {
            let row = own.record(&values);
            let order = row.integer("order_number");
            let before = row.integer("executed_before");
            let own_shares = ["own_quantity", "own_executed"].map(|column| row.integer(column));
            if !is_quantity(before) || !own_shares.into_iter().all(is_quantity) {
                return Err(self.database.damaged("orders")());
            }
            let last = row.integer("last_number");
            let earlier = chains.remove(&row.integer("replaces")).filter(|_| last == order);
            let fills = match earlier.or_else(|| (before == 0).then(Fills::default)) {
                Some(earlier) if row.integer("own_busts") == 0 => Fills {
                    executed: earlier.executed + row.integer("own_executed"),
                    value: earlier.value.saturating_add(row.integer("own_value")),
                    ..earlier
                },
                _ => self.fills([last, row.integer("day"), before], span.days)?,
            };
            let busted_until = |event: i64| -> i64 {
                fills.busts.iter().filter(|bust| bust.0 < event).map(|bust| bust.1).sum()
            };
            let busted = busted_until(i64::MAX);
            let busted_before = busted_until(order);
            let quantity = row.integer("own_quantity") + before - busted_before;
            let totals = [quantity, fills.executed, busted, busted_before, fills.value];
            values.extend(totals.map(Value::Integer));
            values.push(Value::Integer(fills.unpriced));
            see(&columns.record(&values))?;
            chains.insert(order, fills);
        }
        Ok(columns)
    }

    /// Reads the `days` of the page, and all earlier ones if those lack some of the shares
    /// that were executed `before` the order.
    fn fills(
        &mut self,
        [order, day, before]: [i64; 3],
        days: (i64, i64),
    ) -> Result<Fills, ReportError> {
        let mut fills = Fills::default();
        let mut missing = before;
        let damaged = self.database.damaged("executions");
        self.run(&self.database.within(Statement::new(CHAIN, [order, day]), days), &mut |row| {
            let shares = row.integer("quantity");
            let bust = row.integer("bust");
            if !is_quantity(shares) || !is_price(row.integer("price")) {
                return Err(damaged());
            }
            missing -= if row.integer("order_number") == order { 0 } else { shares };
            if bust == 0 {
                fills.executed += shares;
                fills.value = fills.value.saturating_add(shares * row.integer("price"));
            } else {
                fills.busts.push((bust, shares));
            }
            Ok(())
        })?;
        if missing > 0 && days.0 > 1 {
            return self.fills([order, day, before], (1, days.1));
        }
        let unpriced = missing.max(0);
        Ok(Fills { executed: fills.executed + unpriced, unpriced, ..fills })
    }

    /// Trades of `past.instrument`, in the order in which they happened, without their parties.
    /// `past.events` are match numbers; `past.account` and `past.order` are ignored. A corrected
    /// trade has its present price, and `amended` is `busted`, `corrected` or empty. A busted one
    /// has the `price` at which it was made, and the `last_price` that it had before the bust.
    ///
    /// # Errors
    /// Errors of the database and of `see`.
    pub fn past_trades(&mut self, past: &Past, see: See<'_>) -> Result<Columns, ReportError> {
        let instrument = past.instrument.map_or(0, i64::from);
        let end = integer(past.events.end.min(self.reached()?.0.saturating_add(1)));
        let span = self.span_of(&Past { order: None, ..past.clone() }, false)?;
        let numbers = span.events.0..end.min(span.events.1);
        let first =
            self.first_trade(instrument, span.days.0, numbers, integer(past.times.start.0))?;
        let text = format!("{TRADES} LIMIT {}", past.limit);
        let parameters = [instrument, first, end].map(Value::Integer).to_vec();
        // As a condition of the query, the end would have all later trades read.
        let until = integer(past.times.end.0);
        self.run_on(span, Statement { text, parameters }, &mut |row| {
            if row.integer("time") < until { see(row) } else { Ok(()) }
        })
    }

    /// The lowest of `numbers` from which on no trade of an instrument is before `time`. No index
    /// has the times, but they rise with the match numbers, so this is a binary search. Only the
    /// first `day` can have such trades.
    fn first_trade(
        &mut self,
        instrument: i64,
        day: i64,
        mut numbers: Range<i64>,
        time: i64,
    ) -> Result<i64, ReportError> {
        let text = "SELECT match_number, time FROM trades WHERE instrument = $1 AND \
                    match_number >= $2 ORDER BY match_number LIMIT 1";
        // The first probe ends the search for a page that continues another.
        let mut probe = numbers.start;
        while !numbers.is_empty() {
            let next = self.database.within(Statement::new(text, [instrument, probe]), (day, day));
            let mut earlier = None;
            self.run(&next, &mut |row| {
                earlier = (row.integer("time") < time).then(|| row.integer("match_number"));
                Ok(())
            })?;
            match earlier {
                Some(number) => numbers.start = number + 1,
                None => numbers.end = probe,
            }
            probe = numbers.start.midpoint(numbers.end);
        }
        Ok(numbers.start)
    }

    /// The executions of a page whose days all have their rows.
    fn executions(&mut self, past: &Past, see: See<'_>) -> Result<Columns, ReportError> {
        let span = self.span_of(past, false)?;
        self.database.require_orders(Some(past.account), span.days)?;
        self.run_on(span, past.statement(EXECUTIONS, "sequence", span), see)
    }

    /// The events of a page, which bound its rows because there is no index by time. Its days go on
    /// to the last that has carried its orders, or may have busted its trades.
    fn span_of(&mut self, past: &Past, of_orders: bool) -> Result<Span, ReportError> {
        let days = Days::read(&mut self.database)?;
        let start = past.events.start.max(past.order.unwrap_or(0));
        let first = days.with_event(start).max(days.after(|day| day.end_time < past.times.start));
        let last = days.with_event(past.events.end.saturating_sub(1));
        let mut last = last.min(days.after(|day| day.end_time < past.times.end)).max(first);
        let events =
            (integer(start).max(days.get(first).span().events.0), days.get(last).span().events.1);
        let orders = match past.order {
            Some(order) => {
                last = first;
                Some((integer(order), integer(order)))
            }
            None => of_orders.then_some(events),
        };
        // Only a server gains by the bound.
        if let (Some((low, high)), Store::Postgres(_)) = (orders, &self.database) {
            let carried = self.database.numbers(&format!(
                "SELECT COALESCE(MAX(day), 0) FROM order_conditions \
                 WHERE first_order BETWEEN {low} AND {high}"
            ))?;
            last = carried.into_iter().fold(last, i64::max);
        } else if orders.is_some() {
            last = days.after(|_| true);
        }
        Ok(Span { days: (first, days.last_word(last)), events })
    }
}

fn integer(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

impl Past {
    fn statement(&self, select: &str, sequence: &str, span: Span) -> Statement {
        let Self { account, instrument, order, events, times, limit } = self;
        let first = span.events.0;
        let end = integer(events.end).min(span.events.1);
        let [from, until] = [times.start.0, times.end.0].map(integer);
        let mut parameters = vec![i64::from(*account), first, end, from, until];
        let mut text = format!(
            "{select} AND o.{sequence} >= $2 AND o.{sequence} < $3 AND o.time >= $4 AND o.time < $5"
        );
        let numbers = "order_number IN (SELECT order_number FROM order_conditions WHERE \
                       first_order = ? UNION SELECT CAST(? AS BIGINT))";
        for (condition, value) in [("instrument = ?", instrument.map(u64::from)), (numbers, *order)]
        {
            if let Some(value) = value {
                parameters.push(integer(value));
                let _infallible = write!(
                    text,
                    " AND o.{}",
                    condition.replace('?', &format!("${}", parameters.len()))
                );
            }
        }
        let _infallible = write!(text, " ORDER BY o.{sequence} LIMIT {limit}");
        Statement { text, parameters: parameters.into_iter().map(Value::Integer).collect() }
    }
}
