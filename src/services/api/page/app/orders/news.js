// What the customer has yet to be told. A notice has an order's latest state as the exchange gave
// it, so it names the order's total however many fills that took.

import { entitlementOf } from '../corporate-actions.js';
import { average, exact, whole } from '../format.js';
import { bustedOf, describe, endOf, endingOf, isOpen, openOf } from './order.js';

/** @import { Entitlement, Order } from '../../messages' */
/** @import { PendingRequest } from './pending.js' */
/**
 * The parts of an order whose change can be news.
 *
 * @typedef {{
 *   status: string, executed: number, triggered: boolean, busted: number, price: number,
 * }} State
 */
/**
 * `told` is the order's last state that the customer has seen. `isChanged` marks the replacement
 * that a change has made, and `askedPrice` is the limit that a price band has moved. `presentOf`
 * adds whether no list has the order, and whether it has only one fill.
 *
 * @typedef {Order & {
 *   told?: State, isCorrected?: boolean, isChanged?: boolean, askedPrice?: string,
 *   isUnlisted?: boolean, hasOneFill?: boolean,
 * }} OrderNotice
 */
/**
 * The end of a request that has no order to tell of it. With `whileOpen` it is true only as long as
 * one of those orders is open, and with `countsOpen` it says how many are.
 *
 * @typedef {{
 *   symbol: string, time: number, text: string, whileOpen?: string[], countsOpen?: boolean,
 * }} Outcome
 */
/** @typedef {OrderNotice | Entitlement | Outcome} Notice */

/** Several times the rows of all lists, so that no listed order is told twice. */
const STATES_MAX = 2_000;
export const NOTICES_MAX = 200;
/** @type {State} */
const UNTRADED = { status: 'NEW', executed: 0, triggered: false, busted: 0, price: 0 };
/** The cancel reason of an immediate order that finds nobody to trade with. */
const UNMATCHED = 'IMMEDIATE_OR_CANCEL';

export class News {
  /** Notices to show for a moment, oldest first. @type {Map<string, Notice>} */
  passing = new Map();
  /** Notices that stay until they are closed, oldest first. @type {Map<string, Notice>} */
  lasting = new Map();
  /** The last known state of each order and entitlement, as text. @type {Map<string, string>} */
  #states = new Map();
  /**
   * The orders of which an answer has told, perhaps more than the stream has so far.
   *
   * @type {Map<string, boolean>}
   */
  #answered = new Map();

  /** @param {Order} order */
  knows({ orderId, replaces }) {
    return this.#states.has(orderId) || this.#states.has(replaces ?? '');
  }

  /** @param {Order} order */
  hasUnknownFills(order) {
    const state = stateOf(order);
    return tradedOf(state) > tradedOf(this.#stateOf(order.orderId, state) ?? UNTRADED);
  }

  /** @param {Order} order whose fills need no notice; a bust or its end still gets one */
  assumeFillsTold(order) {
    const { executed, busted, price, triggered } = stateOf(order);
    const told = { ...UNTRADED, executed: executed + busted, price, triggered };
    put(this.#states, order.orderId, textOf(told), STATES_MAX);
  }

  /**
   * @param {Order} order
   * @param {PendingRequest} request that it answers
   */
  takeAnswer(order, request) {
    this.takeOrder(order, false, request);
    put(this.#answered, order.orderId, true, STATES_MAX);
  }

  /**
   * @param {Order} order
   * @param {boolean} isMissed whether it got into this state while the page was not listening
   * @param {PendingRequest} [request] that has made the order, if that still awaits its outcome
   */
  takeOrder(order, isMissed, request) {
    const { orderId, replaces } = order;
    // The replacement has the same fills, and tells of them.
    if (order.status === 'REPLACED' && !request) return;
    const state = stateOf(order);
    const known = this.#stateOf(orderId, state);
    if (known && textOf(known) === textOf(state)) return;
    if (known && this.#answered.has(orderId) && precedes(state, known)) return;
    const before = known ?? this.#inherited(replaces, state);
    put(this.#states, orderId, textOf(state), STATES_MAX);

    const askedPrice = request ? movedLimit(request, order) : this.#unread(orderId)?.askedPrice;
    const unread = this.#unread(orderId) ?? this.#unshown(replaces);
    // The customer may have been told that this order was not entered.
    const isLate = this.lasting.delete(order.clientOrderId ?? '');
    const wasLasting = this.lasting.delete(orderId);
    this.passing.delete(orderId);
    const isAwaited = isLate || request !== undefined;
    const isNew = !known && (isAwaited || !isMissed);
    /** @type {OrderNotice} */
    const notice = {
      ...order,
      told: unread ? unread.told : before,
      isCorrected: unread?.isCorrected || hasOtherPrice(state, before),
      isChanged: unread?.isChanged || (isNew && Boolean(replaces)),
      askedPrice,
    };
    const isUnmatched = isAwaited && order.cancelReason === UNMATCHED && state.executed === 0;
    const isMoved = isOpen(order) && askedPrice !== undefined;
    const isUnexpected = isAmended(notice) || isEndedByExchange(order) || isUnmatched || isMoved;
    const isTriggered = state.triggered && !notice.told?.triggered;
    const isProgress = isOpen(order) ? isNew || isTriggered : isAwaited;
    if (!(isUnexpected || isProgress || hasNewFill(notice))) return;
    const stays = isUnexpected || isMissed || wasLasting || isLate || request?.isInDoubt;
    put(stays ? this.lasting : this.passing, orderId, notice, NOTICES_MAX);
  }

  /** @param {Entitlement} entitlement its id is an event's number, and so no order's */
  takeEntitlement(entitlement) {
    const { id, kind } = entitlement;
    if (!this.#states.has(id)) put(this.lasting, id, entitlement, NOTICES_MAX);
    put(this.#states, id, kind, STATES_MAX);
  }

  /**
   * @param {string} id of the request
   * @param {Outcome} outcome
   * @param {boolean} stays until it is closed
   */
  takeOutcome(id, outcome, stays) {
    put(stays ? this.lasting : this.passing, id, outcome, NOTICES_MAX);
  }

  /** @param {string} id of a request that is sent again, so that its last outcome is obsolete */
  withdraw(id) {
    this.lasting.delete(id);
  }

  /** The lasting outcomes with their ids. No order could tell of them again after a reload. */
  outcomes() {
    return [...this.lasting].filter(([, it]) => 'text' in it).map(([id, it]) => ({ id, ...it }));
  }

  /** The states that the customer has been told, as a text for `restore`. */
  save() {
    const told = [...this.#states].map(([id, state]) => {
      const unread = this.#unread(id);
      if (!unread) return [id, state];
      return [id, 'orderId' in unread ? textOf(unread.told ?? UNTRADED) : ''];
    });
    return told.filter(([, state]) => state).join(';');
  }

  /** @param {string} saved */
  restore(saved) {
    for (const [, id, state] of saved.matchAll(/([^,;]+),([^;]+)/g)) this.#states.set(id, state);
  }

  /** @param {string} id */
  #unread(id) {
    return /** @type {OrderNotice | undefined} */ (this.lasting.get(id) ?? this.passing.get(id));
  }

  /**
   * Takes the notice of a replaced order that was not drawn yet.
   *
   * @param {string | null} [orderId]
   */
  #unshown(orderId) {
    const notice = this.passing.get(orderId ?? '');
    this.passing.delete(orderId ?? '');
    return /** @type {OrderNotice | undefined} */ (notice);
  }

  /**
   * @param {string} orderId
   * @param {State} now supplies the price, which an earlier release did not save
   * @returns {State | undefined}
   */
  #stateOf(orderId, now) {
    const [status, executed, triggered, busted = 0, price = now.price] =
      this.#states.get(orderId)?.split(' ') ?? [];
    if (!status) return undefined;
    const totals = { executed: Number(executed), busted: Number(busted), price: Number(price) };
    return { status, triggered: triggered === 'true', ...totals };
  }

  /**
   * The state of a replaced order as its replacement counts: with the fills, without the busts.
   *
   * @param {string | null | undefined} orderId
   * @param {State} now
   */
  #inherited(orderId, now) {
    const state = this.#stateOf(orderId ?? '', now);
    return state && { ...state, busted: 0 };
  }
}

/**
 * @param {Order} order
 * @returns {State}
 */
const stateOf = (order) => ({
  status: order.status,
  executed: Number(order.executedQuantity),
  triggered: Boolean(order.triggered),
  busted: bustedOf(order),
  price: Number(order.averagePrice),
});

/** @param {State} state */
const textOf = ({ status, executed, triggered, busted, price }) =>
  `${status} ${executed} ${triggered} ${busted} ${price}`;

/** @param {State} state the shares that have ever traded, which a bust does not lower */
const tradedOf = ({ executed, busted }) => executed + busted;

/** @type {(one: State, other: State) => boolean} */
const precedes = (one, other) => tradedOf(one) < tradedOf(other) || (isOpen(one) && !isOpen(other));

/**
 * Whether the same shares have another price than in an earlier state, as after a correction.
 *
 * @param {State} now
 * @param {State} [before]
 */
const hasOtherPrice = (now, before) =>
  now.executed === before?.executed && now.busted === before.busted && now.price !== before.price;

/** @param {OrderNotice} item */
export const hasNewFill = (item) => tradedOf(stateOf(item)) > tradedOf(item.told ?? UNTRADED);

/** @param {OrderNotice} item */
const isAmended = (item) => Boolean(item.isCorrected) || bustedOf(item) > (item.told?.busted ?? 0);

/** @param {OrderNotice} item */
export const tellsOfTrades = (item) => hasNewFill(item) || isAmended(item);

/** @type {(one: Order, other: Order) => boolean} */
export const isEarlier = (one, other) => precedes(stateOf(one), stateOf(other));

/**
 * The limit of a request if its order has another one. Of the page's orders, only a price band
 * reprices any.
 *
 * @param {PendingRequest} request
 * @param {Order} order
 */
const movedLimit = ({ price }, order) =>
  price && order.price && Number(price) !== Number(order.price) ? price : undefined;

/**
 * Whether the exchange has ended an order that was meant to wait.
 *
 * @param {Order} order
 */
function isEndedByExchange({ cancelReason, stopPrice }) {
  if (cancelReason === UNMATCHED) return stopPrice !== undefined;
  return Boolean(cancelReason) && cancelReason !== 'USER';
}

/**
 * Sorts last what nobody expects: failed requests, and before them busts, corrections and the
 * exchange's cancels. Dividends and splits come before those, because they need no new order.
 *
 * @param {Notice} one
 * @param {Notice} other
 */
export const byUrgency = (one, other) => urgencyOf(one) - urgencyOf(other);

/** @param {Notice} item */
function urgencyOf(item) {
  if ('text' in item) return 3;
  if ('kind' in item) return 1;
  const isCanceled = item.status === 'CANCELED' && isEndedByExchange(item);
  return item.isCorrected || bustedOf(item) > 0 || isCanceled ? 2 : 0;
}

/** @param {Notice} item */
export function noticeOf(item) {
  if ('text' in item) return item.countsOpen ? withCount(item) : item.text;
  if ('kind' in item) return entitlementOf(item);
  const text = tellsOfTrades(item) ? totalOf(item) : progressOf(item);
  if (!item.askedPrice || !isOpen(item)) return text;
  const move = `from ${exact(item.askedPrice)} to ${exact(item.price)}`;
  return `${text} The price band has moved your limit ${move}.`;
}

/** @param {Outcome} outcome */
const withCount = ({ text, whileOpen }) => `${text} Still open: ${whole(whileOpen?.length)}.`;

/** @param {OrderNotice} item with no fill to tell */
function progressOf(item) {
  const { side, executedQuantity, cancelReason, triggered } = item;
  const hasTraded = tradedOf(stateOf(item)) > 0;
  if (isOpen(item)) {
    const accepted = triggered ? 'Triggered' : 'Accepted';
    const open =
      hasTraded && !item.isUnlisted
        ? ` Open: ${whole(openOf(item))}. Filled: ${exact(executedQuantity)}.`
        : '';
    return `${describe(item)}. ${item.isChanged ? 'Changed' : accepted}.${open}`;
  }
  // The limit played no part in the end of a stop order that was still waiting.
  const terms = describe(triggered ? item : { ...item, protectionPrice: undefined });
  const isUnmatched = cancelReason === UNMATCHED && !triggered && Number(executedQuantity) === 0;
  if (!isUnmatched) return `${terms}. ${endingOf(item)}`;
  const nobody = `nobody ${side === 'BUY' ? 'sells' : 'buys'}`;
  const why = item.timeInForce === 'FOK' ? 'not all could trade' : nobody;
  return `${terms}. ${actionOf(item)} nothing: ${why} at this price.`;
}

/** @param {OrderNotice} item */
function totalOf(item) {
  const { quantity, executedQuantity, averagePrice, price } = item;
  const part = executedQuantity === quantity ? '' : ` of ${exact(quantity)}`;
  const mean = item.hasOneFill || Number(averagePrice) === Number(price) ? '' : ' on average';
  const shares = `${exact(executedQuantity)}${part} at ${average(averagePrice)}${mean}`;
  const busted = `Busted by the exchange: ${exact(item.bustedQuantity)}, not reopened.`;
  const sentences = [
    (item.isChanged || bustedOf(item) > 0) && `${describe(item)}.`,
    item.isChanged && 'Changed.',
    bustedOf(item) > 0 && busted,
    item.isCorrected && 'The exchange has corrected a price.',
    `${actionOf(item)} ${Number(executedQuantity) > 0 ? shares : 'nothing'}.`,
    restOf(item),
  ];
  return sentences.filter(Boolean).join(' ');
}

/** @param {OrderNotice} item */
function restOf(item) {
  if (item.status === 'FILLED') return '';
  if (item.status === 'REPLACED') return 'The order was changed afterwards.';
  if (isOpen(item)) return item.isUnlisted ? '' : 'The rest is open.';
  return `The rest is ${endOf(item).toLowerCase()}.`;
}

/** @param {Order} order */
const actionOf = ({ side }) => (side === 'BUY' ? 'Bought' : 'Sold');

/**
 * Makes an entry the newest of a map, and drops the oldest beyond `max`.
 *
 * @template Value
 * @param {Map<string, Value>} map
 * @param {string} key
 * @param {Value} value
 * @param {number} max
 */
export function put(map, key, value, max) {
  map.delete(key);
  const [oldest] = map.set(key, value).keys();
  if (map.size > max) map.delete(oldest);
}
