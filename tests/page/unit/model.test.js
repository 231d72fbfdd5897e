import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Model } from '../../../src/services/api/page/app/model.js';

/** @import { Message, Order, WireCandle } from '../../../src/services/api/page/messages' */

function newModel() {
  return new Model(() => {});
}

/**
 * @param {Message['type']} type
 * @param {WireCandle[]} candles
 * @returns {Message}
 */
const candleMessage = (type, candles) => ({
  channel: 'candles',
  type,
  symbol: 'GLAS',
  resolution: '1m',
  candles,
});

/**
 * @param {number} minute
 * @param {number} close
 * @returns {WireCandle}
 */
const candle = (minute, close) => [minute * 60_000, '1', '9', '1', String(close), '100'];

test('a candle that a correction changes is replaced in its place', () => {
  const model = newModel();
  model.apply(candleMessage('snapshot', [candle(1, 5), candle(2, 6), candle(4, 7)]));
  model.apply(candleMessage('change', [candle(2, 3)]));
  model.apply(candleMessage('change', [candle(4, 8), candle(5, 9)]));
  model.apply(candleMessage('change', [candle(3, 4)]));
  assert.deepEqual(
    model.candles.map(({ close }) => close),
    [5, 3, 4, 8, 9],
  );
});

test('an order leaves the list when it is filled or canceled', () => {
  const model = newModel();
  /** @type {Order} */
  const order = {
    orderId: '7',
    time: 0,
    symbol: 'GLAS',
    side: 'BUY',
    price: '85.05',
    quantity: '100',
    executedQuantity: '0',
    averagePrice: null,
    cancelReason: null,
    status: 'NEW',
  };
  model.apply({ channel: 'orders', type: 'snapshot', orders: [order, { ...order, orderId: '8' }] });
  model.apply({
    channel: 'orders',
    type: 'change',
    orders: [{ ...order, status: 'PARTIALLY_FILLED' }],
  });
  assert.deepEqual([...model.orders.keys()], ['7', '8']);
  model.apply({ channel: 'orders', type: 'change', orders: [{ ...order, status: 'FILLED' }] });
  assert.deepEqual([...model.orders.keys()], ['8']);
  model.apply({ channel: 'orders', type: 'snapshot', orders: [] });
  assert.equal(model.orders.size, 0);
});

test('an instrument keeps its place and what a change leaves out', () => {
  const model = newModel();
  model.apply({
    channel: 'instruments',
    type: 'snapshot',
    rows: [{ symbol: 'B', name: 'Bells' }, { symbol: 'A' }],
  });
  model.apply({
    channel: 'instruments',
    type: 'change',
    rows: [
      { symbol: 'A', last: 2 },
      { symbol: 'B', last: 1 },
    ],
  });
  assert.deepEqual([...model.instruments.keys()], ['B', 'A']);
  assert.equal(model.instruments.get('B')?.name, 'Bells');
  assert.equal(model.instruments.get('A')?.last, 2);
  assert.equal(model.instruments.get('A')?.high, null);
});

test('a snapshot of instruments drops those it does not name, but for the one on display', () => {
  const model = newModel();
  model.apply({
    channel: 'instruments',
    type: 'snapshot',
    rows: [{ symbol: 'A' }, { symbol: 'B' }, { symbol: 'C' }],
  });
  model.select('B');
  model.apply({
    channel: 'instruments',
    type: 'snapshot',
    rows: [{ symbol: 'D' }, { symbol: 'C' }],
  });
  assert.deepEqual([...model.instruments.keys()], ['B', 'C', 'D']);
});

test('another symbol starts without the book, trades and candles of the last one', () => {
  const model = newModel();
  model.select('GLAS');
  model.apply(candleMessage('snapshot', [candle(1, 5)]));
  model.apply({
    channel: 'book',
    type: 'snapshot',
    symbol: 'GLAS',
    u: 5,
    bids: [['1', '1']],
    asks: [],
  });
  model.select('SILK');
  assert.deepEqual([model.candles, model.trades, model.book.bids(9)], [[], [], []]);
});

test('changes are named once, and only when something changed', () => {
  let calls = 0;
  const model = new Model(() => {
    calls += 1;
  });
  model.setLink('live');
  model.setLink('live');
  assert.equal(calls, 1);
  assert.deepEqual([...model.takeChanges()], ['link']);
  assert.deepEqual([...model.takeChanges()], []);
});

test('a channel that the page does not know is ignored', () => {
  const message = /** @type {Message} */ (
    /** @type {unknown} */ ({ channel: 'weather', type: 'snapshot' })
  );
  assert.equal(newModel().apply(message), true);
});

test('a signed-out user sees no orders and no fills', () => {
  const model = newModel();
  model.apply({
    channel: 'account',
    type: 'snapshot',
    account: { number: 1, balances: [], positions: [] },
  });
  model.signOut();
  assert.deepEqual([model.account, model.orders.size, model.fills.length], [null, 0, 0]);
});

test('the selected symbol has a successor after a rename, until that is selected', () => {
  const model = newModel();
  model.select('GLAS');
  model.rename('OTHER', 'ELSE');
  assert.equal(model.successor, null);
  model.rename('GLAS', 'GLASS');
  assert.equal(model.successor, 'GLASS');
  model.select('GLASS');
  assert.equal(model.successor, null);
});

test('a busted fill stays in the list until its date is over', () => {
  const model = newModel();
  const side = /** @type {const} */ ('BUY');
  const fill = { orderId: '7', time: 1, symbol: 'GLAS', side, price: '1', quantity: '1', fee: '0' };
  model.apply({
    channel: 'fills',
    type: 'snapshot',
    fills: [],
    amended: [{ ...fill, busted: true }],
  });
  model.apply({ channel: 'fills', type: 'snapshot', fills: [] });
  assert.equal(model.fills.length, 1);
  model.time = 86_400_000;
  model.apply({ channel: 'fills', type: 'snapshot', fills: [] });
  assert.deepEqual(model.fills, []);
});
