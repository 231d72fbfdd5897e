-- ISINs, LEIs, and the persons behind administrative commands.

CREATE TABLE isins (
    instrument INTEGER NOT NULL,
    day INTEGER NOT NULL,
    isin TEXT NOT NULL,
    PRIMARY KEY (instrument, day)
) STRICT, WITHOUT ROWID;

CREATE TABLE leis (
    code TEXT NOT NULL,
    day INTEGER NOT NULL,
    lei TEXT NOT NULL,
    PRIMARY KEY (code, day)
) STRICT, WITHOUT ROWID;

CREATE INDEX audit_trail_signatures ON audit_trail (port, sequence) WHERE action IN ('Signed', 'PortWentUp');

-- Stop prices and lifetimes. A triggered or carried order replaces itself, and keeps its `first_order`.
CREATE TABLE order_conditions (
    order_number INTEGER PRIMARY KEY,
    day INTEGER NOT NULL,
    first_order INTEGER NOT NULL,
    stop_price INTEGER NOT NULL,
    waits INTEGER NOT NULL,
    expires INTEGER NOT NULL,
    last_date INTEGER NOT NULL,
    UNIQUE (first_order, order_number)
) STRICT;
