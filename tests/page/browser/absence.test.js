// Leaving the page and coming back, against the small exchange of `exchange.js`.

import assert from 'node:assert/strict';
import { after, before, beforeEach, test } from 'node:test';
import { TestExchange } from './exchange.js';
import { push } from './finger.js';
import { SESSION_ENDS, sees, useBrowser } from './visitor.js';

const visit = useBrowser();
let exchange = new TestExchange();
let address = '';
before(async () => {
  address = await exchange.open();
});
after(() => exchange.close());
beforeEach(async () => {
  await exchange.close();
  exchange = new TestExchange();
  address = await exchange.open();
});

test('signing out in one tab signs out the others', () =>
  visit(
    address,
    async (page) => {
      const other = await page.context().newPage();
      await other.route('**/v1/session', (route) => {
        exchange.account = null;
        return route.fulfill({ status: 204 });
      });
      await other.route('**/v1/{account/holdings,orders}*', (route) => route.abort());
      await sees(page, '#account', 'Account 1001');
      await other.goto(`${address}#me`);
      await other.getByRole('button', { name: 'Sign out' }).click();
      await page.bringToFront();
      await sees(page, '#send', 'Sign in to trade');
    },
    SESSION_ENDS,
  ));

test('an absence is told until it is read, also while the history is away', () =>
  visit(
    address,
    async (page) => {
      await sees(page, '#send', 'Buy 100 at 25.05');
      await push(page.locator('#send'));
      await sees(page, '#news', 'ACME Acme Corp: Buy 100 at 25.05. Accepted.');
      const [order] = exchange.orders.values();
      exchange.orders.clear();
      exchange.ended = [
        { ...order, status: 'CANCELED', cancelReason: 'USER' },
        { ...order, orderId: '9', symbol: 'ZINC', status: 'CANCELED', cancelReason: 'SUPERVISION' },
      ];
      const json = { code: 'UNAVAILABLE', message: 'the history database is unavailable' };
      await page.route(/startTime/, (route) => route.fulfill({ status: 503, json }));
      for (let visits = 0; visits < 2; visits += 1) {
        await page.reload();
        await sees(page, '#news', /^ZINC Zinc and Tin: Buy 100 at 25.05. Canceled: supervision.$/);
      }
      await page.getByText('Got it').click();
      await page.reload();
      await page.getByText('Ended 2').click();
      assert.equal(await page.locator('#news').textContent(), '');
      await sees(page, '#orders', 'ZINC Zinc and Tin');
      await sees(
        page,
        '#orders-empty',
        'Some may be missing. The history database is unavailable.',
      );
      await page.unrouteAll();
      await page.locator('#orders-empty').waitFor({ state: 'hidden' });
    },
    { mayWrite: /\b503\b/ },
  ));

test('"Got it" closes only the notices that were shown', () =>
  visit(address, async (page) => {
    await sees(page, '#send', 'Buy 100 at 25.05');
    await push(page.locator('#send'));
    await sees(page, '#news', 'Accepted.');
    const [order] = exchange.orders.values();
    exchange.orders.clear();
    exchange.ended = ['11', '12', '13', '14'].map((id) => ({
      ...order,
      status: 'CANCELED',
      cancelReason: 'SUPERVISION',
      orderId: id,
      quantity: id,
    }));
    await page.reload();
    await sees(page, '#news', /Buy 14 .*Buy 13 .*Buy 12 .*news: 1\. They come next\.$/s);
    await page.getByText('Got it').click();
    await sees(page, '#news', /^ACME Acme Corp: Buy 11 at 25.05. Canceled: supervision.$/);
  }));

test('somebody without an account clears the browser, also if the first request fails', async () => {
  exchange.account = null;
  await visit(
    `${address}#me`,
    async (page) => {
      await page.locator('#palette').selectOption('red');
      await page.locator('#apply [name=name]').fill('Test Applicant');
      const clear = page.getByRole('button', { name: 'Clear this browser' });
      await page.route('**/v1/session', (route) => route.abort(), { times: 1 });
      await Promise.all([page.waitForEvent('load'), clear.press('Enter')]);
      await page.waitForFunction(() => document.cookie === '');
      assert.deepEqual(await page.context().storageState(), { cookies: [], origins: [] });
      assert.equal(await page.locator('#apply [name=name]').inputValue(), '');
    },
    { mayWrite: /\b401\b|ERR_FAILED/ },
  );
});

test('a venue that keeps few days still lists their orders, and says that older ones are gone', () =>
  visit(
    address,
    async (page) => {
      await sees(page, '#send', 'Buy 100 at 25.05');
      await push(page.locator('#send'));
      await sees(page, '#lists', 'Open orders 1');
      const [order] = exchange.orders.values();
      exchange.orders.clear();
      await page.goto('about:blank');
      let refusals = 3;
      await page.route(/startTime/, (route) => {
        refusals -= 1;
        const json = { code: 'HISTORY_REMOVED', message: 'the history of 2026-01-02 was removed' };
        if (refusals >= 0) return route.fulfill({ status: 404, json });
        const orders = [{ ...order, status: 'CANCELED', cancelReason: 'USER' }];
        return route.fulfill({ json: { orders, next: null } });
      });
      await page.goto(address);
      await page.getByText('Ended 1').click();
      await sees(page, '#orders-empty', 'The history of 2026-01-02 was removed');
    },
    { mayWrite: /\b404\b/ },
  ));
