// The orders and fills of the mock exchange, and their REST routes. As on a real server, a
// `clientOrderId` makes a request idempotent, a change makes a new order that has the fills of the
// old one, and busted shares do not reopen.

/**
 * @import {
 *   Fill, Message, NewOrder, Order, Terms,
 * } from '../../../src/services/api/page/messages'
 */
/** @typedef {{ status: number, body: object }} Answer */

export const NOON = Date.UTC(2026, 0, 14, 12);

/** @type {Fill} */
const FIRST_FILL = {
  executionId: '900',
  orderId: '900',
  time: NOON - 3_600_000,
  symbol: 'ACME',
  side: 'BUY',
  price: '24.80',
  quantity: '900',
  fee: '0.67',
};

/** @type {(status: number, code: string, message?: string) => Answer} */
export const refusal = (status, code, message = 'a text for programmers') => ({
  status,
  body: { code, message },
});
const NOT_FOUND = refusal(404, 'ORDER_NOT_FOUND');
const NOT_OPEN = refusal(409, 'ORDER_NOT_OPEN');

/** @param {Order} order */
const openOf = (order) =>
  Number(order.quantity) - Number(order.executedQuantity) - Number(order.bustedQuantity ?? 0);

export class TestOrders {
  /** @type {Map<string, Order>} */
  orders = new Map();
  /** Orders that have ended, which only REST has. @type {Order[]} */
  ended = [];
  /** Oldest first, busted ones too. @type {Fill[]} */
  fills = [FIRST_FILL];
  /** Bodies of orders, repeated ones too. @type {(NewOrder & { clientOrderId: string })[]} */
  received = [];
  /** Bodies of changes. @type {(Partial<Terms> & { clientOrderId: string })[]} */
  changes = [];
  /** Cancels that find order entry unavailable; the last of them times out. */
  cancelsToRefuse = 0;
  /** The answer to every order and change, if they are refused. @type {Answer | null} */
  refusal = null;
  /** Whether new orders trade in full at once. */
  fillsAtEntry = false;
  /** The time of the next order or fill. */
  now = NOON;
  #lastId = 0;

  /**
   * The subclass sends it to the page.
   *
   * @type {(message: Message) => void}
   */
  publish = () => {};
  /**
   * The subclass adds these shares to its book.
   *
   * @type {(side: Order['side'], price: string, shares: number) => void}
   */
  rest = () => {};

  /**
   * Enters an order, as the page or another program of the account does.
   *
   * @param {Pick<Order, 'quantity'> & Partial<Order>} terms
   */
  enter(terms) {
    /** @type {Order} */
    const order = {
      symbol: 'ACME',
      side: 'BUY',
      timeInForce: 'DAY',
      ...terms,
      ...(terms.stopPrice && { triggered: false }),
      price: terms.price ?? null,
      orderId: this.#nextId(),
      time: this.now,
      executedQuantity: '0',
      bustedQuantity: '0',
      averagePrice: null,
      cancelReason: null,
      status: 'NEW',
    };
    if (this.fillsAtEntry) return this.#trade(order, openOf(order));
    const isImmediate = !order.stopPrice && ['IOC', 'FOK'].includes(order.timeInForce ?? '');
    if (!isImmediate) return this.#put(order);
    return this.#put({ ...order, status: 'CANCELED', cancelReason: 'IMMEDIATE_OR_CANCEL' });
  }

  /**
   * Trades shares of an open order, a second after the last event.
   *
   * @param {string} orderId
   * @param {number} shares
   */
  fill(orderId, shares) {
    this.now += 1_000;
    return this.#trade(this.#get(orderId), shares);
  }

  /** Busts the last fill, whose order must not have been changed since. */
  bust() {
    const fill = { .../** @type {Fill} */ (this.fills.pop()), busted: true };
    this.fills.push(fill);
    const order = this.#get(fill.orderId);
    const executed = Number(order.executedQuantity) - Number(fill.quantity);
    this.#put({
      ...order,
      executedQuantity: String(executed),
      bustedQuantity: String(Number(order.bustedQuantity) + Number(fill.quantity)),
      averagePrice: executed > 0 ? order.averagePrice : null,
      status: order.status === 'PARTIALLY_FILLED' && executed === 0 ? 'NEW' : order.status,
    });
    this.publish({ channel: 'fills', type: 'snapshot', fills: this.validFills(), amended: [fill] });
  }

  /** @param {string} orderId of a waiting stop order */
  trigger(orderId) {
    this.#put({ ...this.#get(orderId), triggered: true });
  }

  /** A snapshot of the stream has no busted fills. */
  validFills() {
    return this.fills.filter(({ busted }) => !busted);
  }

  /**
   * @param {string} method
   * @param {URL} url
   * @param {any} body
   * @returns {Answer}
   */
  answerOrders(method, { pathname, searchParams }, body) {
    if (pathname === '/v1/execution') {
      return { status: 200, body: { executions: this.fills, nextCursor: null } };
    }
    if (method === 'GET' && pathname === '/v1/orders') return this.#list(searchParams);
    if (method === 'POST') return this.#post(body);
    const name = decodeURIComponent(pathname.replace('/v1/order/', ''));
    const order = this.#all().find((it) =>
      [it.orderId, `client:${it.clientOrderId}`].includes(name),
    );
    if (method === 'DELETE') return this.#delete(pathname === '/v1/orders' ? 'all' : order);
    if (!order) return NOT_FOUND;
    return method === 'PUT' ? this.#replace(order, body) : { status: 200, body: order };
  }

  /** @param {URLSearchParams} query */
  #list(query) {
    if (query.has('open')) {
      return { status: 200, body: { orders: [...this.orders.values()], next: null } };
    }
    // One order a page, so that every reader has to follow `next`.
    const all = this.#all();
    const at = Number(query.get('after'));
    const next = at + 1 < all.length ? String(at + 1) : null;
    return { status: 200, body: { orders: all.slice(at, at + 1), next } };
  }

  /** @param {NewOrder & { clientOrderId: string }} body */
  #post(body) {
    this.received.push(body);
    const known = this.#duplicate(body.clientOrderId);
    return (
      known ?? this.refusal ?? { status: 201, body: { ...this.enter(body), exchangeNs: 9270 } }
    );
  }

  /**
   * @param {Order} old
   * @param {Partial<Terms> & { clientOrderId: string }} body
   */
  #replace(old, body) {
    this.changes.push(body);
    const known = this.#duplicate(body.clientOrderId) ?? this.refusal;
    if (known) return known;
    if (!this.orders.has(old.orderId)) return NOT_OPEN;
    /** @type {Order} */
    const order = {
      ...old,
      // Without a quantity the open shares stay.
      quantity: String(Number(old.executedQuantity) + openOf(old)),
      ...body,
      ...(body.price && { protectionPrice: undefined }),
      orderId: this.#nextId(),
      replaces: old.orderId,
      time: this.now,
      bustedQuantity: '0',
    };
    this.#put({ ...old, status: 'REPLACED', replacedBy: order.orderId }, order);
    return { status: 200, body: { ...order, exchangeNs: 9270 } };
  }

  /** @param {Order | 'all' | undefined} target */
  #delete(target) {
    this.cancelsToRefuse -= 1;
    if (this.cancelsToRefuse === 0) return refusal(504, 'ORDER_STATUS_UNKNOWN');
    if (this.cancelsToRefuse > 0) return refusal(503, 'UNAVAILABLE');
    const cancel = (/** @type {Order} */ order) =>
      this.#put({ ...order, status: 'CANCELED', cancelReason: 'USER' });
    if (target === 'all') {
      const canceled = [...this.orders.values()].map((order) => cancel(order).orderId);
      return { status: 200, body: { canceled, open: [] } };
    }
    if (!target) return NOT_FOUND;
    if (this.orders.has(target.orderId)) return { status: 200, body: cancel(target) };
    return target.status === 'CANCELED' ? { status: 200, body: target } : NOT_OPEN;
  }

  /** @param {string} id */
  #duplicate(id) {
    const order = this.#all().find(({ clientOrderId }) => clientOrderId === id);
    return order && { status: 200, body: { ...order, exchangeNs: 0 } };
  }

  /**
   * @param {Order} order
   * @param {number} shares
   */
  #trade(order, shares) {
    const { orderId, symbol, side } = order;
    const price = order.price ?? '25.05';
    const traded = this.#put({
      ...order,
      executedQuantity: String(Number(order.executedQuantity) + shares),
      averagePrice: price,
      status: shares === openOf(order) ? 'FILLED' : 'PARTIALLY_FILLED',
    });
    const trade = { executionId: this.#nextId(), time: this.now, quantity: String(shares) };
    const fill = { ...trade, orderId, symbol, side, price, fee: '0.10' };
    this.fills.push(fill);
    this.publish({ channel: 'fills', type: 'change', fills: [fill] });
    return traded;
  }

  /**
   * Stores and publishes the new states of orders, and returns the first.
   *
   * @param {Order[]} orders
   */
  #put(...orders) {
    for (const order of orders) {
      const before = this.orders.get(order.orderId);
      if (before) this.#book(before, -1);
      this.ended = this.ended.filter(({ orderId }) => orderId !== order.orderId);
      if (order.status === 'NEW' || order.status === 'PARTIALLY_FILLED') {
        this.orders.set(order.orderId, order);
        this.#book(order, 1);
      } else {
        this.orders.delete(order.orderId);
        this.ended.push(order);
      }
    }
    this.publish({ channel: 'orders', type: 'change', orders });
    return orders[0];
  }

  /**
   * @param {Order} order
   * @param {1 | -1} sign
   */
  #book(order, sign) {
    const price = order.price ?? order.protectionPrice;
    if (order.symbol !== 'ACME' || order.triggered === false || !price) return;
    this.rest(order.side, price, sign * openOf(order));
  }

  #all() {
    return [...this.ended, ...this.orders.values()];
  }

  /** @param {string} orderId */
  #get(orderId) {
    return /** @type {Order} */ (this.#all().find((order) => order.orderId === orderId));
  }

  #nextId() {
    this.#lastId += 1;
    return String(this.#lastId);
  }
}
