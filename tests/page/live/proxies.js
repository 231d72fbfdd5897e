// A customer behind real proxies:   node live/proxies.js NAME "ADDRESS..."
// `src/services/api/tests/api/access/proxies.rs` starts them, and plays the exchange: each line
// of output asks it for an act, and it answers on standard input. The last address is HAProxy's.

import assert from 'node:assert/strict';
import { createInterface } from 'node:readline';

import { openBrowser } from '../browser/chromium.js';
import { PHONE, push } from '../browser/finger.js';
import { fill, press } from '../browser/forms.js';
import { sees } from '../browser/visitor.js';

const name = process.argv[2];
const proxies = process.argv[3].split(' ').map((address) => new URL(`https://${address}`));
const answers = createInterface(process.stdin)[Symbol.asyncIterator]();
const browser = await openBrowser([
  `--host-resolver-rules=MAP ${name} ${proxies[0].hostname}`,
  '--no-proxy-server',
]);
// No authority has signed the certificate of the tests.
const page = await browser.newPage({ ...PHONE, ignoreHTTPSErrors: true });
page.setDefaultTimeout(120_000);
page.on('pageerror', (error) => assert.fail(error));

/** @param {string} act */
async function exchange(act) {
  process.stdout.write(`${act}\n`);
  return String((await answers.next()).value);
}

/** @param {string} site */
async function signIn(site) {
  await page.context().clearCookies();
  await page.goto(`${site}/#me`);
  await fill(page, '#sign-in', { key, secret });
  await press(page, 'Sign in');
  await page.waitForURL(`${site}/`);
  await page.locator('[data-to=trade]').tap();
  await sees(page, '#account', 'Account 1001');
  const cookies = await page.context().cookies();
  assert.deepEqual(
    cookies.map(({ secure }) => secure),
    [true],
  );
}

/** @param {import('playwright-core').Locator} control */
const tap = (control) => push(control, () => control.tap());

/** @param {number} open the orders that are open afterwards, which only the stream tells */
async function buy(open) {
  await fill(page, '#ticket', { quantity: String(10 * open), price: '24.50' });
  await tap(page.locator('#send'));
  await sees(page, '#lists', `Open orders ${open}`);
}

const [key, secret] = (await exchange('key')).split(' ');
for (const [at, { port }] of proxies.entries()) {
  await signIn(`https://${name}:${port}`);
  await buy(at + 1);
}

// The cancel is under way while the leader changes.
await page.route('**/v1/order/*', (route) => route.abort());
await tap(page.getByRole('button', { name: 'Cancel buy 30' }));
await sees(page, '#news', 'Still trying to cancel.');
await exchange('failover');
await page.unrouteAll();
await sees(page, '#news', 'Buy 30 at 24.50. Canceled.');
await sees(page, '#lists', 'Open orders 2');
// A new leader takes no orders at first.
const trades = () => page.evaluate(async () => (await (await fetch('/v1/status')).json()).trading);
while (!(await trades().catch(() => false))) await page.waitForTimeout(100);
await buy(3);
await browser.close();
process.stdin.destroy();
