-- A database may have only the last days, and the orders of only some firms.

CREATE TABLE coverage (
    id INTEGER PRIMARY KEY CHECK (id = 1),
    first_day INTEGER NOT NULL,
    closed_day INTEGER NOT NULL,
    loaded_event INTEGER NOT NULL
) STRICT;
INSERT INTO coverage VALUES (1, 1, 0, 0);

CREATE TABLE omitted_firms (
    day INTEGER NOT NULL,
    firm INTEGER NOT NULL,
    sequence INTEGER NOT NULL,
    PRIMARY KEY (day, firm)
) STRICT, WITHOUT ROWID;

CREATE TABLE omitted_orders (
    day INTEGER NOT NULL,
    account INTEGER NOT NULL,
    instrument INTEGER NOT NULL,
    firm INTEGER NOT NULL,
    orders INTEGER NOT NULL,
    PRIMARY KEY (day, account, instrument)
) STRICT, WITHOUT ROWID;

-- The open lots after a day are its `oldest`, then the `newest` of each row after `taken_day`.
CREATE TABLE lots (
    account INTEGER NOT NULL,
    instrument INTEGER NOT NULL,
    day INTEGER NOT NULL,
    taken_day INTEGER NOT NULL,
    shares INTEGER NOT NULL,
    priced INTEGER NOT NULL,
    cost INTEGER NOT NULL,
    oldest TEXT NOT NULL,
    newest TEXT NOT NULL,
    PRIMARY KEY (account, instrument, day)
) STRICT;

CREATE TABLE last_prices (
    day INTEGER NOT NULL,
    instrument INTEGER NOT NULL,
    price INTEGER NOT NULL,
    PRIMARY KEY (day, instrument)
) STRICT, WITHOUT ROWID;

CREATE INDEX balances_of_day ON balances (day, account);
CREATE INDEX candles_of_day ON candles (day, instrument);
