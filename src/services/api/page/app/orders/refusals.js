// Why the exchange has refused an order, a change or a cancel, in a customer's words. The server's
// own messages are written for programmers.

import { messageOf } from '../dom.js';
import { Refusal } from '../exchange.js';
import { whole } from '../format.js';

/** @import { Terms } from '../../messages' */
/** @import { ValidationError } from './order.js' */

const TOO_FAST = 'You sent orders faster than the exchange allows. Wait a moment.';
const NO_CASH = "You had too little free cash, or reached your account's limit.";
const NOT_OPEN = 'The order had been filled, changed or canceled just before.';

/** By the error's code. @type {Record<string, string>} */
const REASONS = {
  ACCOUNT_MAY_NOT_TRADE: 'Your account may not trade at present. Ask the exchange.',
  ACCOUNT_SUSPENDED: 'Your account is suspended.',
  ADDRESS_BLOCKED: 'The exchange has blocked your network address. Ask the exchange.',
  ADDRESS_NOT_ALLOWED: 'Your key may not be used from this network.',
  CLOSED: 'The market had closed.',
  DAILY_SHARES_EXCEEDED: "It would exceed your account's daily limit of shares.",
  DUPLICATE_ORDER: 'You sent the same order a moment ago.',
  EXCHANGE_DISK_FULL: 'The exchange has a technical fault, and takes only cancels.',
  HALTED: 'Trading was halted, or an auction did not take this type of order.',
  INVALID_EXPIRY: 'The order cannot stay valid for that long.',
  INVALID_PRICE: 'The exchange does not allow this price. It is too high, or between two ticks.',
  INVALID_QUANTITY: 'The quantity must be in whole lots, and more than what is filled.',
  KEY_MAY_NOT_TRADE: 'Your key is read-only.',
  MARKET_ORDER_NOT_ALLOWED: 'An order without a limit is not possible here. Give it a limit.',
  NOT_ACCEPTED: 'You have too many open orders, or this kind of order is not possible.',
  NOT_OPEN_YET: 'The market had not opened yet.',
  NOT_SIGNED_IN: 'You were no longer signed in.',
  NO_TRADING_HERE: 'This site shows prices only, and takes no orders.',
  ORDER_CANCELED: 'The exchange refused the change, and canceled the order.',
  ORDER_FINAL: 'The order is locked in until its auction ends.',
  ORDER_NOT_FOUND: 'The order was no longer open.',
  ORDER_NOT_OPEN: NOT_OPEN,
  ORDER_OF_ANOTHER_PORT: 'The order was entered over another connection. Ask your broker.',
  ORDER_QUANTITY_EXCEEDED: 'The quantity is above your limit for one order.',
  ORDER_RATE_EXCEEDED: TOO_FAST,
  ORDER_VALUE_EXCEEDED: 'Its value is above your limit for one order.',
  OTHER_ACCOUNT: 'Another tab has signed in to another account. Reload this page.',
  PRICE_TOO_FAR: "The price is beyond today's limits, or too far from the last trade.",
  RESTRICTED: 'Your account may not trade this symbol.',
  SHORT_SALE_NOT_ALLOWED: 'You may not sell more shares than you have free.',
  STOP_PRICE_PASSED: 'The last trade had already reached this stop price.',
  SYMBOL_RATE_EXCEEDED: TOO_FAST,
  TOO_MANY_CONNECTIONS: 'The exchange was too busy. Try again in a moment.',
  TOO_MANY_REQUESTS: TOO_FAST,
  UNKNOWN_SYMBOL: 'This symbol is not traded.',
  VALUE_TOO_LARGE: 'Its value is too large for the exchange.',
};

/** The field that a code is about. @type {Record<string, keyof Terms>} */
const FIELDS = {
  INVALID_PRICE: 'price',
  INVALID_QUANTITY: 'quantity',
  ORDER_QUANTITY_EXCEEDED: 'quantity',
  PRICE_TOO_FAR: 'price',
  STOP_PRICE_PASSED: 'stopPrice',
};

/**
 * @param {unknown} error of a request that had no effect
 * @param {string} [shortage] what to say if the account has lacked the means
 * @returns {ValidationError}
 */
export function reasonOf(error, shortage = NO_CASH) {
  if (!(error instanceof Refusal)) return { text: messageOf(error) };
  const { code, status } = error;
  if (code === 'INSUFFICIENT_FUNDS') return { code, text: shortage };
  const other =
    status === 503
      ? 'The exchange was not available. Try again in a moment.'
      : `The exchange refused it. If you ask why, quote the code ${code}.`;
  return { code, field: FIELDS[code], text: REASONS[code] ?? other };
}

/**
 * What a refused order has lacked. The exchange has one code for cash, shares and limits.
 *
 * @param {import('./pending.js').PendingRequest} request
 * @param {import('../model.js').Model} model
 */
export function shortageOf({ side, symbol, shares = 0 }, model) {
  const free = Math.max(Number(model.position(symbol)?.free ?? 0), 0);
  if (side !== 'SELL' || shares <= free) return NO_CASH;
  return `You had too few free shares: ${whole(free)}.`;
}
