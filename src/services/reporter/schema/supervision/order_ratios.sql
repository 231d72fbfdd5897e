-- Orders and replaces of an account for each of its executions. Without an execution the ratio is their number.
SELECT r.*, CASE WHEN r.ratio >= $5 THEN 1 ELSE 0 END AS alert
FROM (
    SELECT
        d.date, c.instrument, c.firm, c.account, MAX(c.day) AS day,
        CAST(SUM(c.orders) AS BIGINT) AS orders, CAST(SUM(c.executions) AS BIGINT) AS executions,
        CAST(SUM(c.orders) AS BIGINT) / COALESCE(NULLIF(CAST(SUM(c.executions) AS BIGINT), 0), 1) AS ratio
    FROM (
        SELECT day, instrument, firm, account, COUNT(*) AS orders, 0 AS executions FROM orders o
        WHERE day BETWEEN $1 AND $2 AND order_number BETWEEN $3 AND $4
            -- The exchange itself enters a triggered or carried order again.
            AND NOT EXISTS (
                SELECT 1 FROM order_conditions k
                WHERE k.order_number = o.order_number AND k.first_order <> k.order_number
            )
        GROUP BY 1, 2, 3, 4
        UNION ALL
        SELECT day, instrument, firm, account, orders, 0 FROM omitted_orders WHERE day BETWEEN $1 AND $2
        UNION ALL
        SELECT day, instrument, buy_firm, buy_account, 0, COUNT(*) FROM dated_trades GROUP BY 1, 2, 3, 4
        UNION ALL
        SELECT day, instrument, sell_firm, sell_account, 0, COUNT(*) FROM dated_trades GROUP BY 1, 2, 3, 4
    ) c
    JOIN days d ON d.day = c.day
    GROUP BY 1, 2, 3, 4
) r
