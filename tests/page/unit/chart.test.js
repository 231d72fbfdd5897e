import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Span } from '../../../src/services/api/page/app/chart/span.js';
import { decades, timeLabels, valueTicks } from '../../../src/services/api/page/app/chart/ticks.js';

const MINUTE = 60_000;
const NOON = Date.UTC(2026, 0, 14, 12);

/** @param {number[]} minutes after noon */
const times = (minutes) => minutes.map((minute) => NOON + minute * MINUTE);

test('prices on the axis are round', () => {
  assert.deepEqual(
    valueTicks(84.1, 85.4, 4).map((value) => value.toFixed(2)),
    ['84.50', '85.00'],
  );
  assert.deepEqual(valueTicks(100, 100, 5), [100]);
});

test('a label stands at the first candle of a round time, also if its minute had no trade', () => {
  const labels = timeLabels(times([7, 8, 9, 10, 19, 21, 22, 30, 31]), 3, 1);
  assert.deepEqual(labels, [
    { index: 3, text: '12:10' },
    { index: 5, text: '12:21' },
    { index: 7, text: '12:30' },
  ]);
});

test('seconds have their own labels', () => {
  const seconds = [57, 58, 59, 60, 61, 69, 70, 71].map((second) => NOON + second * 1_000);
  assert.deepEqual(
    timeLabels(seconds, 2, 1).map(({ text }) => text),
    ['12:01', '12:01:10'],
  );
});

test('labels keep their distance, and midnight has its date', () => {
  assert.deepEqual(
    timeLabels(times([0, 10, 11, 20]), 3, 2).map(({ index }) => index),
    [0, 3],
  );
  assert.deepEqual(
    timeLabels(times([660, 720, 780]), 2, 1).map(({ text }) => text),
    ['23:00', '15 Jan', '01:00'],
  );
});

test('the axis of times has whole powers of ten, at least two', () => {
  assert.deepEqual(decades(6_500, 217_000), [1_000, 10_000, 100_000, 1_000_000]);
  assert.deepEqual(decades(1_000, 1_000), [1_000, 10_000]);
  assert.deepEqual(decades(0, 0), [1, 10]);
});

test('the view follows the newest candle until somebody looks at the past', () => {
  const span = new Span();
  span.count = 50;
  span.setTotal(200);
  assert.equal(span.end, 202);
  span.setTotal(201);
  assert.equal(span.end, 203);
  span.pan(-100);
  span.setTotal(202);
  assert.equal(span.end, 103);
  span.pan(-Infinity);
  assert.equal(span.start, 0);
  span.reveal(60);
  assert.equal(span.end, 61);
});

test('few candles stand on the right', () => {
  const span = new Span();
  span.count = 50;
  span.setTotal(8);
  assert.equal(span.end, 10);
  span.pan(-5);
  assert.equal(span.end, 10);
});

test('what is under the pointer stays there while the view zooms', () => {
  const span = new Span();
  span.count = 100;
  span.setTotal(1_000);
  span.pan(-400);
  const under = span.start + span.count * 0.25;
  span.zoom(0.5, 0.25);
  assert.equal(span.count, 50);
  assert.equal(span.start + span.count * 0.25, under);
  span.zoom(0, 1);
  assert.equal(span.count, 12);
});
