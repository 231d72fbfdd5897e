import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clock,
  day,
  duration,
  price,
  roundDuration,
  short,
  signed,
  whole,
} from '../../../src/services/api/page/app/format.js';

test('what is not known is a dash, never 0', () => {
  assert.deepEqual(
    [price(null, 2), whole(undefined), short(null), duration(0)],
    ['–', '–', '–', '–'],
  );
  assert.equal(signed(null, 2), '');
});

test('changes have a sign, and a change that rounds to 0 has none', () => {
  assert.deepEqual(
    [signed(0.9, 2), signed(-1234.5, 1), signed(1.07, 2, ' %')],
    ['+0.90', '−1,234.5', '+1.07 %'],
  );
  assert.deepEqual([signed(0, 2), signed(-0.001, 2), signed(0.001, 2)], ['0.00', '0.00', '0.00']);
});

test('counts have three digits', () => {
  assert.deepEqual([0, 948, 12_400, 999_999, 1_060_000].map(short), [
    '0',
    '948',
    '12.4 K',
    '1.00 M',
    '1.06 M',
  ]);
});

test('times are in the largest unit below them', () => {
  assert.deepEqual([380, 9_420, 99_960, 999_900, 1_200_000, 2.5e9].map(duration), [
    '380 ns',
    '9.42 µs',
    '100 µs',
    '1.00 ms',
    '1.20 ms',
    '2.50 s',
  ]);
  assert.equal(roundDuration(10_000), '10 µs');
});

test('times of day and dates are in UTC', () => {
  const time = Date.UTC(2026, 0, 14, 14, 32, 7);
  assert.deepEqual([clock(time), day(time)], ['14:32:07', '14 Jan']);
});
