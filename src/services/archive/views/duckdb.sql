-- Views of Rialto's archive for DuckDB. Define the macro archive_root() first:
-- docs/operating/analytics.md shows how.

-- A table of all finished days. Only their directories are named by ten digits.
CREATE OR REPLACE MACRO archive(name) AS TABLE
SELECT
    CAST(strptime('20' || parse_path(filename)[-2][1:6], '%Y%m%d') AS DATE) AS date,
    parse_path(filename)[-2] AS session,
    * EXCLUDE (filename)
FROM read_parquet(
    archive_root() || '/' || repeat('[0-9]', 10) || '/' || name || '-*.parquet',
    filename = true, hive_partitioning = false
);

-- Trades that were not busted, with their corrected terms. The last amendment holds, and it can be
-- in a later session than its trade.
CREATE OR REPLACE VIEW standing_trades AS
SELECT t.* REPLACE (
    coalesce(a.price, t.price) AS price,
    coalesce(a.notional, t.notional) AS notional,
    coalesce(a.buy_fee, t.buy_fee) AS buy_fee,
    coalesce(a.sell_fee, t.sell_fee) AS sell_fee
)
FROM archive('trades') t
LEFT JOIN (
    SELECT DISTINCT ON (match_number) * FROM archive('trade_amendments') ORDER BY sequence DESC
) a ON a.match_number = t.match_number
WHERE a.action IS DISTINCT FROM 'busted';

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
    date, symbol, count(*) AS trades, sum(quantity) AS volume, currency, sum(notional) AS turnover,
    cash_decimals
FROM standing_trades
GROUP BY date, symbol, currency, cash_decimals;

-- Orders and replaces for each execution, rounded down. Without an execution it is their number.
CREATE OR REPLACE VIEW order_ratios AS
SELECT
    date, symbol, firm, account, sum(is_order) AS orders, sum(1 - is_order) AS executions,
    orders // greatest(executions, 1) AS ratio
FROM (
    SELECT date, symbol, firm, account, 1 AS is_order FROM archive('orders')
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
WITH manifests AS (
    SELECT
        parse_path(filename)[-2] AS session,
        manifest.events.first_sequence AS first_event,
        lag(manifest.events.last_sequence) OVER (ORDER BY first_event) AS event_before,
        list_sum([
            it."rows" FOR it IN manifest.files
            IF regexp_matches(it.name, '^(orders|trades|trade_amendments)-')
        ]) AS listed
    FROM read_json(
        archive_root() || '/' || repeat('[0-9]', 10) || '/manifest.json',
        filename = true, hive_partitioning = false,
        columns = {manifest: 'STRUCT(
            events STRUCT(first_sequence BIGINT, last_sequence BIGINT),
            files STRUCT(name TEXT, "rows" BIGINT)[]
        )'}
    )
), tables AS (
    SELECT session, count(*) AS found FROM (
        SELECT session FROM archive('orders')
        UNION ALL SELECT session FROM archive('trades')
        UNION ALL SELECT session FROM archive('trade_amendments')
    )
    GROUP BY session
)
SELECT
    CAST(strptime('20' || session[1:6], '%Y%m%d') AS DATE) AS date,
    session,
    CASE
        WHEN first_event IS NULL THEN 'its manifest is missing'
        WHEN first_event <> event_before + 1 THEN 'the day before it is missing'
        WHEN coalesce(listed, 0) <> coalesce(found, 0) THEN 'a file of it is missing'
    END AS problem
FROM manifests FULL JOIN tables USING (session)
WHERE problem IS NOT NULL;
