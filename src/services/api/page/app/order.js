// Client-side validation of the order ticket. The exchange validates every order again.

/** @import { Instrument } from '../messages' */
/** @typedef {{ field?: 'quantity' | 'price', text: string }} ValidationError */

/**
 * Removes the thousands separators of a typed number: "1,250.5" becomes "1250.5". Null if the text
 * is not a number, such as "85,06": reading that as 8506 would be expensive.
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
 * Steps a price by ticks, to a positive multiple of the tick size.
 *
 * @param {Instrument} instrument
 * @param {number} price
 * @param {number} ticks
 */
export function stepPrice({ tick }, price, ticks) {
  return Math.max(Math.round((price || 0) / tick) + ticks, 1) * tick;
}

/**
 * Steps a quantity by lots, to a positive multiple of the lot size.
 *
 * @param {Instrument} instrument
 * @param {number} quantity
 * @param {number} lots
 */
export function stepQuantity({ lot }, quantity, lots) {
  return Math.max(Math.round((quantity || 0) / lot) + lots, 1) * lot;
}

/**
 * The rule that an order violates; null if it is valid.
 *
 * @param {Instrument} instrument
 * @param {string} quantity as typed
 * @param {string} price as typed
 * @returns {ValidationError | null}
 */
export function validateOrder(instrument, quantity, price) {
  const { lot, decimals, tick } = instrument;
  const [shares, limit] = [numberIn(quantity), numberIn(price)];
  if (!Number.isInteger(shares) || shares <= 0) {
    return { field: 'quantity', text: 'Quantity must be a positive integer.' };
  }
  if (shares % lot !== 0) {
    return { field: 'quantity', text: `Quantity must be a multiple of ${lot}.` };
  }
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
 * Compares integers, in units of the last decimal: 0.3 / 0.1 is not 3 in floating point.
 *
 * @param {Instrument} instrument
 * @param {number} price
 */
function isOnTick({ tick, decimals }, price) {
  const scale = 10 ** decimals;
  const units = Math.round(price * scale);
  return Math.abs(price * scale - units) < 1e-4 && units % Math.round(tick * scale) === 0;
}
