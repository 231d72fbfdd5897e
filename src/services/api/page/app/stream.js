// The WebSocket to the exchange: subscribes, notices silence and loss, and connects again.

/** @import { Channel, Complaint, Message, Subscription } from '../messages' */
/** @import { Model } from './model.js' */

/** The exchange gives a sign of life each second. After this long without one the page says so. */
const STALE_MS = 3_000;
/** After this long without a message the connection is given up: a lost network closes none. */
const SILENCE_MAX_MS = 10_000;
/** Waits before the first, second, third and every later attempt to connect again. */
const RETRY_MS = [500, 1_000, 2_000, 5_000];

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
  /** Frames that the exchange had committed at its last heartbeat. */
  #committed = 0;
  /** To be asked for again after a loss. @type {Map<Channel, Subscription>} */
  #wanted = new Map();
  /** Channels whose snapshot has been asked for and has not arrived. @type {Set<Channel>} */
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
    this.#wanted.set(subscription.channel, subscription);
    this.#ask(subscription);
  }

  #connect() {
    const socket = new WebSocket(this.#url);
    socket.onopen = () => this.#wanted.forEach((subscription) => this.#ask(subscription));
    socket.onmessage = ({ data }) => this.#take(JSON.parse(data));
    socket.onclose = () => this.#reconnect();
    this.#awaitMessage();
    return socket;
  }

  #reconnect() {
    clearTimeout(this.#staleTimer);
    clearTimeout(this.#lossTimer);
    this.#socket.onmessage = this.#socket.onclose = null;
    this.#socket.close();
    this.#model.setLink('lost');
    const wait = RETRY_MS[Math.min(this.#attempts, RETRY_MS.length - 1)];
    this.#attempts += 1;
    setTimeout(() => {
      this.#socket = this.#connect();
    }, wait);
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
   * Whether a message shows that the exchange runs. The server also sends messages while the
   * exchange stands still, but a running exchange commits a frame each second, also without orders.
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

  /** @param {Message | Complaint} message */
  #take(message) {
    this.#attempts = 0;
    this.#awaitMessage();
    if (message.type === 'error') {
      // The session may have ended while the connection was lost.
      if (message.code === 'NOT_SIGNED_IN') this.#model.signOut();
      return;
    }
    if (this.#isSignOfLife(message)) {
      this.#awaitLife();
      this.#model.setLink('live');
    }
    const wanted = this.#wanted.get(message.channel);
    if (!wanted || !isAnswerTo(wanted, message)) return;
    if (message.type === 'snapshot') this.#awaited.delete(message.channel);
    if (this.#awaited.has(message.channel)) return;
    if (!this.#model.apply(message)) this.#ask(wanted);
  }

  /** @param {Subscription} subscription */
  #ask(subscription) {
    if (this.#socket.readyState !== WebSocket.OPEN) return;
    this.#awaited.add(subscription.channel);
    this.#socket.send(JSON.stringify({ op: 'subscribe', ...subscription }));
  }
}

/**
 * False for a message of the last subscription, which was sent before the server got this one.
 *
 * @param {Subscription} wanted
 * @param {Message} message
 */
function isAnswerTo(wanted, message) {
  if ('symbol' in message && 'symbol' in wanted && message.symbol !== wanted.symbol) return false;
  return (
    !('resolution' in message && 'resolution' in wanted) || message.resolution === wanted.resolution
  );
}
