// Reads what no snapshot has: the orders that ended while the page was not listening, busted fills,
// and the dividends and splits that were carried out.

import { FILLS_MAX } from '../orders/blotter.js';
import { messageOf } from '../dom.js';
import { isRemoved, statusOf } from '../exchange.js';
import { bustedOf } from '../orders/order.js';
import { FILLS, HISTORY_LAG_MS, ORDERS, readPages } from '../pages.js';

/** @import { Entitlement, Fill, Order } from '../../messages' */
/** @typedef {Required<import('../orders/blotter.js').Missed>} Missed */

/** How far back the entry of an order may be that ended before this trading day. */
const PAST_MS = 90 * 86_400_000;
/** The first and the longest pause after a failure. */
const [RETRY_MS, RETRY_MAX_MS] = [2_000, 60_000];

/** @type {import('./panel').Mount} */
export function mountAbsence(model, actions) {
  let latest = 0;
  let snapshots = 0;
  let amendments = 0;
  /** Reading the orders shows whether the server has history, which entitlements need. */
  let reading = Promise.resolve();
  let lacksHistory = false;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;

  return {
    shows: ['orders', 'fills', 'account'],
    draw() {
      // The stream has no orders of an earlier session of the date, whose trades can be busted too.
      if (amendments !== model.amendments) {
        amendments = model.amendments;
        clearTimeout(timer);
        timer = setTimeout(() => catchUp(latest, RETRY_MS), HISTORY_LAG_MS);
      }
      if (latest !== model.absences && model.account) {
        latest = model.absences;
        reading = catchUp(latest, RETRY_MS);
      }
      if (snapshots !== model.snapshots && model.account && !model.isDemo) {
        snapshots = model.snapshots;
        readEntitlements(snapshots, RETRY_MS);
      }
    },
  };

  /**
   * @param {number} snapshot
   * @param {number} pause before the next attempt
   */
  async function readEntitlements(snapshot, pause) {
    const isWanted = () => snapshot === snapshots && model.account;
    await reading;
    if (lacksHistory || !isWanted()) return;
    try {
      /** @type {{ entitlements: Entitlement[] }} */
      const { entitlements } = await actions.call('GET', '/v1/account/entitlements');
      const recent = entitlements.filter(({ time }) => time > (model.time || Date.now()) - PAST_MS);
      if (isWanted()) model.takeEntitlements(recent.reverse());
    } catch (error) {
      const longer = Math.min(2 * pause, RETRY_MAX_MS);
      if (statusOf(error) !== 404) setTimeout(readEntitlements, pause, snapshot, longer);
    }
  }

  /**
   * @param {number} absence
   * @param {number} pause before the next attempt
   */
  async function catchUp(absence, pause) {
    if (absence !== latest || !model.account) return;
    /** @type {Missed} */
    const missed = { orders: [], fills: [], busted: [], signedOutAt: 0 };
    let gap = '';
    lacksHistory = false;
    try {
      // Today's come first: they need no database, and include carried orders of any age.
      if (!(await read('', missed)) || !(await readPast(PAST_MS, missed))) {
        gap = 'You have too many orders to list all. See the history under Account.';
      }
    } catch (error) {
      lacksHistory = statusOf(error) === 404 && !isRemoved(error);
      gap = `Some may be missing. ${messageOf(error)}`;
      const longer = Math.min(2 * pause, RETRY_MAX_MS);
      if (statusOf(error) !== 404) setTimeout(catchUp, pause, absence, longer);
    }
    if (absence === latest && model.account) model.catchUp(missed, gap);
  }

  /**
   * As `read`, for the last `ms`. If the venue keeps fewer days, it reads those, and then throws.
   *
   * @param {number} ms
   * @param {Missed} found
   * @returns {Promise<boolean>}
   */
  async function readPast(ms, found) {
    try {
      return await read(`&startTime=${Math.max(0, (model.time || Date.now()) - ms)}`, found);
    } catch (error) {
      if (isRemoved(error) && ms > PAST_MS / 128) await readPast(ms / 2, found);
      throw error;
    }
  }

  /**
   * Adds the orders of a query to `found`, with their fills if those are needed. Returns whether
   * these are all orders.
   *
   * @param {string} query empty for this trading day
   * @param {Missed} found
   */
  async function read(query, found) {
    /** @type {{ rows: Order[], isAll: boolean }} */
    const { rows: orders, isAll } = await readPages(actions, ORDERS, query);
    const needsFills = (/** @type {Order} */ order) =>
      order.status !== 'REPLACED' && model.news.hasUnknownFills(order);
    const hasBust = !query && orders.some((order) => bustedOf(order) > 0);
    if (hasBust || orders.some(needsFills)) {
      // The list has no room for older fills.
      const oldest = model.fills[FILLS_MAX - 1];
      /** @type {{ rows: Fill[] }} */
      const { rows } = await readPages(
        actions,
        FILLS,
        query || (oldest ? `&startTime=${oldest.time}` : ''),
      );
      found.signedOutAt = (await actions.call('GET', '/v1/account')).lastSignOut ?? 0;
      found.fills.push(...rows);
      if (!query) found.busted = rows.filter(({ busted }) => busted);
    }
    const byId = new Map([...found.orders, ...orders].map((order) => [order.orderId, order]));
    found.orders = [...byId.values()];
    return isAll;
  }
}
