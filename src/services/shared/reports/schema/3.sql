-- Ended days that were compared with the log and with an engine, by a reporter that runs with --reconcile.

CREATE TABLE reconciliations (
    day INTEGER PRIMARY KEY,
    time INTEGER NOT NULL,
    compared INTEGER NOT NULL,
    differences INTEGER NOT NULL
) STRICT;
