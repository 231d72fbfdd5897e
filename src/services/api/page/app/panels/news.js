// Shows the notices, and the requests that are slow or in doubt, in every view.

import { cancelIdOf } from '../orders/cancellation.js';
import { byId } from '../dom.js';
import { clock, day } from '../format.js';
import { NOTICES_MAX, byUrgency, hasNewFill, noticeOf } from '../orders/news.js';
import { presentOf } from '../orders/present.js';
import { SUSPENDED } from '../standing.js';

/** @import { Notice } from '../orders/news.js' */
/** @import { PendingRequest } from '../orders/pending.js' */

const SHOWN_MS = 8_000;
/** Of each kind of notice. More would cover a phone's screen. */
const LINES_MAX = 3;
/** Up to this many lasting notices are shown in turns. More are better read in the lists. */
const PAGED_MAX = 5 * LINES_MAX;
/** @type {Record<PendingRequest['kind'], string>} */
const DOUBTS = {
  order: 'No answer yet. Checking whether it was entered. Do not send it again.',
  change: 'No answer yet. Checking whether it was changed.',
  cancel: 'No answer yet. Still trying to cancel.',
};
/** @type {typeof DOUBTS} */
const WITHOUT_SESSION = {
  order: 'No answer yet. Sign in again to learn whether it was entered.',
  change: 'No answer yet. Sign in again to learn whether it was changed.',
  cancel: 'It may not be canceled yet. Sign in again, and the cancel goes on.',
};
/** @type {typeof DOUBTS} */
const DELAYS = {
  order: 'Sent. Waiting for the exchange.',
  change: 'Changing. Waiting for the exchange.',
  cancel: 'Canceling. Waiting for the exchange.',
};

/** @type {import('./panel').Mount} */
export function mountNews(model) {
  /** The passing notices on display, oldest first. @type {Map<string, Notice>} */
  const passing = new Map();

  // The last event that a phone's browser reliably gives a page.
  document.addEventListener('visibilitychange', () => model.saveNews());
  byId('close-news').addEventListener('click', () => {
    const all = [...model.news.lasting].sort(([, one], [, other]) => byUrgency(one, other));
    const closed = all.length > PAGED_MAX ? all : all.slice(-LINES_MAX);
    for (const [key] of closed) model.news.lasting.delete(key);
    passing.clear();
    model.saveNews();
    draw();
  });

  return { shows: ['orders', 'fills', 'pending', 'account', 'products'], draw };

  function draw() {
    takePassing();
    const lasting = model.account ? present(model.news.lasting).sort(byUrgency) : [];
    const isPaged = lasting.length <= PAGED_MAX;
    const lines = [
      ...requestLines(),
      ...linesOf(present(passing), false),
      ...linesOf(lasting, isPaged),
    ];
    // A screen reader would read the same lines out again.
    if (byId('news').textContent !== lines.join('')) {
      byId('news').replaceChildren(
        ...lines.map((textContent) => Object.assign(document.createElement('p'), { textContent })),
      );
      // On a phone the customer has scrolled down to the button.
      byId('news').parentElement?.scrollTo(0, 0);
      // The keyboard must be able to scroll them.
      /** @type {HTMLElement} */ (byId('news').parentElement).tabIndex = lines.length > 0 ? 0 : -1;
      model.saveNews();
    }
    byId('close-news').hidden = lasting.length === 0;
  }

  /** Begins to show the new passing notices, and drops those that another one has superseded. */
  function takePassing() {
    const { news } = model;
    for (const [key, item] of news.passing) {
      passing.delete(key);
      passing.set(key, item);
      setTimeout(() => {
        if (passing.get(key) !== item) return;
        passing.delete(key);
        draw();
      }, SHOWN_MS);
    }
    news.passing.clear();
    for (const [key, item] of passing) {
      const hasSuccessor = news.lasting.has(key) || passing.has(cancelIdOf({ orderId: key }));
      const isChanged = 'orderId' in item && model.blotter.latestId(key) !== key;
      if (!model.account || hasSuccessor || isChanged) passing.delete(key);
    }
  }

  /**
   * The notices as they are true now. Those that are over are removed.
   *
   * @param {Map<string, Notice>} notices
   */
  function present(notices) {
    return [...notices].flatMap(([key, notice]) => {
      const now = presentOf(notice, model);
      if (!now) notices.delete(key);
      return now ?? [];
    });
  }

  function requestLines() {
    // A suspension cancels all orders, and no sign-in helps.
    const lacksSession = model.signedOut !== null && model.signedOut !== SUSPENDED;
    return (lacksSession ? model.pending.all() : model.requests)
      .filter(({ isInDoubt, isSlow }) => isInDoubt || isSlow)
      .map(({ symbol, text, kind, isInDoubt }) => {
        const texts = lacksSession ? WITHOUT_SESSION : isInDoubt ? DOUBTS : DELAYS;
        return titled(symbol, `${text}. ${texts[kind]}`);
      });
  }

  /**
   * @param {Notice[]} items the most important last
   * @param {boolean} isPaged whether the others are shown once these are closed
   */
  function linesOf(items, isPaged) {
    const lines = items.slice(-LINES_MAX).map(lineOf);
    const more = items.length < NOTICES_MAX ? items.length - lines.length : 'many';
    const rest = isPaged ? 'They come next.' : 'See your orders and statements.';
    return [...lines.reverse(), ...(more ? [`Other news: ${more}. ${rest}`] : [])];
  }

  /** @param {Notice} item */
  function lineOf(item) {
    const text = noticeOf(item);
    if ('text' in item) return titled(item.symbol, text);
    const title = model.titleOf(item.symbol, item.instrumentId);
    const isToday = (/** @type {number} */ time) => day(time) === day(model.time || time);
    const filled = 'orderId' in item && hasNewFill(item) && model.blotter.lastFill(item)?.time;
    if (filled) {
      const date = isToday(filled) ? '' : `${day(filled)} `;
      return `${date}${clock(filled)} ${title}: ${text}`;
    }
    if (isToday(item.time)) return `${title}: ${text}`;
    return `${title}, ${'kind' in item ? 'on' : 'order of'} ${day(item.time)}: ${text}`;
  }

  /**
   * @param {string} symbol empty if the text is about all symbols
   * @param {string} text
   */
  function titled(symbol, text) {
    return symbol ? `${model.titleOf(symbol)}: ${text}` : text;
  }
}
