// Tells of fills, busts and orders that the exchange has ended, in every view.

import { byId, write } from '../dom.js';
import { exact } from '../format.js';
import { FILLS_MAX, isOpen } from '../model.js';
import { describe } from '../order.js';
import { outcomeOf } from './order-row.js';

const SHOWN_MS = 8_000;
/** Orders that ended unseen, and are looked up. More would use up the rate limit of the key. */
const LOOKUPS_MAX = 10;
/** Time for the history to learn of their end. */
const LOOKUP_DELAY_MS = 2_000;

/** @type {import('./panel').Mount} */
export function mountNews(model, actions) {
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;
  return {
    shows: ['news'],
    draw() {
      const all = model.news.splice(0);
      const unseen = all.filter((one) => !('fee' in one) && isOpen(one));
      if (unseen.length > 0) setTimeout(lookUp, LOOKUP_DELAY_MS, unseen.slice(-LOOKUPS_MAX));
      // A fill says why its order is gone.
      const filled = new Set(all.filter((one) => 'fee' in one).map(({ orderId }) => orderId));
      const items = all.filter((one) => !(unseen.includes(one) && filled.has(one.orderId)));
      const item = items.findLast((one) => 'isAmended' in one) ?? items.at(-1);
      if (!item) return;
      const others = all.length < FILLS_MAX ? items.length - 1 : 'many';
      const text = `${model.titleOf(item.symbol)}: ${textOf(item)}`;
      write(byId('news'), others ? `${text}, and ${others} more` : text);
      clearTimeout(timer);
      timer = setTimeout(() => write(byId('news'), ''), SHOWN_MS);
    },
  };

  /** @param {{ orderId: string }[]} orders */
  async function lookUp(orders) {
    const answers = await Promise.allSettled(
      orders.map(({ orderId }) => actions.call('GET', `/v1/order/${encodeURIComponent(orderId)}`)),
    );
    for (const answer of answers) if (answer.status === 'fulfilled') model.learnEnd(answer.value);
  }
}

/** @param {import('../../messages').Fill | import('../../messages').Order} item */
function textOf(item) {
  if (!('fee' in item)) {
    const outcome = isOpen(item) ? 'No longer open: see the history' : outcomeOf(item);
    return `${describe(item)}. ${outcome}`;
  }
  const cause = item.busted ? 'Busted by the exchange: ' : 'isAmended' in item ? 'Corrected: ' : '';
  const action = item.side === 'BUY' ? 'Bought' : 'Sold';
  return `${cause}${action} ${exact(item.quantity)} at ${exact(item.price)}`;
}
