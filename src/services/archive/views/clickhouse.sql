-- Views of Rialto's archive for ClickHouse. Define archive_files and archive_texts first:
-- docs/operating/analytics.md shows how.

-- A table of all finished days. Only their directories are named by ten digits.
CREATE OR REPLACE VIEW archive AS
SELECT
    toDate('20' || left(session, 6)) AS date,
    splitByChar('/', _path)[-2] AS session,
    * EXCEPT (_path)
FROM archive_files(glob = repeat('{0..9}', 10) || '/' || {name:String} || '-*.parquet');

-- Trades that were not busted, with their corrected terms. The last amendment holds, and it can be
-- in a later session than its trade.
CREATE OR REPLACE VIEW standing_trades AS
SELECT t.* REPLACE (
    if(a.action = 'corrected', a.new_price, t.price) AS price,
    if(a.action = 'corrected', a.new_notional, t.notional) AS notional,
    if(a.action = 'corrected', a.new_buy_fee, t.buy_fee) AS buy_fee,
    if(a.action = 'corrected', a.new_sell_fee, t.sell_fee) AS sell_fee
)
FROM archive(name = 'trades') AS t
LEFT JOIN (
    SELECT
        match_number AS amended, action, price AS new_price, notional AS new_notional,
        buy_fee AS new_buy_fee, sell_fee AS new_sell_fee
    FROM archive(name = 'trade_amendments')
    ORDER BY sequence DESC LIMIT 1 BY match_number
) AS a ON a.amended = t.match_number
-- Without an amendment the action is empty, or null with the setting join_use_nulls.
WHERE ifNull(a.action, '') <> 'busted';

-- Each side of a standing trade. The side of a short sale is S too.
CREATE OR REPLACE VIEW account_trades AS
SELECT
    date, time, match_number, buy_firm AS firm, buy_account AS account, buy_order AS order_number,
    symbol, 'B' AS side, quantity, price, price_decimals, currency, notional, buy_fee AS fee,
    cash_decimals
FROM standing_trades
UNION ALL
SELECT
    date, time, match_number, sell_firm, sell_account, sell_order,
    symbol, 'S', quantity, price, price_decimals, currency, notional, sell_fee, cash_decimals
FROM standing_trades;

CREATE OR REPLACE VIEW daily_volumes AS
SELECT
    date, symbol, count(*) AS trades, sum(quantity) AS volume, currency,
    -- A sum of Int64 would overflow without an error.
    sum(toInt128(notional)) AS turnover,
    cash_decimals
FROM standing_trades
GROUP BY date, symbol, currency, cash_decimals;

-- Orders and replaces for each execution, rounded down. Without an execution it is their number.
CREATE OR REPLACE VIEW order_ratios AS
SELECT
    date, symbol, firm, account, sum(is_order) AS orders, sum(1 - is_order) AS executions,
    intDiv(orders, greatest(executions, 1)) AS ratio
FROM (
    SELECT date, symbol, firm, account, 1 AS is_order FROM archive(name = 'orders')
    -- The exchange itself enters an order again when it carries it (the original's number is 0) or
    -- triggers it (the number stays). order_conditions says so too, but may have no file at all.
    WHERE action = 'accepted'
        OR (action = 'replaced' AND orig_user_ref_num <> 0 AND orig_user_ref_num <> user_ref_num)
    UNION ALL
    SELECT date, symbol, firm, account, 0 FROM account_trades
)
GROUP BY date, symbol, firm, account;

-- The days that the other views lack, or have only in part. Without a row here they are whole from
-- their first day to their last.
CREATE OR REPLACE VIEW missing_days AS
SELECT
    toDate('20' || left(session, 6)) AS date,
    session,
    multiIf(
        sum(is_manifest) = 0, 'its manifest is missing',
        sum(follows_gap) > 0, 'the day before it is missing',
        sum(unfound_rows) <> 0, 'a file of it is missing',
        ''
    ) AS problem
FROM (
    SELECT
        session,
        1 AS is_manifest,
        first_event <> lagInFrame(last_event + 1, 1, first_event) OVER (ORDER BY first_event)
            AS follows_gap,
        listed AS unfound_rows
    FROM (
        SELECT
            splitByChar('/', _path)[-2] AS session,
            JSONExtractInt(json, 'manifest', 'events', 'first_sequence') AS first_event,
            JSONExtractInt(json, 'manifest', 'events', 'last_sequence') AS last_event,
            arraySum(
                it -> if(match(it.1, '^(orders|trades|trade_amendments)-'), it.2, 0),
                JSONExtract(json, 'manifest', 'files', 'Array(Tuple(name String, rows Int64))')
            ) AS listed
        FROM archive_texts(glob = repeat('{0..9}', 10) || '/manifest*.json')
    )
    UNION ALL SELECT session, 0, 0, -1 FROM archive(name = 'orders')
    UNION ALL SELECT session, 0, 0, -1 FROM archive(name = 'trades')
    UNION ALL SELECT session, 0, 0, -1 FROM archive(name = 'trade_amendments')
)
GROUP BY session
HAVING problem <> '';
