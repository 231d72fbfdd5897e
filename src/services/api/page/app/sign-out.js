// Ends the browser's session. A script cannot remove its cookie, so the page sets a mark with which
// the server ignores it. The mark stays until the server has ended the session. A new sign-in ends
// that session too, and removes the mark.

import { REQUEST_TIMEOUT_MS } from './exchange.js';

const MARK = 'rialto-signed-out=1';
/** No session lasts longer. */
const SESSION_SECONDS = 12 * 3_600;

export const isSigningOut = () => document.cookie.includes(MARK);

export function beginSignOut() {
  document.cookie = `${MARK}; Path=/; Max-Age=${SESSION_SECONDS}; SameSite=Strict`;
}

/** Asks the server once. Each attempt needs the mark, or it could end a newer session. */
export async function pursueSignOut() {
  if (!isSigningOut()) return;
  const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
  const response = await fetch('/v1/session', { method: 'DELETE', signal }).catch(() => null);
  const hasEnded = response?.status === 204 || response?.status === 401;
  if (hasEnded) document.cookie = `${MARK}; Path=/; Max-Age=0`;
}
