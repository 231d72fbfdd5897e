-- The orders and replaces of each account among some events.
SELECT instrument, account, firm, day, COUNT(*) AS orders FROM orders o
WHERE order_number BETWEEN $1 AND $2
    -- The exchange itself enters a triggered or carried order again.
    AND NOT EXISTS (
        SELECT 1 FROM order_conditions k
        WHERE k.order_number = o.order_number AND k.first_order <> k.order_number
    )
GROUP BY 1, 2, 3, 4
