// Stores what the customer has been told, so that the next visit does not repeat it, and the
// outcomes that still wait to be read.

import { store, stored, storedList } from '../storage.js';

/** @import { News } from './news.js' */

/** @param {News} news */
export function saveTold(news) {
  store('told', news.save());
  store('outcomes', JSON.stringify(news.outcomes()));
}

/** @param {News} news */
export function restoreTold(news) {
  news.restore(stored('told') ?? '');
  for (const { id, ...outcome } of storedList('outcomes').filter((it) => it?.text)) {
    news.takeOutcome(id, outcome, true);
  }
}
