// One browser per test file. A console message or a page error fails the test.

import assert from 'node:assert/strict';
import { after, before } from 'node:test';
import { openBrowser } from './chromium.js';

/** @import { Browser, BrowserContextOptions, Page } from 'playwright-core' */

const DESKTOP = { viewport: { width: 1440, height: 900 } };
/** Longer than anything takes that is going to happen at all, on a busy machine too. */
const SOON_MS = 60_000;

/** A page may be reading its account when the session ends, and the browser logs each refusal. */
export const SESSION_ENDS = { mayWrite: /status of 401 .*\/v1\/(orders|account|session)/ };

/** Opens a browser before the checks of the file and closes it after them. */
export function useBrowser() {
  /** @type {Browser} */
  let browser;
  before(async () => {
    browser = await openBrowser();
  });
  after(() => browser.close());

  /**
   * Lets `visit` use the page at an address. Fails if the page wrote to the console, or asked
   * another host than the one that served it.
   *
   * @param {string} address
   * @param {(page: Page) => Promise<void>} visit
   * @param {BrowserContextOptions & { mayWrite?: RegExp }} [options] `mayWrite`: to the console
   */
  return async (address, visit, { mayWrite, ...options } = {}) => {
    const context = await browser.newContext({ ...DESKTOP, ...options });
    context.setDefaultTimeout(SOON_MS);
    const page = await context.newPage();
    /** @type {string[]} */
    const complaints = [];
    page.on('console', (message) => {
      const text = `${message.text()} ${message.location().url}`;
      if (!mayWrite?.test(text)) complaints.push(text);
    });
    page.on('pageerror', (error) => complaints.push(String(error.stack)));
    page.on('request', (request) => {
      if (new URL(request.url()).host !== new URL(address).host) {
        complaints.push(`asked ${request.url()}`);
      }
    });
    try {
      await page.goto(address);
      await visit(page);
      assert.deepEqual(complaints, []);
    } finally {
      await context.close();
    }
  };
}

/**
 * Waits until an element has this text.
 *
 * @param {Page} page
 * @param {string} selector
 * @param {string | RegExp} text
 */
export async function sees(page, selector, text) {
  const element = page.locator(selector).filter({ hasText: text }).first();
  await element.waitFor().catch(async () => {
    const found = await page.locator(selector).allTextContents();
    assert.fail(`${selector} should say "${text}", but says ${JSON.stringify(found)}`);
  });
}
