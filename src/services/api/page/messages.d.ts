// Types of the messages between the page and the server. Only the type checker reads this file.
//
// Times are Unix milliseconds, durations are nanoseconds. Decimals that are compared or sent back
// are strings; those that are only displayed are numbers. `null` means not known yet.

/** Sent by the page over the WebSocket. A channel has one subscription: a new one replaces it. */
export type Request = { op: 'subscribe' } & Subscription;

export type Subscription =
  | { channel: 'book'; symbol: string; depth: number }
  | { channel: 'trades' | 'instrument'; symbol: string }
  | { channel: 'candles'; symbol: string; resolution: Resolution }
  | { channel: 'instruments' | 'account' | 'orders' | 'fills' | 'stats' | 'host' };

export type Channel = Subscription['channel'];
export type Resolution = '1s' | '1m' | '5m' | '15m' | '1h' | '1d';
export type Side = 'BUY' | 'SELL';

/**
 * Sent by the server. The first message of a subscription is a `snapshot`, which replaces the
 * page's state; later ones are incremental `change`s. `stats` is the heartbeat: it comes each
 * second, and the page treats three seconds without one as a fault.
 */
export type Message = { type: 'snapshot' | 'change' } &
  /** The 60 most traded instruments; a change has only the fields that changed. */
  (
    | { channel: 'instruments' | 'instrument'; rows: InstrumentRow[] }
    | BookSnapshot
    | BookChange
    /** Oldest first: id, time, price, quantity, taker's side (none in auctions). */
    | { channel: 'trades'; symbol: string; trades: Trade[] }
    /** Oldest first: time, open, high, low, close, volume. */
    | { channel: 'candles'; symbol: string; resolution: Resolution; candles: WireCandle[] }
    /** Requires a session, like the next two channels. */
    | { channel: 'account'; account: Account | null }
    /** A change has the orders that changed, also those that have ended. */
    | { channel: 'orders'; orders: Order[]; lost?: unknown }
    /** Oldest first; a change has the new ones. */
    | { channel: 'fills'; fills: Fill[]; amended?: Fill[] }
    /** Empty until the server has read the node's counters. */
    | ({ channel: 'stats'; time?: number } & Partial<Stats>)
    | { channel: 'host'; checks: Check[] }
  );

/**
 * An error. Without a session, subscribing to `account`, `orders` or `fills` gets `NOT_SIGNED_IN`.
 */
export type StreamError = {
  type: 'error';
  code: string;
  message: string;
  /** With `SYMBOL_CHANGED`: the symbol of the subscription that has ended, and its successor. */
  symbol?: string;
  newSymbol?: string | null;
};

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

/** The phase is absent until the exchange has published one. */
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
  /** Decimal places of prices, which are those of the tick size. */
  decimals: number;
  /** The server's `decimals`, those of the finest tick. The page shows those near the market. */
  finest?: number;
  /** The tick size. All ticks of a table are multiples of it. */
  tick: number;
  /** The first price and the tick size of each step of the tick table, if there is one. */
  ticks?: [number, number][];
  /** The lowest and the highest price of the day, if there is a daily limit. */
  limits?: [number, number] | null;
  lot: number;
  /** Shares of a round lot; odd lots are allowed if it is above `lot`. */
  roundLot?: number;
  isTest?: boolean;
  phase: Phase | null;
  /** The ITCH code of a halt or a pause. */
  reason?: string | null;
  /** When the phase ends, if that is known. */
  ends: number | null;
  /**
   * During an auction: the indicative price, the paired quantity, and the imbalance (positive on
   * the buy side, negative on the sell side).
   */
  indicative: { price: number; paired: number; imbalance: number } | null;
  last: number | null;
  /** The previous close. */
  previous: number | null;
  high: number | null;
  low: number | null;
  volume: number;
  turnover: number;
  vwap: number | null;
  /** Up to 40 evenly spaced prices of the day, oldest first. */
  closes: number[];
};

/** The fields of an instrument that a message carries. */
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

/** `free` is the part that open orders do not hold. */
export type Account = {
  number: number;
  status?: 'PENDING' | 'APPROVED' | 'SUSPENDED';
  balances: { currency: string; amount: string; free: string }[];
  positions: { symbol: string; quantity: string; free: string }[];
};

export type Order = {
  orderId: string;
  clientOrderId?: string | null;
  /** The order that a change has ended to make this one, which has its fills too. */
  replaces?: string | null;
  replacedBy?: string | null;
  time: number;
  symbol: string;
  instrumentId?: string;
  side: Side;
  /** `null` for a market order. */
  price: string | null;
  quantity: string;
  timeInForce?: string;
  stopPrice?: string;
  /** The limit that the exchange has given a stop order without one. */
  protectionPrice?: string;
  /** Whether a stop order has entered the book. */
  triggered?: boolean;
  /** The book shows neither a hidden order nor one that trades only in an auction. */
  hidden?: boolean;
  auction?: string | null;
  executedQuantity: string;
  /** Shares whose trades were busted. They are neither executed nor open. */
  bustedQuantity?: string;
  /** `null` until the first fill. */
  averagePrice: string | null;
  /** Why the order was canceled or expired, such as `SELF_MATCH`. */
  cancelReason: string | null;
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
  instrumentId?: string;
  executionId?: string;
  busted?: boolean;
  corrected?: boolean;
};

/** Median, 99th percentile and maximum; 0 until the first order is measured. */
export type Times = { p50: number; p99: number; max: number };

export type Stats = {
  /** A line for everybody, such as the time of a replay. */
  notice?: string | null;
  timeZone?: string;
  /** Per second. */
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
  /** Null if the node does not run. */
  cluster: Cluster | null;
  port: Port | null;
  /** Null if orders do not wait for the disk. */
  journal?: Journal | null;
};

/** The journal's writes to the disk in the last second. */
export type Journal = {
  writes: number;
  /** The mean time of a write; 0 if there was none. */
  time: number;
  /** The longest one, which may still be under way. */
  longest: number;
  /** The mean number of commands in a write. */
  commands: number;
  /** How often commands have waited for room in the journal, since the start. */
  full: number;
};

export type Cluster = { quorum: number; nodes: ClusterNode[]; members?: Member[] };

export type Member = { host: number; votes: boolean; answers: boolean };

export type ClusterNode = {
  host: number;
  role: 'leader' | 'follower' | 'learner';
  term: number;
  committed: number;
  /** Replication lag behind the leader, in frames. */
  behind: number;
};

export type Port = {
  name: string;
  driver: string;
  /** Null with the kernel's sockets. */
  queues: number | null;
  unit: 'frames' | 'messages';
  /** Of that unit, in the last second. */
  received: number;
  sent: number;
  /** Frame rates of the last 60 seconds, oldest first. */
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
 * Body of `POST /v1/order`. A `clientOrderId` is added to make the request idempotent: browsers
 * resend requests by themselves when a connection breaks.
 */
export type NewOrder = {
  symbol: string;
  side: Side;
  type: 'LIMIT' | 'MARKET' | 'STOP' | 'STOP_LIMIT';
  timeInForce: 'DAY' | 'IOC' | 'FOK' | 'GTC';
} & Terms;

/** The numbers of an order, and the body of `PUT /v1/order/{id}`. */
export type Terms = { quantity: string; price?: string; stopPrice?: string };

/** The response: the order and the exchange's latency, which is 0 for a duplicate. */
export type OrderResponse = Order & { fills?: Fill[]; exchangeNs: number };

/** One of the `products` of `GET /v1/products?query=`, which have that text in symbol or name. */
export type Product = {
  symbol: string;
  displaySymbol: string;
  instrumentId?: string;
  settlementCurrency?: string;
  corporateActions?: { type: string; date: string; terms: string | null }[];
};

/** A row of `GET /v1/account/holdings`. */
export type Holding = Record<
  'symbol' | 'name' | 'currency' | 'quantity' | 'price' | 'value',
  string
> &
  Record<'costQuantity' | 'cost' | 'profit', string | null>;

export type Statement = {
  account: string;
  date: string;
  upTo: number;
  /** Whether a later date has begun. */
  isFinal: boolean;
  movements: Movement[];
};

/** A row of `GET /v1/account/statement`. The last rows of an open day have the time 0. */
export type Movement = Record<'asset' | 'kind' | 'amount' | 'balance', string> & {
  time: number;
  executionId: string | null;
  symbol?: string;
};

/** A row of `GET /v1/account/entitlements`: a dividend, a split, or the cash for a fraction. */
export type Entitlement = Record<
  'id' | 'kind' | 'symbol' | 'instrumentId' | 'amount' | 'balance',
  string
> & { time: number; currency: string | null };

/** The body of every error response. `message` is human-readable. */
export type Problem = { code: string; message: string };
