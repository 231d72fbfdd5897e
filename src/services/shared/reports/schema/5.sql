-- The position up to which `orders` and `trades` have rows. On PostgreSQL they may have a transaction of their own,
-- which ends before that of `log_position`. Empty in a SQLite file, where all rows have one transaction.
CREATE TABLE order_position (
    id INTEGER PRIMARY KEY CHECK (id = 1),
    event_sequence INTEGER NOT NULL,
    event_hash INTEGER NOT NULL
) STRICT;
