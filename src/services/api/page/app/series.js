// Lists in time order: trades, fills, candles and frame rates.

/** @import { WireCandle } from '../messages' */
/**
 * @typedef {{
 *   time: number, open: number, high: number, low: number, close: number, volume: number,
 * }} Candle
 */

/**
 * @template Item
 * @param {Item[]} news oldest first
 * @param {Item[]} before newest first
 * @param {number} count
 */
export function newestFirst(news, before, count) {
  return [...[...news].reverse(), ...before].slice(0, count);
}

/**
 * @param {WireCandle} candle
 * @returns {Candle}
 */
export function toCandle([time, ...figures]) {
  const [open, high, low, close, volume] = figures.map(Number);
  return { time, open, high, low, close, volume };
}

/**
 * Inserts or replaces a candle by time. Most updates hit the newest candle; a trade correction
 * changes an older one.
 *
 * @param {Candle[]} candles
 * @param {Candle} candle
 */
export function putCandle(candles, candle) {
  let place = candles.length;
  while (place > 0 && candles[place - 1].time >= candle.time) place -= 1;
  const isKnown = candles[place]?.time === candle.time;
  candles.splice(place, isKnown ? 1 : 0, candle);
}

/** Of frame rates; no sparkline shows more. */
const SECONDS_MAX = 60;

/**
 * The frame rates of the last seconds, oldest first, with those of a new sample.
 *
 * @param {{ received: number[], sent: number[] }} frames
 * @param {import('../messages').Port} port
 */
export const withRates = (frames, { received, sent, history }) =>
  history ?? {
    received: [...frames.received, received].slice(-SECONDS_MAX),
    sent: [...frames.sent, sent].slice(-SECONDS_MAX),
  };
