import assert from 'node:assert/strict';
import { test } from 'node:test';
import { announcementsOf } from '../../../src/services/api/page/app/corporate-actions.js';
import { Model } from '../../../src/services/api/page/app/model.js';
import { News, byUrgency, noticeOf } from '../../../src/services/api/page/app/orders/news.js';
import { outcomeOf } from '../../../src/services/api/page/app/orders/order.js';

/** @import { Order } from '../../../src/services/api/page/messages' */

const DAY_MS = 86_400_000;
/** @type {Order} */
const OPEN = {
  orderId: '7',
  time: 0,
  symbol: 'GLAS',
  side: 'BUY',
  price: '25.03',
  quantity: '251',
  executedQuantity: '0',
  averagePrice: null,
  cancelReason: null,
  status: 'NEW',
};
/** @type {Order} */
const PART = { ...OPEN, status: 'PARTIALLY_FILLED', executedQuantity: '50', averagePrice: '25.03' };
/** @type {Order} */
const FILLED = { ...OPEN, status: 'FILLED', executedQuantity: '251', averagePrice: '25.018' };
/** @type {Order} */
const LAPSED = {
  ...OPEN,
  timeInForce: 'GTC',
  status: 'CANCELED',
  cancelReason: 'CORPORATE_ACTION',
};

/** @param {Model['news']['lasting']} notices */
const texts = (notices) => [...notices.values()].map(noticeOf);

test('an order has one notice, with its total', () => {
  const model = new Model(() => {});
  const told = [OPEN, PART, FILLED].flatMap((order) => {
    model.apply({ channel: 'orders', type: 'change', orders: [order] });
    return texts(model.news.passing);
  });
  assert.deepEqual(told, [
    'Buy 251 at 25.03. Accepted.',
    'Bought 50 of 251 at 25.03. The rest is open.',
    'Bought 251 at 25.018 on average.',
  ]);
});

test('fills of an outage are news once, and an order that only waits is none', () => {
  const model = new Model(() => {});
  const told = [OPEN, PART, PART].map((order) => {
    model.news.lasting.clear();
    model.apply({ channel: 'orders', type: 'snapshot', orders: [order] });
    return texts(model.news.lasting);
  });
  assert.deepEqual(told, [[], ['Bought 50 of 251 at 25.03. The rest is open.'], []]);
});

test('an answer that is older than the stream reopens no order', () => {
  const model = new Model(() => {});
  model.apply({ channel: 'orders', type: 'change', orders: [FILLED] });
  model.catchUp({ orders: [PART] }, '');
  assert.deepEqual([model.orders.size, model.ended], [0, [FILLED]]);
});

test('an old order that the exchange canceled is told, however many orders came after it', () => {
  const model = new Model(() => {});
  const later = Array.from({ length: 300 }, (_, at) => ({
    ...FILLED,
    orderId: `a${at}`,
    time: DAY_MS,
  }));
  model.catchUp({ orders: [LAPSED, ...later, { ...OPEN, orderId: '8', time: 2 * DAY_MS }] }, '');
  assert.deepEqual(texts(model.news.lasting), ['Buy 251 at 25.03. Canceled: corporate action.']);
  assert.equal(model.ended.at(-1), LAPSED);
  model.signOut();
  assert.deepEqual([model.news.lasting.size, model.news.save()], [0, '']);
});

test('an old row does not get the name of the instrument that has taken its symbol', () => {
  const model = new Model(() => {});
  model.setProduct('GLAS', { symbol: 'GLAS', displaySymbol: 'Glassworks', instrumentId: '2' });
  assert.deepEqual(
    [model.titleOf('GLAS', '1'), model.titleOf('GLAS', '2')],
    ['GLAS', 'GLAS Glassworks'],
  );
});

test('an announcement has its terms, its date and what it does to orders', () => {
  const product = { symbol: 'GLAS', displaySymbol: '' };
  const corporateActions = [{ type: 'SPLIT', date: '2027-01-04', terms: '1:10' }];
  assert.equal(announcementsOf(product), '');
  assert.equal(
    announcementsOf({ ...product, corporateActions }),
    'Split 1 for 10 on 2027-01-04. Open orders are canceled as that day begins.',
  );
  corporateActions.push({ type: 'SPLIT', date: '2027-01-05', terms: '2:1' });
  assert.match(announcementsOf({ ...product, corporateActions }), /as each of these days begins/);
});

/** The next visit of the same browser. @param {News} news */
function reloaded(news) {
  const next = new News();
  next.restore(news.save());
  return next;
}

test('a bust or a correction is told alike live and after an absence, until it is read', () => {
  const busted = { ...FILLED, executedQuantity: '0', bustedQuantity: '251', averagePrice: null };
  /** @type {Order} */
  const canceled = { ...PART, status: 'CANCELED', cancelReason: 'USER' };
  /** @type {[Order, Order, RegExp][]} */
  const cases = [
    [FILLED, busted, /^Buy 251 at 25.03. Busted by the exchange: 251, .* Bought nothing.$/],
    [canceled, { ...canceled, executedQuantity: '20', bustedQuantity: '30' }, /: 30, .* 20 of 251/],
    [
      FILLED,
      { ...FILLED, averagePrice: '24.76666666' },
      /corrected a price. Bought 251 at 24.7667 /,
    ],
  ];
  for (const [before, after, text] of cases) {
    let news = new News();
    news.takeOrder(before, false);
    news.passing.clear();
    for (const isMissed of [false, true, true]) {
      if (isMissed) news = reloaded(news);
      news.takeOrder(after, isMissed);
      assert.match(texts(news.lasting).join(), text);
    }
    news.lasting.clear();
    news = reloaded(news);
    news.takeOrder(after, true);
    assert.equal(news.lasting.size, 0);
  }
  assert.equal(outcomeOf(busted), '251 busted');
});

test('what an earlier release has told is not told again', () => {
  const news = new News();
  news.restore('7,FILLED 251 false');
  news.takeOrder(FILLED, true);
  assert.equal(news.lasting.size, 0);
});

test('a dividend, a split and its fraction are told once', () => {
  const share = { time: 0, symbol: 'GLAS', instrumentId: '1', currency: 'USD', balance: '33' };
  const all = [
    { ...share, id: '1', kind: 'dividend', amount: '-1250.00' },
    { ...share, id: '2', kind: 'split', amount: '-67', currency: null },
    { ...share, id: '3', kind: 'fraction', amount: '25.00' },
  ];
  let news = new News();
  const told = [1, 2].flatMap(() => {
    news.lasting.clear();
    news = reloaded(news);
    all.forEach((it) => news.takeEntitlement(it));
    return texts(news.lasting);
  });
  assert.deepEqual(told, [
    'Dividend: you paid 1,250.00 USD.',
    'Split: your 100 shares became 33.',
    'Fraction of a share after the split: you received 25.00 USD.',
  ]);
});

test('a canceled stop order is more urgent than a dividend, and has its limit if triggered', () => {
  const terms = { price: null, stopPrice: '26.00', protectionPrice: '28.60' };
  /** @type {Order} */
  const stop = { ...PART, ...terms, executedQuantity: '0', status: 'CANCELED' };
  stop.cancelReason = 'CORPORATE_ACTION';
  const share = { time: 0, symbol: 'GLAS', instrumentId: '1', currency: 'USD', balance: '33' };
  const dividend = { ...share, id: '1', kind: 'dividend', amount: '5.00' };
  assert.deepEqual([stop, dividend, FILLED].sort(byUrgency), [FILLED, dividend, stop]);
  assert.match(noticeOf(stop), /stop 26.00. Canceled/);
  assert.match(noticeOf({ ...stop, triggered: true }), /stop 26.00, limit 28.60. Canceled/);
  for (const triggered of [false, true]) {
    assert.doesNotMatch(noticeOf({ ...stop, triggered }), /market/);
  }
});

test('a stream that lags behind an answer does not tell of an earlier state', () => {
  const news = new News();
  const request = {
    id: 'a',
    account: 1,
    symbol: 'GLAS',
    orderIds: [],
    text: '',
    time: 0,
    sentAt: 0,
  };
  news.takeAnswer(FILLED, { ...request, kind: 'order', isInDoubt: false });
  news.passing.clear();
  for (const order of [OPEN, PART, FILLED]) news.takeOrder(order, false);
  assert.deepEqual(texts(news.passing), []);
});

test('the end of an order does not repeat a fill that was told', () => {
  const news = new News();
  news.takeOrder(PART, false);
  news.passing.clear();
  news.takeOrder({ ...PART, status: 'EXPIRED', cancelReason: 'MARKET_CLOSED' }, false);
  assert.deepEqual(texts(news.lasting), ['Buy 251 at 25.03. The rest is expired: market closed.']);
});

test('a fill that comes together with a change is told with the replacement', () => {
  const model = new Model(() => {});
  const replacement = { ...PART, orderId: '8', replaces: '7', price: '25.00' };
  model.apply({ channel: 'orders', type: 'change', orders: [OPEN] });
  model.news.passing.clear();
  const orders = [{ ...PART, status: /** @type {const} */ ('REPLACED') }, replacement];
  model.apply({ channel: 'orders', type: 'change', orders });
  assert.deepEqual(texts(model.news.passing), [
    'Buy 251 at 25.00. Changed. Bought 50 of 251 at 25.03 on average. The rest is open.',
  ]);
});
