// How long the exchange took to answer the last orders, measured from the click.

import { byId, cellsOf, setShare, write } from '../dom.js';
import { duration } from '../format.js';
import { ANSWERS_MAX } from '../model.js';

/** @type {import('./panel').Mount} */
export function mountAnswer(model) {
  const panel = byId('answer');
  const cells = cellsOf(panel);
  const bars = Array.from({ length: ANSWERS_MAX }, () => document.createElement('li'));
  byId('answers').append(...bars);

  return {
    shows: ['answers'],
    draw() {
      const newest = model.answers.at(-1);
      if (!newest) return;
      for (const part of panel.children) /** @type {HTMLElement} */ (part).hidden = false;
      write(cells.time, duration(newest.total));
      write(cells.inside, `${duration(newest.inside)} of it inside the exchange`);
      const longest = Math.max(...model.answers.map(({ total }) => total));
      bars.forEach((bar, index) => {
        setShare(bar, (model.answers[index]?.total ?? 0) / longest);
        bar.className = index === model.answers.length - 1 ? 'newest' : '';
      });
    },
  };
}
