// Signing in with an API key, and out. The secret signs one request, and is neither sent nor kept.

import { byId, messageOf, onSubmit, write } from '../dom.js';
import { statusOf } from '../exchange.js';
import { hex } from '../format.js';
import { forget } from '../storage.js';

const REINSTATED_POLL_MS = 5_000;
/** Why a sign-in link has failed. @type {Record<string, string>} */
const LINKS = {
  LINK_USED: 'This sign-in link has been used or has expired. Ask for a new one.',
  UNKNOWN_KEY: 'The API key of this sign-in link is revoked or suspended.',
  UNAVAILABLE: 'The exchange cannot sign you in now. Open the link again in a moment.',
};

/** @type {import('./panel').Mount} */
export function mountAccess(model, actions) {
  setInterval(async () => {
    if (!model.signedOut?.includes('suspended')) return;
    if (await actions.call('GET', '/v1/account').catch(() => null)) location.reload();
  }, REINSTATED_POLL_MS);
  // All tabs share one cookie, but the stream of a tab stays that of its first session.
  const tabs = new BroadcastChannel('account');
  tabs.onmessage = ({ data }) => {
    if (model.isDemo) return;
    if (data === null) leave();
    else if (model.account && data !== model.account.number) location.reload();
  };
  // The Back button must not bring back a page that was frozen before the sign-out.
  addEventListener('pageshow', ({ persisted }) => persisted && location.reload());
  let isTold = model.isDemo;
  const form = byId('sign-in', HTMLFormElement);
  const failure = new URLSearchParams(location.search).get('link') ?? '';
  write(byId('link-problem'), Object.hasOwn(LINKS, failure) ? LINKS[failure] : '');

  onSubmit(form, async ({ key, secret }) => {
    byId('secret', HTMLInputElement).value = '';
    if (!isSecureContext) {
      throw new Error('A browser signs only on an https page. Use a sign-in link.');
    }
    // The device's clock may be wrong.
    const time = String((await actions.call('GET', '/v1/time')).time);
    const headers = {
      'x-api-key': key,
      'x-timestamp': time,
      'x-signature': await sign(secret, `${time}POST/v1/session`),
    };
    const { path } = await actions
      .call('POST', '/v1/session', undefined, headers)
      .catch((error) => {
        throw error.message.startsWith('X-SIGNATURE')
          ? new Error('This is not the secret of this key.')
          : error;
      });
    location.assign(path);
  });
  onSubmit(byId('sign-out', HTMLFormElement), async () => {
    forget();
    await actions.call('DELETE', '/v1/session').catch((error) => {
      // There was no session to end.
      if (statusOf(error) === 401 || model.isDemo || needsTls(model)) return;
      const remedy = "Try again, or delete this site's cookies.";
      throw new Error(`You may still be signed in. ${messageOf(error)} ${remedy}`);
    });
    tabs.postMessage(null);
    leave();
  });

  return {
    shows: ['account'],
    draw() {
      if (model.account && !isTold) tabs.postMessage(model.account.number);
      isTold ||= model.account !== null;
      byId('me').dataset.access = model.account ? 'in' : model.signedOut === null ? '' : 'out';
      byId('me').toggleAttribute('data-needs-tls', needsTls(model));
      write(byId('cash-title'), model.account ? `Account ${model.account.number}` : 'This browser');
      write(byId('leave'), model.signedOut === '' ? 'Clear this browser' : 'Sign out');
    },
  };
}

/**
 * Whether the server refuses sign-in and applications on this connection.
 *
 * @param {import('../model.js').Model} model
 */
export function needsTls(model) {
  return model.signedOut?.includes('HTTPS') ?? false;
}

/** Loads the page as for a new visitor. Some browsers keep a form's entries over a reload. */
function leave() {
  forget();
  for (const form of document.forms) form.reset();
  history.replaceState(null, '', location.pathname + location.hash);
  location.reload();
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
