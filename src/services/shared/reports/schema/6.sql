-- The symbol of each day, a candle for each session, the firms of amendments, accesses to personal data, and
-- listing rules.
-- Each INSERT and UPDATE gives existing rows the values that a new database would have.

-- Every day that has begun has a row for each instrument. A change between two days belongs to the later one.
CREATE TABLE symbols (
    instrument INTEGER NOT NULL,
    day INTEGER NOT NULL,
    symbol TEXT NOT NULL,
    PRIMARY KEY (instrument, day),
    UNIQUE (symbol, day, instrument)
) STRICT, WITHOUT ROWID;

INSERT INTO symbols (instrument, day, symbol)
SELECT instrument, day, details ->> 'symbol' FROM audit_trail
WHERE action = 'InstrumentDefined' AND sequence IN (
    SELECT MAX(sequence) FROM audit_trail WHERE action = 'InstrumentDefined' GROUP BY instrument, day
);

-- If the partitions of the first days were dropped, it is unknown since when an instrument exists.
INSERT INTO symbols (instrument, day, symbol)
SELECT i.instrument, d.day, COALESCE((
    SELECT n.symbol FROM symbols n WHERE n.instrument = i.instrument AND n.day <= d.day ORDER BY n.day DESC LIMIT 1
), i.symbol)
FROM instruments i CROSS JOIN days d
WHERE EXISTS (SELECT 1 FROM symbols n WHERE n.instrument = i.instrument AND n.day <= d.day)
    OR NOT EXISTS (SELECT 1 FROM audit_trail WHERE day = 1)
ON CONFLICT DO NOTHING;

UPDATE instruments SET symbol = COALESCE((
    SELECT n.symbol FROM symbols n WHERE n.instrument = instruments.instrument ORDER BY n.day DESC LIMIT 1
), symbol);

UPDATE trade_amendments SET
    buy_firm = COALESCE((SELECT a.firm FROM accounts a WHERE a.account = buy_account), 0),
    sell_firm = COALESCE((SELECT a.firm FROM accounts a WHERE a.account = sell_account), 0);

-- The trades of the minutes in which one day ended and the next began.
CREATE TEMP TABLE shared_trades AS
SELECT
    t.match_number, t.instrument, m.time, t.day, t.quantity, COALESCE(a.action, '') AS action,
    COALESCE(a.price, t.price) AS price, COALESCE(a.notional, t.notional) AS notional
FROM (
    SELECT DISTINCT n.start_time - n.start_time % 60000000000 AS time
    FROM days p JOIN days n ON n.day = p.day + 1
    WHERE p.end_time >= n.start_time - n.start_time % 60000000000
) m
CROSS JOIN days d
CROSS JOIN trades t
LEFT JOIN amended_trades a ON a.match_number = t.match_number
WHERE d.start_time < m.time + 60000000000 AND (d.end_sequence = 0 OR d.end_time >= m.time)
    AND t.day = d.day AND t.match_number > d.start_sequence
    AND t.match_number < CASE WHEN d.end_sequence = 0 THEN 9223372036854775807 ELSE d.end_sequence END
    AND t.time >= m.time AND t.time < m.time + 60000000000;

CREATE TEMP TABLE other_candles AS
SELECT * FROM candles WHERE (instrument, time) NOT IN (SELECT instrument, time FROM shared_trades);

DROP TABLE candles;

CREATE TABLE candles (
    instrument INTEGER NOT NULL,
    time INTEGER NOT NULL,
    day INTEGER NOT NULL,
    open INTEGER NOT NULL,
    high INTEGER NOT NULL,
    low INTEGER NOT NULL,
    close INTEGER NOT NULL,
    volume INTEGER NOT NULL,
    notional INTEGER NOT NULL,
    trades INTEGER NOT NULL,
    PRIMARY KEY (instrument, time, day)
) STRICT, WITHOUT ROWID;

INSERT INTO candles SELECT * FROM other_candles;

INSERT INTO candles
SELECT g.instrument, g.time, g.day, o.price, g.high, g.low, c.price, g.volume, g.notional, g.trades
FROM (
    SELECT
        instrument, time, day, MIN(match_number) AS first_match, MAX(match_number) AS last_match,
        MAX(price) AS high, MIN(price) AS low, SUM(quantity) AS volume, SUM(notional) AS notional, COUNT(*) AS trades
    FROM shared_trades WHERE action <> 'busted' GROUP BY instrument, time, day
) g
JOIN shared_trades o ON o.match_number = g.first_match
JOIN shared_trades c ON c.match_number = g.last_match;

DROP TABLE shared_trades;
DROP TABLE other_candles;

-- Who read or erased the personal data of an applicant with `rialto report people`, or tried to.
CREATE TABLE applicant_accesses (
    applicant INTEGER NOT NULL,
    time INTEGER NOT NULL,
    action TEXT NOT NULL,
    accessed_by TEXT NOT NULL
) STRICT;

-- Listing rules. No instrument had any before.
ALTER TABLE instruments ADD COLUMN round_lot INTEGER NOT NULL DEFAULT 0;
ALTER TABLE instruments ADD COLUMN tick_table INTEGER NOT NULL DEFAULT 0;
ALTER TABLE instruments ADD COLUMN is_test INTEGER NOT NULL DEFAULT 0;
UPDATE instruments SET round_lot = lot_size;

CREATE TABLE tick_steps (
    tick_table INTEGER NOT NULL,
    price INTEGER NOT NULL,
    tick_size INTEGER NOT NULL,
    PRIMARY KEY (tick_table, price)
) STRICT, WITHOUT ROWID;

CREATE TABLE day_prices (
    instrument INTEGER NOT NULL,
    day INTEGER NOT NULL,
    reference_price INTEGER NOT NULL,
    low_limit INTEGER NOT NULL,
    high_limit INTEGER NOT NULL,
    PRIMARY KEY (instrument, day)
) STRICT, WITHOUT ROWID;
