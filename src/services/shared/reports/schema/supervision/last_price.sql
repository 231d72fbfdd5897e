-- The price of `g.instrument` before the event `g.first`; none if a corporate action has come since its last trade.
SELECT COALESCE(
    (SELECT t.price FROM standing_trades t WHERE t.match_number = l.event),
    (SELECT p.price FROM last_prices p WHERE p.day = {closed_day} AND p.instrument = g.instrument)
)
FROM (
    SELECT COALESCE((
        SELECT t.match_number FROM standing_trades t
        WHERE t.instrument = g.instrument AND t.match_number > {closed_event} AND t.match_number < g.first
        ORDER BY t.match_number DESC LIMIT 1
    ), {closed_event}) AS event
) l
WHERE NOT EXISTS (
    SELECT 1 FROM transfers a
    WHERE a.sequence BETWEEN l.event AND g.first AND a.instrument = g.instrument AND a.kind <> 'transfer'
)
