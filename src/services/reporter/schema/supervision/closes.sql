-- The accounts of the trades that set a date's close: those of its closing auction, or else its last round lot.
WITH closing AS (
    SELECT t.* FROM (
        SELECT MAX(t.match_number) AS match_number, MAX(t.day) AS day
        FROM dated_trades t JOIN instruments i ON i.instrument = t.instrument
        WHERE t.auction = 'C' OR t.quantity >= i.round_lot GROUP BY t.date, t.instrument
    ) g
    JOIN trades l ON l.match_number = g.match_number AND l.day = g.day
    JOIN dated_trades t ON t.instrument = l.instrument AND t.time = l.time
        AND (t.match_number = l.match_number OR t.auction = 'C' AND l.auction = 'C')
),
-- The price before them is that of an earlier moment, since an order that sweeps the book makes several trades.
prices AS (
    SELECT c.*, COALESCE((
        SELECT t.price FROM dated_trades t
        WHERE t.instrument = c.instrument AND t.date = c.date AND t.match_number < c.first AND t.time < c.time
        ORDER BY t.match_number DESC LIMIT 1
    ), (
        SELECT NULLIF(p.reference_price, 0) FROM day_prices p WHERE p.instrument = c.instrument AND p.day = c.day
    ), c.close) AS old_price
    FROM (
        SELECT
            date, instrument, day, time, MIN(match_number) AS first, MAX(price) AS close,
            CAST(SUM(quantity) AS BIGINT) AS volume
        FROM closing GROUP BY 1, 2, 3, 4
    ) c
)
SELECT
    p.*, s.firm, s.account, s.side, s.quantity, s.quantity * 100 / p.volume AS percent,
    (p.close - p.old_price) * 10000 / p.old_price AS move_bps,
    CASE
        WHEN s.quantity * 2 > p.volume AND s.sign * (p.close - p.old_price) * 10000 / p.old_price >= $5 THEN 1 ELSE 0
    END AS alert
FROM (
    SELECT
        date, instrument, buy_firm AS firm, buy_account AS account, 'B' AS side, 1 AS sign,
        CAST(SUM(quantity) AS BIGINT) AS quantity
    FROM closing GROUP BY 1, 2, 3, 4
    UNION ALL
    SELECT date, instrument, sell_firm, sell_account, 'S', -1, CAST(SUM(quantity) AS BIGINT)
    FROM closing GROUP BY 1, 2, 3, 4
) s
JOIN prices p ON p.date = s.date AND p.instrument = s.instrument
