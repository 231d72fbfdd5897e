-- The tables of a reporter's database, as SQLite reads them. For PostgreSQL INTEGER reads BIGINT, BLOB reads BYTEA,
-- STRICT is left out, and a table `by day` is partitioned by its column `day`: see src/schema.rs.
--
-- Amounts are the exchange's own integers. No value is null: what is absent is 0, or empty text.
-- docs/reference/formats/database.md describes every column.

-- The version of this schema, and the text of its views.
CREATE TABLE schema_version (
    id INTEGER PRIMARY KEY CHECK (id = 1),
    version INTEGER NOT NULL,
    views TEXT NOT NULL
) STRICT;

-- The position up to which the event log and the command log were read, written together with the rows.
CREATE TABLE log_position (
    id INTEGER PRIMARY KEY CHECK (id = 1),
    event_sequence INTEGER NOT NULL,
    event_frame INTEGER NOT NULL,
    event_hash INTEGER NOT NULL,
    command_sequence INTEGER NOT NULL,
    command_frame INTEGER NOT NULL,
    command_hash INTEGER NOT NULL,
    time INTEGER NOT NULL,
    day INTEGER NOT NULL,
    fee_account INTEGER NOT NULL
) STRICT;

CREATE TABLE days (
    day INTEGER PRIMARY KEY,
    date INTEGER NOT NULL,
    session TEXT NOT NULL,
    midnight INTEGER NOT NULL,
    start_sequence INTEGER NOT NULL,
    start_time INTEGER NOT NULL,
    end_sequence INTEGER NOT NULL,
    end_time INTEGER NOT NULL,
    end_command INTEGER NOT NULL
) STRICT;

CREATE TABLE currencies (
    currency INTEGER PRIMARY KEY,
    code TEXT NOT NULL,
    cash_decimals INTEGER NOT NULL
) STRICT;

CREATE TABLE firms (
    firm INTEGER PRIMARY KEY,
    code TEXT NOT NULL
) STRICT;

CREATE TABLE ports (
    port INTEGER PRIMARY KEY,
    name TEXT NOT NULL,
    firm INTEGER NOT NULL,
    kind TEXT NOT NULL,
    default_account INTEGER NOT NULL
) STRICT;

CREATE TABLE accounts (
    account INTEGER PRIMARY KEY,
    firm INTEGER NOT NULL,
    sub_account INTEGER NOT NULL,
    status TEXT NOT NULL,
    short_allowed INTEGER NOT NULL
) STRICT;

CREATE TABLE instruments (
    instrument INTEGER PRIMARY KEY,
    symbol TEXT NOT NULL,
    display_symbol TEXT NOT NULL,
    currency INTEGER NOT NULL,
    price_decimals INTEGER NOT NULL,
    lot_size INTEGER NOT NULL,
    tick_size INTEGER NOT NULL,
    is_retired INTEGER NOT NULL
) STRICT;

CREATE TABLE orders (
    order_number INTEGER PRIMARY KEY,
    day INTEGER NOT NULL,
    time INTEGER NOT NULL,
    command INTEGER NOT NULL,
    receive_time INTEGER NOT NULL,
    replaces INTEGER NOT NULL,
    port INTEGER NOT NULL,
    firm INTEGER NOT NULL,
    account INTEGER NOT NULL,
    sub_account INTEGER NOT NULL,
    instrument INTEGER NOT NULL,
    channel INTEGER NOT NULL,
    user_ref_num INTEGER NOT NULL,
    client_order_id TEXT NOT NULL,
    side TEXT NOT NULL,
    price INTEGER NOT NULL,
    quantity INTEGER NOT NULL,
    executed_before INTEGER NOT NULL,
    shown INTEGER NOT NULL,
    min_quantity INTEGER NOT NULL,
    max_floor INTEGER NOT NULL,
    time_in_force TEXT NOT NULL,
    expire_seconds INTEGER NOT NULL,
    display TEXT NOT NULL,
    capacity TEXT NOT NULL,
    intermarket_sweep TEXT NOT NULL,
    cross_type TEXT NOT NULL,
    post_only TEXT NOT NULL,
    self_match TEXT NOT NULL,
    order_state TEXT NOT NULL
) STRICT; -- by day
CREATE INDEX orders_of_account ON orders (account, order_number);
CREATE INDEX orders_of_instrument ON orders (instrument, order_number);
CREATE INDEX orders_in_place_of ON orders (replaces) WHERE replaces <> 0;

-- Rare terms. An order or a reject without any of them has no row here.
CREATE TABLE order_options (
    sequence INTEGER PRIMARY KEY,
    day INTEGER NOT NULL,
    random_reserves INTEGER NOT NULL,
    price_type TEXT NOT NULL,
    peg_offset INTEGER NOT NULL,
    discretion_price INTEGER NOT NULL,
    discretion_price_type TEXT NOT NULL,
    discretion_peg_offset INTEGER NOT NULL,
    handling TEXT NOT NULL,
    shares_located TEXT NOT NULL,
    locate_broker TEXT NOT NULL,
    trade_now TEXT NOT NULL,
    route TEXT NOT NULL,
    bbo_weight TEXT NOT NULL,
    customer_type TEXT NOT NULL,
    named_firm TEXT NOT NULL
) STRICT; -- by day

-- Ids of up to 36 characters that clients gave their orders, unique for an account and a day.
CREATE TABLE order_identifiers (
    sequence INTEGER PRIMARY KEY,
    day INTEGER NOT NULL,
    order_number INTEGER NOT NULL,
    account INTEGER NOT NULL,
    identifier TEXT NOT NULL
) STRICT; -- by day
CREATE INDEX order_identifiers_of_order ON order_identifiers (order_number);
CREATE INDEX order_identifiers_of_account ON order_identifiers (account, identifier);

CREATE TABLE order_events (
    sequence INTEGER PRIMARY KEY,
    day INTEGER NOT NULL,
    time INTEGER NOT NULL,
    command INTEGER NOT NULL,
    receive_time INTEGER NOT NULL,
    order_number INTEGER NOT NULL,
    action TEXT NOT NULL,
    port INTEGER NOT NULL,
    instrument INTEGER NOT NULL,
    channel INTEGER NOT NULL,
    user_ref_num INTEGER NOT NULL,
    contra_order INTEGER NOT NULL,
    price INTEGER NOT NULL,
    quantity INTEGER NOT NULL,
    leaves INTEGER NOT NULL,
    reason TEXT NOT NULL
) STRICT; -- by day
CREATE INDEX order_events_of_order ON order_events (order_number, sequence);

CREATE TABLE rejects (
    sequence INTEGER PRIMARY KEY,
    day INTEGER NOT NULL,
    time INTEGER NOT NULL,
    command INTEGER NOT NULL,
    receive_time INTEGER NOT NULL,
    reason INTEGER NOT NULL,
    port INTEGER NOT NULL,
    firm INTEGER NOT NULL,
    account INTEGER NOT NULL,
    sub_account INTEGER NOT NULL,
    symbol TEXT NOT NULL,
    channel INTEGER NOT NULL,
    user_ref_num INTEGER NOT NULL,
    replaces_ref_num INTEGER NOT NULL,
    client_order_id TEXT NOT NULL,
    side TEXT NOT NULL,
    price INTEGER NOT NULL,
    quantity INTEGER NOT NULL,
    min_quantity INTEGER NOT NULL,
    max_floor INTEGER NOT NULL,
    time_in_force TEXT NOT NULL,
    expire_seconds INTEGER NOT NULL,
    display TEXT NOT NULL,
    capacity TEXT NOT NULL,
    intermarket_sweep TEXT NOT NULL,
    cross_type TEXT NOT NULL,
    post_only TEXT NOT NULL,
    self_match TEXT NOT NULL
) STRICT; -- by day

CREATE TABLE executions (
    sequence INTEGER PRIMARY KEY,
    day INTEGER NOT NULL,
    time INTEGER NOT NULL,
    command INTEGER NOT NULL,
    match_number INTEGER NOT NULL,
    order_number INTEGER NOT NULL,
    contra_order INTEGER NOT NULL,
    firm INTEGER NOT NULL,
    account INTEGER NOT NULL,
    instrument INTEGER NOT NULL,
    side TEXT NOT NULL,
    liquidity TEXT NOT NULL,
    price INTEGER NOT NULL,
    quantity INTEGER NOT NULL,
    shown INTEGER NOT NULL,
    leaves INTEGER NOT NULL,
    currency INTEGER NOT NULL,
    notional INTEGER NOT NULL,
    fee INTEGER NOT NULL
) STRICT; -- by day
CREATE INDEX executions_of_account ON executions (account, sequence);
CREATE INDEX executions_of_instrument ON executions (instrument, sequence);
CREATE INDEX executions_of_order ON executions (order_number, sequence);

CREATE TABLE trades (
    match_number INTEGER PRIMARY KEY,
    day INTEGER NOT NULL,
    time INTEGER NOT NULL,
    instrument INTEGER NOT NULL,
    price INTEGER NOT NULL,
    quantity INTEGER NOT NULL,
    currency INTEGER NOT NULL,
    notional INTEGER NOT NULL,
    aggressor TEXT NOT NULL,
    auction TEXT NOT NULL,
    buy_order INTEGER NOT NULL,
    buy_firm INTEGER NOT NULL,
    buy_account INTEGER NOT NULL,
    buy_fee INTEGER NOT NULL,
    sell_order INTEGER NOT NULL,
    sell_firm INTEGER NOT NULL,
    sell_account INTEGER NOT NULL,
    sell_fee INTEGER NOT NULL
) STRICT; -- by day
CREATE INDEX trades_of_instrument ON trades (instrument, match_number);

CREATE TABLE trade_amendments (
    sequence INTEGER PRIMARY KEY,
    day INTEGER NOT NULL,
    time INTEGER NOT NULL,
    command INTEGER NOT NULL,
    port INTEGER NOT NULL,
    request INTEGER NOT NULL,
    action TEXT NOT NULL,
    reason TEXT NOT NULL,
    match_number INTEGER NOT NULL,
    instrument INTEGER NOT NULL,
    quantity INTEGER NOT NULL,
    old_price INTEGER NOT NULL,
    price INTEGER NOT NULL,
    currency INTEGER NOT NULL,
    old_notional INTEGER NOT NULL,
    notional INTEGER NOT NULL,
    buy_order INTEGER NOT NULL,
    buy_firm INTEGER NOT NULL,
    buy_account INTEGER NOT NULL,
    buy_old_fee INTEGER NOT NULL,
    buy_fee INTEGER NOT NULL,
    sell_order INTEGER NOT NULL,
    sell_firm INTEGER NOT NULL,
    sell_account INTEGER NOT NULL,
    sell_old_fee INTEGER NOT NULL,
    sell_fee INTEGER NOT NULL
) STRICT; -- by day
CREATE INDEX trade_amendments_of_trade ON trade_amendments (match_number, sequence);

-- The present terms of each trade that was busted or corrected.
CREATE TABLE amended_trades (
    match_number INTEGER PRIMARY KEY,
    action TEXT NOT NULL,
    price INTEGER NOT NULL,
    notional INTEGER NOT NULL,
    buy_fee INTEGER NOT NULL,
    sell_fee INTEGER NOT NULL
) STRICT;

CREATE TABLE transfers (
    sequence INTEGER PRIMARY KEY,
    day INTEGER NOT NULL,
    time INTEGER NOT NULL,
    command INTEGER NOT NULL,
    port INTEGER NOT NULL,
    request INTEGER NOT NULL,
    kind TEXT NOT NULL,
    account INTEGER NOT NULL,
    currency INTEGER NOT NULL,
    instrument INTEGER NOT NULL,
    amount INTEGER NOT NULL,
    balance INTEGER NOT NULL,
    reference INTEGER NOT NULL
) STRICT; -- by day
CREATE INDEX transfers_of_account ON transfers (account, sequence);

CREATE TABLE balances (
    account INTEGER NOT NULL,
    currency INTEGER NOT NULL,
    instrument INTEGER NOT NULL,
    day INTEGER NOT NULL,
    opening INTEGER NOT NULL,
    transferred INTEGER NOT NULL,
    traded INTEGER NOT NULL,
    fees INTEGER NOT NULL,
    PRIMARY KEY (account, currency, instrument, day)
) STRICT, WITHOUT ROWID;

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
    PRIMARY KEY (instrument, time)
) STRICT, WITHOUT ROWID;

CREATE TABLE audit_trail (
    sequence INTEGER PRIMARY KEY,
    day INTEGER NOT NULL,
    time INTEGER NOT NULL,
    command INTEGER NOT NULL,
    port INTEGER NOT NULL,
    request INTEGER NOT NULL,
    action TEXT NOT NULL,
    instrument INTEGER NOT NULL,
    details TEXT NOT NULL
) STRICT; -- by day
