// Reads the fills of the date's earlier sessions, which the stream lacks.

import { statusOf } from '../exchange.js';
import { FILLS, HISTORY_LAG_MS, readPages } from '../pages.js';
import { poll } from '../poll.js';
import { inWords } from '../problems.js';

const RETRY_MS = 5_000;
/** A session's id ends with its number on its date. */
const FIRST_SESSION = /0001$/;
const MISSING = 'Fills of an earlier session of this date may be missing.';

/** @type {import('./panel').Mount} */
export function mountEarlierFills(model, actions) {
  /** The snapshot that the fills were read for; null if they must be read again. */
  let readFor = /** @type {number | null} */ (0);
  let { snapshots, amendments } = model;

  const readNow = poll(RETRY_MS, async () => {
    const snapshot = model.snapshots;
    if (readFor === snapshot || !model.account || model.isDemo) return;
    readFor = snapshot;
    const found = await read().catch((error) => {
      // A server without history does not get it by being asked again.
      if (statusOf(error) !== 404) readFor = null;
      return { fills: [], gap: `${MISSING} ${inWords(error)}` };
    });
    if (snapshot === model.snapshots && model.account) model.takeFillsOfDate(found);
  });

  return {
    shows: ['orders', 'fills', 'account'],
    draw() {
      if (snapshots !== model.snapshots) readNow();
      // A correction changes a row that the stream does not have.
      if (amendments !== model.amendments) setTimeout(() => (readFor = null), HISTORY_LAG_MS);
      ({ snapshots, amendments } = model);
    },
  };

  async function read() {
    const { date, session } = await actions.call('GET', '/v1/status');
    if (!session || FIRST_SESSION.test(session)) return { fills: [], gap: '' };
    const { rows, isAll } = await readPages(actions, FILLS, `&date=${date}`);
    // The pages begin with the oldest fills, and the list shows the newest.
    if (!isAll) return { fills: [], gap: `${MISSING} See the history under Account.` };
    return { fills: rows, gap: '' };
  }
}
