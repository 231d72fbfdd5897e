// On a phone, a second touch never reaches a control that the first has brought under the finger.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PHONE, push, tapQuickly, tapTwice } from './finger.js';
import { fill, useScenarios } from './scenario.js';
import { sees } from './visitor.js';

/** @import { Locator, Page } from 'playwright-core' */

const play = useScenarios();
const MISS = 'nothing was done';

/** @param {Locator} control */
const boxOf = async (control) => (await control.boundingBox()) ?? assert.fail(`no ${control}`);

/**
 * The middle of the area that two boxes share.
 *
 * @param {Awaited<ReturnType<typeof boxOf>>[]} boxes
 */
function shared(...boxes) {
  const [left, top] = [Math.max(...boxes.map(({ x }) => x)), Math.max(...boxes.map(({ y }) => y))];
  const right = Math.min(...boxes.map(({ x, width }) => x + width));
  const bottom = Math.min(...boxes.map(({ y, height }) => y + height));
  assert.ok(left < right && top < bottom, `no overlap: ${JSON.stringify(boxes)}`);
  return { x: (left + right) / 2, y: (top + bottom) / 2 };
}

/** @type {(page: Page, pane: string) => Promise<void>} */
const open = (page, pane) => page.locator(`[data-to=${pane}]`).tap();

test('a second touch on "Got it" buys nothing, and a later one on the button does', () =>
  play(async (page, exchange) => {
    await open(page, 'trade');
    const [send, close] = [page.locator('#send'), page.locator('#close-news')];
    const uncovered = await boxOf(send);
    exchange.fill(exchange.enter({ quantity: '100', price: '24.50' }).orderId, 100);
    exchange.bust();
    await sees(page, '#news', 'Busted');
    const point = shared(uncovered, await boxOf(close));
    await tapTwice(page, point, () => close.waitFor({ state: 'hidden' }));
    await sees(page, '#miss', MISS);
    assert.deepEqual(exchange.received, []);
    await push(send, () => send.tap());
    await sees(page, '#news', 'Accepted.');
    assert.equal(exchange.received.length, 1);
  }, PHONE));

test('a second touch on a price of the book buys nothing', () =>
  play(async (page, exchange) => {
    for (const price of ['24.85', '24.80', '24.75', '24.70']) exchange.offer('BUY', price, 100);
    await open(page, 'trade');
    const send = await boxOf(page.locator('#send'));
    await open(page, 'book');
    await sees(page, '#ladder', '24.80');
    const point = shared(send, await boxOf(page.locator('#ladder .bids')));
    await tapTwice(page, point, () => page.locator('#send').waitFor());
    await sees(page, '#miss', MISS);
    assert.deepEqual(exchange.received, []);
  }, PHONE));

test('a second touch sends nothing when a dialog has closed above the button', () =>
  play(async (page, exchange) => {
    await open(page, 'trade');
    const send = await boxOf(page.locator('#send'));
    await fill(page, '#ticket', { price: '30.00' });
    await page.keyboard.press('Enter');
    const back = page.locator('#confirm .quiet');
    await back.waitFor();
    // Where the dialog ends depends on its text, so the test puts it above the button.
    const below = send.y - (await boxOf(back)).y;
    await page.locator('#confirm').evaluate((it, px) => (it.style.translate = `0 ${px}px`), below);
    await tapTwice(page, shared(send, await boxOf(back)), () => back.waitFor({ state: 'hidden' }));
    await sees(page, '#miss', MISS);
    assert.ok(await back.isHidden());
    assert.deepEqual(exchange.received, []);
  }, PHONE));

test('a touch cancels nothing when its row has just got another order', () =>
  play(async (page, exchange) => {
    const prices = ['24.10', '24.20', '24.30'];
    const newest = prices.map((price) => exchange.enter({ quantity: '100', price }))[2];
    // A reload removes their notices, whose end would move the list.
    await sees(page, '#news', '24.30');
    await page.reload();
    await open(page, 'trade');
    await sees(page, '#orders tr:first-child', '24.30');
    const cancel = page.locator('#orders [data-cell=cancel]').first();
    await cancel.evaluate((it) => it.scrollIntoView({ block: 'center' }));
    // The first touch only marks the time. It is beside the buttons.
    const [point, button] = [shared(await boxOf(page.locator('.brand'))), await boxOf(cancel)];
    await tapTwice(page, point, async () => {
      exchange.answerOrders('DELETE', new URL(`http://localhost/v1/order/${newest.orderId}`), null);
      await sees(page, '#orders tr:first-child', '24.20');
      Object.assign(point, shared(button));
    });
    await sees(page, '#miss', MISS);
    assert.equal(exchange.orders.size, 2);
  }, PHONE));

test('a long series of quick touches is one press', () =>
  play(async (page, exchange) => {
    await open(page, 'trade');
    const point = shared(await boxOf(page.locator('#send')));
    await tapQuickly(page, point, 8);
    await sees(page, '#news', 'Accepted.');
    assert.equal(exchange.received.length, 1);
  }, PHONE));
