// Refusals, buttons and rows can be seen at every size, and axe finds no fault in any view. With
// RIALTO_SHOTS, pictures go to that directory.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { violations } from './axe.js';
import { PHONE, push } from './finger.js';
import { refusal } from './orders.js';
import { fill, showList, useScenarios } from './scenario.js';
import { sees } from './visitor.js';

/** @import { Locator, Page } from 'playwright-core' */
/** @import { TestExchange } from './exchange.js' */

const SIZES = [
  { width: 375, height: 553 },
  { width: 820, height: 1180 },
  { width: 1024, height: 600 },
  { width: 1280, height: 600 },
  { width: 1366, height: 650 },
  { width: 1440, height: 900 },
];
/** The least height and width of a button for a finger. */
const FINGER = 44;

const play = useScenarios();

/**
 * Fails unless all of an element is on the screen, neither cut off nor covered.
 *
 * @param {Locator} locator
 */
async function assertInSight(locator) {
  const isInSight = await locator.evaluate((element) => {
    const { left, right, top, bottom } = element.getBoundingClientRect();
    const corners = [left + 3, right - 3].flatMap((x) => [top + 3, bottom - 3].map((y) => [x, y]));
    return corners.every(([x, y]) => element.contains(document.elementFromPoint(x, y)));
  });
  assert.ok(isInSight, `${locator} should be in sight`);
}

/**
 * @param {Page} page
 * @param {string} name
 */
async function inspect(page, name) {
  const { width, height } = page.viewportSize() ?? {};
  if (process.env.RIALTO_SHOTS) {
    await page.screenshot({ path: `${process.env.RIALTO_SHOTS}/${width}x${height}-${name}.png` });
  }
  const tooWide = await page
    .locator('section, .scroll, .bar')
    .evaluateAll((all) =>
      all.filter((it) => it.scrollWidth > it.clientWidth).map((it) => it.className),
    );
  assert.deepEqual(tooWide, [], name);
  assert.equal(await page.evaluate(() => scrollY), 0, 'only the panels scroll');
}

/**
 * Gives the account a wide row of each kind, and three lasting notices.
 *
 * @param {TestExchange} exchange
 */
function trade(exchange) {
  exchange.fill(exchange.enter({ quantity: '100', price: '24.40' }).orderId, 100);
  const stop = { stopPrice: '1024.50', protectionPrice: '922.05', timeInForce: 'GTC' };
  exchange.enter({ symbol: 'BRK A', side: 'SELL', quantity: '120000', ...stop });
  for (const price of ['24.10', '24.20', '24.30']) {
    const { orderId } = exchange.enter({ quantity: '1500', price });
    exchange.fill(orderId, 400);
    exchange.fill(orderId, 100);
    exchange.bust();
  }
}

for (const viewport of SIZES) {
  const isPhone = viewport.width < 768;
  const options = { viewport, hasTouch: isPhone, isMobile: isPhone };
  const size = `${viewport.width} x ${viewport.height}`;
  /** @type {(page: Page, view: 'market' | 'me' | 'system') => Promise<void>} */
  const open = (page, view) =>
    page
      .locator(
        isPhone ? `[data-to=${view.replace('market', 'trade')}]` : `.views [href="#${view}"]`,
      )
      .click();

  test(`at ${size}, a refusal and every order's buttons are in sight beside notices`, () =>
    play(async (page, exchange) => {
      await open(page, 'market');
      trade(exchange);
      await sees(page, '#news', /(Busted.*){3}/s);
      await fill(page, '#ticket', { type: 'STOP_LIMIT', price: '25.50', stopPrice: '25.50' });
      for (const code of ['STOP_PRICE_PASSED', 'INSUFFICIENT_FUNDS']) {
        exchange.refusal = refusal(422, code);
        await fill(page, '#ticket', { quantity: code === 'STOP_PRICE_PASSED' ? '100' : '200' });
        await push(page.locator('#send'));
        await sees(page, '#problem', 'Not entered.');
        await inspect(page, code.toLowerCase());
        await assertInSight(page.locator('#problem'));
        if (!isPhone) await assertInSight(page.locator('#send'));
      }
      for (const button of await page
        .locator('#orders button:visible, #cancel-all, #close-news')
        .all()) {
        await button.evaluate((it) => it.scrollIntoView({ block: 'center' }));
        await assertInSight(button);
        const { width = 0, height = 0 } = (await button.boundingBox()) ?? {};
        if (isPhone) assert.ok(Math.min(width, height) >= FINGER, `${width} x ${height}`);
      }
      await inspect(page, 'orders');

      await page.getByRole('button', { name: 'Change sell' }).press('Enter');
      await fill(page, '#change', { quantity: '15' });
      await page.keyboard.press('Enter');
      await sees(page, '#change-problem', 'multiple of 10');
      await inspect(page, 'change');
      await assertInSight(page.locator('#change-problem'));
      await page.keyboard.press('Escape');
      await showList(page, 'Ended', 1);
      await sees(page, '#orders [data-cell=average]', '24.40');
      await inspect(page, 'ended');
    }, options));

  test(`at ${size}, the three views fit, and History has its times`, () =>
    play(async (page, exchange) => {
      trade(exchange);
      await sees(page, '#news', 'Busted');
      for (const view of /** @type {const} */ (['market', 'system', 'me'])) {
        await open(page, view);
        if (view === 'me') {
          await sees(page, '#past [data-cell=time]', '12:00:00');
          await page.locator('#past tr').first().scrollIntoViewIfNeeded();
        }
        await inspect(page, view);
        // Axe is slow, so it checks one size of each of the two designs.
        if (isPhone || viewport.width === 1366) assert.deepEqual(await violations(page), [], view);
      }
    }, options));
}

test("at 1280 x 800 the candle's readout is whole", () =>
  play(
    async (page) => {
      await sees(page, '#candle', /V 100$/);
      const isWhole = await page
        .locator('#candle')
        .evaluate((it) => it.scrollWidth <= it.clientWidth);
      assert.ok(isWhole);
      await inspect(page, 'readout');
    },
    { viewport: { width: 1280, height: 800 } },
  ));

test('on a small phone the price axis has more than the last price', () =>
  play(async (page) => {
    await page.addInitScript(() => {
      const { fillText } = CanvasRenderingContext2D.prototype;
      CanvasRenderingContext2D.prototype.fillText = function (text, x, y) {
        if (/^2\d\.\d\d$/.test(text) && text !== '25.00') document.body.dataset.price = text;
        fillText.call(this, text, x, y);
      };
    });
    await page.reload();
    await page.locator('body[data-price]').waitFor();
    await inspect(page, 'axis');
  }, PHONE));
