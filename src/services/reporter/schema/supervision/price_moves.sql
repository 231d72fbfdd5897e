-- An account's largest move of a date and side: ten minutes in which it was the aggressor of most shares of that side,
-- and its own trades made most of the way from the price before them. The window slides by the minute.
WITH own AS (
    SELECT
        date, instrument, clock, aggressor AS side, taker_firm AS firm, taker AS account, MAX(day) AS day,
        CASE WHEN aggressor = 'B' THEN MAX(price) ELSE MIN(price) END AS price, MIN(time) AS time,
        SUM(quantity) AS quantity, SUM(price - prior) AS pushed, MIN(match_number) AS first
    FROM steps GROUP BY 1, 2, 3, 4, 5, 6
),
windows AS (
    SELECT
        date, instrument, side, firm, account, day, price, CASE WHEN side = 'B' THEN 1 ELSE -1 END AS sign,
        MIN(time) OVER w AS time, CAST(SUM(quantity) OVER w AS BIGINT) AS quantity, SUM(pushed) OVER w AS pushed,
        CAST(SUM(quantity) OVER (PARTITION BY date, instrument, side ORDER BY clock RANGE 9 PRECEDING) AS BIGINT) AS volume,
        MIN(first) OVER (PARTITION BY date, instrument ORDER BY clock RANGE 9 PRECEDING) AS first
    FROM own WINDOW w AS (PARTITION BY date, instrument, side, account ORDER BY clock RANGE 9 PRECEDING)
),
moves AS (
    SELECT w.*, s.prior AS old_price, (w.price - s.prior) * 10000 / s.prior AS move_bps
    FROM windows w JOIN steps s ON s.match_number = w.first
    WHERE w.side <> '' AND w.quantity * 2 > w.volume AND w.sign * (w.price - s.prior) BETWEEN 1 AND w.sign * w.pushed * 2
)
SELECT m.*, quantity * 100 / volume AS percent, CASE WHEN ABS(move_bps) >= $5 THEN 1 ELSE 0 END AS alert
FROM (
    SELECT moves.*, ROW_NUMBER() OVER (
        PARTITION BY date, instrument, side, account ORDER BY ABS(move_bps) DESC, time, quantity
    ) AS place FROM moves
) m
WHERE place = 1
