// What the page and the exchange say to each other. Only the type checker reads this file.
//
// Times are milliseconds since 1970 in UTC, durations are nanoseconds. Decimals that are compared
// or sent back are strings; those that are only shown are numbers. `null` is what nobody knows yet.

/** Sent by the page over the WebSocket. A channel has one subscription: a new one replaces it. */
export type Request = { op: 'subscribe' } & Subscription;

export type Subscription =
  | { channel: 'book'; symbol: string; depth: number }
  | { channel: 'trades'; symbol: string }
  | { channel: 'candles'; symbol: string; resolution: Resolution }
  | { channel: 'instruments' | 'account' | 'orders' | 'fills' | 'stats' | 'host' };

export type Channel = Subscription['channel'];
export type Resolution = '1s' | '1m' | '5m' | '15m' | '1h';
export type Side = 'BUY' | 'SELL';

/**
 * Sent by the exchange. The first message after a subscription is a `snapshot`, which replaces what
 * the page had; those after it are `change`s. `stats` comes each second as long as the exchange
 * runs, also without news: the page takes three seconds without any message for a fault.
 */
export type Message = { type: 'snapshot' | 'change' } &
  /** The 60 most traded ones; a change has what changed. */
  (
    | { channel: 'instruments'; rows: InstrumentRow[] }
    | BookSnapshot
    | BookChange
    /**
     * Oldest first: id, time, price, quantity, side of the order that arrived last (none in
     * auctions).
     */
    | { channel: 'trades'; symbol: string; trades: Trade[] }
    /** Oldest first: time, open, high, low, close, volume. */
    | { channel: 'candles'; symbol: string; resolution: Resolution; candles: WireCandle[] }
    /** Only for readers who are signed in, like the next two. */
    | { channel: 'account'; account: Account | null }
    /** A change has the orders that changed, also those that have ended. */
    | { channel: 'orders'; orders: Order[] }
    /** Oldest first; a change has the new ones. */
    | { channel: 'fills'; fills: Fill[] }
    /** Without figures before the exchange has counted anything. */
    | ({ channel: 'stats'; time?: number } & Partial<Stats>)
    | { channel: 'host'; checks: Check[] }
  );

/**
 * What was wrong with a request. Without a session, `NOT_SIGNED_IN` answers a subscription to
 * `account`, `orders` or `fills`.
 */
export type Complaint = { type: 'error'; code: string; message: string };

export type BookSnapshot = {
  type: 'snapshot';
  channel: 'book';
  symbol: string;
  /** Sequence number on the market data feed of the last change that is in the book. */
  u: number;
  /** Price and quantity, best first. */
  bids: [string, string][];
  asks: [string, string][];
};

export type BookChange = {
  type: 'change';
  channel: 'book';
  symbol: string;
  /**
   * Sequence numbers of the first and the last change in this message, and `u` of the message
   * before.
   */
  U: number;
  u: number;
  pu: number;
  /** Price and new quantity; 0 removes the price. */
  b: [string, string][];
  a: [string, string][];
};

/** Without a phase the instrument is known, but not yet what happens in it. */
export type Phase =
  | 'PRE_OPEN'
  | 'OPENING_AUCTION'
  | 'CONTINUOUS'
  | 'VOLATILITY_AUCTION'
  | 'HALTED'
  | 'REOPENING_AUCTION'
  | 'CLOSING_AUCTION'
  | 'CLOSED';

export type Instrument = {
  symbol: string;
  name: string;
  currency: string;
  /** Digits after the point that prices are written with: those of the tick. */
  decimals: number;
  /** Prices are multiples of it. */
  tick: number;
  lot: number;
  phase: Phase | null;
  /** When the phase ends, if that is known. */
  ends: number | null;
  /**
   * While an auction collects orders: the price and the shares at which it would trade now, and the
   * shares that it would leave, above 0 if they are to buy, below 0 if they are to sell.
   */
  indicative: { price: number; paired: number; imbalance: number } | null;
  last: number | null;
  /** The last price of the day before. */
  previous: number | null;
  high: number | null;
  low: number | null;
  volume: number;
  turnover: number;
  vwap: number | null;
  /** Up to 40 prices of the day at equal distances, oldest first. */
  closes: number[];
};

/** What a message says of an instrument. */
export type InstrumentRow = Partial<Instrument> & { symbol: string };

export type Trade = [id: string, time: number, price: string, quantity: string, side: Side | null];
export type WireCandle = [
  time: number,
  open: string,
  high: string,
  low: string,
  close: string,
  volume: string,
];

/** Cash in the first currency of the market, shares by symbol. */
export type Account = {
  number: number;
  cash: number;
  shares: Record<string, number>;
};

export type Order = {
  orderId: string;
  time: number;
  symbol: string;
  side: Side;
  /** `null` for a market order. */
  price: string | null;
  quantity: string;
  executedQuantity: string;
  status: 'NEW' | 'PARTIALLY_FILLED' | 'FILLED' | 'CANCELED' | 'EXPIRED' | 'REPLACED';
};

export type Fill = {
  orderId: string;
  time: number;
  symbol: string;
  side: Side;
  price: string;
  quantity: string;
  fee: string;
};

/** Median, 99th percentile and longest time; 0 before the first order was timed. */
export type Times = { p50: number; p99: number; max: number };

export type Stats = {
  /** For each second. */
  rates: { orders: number; trades: number };
  latency: {
    /** Orders timed since the start. */
    orders: number;
    /** `stage` is named as in the counters `latency.software.*`. */
    stages: ({ stage: string } & Times)[];
    whole: Times;
    /** Percentile and time, of the last 10 seconds and since the start; may be empty. */
    recent: [number, number][];
    started: [number, number][];
  };
  cluster: { quorum: number; nodes: ClusterNode[] } | null;
  port: Port | null;
};

export type ClusterNode = {
  host: number;
  role: 'leader' | 'follower' | 'learner' | 'candidate' | 'gone';
  term: number;
  committed: number;
  /** Frames that it has not yet and the leader has. */
  behind: number;
  /** How long ago it was heard; 0 if nobody measures that. */
  heard: number;
};

export type Port = {
  name: string;
  driver: string;
  queues: number;
  /** Frames in the last second. */
  received: number;
  sent: number;
  /** The same for the last 60 seconds, oldest first. */
  history?: { received: number[]; sent: number[] };
  /** Frames dropped since the start, by the names of the counters. */
  drops: Record<string, number>;
};

export type Check = {
  state: 'pass' | 'warn' | 'fail' | 'skip';
  name: string;
  current: string;
  wanted?: string | null;
  fix?: string | null;
};

/**
 * Body of `POST /v1/order`. It also has a `clientOrderId`, so that the exchange enters an order
 * once even if the request is repeated. Browsers do that by themselves when a connection breaks.
 */
export type NewOrder = {
  symbol: string;
  side: Side;
  type: 'LIMIT';
  timeInForce: 'DAY' | 'IOC' | 'FOK';
  price: string;
  quantity: string;
};

/** The answer to it: the order, and how long the exchange took, 0 if it had the order already. */
export type OrderAnswer = Pick<Order, 'orderId' | 'status' | 'executedQuantity'> & {
  exchangeNs: number;
};

/** One of the `products` of `GET /v1/products?query=`, which have that text in symbol or name. */
export type Product = {
  symbol: string;
  displaySymbol: string;
  settlementCurrency: string;
  lotSize: number;
  tickSize: string;
};

/** The answer to `GET /v1/marketdata/ticker?symbol=`. */
export type Ticker = {
  phase: Phase | null;
  last: string | null;
  previous: string;
  high: string | null;
  low: string | null;
  volume: string;
};

/** The body of every answer that refuses something. `message` is for people. */
export type Refusal = { code: string; message: string };
