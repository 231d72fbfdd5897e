// The customer's open orders, ended orders and fills, and the notices that their changes cause.

import { day, isoDate } from '../format.js';
import { News, byUrgency, put } from './news.js';
import { bustedOf, isOpen } from './order.js';
import { newestFirst } from '../series.js';
import { restoreTold } from './told.js';

/** @import { Fill, Order, OrderResponse } from '../../messages' */
/** @import { Pending, PendingRequest } from './pending.js' */
/**
 * What REST has told after an absence.
 *
 * @typedef {object} Missed
 * @property {Order[]} orders open and ended ones
 * @property {Fill[]} [fills] of those orders, oldest first
 * @property {Fill[]} [busted] the busted fills of this trading day
 * @property {number} [signedOutAt] when the customer last signed out, in any browser
 */

// Limits of the stored rows; no screen shows more.
export const FILLS_MAX = 200;
const ENDED_MAX = 200;
/** Of the maps by order id: several times the rows of all lists. */
const IDS_MAX = 2_000;

export class Blotter {
  /** Open orders, oldest first. @type {Map<string, Order>} */
  orders = new Map();
  /** Newest first. A changed order goes on in its replacement, and is not here. @type {Order[]} */
  ended = [];
  /** Of all sessions of the date, newest first. @type {Fill[]} */
  fills = [];
  news = new News();

  /** What the stream has told, which is of this session only. @type {Fill[]} */
  #streamed = [];
  /** What REST has told of the date. Its rows may be older than the stream's. @type {Fill[]} */
  #ofDate = [];
  /** By the id of the order. @type {Map<string, Fill>} */
  #lastFills = new Map();
  /** The id of each changed order's replacement. @type {Map<string, string>} */
  #replacements = new Map();
  #pending;

  /** @param {Pending} pending */
  constructor(pending) {
    this.#pending = pending;
    restoreTold(this.news);
  }

  /**
   * An open or an ended order. For one that was changed, its latest replacement.
   *
   * @param {string} orderId
   */
  order(orderId) {
    const id = this.latestId(orderId);
    return this.orders.get(id) ?? this.ended.find((order) => order.orderId === id);
  }

  /** @param {string} orderId of an order that may have been changed since */
  latestId(orderId) {
    let id = orderId;
    while (this.#replacements.has(id)) id = /** @type {string} */ (this.#replacements.get(id));
    return id;
  }

  /** @param {Order} order */
  lastFill({ orderId, replaces }) {
    return this.#lastFills.get(orderId) ?? this.#lastFills.get(replaces ?? '');
  }

  /**
   * @param {Order[]} orders from the stream
   * @param {{ isSnapshot: boolean, isNews: boolean }} options
   */
  takeOrders(orders, { isSnapshot, isNews }) {
    if (isSnapshot) this.orders.clear();
    for (const order of orders) {
      this.#put(order);
      // Whether the fills of an unknown order are news depends on their times: see `catchUp`.
      const isUndecided = isSnapshot && this.#hasUnknownPast(order);
      if (isNews && !isUndecided) this.#tell(order, isSnapshot);
    }
  }

  /**
   * Ends a request with its answer, unless the stream has done so. The lists follow the stream
   * alone, which may be ahead of an answer or behind it.
   *
   * @param {PendingRequest} request
   * @param {Order & Partial<OrderResponse>} order
   */
  takeAnswer(request, order) {
    if (!this.#pending.has(request)) return;
    this.#noteLastFills(order.fills ?? []);
    this.news.takeAnswer(order, request);
    this.#pending.remove(request);
  }

  /**
   * @param {{ type: string, fills: Fill[], amended?: Fill[] }} message
   * @param {number} now
   */
  takeFills({ type, fills, amended = [] }, now) {
    this.#noteLastFills(fills);
    if (type === 'change') {
      this.#list(newestFirst(fills, this.#streamed, FILLS_MAX));
      return;
    }
    // A snapshot lacks the busted fills, which the trader should still see on their date.
    const ofToday = this.#streamed.filter(({ time }) => day(time) === day(now));
    this.#streamed = newestFirst(fills, [], FILLS_MAX);
    this.#addBusted([...amended, ...ofToday]);
  }

  /** @param {Fill[]} fills oldest first */
  takeFillsOfDate(fills) {
    this.#ofDate = newestFirst(fills, [], FILLS_MAX);
    this.#list(this.#streamed);
  }

  /**
   * Lists the orders that have ended during an absence, and tells what the customer has missed.
   *
   * @param {Missed} missed
   */
  catchUp({ orders, fills = [], busted = [], signedOutAt = 0 }) {
    this.#noteLastFills(fills);
    this.#addBusted(busted);
    for (const order of orders) this.#noteReplacement(order);
    const ended = latestEnds(orders.filter(({ orderId }) => !this.orders.has(orderId)));
    for (const order of ended) this.#put(order);

    const lastVisit = isoDate(Math.max(0, ...orders.map(({ time }) => time)));
    // A day order of an earlier date had ended when the customer last entered one.
    const isRecent = (/** @type {Order} */ { timeInForce, time }) =>
      timeInForce?.startsWith('GT') || isoDate(time) === lastVisit;
    const read = new Set(orders.map(({ orderId }) => orderId));
    const open = [...this.orders.values()].filter(({ orderId }) => read.has(orderId));
    for (const order of [...ended, ...open]) {
      const isOld = !isOpen(order) && !isRecent(order) && bustedOf(order) === 0;
      // Signing out erases what was told. But the customer has seen the fills before that, and
      // those that an order had when it was entered or changed.
      const filledAt = this.#lastFills.get(order.orderId)?.time ?? 0;
      const isSeen = filledAt <= Math.max(order.time, signedOutAt);
      if ((isOld || isSeen) && this.#hasUnknownPast(order)) this.news.assumeFillsTold(order);
      if (!isOld) this.#tell(order, true);
    }
  }

  /**
   * Whether an order has fills, and this browser has no record of what it has told of them.
   *
   * @param {Order} order
   */
  #hasUnknownPast(order) {
    const isAwaited = this.#pending.get(order.clientOrderId ?? '');
    return Number(order.executedQuantity) > 0 && !isAwaited && !this.news.knows(order);
  }

  /**
   * @param {Order} order
   * @param {boolean} isMissed
   */
  #tell(order, isMissed) {
    const request = this.#pending.get(order.clientOrderId ?? '');
    this.news.takeOrder(order, isMissed, request);
    if (request) this.#pending.remove(request);
  }

  /** @param {Order} order */
  #put(order) {
    this.#noteReplacement(order);
    if (isOpen(order)) {
      this.orders.set(order.orderId, order);
      return;
    }
    this.orders.delete(order.orderId);
    if (order.status === 'REPLACED') return;
    // A bust or correction changes an order that has already ended.
    const others = this.ended.filter(({ orderId }) => orderId !== order.orderId);
    this.ended = newestFirst([order], others, ENDED_MAX);
  }

  /** @param {Order} order */
  #noteReplacement({ orderId, replaces }) {
    if (replaces) put(this.#replacements, replaces, orderId, IDS_MAX);
  }

  /** @param {Fill[]} fills */
  #noteLastFills(fills) {
    for (const fill of fills) {
      const known = this.#lastFills.get(fill.orderId);
      put(this.#lastFills, fill.orderId, known && known.time > fill.time ? known : fill, IDS_MAX);
    }
  }

  /** @param {Fill[]} fills of which the busted ones take the place of their valid rows */
  #addBusted(fills) {
    const busted = new Map(fills.filter((fill) => fill.busted).map((fill) => [keyOf(fill), fill]));
    this.#list([...this.#streamed.filter((fill) => !busted.has(keyOf(fill))), ...busted.values()]);
  }

  /** @param {Fill[]} streamed */
  #list(streamed) {
    this.#streamed = newest(streamed);
    const keys = new Set(this.#streamed.map(keyOf));
    this.fills = newest([...this.#streamed, ...this.#ofDate.filter((it) => !keys.has(keyOf(it)))]);
  }
}

/** @param {Fill[]} fills */
const newest = (fills) => fills.toSorted((one, other) => other.time - one.time).slice(0, FILLS_MAX);

/** @param {Fill} fill both sides of a trade have its `executionId` */
const keyOf = ({ executionId, side }) => `${executionId} ${side}`;

/**
 * The ended orders to list, oldest first: the most urgent ones, and then the newest.
 *
 * @param {Order[]} orders
 */
function latestEnds(orders) {
  /** @type {(one: Order, other: Order) => number} */
  const byTime = (one, other) => one.time - other.time;
  const ended = orders.filter((order) => !isOpen(order) && order.status !== 'REPLACED');
  return ended.sort(byTime).sort(byUrgency).slice(-ENDED_MAX).sort(byTime);
}
