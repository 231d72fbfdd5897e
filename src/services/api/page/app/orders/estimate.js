// What an order in the ticket is worth, and what it may cost in fees.

import { protectionOf } from './order.js';

/** @import { Instrument, NewOrder } from '../../messages' */
/** @import { Book } from '../book.js' */
/**
 * @typedef {object} Estimate
 * @property {number[]} prices its limit and stop, or the worst that a market order would get
 * @property {string} [protectionPrice] the limit that the exchange will give a stop order
 * @property {number} value NaN if it is not known
 * @property {number} feeBase its value at the highest price at which it is expected to trade
 * @property {boolean} isCapped whether a limit rules out a higher price. A sale has no such limit.
 */

/** The basis points that the exchange reports for an account without a collar. */
const NO_COLLAR = 1_000;

/**
 * The price at which the exchange stops a market order, if that is known. It lies as far from the
 * last price as a stop order's limit from its stop price.
 *
 * @param {Instrument} instrument
 * @param {NewOrder['side']} side
 * @param {number | null} protection
 */
function boundOf(instrument, side, protection) {
  const reference = instrument.last ?? instrument.previous;
  // Without a collar, daily limits take its place, and no order rests beyond those.
  if (!reference || protection === null || (instrument.limits && protection === NO_COLLAR)) {
    return undefined;
  }
  return Number(protectionOf(instrument, side, reference, protection));
}

/**
 * @param {NewOrder} order
 * @param {Instrument} instrument
 * @param {Book} book
 * @param {number | null} protection basis points from a stop price to its limit, if known
 * @returns {Estimate}
 */
export function estimateOf(order, instrument, book, protection) {
  const { side, type } = order;
  const shares = Number(order.quantity);
  const prices = [order.price, order.stopPrice].filter((text) => text !== undefined).map(Number);
  if (type === 'MARKET') {
    const levels = side === 'BUY' ? book.asks(Infinity) : book.bids(Infinity);
    const worst = levels.find(({ total }) => total >= shares) ?? levels.at(-1);
    const price = worst?.price ?? instrument.last ?? instrument.previous ?? NaN;
    const bound = boundOf(instrument, side, protection) ?? price;
    prices.push(side === 'BUY' ? Math.min(price, bound) : Math.max(price, bound));
  }
  const protectionPrice =
    type === 'STOP' && protection !== null && prices[0] > 0
      ? protectionOf(instrument, side, prices[0], protection)
      : undefined;
  const limit = order.price ?? protectionPrice;
  const isCapped = side === 'BUY' && limit !== undefined;
  // A sale trades at the best bid, also if its limit is lower.
  const bid = instrument.indicative?.price ?? book.bids(1)[0]?.price ?? 0;
  const sellsNow = side === 'SELL' && order.stopPrice === undefined;
  const highest = isCapped ? Number(limit) : Math.max(...prices, sellsNow ? bid : 0);
  const value = shares * prices[0] || NaN;
  const feeBase = Number.isNaN(value) ? NaN : shares * highest;
  return { prices, protectionPrice, value, feeBase, isCapped };
}
