// The KYC application, and its state. The browser keeps only the receipt, no personal data.

import { byId, onSubmit, useField, write } from '../dom.js';
import { hex } from '../format.js';
import { store, stored } from '../storage.js';
import { needsTls } from './access.js';

/** @type {Record<string, string>} */
const STATES = {
  PENDING: 'waits for a decision.',
  APPROVED: 'is approved. The exchange gives you an API key or a sign-in link for account',
  REFUSED: 'was refused.',
  SUSPENDED: 'led to a suspended account:',
};
/** Regions of the browser that ISO 3166 lacks. */
const NO_COUNTRIES = 'AC CP CQ DG EA EU EZ IC QO TA UN XA XB ZZ';
const POLL_MS = 5_000;

/** @type {import('./panel').Mount} */
export function mountApplication(model, actions) {
  const [form, lookUp] = ['apply', 'look-up'].map((id) => byId(id, HTMLFormElement));
  const [receipt, documents] = ['receipt', 'documents'].map((id) => byId(id, HTMLInputElement));
  useField(documents, isSecureContext);
  receipt.value = stored('application') ?? '';
  /** When the state is next asked for. */
  let due = receipt.value ? 0 : Infinity;

  onSubmit(form, async (typed) => {
    const { street, city, postalCode, country, exposed, ...person } = Object.fromEntries(
      Object.entries(typed).filter(([, text]) => text),
    );
    const body = {
      ...person,
      address: { street, city, postalCode, country },
      politicallyExposed: exposed === 'yes',
      documents: await Promise.all([...(documents.files ?? [])].map(documentOf)),
    };
    const { applicationId, secret } = await actions.call('POST', '/v1/application', body);
    store('application', (receipt.value = `${applicationId}-${secret}`));
    form.reset();
    receipt.focus();
    lookUp.requestSubmit();
  });
  receipt.addEventListener('input', () => {
    due = Infinity;
    form.hidden = false;
    write(byId('application'), '');
  });
  onSubmit(lookUp, async (typed) => {
    due = Infinity;
    const [id, secret] = typed.receipt.split('-');
    const { status, account } = await actions.call('GET', `/v1/application/${id}`, undefined, {
      'x-application-secret': secret,
    });
    write(
      byId('application'),
      `Application ${id} ${STATES[status]}${account ? ` ${account}.` : ''}`,
    );
    form.hidden = status !== 'REFUSED';
    if (status === 'PENDING') due = performance.now() + POLL_MS;
  });

  return {
    shows: ['account', 'stats'],
    draw() {
      if (model.signedOut === null || needsTls(model)) return;
      for (const list of form.querySelectorAll('select.countries')) {
        if (list.children.length === 1) list.append(...countries());
      }
      if (performance.now() >= due) lookUp.requestSubmit();
    },
  };
}

/** @param {File} file */
async function documentOf(file) {
  return {
    kind: 'OTHER',
    sha256: hex(await crypto.subtle.digest('SHA-256', await file.arrayBuffer())),
  };
}

function countries() {
  const names = new Intl.DisplayNames('en', { type: 'region', fallback: 'none' });
  const letters = [...'ABCDEFGHIJKLMNOPQRSTUVWXYZ'];
  return letters
    .flatMap((first) => letters.map((second) => first + second))
    .filter(
      (code) =>
        names.of(code) &&
        new Intl.Locale(`und-${code}`).region === code &&
        !NO_COUNTRIES.includes(code),
    )
    .map((code) => new Option(names.of(code), code))
    .sort((one, other) => one.text.localeCompare(other.text));
}
