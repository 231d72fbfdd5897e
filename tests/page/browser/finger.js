// Presses the controls that trade or cancel, which take no press just after they have moved.

import assert from 'node:assert/strict';
import { setTimeout as pause } from 'node:timers/promises';

/** @import { Locator, Page } from 'playwright-core' */

export const PHONE = { viewport: { width: 375, height: 553 }, hasTouch: true, isMobile: true };
const PAUSE_MS = 400;
const SETTLED_MS = 800;
const ATTEMPTS = 150;

/**
 * Presses a control until the page takes one press. A notice can move it at any time, so no pause
 * before a single press would be long enough.
 *
 * @param {Locator} control
 * @param {() => Promise<void>} [press]
 */
export async function push(control, press = () => control.click()) {
  await control.scrollIntoViewIfNeeded();
  // The page stops a press that it ignores before that bubbles.
  const seen = await control.page().evaluateHandle(() => {
    const state = { isTaken: false };
    addEventListener('click', () => (state.isTaken = true), { once: true });
    return state;
  });
  for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
    await press();
    if (await seen.evaluate(({ isTaken }) => isTaken)) return;
    await pause(PAUSE_MS);
  }
  assert.fail(`${control} takes no press`);
}

/**
 * Touches one point twice. The events carry their times, so for the page they are half a second
 * apart however busy the machine is.
 *
 * @param {Page} page
 * @param {{ x: number, y: number }} point
 * @param {() => Promise<unknown>} between waits for the effect of the first touch
 */
export async function tapTwice(page, point, between) {
  const tap = await fingerAt(page, point);
  // Only what the first touch brings about may count as a move.
  await pause(SETTLED_MS);
  const first = Date.now();
  await tap(first);
  await between();
  await pause(Math.max(0, first + 500 - Date.now()));
  await tap(first + 500);
}

/**
 * Touches one point four times a second.
 *
 * @param {Page} page
 * @param {{ x: number, y: number }} point
 * @param {number} count
 */
export async function tapQuickly(page, point, count) {
  const tap = await fingerAt(page, point);
  await pause(SETTLED_MS);
  const first = Date.now();
  for (let made = 0; made < count; made += 1) await tap(first + made * 250);
}

/**
 * Returns a function that touches the point with the given time.
 *
 * @param {Page} page
 * @param {{ x: number, y: number }} point
 */
async function fingerAt(page, point) {
  const input = await page.context().newCDPSession(page);
  return async (/** @type {number} */ ms) => {
    const timestamp = ms / 1_000;
    await input.send('Input.dispatchTouchEvent', {
      type: 'touchStart',
      touchPoints: [point],
      timestamp,
    });
    await input.send('Input.dispatchTouchEvent', { type: 'touchEnd', touchPoints: [], timestamp });
  };
}
