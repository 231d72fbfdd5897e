// The KYC application, and its state. The browser keeps only the receipt, no personal data.

import { atField, bodyOf, countries, faultsOf } from '../applicant.js';
import { byId, useField, write } from '../dom.js';
import { codeOf, statusOf } from '../exchange.js';
import { hex } from '../format.js';
import { FieldError, onValidSubmit } from '../forms.js';
import { poll } from '../poll.js';
import { inWords } from '../problems.js';
import { NEEDS_TLS } from '../standing.js';
import { store, stored, unstore } from '../storage.js';

/** @import { Actions } from './panel' */

/** @type {Record<string, string>} */
const STATES = {
  PENDING: 'waits for a decision.',
  APPROVED: 'is approved. The exchange gives you an API key or a sign-in link for account',
  REFUSED: 'was refused.',
  SUSPENDED: 'led to a suspended account:',
};
const RECEIPT = /^(\d{1,18})-([0-9a-f]{32})$/;
const NO_RECEIPT = 'No application has this receipt. Check it for typing errors.';
const POLL_MS = 5_000;

/** @type {import('./panel').Mount} */
export function mountApplication(model, actions) {
  const form = byId('apply', HTMLFormElement);
  const documents = byId('documents', HTMLInputElement);
  const application = new Application(actions);
  let isOffered = false;
  const isVisitor = () => model.signedOut !== null && model.signedOut !== NEEDS_TLS;
  useField(documents, isSecureContext);

  const askNow = poll(POLL_MS, async () => {
    if (!isVisitor() || document.body.dataset.view !== 'me') return;
    await application.refresh();
    if (!isOffered) isOffered = (await actions.call('GET', '/v1/status')).applications !== false;
    byId('applying').dataset.offer = isOffered ? 'yes' : 'no';
  });
  onValidSubmit(
    form,
    (typed) => faultsOf(typed, documents.files?.length ?? 0),
    async (typed) => {
      await application.submit(await bodyOf(typed, [...(documents.files ?? [])]));
      askNow();
    },
  );
  onValidSubmit(byId('look-up', HTMLFormElement), checkReceipt, ({ receipt }) =>
    application.lookUp(receipt),
  );
  byId('receipt').addEventListener('input', () => application.show(''));

  return {
    shows: ['account'],
    draw() {
      if (!isVisitor()) return;
      for (const list of form.querySelectorAll('select.countries')) {
        if (list.children.length === 1) list.append(...countries());
      }
      askNow();
    },
  };
}

/**
 * A browser that has signed in keeps no application: it is decided, or is somebody else's.
 *
 * @type {import('./panel').Mount}
 */
export function mountApplicationEnd(model) {
  return {
    shows: ['account'],
    draw() {
      if (!model.account || model.isDemo) return;
      unstore('application');
      unstore('applying');
      byId('receipt', HTMLInputElement).value = '';
    },
  };
}

/** @param {Record<string, string>} typed */
function checkReceipt({ receipt }) {
  /** @type {import('../forms.js').Faults} */
  const faults = {};
  if (!RECEIPT.test(receipt)) {
    faults.receipt = 'A receipt is a number, a hyphen, and 32 digits and letters from a to f.';
  }
  return faults;
}

/** The application that this browser follows. */
class Application {
  #actions;
  #form = byId('apply', HTMLFormElement);
  #field = byId('receipt', HTMLInputElement);
  /**
   * The secret of an application that was sent and has no receipt yet. It is stored before the
   * request and serves every further attempt, so the server makes one application at most.
   */
  #secret = stored('applying');
  /** Whether it is unknown if the request with that secret has arrived. */
  #isInDoubt = this.#secret !== null;
  /** The receipt whose state may still change. */
  #followed = stored('application');

  /** @param {Actions} actions */
  constructor(actions) {
    this.#actions = actions;
    this.#field.value = this.#followed ?? '';
  }

  /** @param {object} body */
  async submit(body) {
    const isFirstAttempt = this.#secret === null;
    this.#secret ??= hex(crypto.getRandomValues(new Uint8Array(16)).buffer);
    store('applying', this.#secret);
    try {
      const answer = await this.#call('POST', '/v1/application', this.#secret, body);
      this.#takeReceipt(`${answer.applicationId}-${answer.secret}`);
    } catch (error) {
      // After a failure of its database, the server does not know the outcome either.
      const isRefused = (statusOf(error) ?? 500) < 500;
      if (isRefused && isFirstAttempt) this.#forgetSecret();
      if (isRefused) throw atField(error);
      this.#isInDoubt = true;
      this.show(
        'No answer yet. The page is finding out whether your application has arrived.',
        true,
      );
    }
  }

  /** Settles a doubt, and reads a state that may have changed. */
  async refresh() {
    if (this.#isInDoubt && this.#secret) await this.#settle(this.#secret);
    const receipt = this.#followed;
    if (!receipt) return;
    await this.lookUp(receipt).catch((error) => {
      if (receipt !== this.#followed) return;
      if (error instanceof FieldError) this.show(NO_RECEIPT);
      else this.#write(`The state of your application is not known. ${inWords(error)}`, true);
    });
  }

  /** @param {string} receipt */
  async lookUp(receipt) {
    const [id, secret] = receipt.split('-');
    const { status, account } = await this.#call('GET', `/v1/application/${id}`, secret).catch(
      (error) => {
        throw codeOf(error) === 'UNKNOWN_APPLICATION'
          ? new FieldError('receipt', NO_RECEIPT)
          : error;
      },
    );
    if (this.#field.value.trim() !== receipt) return;
    const text = `Application ${id} ${STATES[status]}${account ? ` ${account}.` : ''}`;
    this.show(text, status !== 'REFUSED');
    if (status === 'PENDING') this.#followed = receipt;
  }

  /**
   * Shows a state, and follows no receipt.
   *
   * @param {string} text
   * @param {boolean} [hidesForm]
   */
  show(text, hidesForm = false) {
    this.#followed = null;
    this.#write(text, hidesForm);
  }

  /**
   * @param {string} text
   * @param {boolean} hidesForm
   */
  #write(text, hidesForm) {
    const line = byId('application');
    const isNews = text !== '' && text !== line.textContent;
    write(line, text);
    this.#form.hidden = hidesForm;
    if (isNews) line.scrollIntoView({ block: 'nearest' });
  }

  /** @param {string} secret */
  async #settle(secret) {
    try {
      const { applicationId } = await this.#call('GET', '/v1/application', secret);
      this.#takeReceipt(`${applicationId}-${secret}`);
    } catch (error) {
      if (statusOf(error) !== 404) return;
      this.#isInDoubt = false;
      this.show('Your application has not arrived. Press Apply to send it again.');
    }
  }

  #forgetSecret() {
    unstore('applying');
    this.#secret = null;
    this.#isInDoubt = false;
  }

  /** @param {string} receipt */
  #takeReceipt(receipt) {
    store('application', receipt);
    this.#forgetSecret();
    this.#form.reset();
    this.show('Your application has arrived.', true);
    this.#followed = receipt;
    this.#field.value = receipt;
    this.#field.focus();
  }

  /**
   * @param {string} method
   * @param {string} path
   * @param {string} secret
   * @param {object} [body]
   */
  #call(method, path, secret, body) {
    return this.#actions.call(method, path, body, { 'x-application-secret': secret });
  }
}
