// Each button does what its label says, to the order that it names.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { push } from './finger.js';
import { change, fill, showList, useScenarios } from './scenario.js';
import { sees } from './visitor.js';

/** @import { Page } from 'playwright-core' */

const play = useScenarios();

/** @param {Page} page */
const focused = (page) => page.evaluate(() => document.activeElement?.ariaLabel);

test('a change of price after a bust sends only the price, and reopens nothing', () =>
  play(async (page, exchange) => {
    const { orderId } = exchange.enter({ quantity: '100', price: '24.50' });
    exchange.fill(orderId, 40);
    exchange.bust();
    await sees(page, '#orders tr', '40 busted');
    await sees(page, '#orders [data-cell=open]', /^60$/);
    await push(page.getByRole('button', { name: 'Change buy 100 ACME at 24.50' }));
    await fill(page, '#change', { price: '24.60' });
    await sees(page, '#change-result', 'Open after the change: buy 60 at 24.60.');
    await page.keyboard.press('Enter');
    await sees(page, '#orders tr', '24.60');
    await sees(page, '#orders [data-cell=open]', /^60$/);
    assert.deepEqual(Object.keys(exchange.changes[0]), ['price', 'clientOrderId']);
  }));

test('the dialog follows a fill, and refuses a quantity that has traded already', () =>
  play(async (page, exchange) => {
    const { orderId } = exchange.enter({ quantity: '100', price: '24.50' });
    await push(page.getByRole('button', { name: 'Change buy 100' }));
    await fill(page, '#change', { quantity: '50' });
    exchange.fill(orderId, 40);
    await sees(page, '#change-result', 'Filled so far: 40. Open after the change: buy 10 at 24.50');
    exchange.fill(orderId, 10);
    await sees(page, '#change-result', 'Filled so far: 50.');
    await page.keyboard.press('Enter');
    await sees(page, '#change-problem', '50 are filled already.');
    exchange.fill(orderId, 50);
    await sees(page, '#change-result', 'This order is no longer open.');
    assert.deepEqual(exchange.changes, []);
  }));

test('the focus follows a changed order, and leaves the list when that has ended', () =>
  play(async (page, exchange) => {
    for (const price of ['24.10', '24.20', '24.30']) exchange.enter({ quantity: '100', price });
    // Until the last order is listed, the first row shows one order after another.
    await sees(page, '#lists', 'Open orders 3');
    await change(page, 'buy 100 ACME at 24.10', { price: '24.40' });
    await page.locator('[aria-label="Change buy 100 ACME at 24.40"]:focus').waitFor();
    exchange.enter({ quantity: '100', price: '24.00' });
    await sees(page, '#lists', 'Open orders 4');
    await page.keyboard.press('Tab');
    assert.equal(await focused(page), 'Cancel buy 100 ACME at 24.40');
    await page.keyboard.press('Enter');
    await page.locator('#lists :focus').waitFor({ state: 'attached' });
    const left = [...exchange.orders.values()].map(({ price }) => price);
    assert.deepEqual(left, ['24.20', '24.30', '24.00']);
  }));

test('the focus that a click has left on a button moves with its order', () =>
  play(async (page, exchange) => {
    exchange.enter({ quantity: '100', price: '24.10' });
    await push(page.getByRole('button', { name: 'Change buy 100' }));
    await page.getByRole('button', { name: 'Back' }).click();
    exchange.enter({ quantity: '200', price: '24.20' });
    await sees(page, '#orders tr:first-child', '24.20');
    assert.equal(await focused(page), 'Change buy 100 ACME at 24.10');
  }));

test('the chosen symbol survives a reload, also if its first query fails', () =>
  play(async (page) => {
    await page.goto(`${page.url()}?symbol=acme`);
    await page.locator('#find').fill('tin');
    await page.locator('[data-symbol=ZINC]').click();
    await sees(page, '#send', 'ZINC: Buy 100');
    await page.reload();
    await sees(page, '#send', 'ZINC: Buy 100');
    await page.route(/products\?query=ZINC&limit=1000/, (route) => route.abort(), { times: 1 });
    await page.goto(new URL('/', page.url()).href);
    await sees(page, '#send', 'ZINC: Buy 100');
  }));

test('Cancel all asks first, names the symbols and the stop orders, and Enter goes back', () =>
  play(async (page, exchange) => {
    exchange.enter({ quantity: '100', price: '24.50' });
    exchange.enter({ symbol: 'ZINC', side: 'SELL', quantity: '50', stopPrice: '6.00' });
    await sees(page, '#lists', 'Open orders 2');
    await push(page.locator('#cancel-all'));
    await sees(page, '#confirm', 'This cancels 2 orders in ACME, ZINC. Stop orders are canceled');
    await page.keyboard.press('Enter');
    await push(page.locator('#cancel-all'));
    assert.equal(exchange.orders.size, 2);
    await push(page.getByRole('button', { name: 'Cancel them' }));
    await sees(page, '#news', '2 orders. None of them is open any more.');
    assert.equal(exchange.orders.size, 0);
  }));

test('the fee of a sale is that at the best bid, and only a limit makes it a promise', () =>
  play(async (page) => {
    await fill(page, '#ticket', { quantity: '1000', price: '24.00' });
    await sees(page, '#ticket', /Fee, up to\s*7\.20 USD/);
    await page.locator('#ticket .sell').click();
    await sees(page, '#ticket', /Fee, about\s*7\.49 USD/);
    await page.locator('#ticket .buy').click();
    await fill(page, '#ticket', { type: 'STOP', stopPrice: '30.00' });
    await sees(page, '#ticket', /Fee, up to\s*9\.90 USD/);
  }));

test('a stop order shows its state, is in the book once triggered, and can be repriced', () =>
  play(async (page, exchange) => {
    exchange.enter({ quantity: '10', price: '24.95', stopPrice: '26.00' });
    const terms = { quantity: '50', stopPrice: '24.50', protectionPrice: '25.20' };
    const { orderId } = exchange.enter({ side: 'SELL', ...terms });
    await sees(page, '#orders tr', /25\.20\s*stop 24\.50 waiting/);
    await page.getByRole('button', { name: 'Change sell 50' }).press('Enter');
    await fill(page, '#change', { stopPrice: '24.00' });
    await sees(page, '#change-result', 'sell 50, stop 24.00, limit 21.60.');
    await page.keyboard.press('Escape');
    exchange.trigger(orderId);
    await sees(page, '#orders tr', /25\.20\s*stop 24\.50 triggered/);
    await sees(page, '#ladder .mine', /25\.20\s*50/);
    assert.equal(await page.locator('#ladder .mine:visible').count(), 1);
    await change(page, 'sell 50 ACME', { price: '25.15' });
    await sees(page, '#ladder .mine', /25\.15\s*50/);
    assert.deepEqual(Object.keys(exchange.changes[0]), ['price', 'clientOrderId']);
  }));

test('a stop-limit order asks first if it cannot trade at its stop price', () =>
  play(async (page, exchange) => {
    await page.locator('#ticket .sell').click();
    await fill(page, '#ticket', { type: 'STOP_LIMIT', price: '25.10', stopPrice: '24.80' });
    await page.keyboard.press('Enter');
    await sees(
      page,
      '#confirm',
      'The limit 25.10 is above the stop price. Once triggered, it sells',
    );
    await page.keyboard.press('Escape');
    assert.deepEqual(exchange.received, []);
    await fill(page, '#ticket', { price: '24.80' });
    await page.keyboard.press('Enter');
    await sees(page, '#news', 'Sell 100 at 24.80, stop 24.80. Accepted.');

    exchange.enter({ quantity: '10', price: '25.60', stopPrice: '25.50' });
    await change(page, 'buy 10 ACME', { stopPrice: '25.70' });
    await sees(
      page,
      '#confirm',
      'The limit 25.60 is below the stop price. Once triggered, it buys',
    );
    assert.deepEqual(exchange.changes, []);
  }));

test('a stop order takes no part in an auction, and is listed once as a stop', () =>
  play(async (page, exchange) => {
    const indicative = { price: 25.1, paired: 100, imbalance: 0 };
    const row = { symbol: 'ACME', phase: /** @type {const} */ ('OPENING_AUCTION'), indicative };
    exchange.send({ channel: 'instruments', type: 'change', rows: [row] });
    await sees(page, '#send', 'in the auction');
    await fill(page, '#ticket', { type: 'STOP', stopPrice: '' });
    await page.keyboard.press('ArrowUp');
    await sees(page, '#send', 'stop 25.05');
    await fill(page, '#ticket', { stopPrice: '25.50' });
    await sees(page, '#send', /^ACME: Buy 100, stop 25\.50, limit 28\.05$/);
    await page.keyboard.press('Enter');
    await push(page.getByRole('button', { name: 'Cancel buy 100 ACME, stop 25.50' }));
    await showList(page, 'Ended', 1);
    await sees(page, '#orders tr', /Buy\s*–\s*stop 25\.50\s*100/);
  }));

test('spaces, another script and extreme numbers get a message beside their field', () =>
  play(async (page, exchange) => {
    exchange.enter({ quantity: '100', price: '25.50', stopPrice: '25.50' });
    const good = { quantity: '100', price: '25.50', stopPrice: '25.50' };
    const bad = ['   ', '١٢٣', 'сто', '9'.repeat(400), '1e3', '0.000000001', '-5'];
    await fill(page, '#ticket', { type: 'STOP_LIMIT' });
    for (const form of ['#ticket', '#change-form']) {
      if (form !== '#ticket') await push(page.getByRole('button', { name: 'Change buy 100' }));
      await fill(page, form, good);
      for (const [name, valid] of Object.entries(good)) {
        for (const text of bad) {
          await fill(page, form, { [name]: text });
          await page.keyboard.press('Enter');
          const beside = `${form} label:has([name=${name}][aria-invalid=true]) + .problem`;
          await sees(page, beside, /^[A-Z].*\.$/);
          assert.doesNotMatch(await page.locator(form).innerText(), /NaN|∞|Infinity|e\+|\d{13}/);
        }
        await fill(page, form, { [name]: valid });
      }
    }
    assert.deepEqual([...exchange.received, ...exchange.changes], []);
  }));
