// A customer's scenario on a Korean venue of three hosts:   node live/customer.js URL WIDTH
// `src/services/api/tests/api/page.rs` plays the exchange: each line that begins with `?` asks it
// for an act, and it answers on standard input. With RIALTO_SHOTS, pictures go to that directory.

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { createInterface } from 'node:readline';

import { violations } from '../browser/axe.js';
import { openBrowser } from '../browser/chromium.js';
import { push } from '../browser/finger.js';
import { sees } from '../browser/visitor.js';

const [address, width] = [process.argv[2], Number(process.argv[3])];
const isPhone = width < 768;
const answers = createInterface(process.stdin)[Symbol.asyncIterator]();
const browser = await openBrowser();
const page = await browser.newPage({
  viewport: { width, height: isPhone ? 740 : 900 },
  hasTouch: isPhone,
  isMobile: isPhone,
  timezoneId: 'America/Los_Angeles',
});
page.setDefaultTimeout(60_000);
page.on('pageerror', (error) => assert.fail(error));

/** @param {string} act */
async function exchange(act) {
  process.stdout.write(`?${act}\n`);
  return String((await answers.next()).value);
}

/** @param {'trade' | 'me' | 'system' | 'chart' | 'book'} pane */
const open = (pane) =>
  page
    .locator(
      isPhone
        ? `[data-to=${pane}]`
        : `.views [href="#${['me', 'system'].includes(pane) ? pane : 'market'}"]`,
    )
    .click();
/** @param {string} name */
const press = (name) => page.getByRole('button', { name, exact: true }).click();

/**
 * @param {string} form
 * @param {Record<string, string>} values
 */
async function fill(form, values) {
  for (const [name, value] of Object.entries(values)) {
    const field = page.locator(`${form} [name=${name}]`);
    await ((await field.evaluate((it) => it.tagName)) === 'SELECT'
      ? field.selectOption(value)
      : field.fill(value));
  }
}

/** @param {Record<string, string>} values */
async function order(values) {
  await fill('#ticket', values);
  await push(page.locator('#send'));
}

/**
 * Nothing is too wide, no notice covers a phone's pane, and axe finds nothing.
 *
 * @param {string} name
 */
async function inspect(name) {
  if (process.env.RIALTO_SHOTS) {
    await page.screenshot({ path: `${process.env.RIALTO_SHOTS}/${width}-${name}.png` });
  }
  if (isPhone) {
    const overlap = await page.evaluate(() => {
      const [pane, news] = ['main:not([hidden])', '.news:has(p)'].map((it) =>
        document.querySelector(it)?.getBoundingClientRect(),
      );
      return pane && news ? pane.bottom - news.top : 0;
    });
    assert.ok(overlap < 1, name);
  }
  const wide = await page
    .locator('section, .scroll, .bar')
    .evaluateAll((all) =>
      all.filter((it) => it.scrollWidth > it.clientWidth).map((it) => it.className),
    );
  assert.deepEqual([...wide, ...(await violations(page))], [], name);
}

/** Signs out, which must leave nothing in the browser. */
async function leave() {
  await open('me');
  await Promise.all([page.waitForEvent('load'), press('Sign out')]);
  await page.locator('#sign-in').waitFor();
  assert.deepEqual(await page.context().storageState(), { cookies: [], origins: [] });
  assert.equal(await page.locator('#receipt').inputValue(), '');
}

await page.goto(address);
await open('me');
await fill('#apply', {
  name: 'Test Applicant',
  birthDate: '1985-12-10',
  nationality: 'KR',
  email: 'a@example.com',
  street: '1 Test Road',
  city: 'Seoul',
  country: 'KR',
  exposed: 'no',
});
await inspect('apply');
await press('Apply');
await sees(page, '#application', 'waits for a decision');
const [link, key, secret] = (await exchange('admit')).split(' ');
await page.reload();
await sees(page, '#application', /is approved.*account 1017/);

if (isPhone) {
  await page.goto(address + link);
} else {
  await fill('#sign-in', { key, secret });
  await press('Sign in');
}
await page.waitForURL(`${address}/`);
await open('trade');
await sees(page, '#ticket', /Free cash\s*500,000,000 KRW/);
assert.ok(!JSON.stringify(await page.context().storageState()).includes(secret));
await order({ type: 'MARKET', quantity: '30' });
await sees(page, '#news', '005930 Test Electronics: Bought 30 at 201,000 on average.');
await sees(page, '#lists', 'Fills 3');
await inspect('pieces');
await order({ type: 'STOP', stopPrice: '205,000', quantity: '5' });
await sees(page, '#orders', /225,500\s*stop 205,000/);
await sees(page, '#send', 'stop 205,000, limit 225,500');
await inspect('stop');
await order({ type: 'LIMIT', timeInForce: 'GTC', price: '199,500', quantity: '100' });
await sees(page, '#lists', 'Open orders 2');
await open('book');
await sees(page, '#ladder', '199,500');
await open('trade');
await inspect('trade');
await page.getByRole('button', { name: 'Change buy 100' }).press('Enter');
await fill('#change', { price: '200000' });
await inspect('change');
await push(page.getByRole('button', { name: 'Change the order', exact: true }));
await sees(page, '#orders', /200,000\s*GTC\s*100/);
await open('chart');
await page.getByText('1d', { exact: true }).click();
// A phone hides the readout.
await page
  .locator('#candle', { hasText: /^\d+ [A-Z][a-z]+ .* V 30$/ })
  .waitFor({ state: 'attached' });
await inspect('chart');

await open('system');
await sees(page, '#cluster-note', '3 of 3');
await exchange('failover');
await sees(page, '#cluster-note', '2 of 3');
await open('trade');
await sees(page, '#lists', 'Open orders 2');
await exchange('day-end');
await sees(page, '#send', 'Closed');
await sees(page, '#lists', 'Open orders 1');
await exchange('day-start');
await sees(page, '#send', 'Buy 100 at 199,500');
await sees(page, '#lists', /Open orders\s+1\s+Fills\s+3/);
await sees(page, '#news', /Buy 5, stop 205,000\. Expired/);
assert.doesNotMatch(await page.locator('#news').innerText(), /Buy 100.*(Expired|Canceled)/);
await press('Got it');

await open('me');
await page.locator('#palette').selectOption('red');
await sees(page, '#holdings', /30\s*at 201,500\s*6,045,000 KRW\s*cost 6,030,603 KRW\s*\+14,397/);
await fill('#history', { date: await exchange('date'), kind: 'execution' });
await sees(page, '#past', /005930 Test Electronics\s*Buy\s*201,000\s*10\s*201/);
const [file] = await Promise.all([page.waitForEvent('download'), press('Download the statement')]);
assert.match(await readFile(await file.path(), 'utf8'), /\(Seoul\)[^]*"KRW",.*,trade,-2010000,/);
await inspect('account');

await open('trade');
await push(page.getByRole('button', { name: 'Cancel all', exact: true }));
await push(page.getByRole('button', { name: 'Cancel them', exact: true }));
await sees(page, '#lists', 'Open orders 0');

// A stop-loss order, which a dividend cancels while the customer is signed out.
await exchange('dividend');
await page.reload();
await open('trade');
await sees(page, '#announcements', 'Dividend of 500 KRW a share');
await page.locator('#ticket .sell').click();
await fill('#ticket', { type: 'STOP_LIMIT', timeInForce: 'GTC', quantity: '30' });
assert.equal(await page.locator('#ticket [name=price]').inputValue(), '');
await order({ stopPrice: '196000', price: '195000' });
await sees(page, '#news', /^[^.]*Sell 30 at 195,000, stop 196,000\. Accepted\.$/);
await inspect('stop-limit');
await open('me');
await sees(page, '#my-announcements', '005930 Test Electronics: Dividend of 500 KRW');
await inspect('announced');
await leave();
await inspect('left');
await exchange('day-end');
await exchange('day-start');

// A second person at the same browser finds nothing of the first.
await page.goto(address + (await exchange('neighbour')));
await page.waitForURL(`${address}/`);
await open('trade');
await sees(page, '#account', 'Account 1001');
await sees(page, '#news', 'Sold 10 of 30 at 201,500. The rest is expired');
assert.doesNotMatch(String(await page.locator('body').textContent()), /Account 1017|196,000/);
await inspect('second');
await press('Got it');
await leave();

await fill('#sign-in', { key, secret });
await press('Sign in');
await page.waitForURL(`${address}/`);
await open('trade');
// The changed order has one row.
await sees(page, '#lists', 'Ended 4');
await sees(page, '#news', /Test Electronics.*: Dividend: you received 15,000 KRW\./);
await sees(page, '#news p:first-child', /stop 196,000\. Canceled: corporate action\./);
await sees(page, '#ticket', /Free cash\s*493,984,397 KRW/);
assert.doesNotMatch(await page.locator('#news').innerText(), /Bought/);
await inspect('morning');
await press('Got it');
await page.locator('#lists label', { hasText: 'Ended' }).click();
await sees(page, '#orders tr', /Test Electronics\s*Sell\s*195,000.*corporate action/s);
await page.locator('#orders tr').first().scrollIntoViewIfNeeded();
await inspect('ended');
await leave();
await open('trade');
await sees(page, '#lists', 'Open orders –');
await browser.close();
process.stdin.destroy();
