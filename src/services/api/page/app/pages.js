// Reads a list of the REST API, page by page.

/** Of 1,000 rows each. An account that a program trades for can have millions. */
const PAGES_MAX = 5;
/** The time that the server's history gets to store an event. */
export const HISTORY_LAG_MS = 5_000;
/** The names of a list's parameter and keys. */
export const ORDERS = { path: '/v1/orders', cursor: 'after', rows: 'orders', next: 'next' };
export const FILLS = {
  path: '/v1/execution',
  cursor: 'cursor',
  rows: 'executions',
  next: 'nextCursor',
};

/**
 * @param {import('./panels/panel').Actions} actions
 * @param {typeof ORDERS} list
 * @param {string} query
 */
export async function readPages(actions, list, query) {
  const rows = [];
  for (let page = 0, cursor = '0'; page < PAGES_MAX; page += 1) {
    const path = `${list.path}?limit=1000&${list.cursor}=${cursor}${query}`;
    const answer = await actions.call('GET', path);
    rows.push(...answer[list.rows]);
    cursor = answer[list.next];
    if (!cursor) return { rows, isAll: true };
  }
  return { rows, isAll: false };
}
