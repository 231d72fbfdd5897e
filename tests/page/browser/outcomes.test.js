// Every order, change and cancel ends in an outcome that the customer is told, also if its answer
// is lost.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { push } from './finger.js';
import { refusal } from './orders.js';
import { change, fill, holdBack, isReady, notices, useScenarios } from './scenario.js';
import { sees } from './visitor.js';

/** @import { Page } from 'playwright-core' */
/** @import { TestExchange } from './exchange.js' */

const play = useScenarios();
const IN_DOUBT = 'ACME Acme Corp: Buy 100 at 25.05. No answer yet.';
const QUERIES = '**/v1/order/client:*';

/**
 * Sends the ticket's order while neither answers nor the stream of orders nor queries get through.
 *
 * @param {Page} page
 * @param {TestExchange} exchange
 */
async function sendIntoDoubt(page, exchange) {
  exchange.answersToLose = Infinity;
  exchange.publishesOrders = false;
  await page.route(QUERIES, (route) => route.abort());
  await push(page.locator('#send'));
  await sees(page, '#news', IN_DOUBT);
}

test('the stream tells that an order without an answer has filled', () =>
  play(async (page, exchange) => {
    exchange.answersToLose = Infinity;
    exchange.fillsAtEntry = true;
    await page.route(QUERIES, (route) => route.abort());
    await push(page.locator('#send'));
    await sees(page, '#news', /^12:00:00 ACME Acme Corp: Bought 100 at 25\.05\.$/);
    assert.equal(await page.locator('#problem').textContent(), '');
    assert.equal(exchange.ended.length, 1);
  }));

test('an order in doubt cannot be sent again, also after a reload, until a query finds it', () =>
  play(async (page, exchange) => {
    exchange.fillsAtEntry = true;
    await sendIntoDoubt(page, exchange);
    await page.route('**/v1/orders?*', (route) => route.abort());
    const sent = exchange.received.length;
    for (const price of ['25.05', '25.10']) {
      await sees(page, '#send', 'ACME: Checking your last request');
      await fill(page, '#ticket', { price });
      await page.keyboard.press('Enter');
      await page.reload();
      await sees(page, '#news', IN_DOUBT);
    }
    await page.keyboard.press('s');
    await sees(page, '#send[aria-disabled=false]', 'ACME: Sell 100');
    await page.unroute(QUERIES);
    await sees(page, '#news', /^[\d: ]*ACME Acme Corp: Bought 100 at 25\.05\.$/);
    assert.ok(await page.getByText('Got it').isVisible());
    assert.equal(exchange.received.length, sent);
    assert.equal(exchange.ended.length, 1);
  }));

test('an order in doubt that rests is told in another view, after a reconnect', () =>
  play(async (page, exchange) => {
    await sendIntoDoubt(page, exchange);
    await page.locator('.views [href="#system"]').click();
    exchange.disconnect();
    await sees(page, '#news', /^ACME Acme Corp: Buy 100 at 25\.05\. Accepted\.$/);
  }));

test('an order that never arrived is called so, and its late arrival does not double it', () =>
  play(async (page, exchange) => {
    /** @type {any} */
    let delayed;
    await page.route('**/v1/order', (route) => {
      delayed = route.request().postDataJSON();
      return route.abort();
    });
    await push(page.locator('#send'));
    await sees(page, '#news', 'Buy 100 at 25.05. Not entered. You can send it again.');
    await page.unrouteAll();
    exchange.publishesOrders = false;
    exchange.enter(delayed);
    await push(page.locator('#send'));
    await sees(page, '#news', /^ACME Acme Corp: Buy 100 at 25\.05\. Accepted\.$/);
    assert.equal(exchange.orders.size, 1);
  }));

test('an order in doubt is found among those of an earlier trading day', () =>
  play(async (page, exchange) => {
    exchange.fillsAtEntry = true;
    await sendIntoDoubt(page, exchange);
    const { status, body } = refusal(404, 'ORDER_NOT_FOUND');
    await page.route(QUERIES, (route) => route.fulfill({ status, json: body }));
    await sees(page, '#news', 'Bought 100 at 25.05.');
  }));

test('a change in doubt closes its dialog, blocks another change, and is then told', () =>
  play(async (page, exchange) => {
    exchange.enter({ quantity: '100', price: '24.50' });
    await sees(page, '#lists', 'Open orders 1');
    exchange.answersToLose = Infinity;
    exchange.publishesOrders = false;
    await page.route(QUERIES, (route) => route.abort());
    await change(page, 'buy 100', { price: '24.60' });
    await sees(page, '#news', 'Buy 100 at 24.50. No answer yet. Checking whether it was changed.');
    await page.locator('#change').waitFor({ state: 'hidden' });
    await sees(page, '#orders [aria-disabled=true]', 'Change');
    await page.unrouteAll();
    await sees(page, '#news', 'ACME Acme Corp: Buy 100 at 24.60. Changed.');
    assert.equal(exchange.ended.length, 1);
  }));

test('a cancel whose answers are lost is repeated until its outcome is known', () =>
  play(async (page, exchange) => {
    exchange.enter({ quantity: '100', price: '24.50' });
    await page.route('**/v1/order/*', (route) => route.abort());
    await push(page.getByRole('button', { name: 'Cancel buy 100' }));
    await sees(page, '#news', 'Buy 100 at 24.50. No answer yet. Still trying to cancel.');
    await page.unrouteAll();
    await sees(page, '#news', 'ACME Acme Corp: Buy 100 at 24.50. Canceled.');
    assert.equal(exchange.orders.size, 0);
  }));

test('a slow refusal names its symbol, and does not appear in the ticket of another', () =>
  play(async (page, exchange) => {
    exchange.refusal = refusal(422, 'RESTRICTED');
    const release = await holdBack(page);
    await push(page.locator('#send'));
    await sees(page, '#news', 'Buy 100 at 25.05. Sent. Waiting for the exchange.');
    await page.locator('[data-symbol="BRK A"]').click();
    await sees(page, '#head', 'BRK A');
    release();
    await sees(page, '#news', 'Not entered.');
    assert.deepEqual(await notices(page), [
      'ACME Acme Corp: Buy 100 at 25.05. Not entered. Your account may not trade this symbol.',
    ]);
    assert.equal(await page.locator('#problem').textContent(), '');
  }));

test("a change's refusal is in its dialog, or in a notice if that was closed", () =>
  play(async (page, exchange) => {
    exchange.enter({ quantity: '100', price: '24.50' });
    exchange.refusal = refusal(422, 'PRICE_TOO_FAR');
    await change(page, 'buy 100', { price: '24.60' });
    await sees(page, 'label:has([name=price]) + #change-problem', "beyond today's limits");
    const release = await holdBack(page);
    await page.keyboard.press('Enter');
    await page.locator('#change-send[aria-disabled=true]').waitFor();
    await page.keyboard.press('Escape');
    release();
    await sees(page, '#news', 'ACME Acme Corp: Buy 100 at 24.50. Not changed. The price is beyond');
  }));

test('a refusal goes once its cause is gone', () =>
  play(async (page, exchange) => {
    exchange.refusal = refusal(422, 'INSUFFICIENT_FUNDS');
    await push(page.locator('#send'));
    await sees(page, '#problem', 'ACME: Not entered. You had too little free cash');
    const balances = [{ currency: 'USD', amount: '90000.00', free: '90000.00' }];
    const account = exchange.account && { ...exchange.account, balances };
    exchange.send({ channel: 'account', type: 'change', account });
    await page.locator('#problem').waitFor({ state: 'hidden' });

    await page.locator('#ticket .sell').click();
    await fill(page, '#ticket', { quantity: '700' });
    await page.keyboard.press('Enter');
    await sees(page, '#problem', 'ACME: Not entered. You had too few free shares: 650.');

    await page.reload();
    await isReady(page);
    exchange.refusal = refusal(422, 'HALTED');
    await push(page.locator('#send'));
    await sees(page, '#problem', 'Trading was halted');
    /** @param {'HALTED' | 'CONTINUOUS'} phase */
    const begin = (phase) =>
      exchange.send({ channel: 'instruments', type: 'change', rows: [{ symbol: 'ACME', phase }] });
    begin('HALTED');
    await sees(page, '#send', 'Halted');
    await sees(page, '#problem', 'Trading was halted');
    begin('CONTINUOUS');
    await page.locator('#problem').waitFor({ state: 'hidden' });
  }));
