// What the customer has yet to be told. A notice has an order's latest state as the exchange gave
// it, so it names the order's total however many fills that took.

import { entitlementOf } from './corporate-actions.js';
import { average, exact, isoDate } from './format.js';
import { bustedOf, describe, endOf, isOpen } from './order.js';

/** @import { Entitlement, Order } from '../messages' */
/**
 * `told` is the order's last state that the customer has seen.
 *
 * @typedef {Order & { told?: string, isCorrected?: boolean }} OrderNotice
 * @typedef {OrderNotice | Entitlement} Notice
 */

/** Several times the rows of all lists, so that no listed order is told twice. */
const STATES_MAX = 2_000;
export const NOTICES_MAX = 200;

export class News {
  /** Notices to show for a moment, oldest first. @type {Map<string, OrderNotice>} */
  passing = new Map();
  /** Notices that stay until they are closed, oldest first. @type {Map<string, Notice>} */
  lasting = new Map();
  /** The last known state of each order and entitlement. @type {Map<string, string>} */
  #states = new Map();

  /**
   * @param {Order} order
   * @param {boolean} isMissed whether it got into this state while the page was not listening
   */
  takeOrder(order, isMissed) {
    const { orderId, status, executedQuantity, triggered, cancelReason } = order;
    const state = `${status} ${executedQuantity} ${Boolean(triggered)}`;
    const totals = `${bustedOf(order)} ${Number(order.averagePrice)}`;
    let before = this.#states.get(orderId);
    // An earlier release saved no totals.
    if (before?.split(' ').length === 3) before += ` 0 ${Number(order.averagePrice)}`;
    put(this.#states, orderId, `${state} ${totals}`, STATES_MAX);
    if (`${state} ${totals}` === before) return;
    const unread = /** @type {OrderNotice | undefined} */ (this.lasting.get(orderId));
    this.passing.delete(orderId);
    this.lasting.delete(orderId);
    const told = unread ? unread.told : before;
    const isCorrected = unread?.isCorrected || hasOtherPrice(order, before);
    const isAmended = isCorrected || bustedOf(order) > Number(told?.split(' ')[3] ?? 0);
    if (!isAmended && (status === 'REPLACED' || cancelReason === 'USER')) return;
    const isUnexpected = isAmended || isEndedByExchange(order);
    const isAccepted = isOpen(order) && !isMissed && !before;
    if (!(isUnexpected || isAccepted || triggered || Number(executedQuantity) > 0)) return;
    const notices = isUnexpected || isMissed || unread ? this.lasting : this.passing;
    put(notices, orderId, { ...order, told, isCorrected }, NOTICES_MAX);
  }

  /** @param {Entitlement} entitlement its id is an event's number, and so no order's */
  takeEntitlement(entitlement) {
    const { id, kind } = entitlement;
    if (!this.#states.has(id)) put(this.lasting, id, entitlement, NOTICES_MAX);
    put(this.#states, id, kind, STATES_MAX);
  }

  /** The states that the customer has been told, as a text for `restore`. */
  save() {
    const told = [...this.#states].map(([id, state]) => {
      const unread = this.lasting.get(id) ?? this.passing.get(id);
      return [id, unread ? 'told' in unread && unread.told : state];
    });
    return told.filter(([, state]) => state).join(';');
  }

  /** @param {string} saved */
  restore(saved) {
    for (const [, id, state] of saved.matchAll(/([^,;]+),([^;]+)/g)) this.#states.set(id, state);
  }
}

/**
 * The ended orders to list after an absence, oldest first, and whether each may be news.
 *
 * @param {Order[]} orders
 * @param {Map<string, Order>} open as the stream has them
 * @param {number} max
 */
export function missedEnds(orders, open, max) {
  /** @type {(one: Order, other: Order) => number} */
  const byTime = (one, other) => one.time - other.time;
  const lastVisit = isoDate(Math.max(0, ...orders.map(({ time }) => time)));
  const ended = orders.filter((order) => !isOpen(order) && !open.has(order.orderId));
  const listed = ended.sort(byTime).sort(byUrgency).slice(-max).sort(byTime);
  return listed.map((order) => {
    // A day order of an earlier date had ended when the customer last entered one.
    const isRecent = order.timeInForce?.startsWith('GT') || isoDate(order.time) === lastVisit;
    return { order, isNews: isRecent || bustedOf(order) > 0 };
  });
}

/**
 * Whether the same shares have another price than in an earlier state, as after a correction.
 *
 * @param {Order} order
 * @param {string} [state]
 */
function hasOtherPrice(order, state = '') {
  const [, executed, , busted, price] = state.split(' ').map(Number);
  const isSame = executed === Number(order.executedQuantity) && busted === bustedOf(order);
  return isSame && price !== Number(order.averagePrice);
}

/**
 * Whether the exchange has ended an order that was meant to wait.
 *
 * @param {Order} order
 */
function isEndedByExchange({ cancelReason, stopPrice }) {
  if (cancelReason === 'IMMEDIATE_OR_CANCEL') return stopPrice !== undefined;
  return Boolean(cancelReason) && cancelReason !== 'USER';
}

/**
 * Sorts last what nobody expects: busts, corrections and the exchange's cancels. Dividends and
 * splits come just before them, because they need no new order.
 *
 * @param {Notice} one
 * @param {Notice} other
 */
export const byUrgency = (one, other) => urgencyOf(one) - urgencyOf(other);

/** @param {Notice} item */
const urgencyOf = (item) => ('kind' in item ? 1 : 2 * Number(isUrgent(item)));

/** @param {OrderNotice} item */
const isUrgent = (item) =>
  Boolean(item.isCorrected) ||
  bustedOf(item) > 0 ||
  (item.status === 'CANCELED' && isEndedByExchange(item));

/** @param {Notice} item */
export function noticeOf(item) {
  if ('kind' in item) return entitlementOf(item);
  const { quantity, executedQuantity, averagePrice, price } = item;
  const action = item.side === 'BUY' ? 'Bought' : 'Sold';
  const isTraded = Number(executedQuantity) > 0;
  if (!isTraded && bustedOf(item) === 0) {
    const state = item.triggered ? 'Triggered' : 'Accepted';
    // The limit played no part in the end of a stop order that was still waiting.
    const terms = isOpen(item) || item.triggered ? item : { ...item, protectionPrice: undefined };
    return `${describe(terms)}. ${isOpen(item) ? state : endOf(item)}.`;
  }
  const part = executedQuantity === quantity ? '' : ` of ${exact(quantity)}`;
  const mean = Number(averagePrice) === Number(price) ? '' : ' on average';
  const shares = `${exact(executedQuantity)}${part} at ${average(averagePrice)}${mean}`;
  const busted = `Busted by the exchange: ${exact(item.bustedQuantity)}, not reopened.`;
  const rest = `The rest is ${isOpen(item) ? 'open' : endOf(item).toLowerCase()}.`;
  const sentences = [
    bustedOf(item) > 0 && `${describe(item)}. ${busted}`,
    item.isCorrected && 'The exchange has corrected a price.',
    `${action} ${isTraded ? shares : 'nothing'}.`,
    item.status !== 'FILLED' && rest,
  ];
  return sentences.filter(Boolean).join(' ');
}

/**
 * Makes an entry the newest of a map, and drops the oldest beyond `max`.
 *
 * @template Value
 * @param {Map<string, Value>} map
 * @param {string} key
 * @param {Value} value
 * @param {number} max
 */
function put(map, key, value, max) {
  map.delete(key);
  const [oldest] = map.set(key, value).keys();
  if (map.size > max) map.delete(oldest);
}
