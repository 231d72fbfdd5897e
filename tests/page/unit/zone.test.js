import assert from 'node:assert/strict';
import { test } from 'node:test';

import {
  clock,
  exact,
  isoDate,
  midnight,
  money,
  setZone,
} from '../../../src/services/api/page/app/format.js';

test("times are the market's, also when its clocks change", () => {
  setZone('Asia/Seoul');
  const time = Date.UTC(2026, 0, 14, 23, 30);
  assert.equal(`${isoDate(time)} ${clock(time)}`, '2026-01-15 08:30:00');
  setZone('America/New_York');
  assert.deepEqual(
    [0, 1].map((days) => midnight('2026-11-01', days)),
    [Date.UTC(2026, 10, 1, 4), Date.UTC(2026, 10, 2, 5)],
  );
  assert.equal(setZone('Nowhere/Land'), false);
});

test('amounts have the decimals of their currency, and prices all their digits', () => {
  assert.deepEqual(
    [money(1250, 'KRW'), money(1250, 'USD'), exact('-1250.1234')],
    ['1,250 KRW', '1,250.00 USD', '−1,250.1234'],
  );
});

test('a decimal of the server loses only trailing zeros after the second decimal', () => {
  const texts = ['25.0000', '0.1250', '25.10', '2000', '1.0001'];
  assert.deepEqual(texts.map(exact), ['25.00', '0.125', '25.10', '2,000', '1.0001']);
});
