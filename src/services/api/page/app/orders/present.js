// Keeps a notice true: what it says of an order is derived from that order's present state.

import { isEarlier, tellsOfTrades } from './news.js';
import { isOpen } from './order.js';

/** @import { Model } from '../model.js' */
/** @import { Notice, OrderNotice, Outcome } from './news.js' */

/**
 * @param {Notice} notice
 * @param {Model} model
 * @returns {Notice | null} null if nothing of it is true any more
 */
export function presentOf(notice, model) {
  if ('text' in notice) return presentOutcome(notice, model);
  if ('kind' in notice) return notice;
  const present = presentOrder(notice, model);
  const isOver = isOpen(notice) && !isOpen(present);
  if (isOver && !tellsOfTrades(present)) return null;
  const hasOneFill = model.blotter.lastFill(present)?.quantity === present.executedQuantity;
  return { ...present, hasOneFill };
}

/**
 * @param {Outcome} outcome
 * @param {Model} model
 */
function presentOutcome(outcome, { known, orders, blotter }) {
  if (!outcome.whileOpen || !known.has('orders')) return outcome;
  const whileOpen = outcome.whileOpen.filter((id) => orders.has(blotter.latestId(id)));
  return whileOpen.length > 0 ? { ...outcome, whileOpen } : null;
}

/**
 * @param {OrderNotice} notice
 * @param {Model} model
 * @returns {OrderNotice}
 */
function presentOrder(notice, { blotter }) {
  // The replacement has a notice of its own.
  if (blotter.latestId(notice.orderId) !== notice.orderId) return { ...notice, status: 'REPLACED' };
  const listed = blotter.order(notice.orderId);
  if (!listed) return { ...notice, isUnlisted: true };
  // An answer can be ahead of the stream.
  return isEarlier(listed, notice) ? notice : { ...notice, ...listed };
}
