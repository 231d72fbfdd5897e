// The orders and fills of any trading day, and its statement as a CSV file.

import { Rows, byId, valuesOf, write } from '../dom.js';
import { codeOf, statusOf } from '../exchange.js';
import { clock, day, isoDate } from '../format.js';
import { FieldError, onValidSubmit, showFaults } from '../forms.js';
import { HISTORY_LAG_MS } from '../pages.js';
import { poll } from '../poll.js';
import { inWords } from '../problems.js';
import { fileOf } from '../statement.js';
import { fillOrderRow } from './order-row.js';

/** @import { Fill, Order } from '../../messages' */
/** @import { Model } from '../model.js' */
/** @import { Actions } from './panel' */

const PAGE = 200;
/** The least time between two readings, for each page that is shown. */
const PAUSE_MS = 1_000;
const RETRY_MS = 5_000;

/** @type {import('./panel').Mount} */
export function mountHistory(model, actions) {
  const form = byId('history', HTMLFormElement);
  const list = new List(model, actions, form);
  let amendments = 0;

  const readNow = poll(PAUSE_MS, () => list.readIfStale());
  form.addEventListener('change', () => {
    list.clear();
    readNow();
  });
  byId('more').addEventListener('click', () => {
    list.extend();
    readNow();
  });
  onValidSubmit(form, checkDate, ({ date }) => download(actions, date));

  return {
    shows: ['account', 'fills', 'orders', 'products'],
    draw(changed) {
      if (changed.has('products')) list.drawRows();
      if (changed.has('view') || changed.has('fills') || changed.has('orders')) list.isStale = true;
      if (changed.has('view')) readNow();
      if (amendments === model.amendments) return;
      amendments = model.amendments;
      setTimeout(() => {
        list.isStale = true;
      }, HISTORY_LAG_MS);
    },
  };
}

/** @param {Record<string, string>} typed */
function checkDate({ date }) {
  /** @type {import('../forms.js').Faults} */
  const faults = {};
  if (!/^(19[7-9]\d|2[0-4]\d\d)-/.test(date)) faults.date = 'Choose a date from 1970 to 2499.';
  return faults;
}

/**
 * @param {Actions} actions
 * @param {string} date
 */
async function download(actions, date) {
  write(byId('statement-note'), '');
  const path = `/v1/account/statement?date=${date}`;
  const statement = await actions.call('GET', path).catch((error) => {
    if (codeOf(error) !== 'UNAVAILABLE') throw error;
    throw new Error('The exchange cannot give you a complete statement now. Try again later.');
  });
  if (statement.movements.length === 0) throw new FieldError('date', 'This date has no statement.');
  const { name, text, note } = fileOf(statement);
  const link = document.createElement('a');
  link.download = name;
  link.href = URL.createObjectURL(new Blob([text], { type: 'text/csv' }));
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
  write(byId('statement-note'), note);
}

/** The rows of the chosen date. All pages shown are read again when any may have changed. */
class List {
  isStale = true;
  #model;
  #actions;
  #form;
  #date = byId('date', HTMLInputElement);
  /** @type {Rows<Order | Fill>} */
  #rows = new Rows(byId('past'), 'order-row');
  /** @type {(Order | Fill)[]} */
  #items = [];
  /** Replaced at each choice, so that the answer to an earlier one is recognised. */
  #wanted = { pages: 1 };
  /** No reading begins before this time of `performance.now`. */
  #readAt = 0;
  #hasChosenDate = false;

  /**
   * @param {Model} model
   * @param {Actions} actions
   * @param {HTMLFormElement} form
   */
  constructor(model, actions, form) {
    this.#model = model;
    this.#actions = actions;
    this.#form = form;
  }

  clear() {
    this.#hasChosenDate = true;
    this.#items = [];
    write(byId('statement-note'), '');
    this.#want(1);
  }

  extend() {
    this.#want(this.#wanted.pages + 1);
  }

  async readIfStale() {
    const isShown = this.#model.account && document.body.dataset.view === 'me';
    if (!isShown || !this.isStale || performance.now() < this.#readAt) return;
    this.isStale = false;
    const wanted = this.#wanted;
    try {
      await this.#read(wanted);
    } catch (error) {
      if (wanted !== this.#wanted) return;
      this.#items = [];
      this.#show(`Not known. ${inWords(error)}`);
      // A server without this date's history does not get it by being asked again.
      this.isStale = statusOf(error) !== 404;
      this.#readAt = performance.now() + RETRY_MS;
    }
  }

  drawRows() {
    this.#rows.fill(this.#items, (cells, item) => {
      const { symbol, instrumentId, time } = item;
      fillOrderRow(cells, item, this.#model.nameOf(symbol, instrumentId), time);
      // A trading day can run past midnight.
      write(
        cells.time,
        isoDate(time) === this.#date.value ? clock(time) : `${day(time)} ${clock(time)}`,
      );
    });
  }

  /** @param {number} pages */
  #want(pages) {
    this.#wanted = { pages };
    this.#readAt = 0;
    this.isStale = true;
    this.#show('Loading.');
  }

  /** @param {{ pages: number }} wanted */
  async #read(wanted) {
    if (!this.#hasChosenDate) {
      const { date } = await this.#actions.call('GET', '/v1/status');
      if (wanted !== this.#wanted) return;
      this.#date.value = date ?? isoDate(this.#model.time || Date.now());
      this.#hasChosenDate = true;
    }
    const typed = valuesOf(this.#form);
    const faults = checkDate(typed);
    if (faults.date) {
      showFaults(this.#form, faults);
      this.#show('No date is chosen.');
      return;
    }
    const { items, hasMore } = await readPages(this.#actions, typed, wanted.pages);
    if (wanted !== this.#wanted) return;
    this.#items = items;
    this.#readAt = performance.now() + (wanted.pages - 1) * PAUSE_MS;
    this.#show(items.length > 0 ? '' : 'None on this trading day.');
    byId('more').hidden = !hasMore;
  }

  /** @param {string} note */
  #show(note) {
    const isOrders = valuesOf(this.#form).kind === 'orders';
    byId('past-average').hidden = !isOrders;
    write(byId('past-filled'), isOrders ? 'Filled' : 'Fee');
    this.drawRows();
    write(byId('past-note'), note);
    byId('more').hidden = true;
  }
}

/**
 * @param {Actions} actions
 * @param {Record<string, string>} choice
 * @param {number} pages
 */
async function readPages(actions, { date, kind }, pages) {
  /** @type {(Order | Fill)[]} */
  const items = [];
  let place = '';
  for (let page = 0; page < pages; page += 1) {
    const path = `/v1/${kind}?date=${date}&limit=${PAGE}${place}`;
    const { orders, executions, next, nextCursor } = await actions.call('GET', path);
    items.push(...(orders ?? executions));
    if (!next && !nextCursor) return { items, hasMore: false };
    place = next ? `&after=${next}` : `&cursor=${nextCursor}`;
  }
  return { items, hasMore: true };
}
