// Withdraws the figures of the System view while they are not current.

import { byId, write } from '../../dom.js';

/** @import { Link, Model } from '../../model.js' */

const NO_QUORUM =
  'The exchange is not making progress. Its cluster may have no quorum or no leader, or its node ' +
  'may have stopped.';

/** @type {Record<Link, string>} */
const CAUSES = {
  connecting: 'The page is connecting.',
  live: 'The page waits for the first figures.',
  stale: NO_QUORUM,
  stalled: NO_QUORUM,
  lost: 'The page has no connection to the exchange.',
};

/**
 * The statistics; null unless they are those of now.
 *
 * @param {Model} model
 */
export const currentStats = ({ link, known, stats }) =>
  link === 'live' && known.has('stats') ? stats : null;

/** @type {import('../panel').Mount} */
export function mountSystem(model) {
  return {
    shows: ['stats', 'link'],
    draw() {
      const isKnown = currentStats(model) !== null;
      byId('system').toggleAttribute('data-unknown', !isKnown);
      write(byId('system-cause'), isKnown ? '' : CAUSES[model.link]);
    },
  };
}
