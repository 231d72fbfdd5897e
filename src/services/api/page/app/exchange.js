// The page's API client: the WebSocket stream and the REST calls.

import { sentence } from './format.js';
import { Stream } from './stream.js';

/** @import { NewOrder, OrderResponse, Product, Problem, Subscription, Terms } from '../messages' */
/** @import { Model } from './model.js' */

/** Request timeout; longer than the server's own timeout for an order. */
const REQUEST_TIMEOUT_MS = 10_000;
/** Attempts for an order that gets no response. Its `clientOrderId` makes retries idempotent. */
const ORDER_ATTEMPTS = 3;
/** Delay between attempts; long enough for a failover. */
const ATTEMPT_PAUSE_MS = 700;
/** Attempts for a cancel while order entry does not answer: in a failover, or as a day begins. */
const CANCEL_ATTEMPTS = 8;

const NO_RESPONSE = 'No response from the exchange.';
const IN_DOUBT = `${NO_RESPONSE} Check your open orders.`;

/** The server has not carried a request out. */
class Refusal extends Error {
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

  /**
   * Submits an order. Like all calls, it throws an error whose message is meant for the trader.
   *
   * @param {NewOrder} order
   * @returns {Promise<OrderResponse>}
   */
  enter(order) {
    return this.#send('POST', '/v1/order', order);
  }

  /**
   * @param {string} orderId
   * @param {Partial<Terms>} terms
   */
  replace(orderId, terms) {
    return this.#send('PUT', `/v1/order/${encodeURIComponent(orderId)}`, terms);
  }

  /**
   * @param {string} method
   * @param {string} path
   * @param {object} terms
   * @returns {Promise<OrderResponse>}
   */
  async #send(method, path, terms) {
    const body = { ...terms, clientOrderId: newId() };
    for (let attempt = 1; attempt <= ORDER_ATTEMPTS; attempt += 1) {
      try {
        performance.clearResourceTimings();
        const answer = await this.call(method, path, body);
        if (answer.exchangeNs > 0) this.#measure(path, answer.exchangeNs);
        return answer;
      } catch (error) {
        // That a later attempt was not executed says nothing about the first.
        if (error instanceof Refusal && (attempt === 1 || error.status === 422)) throw error;
      }
      if (attempt < ORDER_ATTEMPTS) await pause(ATTEMPT_PAUSE_MS);
    }
    throw new Error(IN_DOUBT);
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

  /** @param {string} orderId */
  async cancel(orderId) {
    await this.#cancel(`/v1/order/${encodeURIComponent(orderId)}`);
  }

  async cancelAll() {
    const { open } = await this.#cancel('/v1/orders');
    if (open.length > 0) {
      throw new Error(`${open.length} stay open: locked in an auction, or of another port.`);
    }
  }

  /**
   * Unlike an order, a cancel is still wanted some seconds later.
   *
   * @param {string} path
   */
  async #cancel(path) {
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await this.call('DELETE', path);
      } catch (error) {
        const isLast = attempt === CANCEL_ATTEMPTS;
        if (error instanceof Refusal && (isLast || error.status !== 503)) throw error;
        if (isLast) throw new Error(IN_DOUBT, { cause: error });
      }
      await pause(ATTEMPT_PAUSE_MS);
    }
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
        throw new Error(NO_RESPONSE);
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

/** Unlike `crypto.randomUUID`, this also works without TLS. */
function newId() {
  return crypto.getRandomValues(new Uint32Array(3)).join('-');
}

/** @param {number} ms */
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
