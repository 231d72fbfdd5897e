// The Account and System views against a real venue:   node live/access.js SCENARIO ADDRESS
// `src/services/api/tests/api/page_access.rs` plays the exchange: each line of output asks it for
// an act, and it answers on standard input.

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { createInterface } from 'node:readline';

import { violations } from '../browser/axe.js';
import { openBrowser } from '../browser/chromium.js';
import { APPLICANT, fill, press } from '../browser/forms.js';
import { sees } from '../browser/visitor.js';
import { startProxy } from './proxy.js';

const [, , scenario, address] = process.argv;
const answers = createInterface(process.stdin)[Symbol.asyncIterator]();
const browser = await openBrowser();
// No authority has signed the certificate of the tests.
const page = await browser.newPage({ ignoreHTTPSErrors: true });
page.setDefaultTimeout(60_000);
page.on('pageerror', (error) => assert.fail(error));

/** @param {string} act */
async function exchange(act) {
  process.stdout.write(`${act}\n`);
  return String((await answers.next()).value);
}

/** @param {'market' | 'me' | 'system'} view */
const open = (view) => page.locator(`.views [href="#${view}"]`).click();

/**
 * Signs in to account 1001 with a new key.
 *
 * @param {string} site
 */
async function signIn(site) {
  const [key, secret] = (await exchange('key')).split(' ');
  await page.goto(`${site}/#me`);
  await fill(page, '#sign-in', { key, secret });
  await press(page, 'Sign in');
  await page.waitForURL(`${site}/`);
  await sees(page, '#account', 'Account 1001');
  const cookies = await page.context().cookies();
  assert.deepEqual(
    cookies.map(({ secure }) => secure),
    [site.startsWith('https')],
  );
}

/**
 * Sends an order for ACME at 25.00 with the browser's session, once the server trades.
 *
 * @param {string} side
 * @param {string} quantity
 */
async function order(side, quantity) {
  const body = { symbol: 'ACME', side, quantity, price: '25.00' };
  const status = await page.evaluate(async (terms) => {
    const headers = { 'content-type': 'application/json' };
    for (;;) {
      const answer = await fetch('/v1/order', { method: 'POST', headers, body: terms });
      if (answer.status !== 503) return answer.status;
      await new Promise((resolve) => {
        setTimeout(resolve, 100);
      });
    }
  }, JSON.stringify(body));
  assert.equal(status, 201);
}

async function beginSignOut() {
  await open('me');
  await Promise.all([page.waitForEvent('load'), press(page, 'Sign out')]);
}

async function signOut() {
  await beginSignOut();
  await page.waitForFunction(() => document.cookie === '');
  assert.deepEqual(await page.context().cookies(), []);
}

async function overHttps() {
  const site = `https://${address}`;
  // The server may still be starting.
  while (!(await page.request.get(site).catch(() => null))) await page.waitForTimeout(100);
  await page.goto(`${site}/#me`);
  await fill(page, '#apply', { ...APPLICANT, birthDate: '2999-01-01' });
  await press(page, 'Apply');
  await sees(page, '#apply .fault', 'Enter a date from 1900 to today.');
  await fill(page, '#apply', APPLICANT);
  await page.route('**/v1/application', loseAnswer, { times: 1 });
  await press(page, 'Apply');
  await sees(page, '#application', 'Application 1 waits for a decision.');
  await exchange('admit 1 --account 1017 --firm ALFA');
  await sees(page, '#application', /is approved.*account 1017/);

  await signIn(site);
  await order('SELL', '7');
  await order('BUY', '7');
  await exchange('next day');
  await order('SELL', '3');
  await order('BUY', '5');
  await page.reload();
  await sees(page, '#lists', 'Fills 4');
  await open('me');
  await sees(page, '#past tr:nth-child(4)', /Buy\s*25\.00/);
  await fill(page, '#history', { kind: 'execution' });
  await sees(page, '#past-filled', 'Fee');
  await sees(page, '#past', /(25\.00\s*7\D[^]*){2}(25\.00\s*3\D[^]*){2}/);
  const download = () => press(page, 'Download the statement');
  const [file] = await Promise.all([page.waitForEvent('download'), download()]);
  const statement = await readFile(await file.path(), 'utf8');
  assert.match(statement, /trade,175\.00,.*"ACME"[^]*trade,75\.00,[^]*,balance so far,/);
  assert.doesNotMatch(statement, /,closing,/);

  await exchange('suspend 1001');
  await sees(page, '#standing', /Your account is suspended.*canceled your open orders/);
  await page.reload();
  await sees(page, '#me .suspended', 'once the exchange lifts the suspension');
  await signOut();
}

/** @param {import('playwright-core').Route} route */
async function loseAnswer(route) {
  await route.fetch();
  await route.abort();
}

async function throughProxy() {
  await signIn(await startProxy(address));
  await order('BUY', '1');
  await sees(page, '#lists', 'Open orders 1');
  await open('system');
  await sees(page, '#port-name', 'order entry, DPDK, one queue');
  await sees(page, '#rates', 'frames/s received');
  await sees(page, '#drops', /Ring full\s*0/);
  await sees(page, '#cluster', /Host 1\s*leader/);
  assert.deepEqual(await violations(page), []);
  await signOut();
  await page.getByRole('link', { name: 'API reference' }).click();
  await sees(page, '#authentication', 'X-SIGNATURE');
  await sees(page, '#stream', 'subscribe');
  await sees(page, '#post-v1-order', 'Needs a signature or a session cookie.');
}

async function withoutQuorum() {
  await signIn(`http://${address}`);
  await open('system');
  await sees(page, '#cluster-note', '3 of 3 nodes reachable');
  await exchange('kill the others');
  await sees(page, '#link', 'Stalled');
  await sees(page, '#system .unknown', /not known[^]*no quorum/);
  assert.ok(await page.locator('#cluster').isHidden());
  await beginSignOut();
  await sees(page, '#leaving', 'Signing out.');
  assert.notEqual(await page.evaluate(async () => (await fetch('/v1/account')).status), 200);
}

async function withStoppedNode() {
  const site = `http://${address}`;
  await signIn(site);
  const [{ name, value }] = await page.context().cookies();
  const ask = () => fetch(`${site}/v1/account`, { headers: { cookie: `${name}=${value}` } });
  assert.equal((await ask()).status, 200);
  await exchange('stop');
  await beginSignOut();
  await sees(page, '#leaving', 'Signing out.');
  await exchange('go on');
  await sees(page, '#leaving', 'Signed out.');
  assert.equal((await ask()).status, 401);
}

/** @type {Record<string, () => Promise<void>>} */
const SCENARIOS = {
  https: overHttps,
  proxy: throughProxy,
  quorum: withoutQuorum,
  stopped: withStoppedNode,
};
await SCENARIOS[scenario]();
await browser.close();
process.stdin.destroy();
