-- The trades of the report's dates.
dated_trades AS NOT MATERIALIZED (
    SELECT
        t.*, d.date, CASE WHEN t.aggressor = 'B' THEN t.buy_firm ELSE t.sell_firm END AS taker_firm,
        CASE WHEN t.aggressor = 'B' THEN t.buy_account ELSE t.sell_account END AS taker
    FROM standing_trades t JOIN days d ON d.day = t.day
    WHERE t.day BETWEEN $1 AND $2 AND t.match_number BETWEEN $3 AND $4
),
-- The price before a date's first trade: its reference price, or else the last trade before it, unless a corporate
-- action has come in between.
openings AS MATERIALIZED (
    SELECT g.date, g.instrument, g.first, COALESCE((
        SELECT NULLIF(p.reference_price, 0) FROM day_prices p WHERE p.instrument = g.instrument AND p.day = g.day
    ), ({last_price}), (SELECT t.price FROM dated_trades t WHERE t.match_number = g.first)) AS price
    FROM (SELECT date, instrument, MIN(day) AS day, MIN(match_number) AS first FROM dated_trades GROUP BY 1, 2) g
),
-- Each trade with the price before it.
steps AS (
    SELECT
        t.match_number, t.date, t.day, t.time, t.instrument, t.price, t.quantity, t.aggressor, t.auction,
        t.buy_firm, t.buy_account, t.sell_firm, t.sell_account, t.taker_firm, t.taker, t.time / 60000000000 AS clock,
        COALESCE(LAG(t.price) OVER (PARTITION BY t.date, t.instrument ORDER BY t.match_number), o.price) AS prior
    FROM dated_trades t JOIN openings o ON o.date = t.date AND o.instrument = t.instrument
)
