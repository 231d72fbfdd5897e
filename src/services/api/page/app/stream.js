// The WebSocket client: subscribes, detects stale data and lost connections, and reconnects.

import { endsAccess } from './standing.js';

/** @import { Channel, StreamError, Message, Subscription } from '../messages' */
/** @import { Model } from './model.js' */

/** The exchange sends a heartbeat each second. After this long without one the data is stale. */
const STALE_MS = 3_000;
/** Idle timeout. A network failure does not close the socket by itself. */
const SILENCE_MAX_MS = 10_000;
/** Backoff before the first, second, third and every later reconnect. */
const RETRY_MS = [500, 1_000, 2_000, 5_000];
/** The close code with which the server says that the exchange's log does not advance. */
const STALLED = 1013;

export class Stream {
  #url;
  #model;
  /** @type {WebSocket} */
  #socket;
  /** Attempts to connect since the last message. */
  #attempts = 0;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #staleTimer;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #lossTimer;
  /** The commit index at the last heartbeat. */
  #committed = 0;
  /** Subscriptions to restore after a reconnect. @type {Map<Channel, Subscription>} */
  #subscriptions = new Map();
  /** Channels with a pending snapshot. @type {Set<Channel>} */
  #awaited = new Set();

  /**
   * @param {URL} url
   * @param {Model} model
   */
  constructor(url, model) {
    this.#url = url;
    this.#model = model;
    this.#socket = this.#connect();
  }

  /** @param {Subscription} subscription replaces the one that its channel had */
  subscribe(subscription) {
    this.#subscriptions.set(subscription.channel, subscription);
    this.#request(subscription);
  }

  #connect() {
    const socket = new WebSocket(this.#url);
    socket.onopen = () =>
      this.#subscriptions.forEach((subscription) => this.#request(subscription));
    socket.onmessage = ({ data }) => this.#take(JSON.parse(data));
    socket.onclose = ({ code }) => this.#reconnect(code);
    this.#awaitMessage();
    return socket;
  }

  /** @param {number} [code] of the server's Close frame */
  #reconnect(code) {
    clearTimeout(this.#staleTimer);
    clearTimeout(this.#lossTimer);
    this.#socket.onmessage = this.#socket.onclose = null;
    this.#socket.close();
    if (code === STALLED) this.#model.setLink('stalled');
    else if (this.#model.link !== 'stalled') this.#model.setLink('lost');
    const wait = RETRY_MS[Math.min(this.#attempts, RETRY_MS.length - 1)];
    this.#attempts += 1;
    if (code !== STALLED) this.#askWhy();
    setTimeout(() => {
      this.#socket = this.#connect();
    }, wait);
  }

  /** A browser does not tell why a WebSocket was refused, so the page asks for the status. */
  async #askWhy() {
    const attempts = this.#attempts;
    const status = await fetch('/v1/status', { signal: AbortSignal.timeout(STALE_MS) })
      .then((response) => response.json())
      .catch(() => null);
    // A message or another attempt may have come in the meantime.
    if (this.#attempts !== attempts) return;
    this.#model.setLink(status?.live === false ? 'stalled' : 'lost');
  }

  #awaitMessage() {
    clearTimeout(this.#lossTimer);
    this.#lossTimer = setTimeout(() => this.#reconnect(), SILENCE_MAX_MS);
  }

  #awaitLife() {
    clearTimeout(this.#staleTimer);
    this.#staleTimer = setTimeout(() => this.#model.setLink('stale'), STALE_MS);
  }

  /**
   * Whether a message is a heartbeat of the exchange. The server keeps sending while the exchange
   * is down, but only a running exchange commits a frame each second, even without orders.
   *
   * @param {Message} message
   */
  #isSignOfLife(message) {
    if (message.type === 'snapshot' && this.#model.link === 'stale') return false;
    if (message.channel !== 'stats' || !message.cluster) return true;
    const committed = Math.max(...message.cluster.nodes.map((node) => node.committed));
    const isNews = committed !== this.#committed;
    this.#committed = committed;
    return isNews;
  }

  /** @param {Message | StreamError} message */
  #take(message) {
    this.#attempts = 0;
    this.#awaitMessage();
    if (message.type === 'error') {
      // The session may have ended while the connection was lost.
      if (endsAccess(message.code)) this.#model.signOut(message);
      if (message.code === 'SYMBOL_CHANGED') this.#model.rename(message.symbol, message.newSymbol);
      return;
    }
    if (this.#isSignOfLife(message)) {
      this.#awaitLife();
      this.#model.setLink('live');
    }
    const subscription = this.#subscriptions.get(message.channel);
    if (!subscription || !belongsTo(subscription, message)) return;
    if (message.type === 'snapshot') this.#awaited.delete(message.channel);
    if (this.#awaited.has(message.channel)) return;
    if (!this.#model.apply(message)) this.#request(subscription);
  }

  /** @param {Subscription} subscription */
  #request(subscription) {
    if (this.#socket.readyState !== WebSocket.OPEN) return;
    this.#awaited.add(subscription.channel);
    this.#socket.send(JSON.stringify({ op: 'subscribe', ...subscription }));
  }
}

/**
 * False for a message of the previous subscription, sent before the server received this one.
 *
 * @param {Subscription} subscription
 * @param {Message} message
 */
function belongsTo(subscription, message) {
  if ('symbol' in message && 'symbol' in subscription && message.symbol !== subscription.symbol) {
    return false;
  }
  return (
    !('resolution' in message && 'resolution' in subscription) ||
    message.resolution === subscription.resolution
  );
}
