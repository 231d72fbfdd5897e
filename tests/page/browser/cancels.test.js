// A cancel is pursued until its outcome is known, and reaches only the orders it was meant for.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { refusal } from './orders.js';
import { holdBack, isReady, notices, useScenarios } from './scenario.js';
import { sees } from './visitor.js';

/** @import { Page } from 'playwright-core' */

const play = useScenarios();
const CANCELS = /\/v1\/order\/\d+$/;

/** @param {Page} page */
const cancel = (page) => page.getByRole('button', { name: 'Cancel buy 100' }).press('Enter');

/** @param {Page} page */
async function cancelAll(page) {
  await sees(page, '#lists', 'Open orders 2');
  await page.locator('#cancel-all').press('Enter');
  await page.getByText('Cancel them').press('Enter');
}

test('a cancel goes on after a reload, and after the session has ended and begun again', () =>
  play(async (page, exchange) => {
    exchange.enter({ quantity: '100', price: '24.50' });
    await page.route(CANCELS, (route) => route.abort());
    await cancel(page);
    await sees(page, '#news', 'Still trying to cancel.');
    const { account } = exchange;
    exchange.account = null;
    await page.unrouteAll();
    await page.reload();
    await sees(page, '#news', /Buy 100 at 24\.50\. It may not be canceled yet\. Sign in again/);
    assert.equal(exchange.orders.size, 1);
    exchange.account = account;
    await page.reload();
    await sees(page, '#news', 'Buy 100 at 24.50. Canceled.');
    assert.equal(exchange.orders.size, 0);
  }));

test('a cancel follows its order through a change that the stream has not told of', () =>
  play(async (page, exchange) => {
    const { orderId } = exchange.enter({ quantity: '100', price: '24.50' });
    const release = await holdBack(page);
    await cancel(page);
    await sees(page, '#news', 'Canceling. Waiting for the exchange.');
    exchange.publishesOrders = false;
    const changes = { price: '24.60', clientOrderId: 'change' };
    exchange.answerOrders('PUT', new URL(`http://localhost/v1/order/${orderId}`), changes);
    release();
    await sees(page, '#news', 'Buy 100 at 24.60. Canceled.');
    assert.equal(exchange.orders.size, 0);
  }));

test('Cancel all goes on after a reload, and spares an order that came after the press', () =>
  play(async (page, exchange) => {
    for (const price of ['24.10', '24.20']) exchange.enter({ quantity: '100', price });
    await page.route(CANCELS, (route) => route.abort());
    await cancelAll(page);
    await sees(page, '#news', '2 orders. No answer yet.');
    const later = exchange.enter({ quantity: '100', price: '24.30' });
    await page.reload();
    await page.unrouteAll();
    await sees(page, '#news', '2 orders. None of them is open any more.');
    assert.deepEqual([...exchange.orders.keys()], [later.orderId]);
  }));

test('a refused cancel is told also after a reload, with the number of orders that are open', () =>
  play(async (page, exchange) => {
    const orders = ['24.10', '24.20'].map((price) => exchange.enter({ quantity: '100', price }));
    const { status, body } = refusal(409, 'ORDER_FINAL');
    await page.route(CANCELS, (route) => route.fulfill({ status, json: body }));
    await cancelAll(page);
    await sees(page, '#news', /2 orders\. Not canceled\. .* auction ends\. Still open: 2\./);
    await page.reload();
    await isReady(page);
    exchange.fill(orders[0].orderId, 100);
    await sees(page, '#news', 'Still open: 1.');
    exchange.fill(orders[1].orderId, 100);
    await sees(page, '#news', 'Bought 100 at 24.20.');
    assert.doesNotMatch((await notices(page)).join(), /Not canceled/);
  }));

test("another account finds nothing of the first, and does not pursue the first one's cancel", () =>
  play(async (page, exchange) => {
    const { orderId } = exchange.enter({ quantity: '100', price: '24.50' });
    await page.route(CANCELS, (route) => route.abort());
    await cancel(page);
    await sees(page, '#news', 'Still trying to cancel.');
    await page.locator('#me-link').click();
    await page.locator('#palette').selectOption('red');
    await page.locator('#leave').click();
    await sees(page, '#confirm', 'The cancel has no outcome yet: ACME Buy 100 at 24.50.');
    await page.keyboard.press('Escape');
    assert.match(await page.evaluate(() => localStorage.told), new RegExp(`^${orderId},`));

    const address = new URL('/', page.url()).href;
    await page.goto('about:blank');
    exchange.orders.clear();
    exchange.account = { number: 1002, balances: [], positions: [] };
    await page.goto(address);
    await isReady(page);
    const kept = await page.evaluate(() => Object.entries(localStorage));
    const filled = kept.filter(([, value]) => !['', '[]'].includes(value));
    assert.deepEqual(filled, [['owner', '1002']]);
    assert.deepEqual(await notices(page), []);
  }));

test('a cancel is repeated while order entry is unavailable, but not for ever', () =>
  play(async (page, exchange) => {
    for (const price of ['24.10', '24.20']) exchange.enter({ quantity: '100', price });
    exchange.cancelsToRefuse = 2;
    await cancelAll(page);
    await sees(page, '#lists', 'Open orders 0');
    exchange.enter({ quantity: '100', price: '24.30' });
    exchange.cancelsToRefuse = 2;
    await sees(page, '#orders tr', '24.30');
    await cancel(page);
    await sees(page, '#news', 'Buy 100 at 24.30. Canceled.');

    exchange.enter({ quantity: '100', price: '24.40' });
    exchange.cancelsToRefuse = Infinity;
    await sees(page, '#orders tr', '24.40');
    await cancel(page);
    await sees(page, '#news', 'Not canceled. The exchange was not available.');
    await sees(page, '#lists', 'Open orders 1');
  }));
