// An instrument, put together from the stream's rows, which have only the fields that changed.

import { decimalsAt } from './orders/order.js';

/** @import { Instrument, InstrumentRow } from '../messages' */

/** @type {Omit<Instrument, 'symbol'>} */
const UNKNOWN_INSTRUMENT = {
  name: '',
  currency: '',
  decimals: 2,
  tick: 0.01,
  lot: 1,
  phase: null,
  ends: null,
  indicative: null,
  last: null,
  previous: null,
  high: null,
  low: null,
  volume: 0,
  turnover: 0,
  vwap: null,
  closes: [],
};

/**
 * @param {InstrumentRow} row
 * @returns {Instrument}
 */
export function withRow(row, known = UNKNOWN_INSTRUMENT) {
  const all = { ...known, ...row, finest: row.decimals ?? known.finest };
  // With room for the prices below, so that the decimals rarely change.
  return { ...all, decimals: decimalsAt(all, (all.low ?? all.previous ?? 0) / 2) };
}
