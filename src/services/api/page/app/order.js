// The rules of an order that the page checks itself, on what somebody typed. The exchange checks
// all.

/** @import { Instrument } from '../messages' */
/** @typedef {{ field?: 'quantity' | 'price', text: string }} Complaint */

/**
 * A number as somebody types it, without its thousands separators: "1,250.5" is "1250.5". Null if
 * it is none, as "85,06" is: to take that for 8506 would be expensive.
 *
 * @param {string} text
 */
export function parseDecimal(text) {
  const typed = text.trim();
  const isDecimal = /^\d+(\.\d*)?$|^\.\d+$|^\d{1,3}(,\d{3})+(\.\d*)?$/.test(typed);
  return isDecimal ? typed.replaceAll(',', '').replace(/^\./, '0.').replace(/\.$/, '') : null;
}

/** @param {string} text */
export const numberIn = (text) => Number(parseDecimal(text) ?? NaN);

/**
 * Moves a price by some ticks, to a multiple of the tick above 0.
 *
 * @param {Instrument} instrument
 * @param {number} price
 * @param {number} ticks
 */
export function stepPrice({ tick }, price, ticks) {
  return Math.max(Math.round((price || 0) / tick) + ticks, 1) * tick;
}

/**
 * Moves a quantity by some lots, to a multiple of the lot above 0.
 *
 * @param {Instrument} instrument
 * @param {number} quantity
 * @param {number} lots
 */
export function stepQuantity({ lot }, quantity, lots) {
  return Math.max(Math.round((quantity || 0) / lot) + lots, 1) * lot;
}

/**
 * What is wrong with an order, in words that name the rule; null if nothing is.
 *
 * @param {Instrument} instrument
 * @param {string} quantity as typed
 * @param {string} price as typed
 * @returns {Complaint | null}
 */
export function complaintAbout(instrument, quantity, price) {
  const { lot, decimals, tick } = instrument;
  const [shares, limit] = [numberIn(quantity), numberIn(price)];
  if (!Number.isInteger(shares) || shares <= 0) {
    return { field: 'quantity', text: 'Quantity must be a positive integer.' };
  }
  if (shares % lot !== 0)
    return { field: 'quantity', text: `Quantity must be a multiple of ${lot}.` };
  if (!price.trim()) return { field: 'price', text: 'An order needs a price.' };
  if (!(limit > 0)) {
    return { field: 'price', text: `Write a price like ${(85.5).toFixed(decimals)}.` };
  }
  if (!isOnTick(instrument, limit)) {
    return {
      field: 'price',
      text: `The tick size is ${tick.toFixed(decimals)}.`,
    };
  }
  return null;
}

/**
 * Compares whole numbers, in units of the last decimal: 0.3 / 0.1 is not 3 in floating point.
 *
 * @param {Instrument} instrument
 * @param {number} price
 */
function isOnTick({ tick, decimals }, price) {
  const scale = 10 ** decimals;
  const units = Math.round(price * scale);
  return Math.abs(price * scale - units) < 1e-4 && units % Math.round(tick * scale) === 0;
}
