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
 * The rule that an order violates; null if it is valid.
 *
 * @param {Instrument} instrument
 * @param {string} quantity as typed
 * @param {string} price as typed
 * @returns {ValidationError | null}
 */
export function validateOrder(instrument, quantity, price) {
  const { lot, decimals, limits } = instrument;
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
  const tick = tickAt(instrument, limit);
  if (!isOnTick({ ...instrument, tick }, limit)) {
    return {
      field: 'price',
      text: `The tick size is ${tick.toFixed(decimals)}.`,
    };
  }
  if (limits && (limit < limits[0] || limit > limits[1])) {
    const [lowest, highest] = limits.map((edge) => edge.toFixed(decimals));
    return { field: 'price', text: `Today's limits are ${lowest} and ${highest}.` };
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
