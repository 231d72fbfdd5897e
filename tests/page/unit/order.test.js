import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Book } from '../../../src/services/api/page/app/book.js';
import { estimateOf } from '../../../src/services/api/page/app/orders/estimate.js';
import {
  validateOrder,
  decimalsAt,
  holdWarnings,
  protectionOf,
  parseDecimal,
  stepPrice,
  stepQuantity,
  termsOf,
} from '../../../src/services/api/page/app/orders/order.js';

/** @type {import('../../../src/services/api/page/messages').Instrument} */
const GLAS = {
  symbol: 'GLAS',
  name: 'Murano Glassworks',
  currency: 'USD',
  decimals: 2,
  tick: 0.05,
  lot: 10,
  phase: 'CONTINUOUS',
  ends: null,
  indicative: null,
  last: 85,
  previous: 84,
  high: 86,
  low: 83,
  volume: 0,
  turnover: 0,
  vwap: null,
  closes: [],
};

test('numbers are read as typed, but a comma for the point is none', () => {
  const read = ['1,250.5', ' 7 ', '.5', '85.', '85,06', '1e3', '0x10', '-5', '', '1,25'].map(
    parseDecimal,
  );
  assert.deepEqual(read, ['1250.5', '7', '0.5', '85', null, null, null, null, null, null]);
});

test('a validation error names the field and the rule', () => {
  const violation = (/** @type {string} */ quantity, /** @type {string} */ price) => {
    const { field, text } = validateOrder(GLAS, quantity, price) ?? { text: 'fine' };
    return `${field ?? ''} ${text}`.trim();
  };
  assert.equal(violation('100', '85.05'), 'fine');
  assert.equal(violation('1,000', '1,085.10'), 'fine');
  assert.equal(violation('15', '85.05'), 'quantity Quantity must be a multiple of 10.');
  assert.equal(violation('0', '85.05'), 'quantity Write a whole number of shares, like 100.');
  assert.equal(violation('1.5', '85.05'), 'quantity Write a whole number of shares, like 100.');
  assert.equal(violation('100', ''), 'price An order needs a price.');
  assert.equal(violation('100', '8,5,05'), 'price Write a price like 85.50.');
  assert.equal(violation('100', '85.06'), 'price The tick size is 0.05.');
  assert.equal(violation('100', '85.051'), 'price The tick size is 0.05.');
  assert.equal(violation('100', '85.050000001'), 'price The tick size is 0.05.');
  assert.equal(violation('100', '20000000'), 'price This price is too high for the exchange.');
  assert.equal(violation('1000000', '1'), 'quantity An order can have at most 999,999 shares.');
});

test('every multiple of a tick is a price, also where floating point is inexact', () => {
  const instrument = { ...GLAS, tick: 0.0001, decimals: 4 };
  for (let ticks = 1; ticks < 3_000_000; ticks += 997) {
    assert.equal(validateOrder(instrument, '10', (ticks / 10_000).toFixed(4)), null, String(ticks));
  }
});

test('arrows move by ticks and lots to the next multiple, never to 0', () => {
  assert.equal(stepPrice(GLAS, 85.05, 1).toFixed(2), '85.10');
  assert.equal(stepPrice(GLAS, 85.05, -10).toFixed(2), '84.55');
  assert.equal(stepPrice(GLAS, 0.05, -1).toFixed(2), '0.05');
  assert.equal(stepPrice(GLAS, NaN, 1).toFixed(2), '0.05');
  assert.equal(stepQuantity(GLAS, 100, 1), 110);
  assert.equal(stepQuantity(GLAS, 10, -10), 10);
});

test('ticks follow the price, and prices stay within the daily limits', () => {
  const korean = /** @type {import('../../../src/services/api/page/messages').Instrument} */ (
    /** @type {unknown} */ ({
      lot: 1,
      roundLot: 10,
      decimals: 0,
      tick: 1,
      ticks: [
        [0, 100],
        [200_000, 500],
      ],
      limits: [139_600, 259_000],
    })
  );
  assert.equal(stepPrice(korean, 199_900, 2), 200_500);
  assert.equal(stepPrice(korean, 200_500, -2), 199_900);
  assert.equal(stepPrice(korean, 258_500, 10), 259_000);
  assert.equal(stepQuantity(korean, 10, 1), 20);
  assert.equal(validateOrder(korean, '3', '199,900'), null);
  assert.equal(validateOrder(korean, '3', '200,100')?.text, 'The tick size is 500.');
  assert.equal(validateOrder(korean, '3', '259500')?.text, "Today's limits are 139600 and 259000.");
});

test('a number that can be read in two ways is refused', () => {
  const penny = { ...GLAS, tick: 0.001, decimals: 3, lot: 1 };
  const won = { ...GLAS, tick: 1, decimals: 0 };
  for (const [instrument, quantity, price] of /** @type {const} */ ([
    [penny, '1.000', '1'],
    [penny, '10', '1,125'],
    [GLAS, '10', '1.250'],
    [won, '10', '70.000'],
  ])) {
    assert.match(validateOrder(instrument, quantity, price)?.text ?? '', /two ways/);
  }
  assert.equal(parseDecimal('0,125'), null);
  assert.equal(validateOrder(penny, '1,000', '1.125'), null);
});

test('a share has the decimals of its tick at each price', () => {
  /** @type {typeof GLAS} */
  const us = { ...GLAS, tick: 0.0001, ticks: [[1, 0.01]], decimals: 2, finest: 4 };
  assert.deepEqual([decimalsAt(us, 25), decimalsAt(us, 0.5)], [2, 4]);
  assert.equal(validateOrder(us, '100', '0.1234'), null);
  assert.equal(validateOrder(us, '100', '25.0001')?.text, 'The tick size is 0.01.');
});

test('a buy without a limit warns of the cash that it holds', () => {
  const stop = { quantity: '100', stopPrice: '90' };
  assert.deepEqual(holdWarnings(GLAS, stop, 20_000), [
    'Without a limit it holds up to 180.00 a share: 90 % of your free cash.',
  ]);
  assert.deepEqual(holdWarnings({ ...GLAS, limits: [60, 99] }, stop, 20_000), []);
  assert.deepEqual(holdWarnings(GLAS, { ...stop, price: '91' }, 20_000), []);
  assert.deepEqual(holdWarnings(GLAS, { quantity: '100' }, 20_000), []);
  assert.match(
    holdWarnings(GLAS, { quantity: '100' }, 16_000)[0],
    /170\.00 a share: more than all/,
  );
});

test('a hint names only numbers that the instrument can have', () => {
  const won = { ...GLAS, tick: 1, decimals: 0 };
  assert.match(validateOrder(won, '10', '199.400')?.text ?? '', /Write 199400\.$/);
  assert.match(validateOrder(GLAS, '10', '1,250')?.text ?? '', /Write 1250 or 1,25\.$/);
});

test('a keypad that has only a comma can type every price', () => {
  const penny = { ...GLAS, tick: 0.001, decimals: 3, lot: 1 };
  for (const [price, sent] of [
    ['24,50', '24.50'],
    [',5', '0.5'],
    ['0,125', '0.125'],
    ['1,1250', '1.125'],
  ]) {
    assert.equal(validateOrder(penny, '1', price, price), null);
    const terms = termsOf(penny, { quantity: '1', price, stopPrice: price });
    assert.deepEqual(terms, { quantity: '1', price: sent, stopPrice: sent });
  }
  assert.match(validateOrder(penny, '1', '1,125')?.text ?? '', /Write 1125 or 1,1250\.$/);
  assert.equal(validateOrder(penny, '1,00', '1')?.field, 'quantity');
  assert.equal(validateOrder({ ...penny, tick: 1, decimals: 0 }, '1', '200,00')?.field, 'price');
});

test("a stop order's limit is rounded towards its stop price, as the exchange does", () => {
  const share = { ...GLAS, tick: 0.01, decimals: 2 };
  for (let cents = 1; cents < 20_000; cents += 1) {
    const distance = Math.floor(cents / 10);
    assert.deepEqual(
      [
        protectionOf(share, 'SELL', cents / 100, 1_000),
        protectionOf(share, 'BUY', cents / 100, 1_000),
      ],
      [cents - distance, cents + distance].map((limit) => (limit / 100).toFixed(2)),
    );
  }
});

test('a market order is estimated at no price beyond the bound of the exchange', () => {
  const book = new Book();
  book.restore({ u: 1, bids: [['70.00', '500']], asks: [['100.00', '500']] });
  /**
   * @param {'BUY' | 'SELL'} side
   * @param {number | null} protection
   */
  const priceOf = (side, protection, instrument = GLAS) => {
    /** @type {import('../../../src/services/api/page/messages').NewOrder} */
    const order = { symbol: 'GLAS', side, type: 'MARKET', timeInForce: 'IOC', quantity: '10' };
    return estimateOf(order, instrument, book, protection).prices[0];
  };
  assert.deepEqual([priceOf('BUY', 1_000), priceOf('SELL', 1_000)], [93.5, 76.5]);
  assert.deepEqual([priceOf('BUY', 2_000), priceOf('BUY', null)], [100, 100]);
  assert.equal(priceOf('BUY', 1_000, { ...GLAS, limits: [60, 110] }), 100);
});
