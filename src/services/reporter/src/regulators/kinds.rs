//! The kinds of events in the export, with their fields. `docs/reference/reports.md` says where
//! each comes from.

use std::fmt::Write as _;

/// A kind of event: one file a day.
#[derive(Debug)]
pub(super) struct Kind {
    /// The value of the field `type`, also in the file's name.
    pub(super) name: &'static str,
    /// The tables, with the short names that the fields use. `e` has the events.
    from: &'static str,
    /// The column with the event's sequence.
    sequence: &'static str,
    /// Which rows of `e`; empty = all.
    only: &'static str,
    pub(super) fields: &'static [Field],
}

/// A field: its name, its value in SQL, and its form.
pub(super) type Field = (&'static str, &'static str, Form);

/// How a value is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    /// A number.
    Number,
    /// A number; 0 = the field is left out.
    Optional,
    /// A number as text, because it names something.
    Id,
    /// Text; empty = the field is left out.
    Text,
    /// A price, as a number with the decimals of the instrument; left out for a market order.
    Price,
    /// Local time, `YYYYMMDDTHHMMSS.nnnnnnnnn`.
    Time,
    /// B buy, S sell, T sell short, E sell short exempt: `B`, `SL`, `SS`, `SX`.
    Side,
    /// The time in force, with the date for orders that end with the day.
    TimeInForce,
    /// The fields after it, up to the next of this form or [`Form::End`], are an object.
    Begin,
    End,
}

use Form::{Begin, End, Id, Number, Optional, Price, Side, Text, Time, TimeInForce};

impl Kind {
    /// The statement for the events of a day, in the order of the log. The first column has the
    /// number of decimals of the row's prices.
    pub(super) fn sql(&self) -> String {
        let Self { from, sequence, only, fields, .. } = self;
        let mut values = String::new();
        let stored = fields.iter().filter(|(_, value, _)| !value.is_empty());
        for (nth, (_, value, _)) in stored.enumerate() {
            let _infallible = write!(values, ", {value} AS f{nth}");
        }
        let only = if only.is_empty() { String::new() } else { format!(" AND {only}") };
        format!(
            "SELECT i.price_decimals{values} FROM {from} JOIN instruments i ON i.instrument = \
             e.instrument LEFT JOIN symbols n ON n.instrument = e.instrument AND n.day = e.day \
             WHERE e.day = $1 AND e.{sequence} > $2 AND e.{sequence} <= $3{only} \
             ORDER BY e.{sequence}"
        )
    }
}

/// Orders as they enter, each with itself as `o`, its firm `f` and its port `p`.
const ENTERED: &str = "(SELECT order_number AS sequence, order_number, day, time, instrument FROM \
                       orders WHERE replaces = 0) e JOIN orders o ON o.order_number = \
                       e.order_number AND o.day = e.day JOIN firms f ON f.firm = o.firm \
                       JOIN ports p ON p.port = o.port";
/// Orders that replace others, and orders that were modified in their place.
const MODIFIED: &str = "(SELECT order_number AS sequence, order_number, day, time, instrument, \
                            replaces AS prior, side, quantity AS leaves, shown FROM orders \
                        WHERE replaces <> 0 UNION ALL \
                        SELECT sequence, order_number, day, time, instrument, order_number, \
                            reason, leaves, 0 FROM order_events WHERE action = 'modified') e \
                        JOIN orders o ON o.order_number = e.order_number AND o.day = e.day \
                        JOIN orders r ON r.order_number = e.prior \
                        AND r.day BETWEEN e.day - 1 AND e.day \
                        JOIN firms f ON f.firm = o.firm JOIN ports p ON p.port = o.port";
/// The shares of such an order: those that are left, and those executed before.
const MODIFIED_QUANTITY: &str = "e.leaves + o.executed_before + COALESCE((SELECT \
                                 CAST(SUM(x.quantity) AS INTEGER) FROM executions x WHERE \
                                 x.order_number = o.order_number AND x.day = o.day AND \
                                 x.sequence < e.sequence), 0)";
/// An event of an order `o`.
const EVENT: &str = "order_events e JOIN orders o ON o.order_number = e.order_number AND \
                     o.day = e.day JOIN firms f ON f.firm = o.firm";
/// Shares that an order `o` lost. An immediate order that is dead on arrival has no such event in
/// the log, and loses all of them as it enters.
const CANCELED: &str = "(SELECT sequence, order_number, day, time, instrument, quantity, leaves, \
                            CASE WHEN action = 'canceled' THEN reason ELSE 'Q' END AS reason \
                        FROM order_events WHERE action IN ('canceled', 'self_match_canceled') \
                        UNION ALL \
                        SELECT order_number, order_number, day, time, instrument, quantity, 0, 'I' \
                        FROM orders WHERE order_state = 'D') e \
                        JOIN orders o ON o.order_number = e.order_number \
                        AND o.day BETWEEN e.day - 1 AND e.day \
                        JOIN firms f ON f.firm = o.firm";
/// A trade, and its orders `b` and `s`.
const TRADE: &str = "trades e JOIN orders b ON b.order_number = e.buy_order AND b.day = e.day \
                     JOIN orders s ON s.order_number = e.sell_order AND s.day = e.day \
                     JOIN firms bf ON bf.firm = e.buy_firm JOIN firms sf ON sf.firm = e.sell_firm";
/// The kind of sale when the trade was made: a Modify may have changed it since the order's entry.
const SALE: &str = "(SELECT x.side FROM executions x WHERE x.sequence >= e.match_number AND \
                    x.day = $1 AND x.side <> 'B' ORDER BY x.sequence LIMIT 1)";
/// A trade that was changed. It may be of an earlier day.
const AMENDED: &str = "trade_amendments e JOIN trades t ON t.match_number = e.match_number";

/// The LEI of the day, of the firm with this short name.
macro_rules! lei {
    ($firm:literal) => {
        concat!("COALESCE((SELECT lei FROM leis WHERE day = $1 AND code = ", $firm, ".code), '')")
    };
}
const ISIN: &str =
    "COALESCE((SELECT isin FROM isins WHERE day = $1 AND instrument = i.instrument), '')";
/// The symbol of the day.
const SYMBOL: &str = "COALESCE(n.symbol, i.symbol)";
/// The id that the client gave the order.
const CLIENT_ID: &str = "COALESCE((SELECT x.identifier FROM order_identifiers x WHERE \
                         x.order_number = o.order_number AND x.day = o.day), o.client_order_id)";
const ORDER_TYPE: &str = "CASE WHEN o.price = 2147483647 THEN 'MKT' ELSE 'LMT' END";

/// Left out like the price of a market order, unless the order waits for it.
const STOP_PRICE: &str = "COALESCE((SELECT c.stop_price FROM order_conditions c WHERE \
                          c.order_number = o.order_number AND c.waits = 1), 2147483647)";

const TIME_IN_FORCE: &str = "COALESCE((SELECT 'GTD=' || c.last_date FROM order_conditions c WHERE \
                             c.order_number = o.order_number AND \
                             c.last_date BETWEEN 1 AND 99991231), o.time_in_force)";

/// All kinds.
pub(super) const KINDS: &[Kind] = &[
    Kind {
        name: "OrderAccepted",
        from: ENTERED,
        sequence: "sequence",
        only: "",
        fields: &[
            ("eventTimestamp", "e.time", Time),
            ("orderKeyDate", "o.time", Time),
            ("orderID", "o.order_number", Id),
            ("symbol", SYMBOL, Text),
            ("isin", ISIN, Text),
            ("senderIMID", "f.code", Text),
            ("lei", lei!("f"), Text),
            ("session", "p.name", Text),
            ("routedOrderID", CLIENT_ID, Text),
            ("side", "o.side", Side),
            ("price", "o.price", Price),
            ("quantity", "o.quantity", Number),
            ("minQty", "o.min_quantity", Optional),
            ("displayQty", "o.shown", Optional),
            ("orderType", ORDER_TYPE, Text),
            ("stopPrice", STOP_PRICE, Price),
            ("timeInForce", TIME_IN_FORCE, TimeInForce),
            ("capacity", "o.capacity", Text),
            ("isoInd", "o.intermarket_sweep", Text),
            ("crossType", "o.cross_type", Text),
        ],
    },
    Kind {
        name: "OrderModified",
        from: MODIFIED,
        sequence: "sequence",
        only: "",
        fields: &[
            ("eventTimestamp", "e.time", Time),
            ("orderKeyDate", "o.time", Time),
            ("orderID", "o.order_number", Id),
            ("priorOrderKeyDate", "r.time", Time),
            ("priorOrderID", "e.prior", Id),
            ("symbol", SYMBOL, Text),
            ("isin", ISIN, Text),
            ("senderIMID", "f.code", Text),
            ("lei", lei!("f"), Text),
            ("session", "p.name", Text),
            ("routedOrderID", CLIENT_ID, Text),
            ("side", "e.side", Side),
            ("price", "o.price", Price),
            ("quantity", MODIFIED_QUANTITY, Number),
            ("leavesQty", "e.leaves", Number),
            ("minQty", "o.min_quantity", Optional),
            ("displayQty", "e.shown", Optional),
            ("orderType", ORDER_TYPE, Text),
            ("stopPrice", STOP_PRICE, Price),
            ("timeInForce", TIME_IN_FORCE, TimeInForce),
            ("capacity", "o.capacity", Text),
            ("isoInd", "o.intermarket_sweep", Text),
            ("crossType", "o.cross_type", Text),
        ],
    },
    Kind {
        name: "OrderCanceled",
        from: CANCELED,
        sequence: "sequence",
        only: "",
        fields: &[
            ("eventTimestamp", "e.time", Time),
            ("orderKeyDate", "o.time", Time),
            ("orderID", "o.order_number", Id),
            ("symbol", SYMBOL, Text),
            ("isin", ISIN, Text),
            ("senderIMID", "f.code", Text),
            ("lei", lei!("f"), Text),
            ("side", "o.side", Side),
            ("cancelQty", "e.quantity", Number),
            ("leavesQty", "e.leaves", Number),
            ("cancelReason", "e.reason", Text),
        ],
    },
    Kind {
        name: "OrderRestated",
        from: EVENT,
        sequence: "sequence",
        only: "e.action = 'restated'",
        fields: &[
            ("eventTimestamp", "e.time", Time),
            ("orderKeyDate", "o.time", Time),
            ("orderID", "o.order_number", Id),
            ("symbol", SYMBOL, Text),
            ("isin", ISIN, Text),
            ("senderIMID", "f.code", Text),
            ("lei", lei!("f"), Text),
            ("side", "o.side", Side),
            ("price", "e.price", Price),
            ("displayQty", "e.quantity", Number),
            ("restatementReason", "e.reason", Text),
        ],
    },
    Kind {
        name: "Trade",
        from: TRADE,
        sequence: "match_number",
        only: "",
        fields: &[
            ("eventTimestamp", "e.time", Time),
            ("tradeID", "e.match_number", Id),
            ("symbol", SYMBOL, Text),
            ("isin", ISIN, Text),
            ("price", "e.price", Price),
            ("quantity", "e.quantity", Number),
            ("crossType", "e.auction", Text),
            ("buyDetails", "", Begin),
            ("orderID", "e.buy_order", Id),
            ("orderKeyDate", "b.time", Time),
            ("senderIMID", "bf.code", Text),
            ("lei", lei!("bf"), Text),
            ("side", "b.side", Side),
            ("capacity", "b.capacity", Text),
            ("", "", End),
            ("sellDetails", "", Begin),
            ("orderID", "e.sell_order", Id),
            ("orderKeyDate", "s.time", Time),
            ("senderIMID", "sf.code", Text),
            ("lei", lei!("sf"), Text),
            ("side", SALE, Side),
            ("capacity", "s.capacity", Text),
            ("", "", End),
        ],
    },
    Kind {
        name: "OrderFilled",
        from: "executions e JOIN orders o ON o.order_number = e.order_number AND o.day = e.day \
               JOIN firms f ON f.firm = e.firm",
        sequence: "sequence",
        only: "",
        fields: &[
            ("eventTimestamp", "e.time", Time),
            ("orderKeyDate", "o.time", Time),
            ("orderID", "e.order_number", Id),
            ("tradeID", "e.match_number", Id),
            ("symbol", SYMBOL, Text),
            ("isin", ISIN, Text),
            ("senderIMID", "f.code", Text),
            ("lei", lei!("f"), Text),
            ("side", "e.side", Side),
            ("price", "e.price", Price),
            ("quantity", "e.quantity", Number),
            ("leavesQty", "e.leaves", Number),
            ("capacity", "o.capacity", Text),
            ("liquidityCode", "e.liquidity", Text),
        ],
    },
    Kind {
        name: "TradeBreak",
        from: AMENDED,
        sequence: "sequence",
        only: "e.action = 'busted'",
        fields: &[
            ("eventTimestamp", "e.time", Time),
            ("tradeID", "e.match_number", Id),
            ("tradeKeyDate", "t.time", Time),
            ("symbol", SYMBOL, Text),
            ("isin", ISIN, Text),
            ("price", "e.old_price", Price),
            ("quantity", "e.quantity", Number),
            ("reason", "e.reason", Text),
        ],
    },
    Kind {
        name: "TradeCorrection",
        from: AMENDED,
        sequence: "sequence",
        only: "e.action = 'corrected'",
        fields: &[
            ("eventTimestamp", "e.time", Time),
            ("tradeID", "e.match_number", Id),
            ("tradeKeyDate", "t.time", Time),
            ("symbol", SYMBOL, Text),
            ("isin", ISIN, Text),
            ("price", "e.price", Price),
            ("priorPrice", "e.old_price", Price),
            ("quantity", "e.quantity", Number),
            ("reason", "e.reason", Text),
        ],
    },
];
