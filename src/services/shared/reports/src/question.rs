//! Queries, the views that answer them, and filters.

use std::fmt::Write as _;

use rialto_protocol::types::Date;

use crate::answer::Value;

/// A query. The view `report_` with its name answers it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Question {
    /// Orders, with their executed shares and their state.
    Orders,
    /// Executions: each side of a trade that was not busted.
    Executions,
    /// Trades with both sides.
    Trades,
    /// Orders that were refused.
    Rejects,
    /// Shares of accounts.
    Positions,
    /// Cash of accounts.
    Cash,
    /// Fees less rebates of accounts.
    Fees,
    /// Trades with both accounts, from the side of each.
    Counterparties,
    /// Executions beside the average price of their minute.
    BestExecution,
    /// Prices and volume of each minute.
    Candles,
    /// Actions of operators and of the exchange itself.
    Audit,
}

/// Limits the rows of an answer. An empty filter lets every row pass.
#[derive(Clone, Debug, Default)]
pub struct Filter {
    /// An account.
    pub account: Option<u32>,
    /// A present or former trading symbol.
    pub symbol: Option<String>,
    /// The first trading day.
    pub from: Option<Date>,
    /// The last trading day.
    pub to: Option<Date>,
    /// The maximum number of rows; the newest are taken.
    pub limit: Option<u32>,
    /// Only rows of events before this one. With the first number of a page, this is the page
    /// before.
    pub before: Option<u64>,
}

/// The days of a filter's dates, and the events of these days.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Span {
    pub(crate) days: (i64, i64),
    pub(crate) events: (i64, i64),
}

impl Span {
    pub(crate) const ALL: Self = Self { days: (0, i64::MAX), events: (0, i64::MAX) };
    pub(crate) const NONE: Self = Self { days: (0, 0), events: (0, 0) };

    pub(crate) const fn up_to(self, last: Self) -> Self {
        Self { days: (self.days.0, last.days.1), events: (self.events.0, last.events.1) }
    }

    /// The condition on a column of days. SQLite uses an index by day and account only for a list.
    pub(crate) fn has_day(self) -> String {
        let (first, last) = self.days;
        if last - first >= 32 {
            return format!("day BETWEEN {first} AND {last}");
        }
        let days: Vec<_> = (first..=last).map(|day| day.to_string()).collect();
        format!("day IN ({})", days.join(", "))
    }

    /// The span's days and the next one, which cancels or carries their orders.
    pub(crate) const fn with_next_day(self) -> (i64, i64) {
        (self.days.0, self.days.1.saturating_add(1))
    }
}

/// A query in SQL, with its parameters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Statement {
    pub(crate) text: String,
    pub(crate) parameters: Vec<Value>,
}

impl Statement {
    pub(crate) fn new<const N: usize>(text: impl Into<String>, numbers: [i64; N]) -> Self {
        Self { text: text.into(), parameters: numbers.map(Value::Integer).to_vec() }
    }
}

/// How the trades of an account are found.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Search {
    InFile,
    OnServer,
    /// The account's firm has no rows of executions, so the search must scan.
    Scan,
}

/// The columns by which a view is filtered and sorted.
struct View {
    name: &'static str,
    /// The column of event sequences; none if a row belongs to a day.
    sequence: Option<&'static str>,
    /// The condition for an account, with `?` for its number and then for the first and the last
    /// event; none if the view has no accounts.
    account: Option<&'static str>,
    has_symbol: bool,
}

/// Further columns of an order `r`: the number by which its client knows it, and its stop price.
const ORDER_CONDITIONS: &str = ", COALESCE((
        SELECT c.first_order FROM order_conditions c WHERE c.order_number = r.order_number
    ), r.order_number) AS first_order, COALESCE((
        SELECT c.stop_price FROM order_conditions c WHERE c.order_number = r.order_number
    ), 0) AS stop";

/// An index of executions finds the trades of an account.
const TRADES_OF_ACCOUNT: &str = "match_number IN (SELECT e.match_number FROM executions e \
     WHERE e.account = ? AND e.sequence BETWEEN ? AND ?)";
/// PostgreSQL has no statistics of a partitioned table as a whole, expects that half of all trades
/// match, and reads them all. With an array it uses their index.
const TRADES_OF_ACCOUNT_ON_SERVER: &str = "match_number = ANY \
    (ARRAY(SELECT e.match_number FROM executions e WHERE e.account = ? \
     AND e.sequence BETWEEN ? AND ?))";

/// A subquery for the instrument that had a symbol last, up to a day; or else first after that day.
/// So a former and the present symbol both find all days of a renamed instrument.
pub(crate) fn instrument_named(symbol: &str, day: &str) -> String {
    format!(
        "(SELECT n.instrument FROM symbols n WHERE n.symbol = {symbol} \
         ORDER BY CASE WHEN n.day <= {day} THEN -n.day ELSE n.day END LIMIT 1)"
    )
}

impl Question {
    const fn view(self) -> View {
        const ACCOUNT: Option<&str> = Some("account = ?");
        const SIDE: Option<&str> = Some(TRADES_OF_ACCOUNT);
        let (name, sequence, account, has_symbol) = match self {
            Self::Orders => ("orders", Some("order_number"), ACCOUNT, true),
            Self::Executions => ("executions", Some("sequence"), ACCOUNT, true),
            Self::Trades => ("trades", Some("match_number"), SIDE, true),
            Self::Rejects => ("rejects", Some("sequence"), ACCOUNT, true),
            Self::Positions => ("positions", None, ACCOUNT, true),
            Self::Cash => ("cash", None, ACCOUNT, false),
            Self::Fees => ("fees", None, ACCOUNT, false),
            Self::Counterparties => ("counterparties", Some("sequence"), ACCOUNT, true),
            Self::BestExecution => ("best_execution", Some("sequence"), ACCOUNT, true),
            Self::Candles => ("candles", None, None, true),
            Self::Audit => ("audit", Some("sequence"), None, true),
        };
        View { name, sequence, account, has_symbol }
    }

    /// Whether each row belongs to an event, and so to a table by day.
    pub(crate) const fn is_of_events(self) -> bool {
        self.view().sequence.is_some()
    }

    /// The option of the filter that this query does not have, if there is one.
    pub(crate) fn misses(self, filter: &Filter) -> Option<&'static str> {
        let view = self.view();
        match filter {
            Filter { account: Some(_), .. } if view.account.is_none() => Some("--account"),
            Filter { symbol: Some(_), .. } if !view.has_symbol => Some("--symbol"),
            Filter { before: Some(_), .. } if view.sequence.is_none() => Some("--before"),
            _ => None,
        }
    }

    /// Whether the query reads the rows that only chosen firms have.
    pub(crate) const fn is_of_orders(self) -> bool {
        self.is_of_events() && !matches!(self, Self::Trades | Self::Audit)
    }

    /// Whether the query asks for the current balances.
    pub(crate) fn is_of_now(self, filter: &Filter) -> bool {
        matches!(self, Self::Positions | Self::Cash) && filter.from.or(filter.to).is_none()
    }

    /// The statement for some of the filter's days, whose last is `last_day`.
    pub(crate) fn statement(
        self,
        filter: &Filter,
        span: Span,
        last_day: i64,
        search: Search,
    ) -> Statement {
        let mut view = self.view();
        match (self, search) {
            (Self::Trades, Search::OnServer) => view.account = Some(TRADES_OF_ACCOUNT_ON_SERVER),
            (Self::Trades, Search::Scan) => view.account = Some("? IN (buy_account, sell_account)"),
            _ => {}
        }
        let mut parameters = Vec::new();
        let mut conditions = Vec::new();
        let mut add = |condition: &str, values: &[Value]| {
            let mut text = String::new();
            let mut parts = condition.split('?');
            text.push_str(parts.next().unwrap_or_default());
            for (part, value) in parts.zip(values) {
                parameters.push(value.clone());
                let _infallible = write!(text, "${}{part}", parameters.len());
            }
            conditions.push(text);
        };
        if let (Some(condition), Some(account)) = (view.account, filter.account) {
            let (first, last) = span.events;
            add(condition, &[account.into(), first, last].map(Value::Integer));
        }
        if let Some(symbol) = &filter.symbol {
            let condition = format!("instrument = {}", instrument_named("?", "?"));
            add(&condition, &[Value::Text(symbol.clone()), Value::Integer(last_day)]);
        }
        if let (Some(sequence), Some(before)) = (view.sequence, filter.before) {
            add(&format!("{sequence} < ?"), &[Value::Integer(before.cast_signed())]);
        }
        add(&span.has_day(), &[]);
        if let Some(sequence) = view.sequence {
            let events = [span.events.0, span.events.1].map(Value::Integer);
            add(&format!("{sequence} BETWEEN ? AND ?"), &events);
        } else if self.is_of_now(filter) {
            add("is_last = 1 AND closing <> 0", &[]);
        }
        let conditions = conditions.join(" AND ");
        let order = match (self, view.sequence) {
            (_, Some(sequence)) => sequence,
            (Self::Candles, None) => "time, day, symbol",
            (Self::Positions, None) => "day, account, symbol",
            (_, None) => "day, account, currency",
        };
        let more = if self == Self::Orders { ORDER_CONDITIONS } else { "" };
        let mut text = format!("SELECT r.*{more} FROM report_{} r WHERE {conditions}", view.name);
        match filter.limit {
            Some(limit) => {
                let newest = order.split(", ").map(|column| format!("{column} DESC"));
                let newest = newest.collect::<Vec<_>>().join(", ");
                text = format!(
                    "SELECT * FROM ({text} ORDER BY {newest} LIMIT {limit}) newest ORDER BY {order}"
                );
            }
            None => {
                let _infallible = write!(text, " ORDER BY {order}");
            }
        }
        Statement { text, parameters }
    }
}
