// Signing in with an API key, and out. The secret signs one request, and is neither sent nor kept.

import { byId, onSubmit, write } from '../dom.js';
import { REQUEST_TIMEOUT_MS, codeOf, pause } from '../exchange.js';
import { hex } from '../format.js';
import { FieldError, onValidSubmit } from '../forms.js';
import { poll } from '../poll.js';
import { confirmed } from '../orders/presses.js';
import { beginSignOut, isSigningOut, pursueSignOut } from '../sign-out.js';
import { NEEDS_TLS, SUSPENDED } from '../standing.js';
import { forget, stored } from '../storage.js';

/** @import { Model } from '../model.js' */
/** @import { Actions } from './panel' */

const POLL_MS = 5_000;
const SIGN_OUT_POLL_MS = 1_000;
const SIGNING_OUT =
  'Signing out. The exchange has not yet confirmed that the session has ended. ' +
  'Keep this page open.';
const SIGNED_OUT = 'Signed out. The exchange has ended the session.';
/** Why a sign-in link has failed, in words that stay true. @type {Record<string, string>} */
const LINKS = {
  ACCOUNT_SUSPENDED: 'The account of this sign-in link was suspended when you opened it.',
  INVALID_PARAMETER: 'This sign-in link is incomplete. Copy all of it, or ask for a new one.',
  LINK_USED: 'This sign-in link is used, expired or incomplete. Ask for a new one.',
  TLS_REQUIRED: 'This sign-in link needs HTTPS. Ask the exchange for its HTTPS address.',
  UNKNOWN_KEY:
    'This sign-in link is incomplete, or its key was revoked or replaced. Ask for a new one.',
};
const LINK_FAILED = 'The exchange could not sign you in. Open the link again in a moment.';

/** @type {import('./panel').Mount} */
export function mountAccess(model, actions) {
  poll(SIGN_OUT_POLL_MS, continueSignOut);
  poll(POLL_MS, async () => {
    if (model.signedOut !== SUSPENDED) return;
    await actions.call('GET', '/v1/account');
    location.reload();
  });
  // All tabs share one cookie, but the stream of a tab stays that of its first session.
  const tabs = new BroadcastChannel('account');
  tabs.onmessage = ({ data }) => {
    if (model.isDemo) return;
    if (data === null) leave(model);
    else if (model.account && data !== model.account.number) location.reload();
  };
  // The Back button must not bring back a page that was frozen before the sign-out.
  addEventListener('pageshow', ({ persisted }) => persisted && location.reload());
  let isTold = model.isDemo;
  showLinkFailure();

  // A browser offers its cryptography only to a secure page.
  byId('sign-in').hidden = !isSecureContext;
  byId('link-only').hidden = isSecureContext;
  onValidSubmit(byId('sign-in', HTMLFormElement), checkKey, (key) => signIn(actions, key));
  onSubmit(byId('sign-out', HTMLFormElement), async () => {
    if (!(await mayLoseRequests(model)) || !(await mayLoseReceipt())) return;
    forget();
    if (!model.isDemo) {
      beginSignOut();
      await continueSignOut();
    }
    tabs.postMessage(null);
    leave(model);
  });

  return {
    shows: ['account'],
    draw() {
      if (model.account && !isTold) tabs.postMessage(model.account.number);
      if (model.account && !isSigningOut()) byId('leaving').hidden = true;
      isTold ||= model.account !== null;
      byId('me').dataset.access = accessOf(model);
      byId('me').toggleAttribute('data-needs-tls', model.signedOut === NEEDS_TLS);
      write(byId('cash-title'), model.account ? `Account ${model.account.number}` : 'This browser');
      write(byId('leave'), model.signedOut === '' ? 'Clear this browser' : 'Sign out');
    },
  };
}

/**
 * Decides which parts of the Account view are shown.
 *
 * @param {Model} model
 */
function accessOf({ account, signedOut }) {
  if (account) return 'in';
  if (signedOut === SUSPENDED) return 'suspended';
  return signedOut === null ? '' : 'out';
}

/** @param {Record<string, string>} typed */
function checkKey({ key }) {
  /** @type {import('../forms.js').Faults} */
  const faults = {};
  // A header can carry nothing else.
  if (!/^[ -~]{1,200}$/.test(key)) faults.key = 'A key id has only Latin letters and digits.';
  return faults;
}

/**
 * @param {Actions} actions
 * @param {Record<string, string>} typed
 */
async function signIn(actions, { key, secret }) {
  byId('secret', HTMLInputElement).value = '';
  // The device's clock may be wrong.
  const time = String((await actions.call('GET', '/v1/time')).time);
  const headers = {
    'x-api-key': key,
    'x-timestamp': time,
    'x-signature': await sign(secret, `${time}POST/v1/session`),
  };
  const { path } = await actions.call('POST', '/v1/session', undefined, headers).catch((error) => {
    if (codeOf(error) === 'BAD_SIGNATURE') {
      throw new FieldError('secret', 'This is not the secret of this key.');
    }
    if (codeOf(error) === 'UNKNOWN_KEY') {
      throw new FieldError('key', 'No key has this id. It may have been revoked or replaced.');
    }
    throw error;
  });
  location.assign(path);
}

/** Tells why a sign-in link has failed. A reload does not tell it again. */
function showLinkFailure() {
  const address = new URL(location.href);
  const code = address.searchParams.get('link');
  if (code === null) return;
  write(byId('link-problem'), Object.hasOwn(LINKS, code) ? LINKS[code] : LINK_FAILED);
  address.searchParams.delete('link');
  history.replaceState(null, '', address);
}

/** Makes one attempt at a pending sign-out, and shows how it stands. */
async function continueSignOut() {
  const banner = byId('leaving');
  if (isSigningOut()) {
    banner.hidden = false;
    write(banner, SIGNING_OUT);
    await pursueSignOut();
  }
  if (!isSigningOut()) write(banner, SIGNED_OUT);
}

/**
 * Asks first if requests have no outcome, because a sign-out erases them.
 *
 * @param {Model} model
 */
function mayLoseRequests({ pending }) {
  const warnings = pending
    .all()
    .map(({ symbol, text, kind }) => `The ${kind} has no outcome yet: ${symbol} ${text}.`);
  if (warnings.length > 0) warnings.push('If you sign out, the page gives up on that.');
  return confirmed('Sign out', warnings, 'Sign out anyway');
}

/** Asks first if the browser has the receipt of an application, which may be the only copy. */
async function mayLoseReceipt() {
  const receipt = stored('application');
  if (!receipt) return true;
  const dialog = byId('clear', HTMLDialogElement);
  write(byId('clear-receipt'), receipt);
  dialog.returnValue = '';
  dialog.showModal();
  await new Promise((resolve) => {
    dialog.addEventListener('close', resolve, { once: true });
  });
  return dialog.returnValue === 'clear';
}

/**
 * Loads the page as for a new visitor. Some browsers keep a form's entries over a reload.
 *
 * @param {Model} model
 */
async function leave(model) {
  forget();
  for (const form of document.forms) form.reset();
  history.replaceState(null, '', location.pathname + location.hash);
  // An error page in its place would neither pursue the sign-out nor say how that stands.
  while (!(await isPageServed())) {
    model.signOut();
    // The session has not ended yet, so only the banner of the sign-out may speak of it.
    model.signedOut = '';
    await pause(SIGN_OUT_POLL_MS);
  }
  forget();
  location.reload();
}

async function isPageServed() {
  const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
  const response = await fetch(location.pathname, { cache: 'no-store', signal }).catch(() => null);
  return response?.ok === true;
}

/**
 * @param {string} secret
 * @param {string} text
 */
async function sign(secret, text) {
  const [bytes, hmac] = [new TextEncoder(), { name: 'HMAC', hash: 'SHA-256' }];
  const key = await crypto.subtle.importKey('raw', bytes.encode(secret), hmac, false, ['sign']);
  return hex(await crypto.subtle.sign(hmac, key, bytes.encode(text)));
}
