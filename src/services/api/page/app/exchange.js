// The page's API client: the WebSocket stream and the REST calls.

import { sentence } from './format.js';
import { Stream } from './stream.js';

/**
 * @import {
 *   NewOrder, Order, OrderResponse, Product, Problem, Subscription, Terms,
 * } from '../messages'
 */
/** @import { Model } from './model.js' */

/** Request timeout; longer than the server's own timeout for an order. */
export const REQUEST_TIMEOUT_MS = 10_000;

/** A request got no usable answer, so the server may have carried it out. */
export class NoResponse extends Error {
  constructor() {
    super('No response from the exchange.');
  }
}

/** The server has not carried a request out. */
export class Refusal extends Error {
  /**
   * @param {number} status
   * @param {Problem} problem
   */
  constructor(status, { code, message }) {
    super(sentence(message));
    this.code = code;
    this.status = status;
  }
}

/**
 * The HTTP status with which a call was refused; null if it got no answer.
 *
 * @param {unknown} error
 */
export const statusOf = (error) => (error instanceof Refusal ? error.status : null);

/**
 * The code with which a call was refused; empty if it got no answer.
 *
 * @param {unknown} error
 */
export const codeOf = (error) => (error instanceof Refusal ? error.code : '');

/** @param {unknown} error */
export const isRemoved = (error) => error instanceof Refusal && error.code === 'HISTORY_REMOVED';

export class Exchange {
  #model;
  #stream;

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

  /** @param {NewOrder & { clientOrderId: string }} order */
  enter(order) {
    return this.#send('POST', '/v1/order', order);
  }

  /**
   * @param {string} orderId
   * @param {Partial<Terms> & { clientOrderId: string }} terms
   */
  replace(orderId, terms) {
    return this.#send('PUT', `/v1/order/${encodeURIComponent(orderId)}`, terms);
  }

  /**
   * @param {string} method
   * @param {string} path
   * @param {object} body
   * @returns {Promise<OrderResponse>}
   */
  async #send(method, path, body) {
    performance.clearResourceTimings();
    const answer = await this.call(method, path, body);
    if (answer.exchangeNs > 0) this.#measure(path, answer.exchangeNs);
    return answer;
  }

  /**
   * Takes the round trip from the browser's network stack, which no redraw delays.
   *
   * @param {string} path
   * @param {number} inside
   */
  #measure(path, inside) {
    new PerformanceObserver((list, observer) => {
      const entry = list.getEntriesByName(new URL(path, location.href).href).at(-1);
      if (!(entry instanceof PerformanceResourceTiming)) return;
      observer.disconnect();
      this.#model.addRoundTrip({ total: (entry.responseStart - entry.requestStart) * 1e6, inside });
    }).observe({ type: 'resource', buffered: true });
  }

  /**
   * @param {string} orderId
   * @returns {Promise<Order>}
   */
  cancel(orderId) {
    return this.call('DELETE', `/v1/order/${encodeURIComponent(orderId)}`);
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
    const { products } = await this.call('GET', `/v1/products?${query}`);
    return products;
  }

  /**
   * @param {string} method
   * @param {string} path
   * @param {object} [body]
   * @param {Record<string, string>} [headers]
   */
  async call(method, path, body, headers) {
    const { account } = this.#model;
    for (;;) {
      const response = await fetch(path, {
        method,
        headers: {
          ...headers,
          ...(account && { 'x-account': String(account.number) }),
          ...(body && { 'content-type': 'application/json' }),
        },
        body: body && JSON.stringify(body),
        signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
      }).catch(() => null);
      const answer = response?.status === 204 ? {} : await response?.json().catch(() => null);
      if (response?.ok && answer) return answer;
      if (!response || !answer?.message || answer.code === 'ORDER_STATUS_UNKNOWN') {
        throw new NoResponse();
      }
      if (answer.code === 'NOT_SIGNED_IN') this.#model.signOut(answer);
      // Rate-limited, so the request had no effect.
      const wait = (Number(response.headers.get('retry-after')) || 1) * 1_000;
      if (response.status !== 429 || wait > REQUEST_TIMEOUT_MS) {
        throw new Refusal(response.status, answer);
      }
      await pause(wait);
    }
  }
}

/** @param {number} ms */
export const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
