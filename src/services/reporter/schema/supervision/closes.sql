-- The accounts of the trades that set a date's close (its closing auction, or else its last round lot), and those that
-- drove the price there in the twenty minutes before.
WITH run_up AS (
    SELECT
        t.date, t.instrument, t.quantity, t.price, t.aggressor, t.buy_firm, t.buy_account, t.sell_firm, t.sell_account,
        l.day, l.time, l.price AS close, t.time AS moment,
        CASE WHEN t.match_number = l.match_number OR t.time = l.time AND t.auction = 'C' THEN t.quantity ELSE 0 END AS closing,
        FIRST_VALUE(t.prior) OVER w AS old_price, MAX(t.prior) OVER w AS high, MIN(t.prior) OVER w AS low
    FROM (
        SELECT MAX(t.match_number) AS match_number
        FROM dated_trades t JOIN instruments i ON i.instrument = t.instrument
        WHERE t.auction = 'C' OR t.quantity >= i.round_lot GROUP BY t.date, t.instrument
    ) g
    JOIN dated_trades l ON l.match_number = g.match_number
    JOIN steps t ON t.date = l.date AND t.instrument = l.instrument AND t.match_number <= l.match_number
        AND t.time > l.time - 1200000000000
    WINDOW w AS (PARTITION BY t.date, t.instrument ORDER BY t.match_number)
),
-- Only a new high or low drives the price, not the bounce between bid and offer. A resting order drives nothing.
sides AS (
    SELECT
        r.*, s.side, s.sign, CASE WHEN s.sign = 1 THEN buy_firm ELSE sell_firm END AS firm,
        CASE WHEN s.sign = 1 THEN buy_account ELSE sell_account END AS account,
        CASE WHEN aggressor NOT IN (s.side, '') THEN 0 WHEN s.sign = 1 AND price > high THEN price - high
            WHEN s.sign = -1 AND price < low THEN low - price ELSE 0 END AS step
    FROM run_up r CROSS JOIN (SELECT 'B' AS side, 1 AS sign UNION ALL SELECT 'S', -1) s
    WHERE closing > 0 OR aggressor = '' OR price > high OR price < low
),
-- The orders of an auction share its step.
accounts AS (
    SELECT
        date, instrument, day, time, side, sign, firm, account, old_price, close,
        CAST(SUM(closing) AS BIGINT) AS quantity, SUM(driven) AS driven,
        CAST(SUM(SUM(closing)) OVER (PARTITION BY date, instrument, side) AS BIGINT) AS volume
    FROM (
        SELECT sides.*, CASE WHEN aggressor = ''
            THEN SUM(step) OVER a * 1.0 * quantity / SUM(quantity) OVER a ELSE step END AS driven
        FROM sides WINDOW a AS (PARTITION BY instrument, moment, side, aggressor)
    ) s
    GROUP BY 1, 2, 3, 4, 5, 6, 7, 8, 9, 10
)
SELECT * FROM (
    SELECT
        a.*, quantity * 100 / volume AS percent, (close - old_price) * 10000 / old_price AS move_bps,
        CASE WHEN sign * (close - old_price) * 10000 / old_price >= $5 AND driven * 2 > ABS(close - old_price)
            THEN 1 ELSE 0 END AS alert
    FROM accounts a
) a
WHERE quantity > 0 OR alert = 1
