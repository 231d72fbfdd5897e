// Cancels the orders that were open at a press, each by its id, so that no repetition and no late
// delivery can reach an order that was entered afterwards. A cancel is idempotent.

import { NoResponse, codeOf, pause, statusOf } from '../exchange.js';
import { describe, endingOf, isOpen } from './order.js';
import { reasonOf } from './refusals.js';

/** @import { Order } from '../../messages' */
/** @import { Model } from '../model.js' */
/** @import { PendingRequest } from './pending.js' */
/** @import { Client, Ending } from './requests.js' */

/** Rounds while order entry says that it is unavailable: in a failover, or as a day begins. */
const ROUNDS_MAX = 8;
const ROUND_PAUSE_MS = 700;
/** A browser has no more connections to a server, and a queued request could time out. */
const PARALLEL = 6;

export class Cancellation {
  #client;
  #model;
  #request;
  /** The last state of each ended order; null if that is not known. @type {(Order | null)[]} */
  #ended = [];
  /** The refusals, by the order's id. @type {Map<string, unknown>} */
  #refused = new Map();
  /** The orders without an outcome. */
  #left;

  /**
   * @param {Client} client
   * @param {Model} model
   * @param {PendingRequest} request
   */
  constructor(client, model, request) {
    this.#client = client;
    this.#model = model;
    this.#request = request;
    this.#left = new Set(request.orderIds);
  }

  /**
   * Goes on until every order has an outcome. Without a session it waits for the next one.
   *
   * @returns {Promise<Ending | null>} null if the browser belongs to another account by now
   */
  async run() {
    for (let round = 1; this.#model.pending.has(this.#request); round += 1) {
      const queue = [...this.#left].values();
      const work = async () => {
        for (const orderId of queue) await this.#attempt(orderId, round);
      };
      await Promise.all(Array.from({ length: PARALLEL }, work));
      if (this.#left.size === 0) return this.#ending();
      await pause(ROUND_PAUSE_MS);
    }
    return null;
  }

  /**
   * @param {string} orderId
   * @param {number} round
   */
  async #attempt(orderId, round) {
    if (this.#model.account?.number !== this.#request.account) {
      this.#model.pending.doubt(this.#request);
      return;
    }
    try {
      this.#ended.push(await this.#cancel(orderId));
    } catch (error) {
      const status = statusOf(error);
      if (error instanceof NoResponse || status === 401) {
        this.#model.pending.doubt(this.#request);
        return;
      }
      // That a later attempt finds the exchange unavailable says nothing about a lost one.
      if (status === 503 && this.#request.isInDoubt) return;
      const mayPass = status === 503 || isTooLate(error);
      if (mayPass && round < ROUNDS_MAX) return;
      this.#refused.set(orderId, error);
    }
    this.#left.delete(orderId);
  }

  /**
   * Cancels an order, or the one that has replaced it. Returns that order once it has ended.
   *
   * @param {string} orderId
   * @returns {Promise<Order | null>}
   */
  async #cancel(orderId) {
    const known = this.#model.blotter.order(orderId);
    if (known && !isOpen(known)) return known;
    const id = known?.orderId ?? orderId;
    try {
      return await this.#client.cancel(id);
    } catch (error) {
      if (codeOf(error) === 'ORDER_NOT_FOUND') return null;
      if (!isTooLate(error)) throw error;
      /** @type {Order} */
      const order = await this.#client.call('GET', `/v1/order/${id}`).catch((failure) => {
        // Only the stream can then name the replacement, which was made on an earlier day.
        throw statusOf(failure) === 404 ? error : failure;
      });
      if (isOpen(order)) throw error;
      return order.replacedBy ? this.#cancel(order.replacedBy) : order;
    }
  }

  /** @returns {Ending} */
  #ending() {
    const isSingle = this.#request.orderIds.length === 1;
    const errors = [...this.#refused.values()];
    if (errors.length > 0) {
      const failure = this.#ended.length > 0 ? 'Not all canceled.' : 'Not canceled.';
      const text = `${failure} ${reasonOf(errors[0]).text}`;
      // The page cannot tell when a replacement that it does not know ends.
      if (errors.some(isTooLate)) return { text };
      return { text, whileOpen: [...this.#refused.keys()], countsOpen: !isSingle };
    }
    if (!isSingle) return { text: 'None of them is open any more.', isExpected: true };
    const [order] = this.#ended;
    if (!order) return { text: 'The order is no longer open.' };
    const about = { id: cancelIdOf(order), subject: describe(order) };
    if (order.status === 'FILLED') return { ...about, text: 'Not canceled. It had been filled.' };
    return { ...about, text: endingOf(order), isExpected: true };
  }
}

/** @param {{ orderId: string }} order the id of the request that cancels it, and of its notice */
export const cancelIdOf = ({ orderId }) => `cancel ${orderId}`;

/** @param {unknown} error of a cancel that has come after a change or the last fill */
const isTooLate = (error) => codeOf(error) === 'ORDER_NOT_OPEN';
