-- Trades of an account with itself, and as account 0 those between two accounts of one firm.
SELECT
    s.date, s.instrument, s.day, s.firm, s.account, s.trades, s.quantity, s.quantity * 100 / v.quantity AS percent,
    CASE WHEN s.account <> 0 OR s.trades >= 10 AND s.quantity * 100 / v.quantity >= $5 THEN 1 ELSE 0 END AS alert
FROM (
    SELECT
        date, instrument, buy_firm AS firm, CASE WHEN buy_account = sell_account THEN buy_account ELSE 0 END AS account,
        MAX(day) AS day, COUNT(*) AS trades, CAST(SUM(quantity) AS BIGINT) AS quantity
    FROM dated_trades WHERE buy_firm = sell_firm GROUP BY 1, 2, 3, 4
) s
JOIN (
    SELECT date, instrument, CAST(SUM(quantity) AS BIGINT) AS quantity FROM dated_trades GROUP BY 1, 2
) v ON v.date = s.date AND v.instrument = s.instrument
