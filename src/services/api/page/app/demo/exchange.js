// A simulated exchange with the interface of the real one.
//
// `?demo=1` is frozen at a fixed time, so that screenshots are reproducible; `&state=` selects one
// of STATES. `?demo=live` runs in real time.

import { DemoInstrument } from './instrument.js';
import { CHECKS, DemoStats } from './stats.js';
import { Random } from './random.js';

/**
 * @import {
 *   Account, Channel, Fill, NewOrder, Order, OrderResponse, Product, Side,
 *   Subscription,
 * } from '../../messages'
 */
/** @import { Model } from '../model.js' */
/** @import { Execution } from './instrument.js' */

const STEP_MS = 120;
const FIXED_TIME = Date.UTC(2026, 0, 14, 14, 32, 7);
const SEED = 451_383;
/** Warm-up steps, so that the first snapshot has trades. */
const STEPS_BEFORE = 80;
/** The history has one-minute candles only, which the 1s resolution shows too. */
const MINUTES = { '1s': 1, '1m': 1, '5m': 5, '15m': 15, '1h': 60, '1d': 1_440 };

/** Symbol, name, price and activity level. @type {[string, string, number, number][]} */
const INSTRUMENTS = [
  ['GLAS', 'Murano Glassworks', 84.2, 9],
  ['SALT', 'Lagoon Salt', 21.35, 14],
  ['SILK', 'Eastern Silk', 132.6, 5],
  ['GOND', 'Gondola Works', 47.9, 7],
  ['ARSN', 'Arsenal Yards', 63.15, 8],
  ['PEPR', 'Pepper and Clove', 18.7, 12],
  ['FISH', 'Rialto Fisheries', 29.4, 9],
  ['DUCT', 'Ducat Bank', 205.1, 2],
  ['MASK', 'Carnival Masks', 12.85, 11],
  ['TIDE', 'High Water Pumps', 74.55, 3],
  ['BELL', 'Campanile Bells', 38.2, 4],
  ['WOOL', 'Mainland Wool', 16.3, 7],
  ['LACE', 'Burano Lace', 91.75, 2],
  ['OARS', 'Oar and Rudder', 25.6, 4],
  ['WINE', 'Terraferma Wines', 54.4, 3],
  ['MAPS', 'Cartographers', 118.9, 1],
  ['ROPE', 'Long Rope Walk', 9.45, 9],
  ['LAMP', 'Harbour Lights', 33.8, 2],
];

/** @type {Record<string, (exchange: DemoExchange, now: number) => void>} */
const STATES = {
  auction: ({ first }, now) => first.beginAuction('VOLATILITY_AUCTION', now + 41_000),
  halted: ({ first }) => {
    first.phase = 'HALTED';
  },
  stale: ({ model }) => model.setLink('stale'),
  lost: ({ model }) => model.setLink('lost'),
};

export class DemoExchange {
  model;
  #random = new Random(SEED);
  #stats = new DemoStats(this.#random);
  /** Most traded first. @type {Map<string, DemoInstrument>} */
  #instruments;
  /** @type {Map<Channel, Subscription>} */
  #subscriptions = new Map();
  /** @type {Map<string, Order>} */
  #orders = new Map();
  /** @type {Fill[]} */
  #fills = [];
  #sequence = 1;
  #now;
  #orderId = 70_000;
  /** The last trade that was published. */
  #toldTrade = 0;
  /** @type {Account} */
  #account = {
    number: 1001,
    balances: [{ currency: 'USD', amount: '1032000.00', free: '984210.00' }],
    positions: [
      { symbol: 'GLAS', quantity: '1200', free: '800' },
      { symbol: 'SALT', quantity: '5000', free: '3000' },
      { symbol: 'SILK', quantity: '300', free: '300' },
    ],
  };

  /**
   * @param {Model} model
   * @param {URLSearchParams} options of the page's address
   */
  constructor(model, options) {
    const isLive = options.get('demo') === 'live';
    this.model = model;
    this.#now = isLive ? Date.now() : FIXED_TIME;
    this.#instruments = new Map(
      INSTRUMENTS.map((about) => new DemoInstrument(about, this.#random, this.#now))
        .sort((one, other) => other.row().turnover - one.row().turnover)
        .map((instrument) => [instrument.symbol, instrument]),
    );
    for (let step = STEPS_BEFORE; step > 0; step -= 1) {
      for (const instrument of this.#instruments.values()) {
        instrument.step(this.#now - step * STEP_MS * 3);
      }
    }
    model.isDemo = true;
    model.setLink('live');
    STATES[options.get('state') ?? '']?.(this, this.#now);
    this.#tradeBefore();
    if (isLive) setInterval(() => this.#step(), STEP_MS);
  }

  get first() {
    return this.#instrument(this.#instruments.keys().next().value ?? '');
  }

  /** @param {Subscription} subscription */
  subscribe(subscription) {
    this.#subscriptions.set(subscription.channel, subscription);
    this.#publish(subscription.channel, 'snapshot');
  }

  /**
   * @param {string} text
   * @returns {Promise<Product[]>}
   */
  async find(text) {
    return this.#instruments.has(text) ? [{ symbol: text, displaySymbol: text }] : [];
  }

  /** @returns {Promise<never>} */
  async call() {
    throw new Error('This needs a real exchange.');
  }

  replace() {
    return this.call();
  }

  /**
   * @param {NewOrder & { clientOrderId: string }} order
   * @returns {Promise<OrderResponse>}
   */
  async enter({ symbol, side, price, stopPrice, quantity, timeInForce, clientOrderId }) {
    if (!price || stopPrice) return this.call();
    const sent = performance.now();
    await new Promise((resolve) => setTimeout(resolve, 0));
    const instrument = this.#instrument(symbol);
    const takes = instrument.phase === 'CONTINUOUS' && timeInForce !== 'FOK';
    const executions = takes
      ? instrument.take(side, Number(price), Number(quantity), this.#now)
      : [];
    const executed = executions.reduce((sum, execution) => sum + execution.quantity, 0);
    const value = executions.reduce((sum, one) => sum + one.quantity * Number(one.price), 0);
    const status = statusOf(Number(quantity), executed, timeInForce);
    /** @type {Order} */
    const order = {
      orderId: this.#nextOrderId(),
      clientOrderId,
      time: this.#now,
      symbol,
      side,
      price,
      quantity,
      executedQuantity: String(executed),
      averagePrice: executed > 0 ? (value / executed).toFixed(4) : null,
      timeInForce,
      cancelReason: status === 'CANCELED' ? 'IMMEDIATE_OR_CANCEL' : null,
      status,
    };
    if (order.status === 'NEW' || order.status === 'PARTIALLY_FILLED') {
      instrument.offer(side, Number(price), Number(quantity) - executed);
      this.#orders.set(order.orderId, order);
    }
    this.#fills.push(...executions.map((execution) => fillOf(order, execution)));
    const inside = this.#insideTime();
    this.model.addRoundTrip({ total: (performance.now() - sent) * 1e6, inside });
    this.model.apply({ channel: 'orders', type: 'change', orders: [order] });
    this.#publish('fills', 'snapshot');
    this.#publish('book', 'snapshot');
    this.#publish('trades', 'change');
    return { ...order, exchangeNs: inside };
  }

  /** @param {string} orderId */
  async cancel(orderId) {
    const order = this.#orders.get(orderId);
    if (!order) throw new Error('This order is not open.');
    this.#orders.delete(orderId);
    const open = Number(order.quantity) - Number(order.executedQuantity);
    this.#instrument(order.symbol).offer(order.side, Number(order.price), -open);
    /** @type {Order} */
    const canceled = { ...order, status: 'CANCELED', cancelReason: 'USER' };
    this.model.apply({ channel: 'orders', type: 'change', orders: [canceled] });
    this.#publish('book', 'snapshot');
    return canceled;
  }

  #step() {
    const before = this.#now;
    this.#now = Date.now();
    const isNewSecond = Math.floor(before / 1000) !== Math.floor(this.#now / 1000);
    for (const instrument of this.#instruments.values()) {
      if (instrument.symbol === this.#subscriptionsSymbol || isNewSecond) {
        instrument.step(this.#now);
      }
    }
    for (const channel of /** @type {const} */ (['book', 'trades', 'candles'])) {
      this.#publish(channel, 'change');
    }
    if (!isNewSecond) return;
    this.#publish('instruments', 'change');
    this.#publish('stats', 'change');
  }

  /** Seeds the trader's orders, fills and round-trip times. */
  #tradeBefore() {
    /** @type {(symbol: string, offset: number) => string} */
    const priceOf = (symbol, offset) =>
      ((this.#instrument(symbol).row().last ?? 0) + offset).toFixed(2);
    /** @type {(...about: [string, Side, number, number, number, number]) => Order} */
    const order = (symbol, side, offset, quantity, executed, secondsAgo) => ({
      orderId: this.#nextOrderId(),
      time: this.#now - secondsAgo * 1000,
      symbol,
      side,
      price: priceOf(symbol, offset),
      quantity: String(quantity),
      executedQuantity: String(executed),
      averagePrice: executed > 0 ? priceOf(symbol, offset) : null,
      cancelReason: null,
      status: executed === quantity ? 'FILLED' : 'NEW',
    });
    const open = [
      order('SALT', 'SELL', 0.12, 2_000, 0, 1_841),
      order('SILK', 'BUY', -0.4, 150, 0, 612),
      order('GLAS', 'BUY', -0.05, 600, 200, 88),
      order('GLAS', 'SELL', 0.06, 400, 0, 14),
    ];
    for (const one of open) this.#orders.set(one.orderId, one);
    const filled = [
      order('GLAS', 'BUY', -0.1, 100, 100, 2_380),
      order('GLAS', 'BUY', -0.07, 300, 300, 1_204),
      order('GLAS', 'BUY', -0.05, 200, 200, 80),
    ];
    this.#fills = filled.map((one) =>
      fillOf(one, { price: Number(one.price), quantity: Number(one.quantity) }),
    );
    for (let count = 0; count < 24; count += 1) {
      const total = 486_000 * (1 + Math.abs(this.#random.bell()) * 0.35);
      this.model.addRoundTrip({ total, inside: this.#insideTime() });
    }
  }

  /**
   * Publishes a channel's message. The book is always sent as a snapshot.
   *
   * @param {Channel} channel
   * @param {'snapshot' | 'change'} type
   */
  #publish(channel, type) {
    const subscription = this.#subscriptions.get(channel);
    if (!subscription) return;
    switch (subscription.channel) {
      case 'instruments': {
        const rows = [...this.#instruments.values()].map((instrument) => instrument.row());
        return this.model.apply({ channel: 'instruments', type, rows });
      }
      case 'instrument':
        return;
      case 'book': {
        const { symbol } = subscription;
        const [bids, asks] = [
          this.#instrument(symbol).levels('BUY'),
          this.#instrument(symbol).levels('SELL'),
        ];
        this.#sequence += 1;
        return this.model.apply({
          channel: 'book',
          type: 'snapshot',
          symbol,
          u: this.#sequence,
          bids,
          asks,
        });
      }
      case 'trades': {
        const { symbol } = subscription;
        return this.model.apply({
          channel: 'trades',
          type,
          symbol,
          trades: this.#newTrades(symbol, type),
        });
      }
      case 'candles': {
        const { symbol, resolution } = subscription;
        const candles = this.#instrument(symbol).candlesOf(MINUTES[resolution]);
        const news = type === 'snapshot' ? candles : candles.slice(-2);
        return this.model.apply({ channel: 'candles', type, symbol, resolution, candles: news });
      }
      case 'account':
        return this.model.apply({ channel: 'account', type, account: this.#account });
      case 'orders':
        return this.model.apply({ channel: 'orders', type, orders: [...this.#orders.values()] });
      case 'fills':
        return this.model.apply({ channel: 'fills', type, fills: this.#fills });
      case 'stats': {
        const stats = this.#stats.stats(type === 'snapshot');
        return this.model.apply({ channel: 'stats', type, time: this.#now, ...stats });
      }
      default:
        return this.model.apply({ channel: 'host', type, checks: CHECKS });
    }
  }

  /**
   * @param {string} symbol
   * @param {'snapshot' | 'change'} type
   */
  #newTrades(symbol, type) {
    const { trades } = this.#instrument(symbol);
    const news =
      type === 'snapshot' ? trades : trades.filter(([id]) => Number(id) > this.#toldTrade);
    this.#toldTrade = Number(trades.at(-1)?.[0] ?? 0);
    return news;
  }

  /** @param {string} symbol */
  #instrument(symbol) {
    return /** @type {DemoInstrument} */ (this.#instruments.get(symbol));
  }

  get #subscriptionsSymbol() {
    const book = this.#subscriptions.get('book');
    return book && 'symbol' in book ? book.symbol : undefined;
  }

  #nextOrderId() {
    this.#orderId += 1;
    return String(this.#orderId);
  }

  #insideTime() {
    return this.#random.between(7_900, 9_600);
  }
}

/**
 * @param {number} quantity
 * @param {number} executed
 * @param {NewOrder['timeInForce']} timeInForce
 */
function statusOf(quantity, executed, timeInForce) {
  if (executed === quantity) return 'FILLED';
  if (timeInForce !== 'DAY' && timeInForce !== 'GTC') return 'CANCELED';
  return executed > 0 ? 'PARTIALLY_FILLED' : 'NEW';
}

/**
 * @param {Order} order
 * @param {Execution} execution
 * @returns {Fill}
 */
const fillOf = ({ orderId, time, symbol, side }, { price, quantity }) => ({
  orderId,
  time,
  symbol,
  side,
  price: price.toFixed(2),
  quantity: String(quantity),
  fee: (price * quantity * 0.00003).toFixed(2),
});
