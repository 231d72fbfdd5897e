import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Book } from '../../../src/services/api/page/app/book.js';

/** A book with two prices on each side, at sequence 10. */
function smallBook() {
  const book = new Book();
  book.restore({
    u: 10,
    bids: [
      ['85.05', '2500'],
      ['85.04', '700'],
    ],
    asks: [
      ['85.06', '500'],
      ['85.07', '400'],
    ],
  });
  return book;
}

test('both sides are sorted best first, with the shares up to each price', () => {
  const book = smallBook();
  assert.ok(book.change({ u: 11, pu: 10, b: [['85.045', '100']], a: [] }));
  assert.deepEqual(book.bids(3), [
    { price: 85.05, quantity: 2500, total: 2500 },
    { price: 85.045, quantity: 100, total: 2600 },
    { price: 85.04, quantity: 700, total: 3300 },
  ]);
  assert.deepEqual(book.asks(1), [{ price: 85.06, quantity: 500, total: 500 }]);
});

test('a change replaces the quantity of a price, and 0 removes the price', () => {
  const book = smallBook();
  assert.ok(book.change({ u: 14, pu: 10, b: [['85.05', '0']], a: [['85.06', '80']] }));
  assert.equal(book.sequence, 14);
  assert.equal(book.bids(1)[0].price, 85.04);
  assert.equal(book.asks(1)[0].quantity, 80);
});

test('a change after a gap is refused and leaves the book as it was', () => {
  const book = smallBook();
  assert.equal(book.change({ u: 13, pu: 12, b: [['85.05', '0']], a: [] }), false);
  assert.equal(book.sequence, 10);
  assert.equal(book.bids(1)[0].price, 85.05);
});

test('a change that the snapshot already has is skipped', () => {
  const book = smallBook();
  assert.ok(book.change({ u: 9, pu: 8, b: [['85.05', '0']], a: [] }));
  assert.equal(book.bids(1)[0].price, 85.05);
});
