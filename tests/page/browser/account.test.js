// The Account and System views, against the small exchange of `exchange.js`. Each test answers the
// requests that it is about.

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { afterEach, beforeEach, test } from 'node:test';
import { violations } from './axe.js';
import { NOON, TestExchange } from './exchange.js';
import { PHONE } from './finger.js';
import { APPLICANT, fill, press } from './forms.js';
import { sees, useBrowser } from './visitor.js';

/** @import { Page, Route } from 'playwright-core' */
/** @import { Fill } from '../../../src/services/api/page/messages' */

const SECRET = '5f'.repeat(16);
const REFUSALS = { mayWrite: /status of [45]\d\d|ERR_FAILED/ };

const visit = useBrowser();
let exchange = new TestExchange();
let address = '';
beforeEach(async () => {
  exchange = new TestExchange();
  address = await exchange.open();
});
afterEach(() => exchange.close());

/**
 * Opens the Account view once `prepare` has set its answers up.
 *
 * @param {(page: Page) => Promise<unknown>} prepare
 * @param {(page: Page) => Promise<void>} check
 * @param {object} [options]
 */
const atAccount = (prepare, check, options) =>
  visit(
    `${address}icon.svg`,
    async (page) => {
      await page.route('**/v1/account/holdings', (route) => answer(route, { holdings: [] }));
      await prepare(page);
      await page.goto(`${address}#me`);
      await check(page);
    },
    { ...REFUSALS, ...options },
  );

/**
 * @param {Route} route
 * @param {object} json
 */
const answer = (route, json) => route.fulfill({ json });

/**
 * @param {Route} route
 * @param {number} status
 * @param {string} code
 */
const refuse = (route, status, code, message = 'words for a programmer') =>
  route.fulfill({ status, json: { code, message } });

/**
 * @param {Page} page
 * @param {string} field
 * @param {string} text
 */
const seesBeside = (page, field, text) => sees(page, `label:has([name=${field}]) .fault`, text);

/** @param {Page} page */
const storeReceipt = (page) =>
  page.evaluate((receipt) => localStorage.setItem('application', receipt), `7-${SECRET}`);

test('the shares change with the cash, and never have the value of other shares', () => {
  const acme = { symbol: 'ACME', name: 'Acme Corp', currency: 'USD', price: '25.00' };
  const unknownCost = { costQuantity: null, cost: null, profit: null };
  let holdings = [{ ...acme, ...unknownCost, quantity: '900', value: '22500.00' }];
  return atAccount(
    (page) => page.route('**/v1/account/holdings', (route) => answer(route, { holdings })),
    async (page) => {
      await sees(page, '#holdings', /900\s*at 25\.00\s*22,500\.00 USD/);
      const balances = [{ currency: 'USD', amount: '60000.00', free: '60000.00' }];
      const positions = [{ symbol: 'ACME', quantity: '500', free: '500' }];
      const account = { number: 1001, balances, positions };
      exchange.send({ channel: 'account', type: 'change', account });
      await sees(page, '#cash', '60,000.00 USD');
      assert.match(await page.locator('#holdings').innerText(), /Acme Corp\s*500\s*at –\s*–/);

      holdings = [{ ...acme, ...unknownCost, quantity: '500', value: '12500.00' }];
      await page.locator('.views [href="#market"]').click();
      await page.locator('#send').waitFor();
      await page.locator('#me-link').click();
      await sees(page, '#holdings', /500\s*at 25\.00\s*12,500\.00 USD/);
    },
  );
});

test('the shares are shown also if their value cannot be read', () =>
  atAccount(
    (page) => page.route('**/v1/account/holdings', (route) => route.abort()),
    async (page) => {
      await sees(page, '#holdings-note', 'Value and cost are not known. No response');
      await sees(page, '#holdings', /ACME\s*900/);
    },
  ));

test('an application whose answer is lost is found, and one that was lost is sent as the same', () => {
  exchange.account = null;
  /** @type {string[]} */
  const secrets = [];
  return atAccount(
    (page) =>
      page.route('**/v1/application{,/7}', (route) => {
        const request = route.request();
        if (request.method() === 'POST') {
          secrets.push(request.headers()['x-application-secret']);
          return route.abort();
        }
        if (secrets.length < 2) return refuse(route, 404, 'UNKNOWN_APPLICATION');
        return answer(route, { applicationId: '7', status: 'PENDING' });
      }),
    async (page) => {
      await fill(page, '#apply', APPLICANT);
      await press(page, 'Apply');
      await sees(page, '#application', 'Your application has not arrived.');
      await press(page, 'Apply');
      await sees(page, '#application', 'Application 7 waits for a decision.');
      assert.deepEqual(secrets, [secrets[0], secrets[0]]);
      assert.equal(await page.locator('#receipt').inputValue(), `7-${secrets[0]}`);
      assert.ok(await page.locator('#apply').isHidden());
    },
  );
});

test('the state of an application is asked for again after a failure, and its receipt is kept', () => {
  exchange.account = null;
  let isDown = true;
  return atAccount(
    async (page) => {
      await storeReceipt(page);
      await page.route('**/v1/application/7', (route) =>
        isDown ? route.abort() : answer(route, { status: 'APPROVED', account: '1017' }),
      );
    },
    async (page) => {
      await sees(page, '#application', 'The state of your application is not known.');
      isDown = false;
      await sees(page, '#application', /is approved.*account 1017/);
      await press(page, 'Clear this browser');
      await sees(page, '#clear', `7-${SECRET}`);
      await press(page, 'Back');
      assert.equal(await page.evaluate(() => localStorage.getItem('application')), `7-${SECRET}`);
      await press(page, 'Clear this browser');
      await Promise.all([page.waitForEvent('load'), press(page, 'Remove it')]);
      assert.equal(await page.locator('#receipt').inputValue(), '');
    },
  );
});

test('bad input gets a message beside its field', () => {
  exchange.account = null;
  const refusal = 'address.postalCode must consist of letters and digits';
  return atAccount(
    (page) =>
      page.route('**/v1/application', (route) => refuse(route, 400, 'INVALID_ADDRESS', refusal)),
    async (page) => {
      await fill(page, '#sign-in', { key: 'ключ', secret: '   ' });
      await press(page, 'Sign in');
      await seesBeside(page, 'key', 'only Latin letters and digits');
      await seesBeside(page, 'secret', 'Fill this in.');

      await fill(page, '#apply', { ...APPLICANT, name: '   ', city: 'x'.repeat(101) });
      await press(page, 'Apply');
      await seesBeside(page, 'name', 'Fill this in.');
      await seesBeside(page, 'city', 'at most 100 characters');
      assert.deepEqual(await violations(page), []);
      await fill(page, '#apply', { name: '김민수', city: '서울', postalCode: '?' });
      assert.equal(await page.locator('#apply .fault').count(), 0);
      await press(page, 'Apply');
      await seesBeside(page, 'postalCode', 'Use only letters, digits, spaces and hyphens.');

      await fill(page, '#look-up', { receipt: `${'9'.repeat(30)}-${SECRET}` });
      await press(page, 'Show its state');
      await seesBeside(page, 'receipt', 'A receipt is a number');
    },
  );
});

test('what cannot be done here is said before anything is typed', () => {
  exchange.account = null;
  return atAccount(
    async (page) => {
      await page.addInitScript(() =>
        Object.defineProperty(window, 'isSecureContext', { value: false }),
      );
      await page.route('**/v1/status', (route) => answer(route, { applications: false }));
    },
    async (page) => {
      await sees(page, '#no-applications', 'takes no applications');
      await sees(page, '#link-only', 'A key can be entered only on an HTTPS page.');
      assert.equal(await page.locator('#apply:visible, #sign-in:visible').count(), 0);
      exchange.send({ type: 'error', code: 'TLS_REQUIRED', message: 'this needs HTTPS' });
      await sees(page, '.in-clear', 'Others could read this connection');
      assert.equal(await page.locator('#me input:visible').count(), 0);
    },
  );
});

test("a customer without cash reads that, finds nobody's receipt, and is told of a suspension", () => {
  exchange.account = { number: 1017, balances: [], positions: [] };
  return atAccount(storeReceipt, async (page) => {
    await sees(page, '#no-cash', 'No cash yet.');
    assert.equal(await page.evaluate(() => localStorage.getItem('application')), null);
    await page.route('**/v1/account', (route) => refuse(route, 401, 'ACCOUNT_SUSPENDED'));
    exchange.send({ type: 'error', code: 'ACCOUNT_SUSPENDED', message: 'it is suspended' });
    await sees(page, '#standing', /Your account is suspended.*canceled your open orders/);
    assert.equal(await page.locator('#me input:visible').count(), 0);
    await Promise.all([page.waitForEvent('load'), page.unrouteAll()]);
    await sees(page, '#cash-title', 'Account 1017');
  });
});

test('a sign-out is shown and marks the browser until a server has ended the session', () =>
  atAccount(
    async () => {},
    async (page) => {
      const { promise: isAnswered, resolve: fail } = Promise.withResolvers();
      let attempts = 0;
      await page.route('**/v1/session', async (route) => {
        await isAnswered;
        attempts += 1;
        await (attempts === 1 ? route.abort() : refuse(route, 503, 'UNAVAILABLE'));
      });
      await sees(page, '#cash-title', 'Account 1001');
      await press(page, 'Sign out');
      await sees(page, '#leaving', 'Signing out.');
      exchange.account = null;
      await Promise.all([page.waitForEvent('load'), fail(null)]);
      for (let more = 0; more < 2; more += 1) await page.waitForResponse('**/v1/session');
      await sees(page, '#leaving', 'Signing out.');
      assert.equal(await page.evaluate(() => document.cookie), 'rialto-signed-out=1');
      await page.route('**/v1/session', (route) => route.fulfill({ status: 204 }));
      await sees(page, '#leaving', 'Signed out.');
      assert.equal(await page.evaluate(() => document.cookie), '');
    },
  ));

test('a sign-out behind a proxy without a server keeps the page, which goes on with it', () =>
  atAccount(
    async () => {},
    async (page) => {
      await sees(page, '#cash-title', 'Account 1001');
      await page.route('**', (route) => route.fulfill({ status: 502, body: 'Bad Gateway' }));
      await press(page, 'Sign out');
      await sees(page, '#cash-title', 'This browser');
      await sees(page, '#leaving', 'Signing out.');
      exchange.account = null;
      await Promise.all([page.waitForEvent('load'), page.unrouteAll()]);
      await page.waitForFunction(() => document.cookie === '');
    },
    { mayWrite: /status of (401|502)/ },
  ));

test('the failure of a sign-in link is told once', () =>
  visit(`${address}?link=ACCOUNT_SUSPENDED#me`, async (page) => {
    await sees(page, '#link-problem', 'was suspended when you opened it');
    await page.reload();
    await sees(page, '#cash-title', 'Account 1001');
    assert.equal(await page.locator('#link-problem').textContent(), '');
  }));

test('on a phone, the refusal of an application is on the screen', () => {
  exchange.account = null;
  const receipt = { applicationId: '7', secret: SECRET };
  return atAccount(
    async (page) => {
      await page.route('**/v1/application', (route) => answer(route, receipt));
      await page.route('**/v1/application/7', (route) => answer(route, { status: 'REFUSED' }));
    },
    async (page) => {
      await fill(page, '#apply', APPLICANT);
      await page.getByRole('button', { name: 'Apply' }).tap();
      await sees(page, '#application', 'Application 7 was refused.');
      const isInSight = await page.locator('#application').evaluate((line) => {
        const { x, y, height } = line.getBoundingClientRect();
        return document.elementFromPoint(x + 20, y + height / 2) === line;
      });
      assert.ok(isInSight);
    },
    PHONE,
  );
});

test('History lists the trading day with times, and shows a bust on a further page', () => {
  /** @type {Fill} */
  const trade = {
    orderId: '1',
    time: NOON,
    symbol: 'ACME',
    side: 'BUY',
    price: '24.80',
    quantity: '10',
    fee: '0.01',
  };
  const afterMidnight = { ...trade, orderId: '2', time: NOON + 13 * 3_600_000, busted: false };
  return atAccount(
    async (page) => {
      await page.route('**/v1/status', (route) => answer(route, { date: '2026-01-14' }));
      await page.route(/\/v1\/execution\?date=2026-01-14&/, (route) =>
        route.request().url().includes('cursor=9')
          ? answer(route, { executions: [afterMidnight] })
          : answer(route, { executions: Array(200).fill(trade), nextCursor: '9' }),
      );
    },
    async (page) => {
      await sees(page, '#past-note', 'None on this trading day.');
      await fill(page, '#history', { kind: 'execution' });
      await press(page, 'More');
      await sees(page, '#past td', '15 Jan 01:00:00');
      afterMidnight.busted = true;
      exchange.send({ channel: 'fills', type: 'snapshot', fills: [], amended: [afterMidnight] });
      await sees(page, '#past tr:nth-child(201)', 'Busted');
      const list = page.locator('#me .scroll');
      assert.ok(await list.evaluate((it) => it.scrollWidth <= it.clientWidth));

      await fill(page, '#history', { date: '0001-01-01' });
      await seesBeside(page, 'date', 'Choose a date from 1970');
    },
    PHONE,
  );
});

test('the statement of an open day says up to when it runs, and an incomplete one is refused', () => {
  const row = { asset: 'USD', amount: '0.00', balance: '7.00', executionId: null };
  const movements = [
    { ...row, kind: 'opening', time: NOON },
    { ...row, kind: 'closing', time: 0 },
  ];
  const statement = {
    account: '1001',
    date: '2026-01-14',
    upTo: NOON + 61_000,
    isFinal: false,
    movements,
  };
  let isBehind = true;
  return atAccount(
    (page) =>
      page.route(/statement\?/, (route) =>
        isBehind ? refuse(route, 503, 'UNAVAILABLE') : answer(route, statement),
      ),
    async (page) => {
      await sees(page, '#past-note', 'None on this trading day.');
      const download = () => press(page, 'Download the statement');
      await download();
      await sees(page, '#history .problem', 'cannot give you a complete statement now');
      isBehind = false;
      const [file] = await Promise.all([page.waitForEvent('download'), download()]);
      assert.equal(
        file.suggestedFilename(),
        'statement-1001-2026-01-14-until-2026-01-14-120101.csv',
      );
      const text = await readFile(await file.path(), 'utf8');
      assert.ok(text.endsWith('"USD",2026-01-14 12:01:01,balance so far,0.00,7.00,,\r\n'), text);
      await sees(page, '#statement-note', 'still open. The statement runs up to 14 Jan, 12:01:01.');
      assert.deepEqual(await violations(page), []);
    },
  );
});

test('System names a lost quorum, and withdraws its figures when the exchange stalls', () =>
  visit(
    `${address}#system`,
    async (page) => {
      await sees(page, '#cluster-note', 'single node');
      await sees(page, '#host-note', 'none published');
      const node = { term: 2, behind: 0 };
      exchange.cluster = () => ({
        quorum: 2,
        nodes: [
          { ...node, committed: exchange.committed, host: 1, role: 'leader' },
          { ...node, committed: exchange.committed, host: 3, role: 'follower' },
        ],
        members: [1, 2, 3].map((host) => ({ host, votes: true, answers: host === 3 })),
      });
      await sees(page, '#cluster-note', 'No quorum: 1 of 3 nodes reachable');
      await sees(page, '#cluster li', /Host 1\s*unreachable/);
      exchange.stall();
      await sees(page, '#system .unknown', /not known[^]*no quorum/);
      assert.equal(await page.locator('#system section:visible').count(), 1);
      await sees(page, '#pulse [data-cell=orders]', '–');
      assert.deepEqual(await violations(page), []);
    },
    { mayWrite: /\b503\b/ },
  ));
