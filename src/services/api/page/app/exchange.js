// The page's API client: the WebSocket stream and the REST calls.

import { Stream } from './stream.js';

/**
 * @import {
 *   InstrumentRow, NewOrder, OrderResponse, Product, Problem, Subscription, Ticker,
 * } from '../messages'
 */
/** @import { Model } from './model.js' */

/** Request timeout; longer than the server's own timeout for an order. */
const REQUEST_TIMEOUT_MS = 10_000;
/** Attempts for an order that gets no response. Its `clientOrderId` makes retries idempotent. */
const ORDER_ATTEMPTS = 3;
/** Delay between attempts; long enough for a failover. */
const ATTEMPT_PAUSE_MS = 700;

/** The outcome of a request is unknown. */
class NoResponse extends Error {}

export class Exchange {
  #model;
  #stream;
  /** Cache of reference data, by symbol. @type {Map<string, InstrumentRow>} */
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
   * Submits an order. Like all calls, it throws an error whose message is meant for the trader.
   *
   * @param {NewOrder} order
   * @returns {Promise<OrderResponse>}
   */
  async enter(order) {
    const body = { ...order, clientOrderId: newId() };
    for (let attempt = 1; ; attempt += 1) {
      const sent = performance.now();
      try {
        const answer = await this.#call('POST', '/v1/order', body);
        const total = (performance.now() - sent) * 1e6;
        if (answer.exchangeNs > 0) this.#model.addRoundTrip({ total, inside: answer.exchangeNs });
        return answer;
      } catch (error) {
        if (!(error instanceof NoResponse) || attempt === ORDER_ATTEMPTS) throw error;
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
   * @param {number} [limit] maximum number of results
   * @returns {Promise<Product[]>}
   */
  async find(text, limit = 60) {
    const query = new URLSearchParams({ query: text, limit: String(limit) });
    const { products } = await this.#call('GET', `/v1/products?${query}`);
    return products;
  }

  /**
   * An instrument's reference data: name, currency, lots, ticks and limits. Null for an unknown
   * symbol.
   *
   * @param {string} symbol
   * @returns {Promise<InstrumentRow | null>}
   */
  async product(symbol) {
    const known = this.#products.get(symbol);
    if (known) return known;
    // A short symbol can be a substring of many others.
    const found = (await this.find(symbol, 1_000)).find((product) => product.symbol === symbol);
    if (!found) return null;
    const { displaySymbol: name, settlementCurrency: currency, lotSize: lot, tickSize } = found;
    const decimals = tickSize.split('.')[1]?.length ?? 0;
    const { tickTable = [], lowLimit, highLimit, roundLot, isTest } = found;
    /** @type {InstrumentRow} */
    const row = { symbol, name, currency, lot, decimals, tick: Number(tickSize), roundLot, isTest };
    row.ticks = tickTable.map((step) => [Number(step.from), Number(step.tickSize)]);
    row.limits = lowLimit && highLimit ? [Number(lowLimit), Number(highLimit)] : null;
    // Limits change with the day.
    if (!row.limits) this.#products.set(symbol, row);
    return row;
  }

  /**
   * An instrument's statistics for today.
   *
   * @param {string} symbol
   * @returns {Promise<InstrumentRow>}
   */
  async ticker(symbol) {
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
        signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
      }).catch(() => null);
      const answer = await response?.json().catch(() => null);
      if (response?.ok && answer) return answer;
      if (response?.status === 401) this.#model.signOut();
      if (response?.status !== 429) throw errorOf(answer);
      // Rate-limited, so the request had no effect. Canceling many orders at once gets here.
      const seconds = Number(response.headers.get('retry-after')) || 1;
      await pause(seconds * 1_000);
    }
  }
}

/**
 * Turns an error response into an error with a full sentence.
 *
 * @param {Problem | null | undefined} problem
 */
function errorOf(problem) {
  if (!problem?.message || problem.code === 'ORDER_STATUS_UNKNOWN') {
    return new NoResponse('No response from the exchange. Check your open orders.');
  }
  const { message } = problem;
  const end = message.endsWith('.') ? '' : '.';
  return new Error(`${message[0].toUpperCase()}${message.slice(1)}${end}`);
}

/** Unlike `crypto.randomUUID`, this also works without TLS. */
function newId() {
  return crypto.getRandomValues(new Uint32Array(3)).join('-');
}

/** @param {number} ms */
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
