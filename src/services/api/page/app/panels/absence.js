// Reads what no snapshot has: the orders that ended while the page was not listening, and the
// dividends and splits that were carried out.

import { messageOf } from '../dom.js';
import { isRemoved, statusOf } from '../exchange.js';

/** @import { Entitlement, Order } from '../../messages' */

/** How far back the entry of an order may be that ended before this trading day. */
const PAST_MS = 90 * 86_400_000;
/** Of 1,000 orders each. An account that a program trades for can have millions. */
const PAGES_MAX = 5;
/** The first and the longest pause after a failure. */
const [RETRY_MS, RETRY_MAX_MS] = [2_000, 60_000];
/** The time that the server's history gets to store an event. */
const HISTORY_LAG_MS = 5_000;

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
    /** @type {Map<string, Order>} */
    const orders = new Map();
    let gap = '';
    lacksHistory = false;
    try {
      // Today's come first: they need no database, and include carried orders of any age.
      if (!(await read('', orders)) || !(await readPast(PAST_MS, orders))) {
        gap = 'You have too many orders to list all. See the history under Account.';
      }
    } catch (error) {
      lacksHistory = statusOf(error) === 404 && !isRemoved(error);
      gap = `Some may be missing. ${messageOf(error)}`;
      const longer = Math.min(2 * pause, RETRY_MAX_MS);
      if (statusOf(error) !== 404) setTimeout(catchUp, pause, absence, longer);
    }
    if (absence === latest && model.account) model.catchUp([...orders.values()], gap);
  }

  /**
   * As `read`, for the last `ms`. If the venue keeps fewer days, it reads those, and then throws.
   *
   * @param {number} ms
   * @param {Map<string, Order>} found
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
   * Adds the orders of a query to `found`. Returns whether those are all.
   *
   * @param {string} query
   * @param {Map<string, Order>} found
   */
  async function read(query, found) {
    for (let page = 0, after = '0'; page < PAGES_MAX; page += 1) {
      const path = `/v1/orders?limit=1000&after=${after}${query}`;
      const { orders, next } = await actions.call('GET', path);
      for (const order of orders) found.set(order.orderId, order);
      if (!next) return true;
      after = next;
    }
    return false;
  }
}
