// What a trader does, by keyboard alone, against the small exchange of `exchange.js`.

import assert from 'node:assert/strict';
import { after, before, beforeEach, test } from 'node:test';
import { TestExchange } from './exchange.js';
import { push } from './finger.js';
import { sees, useBrowser } from './visitor.js';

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

test('sell 250 one tick above the best price, see the order, cancel it', () =>
  visit(address, async (page) => {
    await sees(page, '#send', 'Buy 100 at 25.05');
    await page.keyboard.press('s');
    await page.keyboard.type('250');
    await page.keyboard.press('Tab');
    await page.keyboard.press('ArrowUp');
    await sees(page, '#send', 'Sell 250 at 25.00');
    await page.keyboard.press('Enter');
    await sees(page, '#orders tr', /ACME Acme Corp\s*Sell\s*25\.00\s*250\s*0/);
    await sees(page, '#ladder .mine', /25\.00\s*250/);
    await sees(page, '#answer', '9.27 µs of it inside the exchange');
    assert.equal(exchange.received[0].price, '25.00');

    const cancel = page.getByRole('button', { name: 'Cancel sell 250 ACME' });
    while (!(await cancel.evaluate((button) => button === document.activeElement))) {
      await page.keyboard.press('Tab');
    }
    await page.keyboard.press('Enter');
    await sees(page, '#orders-empty', 'No open orders');
    await sees(page, '#news', 'ACME Acme Corp: Sell 250 at 25.00. Canceled.');
    // The ladder is drawn with the next frame.
    await page.locator('#ladder .mine:visible').waitFor({ state: 'detached' });
  }));

test('a price between ticks and a wrong lot are explained, and nothing is sent', () =>
  visit(address, async (page) => {
    await sees(page, '#send', 'Buy 100');
    await page.keyboard.press('b');
    await page.keyboard.press('Tab');
    await page.keyboard.type('25.07');
    await page.keyboard.press('Enter');
    await sees(page, '#problem', 'The tick size is 0.05.');
    await page.keyboard.press('Shift+Tab');
    await page.keyboard.type('15');
    await page.keyboard.press('Enter');
    await sees(page, '#problem', 'Quantity must be a multiple of 10.');
    assert.equal(
      await page.locator('#ticket [name=quantity]').getAttribute('aria-invalid'),
      'true',
    );
    assert.deepEqual(exchange.received, []);
  }));

test('take a price from the book, walk over the chart', () =>
  visit(address, async (page) => {
    await sees(page, '#ladder', '25.10');
    await page.locator('#ladder').focus();
    await page.keyboard.press('ArrowUp');
    await page.keyboard.press('ArrowUp');
    await sees(page, '#announcer', '25.05, 200 shares');
    await page.keyboard.press('Enter');
    assert.equal(await page.locator('#ticket [name=price]').inputValue(), '25.05');
    assert.equal(
      await page.evaluate(() => document.activeElement?.getAttribute('name')),
      'quantity',
    );

    await page.locator('#candles').focus();
    await page.keyboard.press('ArrowLeft');
    await page.keyboard.press('Shift+ArrowLeft');
    await sees(page, '#candle', /^11:50 .* C 25\.00/);
  }));

test('find a symbol that the stream does not cover', () =>
  visit(address, async (page) => {
    await sees(page, '#symbols', 'ACME');
    await page.keyboard.press('/');
    await page.keyboard.type('tin');
    await sees(page, '#symbols', 'Zinc and Tin');
    await page.keyboard.press('Enter');
    await sees(page, '#head', 'ZINC');
    await sees(page, '#head', '7.00');
    await sees(page, '#symbols [aria-selected=true]', 'ZINC');
    await sees(page, '#spread', 'no orders');
  }));

test('a symbol that never traded has dashes, and its name stays text', () =>
  visit(`${address}?symbol=brk a`, async (page) => {
    await sees(page, '#head', 'Breakwater <b>& Sons</b>');
    assert.equal(await page.locator('#head [data-cell=last]').textContent(), '–');
    await sees(page, '#candle', 'No trades yet');
    await page.locator('#symbols').focus();
    await page.keyboard.press('ArrowUp');
    await sees(page, '#head', 'Acme Corp');
  }));

test('an order whose responses are lost is retried and entered once', () =>
  visit(
    address,
    async (page) => {
      exchange.answersToLose = 2;
      exchange.publishesOrders = false;
      await sees(page, '#send', 'Buy 100 at 25.05');
      await push(page.locator('#send'));
      await sees(page, '#news', 'Buy 100 at 25.05. Accepted.');
      assert.equal(exchange.received.length, 3);
      assert.equal(exchange.orders.size, 1);

      exchange.answersToLose = Infinity;
      await page.locator('#ticket [name=quantity]').fill('110');
      await push(page.locator('#send'));
      await sees(page, '#news', 'Buy 110 at 25.05. Accepted.');
      assert.equal(exchange.orders.size, 2);
    },
    { mayWrite: /ERR_EMPTY_RESPONSE/ },
  ));

test('an order that is canceled at once says so', () =>
  visit(address, async (page) => {
    await sees(page, '#send', 'Buy 100 at 25.05');
    await page.locator('#ticket [name=timeInForce]').selectOption('IOC');
    await push(page.locator('#send'));
    await sees(page, '#news', 'Bought nothing: nobody sells at this price.');
  }));

test('an anonymous user sees the market, and that trading needs an account', async () => {
  exchange.account = null;
  await visit(address, async (page) => {
    await sees(page, '#send', 'Sign in to trade');
    assert.ok(await page.locator('#send').isDisabled());
    await sees(page, '#ladder', '25.05');
    await sees(page, '#orders-empty', 'open the sign-in link');
  });
});

test('fills have a fee, and nothing to cancel', () =>
  visit(address, async (page) => {
    await sees(page, '#lists', 'Fills 1');
    await page.getByText('Fills 1').click();
    await sees(page, '#orders tr', /ACME Acme Corp\s*Buy\s*24\.80\s*900\s*0\.67/);
    assert.equal(await page.locator('#orders button:visible').count(), 0);
  }));

test('the shortcut list opens by key and can disable the shortcuts', () =>
  visit(address, async (page) => {
    await sees(page, '#send', 'Buy 100');
    await page.keyboard.press('?');
    await page.getByLabel('Enable single-key shortcuts').uncheck();
    await page.keyboard.press('Escape');
    await page.keyboard.press('2');
    assert.ok(await page.locator('#market').isVisible());
    await page.getByRole('button', { name: 'Keys' }).click();
    await page.getByLabel('Enable single-key shortcuts').check();
    await page.keyboard.press('Escape');
    await page.keyboard.press('2');
    await page.locator('#system').waitFor();
  }));

test('one press is one order, the typed price stays, and the fee is shown', () =>
  visit(address, async (page) => {
    await sees(page, '#ticket', /Fee, up to\s*0\.76 USD/);
    await page.locator('#ticket [name=price]').fill('24.90');
    await push(page.locator('#send'), () => page.locator('#send').dblclick({ delay: 300 }));
    await sees(page, '#lists', 'Open orders 1');
    await page.keyboard.press('b');
    await page.keyboard.type('200');
    for (let repeat = 0; repeat < 4; repeat += 1) {
      await page.keyboard.down('Enter');
      await page.waitForTimeout(250);
    }
    await sees(page, '#lists', 'Open orders 2');
    assert.deepEqual(
      exchange.received.map(({ quantity, price }) => `${quantity} ${price}`),
      ['100 24.90', '200 24.90'],
    );
  }));

test('a far price and most of the cash ask first, and Enter goes back', () =>
  visit(address, async (page) => {
    await sees(page, '#send', 'Buy 100 at 25.05');
    await page.locator('#ticket [name=price]').fill('250.50');
    await page.keyboard.press('Enter');
    await sees(page, '#confirm', /902\.0 % above .* 52 % of your free cash/);
    await page.keyboard.press('Enter');
    await push(page.locator('#send'));
    assert.equal(exchange.received.length, 0);
    await push(page.getByText('Send it'));
    await sees(page, '#lists', 'Open orders 1');
  }));

test('a button keeps its order while the list changes, and a bust is shown', () =>
  visit(address, async (page) => {
    await sees(page, '#send', 'Buy 100 at 25.05');
    await push(page.locator('#send'));
    await page.getByRole('button', { name: 'Cancel buy 100 ACME' }).hover();
    await page.keyboard.type('b200\n');
    await sees(page, '#lists', 'Open orders 2');
    await push(page.getByRole('button', { name: 'Cancel buy 100 ACME' }), async () => {
      await page.mouse.down();
      await page.mouse.up();
    });
    await sees(page, '#lists', 'Open orders 1');
    const [left] = exchange.orders.values();
    assert.equal(left.quantity, '200');

    exchange.send({
      channel: 'orders',
      type: 'change',
      orders: [{ ...left, bustedQuantity: '50' }],
    });
    await sees(page, '#news', 'ACME Acme Corp: Buy 200 at 25.05. Busted by the exchange: 50');
    exchange.isSilent = true;
    exchange.disconnect();
    await sees(page, '#lists', 'Open orders –');
  }));

test('a bust replaces the notice of its fill, and a phone shows new notices from the top', () =>
  visit(address, async (page) => {
    await sees(page, '#send', 'Buy 100 at 25.05');
    await push(page.locator('#send'));
    await sees(page, '#lists', 'Open orders 1');
    const [order] = exchange.orders.values();
    const fill = (/** @type {string} */ orderId, /** @type {number} */ busted) => {
      const shares = { executedQuantity: String(100 - busted), bustedQuantity: String(busted) };
      exchange.send({
        channel: 'orders',
        type: 'change',
        orders: [{ ...order, ...shares, orderId, status: 'FILLED', averagePrice: '25.05' }],
      });
    };
    fill(order.orderId, 0);
    await sees(page, '#news', 'Bought 100 at');
    fill(order.orderId, 100);
    await sees(page, '#news', 'Bought nothing');
    assert.doesNotMatch(await page.locator('#news').innerText(), /Bought 100/);

    await page.setViewportSize({ width: 375, height: 600 });
    for (let busted = 1; busted <= 6; busted += 1) fill(`90${busted}`, busted);
    await sees(page, '#news', 'Other news: 4');
    await page.getByText('Got it').click();
    await sees(page, '#news', 'Other news: 1');
    assert.equal(await page.locator('.news').evaluate((it) => it.scrollTop), 0);
  }));

test('a market order asks again if its price has become worse during the question', () =>
  visit(address, async (page) => {
    await sees(page, '#send', 'Buy 100 at 25.05');
    for (const price of [...exchange.book.SELL.keys()]) exchange.offer('SELL', price, 0);
    exchange.offer('SELL', '27.00', 100);
    exchange.offer('SELL', '27.40', 100);
    await sees(page, '#ladder', '27.40');
    await page.locator('#ticket [name=type]').selectOption('MARKET');
    await push(page.locator('#send'));
    await sees(page, '#confirm', /ACME Acme Corp: Buy 100 at market.*27\.00 is 8\.0 % above/s);
    exchange.offer('SELL', '27.00', 0);
    await sees(page, '#ticket', 'about 2,740.00');
    await page.getByText('Send it').press('Enter');
    await sees(page, '#confirm', '27.40 is 9.6 % above');
    exchange.isSilent = true;
    await sees(page, '#link', 'Stale');
    await page.getByText('Send it').press('Enter');
    await sees(page, '#problem', 'Nothing was sent');
    assert.equal(exchange.received.length, 0);
  }));

test('the odd lot that a split has left can be sold, and no other', () =>
  visit(address, async (page) => {
    await sees(page, '#send', 'Buy 100');
    const positions = [{ symbol: 'ACME', quantity: '133', free: '133' }];
    const account = exchange.account && { ...exchange.account, positions };
    exchange.send({ channel: 'account', type: 'change', account });
    await page.keyboard.type('b133\n');
    await sees(page, '#problem', 'multiple of 10');
    await page.locator('#ticket [name=side][value=SELL]').check({ force: true });
    await sees(page, '#ticket', /Free shares\s*133/);
    await push(page.locator('#send'));
    await sees(page, '#orders', /Sell.*133/s);
  }));

test('the typed price stays when the instrument gets a new symbol', () =>
  visit(address, async (page) => {
    await sees(page, '#send', 'Buy 100');
    await page.locator('#ticket [name=price]').fill('24.10');
    exchange.send({
      type: 'error',
      code: 'SYMBOL_CHANGED',
      message: 'renamed',
      symbol: 'ACME',
      newSymbol: 'ZINC',
    });
    await sees(page, '#head', 'ZINC');
    assert.equal(await page.locator('#ticket [name=price]').inputValue(), '24.10');
  }));

test('an order that ended in an outage is looked up, and its outcome is told', () =>
  visit(address, async (page) => {
    await sees(page, '#send', 'Buy 100 at 25.05');
    await push(page.locator('#send'));
    await sees(page, '#lists', 'Open orders 1');
    const [order] = exchange.orders.values();
    exchange.ended = [{ ...order, status: 'CANCELED', cancelReason: 'CORPORATE_ACTION' }];
    exchange.orders.clear();
    exchange.disconnect();
    await sees(page, '#news', 'Canceled: corporate action');
    await sees(page, '#lists', 'Ended 1');
  }));

test('of very many open orders, those of the selected symbol are listed', () =>
  visit(address, async (page) => {
    await sees(page, '#send', 'Buy 100 at 25.05');
    await push(page.locator('#send'));
    await sees(page, '#lists', 'Open orders 1');
    const [oldest] = exchange.orders.values();
    const orders = Array.from({ length: 600 }, (_, at) => ({
      ...oldest,
      orderId: `z${at}`,
      symbol: 'ZINC',
    }));
    exchange.send({ channel: 'orders', type: 'change', orders });
    await sees(page, '#lists', 'Open orders 601');
    await sees(page, '#orders tr:first-child', 'ACME');
  }));

test('only a limit order is offered a price, and a price from the book makes one', () =>
  visit(address, async (page) => {
    await sees(page, '#send', 'Buy 100 at 25.05');
    const [type, price] = ['type', 'price'].map((name) => page.locator(`#ticket [name=${name}]`));
    await type.selectOption('STOP_LIMIT');
    assert.equal(await price.inputValue(), '');
    await type.selectOption('LIMIT');
    assert.equal(await price.inputValue(), '25.05');
    for (const earlier of ['MARKET', 'STOP', 'STOP_LIMIT']) {
      await type.selectOption(earlier);
      await page.locator('#ladder .bids [data-price]').first().click();
      await sees(page, '#send', /^ACME: Buy 100 at 24\.95$/);
    }
    await price.fill('24,50');
    await price.press('Enter');
    await sees(page, '#lists', 'Open orders 1');
    assert.deepEqual(
      exchange.received.map((it) => [it.type, it.price]),
      [['LIMIT', '24.50']],
    );
  }));

test('no phase that collects orders offers an immediate one', () =>
  visit(address, async (page) => {
    await sees(page, '#send', 'Buy 100 at 25.05');
    await page.locator('#ticket [name=type]').selectOption('MARKET');
    const disabled = page.locator('#ticket option[disabled]');
    for (const phase of /** @type {const} */ ([
      'PRE_OPEN',
      'OPENING_AUCTION',
      'VOLATILITY_AUCTION',
      'REOPENING_AUCTION',
      'CLOSING_AUCTION',
    ])) {
      exchange.send({ channel: 'instruments', type: 'change', rows: [{ symbol: 'ACME', phase }] });
      await sees(page, '#send:disabled', 'The auction needs an order that can wait');
      assert.deepEqual(await disabled.allTextContents(), ['Market', 'IOC', 'FOK']);
      exchange.send({
        channel: 'instruments',
        type: 'change',
        rows: [{ symbol: 'ACME', phase: 'CONTINUOUS' }],
      });
      await sees(page, '#send:enabled', 'Buy 100 at market');
    }
  }));
