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
