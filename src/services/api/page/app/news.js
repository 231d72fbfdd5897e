// What the customer has yet to be told. A notice has an order's latest state as the exchange gave
// it, so it names the order's total however many fills that took.

import { exact } from './format.js';
import { describe, isOpen, outcomeOf } from './order.js';

/** @import { Fill, Order } from '../messages' */

/** Several times the rows of all lists, so that no listed order is told twice. */
const STATES_MAX = 2_000;
export const NOTICES_MAX = 200;

export class News {
  /** Notices to show for a moment, oldest first. @type {Map<string, Order>} */
  passing = new Map();
  /** Notices that stay until they are closed, oldest first. @type {Map<string, Order | Fill>} */
  lasting = new Map();
  /** The last known state of each order. @type {Map<string, string>} */
  #states = new Map();

  /**
   * @param {Order} order
   * @param {boolean} isMissed whether it got into this state while the page was not listening
   */
  takeOrder(order, isMissed) {
    const { orderId, status, executedQuantity, triggered, cancelReason } = order;
    const state = `${status} ${executedQuantity} ${Boolean(triggered)}`;
    const before = this.#states.get(orderId);
    put(this.#states, orderId, state, STATES_MAX);
    if (state === before) return;
    this.passing.delete(orderId);
    const wasUnread = this.lasting.delete(orderId);
    if (status === 'REPLACED' || cancelReason === 'USER') return;
    const isLost = isEndedByExchange(order);
    const isAccepted = isOpen(order) && !isMissed && !before;
    if (!(isLost || isAccepted || triggered || Number(executedQuantity) > 0)) return;
    put(isLost || isMissed || wasUnread ? this.lasting : this.passing, orderId, order, NOTICES_MAX);
  }

  /** @param {Fill} fill one that was busted or corrected */
  takeAmendment(fill) {
    put(this.lasting, `${fill.orderId} ${fill.executionId}`, fill, NOTICES_MAX);
  }

  /** The states that the customer has been told, as a text for `restore`. */
  save() {
    const isTold = (/** @type {string} */ id) => !this.lasting.has(id) && !this.passing.has(id);
    return [...this.#states].filter(([orderId]) => isTold(orderId)).join(';');
  }

  /** @param {string} saved */
  restore(saved) {
    for (const [, id, state] of saved.matchAll(/([^,;]+),([^;]+)/g)) this.#states.set(id, state);
  }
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
 * Sorts last what nobody expects: busts, corrections and the exchange's cancels.
 *
 * @param {Order | Fill} one
 * @param {Order | Fill} other
 */
export const byUrgency = (one, other) => Number(isUrgent(one)) - Number(isUrgent(other));

/** @param {Order | Fill} item */
const isUrgent = (item) => 'fee' in item || (item.status === 'CANCELED' && isEndedByExchange(item));

/** @param {Order | Fill} item an order, or a fill that was busted or corrected */
export function noticeOf(item) {
  const action = item.side === 'BUY' ? 'Bought' : 'Sold';
  if ('fee' in item) {
    const cause = item.busted ? 'Busted by the exchange' : 'Corrected';
    return `${cause}: ${action} ${exact(item.quantity)} at ${exact(item.price)}.`;
  }
  const { quantity, executedQuantity, averagePrice, price } = item;
  if (Number(executedQuantity) === 0) {
    const state = item.triggered ? 'Triggered' : 'Accepted';
    return `${describe(item)}. ${isOpen(item) ? state : outcomeOf(item)}.`;
  }
  const part = executedQuantity === quantity ? '' : ` of ${exact(quantity)}`;
  const mean = Number(averagePrice) === Number(price) ? '' : ' on average';
  const total = `${action} ${exact(executedQuantity)}${part} at ${exact(averagePrice)}${mean}.`;
  if (item.status === 'FILLED') return total;
  return `${total} The rest is ${isOpen(item) ? 'open' : outcomeOf(item).toLowerCase()}.`;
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
