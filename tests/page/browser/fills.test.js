// Each fill is told once, with its time, and is listed once.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { push } from './finger.js';
import { change, fill, isReady, notices, showList, useScenarios } from './scenario.js';
import { sees } from './visitor.js';

/** @import { Page } from 'playwright-core' */

const play = useScenarios();

/**
 * Leaves the page for as long as `meanwhile` runs.
 *
 * @param {Page} page
 * @param {() => unknown} meanwhile
 */
async function beAway(page, meanwhile) {
  const address = page.url();
  await page.goto('about:blank');
  meanwhile();
  await page.goto(address);
  await isReady(page);
}

test('a fill that was told is not told again after the session has ended', () =>
  play(async (page, exchange) => {
    const { orderId } = exchange.enter({ quantity: '100', price: '24.50' });
    exchange.fill(orderId, 100);
    await sees(page, '#news', /^12:00:01 ACME Acme Corp: Bought 100 at 24\.50\.$/);
    const { account } = exchange;
    exchange.account = null;
    exchange.disconnect();
    await sees(page, '#send', 'Sign in to trade');
    exchange.account = account;
    exchange.disconnect();
    await sees(page, '#lists', 'Ended 1');
    await isReady(page);
    assert.deepEqual(await notices(page), []);
    await beAway(page, () => {});
    assert.deepEqual(await notices(page), []);
  }));

test('after a sign-out, only the fills since then are news', () =>
  play(async (page, exchange) => {
    const [seen, missed, part] = ['24.10', '24.20', '24.30'].map(
      (price) => exchange.enter({ quantity: '100', price }).orderId,
    );
    exchange.fill(seen, 100);
    exchange.fill(part, 30);
    await sees(page, '#news', 'Bought 30 of 100');
    await page.route('**/v1/session', (route) => {
      exchange.lastSignOut = exchange.now;
      exchange.account = null;
      return route.fulfill({ status: 204 });
    });
    const { account } = exchange;
    await page.locator('#me-link').click();
    await Promise.all([page.waitForEvent('load'), page.locator('#leave').click()]);
    await page.locator('.views [href="#market"]').click();
    await beAway(page, () => {
      exchange.account = account;
      exchange.fill(missed, 100);
    });
    await sees(page, '#news', 'Bought');
    assert.deepEqual(await notices(page), ['12:00:03 ACME Acme Corp: Bought 100 at 24.20.']);
  }));

test('changes tell their new prices, and the fill before them is listed once', () =>
  play(async (page, exchange) => {
    const { orderId } = exchange.enter({ quantity: '100', price: '24.50' });
    exchange.fill(orderId, 40);
    await sees(page, '#news', 'Bought 40 of 100 at 24.50. The rest is open.');
    for (const price of ['24.60', '24.70']) {
      await change(page, 'buy 100', { price });
      await sees(page, '#news', `Buy 100 at ${price}. Changed. Open: 60. Filled: 40.`);
      assert.equal((await notices(page)).length, 1);
      await sees(page, '#orders tr', price);
    }
    await page.getByRole('button', { name: 'Cancel buy 100' }).press('Enter');
    await sees(
      page,
      '#news',
      /^ACME Acme Corp: Buy 100 at 24\.70\. Filled: 40\. The rest is canceled\.$/,
    );
    await showList(page, 'Ended', 1);
    await sees(page, '#orders tr', 'Canceled: at your request');
    await beAway(page, () => {});
    await showList(page, 'Ended', 1);
    await sees(page, '#orders [data-cell=filled]', '40');
    assert.deepEqual(await notices(page), []);
  }));

test('Cancel all keeps the notice of a fill, and its own stays true with the next open order', () =>
  play(async (page, exchange) => {
    const { orderId } = exchange.enter({ quantity: '20', price: '24.50' });
    exchange.enter({ quantity: '30', price: '24.30' });
    await sees(page, '#lists', 'Open orders 2');
    await push(page.locator('#cancel-all'));
    exchange.fill(orderId, 5);
    await sees(page, '#news', 'Bought 5 of 20 at 24.50. The rest is open.');
    await push(page.getByRole('button', { name: 'Cancel them' }));
    await sees(page, '#news', '2 orders. None of them is open any more.');
    await sees(page, '#news', 'Bought 5 of 20 at 24.50. The rest is canceled');
    exchange.enter({ quantity: '12', price: '24.40' });
    await sees(page, '#news', 'Buy 12 at 24.40. Accepted.');
    assert.doesNotMatch((await notices(page)).join(), /None is open/);
  }));

test('a fill during an absence is told with its time, also if its order was canceled', () =>
  play(async (page, exchange) => {
    const { orderId } = exchange.enter({ quantity: '100', price: '24.50' });
    await sees(page, '#news', 'Accepted.');
    await beAway(page, () => {
      exchange.fill(orderId, 40);
      exchange.answerOrders('DELETE', new URL('http://localhost/v1/orders'), null);
    });
    await sees(page, '#news', /^12:00:01 .* Bought 40 of 100 at 24\.50\. The rest is canceled/);
  }));

test('a busted fill stays in the list after a reload, once', () =>
  play(async (page, exchange) => {
    const { orderId } = exchange.enter({ quantity: '100', price: '24.50' });
    exchange.fill(orderId, 100);
    exchange.bust();
    for (let visits = 0; visits < 2; visits += 1) {
      await showList(page, 'Fills', 2);
      await sees(page, '#orders tr:first-child', /24\.50\s*100[^]*Busted/);
      await beAway(page, () => {});
    }
  }));

test('a lasting notice of a fill does not call the rest open once the order is changed', () =>
  play(async (page, exchange) => {
    const { orderId } = exchange.enter({ quantity: '100', price: '24.50' });
    await sees(page, '#news', 'Accepted.');
    await beAway(page, () => exchange.fill(orderId, 40));
    await sees(page, '#news', 'Bought 40 of 100 at 24.50. The rest is open.');
    await change(page, 'buy 100', { price: '24.60' });
    await sees(page, '#orders tr', '24.60');
    exchange.fill([...exchange.orders.keys()][0], 60);
    await sees(page, '#news', 'Bought 40 of 100 at 24.50. The order was changed afterwards.');
    await sees(page, '#lists', 'Ended 1');
    assert.doesNotMatch((await notices(page)).join(), /open/i);
  }));

test('a notice names the price band that has moved a limit, for as long as the order is open', () =>
  play(async (page, exchange) => {
    await page.route(/\/v1\/order(\/\d+)?$/, (route) =>
      route.continue({ postData: { ...route.request().postDataJSON(), price: '25.50' } }),
    );
    await fill(page, '#ticket', { price: '26.00' });
    await page.keyboard.press('Enter');
    await sees(page, '#news', 'Accepted. The price band has moved your limit from 26.00 to 25.50.');
    await change(page, 'buy 100', { price: '26.10' });
    await sees(
      page,
      '#news',
      /^[^.]*25\.50\. Changed\. The price band .* from 26\.10 to 25\.50\.$/,
    );
    exchange.fill([...exchange.orders.keys()][0], 100);
    await sees(page, '#news', /Bought 100 at 25\.50\.$/);
    assert.doesNotMatch((await notices(page)).join(), /band/);
  }));

test('one fill is told with its price, and several with their average', () =>
  play(async (page, exchange) => {
    const { orderId } = exchange.enter({ quantity: '100', stopPrice: '25.00' });
    exchange.fill(orderId, 40);
    await sees(page, '#news', 'Bought 40 of 100 at 25.05. The rest is open.');
    exchange.fill(orderId, 60);
    await sees(page, '#news', 'Bought 100 at 25.05 on average.');
  }));

test('Fills has the earlier sessions of the date, and no list counts before it knows', () =>
  play(async (page, exchange) => {
    const [earlier] = exchange.fills.splice(0);
    const status = { date: '2026-01-14', session: '2601140002' };
    await page.route('**/v1/status', (route) => route.fulfill({ json: status }));
    const { promise: isRead, resolve: answer } = Promise.withResolvers();
    await page.route(/\/v1\/orders\?/, (route) => isRead.then(() => route.continue()));
    await page.route(/execution\?.*date=2026-01-14/, async (route) => {
      await isRead;
      await route.fulfill({
        json: { executions: [{ ...earlier, corrected: true }, ...exchange.fills] },
      });
    });
    exchange.fill(exchange.enter({ quantity: '100', price: '24.50' }).orderId, 100);
    await page.reload();
    await sees(page, '#lists', /Open orders\s+0\s+Fills\s+–\s+Ended\s+–/);
    answer(null);
    await showList(page, 'Fills', 2);
    await sees(page, '#orders tr:nth-child(2)', /24\.80\s*900[^]*Corrected/);
  }));
