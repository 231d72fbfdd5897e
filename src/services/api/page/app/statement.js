// A statement as a CSV file.

import { clock, day, isoDate, zoneName } from './format.js';

/** @import { Movement, Statement } from '../messages' */

/**
 * The file of a statement, and a sentence about it. That of a date which can still go on says in
 * its name and in its last rows up to when it runs.
 *
 * @param {Statement} statement
 */
export function fileOf({ account, date, upTo, isFinal, movements }) {
  const symbols = symbolsOfTrades(movements);
  const rows = asOneSession(movements).map((movement) => {
    const { asset, kind, amount, balance, executionId } = movement;
    const isInterim = kind === 'closing' && !isFinal;
    const time = (!isInterim && movement.time) || upTo;
    const symbol = movement.symbol ?? symbols.get(executionId);
    return [
      quoted(asset),
      `${isoDate(time)} ${clock(time)}`,
      isInterim ? 'balance so far' : kind,
      amount,
      balance,
      executionId,
      symbol && quoted(symbol),
    ];
  });
  const head = `asset,time (${zoneName()}),kind,amount,balance,trade,symbol`;
  const until = isFinal ? '' : `-until-${isoDate(upTo)}-${clock(upTo).replaceAll(':', '')}`;
  const isOpen = movements.some(({ time }) => time === 0);
  const state = isOpen ? 'is still open' : 'can still have another session';
  return {
    name: `statement-${account}-${date}${until}.csv`,
    text: [head, ...rows, ''].join('\r\n'),
    note: isFinal
      ? ''
      : `This trading day ${state}. The statement runs up to ${day(upTo)}, ${clock(upTo)}.`,
  };
}

/**
 * The server opens and closes each asset in each session. This joins those parts.
 *
 * @param {Movement[]} movements
 */
function asOneSession(movements) {
  /** @type {Movement[][]} */
  const parts = [];
  /** The latest part of each asset. @type {Map<string, Movement[]>} */
  const latest = new Map();
  for (const movement of movements) {
    const part = latest.get(movement.asset);
    const last = part?.at(-1);
    if (part && movement.kind !== 'opening') part.push(movement);
    else if (last?.kind === 'closing' && last.balance === movement.balance) part?.pop();
    else {
      parts.push([movement]);
      latest.set(movement.asset, parts[parts.length - 1]);
    }
  }
  return parts.flat();
}

/**
 * The symbol of each trade, by its id. A trade moves two assets, and the shares are listed last.
 *
 * @param {Movement[]} movements
 */
function symbolsOfTrades(movements) {
  /** @type {Map<string | null, string>} */
  const symbols = new Map();
  for (const { kind, executionId, asset } of movements) {
    if (kind === 'trade' || kind === 'busted') symbols.set(executionId, asset);
  }
  return symbols;
}

/**
 * A spreadsheet would take a symbol that begins with one of these signs for a formula.
 *
 * @param {string} cell
 */
const quoted = (cell) => `"${cell.replace(/^[=+\-@]/, "'$&").replaceAll('"', '""')}"`;
