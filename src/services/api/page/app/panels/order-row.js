// An order or a fill as a row of a table.

import { write } from '../dom.js';
import { average, clock, day, exact, words } from '../format.js';
import { outcomeOf } from '../order.js';

/** @import { Fill, Order } from '../../messages' */

/**
 * @param {import('../dom.js').Cells} cells
 * @param {Order | Fill} item
 * @param {string} name of its instrument
 * @param {number} today an item of another day shows its date
 */
export function fillOrderRow(cells, item, name, today) {
  const { time, symbol, side, price, quantity } = item;
  const isFill = 'fee' in item;
  const stop = !isFill && item.triggered === false ? `stop ${exact(item.stopPrice)} ` : '';
  const limit = price ?? (isFill ? null : item.protectionPrice);
  write(cells.time, day(time) === day(today || time) ? clock(time) : day(time));
  write(cells.symbol, symbol);
  write(cells.name, name);
  cells.name.title = name;
  write(cells.side, words(side));
  cells.side.className = side === 'BUY' ? 'buys' : 'sells';
  const unpriced = !isFill && item.stopPrice ? 'stop' : 'market';
  write(cells.price, limit ? exact(limit) : unpriced);
  write(
    cells.terms,
    stop + (!isFill && item.timeInForce?.startsWith('GT') ? item.timeInForce : ''),
  );
  write(cells.quantity, exact(quantity));
  write(cells.filled, exact(isFill ? item.fee : item.executedQuantity));
  cells.average.hidden = isFill;
  write(cells.average, isFill ? '' : average(item.averagePrice));
  write(cells.outcome, isFill ? (item.busted ? 'Busted' : '') : outcomeOf(item));
}
