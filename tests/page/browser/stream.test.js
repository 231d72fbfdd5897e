// What the page does when messages are lost, the exchange is silent, or the connection breaks.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { NOON, TestExchange } from './exchange.js';
import { SESSION_ENDS, sees, useBrowser } from './visitor.js';

const visit = useBrowser();
const exchange = new TestExchange();
let address = '';
before(async () => {
  address = await exchange.open();
});
after(() => exchange.close());

test('a change is applied, and after a gap the page asks for a snapshot', () =>
  visit(address, async (page) => {
    await sees(page, '#ladder', /25\.05\s*200/);
    exchange.offer('SELL', '25.05', 230);
    await sees(page, '#ladder', /25\.05\s*230/);
    const asked = exchange.requestsFor('book');
    exchange.offer('BUY', '24.95', 0, { isLost: true });
    exchange.offer('SELL', '25.05', 240);
    exchange.offer('SELL', '25.05', 250);
    await sees(page, '#ladder', /25\.05\s*250/);
    assert.equal(await page.locator('#ladder [data-price="24.95"]:visible').count(), 0);
    assert.equal(exchange.requestsFor('book'), asked + 1);
  }));

test('stale data and a lost connection are shown, then the page reconnects and resubscribes', () =>
  visit(address, async (page) => {
    await sees(page, '#link', 'Live');
    exchange.isSilent = true;
    await sees(page, '#link', 'Stale');
    await sees(page, '#notice', 'The data may be stale');
    assert.ok(await page.locator('#send').isDisabled());
    exchange.isSilent = false;
    await sees(page, '#link', 'Live');
    await page.locator('#notice').waitFor({ state: 'hidden' });

    const asked = exchange.requestsFor('book');
    exchange.disconnect();
    await sees(page, '#link', 'Disconnected');
    await sees(page, '#send', 'Disconnected');
    exchange.offer('SELL', '25.05', 990);
    await sees(page, '#link', 'Live');
    await sees(page, '#ladder', /25\.05\s*990/);
    assert.equal(exchange.requestsFor('book'), asked + 1);
  }));

test('a book, a chart and a search without an answer are not called empty', () =>
  visit(
    address,
    async (page) => {
      await sees(page, '#spread', 'spread');
      exchange.isSilent = true;
      await page.locator('[data-symbol="BRK A"]').click();
      await sees(page, '#spread', /^–$/);
      await sees(page, '#candle', /^–$/);
      await page.route('**/v1/products?*', (route) => route.abort());
      await page.locator('#find').fill('lead');
      await sees(page, '#symbols-empty', 'Not known');
      await page.unrouteAll();
      await page.locator('#find').fill('gold');
      await sees(page, '#symbols-empty', 'No matching symbol');
      exchange.isSilent = false;
    },
    { mayWrite: /ERR_FAILED/ },
  ));

test('the data is stale while the server runs but the exchange does not', () =>
  visit(address, async (page) => {
    await sees(page, '#link', 'Live');
    exchange.isStanding = true;
    await sees(page, '#link', 'Stale');
    exchange.isStanding = false;
    await sees(page, '#link', 'Live');
  }));

test('a stalled exchange is named, also on a page that opens meanwhile, until it runs again', () =>
  visit(
    address,
    async (page) => {
      await sees(page, '#link', 'Live');
      exchange.stall();
      await sees(page, '#notice', 'The exchange is not running');
      await sees(page, '#send', 'Exchange is stalled');
      await page.reload();
      await sees(page, '#link', 'Stalled');
      exchange.isStalled = false;
      await sees(page, '#link', 'Live');
    },
    { mayWrite: /WebSocket connection .* 503/ },
  ));

test('free cash and shares, the average price and the reason of a cancel are shown', () =>
  visit(address, async (page) => {
    await sees(page, '#ticket', /Free cash\s*48,000\.00 USD/);
    await page.keyboard.press('s');
    await sees(page, '#ticket', /Free shares\s*650 of 900/);
    /** @type {import('../../../src/services/api/page/messages').Order} */
    const order = {
      orderId: '77',
      time: 0,
      symbol: 'ACME',
      side: 'BUY',
      price: '25.10',
      quantity: '500',
      executedQuantity: '400',
      averagePrice: '25.075',
      cancelReason: null,
      status: 'PARTIALLY_FILLED',
    };
    exchange.send({ channel: 'orders', type: 'change', orders: [order] });
    await sees(page, '#orders tr', /25\.10\s*500\s*400\s*25\.075/);
    Object.assign(order, { status: 'CANCELED', cancelReason: 'SELF_MATCH' });
    exchange.send({ channel: 'orders', type: 'change', orders: [order, order] });
    await sees(page, '#lists', 'Ended 1');
    await page.locator('#lists label', { hasText: 'Ended' }).click();
    await sees(
      page,
      '#orders tr',
      /25\.075[^]*Canceled: it would have traded with another order of yours/,
    );
    assert.equal(await page.locator('#orders button:visible').count(), 0);
  }));

test('a session that ended while the connection was lost signs the trader out', () =>
  visit(
    address,
    async (page) => {
      await sees(page, '#account', 'Account 1001');
      const { account } = exchange;
      exchange.account = null;
      exchange.disconnect();
      await sees(page, '#send', 'Sign in to trade');
      exchange.account = account;
    },
    SESSION_ENDS,
  ));

test('a read-only key is told so before it tries to trade', async (context) => {
  exchange.isReadOnly = true;
  context.after(() => {
    exchange.isReadOnly = false;
  });
  await visit(address, async (page) => {
    await sees(page, '#send', 'Your key is read-only');
    assert.ok(await page.locator('#send').isDisabled());
  });
});

test('a break says how long it still lasts', () =>
  visit(address, async (page) => {
    await sees(page, '#send', 'Buy 100');
    const ends = NOON + 3_600_000;
    exchange.send({
      channel: 'instruments',
      type: 'change',
      rows: [{ symbol: 'ACME', phase: 'HALTED', reason: 'BRK', ends }],
    });
    await sees(page, '#phase', /Scheduled break[^]*(5\d|60) min left/);
  }));

test('a phase that begins is shown and announced; orders stop while the symbol is halted', () =>
  visit(address, async (page) => {
    await sees(page, '#send', 'Buy 100');
    exchange.send({
      channel: 'instruments',
      type: 'change',
      rows: [{ symbol: 'ACME', phase: 'HALTED' }],
    });
    await sees(page, '#phase', 'Halted');
    await sees(page, '#announcer', 'Halted. The exchange takes no orders');
    await sees(page, '#send', 'Halted');
    const indicative = { price: 25.1, paired: 6_100, imbalance: -200 };
    const row = { symbol: 'ACME', phase: /** @type {const} */ ('REOPENING_AUCTION'), indicative };
    exchange.send({ channel: 'instruments', type: 'change', rows: [row] });
    await sees(page, '#spread', '200 more to sell');
    await sees(page, '#ladder .middle', /25\.10\s*6,100 would trade/);
    await sees(page, '#send', 'Buy 100 at 25.10 in the auction');
  }));
