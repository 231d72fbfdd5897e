// Orders in words, and the ticket's validation. The exchange validates every order again.

import { exact, price as shown, whole, words } from '../format.js';

/** @import { Instrument, Order, Side, Terms } from '../../messages' */
/** @typedef {{ field?: keyof Terms, text: string, code?: string }} ValidationError */

/** An order asks first beyond this distance from the market: to a worse price, to a better one. */
const [ADVERSE, FAR] = [0.05, 0.1];
/** And beyond this share of the free cash. */
const MOST = 0.5;
const QUANTITY_MAX = 999_999;
/** The characters of the longest valid price. */
const LENGTH_MAX = 12;
/** The exchange's highest price, in units of an instrument's last decimal. */
const PRICE_UNITS_MAX = 1_999_999_900;

/**
 * Removes the thousands separators of a typed number: "1,250.5" becomes "1250.5". Null if the text
 * is not a number, such as "85,06": reading that as 8506 would be expensive.
 *
 * @param {string} text
 */
export function parseDecimal(text) {
  const typed = text.trim();
  const isDecimal = /^\d+(\.\d*)?$|^\.\d+$|^[1-9]\d{0,2}(,\d{3})+(\.\d*)?$/.test(typed);
  return isDecimal ? typed.replaceAll(',', '').replace(/^\./, '0.').replace(/\.$/, '') : null;
}

/** @param {string} text */
export const numberIn = (text) => Number(parseDecimal(text) ?? NaN);

/**
 * A typed price with a point for its decimal comma, which is the only separator on the keypad of
 * many phones. A comma that may separate thousands stays, as does any where prices are whole.
 *
 * @param {Instrument} instrument
 * @param {string} text
 */
export function withPoint({ decimals, finest = decimals }, text) {
  const isDecimalComma = finest > 0 && /^\d*,\d+$/.test(text.trim()) && !parseDecimal(text);
  return isDecimalComma ? text.replace(',', '.').replace(/(\.\d{3})0$/, '$1') : text;
}

/**
 * The tick size at a price.
 *
 * @param {Instrument} instrument
 * @param {number} price
 */
function tickAt({ tick, ticks = [] }, price) {
  // Half a tick absorbs the error of floating point.
  return ticks.filter(([from]) => from < price + tick / 2).at(-1)?.[1] ?? tick;
}

/**
 * The decimals at a price: a share of 25.00 has two, although it would have four below a dollar.
 *
 * @param {Instrument} instrument
 * @param {number} price
 */
export function decimalsAt(instrument, price) {
  const { ticks = [], decimals, finest = decimals } = instrument;
  if (ticks.length === 0) return finest;
  const sizes = [
    tickAt(instrument, price),
    ...ticks.filter(([from]) => from > price).map((step) => step[1]),
  ];
  return sizes.every((size) => Number(size.toFixed(2)) === size) ? Math.min(finest, 2) : finest;
}

/**
 * The limit that the exchange gives a stop order: so far from its stop price, and on a tick.
 *
 * @param {Instrument} instrument
 * @param {Side} side
 * @param {number} stop
 * @param {number} basisPoints
 */
export function protectionOf(instrument, side, stop, basisPoints) {
  const bound = stop * (1 + (side === 'BUY' ? basisPoints : -basisPoints) / 10_000);
  const tick = tickAt(instrument, bound - instrument.tick / 2);
  // A millionth of a tick absorbs the error of floating point.
  const ticks = side === 'BUY' ? Math.floor(bound / tick + 1e-6) : Math.ceil(bound / tick - 1e-6);
  const limit = Math.max(ticks, 1) * tick;
  return limit.toFixed(decimalsAt(instrument, limit));
}

/**
 * Steps a price by ticks, to a positive price on a tick and within the daily limits.
 *
 * @param {Instrument} instrument
 * @param {number} price
 * @param {number} ticks
 */
export function stepPrice(instrument, price, ticks) {
  let stepped = price || 0;
  for (let left = Math.abs(ticks); left > 0; left -= 1) {
    // Below the first price of a step, the tick is that of the step before.
    const tick = tickAt(instrument, ticks > 0 ? stepped : stepped - instrument.tick);
    stepped = Math.max(Math.round(stepped / tick) + Math.sign(ticks), 1) * tick;
  }
  const [lowest, highest] = instrument.limits ?? [0, Infinity];
  return Math.min(Math.max(stepped, lowest), highest);
}

/**
 * Steps a quantity by round lots, to a positive multiple of them.
 *
 * @param {Instrument} instrument
 * @param {number} quantity
 * @param {number} lots
 */
export function stepQuantity({ lot, roundLot = lot }, quantity, lots) {
  return Math.max(Math.round((quantity || 0) / roundLot) + lots, 1) * roundLot;
}

/**
 * The problem of a number whose only separator may be a decimal one or that of thousands. A comma
 * in a whole number, and a point where prices have three decimals, mean what they do on this page.
 *
 * @param {string} typed
 * @param {number} decimals
 */
function ambiguity(typed, decimals) {
  const [text, head, separator, tail] = /^([1-9]\d{0,2})([.,])(\d{3})$/.exec(typed.trim()) ?? [];
  // What is too fine for the instrument is refused as that.
  const isPlain = separator === ',' ? decimals === 0 : decimals >= 3 || !tail?.endsWith('0');
  if (!text || isPlain) return null;
  const small = Number(`${head}.${tail}`);
  // With the same separator, which may be the keypad's only one, and never with three decimals.
  const plain = String(small)
    .replace('.', separator)
    .replace(/,\d{3}$/, '$&0');
  const other = Number(small.toFixed(decimals)) === small ? ` or ${plain}` : '';
  return `${text} can be read in two ways. Write ${head}${tail}${other}.`;
}

/**
 * The rule that an order violates; null if it is valid.
 *
 * @param {Instrument} instrument
 * @param {string} [quantity] as typed; none if a change leaves it as it is
 * @param {string} [price] as typed; none for a market order
 * @param {string} [stopPrice]
 * @param {number[]} [odd] quantities whose part of a lot the order may have, as after a split
 * @returns {ValidationError | null}
 */
export function validateOrder(instrument, quantity, price, stopPrice, odd = []) {
  const problems = /** @type {const} */ ([
    ['quantity', quantity !== undefined && quantityProblem(instrument, quantity, odd)],
    ['price', price !== undefined && priceProblem(instrument, price, 'a price')],
    ['stopPrice', stopPrice !== undefined && priceProblem(instrument, stopPrice, 'a stop price')],
  ]);
  const [field, text] = problems.find(([, problem]) => problem) ?? [];
  return text ? { field, text } : null;
}

/**
 * @param {Instrument} instrument
 * @param {string} typed
 * @param {number[]} odd
 */
function quantityProblem({ lot }, typed, odd) {
  const doubt = ambiguity(typed, 0);
  if (doubt) return doubt;
  const shares = numberIn(typed);
  if (shares > QUANTITY_MAX) return `An order can have at most ${whole(QUANTITY_MAX)} shares.`;
  if (!Number.isInteger(shares) || shares <= 0) return 'Write a whole number of shares, like 100.';
  const isAllowed = [0, ...odd].some((part) => part % lot === shares % lot);
  return isAllowed ? null : `Quantity must be a multiple of ${lot}.`;
}

/**
 * @param {Instrument} instrument
 * @param {string} typed
 * @param {string} name of the field, for a sentence
 */
function priceProblem(instrument, typed, name) {
  const { limits, finest = instrument.decimals } = instrument;
  const limit = numberIn(withPoint(instrument, typed));
  const decimals = limit ? decimalsAt(instrument, limit) : instrument.decimals;
  const doubt = ambiguity(typed, decimals);
  if (!typed.trim()) return `An order needs ${name}.`;
  const example = (decimals > 0 ? 85.5 : 85_500).toFixed(decimals);
  if (doubt || !(limit > 0)) return doubt ?? `Write a price like ${example}.`;
  if (limit * 10 ** finest > PRICE_UNITS_MAX) return 'This price is too high for the exchange.';
  const tick = tickAt(instrument, limit);
  const [, fraction = ''] = parseDecimal(withPoint(instrument, typed))?.split('.') ?? [];
  const isTooFine = fraction.replace(/0+$/, '').length > decimals;
  if (isTooFine || !isOnTick({ ...instrument, tick, decimals }, limit)) {
    return `The tick size is ${tick.toFixed(decimals)}.`;
  }
  if (limits && (limit < limits[0] || limit > limits[1])) {
    const [lowest, highest] = limits.map((edge) => edge.toFixed(decimalsAt(instrument, edge)));
    return `Today's limits are ${lowest} and ${highest}.`;
  }
  return null;
}

/**
 * Compares integers, in units of the last decimal: 0.3 / 0.1 is not 3 in floating point.
 *
 * @param {Instrument} instrument
 * @param {number} price
 */
function isOnTick({ tick, decimals }, price) {
  const scale = 10 ** decimals;
  return Math.round(price * scale) % Math.round(tick * scale) === 0;
}

/**
 * The numbers of a form as the server takes them.
 *
 * @param {Instrument} instrument
 * @param {Record<string, string>} typed
 * @returns {Terms}
 */
export function termsOf(instrument, { quantity, price, stopPrice }) {
  const plain = (/** @type {string | undefined} */ text) => {
    const decimal = text && (parseDecimal(withPoint(instrument, text)) ?? '');
    if (!decimal || decimal.length <= LENGTH_MAX) return decimal;
    // Only needless zeros make a valid price this long. Any other would not fit on a button.
    const short = String(Number(decimal));
    return short.length <= LENGTH_MAX && parseDecimal(short) ? short : '';
  };
  const shares = numberIn(quantity);
  return {
    quantity: shares >= 1 && shares <= QUANTITY_MAX ? String(shares) : '',
    price: plain(price),
    stopPrice: plain(stopPrice),
  };
}

/**
 * An order in words: Buy 100 at 25.00.
 *
 * @param {Pick<Order, 'side' | 'quantity'> & Partial<Order>} order
 */
export function describe({ side, quantity, price, stopPrice, protectionPrice }) {
  const stop = stopPrice === undefined ? '' : `, stop ${exact(stopPrice || null)}`;
  // The exchange gives a stop order a limit, also where the page does not know it.
  const unpriced = stop ? '' : ' at market';
  const limit = price == null ? unpriced : ` at ${exact(price || null)}`;
  const protection = protectionPrice ? `, limit ${exact(protectionPrice)}` : '';
  return `${words(side)} ${exact(quantity || null)}${limit}${stop}${protection}`;
}

/** @param {{ status: string }} order */
export const isOpen = ({ status }) => status === 'NEW' || status === 'PARTIALLY_FILLED';

/**
 * The shares of an open order that can still trade. Busted ones do not reopen.
 *
 * @param {Order} order
 */
export const openOf = (order) =>
  Number(order.quantity) - Number(order.executedQuantity) - bustedOf(order);

/**
 * The price at which an order rests in the book; null for a stop order that still waits.
 *
 * @param {Order} order
 */
export const restingPrice = ({ price, protectionPrice, triggered }) =>
  triggered === false ? null : (price ?? protectionPrice ?? null);

/** @param {Order} order */
export const bustedOf = ({ bustedQuantity }) => Number(bustedQuantity ?? 0);

/**
 * An order's state for a list. The status FILLED also counts busted shares.
 *
 * @param {Order} order
 */
export function outcomeOf(order) {
  if (bustedOf(order) === 0) return endOf(order);
  const busted = `${exact(order.bustedQuantity)} busted`;
  return order.status === 'FILLED' ? busted : `${endOf(order)}, ${busted}`;
}

/**
 * The cancel reasons whose codes would not explain themselves.
 *
 * @type {Record<string, string>}
 */
const CANCEL_REASONS = {
  USER: 'at your request',
  IMMEDIATE_OR_CANCEL: 'no more could trade at once',
  REGULATORY: 'your account was suspended, or may no longer hold this order',
  COLLAR: 'the price was too far from the last trade',
  SELF_MATCH: 'it would have traded with another order of yours',
};

/** @param {Order} order */
export function endOf({ status, cancelReason }) {
  if (status === 'NEW') return 'Open';
  if (!cancelReason) return words(status);
  return `${words(status)}: ${CANCEL_REASONS[cancelReason] ?? words(cancelReason).toLowerCase()}`;
}

/**
 * The end of an order, for a notice. The customer's own cancel says how many shares have traded:
 * it takes the place of the notice of a fill, which may have come only a moment before the press.
 *
 * @param {Order} order
 */
export function endingOf(order) {
  const isOwn = order.cancelReason === 'USER';
  if (Number(order.executedQuantity) === 0) return isOwn ? 'Canceled.' : `${endOf(order)}.`;
  if (isOwn) return `Filled: ${exact(order.executedQuantity)}. The rest is canceled.`;
  return `The rest is ${endOf(order).toLowerCase()}.`;
}

/**
 * The reasons to ask before an order is sent.
 *
 * @param {Instrument} instrument
 * @param {Side} side
 * @param {number[]} prices its limit and stop, or the worst that a market order would get
 * @param {number} share of the free cash that it needs
 */
export function warningsOf({ indicative, last, previous, decimals }, side, prices, share) {
  const market = indicative?.price ?? last ?? previous ?? NaN;
  const [above, below] = side === 'BUY' ? [ADVERSE, FAR] : [FAR, ADVERSE];
  const far = prices.filter(
    (price) => price > market * (1 + above) || price < market * (1 - below),
  );
  const warnings = [...new Set(far)].map((price) => {
    const direction = price > market ? 'above' : 'below';
    const distance = `${shown(Math.abs(price / market - 1) * 100, 1)} % ${direction}`;
    return `${shown(price, decimals)} is ${distance} the market's ${shown(market, decimals)}.`;
  });
  if (share > MOST) warnings.push(`It needs ${partOfCash(share)}.`);
  return warnings;
}

/**
 * The warning for a stop-limit order whose limit the market has passed when it reaches the stop.
 *
 * @param {Pick<Order, 'side'> & Terms} order
 */
export function stopWarnings({ side, price, stopPrice }) {
  if (!price || !stopPrice) return [];
  const isBuy = side === 'BUY';
  const isPassed = isBuy ? Number(price) < Number(stopPrice) : Number(price) > Number(stopPrice);
  if (!isPassed) return [];
  const place = `The limit ${exact(price)} is ${isBuy ? 'below' : 'above'} the stop price.`;
  return [`${place} Once triggered, it ${isBuy ? 'buys' : 'sells'} only if the price comes back.`];
}

/**
 * The warning for a buy of unknown limit. It holds cash at up to twice the price, or at the upper
 * daily limit; a price band or the account's collar, which the page does not know, lower that.
 *
 * @param {Instrument} instrument
 * @param {Terms} terms
 * @param {number} free the cash that the order can use
 */
export function holdWarnings({ last, previous, limits, decimals }, terms, free) {
  const most = Math.min(2 * Number(terms.stopPrice ?? last ?? previous), limits?.[1] ?? Infinity);
  const share = (most * Number(terms.quantity)) / free;
  // A market order holds it only for a moment, but is refused without it.
  if (terms.price || !(share > (terms.stopPrice ? MOST : 1))) return [];
  return [`Without a limit it holds up to ${shown(most, decimals)} a share: ${partOfCash(share)}.`];
}

/** @param {number} share */
const partOfCash = (share) =>
  `${share > 1 ? 'more than all' : `${Math.round(share * 100)} %`} of your free cash`;
