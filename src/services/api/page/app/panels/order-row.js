// An order or a fill as a row of a table.

import { write } from '../dom.js';
import { average, clock, day, exact, words } from '../format.js';
import { isOpen, outcomeOf } from '../orders/order.js';

/** @import { Fill, Order } from '../../messages' */
/** @import { Cells } from '../dom.js' */

/**
 * @param {Cells} cells
 * @param {Order | Fill} item
 * @param {string} name of its instrument
 * @param {number} today an item of another day shows its date
 */
export function fillOrderRow(cells, item, name, today) {
  const { time, symbol, side, quantity } = item;
  write(cells.time, day(time) === day(today || time) ? clock(time) : day(time));
  write(cells.symbol, symbol);
  write(cells.name, name);
  cells.name.title = name;
  write(cells.side, words(side));
  cells.side.className = side === 'BUY' ? 'buys' : 'sells';
  write(cells.quantity, exact(quantity));
  // A narrow list has no head, so each figure shows its label.
  cells.filled.dataset.label = 'fee' in item ? 'Fee' : 'Filled';
  cells.average.hidden = 'fee' in item;
  if ('fee' in item) fillTrade(cells, item);
  else fillOrder(cells, item);
}

/**
 * @param {Cells} cells
 * @param {Fill} fill
 */
function fillTrade(cells, { price, fee, busted, corrected }) {
  write(cells.price, exact(price));
  write(cells.terms, '');
  write(cells.filled, exact(fee));
  write(cells.average, '');
  write(cells.outcome, busted ? 'Busted' : corrected ? 'Corrected' : '');
}

/**
 * @param {Cells} cells
 * @param {Order} order
 */
function fillOrder(cells, order) {
  const { price, protectionPrice, stopPrice, timeInForce } = order;
  // The limit of a stop order is not known once its last day is over.
  const limit = price ?? protectionPrice;
  write(cells.price, limit || stopPrice ? exact(limit) : 'market');
  const terms = [stopOf(order), timeInForce?.startsWith('GT') && timeInForce];
  write(cells.terms, terms.filter(Boolean).join(', '));
  // The fills of a changed order count in the row of its replacement.
  const isReplaced = order.status === 'REPLACED';
  write(cells.filled, exact(isReplaced ? null : order.executedQuantity));
  write(cells.average, average(isReplaced ? null : order.averagePrice));
  write(cells.outcome, isReplaced ? 'Changed' : outcomeOf(order));
}

/** @param {Order} order */
function stopOf(order) {
  if (!order.stopPrice) return '';
  const waiting = isOpen(order) ? ' waiting' : '';
  return `stop ${exact(order.stopPrice)}${order.triggered ? ' triggered' : waiting}`;
}
