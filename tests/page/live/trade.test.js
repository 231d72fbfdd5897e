// The page against a real exchange. `src/services/api/tests/api/page.rs` starts one and passes, as
// RIALTO_PAGE, the sign-in link of account 1001 of `hwconfig/market-small.toml`. It has offered 60
// shares of ACME at 25.00, and afterwards looks for this test's order in the market data feed.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { violations } from '../browser/axe.js';
import { push } from '../browser/finger.js';
import { sees, useBrowser } from '../browser/visitor.js';

/** @import { Page } from 'playwright-core' */

const visit = useBrowser();
const link = process.env.RIALTO_PAGE ?? '';

test('buy from another broker, leave an order in the book, cancel it', () =>
  visit(
    link,
    async (page) => {
      await sees(page, '#link', 'Live');
      await sees(page, '#account', 'Account 1001');
      await sees(page, '#symbols', 'ACME');
      await page.keyboard.press('/');
      await page.keyboard.type('Acme');
      await page.keyboard.press('Enter');
      await sees(page, '#head', 'Acme Corp');

      await sees(page, '#send', 'Buy 100 at 25.00');
      await page.keyboard.press('b');
      await page.keyboard.type('60');
      await page.keyboard.press('Enter');
      await sees(page, '#lists', 'Fills 1');
      await sees(page, '#tape', /25\.00\s*60/);
      await sees(page, '#head', '25.00');
      await sees(page, '#answer', 'inside the exchange');

      await page.keyboard.press('b');
      await page.keyboard.type('40');
      await page.keyboard.press('Tab');
      await page.keyboard.type('23.00');
      await page.keyboard.press('Enter');
      await sees(page, '#orders tr', /ACME Acme Corp\s*Buy\s*23\.00\s*40\s*0/);
      await sees(page, '#ticket', /Free cash\s*997,5\d\d\.\d\d USD/);
      await sees(page, '#ladder .mine', /23\.00\s*40/);
      assert.deepEqual(await bookOf(page), await bookOverRest(page));

      await push(page.getByRole('button', { name: 'Cancel buy 40 ACME' }));
      await sees(page, '#orders-empty', 'No open orders');
      await sees(page, '#spread', 'no orders');
      assert.deepEqual(await bookOf(page), await bookOverRest(page));
      await page.locator('#lists label', { hasText: 'Ended' }).click();
      await sees(page, '#orders tr', /23\.00\s*40\s*0[^]*Canceled: \w/);
      await sees(page, '#orders tr', /25\.00\s*60\s*60\s*25\.00[^]*Filled/);
      await sees(page, '#orders-empty', 'Some may be missing. This server has no history');
    },
    { mayWrite: /\b404\b.*\/v1\/orders.*startTime/ },
  ));

test('an anonymous user sees the market and cannot trade', () =>
  visit(new URL('/', link).href, async (page) => {
    await sees(page, '#head', 'Acme Corp');
    await sees(page, '#send', 'Sign in to trade');
    assert.deepEqual(await violations(page), []);
  }));

test('the API reference lists every endpoint', () =>
  visit(new URL('/reference.html', link).href, async (page) => {
    await sees(page, 'article#post-v1-order', 'Enters an order');
    await page.getByRole('link', { name: 'NewOrder' }).click();
    await sees(page, 'article#NewOrder', 'clientOrderId');
    await sees(page, 'article small', /Example: \[\["/);
    const paths = await page.evaluate(async () => {
      const answer = await fetch('/openapi.json');
      return Object.keys((await answer.json()).paths);
    });
    for (const path of paths) await sees(page, 'article h3', path);
    assert.deepEqual(await violations(page), []);
  }));

/**
 * The book as the page shows it, with the number of the feed's last message in it.
 *
 * @param {Page} page
 */
async function bookOf(page) {
  const side = (/** @type {string} */ name) =>
    page
      .locator(`#ladder .${name} [data-price]:visible`)
      .evaluateAll((rows) =>
        rows.map((row) =>
          ['price', 'quantity'].map(
            (cell) => row.querySelector(`[data-cell=${cell}]`)?.textContent,
          ),
        ),
      );
  const sequence = await page.locator('#ladder').getAttribute('data-sequence');
  return { sequence, bids: await side('bids'), asks: (await side('asks')).reverse() };
}

/**
 * The same as REST has it.
 *
 * @param {Page} page
 */
function bookOverRest(page) {
  return page.evaluate(async () => {
    const answer = await fetch('/v1/marketdata/orderBook/L2?symbol=ACME');
    const { lastUpdateId, bids, asks } = await answer.json();
    return { sequence: String(lastUpdateId), bids, asks };
  });
}
