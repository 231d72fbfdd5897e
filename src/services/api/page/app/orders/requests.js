// Sends orders, changes and cancels, and brings each to a known outcome. If an answer is lost, the
// stream or a query shows what happened. The order's own notice tells of a success, and this module
// tells of every other outcome.

import { Cancellation, cancelIdOf } from './cancellation.js';
import { NoResponse, codeOf, pause, statusOf } from '../exchange.js';
import { whole } from '../format.js';
import { describe, openOf } from './order.js';
import { reasonOf, shortageOf } from './refusals.js';

/** @import { NewOrder, Order, OrderResponse, Terms } from '../../messages' */
/** @import { Exchange } from '../exchange.js' */
/** @import { Model } from '../model.js' */
/** @import { ValidationError } from './order.js' */
/** @import { PendingRequest } from './pending.js' */
/** @typedef {Pick<Exchange, 'enter' | 'replace' | 'cancel' | 'call'>} Client */
/**
 * `id` and `subject` are given if the request has ended with another order than it began with.
 *
 * @typedef {{ id?: string, subject?: string, isExpected?: boolean }
 *   & Pick<import('./news.js').Outcome, 'text' | 'whileOpen' | 'countsOpen'>} Ending
 */
/**
 * Shows a refusal in the form that sent the request. If that form is out of sight, or shows
 * something else by now, it calls `notify`, which makes the refusal a notice.
 *
 * @typedef {(refusal: ValidationError, notify: () => void) => void} ShowRefusal
 */

/** Attempts for an order that gets no response. Its `clientOrderId` makes retries idempotent. */
const ORDER_ATTEMPTS = 3;
const ATTEMPT_PAUSE_MS = 700;
/** No attempt begins later than this after the first, because the order's price gets old. */
const RETRY_MAX_MS = 8_000;
/** Until then an attempt may still be on its way, so a query that finds nothing proves nothing. */
const IN_TRANSIT_MS = 10_000;
const POLL_MS = 1_000;
/** The span of entry times in which an order of an earlier trading day is looked for. */
const SEARCH_MS = 600_000;

const FAILED = { order: 'Not entered.', change: 'Not changed.', cancel: 'Not canceled.' };
const DAY_CHANGED =
  'Its outcome is not known, because its trading day is over. Check your cash and holdings.';

export class Requests {
  #client;
  #model;
  /** The last request that was given up although no rule forbade it. @type {PendingRequest?} */
  #abandoned = null;

  /**
   * @param {Client} client
   * @param {Model} model
   */
  constructor(client, model) {
    this.#client = client;
    this.#model = model;
    if (model.isDemo) return;
    for (const request of model.pending.restore()) {
      if (request.kind === 'cancel') this.#cancel(request);
      else this.#lookUp(request);
    }
  }

  /**
   * Like the other requests, it resolves once there is an outcome, or the request is in doubt.
   *
   * @param {NewOrder} order
   * @param {ShowRefusal} show
   */
  enter(order, show) {
    const { symbol, side, price } = order;
    const terms = JSON.stringify(order);
    const shares = Number(order.quantity);
    const about = { symbol, side, price, shares, terms, text: describe(order) };
    const request = this.#request({ kind: 'order', ...about });
    const send = () => this.#client.enter({ ...order, clientOrderId: request.id });
    return this.#start(request, () => this.#submit(request, send, show));
  }

  /**
   * @param {Order} order
   * @param {Partial<Terms>} changes
   * @param {ShowRefusal} show
   */
  replace(order, changes, show) {
    const terms = JSON.stringify([order.orderId, changes]);
    const total = Number(order.executedQuantity) + openOf(order);
    const shares = Number(changes.quantity ?? total) - total;
    const about = { side: order.side, price: changes.price, shares, terms, ...subjectOf(order) };
    const request = this.#request({ kind: 'change', ...about });
    const send = () =>
      this.#client.replace(order.orderId, { ...changes, clientOrderId: request.id });
    return this.#start(request, () => this.#submit(request, send, show));
  }

  /** @param {Order[]} orders at least one */
  cancel(orders) {
    const about =
      orders.length === 1
        ? { id: cancelIdOf(orders[0]), ...subjectOf(orders[0]) }
        : { symbol: '', text: `${whole(orders.length)} orders` };
    const orderIds = orders.map(({ orderId }) => orderId);
    const request = this.#request({ kind: 'cancel', ...about, orderIds });
    return this.#start(request, () => this.#cancel(request));
  }

  /**
   * @param {Pick<PendingRequest, 'kind' | 'symbol' | 'text'> & Partial<PendingRequest>} about
   * @returns {PendingRequest}
   */
  #request(about) {
    const { account, time } = this.#model;
    return {
      id: about.id ?? this.#idFor(about.terms),
      account: account?.number ?? 0,
      orderIds: [],
      time: time || Date.now(),
      sentAt: Date.now(),
      isInDoubt: false,
      ...about,
    };
  }

  /**
   * A repetition of the abandoned request gets its id. If a network delivers that one after all,
   * the exchange then still enters only one of the two.
   *
   * @param {string} [terms]
   */
  #idFor(terms) {
    const earlier = this.#abandoned;
    if (!earlier || earlier.terms !== terms) return newId();
    this.#abandoned = null;
    const { orders, ended } = this.#model;
    const known = [...orders.values(), ...ended];
    return known.some(({ clientOrderId }) => clientOrderId === earlier.id) ? newId() : earlier.id;
  }

  /**
   * @param {PendingRequest} request
   * @param {() => Promise<void>} run
   */
  #start(request, run) {
    this.#model.news.withdraw(request.id);
    const settled = this.#model.pending.add(request);
    run();
    return settled;
  }

  /**
   * @param {PendingRequest} request
   * @param {() => Promise<OrderResponse>} send
   * @param {ShowRefusal} show
   */
  async #submit(request, send, show) {
    let reason = '';
    for (let attempt = 1; attempt <= ORDER_ATTEMPTS; attempt += 1) {
      try {
        this.#model.blotter.takeAnswer(request, await send());
        return;
      } catch (error) {
        const isRefused = !(error instanceof NoResponse);
        if (isRefused && attempt === 1) {
          this.#refuse(request, error, show);
          return;
        }
        // That a later attempt was refused says nothing about the first.
        if (isRefused) reason = reasonOf(error, shortageOf(request, this.#model)).text;
      }
      await pause(ATTEMPT_PAUSE_MS);
      if (!this.#model.pending.has(request)) return;
      if (Date.now() > request.sentAt + RETRY_MAX_MS) break;
    }
    this.#model.pending.doubt(request);
    await this.#lookUp(request, reason);
  }

  /**
   * @param {PendingRequest} request
   * @param {unknown} error
   * @param {ShowRefusal} show
   */
  #refuse(request, error, show) {
    // A browser resends a request by itself if the connection breaks, so there may have been two.
    if (!this.#model.pending.has(request)) return;
    if (statusOf(error) === 503) this.#abandoned = request;
    const reason = reasonOf(error, shortageOf(request, this.#model));
    const text = `${FAILED[request.kind]} ${reason.text}`;
    this.#model.pending.remove(request);
    show({ ...reason, text }, () => this.#notify(request, { text }));
  }

  /**
   * Asks for an order or a change until its outcome is known, from here or from the stream.
   *
   * @param {PendingRequest} request
   * @param {string} [reason] why the exchange has refused a repetition of it
   */
  async #lookUp(request, reason) {
    while (this.#model.pending.has(request)) {
      const hasArrived = Math.abs(Date.now() - request.sentAt) > IN_TRANSIT_MS;
      try {
        if (this.#model.account?.number === request.account) {
          const order = await this.#find(request, hasArrived);
          if (order) this.#model.blotter.takeAnswer(request, order);
          else if (hasArrived) this.#abandon(request, reason);
        }
      } catch (error) {
        const hasNoHistory = ['NO_HISTORY_HERE', 'HISTORY_REMOVED'].includes(codeOf(error));
        if (hasNoHistory) this.#end(request, { text: DAY_CHANGED });
      }
      await pause(POLL_MS);
    }
  }

  /**
   * The order that a request has made. The server says "not found" only when that is certain, but
   * knows a `clientOrderId` only on its trading day.
   *
   * @param {PendingRequest} request
   * @param {boolean} searchesEarlierDays
   * @returns {Promise<Order | undefined>}
   */
  async #find({ id, time }, searchesEarlierDays) {
    try {
      return await this.#client.call('GET', `/v1/order/client:${id}`);
    } catch (error) {
      if (codeOf(error) !== 'ORDER_NOT_FOUND') throw error;
    }
    const path = `/v1/orders?limit=1000&startTime=${time}&endTime=${time + SEARCH_MS}`;
    for (let after = searchesEarlierDays ? '0' : null; after !== null;) {
      /** @type {{ orders: Order[], next: string | null }} */
      const { orders, next } = await this.#client.call('GET', `${path}&after=${after}`);
      const found = orders.find(({ clientOrderId }) => clientOrderId === id);
      if (found) return found;
      after = next;
    }
    return undefined;
  }

  /**
   * @param {PendingRequest} request
   * @param {string} [reason]
   */
  #abandon(request, reason) {
    if (!this.#model.pending.has(request)) return;
    this.#abandoned = request;
    const text = `${FAILED[request.kind]} ${reason || 'You can send it again.'}`;
    this.#end(request, { text });
  }

  /** @param {PendingRequest} request */
  async #cancel(request) {
    const ending = await new Cancellation(this.#client, this.#model, request).run();
    if (ending) this.#end(request, ending);
  }

  /**
   * @param {PendingRequest} request
   * @param {Ending} ending
   */
  #end(request, ending) {
    if (!this.#model.pending.has(request)) return;
    this.#model.pending.remove(request);
    this.#notify(request, ending);
  }

  /**
   * The notice stays, unless the ending was expected and came without a doubt.
   *
   * @param {PendingRequest} request
   * @param {Ending} ending
   */
  #notify(request, { id = request.id, subject = request.text, text, isExpected, ...truth }) {
    const { symbol, time, isInDoubt } = request;
    const outcome = { symbol, time, text: `${subject}. ${text}`, ...truth };
    this.#model.takeOutcome(id, outcome, isInDoubt || !isExpected);
  }
}

/** @param {Order} order that a change or a cancel acts on */
const subjectOf = (order) => ({
  symbol: order.symbol,
  orderIds: [order.orderId],
  text: describe(order),
});

/** Unlike `crypto.randomUUID`, this also works without TLS. */
const newId = () => crypto.getRandomValues(new Uint32Array(3)).join('-');
