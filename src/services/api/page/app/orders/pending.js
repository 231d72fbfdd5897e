// The orders, changes and cancels whose outcome is not known yet. They are stored, so that the page
// goes on with them after a reload and a new sign-in.

import { store, storedList } from '../storage.js';

/**
 * @typedef {object} PendingRequest
 * @property {string} id the `clientOrderId` of an order or a change
 * @property {'order' | 'change' | 'cancel'} kind
 * @property {number} account
 * @property {string} symbol empty for a cancel of several orders
 * @property {import('../../messages').Side} [side] of an order or a change
 * @property {string} [price] the limit that it asks for
 * @property {number} [shares] that it adds to the account's open orders
 * @property {string[]} orderIds the open orders that it acts on
 * @property {string} text the order in words
 * @property {string} [terms] equal for two requests that ask for the same
 * @property {number} time the exchange's time shortly before it was sent
 * @property {number} sentAt by this device's clock
 * @property {boolean} isInDoubt whether its answer is lost
 * @property {boolean} [isSlow] whether its answer takes long enough to be remarked on
 */

const STORAGE_KEY = 'pending';
const SLOW_MS = 1_000;

export class Pending {
  /** @type {Map<string, PendingRequest>} */
  #requests = new Map();
  /** Resolves the promises of `add`. @type {Map<string, () => void>} */
  #waiters = new Map();
  /** False in a simulation, whose orders must not be looked for at a real exchange. */
  #isStored = false;
  #onChange;

  /** @param {() => void} onChange */
  constructor(onChange) {
    this.#onChange = onChange;
  }

  /** Takes over the stored requests, which are all in doubt, and returns them. */
  restore() {
    this.#isStored = true;
    for (const request of read()) this.#requests.set(request.id, { ...request, isInDoubt: true });
    return this.all();
  }

  /** @param {string} id */
  get(id) {
    return this.#requests.get(id);
  }

  /** @param {PendingRequest} request */
  has(request) {
    return this.#requests.get(request.id) === request;
  }

  all() {
    return [...this.#requests.values()];
  }

  /**
   * @param {PendingRequest} request
   * @returns {Promise<void>} resolves once the request has an outcome or is in doubt
   */
  add(request) {
    this.#requests.set(request.id, request);
    // Other tabs store their requests under the same key.
    this.#write([...othersThan(request), request]);
    setTimeout(() => {
      request.isSlow = true;
      if (this.has(request)) this.#onChange();
    }, SLOW_MS);
    this.#onChange();
    return new Promise((resolve) => {
      this.#waiters.set(request.id, resolve);
    });
  }

  /** @param {PendingRequest} request */
  doubt(request) {
    if (request.isInDoubt) return;
    request.isInDoubt = true;
    this.#release(request);
  }

  /** @param {PendingRequest} request */
  remove(request) {
    this.#requests.delete(request.id);
    this.#write(othersThan(request));
    this.#release(request);
  }

  /** @param {PendingRequest} request */
  #release({ id }) {
    this.#waiters.get(id)?.();
    this.#waiters.delete(id);
    this.#onChange();
  }

  /** @param {PendingRequest[]} requests */
  #write(requests) {
    if (this.#isStored) store(STORAGE_KEY, JSON.stringify(requests));
  }
}

/** @returns {PendingRequest[]} */
const read = () => storedList(STORAGE_KEY).filter((request) => request?.id);

/** @param {PendingRequest} request */
const othersThan = (request) => read().filter(({ id }) => id !== request.id);
