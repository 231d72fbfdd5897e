// Round-trip times of the latest orders: from the request's first byte to the response's.

import { byId, cellsOf, setShare, write } from '../../dom.js';
import { duration } from '../../format.js';
import { ROUND_TRIPS_MAX } from '../../model.js';

/** @type {import('../panel').Mount} */
export function mountRoundTrip(model) {
  const panel = byId('answer');
  const cells = cellsOf(panel);
  const bars = Array.from({ length: ROUND_TRIPS_MAX }, () => document.createElement('li'));
  byId('answers').append(...bars);

  return {
    shows: ['roundTrips'],
    draw() {
      const newest = model.roundTrips.at(-1);
      if (!newest) return;
      for (const part of panel.children) /** @type {HTMLElement} */ (part).hidden = false;
      write(cells.time, duration(newest.total));
      write(cells.inside, `${duration(newest.inside)} of it inside the exchange`);
      const longest = Math.max(...model.roundTrips.map(({ total }) => total));
      bars.forEach((bar, index) => {
        setShare(bar, (model.roundTrips[index]?.total ?? 0) / longest);
        bar.className = index === model.roundTrips.length - 1 ? 'newest' : '';
      });
    },
  };
}
