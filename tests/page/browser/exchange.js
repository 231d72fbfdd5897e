// A mock exchange: one trader, two streamed symbols, and one that only a search finds. Its messages
// have the real format; it can drop them, stop its heartbeat or disconnect.

import { WebSocketServer } from 'ws';
import { servePage } from './server.js';

/**
 * @import {
 *   Account, Channel, StreamError, Fill, Instrument, Message, NewOrder, Order, Request, Stats,
 * } from '../../../src/services/api/page/messages'
 */
/** @import { IncomingMessage, ServerResponse } from 'node:http' */

export const NOON = Date.UTC(2026, 0, 14, 12);

/**
 * @param {string} symbol
 * @param {string} name
 * @param {number} last
 * @returns {Instrument}
 */
const instrument = (symbol, name, last) => ({
  symbol,
  name,
  currency: 'USD',
  decimals: 2,
  tick: 0.05,
  lot: 10,
  phase: 'CONTINUOUS',
  ends: null,
  indicative: null,
  last,
  previous: last - 1,
  high: last + 1,
  low: last - 1,
  volume: 12_400,
  turnover: 12_400 * last,
  vwap: last,
  closes: [last - 1, last],
});

/** As an exchange begins its day: nobody has traded yet. */
const QUIET = {
  ...instrument('BRK A', 'Breakwater <b>& Sons</b>', 500),
  last: null,
  previous: null,
  high: null,
  low: null,
  volume: 0,
  turnover: 0,
  vwap: null,
  closes: [],
};

/** @type {Fill} */
const FILL = {
  orderId: '1',
  time: NOON,
  symbol: 'ACME',
  side: 'BUY',
  price: '24.80',
  quantity: '900',
  fee: '0.67',
};

/** @type {Stats} */
const STATS = {
  rates: { orders: 20, trades: 6 },
  latency: {
    orders: 0,
    stages: [{ stage: 'match', p50: 0, p99: 0, max: 0 }],
    whole: { p50: 0, p99: 0, max: 0 },
    recent: [],
    started: [],
  },
  cluster: null,
  port: null,
};

export class TestExchange {
  /** @type {Map<string, Instrument>} */
  instruments = new Map([
    ['ACME', instrument('ACME', 'Acme Corp', 25)],
    ['BRK A', QUIET],
  ]);
  /** Not among those that are sent by themselves. */
  hidden = instrument('ZINC', 'Zinc and Tin', 7);
  /** @type {Account | null} */
  account = {
    number: 1001,
    balances: [
      { currency: 'EUR', amount: '7.00', free: '7.00' },
      { currency: 'USD', amount: '50000.00', free: '48000.00' },
    ],
    positions: [{ symbol: 'ACME', quantity: '900', free: '650' }],
  };
  /** @type {Map<string, Order>} */
  orders = new Map();
  /** Orders that have ended, which only REST has. @type {Order[]} */
  ended = [];
  /** All that the page asked for, oldest first. @type {Request[]} */
  requests = [];
  /** Bodies of orders, repeated ones too. @type {(NewOrder & { clientOrderId: string })[]} */
  received = [];
  /** Answers to orders that get lost on their way. */
  answersToLose = 0;
  /** Cancels that find order entry unavailable; the last of them times out. */
  cancelsToRefuse = 0;
  isSilent = false;
  isReadOnly = false;
  /** If true, the server goes on without the exchange. */
  isStanding = false;
  /** If true, the server knows that the log is stalled, and refuses WebSockets. */
  isStalled = false;
  /** Frames of the exchange's log. */
  committed = 0;
  /** Sequence number of the last change of the book. */
  sequence = 100;
  /** @type {Record<'BUY' | 'SELL', Map<string, number>>} */
  book = {
    BUY: new Map([
      ['24.95', 300],
      ['24.90', 500],
    ]),
    SELL: new Map([
      ['25.05', 200],
      ['25.10', 400],
    ]),
  };
  #sockets = new WebSocketServer({ noServer: true });
  /** @type {Awaited<ReturnType<typeof servePage>> | undefined} */
  #page;
  /** @type {ReturnType<typeof setInterval> | undefined} */
  #heartbeat;

  async open() {
    this.#page = await servePage((request, response) => this.#answer(request, response));
    this.#page.server.on('upgrade', (request, socket, head) => {
      if (this.isStalled) {
        socket.end('HTTP/1.1 503 Service Unavailable\r\n\r\n');
        return;
      }
      this.#sockets.handleUpgrade(request, socket, head, (client) => {
        client.on('message', (data) => this.#subscribe(JSON.parse(String(data))));
      });
    });
    this.#heartbeat = setInterval(
      () => this.#tell({ op: 'subscribe', channel: 'stats' }, 'change'),
      1_000,
    );
    return this.#page.url;
  }

  async close() {
    clearInterval(this.#heartbeat);
    this.disconnect();
    await this.#page?.close();
  }

  stall() {
    this.isStalled = true;
    for (const client of this.#sockets.clients) client.close(1013, 'STALLED');
  }

  disconnect() {
    for (const client of this.#sockets.clients) client.terminate();
  }

  /** @param {Message | StreamError} message */
  send(message) {
    if (this.isSilent) return;
    for (const client of this.#sockets.clients) client.send(JSON.stringify(message));
  }

  /**
   * Changes what is offered at a price.
   *
   * @param {'BUY' | 'SELL'} side
   * @param {string} price
   * @param {number} quantity
   * @param {{ isLost?: boolean }} [options] a lost change never reaches the page
   */
  offer(side, price, quantity, { isLost = false } = {}) {
    if (quantity > 0) this.book[side].set(price, quantity);
    else this.book[side].delete(price);
    const pu = this.sequence;
    this.sequence += 3;
    /** @type {[string, string][]} */
    const change = [[price, String(quantity)]];
    const [b, a] = side === 'BUY' ? [change, []] : [[], change];
    if (isLost) return;
    this.send({
      channel: 'book',
      type: 'change',
      symbol: 'ACME',
      U: pu + 1,
      u: this.sequence,
      pu,
      b,
      a,
    });
  }

  /** @param {Channel} channel */
  requestsFor(channel) {
    return this.requests.filter((request) => request.channel === channel).length;
  }

  /** @param {Request} request */
  #subscribe(request) {
    this.requests.push(request);
    const isPrivate = ['account', 'orders', 'fills'].includes(request.channel);
    if (isPrivate && !this.account) {
      return this.send({
        type: 'error',
        code: 'NOT_SIGNED_IN',
        message: 'this channel needs an account',
      });
    }
    this.#tell(request, 'snapshot');
  }

  /**
   * @param {Request} request
   * @param {Message['type']} type
   */
  #tell(request, type) {
    switch (request.channel) {
      case 'instruments': {
        const rows = [...this.instruments.values()];
        return this.send({ channel: 'instruments', type, rows });
      }
      case 'instrument':
        return this.send({
          channel: 'instrument',
          type,
          rows: [this.instruments.get(request.symbol) ?? this.hidden],
        });
      case 'book': {
        const { symbol } = request;
        const levels = (/** @type {'BUY' | 'SELL'} */ side) =>
          [...this.book[side]].map(
            ([price, quantity]) => /** @type {[string, string]} */ ([price, String(quantity)]),
          );
        const [bids, asks] = symbol === 'ACME' ? [levels('BUY'), levels('SELL')] : [[], []];
        return this.send({
          channel: 'book',
          type: 'snapshot',
          symbol,
          u: this.sequence,
          bids,
          asks,
        });
      }
      case 'trades': {
        const { symbol } = request;
        const trades = symbol === 'ACME' ? [['1', NOON, '25.00', '100', 'BUY']] : [];
        return this.send(/** @type {Message} */ ({ channel: 'trades', type, symbol, trades }));
      }
      case 'candles': {
        const { symbol, resolution } = request;
        const minutes = symbol === 'ACME' ? Array.from({ length: 300 }, (_, minute) => minute) : [];
        const candles = minutes.map((minute) => [
          NOON + (minute - 299) * 60_000,
          '24.50',
          '25.50',
          '24.00',
          minute % 2 ? '25.00' : '24.20',
          '100',
        ]);
        return this.send(
          /** @type {Message} */ ({ channel: 'candles', type, symbol, resolution, candles }),
        );
      }
      case 'account':
        return this.send({ channel: 'account', type, account: this.account });
      case 'orders':
        return this.send({ channel: 'orders', type, orders: [...this.orders.values()] });
      case 'fills':
        return this.send({ channel: 'fills', type, fills: [FILL] });
      case 'stats': {
        this.committed += this.isStanding ? 0 : 1;
        const node = { host: 1, term: 1, committed: this.committed, behind: 0, heard: 0 };
        const cluster = { quorum: 1, nodes: [{ ...node, role: /** @type {const} */ ('leader') }] };
        return this.send({ channel: 'stats', type, time: NOON, ...STATS, cluster });
      }
      default:
        return this.send({ channel: 'host', type, checks: [] });
    }
  }

  /**
   * @param {IncomingMessage} request
   * @param {ServerResponse} response
   */
  async #answer(request, response) {
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://localhost');
    const answer = (/** @type {number} */ status, /** @type {object} */ body) =>
      response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
    if (pathname === '/v1/status') return answer(200, { live: !this.isStalled });
    if (pathname === '/v1/products') {
      const text = (searchParams.get('query') ?? '').toUpperCase();
      const all = [...this.instruments.values(), this.hidden];
      const found = all.filter(({ symbol, name }) =>
        `${symbol} ${name}`.toUpperCase().includes(text),
      );
      const products = found.map(({ symbol, name }) => ({ symbol, displaySymbol: name }));
      return answer(200, { products });
    }
    if (pathname === '/v1/account/fees') return answer(200, { maker: '-0.0001', taker: '0.0003' });
    if (pathname === '/v1/account/protection') return answer(200, { basisPoints: 1_000 });
    if (pathname === '/v1/account/entitlements') return answer(200, { entitlements: [] });
    if (!this.account) {
      return answer(401, { code: 'NOT_SIGNED_IN', message: 'this needs an account' });
    }
    if (pathname === '/v1/account') return answer(200, { readOnly: this.isReadOnly });
    if (request.method === 'GET' && pathname === '/v1/orders') {
      // One order a page, so that every reader has to follow `next`.
      const at = Number(searchParams.get('after'));
      const next = at + 1 < this.ended.length ? String(at + 1) : null;
      return answer(200, { orders: this.ended.slice(at, at + 1), next });
    }
    if (request.method === 'POST' && pathname === '/v1/order') {
      const chunks = await request.toArray();
      const order = this.#enter(JSON.parse(Buffer.concat(chunks).toString()));
      this.answersToLose -= 1;
      if (this.answersToLose >= 0) return response.destroy();
      return answer(201, { ...order, exchangeNs: 9270 });
    }
    this.cancelsToRefuse -= 1;
    if (this.cancelsToRefuse === 0) {
      return answer(504, { code: 'ORDER_STATUS_UNKNOWN', message: 'no answer in time' });
    }
    if (this.cancelsToRefuse > 0) {
      return answer(503, { code: 'UNAVAILABLE', message: 'order entry is unavailable' });
    }
    if (pathname === '/v1/orders') {
      for (const order of this.orders.values()) this.#cancel(order);
      return answer(200, { open: [] });
    }
    const order = this.orders.get(decodeURIComponent(pathname.replace('/v1/order/', '')));
    if (!order) {
      return answer(404, {
        code: 'ORDER_NOT_FOUND',
        message: 'the account has no such order today',
      });
    }
    this.#cancel(order);
    return answer(200, order);
  }

  /** @param {NewOrder & { clientOrderId: string }} body */
  #enter(body) {
    const known = this.received.findIndex(
      ({ clientOrderId }) => clientOrderId === body.clientOrderId,
    );
    this.received.push(body);
    const entered = this.orders.get(String(known + 1));
    if (entered) return entered;
    const { symbol, side, price = '', quantity, timeInForce } = body;
    /** @type {Order} */
    const order = {
      orderId: String(this.received.length),
      time: NOON,
      symbol,
      side,
      price,
      quantity,
      executedQuantity: '0',
      averagePrice: null,
      cancelReason: timeInForce === 'DAY' ? null : 'IMMEDIATE_OR_CANCEL',
      status: timeInForce === 'DAY' ? 'NEW' : 'CANCELED',
    };
    if (order.status !== 'NEW') return order;
    this.orders.set(order.orderId, order);
    this.send({ channel: 'orders', type: 'change', orders: [order] });
    this.offer(side, price, (this.book[side].get(price) ?? 0) + Number(quantity));
    return order;
  }

  /** @param {Order} order */
  #cancel(order) {
    this.orders.delete(order.orderId);
    this.send({ channel: 'orders', type: 'change', orders: [{ ...order, status: 'CANCELED' }] });
    const price = order.price ?? '';
    this.offer(order.side, price, (this.book[order.side].get(price) ?? 0) - Number(order.quantity));
  }
}
