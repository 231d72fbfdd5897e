// A trader's orders on a cluster of three hosts with `hwconfig/market-small.toml`:
//   node live/orders.js URL
// `src/services/api/tests/api/page.rs` plays the exchange: each line that begins with `?` asks it
// for an act, and it answers on standard input.

import assert from 'node:assert/strict';
import { createInterface } from 'node:readline';

import { openBrowser } from '../browser/chromium.js';
import { push } from '../browser/finger.js';
import { change, fill, isReady, notices, showList } from '../browser/scenario.js';
import { sees } from '../browser/visitor.js';

const address = process.argv[2];
const answers = createInterface(process.stdin)[Symbol.asyncIterator]();
const browser = await openBrowser();
const page = await browser.newPage({ viewport: { width: 1366, height: 650 } });
page.setDefaultTimeout(120_000);
page.on('pageerror', (error) => assert.fail(error));

/** While true, the open WebSocket loses the changes of orders and fills. */
let losesOrders = false;
await page.routeWebSocket('**/v1/stream', (socket) => {
  socket.connectToServer().onMessage((text) => {
    const { channel, type } = JSON.parse(String(text));
    const isOfOrders = type === 'change' && ['orders', 'fills'].includes(channel);
    if (!(losesOrders && isOfOrders)) socket.send(text);
  });
});

/** @param {string} act */
async function exchange(act) {
  process.stdout.write(`?${act}\n`);
  return String((await answers.next()).value);
}

/**
 * @param {string} path
 * @returns {Promise<any>}
 */
const get = (path) => page.evaluate(async (url) => (await fetch(url)).json(), path);

async function signIn() {
  await page.goto(address + (await exchange('link')));
  await page.waitForURL(`${address}/`);
  await isReady(page);
}

/**
 * @param {'buy' | 'sell'} side
 * @param {Record<string, string>} values
 */
async function order(side, values) {
  await page.locator(`#ticket .${side}`).click();
  await fill(page, '#ticket', values);
  await push(page.locator('#send'));
}

/** @param {string} name */
const cancel = (name) => page.getByRole('button', { name: `Cancel ${name}` }).press('Enter');

/** Busted shares do not reopen with a change, and a fill is told and listed once. */
async function changeAfterBustAndFill() {
  await order('buy', { quantity: '100', price: '24.90' });
  await sees(page, '#news', 'Buy 100 at 24.90. Accepted.');
  await exchange('sell 40 24.90');
  await sees(page, '#news', /^\d\d:\d\d:\d\d ACME Acme Corp: Bought 40 of 100 at 24\.90\./);
  await exchange(`bust ${(await get('/v1/execution')).executions[0].executionId}`);
  await sees(page, '#news', 'Busted by the exchange: 40');
  await page.getByText('Got it').click();
  await change(page, 'buy 100 ACME at 24.90', { price: '24.80' });
  await sees(page, '#news', 'Buy 60 at 24.80. Changed.');
  assert.equal((await get('/v1/orders?open=true')).orders[0].remainingQuantity, '60');

  await exchange('sell 20 24.80');
  await sees(page, '#news', 'Bought 20 of 60');
  for (const price of ['24.70', '24.60']) {
    await change(page, 'buy 60', { price });
    await sees(page, '#news', `Buy 60 at ${price}. Changed. Open: 40.`);
    await sees(page, '#orders tr', price);
    assert.equal((await notices(page)).length, 1);
  }
  await cancel('buy 60 ACME at 24.60');
  await sees(page, '#news', 'The rest is canceled.');
  await page.reload();
  await isReady(page);
  await sees(page, '#lists', 'Ended 1');
  await showList(page, 'Fills', 2);
  await sees(page, '#orders tr', /24\.90\s*40[^]*Busted/);
  await showList(page, 'Open orders', 0);
  assert.deepEqual(await notices(page), []);
}

/** A stop order that is triggered rests at its limit, and can be repriced. */
async function triggerStop() {
  await order('sell', { type: 'STOP', quantity: '30', stopPrice: '24.50' });
  await sees(page, '#orders tr', /22\.05\s*stop 24\.50 waiting/);
  await exchange('buy 10 24.50');
  await exchange('sell 10 24.50');
  await sees(page, '#orders tr', /22\.05\s*stop 24\.50 triggered/);
  await sees(page, '#ladder .mine', /22\.05\s*30/);
  await change(page, 'sell 30', { price: '24.60' });
  await sees(page, '#ladder .mine', /24\.60\s*30/);
  await sees(page, '#orders tr', /24\.60\s*stop 24\.50 triggered/);
  await exchange('buy 30 24.60');
  await sees(page, '#news', 'Sold 30 at 24.60.');
}

/** The leader dies while two orders are in doubt: a buy that it has filled, and a lost sale. */
async function failOverInDoubt() {
  await exchange('sell 200 24.70');
  losesOrders = true;
  await page.route('**/v1/order/client:*', (route) => route.abort());
  await page.route('**/v1/order', async (route) => {
    if (route.request().postDataJSON().side === 'BUY') await route.fetch();
    await route.abort();
  });
  await order('buy', { type: 'LIMIT', quantity: '70', price: '24.70' });
  await sees(page, '#news', 'Buy 70 at 24.70. No answer yet.');
  await page.locator('#send').press('Enter');
  await order('sell', { quantity: '50', price: '25.00' });
  await sees(page, '#news', 'Sell 50 at 25.00. No answer yet.');
  await exchange('failover');
  await page.unrouteAll();
  losesOrders = false;
  await sees(page, '#news', /\d\d:\d\d:\d\d ACME Acme Corp: Bought 70 at 24\.70\./);
  await sees(page, '#news', 'ACME Acme Corp: Sell 50 at 25.00. Not entered.');
  assert.equal((await notices(page)).length, 2);
  /** @type {{ orders: import('../../../src/services/api/page/messages').Order[] }} */
  const { orders } = await get('/v1/orders');
  assert.equal(orders.filter(({ quantity }) => ['70', '50'].includes(quantity)).length, 1);
  await page.getByText('Got it').click();
}

/** After a sign-out and a restart, only the fill in between is news. */
async function signOutAndRestart() {
  await push(page.locator('#send:enabled'));
  await sees(page, '#lists', 'Open orders 1');
  await page.locator('#me-link').click();
  await Promise.all([page.waitForEvent('load'), page.locator('#leave').click()]);
  await exchange('buy 180 25.00');
  await exchange('restart');
  await signIn();
  await sees(page, '#news', 'Sold 50 at 25.00.');
  assert.equal((await notices(page)).length, 1);
}

await signIn();
await changeAfterBustAndFill();
await triggerStop();
await failOverInDoubt();
await signOutAndRestart();
await browser.close();
process.stdin.destroy();
