// Tells of fills, busts and orders that the exchange has ended, in every view.

import { byId, write } from '../dom.js';
import { exact } from '../format.js';
import { describe } from '../order.js';
import { outcomeOf } from './order-row.js';

const SHOWN_MS = 8_000;

/** @type {import('./panel').Mount} */
export function mountNews(model) {
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;
  return {
    shows: ['news'],
    draw() {
      const items = model.news.splice(0);
      const item = items.findLast((one) => 'isAmended' in one) ?? items.at(-1);
      if (!item) return;
      write(
        byId('news'),
        textOf(item) + (items.length > 1 ? `, and ${items.length - 1} more` : ''),
      );
      clearTimeout(timer);
      timer = setTimeout(() => write(byId('news'), ''), SHOWN_MS);
    },
  };
}

/** @param {import('../../messages').Fill | import('../../messages').Order} item */
function textOf(item) {
  if (!('fee' in item)) {
    const outcome = item.cancelReason ? outcomeOf(item) : 'No longer open: see the history';
    return `${item.symbol}: ${describe(item)}. ${outcome}`;
  }
  const cause = item.busted ? 'Busted by the exchange: ' : 'isAmended' in item ? 'Corrected: ' : '';
  const action = item.side === 'BUY' ? 'Bought' : 'Sold';
  return `${cause}${action} ${exact(item.quantity)} ${item.symbol} at ${exact(item.price)}`;
}
