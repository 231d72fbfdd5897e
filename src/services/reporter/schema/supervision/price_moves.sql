-- Five minutes in which one account was the aggressor of most shares of a side, and traded beyond the price before them.
SELECT m.*, (price - old_price) * 10000 / old_price AS move_bps,
    CASE WHEN ABS(price - old_price) * 10000 / old_price >= $5 THEN 1 ELSE 0 END AS alert
FROM (
    SELECT
        date, instrument, span, side, firm, account, old_price, MAX(day) AS day, MIN(time) AS time,
        CASE WHEN side = 'B' THEN MAX(price) ELSE MIN(price) END AS price, CAST(SUM(quantity) AS BIGINT) AS quantity,
        CAST(SUM(quantity) AS BIGINT) * 100
            / CAST(SUM(SUM(quantity)) OVER (PARTITION BY date, instrument, span, side) AS BIGINT) AS percent
    FROM (
        SELECT t.*, FIRST_VALUE(prior) OVER (PARTITION BY date, instrument, span ORDER BY match_number) AS old_price
        FROM (
            SELECT
                date, day, instrument, match_number, time, time / 300000000000 AS span, price, quantity,
                aggressor AS side, CASE WHEN aggressor = 'B' THEN buy_firm ELSE sell_firm END AS firm,
                CASE WHEN aggressor = 'B' THEN buy_account ELSE sell_account END AS account,
                COALESCE(LAG(price) OVER (PARTITION BY date, instrument ORDER BY match_number), (
                    SELECT NULLIF(p.reference_price, 0) FROM day_prices p
                    WHERE p.instrument = d.instrument AND p.day = d.day
                ), price) AS prior
            FROM dated_trades d
        ) t
    ) s
    WHERE side <> '' GROUP BY 1, 2, 3, 4, 5, 6, 7
) m
WHERE percent > 50 AND CASE WHEN side = 'B' THEN price > old_price ELSE price < old_price END
