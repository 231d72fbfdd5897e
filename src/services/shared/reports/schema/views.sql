-- The views that answer questions. They are created again whenever this text changes.
--
-- Prices are in units of 10^-price_decimals, cash in units of 10^-cash_decimals. A carried order gets a new number,
-- and the night belongs to the next day. So tables are joined by day too: PostgreSQL looks at one or two partitions.
--
-- A row has the symbol of its day. A day that has not begun may have no row in `symbols` yet; the present one holds.

-- Trades that were not busted, at their corrected prices.
CREATE VIEW standing_trades AS
SELECT
    t.match_number, t.day, t.time, t.instrument, t.quantity, t.currency,
    COALESCE(a.price, t.price) AS price,
    COALESCE(a.notional, t.notional) AS notional,
    t.aggressor, t.auction, t.buy_order, t.buy_firm, t.buy_account, t.sell_order, t.sell_firm, t.sell_account,
    COALESCE(a.buy_fee, t.buy_fee) AS buy_fee,
    COALESCE(a.sell_fee, t.sell_fee) AS sell_fee
FROM trades t
LEFT JOIN amended_trades a ON a.match_number = t.match_number
WHERE a.action IS NULL OR a.action <> 'busted';

-- Executions that were not busted, at their corrected prices and fees.
CREATE VIEW standing_executions AS
SELECT
    e.sequence, e.day, e.time, e.match_number, e.order_number, e.contra_order, e.firm, e.account, e.instrument,
    e.side, e.liquidity, e.quantity, e.leaves, e.currency,
    COALESCE(a.price, e.price) AS price,
    COALESCE(a.notional, e.notional) AS notional,
    COALESCE(CASE WHEN e.side = 'B' THEN a.buy_fee ELSE a.sell_fee END, e.fee) AS fee,
    COALESCE(a.action, '') AS amended
FROM executions e
LEFT JOIN amended_trades a ON a.match_number = e.match_number
WHERE a.action IS NULL OR a.action <> 'busted';

-- Candles computed from standing trades, to check the table `candles`.
CREATE VIEW traded_candles AS
SELECT
    g.instrument, g.time, g.day, o.price AS open, g.high, g.low, c.price AS close, g.volume, g.notional, g.trades
FROM (
    SELECT
        t.instrument, t.time - t.time % 60000000000 AS time, t.day,
        MIN(t.match_number) AS first_match, MAX(t.match_number) AS last_match,
        MAX(t.price) AS high, MIN(t.price) AS low,
        CAST(SUM(t.quantity) AS INTEGER) AS volume, CAST(SUM(t.notional) AS INTEGER) AS notional,
        COUNT(*) AS trades
    FROM standing_trades t
    GROUP BY t.instrument, t.time - t.time % 60000000000, t.day
) g
JOIN standing_trades o ON o.match_number = g.first_match AND o.day = g.day
JOIN standing_trades c ON c.match_number = g.last_match AND c.day = g.day;

-- Orders with their open shares, from the last event that has their number, and their state. Busted shares count
-- neither as executed nor as open. The average price is rounded to the nearest unit.
CREATE VIEW report_orders AS
SELECT
    s.order_number, s.time, s.firm, s.account, s.symbol, s.side, s.price, s.price_decimals, s.quantity, s.executed,
    CASE WHEN s.successor <> 0 THEN 0 ELSE s.leaves END AS leaves,
    CASE
        WHEN s.successor <> 0 THEN COALESCE((
            SELECT CASE WHEN c.day = s.day THEN 'triggered' ELSE 'carried' END FROM order_conditions c
            WHERE c.order_number = s.successor AND c.first_order <> c.order_number
        ), 'replaced')
        -- For EXISTS, PostgreSQL would read all executions into a hash table.
        WHEN (
            SELECT MIN(e.leaves) FROM executions e WHERE e.order_number = s.order_number AND e.day = s.day
        ) = 0 THEN 'filled'
        WHEN s.leaves = 0 THEN 'canceled'
        WHEN s.executed > 0 THEN 'partly filled'
        ELSE 'open'
    END AS state,
    s.replaces, s.successor, s.time_in_force, s.port, s.user_ref_num, s.client_order_id, s.day, s.instrument,
    COALESCE((
        SELECT (CAST(SUM(e.price * e.quantity) AS INTEGER) + CAST(SUM(e.quantity) AS INTEGER) / 2)
            / CAST(SUM(e.quantity) AS INTEGER)
        FROM standing_executions e WHERE e.order_number = s.order_number AND e.day = s.day
    ), 0) AS average_price
FROM (
    SELECT
        o.order_number, o.time, f.code AS firm, o.account, COALESCE(n.symbol, i.symbol) AS symbol, o.side, o.price,
        i.price_decimals, o.quantity,
        COALESCE((
            SELECT CAST(SUM(e.quantity) AS INTEGER) FROM standing_executions e
            WHERE e.order_number = o.order_number AND e.day = o.day
        ), 0) AS executed,
        COALESCE((
            SELECT l.leaves FROM (
                SELECT e.sequence, e.leaves FROM executions e
                WHERE e.order_number = o.order_number AND e.day = o.day
                UNION ALL
                SELECT v.sequence, v.leaves FROM order_events v
                WHERE v.order_number = o.order_number AND v.day BETWEEN o.day AND o.day + 1
                    AND v.action IN ('canceled', 'self_match_canceled', 'modified')
            ) l ORDER BY l.sequence DESC LIMIT 1
        ), CASE WHEN o.order_state = 'D' THEN 0 ELSE o.quantity END) AS leaves,
        COALESCE((
            SELECT r.order_number FROM orders r
            WHERE r.replaces = o.order_number AND r.replaces <> 0 AND r.day BETWEEN o.day AND o.day + 1
        ), 0) AS successor,
        o.replaces, o.time_in_force, p.name AS port, o.user_ref_num,
        COALESCE((
            SELECT x.identifier FROM order_identifiers x WHERE x.order_number = o.order_number AND x.day = o.day
        ), o.client_order_id) AS client_order_id, o.day, o.instrument
    FROM orders o
    JOIN instruments i ON i.instrument = o.instrument
    JOIN firms f ON f.firm = o.firm
    JOIN ports p ON p.port = o.port
    LEFT JOIN symbols n ON n.instrument = o.instrument AND n.day = o.day
) s;

CREATE VIEW report_executions AS
SELECT
    e.sequence, e.time, e.match_number, e.order_number, f.code AS firm, e.account,
    COALESCE(n.symbol, i.symbol) AS symbol, e.side, e.liquidity,
    e.price, i.price_decimals, e.quantity, e.leaves, c.code AS currency, e.notional, e.fee, c.cash_decimals,
    e.day, e.instrument, e.amended
FROM standing_executions e
JOIN instruments i ON i.instrument = e.instrument
JOIN currencies c ON c.currency = e.currency
JOIN firms f ON f.firm = e.firm
LEFT JOIN symbols n ON n.instrument = e.instrument AND n.day = e.day;

-- All trades. A corrected one has its present terms, a busted one those with which it was made.
CREATE VIEW report_trades AS
SELECT
    t.match_number, t.time, COALESCE(n.symbol, i.symbol) AS symbol,
    CASE WHEN a.action = 'corrected' THEN a.price ELSE t.price END AS price,
    i.price_decimals, t.quantity, c.code AS currency,
    CASE WHEN a.action = 'corrected' THEN a.notional ELSE t.notional END AS notional,
    c.cash_decimals, t.aggressor, t.auction,
    t.buy_order, bf.code AS buy_firm, t.buy_account,
    CASE WHEN a.action = 'corrected' THEN a.buy_fee ELSE t.buy_fee END AS buy_fee,
    t.sell_order, sf.code AS sell_firm, t.sell_account,
    CASE WHEN a.action = 'corrected' THEN a.sell_fee ELSE t.sell_fee END AS sell_fee,
    COALESCE(a.action, '') AS amended,
    t.day, t.instrument, t.price AS original_price
FROM trades t
JOIN instruments i ON i.instrument = t.instrument
JOIN currencies c ON c.currency = t.currency
JOIN firms bf ON bf.firm = t.buy_firm
JOIN firms sf ON sf.firm = t.sell_firm
LEFT JOIN amended_trades a ON a.match_number = t.match_number
LEFT JOIN symbols n ON n.instrument = t.instrument AND n.day = t.day;

CREATE VIEW report_rejects AS
SELECT
    r.sequence, r.time, f.code AS firm, p.name AS port, r.account, r.symbol, r.side, r.price,
    COALESCE(i.price_decimals, 0) AS price_decimals, r.quantity, r.reason, r.user_ref_num, r.client_order_id,
    r.day, COALESCE(i.instrument, 0) AS instrument
FROM rejects r
JOIN firms f ON f.firm = r.firm
JOIN ports p ON p.port = r.port
LEFT JOIN symbols n ON n.symbol = r.symbol AND n.day = r.day
LEFT JOIN instruments i ON i.instrument = n.instrument;

-- Cash of an account on each day: opening balance, changes and closing balance.
CREATE VIEW report_cash AS
SELECT
    COALESCE(d.date, 0) AS date, b.account, f.code AS firm, c.code AS currency, b.opening, b.transferred, b.traded,
    b.fees, b.opening + b.transferred + b.traded + b.fees AS closing, c.cash_decimals, b.day,
    CASE WHEN EXISTS (
        SELECT 1 FROM balances l
        WHERE l.account = b.account AND l.currency = b.currency AND l.instrument = 0 AND l.day > b.day
    ) THEN 0 ELSE 1 END AS is_last
FROM balances b
LEFT JOIN days d ON d.day = b.day
JOIN currencies c ON c.currency = b.currency
JOIN accounts a ON a.account = b.account
JOIN firms f ON f.firm = a.firm;

-- Shares of an account on each day: opening balance, changes and closing balance.
CREATE VIEW report_positions AS
SELECT
    COALESCE(d.date, 0) AS date, b.account, f.code AS firm, COALESCE(n.symbol, i.symbol) AS symbol,
    b.opening, b.transferred, b.traded, b.opening + b.transferred + b.traded AS closing, b.day, b.instrument,
    CASE WHEN EXISTS (
        SELECT 1 FROM balances l
        WHERE l.account = b.account AND l.currency = 0 AND l.instrument = b.instrument AND l.day > b.day
    ) THEN 0 ELSE 1 END AS is_last
FROM balances b
LEFT JOIN days d ON d.day = b.day
JOIN instruments i ON i.instrument = b.instrument
JOIN accounts a ON a.account = b.account
JOIN firms f ON f.firm = a.firm
LEFT JOIN symbols n ON n.instrument = b.instrument AND n.day = b.day;

-- Fees less rebates of an account on each day. For the account that receives fees they are negative.
CREATE VIEW report_fees AS
SELECT
    COALESCE(d.date, 0) AS date, b.account, f.code AS firm, c.code AS currency, -b.fees AS fee, c.cash_decimals, b.day
FROM balances b
LEFT JOIN days d ON d.day = b.day
JOIN currencies c ON c.currency = b.currency
JOIN accounts a ON a.account = b.account
JOIN firms f ON f.firm = a.firm
WHERE b.fees <> 0;

-- Every event of an order.
CREATE VIEW report_order_life AS
SELECT
    o.order_number, o.order_number AS sequence, o.time,
    CASE
        WHEN o.replaces = 0 THEN 'accepted'
        WHEN (SELECT c.first_order FROM order_conditions c WHERE c.order_number = o.order_number) <> o.order_number
        THEN 'continues ' || o.replaces
        ELSE 'replaces ' || o.replaces
    END AS action,
    o.side, o.price, o.quantity, CASE WHEN o.order_state = 'D' THEN 0 ELSE o.quantity END AS leaves,
    '' AS reason, 0 AS match_number, o.instrument, o.day
FROM orders o
UNION ALL
SELECT
    v.order_number, v.sequence, v.time, v.action, '', v.price, v.quantity, v.leaves, v.reason, 0, v.instrument, v.day
FROM order_events v
UNION ALL
SELECT
    e.order_number, e.sequence, e.time, 'executed', e.side, e.price, e.quantity, e.leaves, e.liquidity,
    e.match_number, e.instrument, e.day
FROM executions e
UNION ALL
SELECT
    e.order_number, a.sequence, a.time, a.action, e.side,
    CASE WHEN a.action = 'busted' THEN a.old_price ELSE a.price END, a.quantity,
    (
        SELECT l.leaves FROM (
            SELECT x.sequence, x.leaves FROM executions x WHERE x.order_number = e.order_number AND x.day = e.day
            UNION ALL
            SELECT v.sequence, v.leaves FROM order_events v
            WHERE v.order_number = e.order_number AND v.day BETWEEN e.day AND e.day + 1
                AND v.action IN ('canceled', 'self_match_canceled', 'modified')
            UNION ALL
            SELECT r.order_number, 0 FROM orders r
            WHERE r.replaces = e.order_number AND r.replaces <> 0 AND r.day BETWEEN e.day AND e.day + 1
        ) l WHERE l.sequence < a.sequence ORDER BY l.sequence DESC LIMIT 1
    ), a.reason, a.match_number, e.instrument, e.day
FROM executions e
JOIN trade_amendments a ON a.match_number = e.match_number AND a.day >= e.day;

-- Standing executions, with transfers and corporate actions. Gains are computed from these.
CREATE VIEW share_movements AS
SELECT
    e.account, e.instrument, e.sequence, e.time, 'trade' AS kind, e.currency,
    CASE WHEN e.side = 'B' THEN e.quantity ELSE -e.quantity END AS amount, 0 AS balance,
    e.notional, e.fee, e.day
FROM standing_executions e
UNION ALL
SELECT t.account, t.instrument, t.sequence, t.time, t.kind, 0, t.amount, t.balance, 0, 0, t.day
FROM transfers t WHERE t.currency = 0
UNION ALL
SELECT t.account, t.instrument, t.sequence, t.time, t.kind, t.currency, 0, 0, t.amount, 0, t.day
FROM transfers t WHERE t.currency <> 0 AND t.instrument <> 0;

CREATE VIEW splits AS
SELECT
    a.sequence, a.day, a.instrument, CAST(a.details ->> 'new_shares' AS INTEGER) AS new_shares,
    CAST(a.details ->> 'old_shares' AS INTEGER) AS old_shares
FROM audit_trail a WHERE a.action = 'SharesSplit';

-- Every change of an account's cash or shares, except fees that it received, which are only in its balances.
CREATE VIEW movements AS
SELECT
    t.account, t.currency, CASE WHEN t.currency = 0 THEN t.instrument ELSE 0 END AS instrument, t.day, t.sequence,
    t.time, t.kind, t.amount, 0 AS match_number
FROM transfers t
UNION ALL
SELECT
    e.account, e.currency, 0, e.day, e.sequence, e.time, 'trade',
    CASE WHEN e.side = 'B' THEN -e.notional ELSE e.notional END, e.match_number
FROM executions e
UNION ALL
SELECT e.account, e.currency, 0, e.day, e.sequence, e.time, 'fee', -e.fee, e.match_number
FROM executions e WHERE e.fee <> 0
UNION ALL
SELECT
    e.account, 0, e.instrument, e.day, e.sequence, e.time, 'trade',
    CASE WHEN e.side = 'B' THEN e.quantity ELSE -e.quantity END, e.match_number
FROM executions e
UNION ALL
SELECT
    a.buy_account, a.currency, 0, a.day, a.sequence, a.time, a.action, a.old_notional - a.notional, a.match_number
FROM trade_amendments a
UNION ALL
SELECT
    a.sell_account, a.currency, 0, a.day, a.sequence, a.time, a.action, a.notional - a.old_notional, a.match_number
FROM trade_amendments a
UNION ALL
SELECT a.buy_account, a.currency, 0, a.day, a.sequence, a.time, 'fee', a.buy_old_fee - a.buy_fee, a.match_number
FROM trade_amendments a WHERE a.buy_old_fee <> a.buy_fee
UNION ALL
SELECT a.sell_account, a.currency, 0, a.day, a.sequence, a.time, 'fee', a.sell_old_fee - a.sell_fee, a.match_number
FROM trade_amendments a WHERE a.sell_old_fee <> a.sell_fee
UNION ALL
SELECT a.buy_account, 0, a.instrument, a.day, a.sequence, a.time, a.action, -a.quantity, a.match_number
FROM trade_amendments a WHERE a.action = 'busted'
UNION ALL
SELECT a.sell_account, 0, a.instrument, a.day, a.sequence, a.time, a.action, a.quantity, a.match_number
FROM trade_amendments a WHERE a.action = 'busted';

-- Standing trades with both accounts, from the side of each.
CREATE VIEW report_counterparties AS
SELECT
    e.account, f.code AS firm, CASE WHEN e.side = 'B' THEN t.sell_account ELSE t.buy_account END AS with_account,
    w.code AS with_firm,
    COALESCE(n.symbol, i.symbol) AS symbol, e.side, e.quantity,
    e.notional, c.code AS currency, c.cash_decimals, e.sequence, e.day, e.instrument
FROM standing_executions e
JOIN trades t ON t.match_number = e.match_number AND t.day = e.day
JOIN instruments i ON i.instrument = e.instrument
JOIN currencies c ON c.currency = e.currency
JOIN firms f ON f.firm = e.firm
JOIN firms w ON w.firm = CASE WHEN e.side = 'B' THEN t.sell_firm ELSE t.buy_firm END
LEFT JOIN symbols n ON n.instrument = e.instrument AND n.day = e.day;

-- Standing executions beside the average price in their minute. A positive difference is better than average.
CREATE VIEW report_best_execution AS
SELECT
    s.sequence, s.time, s.order_number, s.firm, s.account, s.symbol, s.side, s.price, s.price_decimals, s.quantity,
    s.notional, s.average_notional,
    CASE WHEN s.side = 'B' THEN s.average_notional - s.notional ELSE s.notional - s.average_notional END AS difference,
    s.cash_decimals, s.day, s.instrument
FROM (
    SELECT
        e.sequence, e.time, e.order_number, f.code AS firm, e.account, COALESCE(n.symbol, i.symbol) AS symbol,
        e.side, e.price, i.price_decimals, e.quantity, e.notional,
        m.notional / m.volume * e.quantity + m.notional % m.volume * e.quantity / m.volume AS average_notional,
        c.cash_decimals, e.day, e.instrument
    FROM standing_executions e
    JOIN candles m ON m.instrument = e.instrument AND m.time = e.time - e.time % 60000000000 AND m.day = e.day
    JOIN instruments i ON i.instrument = e.instrument
    JOIN currencies c ON c.currency = e.currency
    JOIN firms f ON f.firm = e.firm
    LEFT JOIN symbols n ON n.instrument = e.instrument AND n.day = e.day
    WHERE m.volume > 0
) s;

CREATE VIEW report_candles AS
SELECT
    m.time, COALESCE(n.symbol, i.symbol) AS symbol, m.open, m.high, m.low, m.close, i.price_decimals, m.volume,
    m.notional, c.cash_decimals, m.trades, m.day, m.instrument
FROM candles m
JOIN instruments i ON i.instrument = m.instrument
JOIN currencies c ON c.currency = i.currency
LEFT JOIN symbols n ON n.instrument = m.instrument AND n.day = m.day;

-- Actions of operators, and of the exchange itself, which have an empty port.
CREATE VIEW report_audit AS
SELECT
    a.sequence, a.time, COALESCE(p.name, '') AS port, a.request, a.action,
    COALESCE(n.symbol, i.symbol, '') AS symbol, a.details, a.day, a.instrument,
    -- A signature holds until the port's next one, or its next login. No session outlasts the start of a day.
    CASE WHEN p.kind = 'A' THEN COALESCE((
        SELECT s.details ->> 'person' FROM audit_trail s
        WHERE s.port = a.port AND s.sequence <= a.sequence AND s.action IN ('Signed', 'PortWentUp')
            AND s.day BETWEEN a.day - 1 AND a.day
        ORDER BY s.sequence DESC LIMIT 1
    ), '') ELSE '' END AS person
FROM audit_trail a
LEFT JOIN ports p ON p.port = a.port
LEFT JOIN instruments i ON i.instrument = a.instrument
LEFT JOIN symbols n ON n.instrument = a.instrument AND n.day = a.day;

-- Applicants with the last decision about each.
CREATE VIEW report_applicants AS
SELECT
    a.applicant, a.time, COALESCE(d.decision, 'pending') AS decision, COALESCE(d.account, 0) AS account,
    COALESCE(d.decided_by, '') AS decided_by, COALESCE(d.reason, '') AS reason,
    (SELECT COUNT(*) FROM applicant_documents c WHERE c.applicant = a.applicant) AS documents,
    CASE WHEN a.personal = '' THEN 'erased' ELSE 'sealed' END AS personal
FROM applicants a
LEFT JOIN applicant_decisions d
    ON d.applicant = a.applicant
    AND d.number = (SELECT MAX(l.number) FROM applicant_decisions l WHERE l.applicant = a.applicant);
