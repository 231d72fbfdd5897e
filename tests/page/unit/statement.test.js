import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fileOf } from '../../../src/services/api/page/app/statement.js';

const NOON = Date.UTC(2026, 0, 14, 12);

/** Two sessions, both ended. The second one has the first trade in GLAS. */
const movements = [
  'USD opening 0 100',
  'USD trade -30 70 5',
  'USD closing 0 70',
  'ACME opening 0 0',
  'ACME trade 3 3 5',
  'ACME closing 0 3',
  'USD opening 0 70',
  'USD trade -20 50 9',
  'USD fee -1 49 9',
  'USD closing 0 49',
  'ACME opening 0 3',
  'ACME closing 0 3',
  'GLAS opening 0 0',
  'GLAS trade 1 1 9',
  'GLAS closing 0 1',
].map((line) => {
  const [asset, kind, amount, balance, executionId = null] = line.split(' ');
  return { asset, kind, amount, balance, executionId, time: NOON };
});
const statement = { account: '1001', date: '2026-01-14', upTo: NOON + 61_000, movements };

test('a date with two sessions opens and closes each asset once, and names each trade', () => {
  const { name, text, note } = fileOf({ ...statement, isFinal: true });
  assert.deepEqual([name, note], ['statement-1001-2026-01-14.csv', '']);
  const rows = text.replaceAll(/"|2026-01-14 12:00:00,/g, '').split('\r\n');
  assert.deepEqual(rows.slice(1, -1), [
    'USD,opening,0,100,,',
    'USD,trade,-30,70,5,ACME',
    'USD,trade,-20,50,9,GLAS',
    'USD,fee,-1,49,9,GLAS',
    'USD,closing,0,49,,',
    'ACME,opening,0,0,,',
    'ACME,trade,3,3,5,ACME',
    'ACME,closing,0,3,,',
    'GLAS,opening,0,0,,',
    'GLAS,trade,1,1,9,GLAS',
    'GLAS,closing,0,1,,',
  ]);
});

test('between two sessions a statement does not look final', () => {
  const { name, text, note } = fileOf({ ...statement, isFinal: false });
  assert.equal(name, 'statement-1001-2026-01-14-until-2026-01-14-120101.csv');
  assert.match(note, /can still have another session/);
  assert.match(text, /"USD",2026-01-14 12:01:01,balance so far,0,49,/);
  assert.doesNotMatch(text, /closing/);
});
