// The dialog that changes an open order. It sends only the fields that the customer has edited, so
// that a fill or a bust cannot make a change of price a change of size.

import { byId, useField, valuesOf, write } from '../dom.js';
import { whole } from '../format.js';
import {
  describe,
  holdWarnings,
  isOpen,
  openOf,
  protectionOf,
  restingPrice,
  stopWarnings,
  termsOf,
  validateOrder,
  warningsOf,
} from '../orders/order.js';
import { confirmed } from '../orders/presses.js';
import { showProblem } from './order-problem.js';

/** @import { Instrument, Order, Terms } from '../../messages' */
/** @import { ValidationError } from '../orders/order.js' */
/**
 * `protection` is in basis points from a stop price to its limit, once that is known.
 *
 * @typedef {{ orderId: string, terms: Partial<Terms>, isBusy: boolean, protection?: number }} Edit
 */

const NAMES = /** @type {const} */ (['quantity', 'price', 'stopPrice']);
/** The least time in which somebody reads a refusal. */
const READING_MS = 1_000;

/**
 * @param {import('../model.js').Model} model
 * @param {import('./panel').Actions} actions
 * @returns {import('./panel').Panel & { open: import('./panel').Actions['change'] }}
 */
export function mountChange(model, actions) {
  const dialog = byId('change', HTMLDialogElement);
  const form = byId('change-form', HTMLFormElement);
  /** The order in the dialog, with the terms that its fields began with. @type {Edit} */
  let edit;

  byId('change-back').addEventListener('click', () => dialog.close());
  form.addEventListener('input', () => {
    showProblem(form, null);
    draw();
  });
  form.addEventListener('submit', async (event) => {
    event.preventDefault();
    const own = edit;
    if (own.isBusy) return;
    own.isBusy = true;
    draw();
    const isDone = await submit(own);
    own.isBusy = false;
    if (isDone && edit === own) dialog.close();
    draw();
  });

  return { shows: ['orders', 'instruments', 'pending'], draw, open };

  /** @type {import('./panel').Actions['change']} */
  function open(order) {
    edit = { orderId: order.orderId, terms: editableTerms(order), isBusy: false };
    if (!model.instruments.has(order.symbol)) actions.select(order.symbol);
    const title = `${model.titleOf(order.symbol)}, ${describe(order).toLowerCase()}`;
    write(byId('change-title'), `Change: ${title}`);
    for (const name of NAMES) {
      const field = /** @type {HTMLInputElement} */ (form.elements.namedItem(name));
      field.value = edit.terms[name] ?? '';
      useField(field, Boolean(field.value));
    }
    if (order.protectionPrice && !order.triggered) askProtection(edit, order.symbol);
    showProblem(form, null);
    dialog.showModal();
    draw();
    return new Promise((resolve) => {
      dialog.addEventListener('close', () => resolve(), { once: true });
    });
  }

  /**
   * @param {Edit} own
   * @param {string} symbol
   */
  async function askProtection(own, symbol) {
    const path = `/v1/account/protection?symbol=${encodeURIComponent(symbol)}`;
    // Without an answer the dialog names no limit.
    const { basisPoints } = await actions.call('GET', path).catch(() => ({}));
    own.protection = basisPoints ?? undefined;
    draw();
  }

  /** The order as it is now, and the edits: as typed, and as the server takes them. */
  function read() {
    const order = model.orders.get(edit.orderId);
    const instrument = model.instruments.get(order?.symbol ?? '');
    if (!order || !instrument) return null;
    const all = valuesOf(form);
    const terms = termsOf(instrument, all);
    const edited = NAMES.filter(
      (name) => name in all && Number(terms[name]) !== Number(edit.terms[name]),
    );
    const pick = (/** @type {Partial<Terms>} */ values) =>
      /** @type {Partial<Terms>} */ (
        Object.fromEntries(edited.map((name) => [name, values[name]]))
      );
    return { order, instrument, typed: pick(all), changes: pick(terms) };
  }

  function draw() {
    if (!dialog.open) return;
    byId('change-send').ariaDisabled = String(edit.isBusy);
    const now = read();
    const isSlow = model.requests.some((it) => it.isSlow && it.orderIds.includes(edit.orderId));
    if (edit.isBusy && isSlow) write(byId('change-result'), 'Sent. Waiting for the exchange.');
    else if (now) write(byId('change-result'), resultOf(now, edit.protection));
    else if (!edit.isBusy) write(byId('change-result'), obstacle());
  }

  function obstacle() {
    const order = model.blotter.order(edit.orderId);
    if (!order || !isOpen(order)) return 'This order is no longer open.';
    if (order.orderId !== edit.orderId) return 'This order has been changed meanwhile.';
    return 'The rules of this symbol are not known yet.';
  }

  /**
   * @param {Edit} own
   * @returns {Promise<boolean>} whether the dialog has done its job
   */
  async function submit(own) {
    const now = read();
    const problem = now ? problemOf(now.instrument, now.order, now.typed, now.changes) : null;
    showProblem(form, now ? problem : { text: `Not changed. ${obstacle()}` });
    if (!now || problem) return false;
    const { order, instrument, changes } = now;
    // A replace with the same terms would only lose the place in the queue.
    if (Object.keys(changes).length === 0) return true;
    const title = `${model.titleOf(order.symbol)}: ${describe(changed(order, changes))}`;
    const free = model.freeCash(instrument.currency);
    if (!(await confirmed(title, warningsOfChange(instrument, order, changes, free)))) return false;
    let isRefusedHere = false;
    await actions.replace(order, changes, (refusal, notify) => {
      isRefusedHere = dialog.open && edit === own;
      if (!isRefusedHere) return notify();
      // A customer who was about to close the dialog has not read it.
      dialog.addEventListener('close', notify, {
        once: true,
        signal: AbortSignal.timeout(READING_MS),
      });
      return showProblem(form, refusal);
    });
    return !isRefusedHere;
  }
}

/**
 * The terms that can be changed. The quantity is the filled and the open shares, without busted
 * ones. A triggered stop order is changed like a limit order.
 *
 * @param {Order} order
 * @returns {Terms}
 */
function editableTerms(order) {
  return {
    quantity: String(Number(order.executedQuantity) + openOf(order)),
    price: restingPrice(order) ?? order.price ?? undefined,
    stopPrice: order.triggered ? undefined : order.stopPrice,
  };
}

/**
 * The open part of an order after a change.
 *
 * @param {Order} order
 * @param {Partial<Terms>} changes
 */
function changed(order, changes) {
  const terms = { ...editableTerms(order), ...changes };
  const open = Number(terms.quantity) - Number(order.executedQuantity);
  return { ...terms, side: order.side, quantity: open > 0 ? String(open) : '' };
}

/**
 * The limit that a waiting stop order has after a change. The exchange computes it anew, unless
 * the order only gets smaller.
 *
 * @param {{ instrument: Instrument, order: Order, changes: Partial<Terms> }} edited
 * @param {number} [protection]
 */
function limitAfter({ instrument, order, changes }, protection) {
  if (!order.protectionPrice || order.triggered) return undefined;
  const grows = Number(changes.quantity) > Number(editableTerms(order).quantity);
  if (changes.stopPrice === undefined && !grows) return order.protectionPrice;
  const stop = Number(changes.stopPrice ?? order.stopPrice);
  if (protection === undefined || !(stop > 0)) return undefined;
  return protectionOf(instrument, order.side, stop, protection);
}

/** @type {(...edit: Parameters<typeof limitAfter>) => string} */
function resultOf(edited, protection) {
  const { order, changes } = edited;
  const after = { ...changed(order, changes), protectionPrice: limitAfter(edited, protection) };
  const executed = Number(order.executedQuantity);
  const filled = executed > 0 ? `Filled so far: ${whole(executed)}. ` : '';
  return `${filled}Open after the change: ${describe(after).toLowerCase()}.`;
}

/**
 * @param {Instrument} instrument
 * @param {Order} order
 * @param {Partial<Terms>} typed
 * @param {Partial<Terms>} changes
 * @returns {ValidationError | null}
 */
function problemOf(instrument, order, typed, changes) {
  const executed = Number(order.executedQuantity);
  if (changes.quantity && Number(changes.quantity) <= executed) {
    const text = `${whole(executed)} are filled already. Write more, or cancel the order.`;
    return { field: 'quantity', text };
  }
  const odd = [executed + openOf(order), executed];
  return validateOrder(instrument, typed.quantity, typed.price, typed.stopPrice, odd);
}

/**
 * The reasons to ask before a change is sent.
 *
 * @param {Instrument} instrument
 * @param {Order} order
 * @param {Partial<Terms>} changes
 * @param {number} free cash
 */
function warningsOfChange(instrument, order, changes, free) {
  const prices = [changes.price, changes.stopPrice].filter(Boolean).map(Number);
  // A waiting stop order holds cash at its limit, which moves with the stop price.
  const margin = Number(order.protectionPrice) / Number(order.stopPrice) || 1;
  const held = (/** @type {Terms} */ { quantity, price, stopPrice }) =>
    Number(quantity) * (price ? Number(price) : Number(stopPrice) * margin);
  const after = changed(order, changes);
  const more = order.side === 'BUY' ? held(after) - held(changed(order, {})) : 0;
  const warnings = warningsOf(instrument, order.side, prices, more > 0 ? more / free : 0);
  if (more > 0 && !order.protectionPrice) {
    const quantity = String(more / Number(after.stopPrice));
    warnings.push(...holdWarnings(instrument, { ...after, quantity }, free));
  }
  if (prices.length > 0) warnings.push(...stopWarnings(after));
  return warnings;
}
