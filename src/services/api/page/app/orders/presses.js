// One press is one act, and it is the act that was aimed at. The second click of a double click and
// a held key press no button. A control with `data-trades`, which trades or cancels, takes no press
// just after it has appeared or moved, or after that attribute has named another order.

import { byId, write } from '../dom.js';

/**
 * The visible part of a control, as its left, top, right and bottom edge, and what it acts on.
 *
 * @typedef {{ edges: number[], subject: string | null }} Place
 */

/** A finger gives no warning. It was aimed at what the screen showed this long ago. */
export const REACTION_MS = 600;
/** No event tells of every change of the layout, so the controls are looked at this often. */
const WATCH_MS = 100;
/** A smaller shift puts nothing else under a finger. */
const SHIFT_PX = 4;
/** Touches that follow each other within this time are one press. A browser counts only three. */
const REPEAT_MS = 350;
const MISS_SHOWN_MS = 4_000;

/** Where each control has stood since when. @type {WeakMap<Element, Place & { since: number }>} */
const places = new WeakMap();

export function mountPresses() {
  const miss = byId('miss');
  /** When the finger or the mouse button went down. @type {number | null} */
  let pressedAt = null;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let missTimer;
  /** @type {{ control: Element | null, aimedAt: number }} */
  let last = { control: null, aimedAt: -Infinity };

  setInterval(watch, WATCH_MS);
  document.addEventListener('visibilitychange', watch);
  addEventListener('pointerdown', ({ timeStamp }) => (pressedAt = timeStamp), true);
  addEventListener('pointercancel', () => (pressedAt = null), true);
  addEventListener('click', onClick, true);
  addEventListener(
    'keydown',
    (event) => {
      if (event.repeat && event.key === 'Enter') ignore(event);
    },
    true,
  );

  /** @param {MouseEvent} event */
  function onClick(event) {
    // A key acts on the control that has the focus, wherever that is.
    if (event.detail === 0) return;
    const target = /** @type {Element} */ (event.target);
    const aimedAt = (pressedAt ?? event.timeStamp) - REACTION_MS;
    pressedAt = null;
    const control = target.closest('[data-trades]');
    if (control) watch();
    const isMiss = control !== null && (places.get(control)?.since ?? Infinity) > aimedAt;
    const isDouble = event.detail > 1 && target.closest('main button, dialog button');
    const isAgain = control !== null && control === last.control;
    const isRepeat = isDouble || (isAgain && aimedAt - last.aimedAt < REPEAT_MS);
    last = { control, aimedAt };
    if (isMiss || isRepeat) ignore(event);
    // What became of the first press stays on the screen.
    if (!isRepeat) showMiss(isMiss);
  }

  /** @param {boolean} isShown above everything, so that it moves nothing */
  function showMiss(isShown) {
    clearTimeout(missTimer);
    miss.togglePopover(isShown);
    if (isShown) missTimer = setTimeout(showMiss, MISS_SHOWN_MS, false);
  }
}

/** @param {Event} event */
function ignore(event) {
  event.preventDefault();
  event.stopPropagation();
}

function watch() {
  // A dialog that opens above another one comes later in the document.
  const front = [...document.querySelectorAll('dialog[open]')].at(-1) ?? document.body;
  for (const control of document.querySelectorAll('[data-trades]')) {
    const place = !document.hidden && front.contains(control) ? placeOf(control) : null;
    const before = places.get(control);
    if (!place) places.delete(control);
    else if (!before || differs(place, before)) {
      places.set(control, { ...place, since: performance.now() });
    }
  }
}

/**
 * @param {Element} control
 * @returns {Place | null} null if none of it is on the screen
 */
function placeOf(control) {
  const box = control.getBoundingClientRect();
  let { top, bottom } = box;
  if (box.width === 0 || bottom <= 0 || top >= innerHeight) return null;
  // A panel that grows uncovers a control without moving it.
  for (
    let part = control.parentElement;
    part && part !== document.body;
    part = part.parentElement
  ) {
    if (getComputedStyle(part).overflowY === 'visible') continue;
    const clip = part.getBoundingClientRect();
    top = Math.max(top, clip.top);
    bottom = Math.min(bottom, clip.bottom);
  }
  const subject = control.getAttribute('data-trades');
  return top < bottom ? { edges: [box.left, top, box.right, bottom], subject } : null;
}

/** @type {(one: Place, other: Place) => boolean} */
const differs = (one, other) =>
  one.subject !== other.subject ||
  one.edges.some((edge, at) => Math.abs(edge - other.edges[at]) > SHIFT_PX);

/**
 * Asks before an act, if there are warnings. Enter alone goes back.
 *
 * @param {string} act
 * @param {string[]} warnings
 * @param {string} [label] of the button that agrees
 * @returns {Promise<boolean>}
 */
export async function confirmed(act, warnings, label = 'Send it') {
  if (warnings.length === 0) return true;
  const dialog = byId('confirm', HTMLDialogElement);
  write(byId('confirm-title'), `${act}?`);
  write(byId('warnings'), warnings.join(' '));
  write(byId('confirm-send'), label);
  dialog.returnValue = '';
  dialog.showModal();
  await new Promise((resolve) => {
    dialog.addEventListener('close', resolve, { once: true });
  });
  return dialog.returnValue === 'send';
}
