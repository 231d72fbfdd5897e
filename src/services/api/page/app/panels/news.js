// Shows the notices in every view.

import { byId } from '../dom.js';
import { day } from '../format.js';
import { NOTICES_MAX, byUrgency, noticeOf } from '../news.js';
import { store, stored } from '../storage.js';

/** @import { Order } from '../../messages' */

const SHOWN_MS = 8_000;
/** Of each kind of notice. More would cover a phone's screen. */
const LINES_MAX = 3;
/** Up to this many lasting notices are shown in turns. More are better read in the lists. */
const PAGED_MAX = 5 * LINES_MAX;

/** @type {import('./panel').Mount} */
export function mountNews(model) {
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;
  /** @type {Order[]} */
  let passing = [];

  if (!model.isDemo) model.news.restore(stored('told') ?? '');
  // The last event that a phone's browser reliably gives a page.
  document.addEventListener('visibilitychange', save);
  byId('close-news').addEventListener('click', () => {
    const all = [...model.news.lasting].sort(([, one], [, other]) => byUrgency(one, other));
    const closed = all.length > PAGED_MAX ? all : all.slice(-LINES_MAX);
    for (const [key] of closed) model.news.lasting.delete(key);
    save();
    expire();
  });

  return { shows: ['orders', 'products'], draw };

  function save() {
    if (model.account && !model.isDemo) store('told', model.news.save());
  }

  function expire() {
    passing = [];
    draw();
  }

  function draw() {
    const { news } = model;
    if (news.passing.size > 0) {
      passing = [...news.passing.values()];
      news.passing.clear();
      clearTimeout(timer);
      timer = setTimeout(expire, SHOWN_MS);
    }
    // A bust or a correction leaves the status as it is.
    passing = passing.filter(
      ({ orderId, status }) =>
        model.order(orderId)?.status === status && !news.lasting.has(orderId),
    );
    const lasting = [...news.lasting.values()].sort(byUrgency);
    const lines = [passing, lasting].flatMap(linesOf);
    // A screen reader would read the same lines out again.
    if (byId('news').textContent !== lines.join('')) {
      byId('news').replaceChildren(
        ...lines.map((textContent) => Object.assign(document.createElement('p'), { textContent })),
      );
      // On a phone the customer has scrolled down to the button.
      byId('news').parentElement?.scrollTo(0, 0);
    }
    byId('close-news').hidden = lasting.length === 0;
  }

  /** @param {import('../news.js').Notice[]} items the most important last */
  function linesOf(items) {
    const lines = items.slice(-LINES_MAX).map((item) => {
      const date = day(item.time);
      const age =
        date === day(model.time || item.time)
          ? ''
          : `, ${'kind' in item ? 'on' : 'order of'} ${date}`;
      return `${model.titleOf(item.symbol, item.instrumentId)}${age}: ${noticeOf(item)}`;
    });
    const more = items.length < NOTICES_MAX ? items.length - lines.length : 'many';
    const isPaged = items !== passing && items.length <= PAGED_MAX;
    const rest = isPaged ? 'They come next.' : 'See your orders and statements.';
    return [...lines.reverse(), ...(more ? [`Other news: ${more}. ${rest}`] : [])];
  }
}
