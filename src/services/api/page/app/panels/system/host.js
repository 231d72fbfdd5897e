// Results of the host checks. Failed checks come first, each with the command that fixes it.

import { Rows, byId, write } from '../../dom.js';

/** @import { Check } from '../../../messages' */

/** Labels, in sort order. @type {Record<Check['state'], string>} */
const WORDS = { fail: 'Fail', warn: 'Warn', skip: 'Skip', pass: 'OK' };
const ORDER = Object.keys(WORDS);

/** @type {import('../panel').Mount} */
export function mountHost(model) {
  /** @type {Rows<Check>} */
  const rows = new Rows(byId('checks'), 'check-row');

  return {
    shows: ['host'],
    draw() {
      const checks = (model.checks ?? []).toSorted(
        (one, other) => ORDER.indexOf(one.state) - ORDER.indexOf(other.state),
      );
      write(byId('host-note'), checks.length > 0 ? summaryOf(checks) : 'none published');
      rows.fill(checks, fillCheck);
    },
  };
}

/** @param {Check[]} checks */
function summaryOf(checks) {
  const count = (/** @type {Check['state']} */ state) =>
    checks.filter((check) => check.state === state).length;
  const others = `${count('fail')} fail, ${count('warn')} warn, ${count('skip')} skip`;
  return `${count('pass')} pass, ${others}`;
}

/** @type {Parameters<Rows<Check>['fill']>[1]} */
function fillCheck(cells, { state, name, current, wanted, fix }, row) {
  row.className = state;
  write(cells.state, WORDS[state] ?? state);
  write(cells.name, name);
  write(cells.found, state === 'pass' || !wanted ? current : `${current}, expected ${wanted}`);
  write(cells.fix, fix ?? '');
}
