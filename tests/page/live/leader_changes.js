// A customer while the leader changes:   node live/leader_changes.js SITE PROXY KEY SECRET
// `src/services/venue/tests/hosts/leader_changes.py` writes one request a line: `fills COUNT` or
// `buy QUANTITY PRICE`. It gets `done` once the page shows the result. PROXY has the site's name.

import assert from 'node:assert/strict';
import { createInterface } from 'node:readline';

import { openBrowser } from '../browser/chromium.js';
import { push } from '../browser/finger.js';
import { fill, press } from '../browser/forms.js';
import { sees } from '../browser/visitor.js';

const [site, proxy, key, secret] = process.argv.slice(2);
const browser = await openBrowser([
  `--host-resolver-rules=MAP *.example.com ${proxy}`,
  '--no-proxy-server',
]);
// No authority has signed the certificate of the tests.
const page = await browser.newPage({ ignoreHTTPSErrors: true, reducedMotion: 'reduce' });
page.setDefaultTimeout(120_000);
page.on('pageerror', (error) => assert.fail(error));

await page.goto(`${site}/#me`);
await fill(page, '#sign-in', { key, secret });
await press(page, 'Sign in');
await page.waitForURL(`${site}/`);
await sees(page, '#account', 'Account 5002');

let orders = 0;
let fills = 0;
for await (const line of createInterface(process.stdin)) {
  const [request, number, price] = line.split(' ');
  if (request === 'buy') {
    await fill(page, '#ticket', { quantity: number, price });
    await push(page.locator('#send'));
    orders += 1;
  } else {
    fills = Number(number);
  }
  await sees(
    page,
    '#lists',
    new RegExp(`Open orders\\s+${orders - fills}\\s+Fills\\s+${fills}\\b`),
  );
  process.stdout.write('done\n');
}
await browser.close();
