// The exchange as the page uses it: a stream that tells what happens, and calls that ask for
// something.

import { Stream } from './stream.js';

/**
 * @import {
 *   InstrumentRow, NewOrder, OrderAnswer, Product, Refusal, Subscription, Ticker,
 * } from '../messages'
 */
/** @import { Model } from './model.js' */

/** Longer than the exchange itself waits before it gives up an order. */
const ANSWER_MAX_MS = 10_000;
/** An order without an answer is sent so many times. */
const ORDER_ATTEMPTS = 3;
/** Between two attempts; long enough for another node to take over. */
const ATTEMPT_PAUSE_MS = 700;

/** Nobody knows what became of a request. */
class NoAnswer extends Error {}

export class Exchange {
  #model;
  #stream;
  /** What never changes of instruments, by their symbols. @type {Map<string, InstrumentRow>} */
  #products = new Map();

  /**
   * @param {string} stream address of the WebSocket, relative to the page
   * @param {Model} model
   */
  constructor(stream, model) {
    this.#model = model;
    this.#stream = new Stream(new URL(stream, location.href.replace(/^http/, 'ws')), model);
  }

  /** @param {Subscription} subscription */
  subscribe(subscription) {
    this.#stream.subscribe(subscription);
  }

  /**
   * Sends an order. Fails with an error whose message is for the trader, as all calls do.
   *
   * @param {NewOrder} order
   * @returns {Promise<OrderAnswer>}
   */
  async enter(order) {
    const body = { ...order, clientOrderId: newId() };
    for (let attempt = 1; ; attempt += 1) {
      const sent = performance.now();
      try {
        const answer = await this.#call('POST', '/v1/order', body);
        const total = (performance.now() - sent) * 1e6;
        if (answer.exchangeNs > 0) this.#model.addAnswer({ total, inside: answer.exchangeNs });
        return answer;
      } catch (error) {
        if (!(error instanceof NoAnswer) || attempt === ORDER_ATTEMPTS) throw error;
      }
      await pause(ATTEMPT_PAUSE_MS);
    }
  }

  /** @param {string} orderId */
  async cancel(orderId) {
    await this.#call('DELETE', `/v1/order/${encodeURIComponent(orderId)}`);
  }

  /**
   * Instruments with `text` in their symbol or name.
   *
   * @param {string} text
   * @param {number} [limit] the most that are of use
   * @returns {Promise<Product[]>}
   */
  async find(text, limit = 60) {
    const query = new URLSearchParams({ query: text, limit: String(limit) });
    const { products } = await this.#call('GET', `/v1/products?${query}`);
    return products;
  }

  /**
   * What never changes of an instrument: its name, currency, lot and tick. Null if there is none.
   *
   * @param {string} symbol
   * @returns {Promise<InstrumentRow | null>}
   */
  async product(symbol) {
    const known = this.#products.get(symbol);
    if (known) return known;
    // Many others may have a short symbol in theirs.
    const found = (await this.find(symbol, 1_000)).find((product) => product.symbol === symbol);
    if (!found) return null;
    const { displaySymbol: name, settlementCurrency: currency, lotSize: lot, tickSize } = found;
    const decimals = tickSize.split('.')[1]?.length ?? 0;
    const row = { symbol, name, currency, lot, decimals, tick: Number(tickSize) };
    this.#products.set(symbol, row);
    return row;
  }

  /**
   * The day of an instrument so far.
   *
   * @param {string} symbol
   * @returns {Promise<InstrumentRow>}
   */
  async day(symbol) {
    /** @type {Ticker} */
    const { phase, last, previous, high, low, volume } = await this.#call(
      'GET',
      `/v1/marketdata/ticker?symbol=${encodeURIComponent(symbol)}`,
    );
    const number = (/** @type {string | null} */ price) => (price === null ? null : Number(price));
    return {
      symbol,
      phase,
      last: number(last),
      previous: number(previous),
      high: number(high),
      low: number(low),
      volume: Number(volume),
    };
  }

  /**
   * @param {string} method
   * @param {string} path
   * @param {object} [body]
   */
  async #call(method, path, body) {
    for (;;) {
      const response = await fetch(path, {
        method,
        headers: body && { 'content-type': 'application/json' },
        body: body && JSON.stringify(body),
        signal: AbortSignal.timeout(ANSWER_MAX_MS),
      }).catch(() => null);
      const answer = await response?.json().catch(() => null);
      if (response?.ok && answer) return answer;
      if (response?.status === 401) this.#model.signOut();
      if (response?.status !== 429) throw errorOf(answer);
      // Too many requests: nothing was done. Canceling a long list of orders comes here.
      const seconds = Number(response.headers.get('retry-after')) || 1;
      await pause(seconds * 1_000);
    }
  }
}

/**
 * Why something was not done, as a sentence for people.
 *
 * @param {Refusal | null | undefined} refusal
 */
function errorOf(refusal) {
  if (!refusal?.message || refusal.code === 'ORDER_STATUS_UNKNOWN') {
    return new NoAnswer('No response from the exchange. Check your open orders.');
  }
  const { message } = refusal;
  const end = message.endsWith('.') ? '' : '.';
  return new Error(`${message[0].toUpperCase()}${message.slice(1)}${end}`);
}

/** Unlike `crypto.randomUUID` this works without TLS too, as in a laboratory. */
function newId() {
  return crypto.getRandomValues(new Uint32Array(3)).join('-');
}

/** @param {number} ms */
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
