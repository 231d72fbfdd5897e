// What the scenarios of a trader share: a new mock exchange for each, and the page's controls.

import { afterEach, beforeEach } from 'node:test';
import { TestExchange } from './exchange.js';
import { sees, useBrowser } from './visitor.js';

/** @import { BrowserContextOptions, Page } from 'playwright-core' */

/** The browser logs every request that fails. */
const FAILED_REQUEST = /Failed to load resource/;

/** Returns a function that plays a scenario, once the page can trade. */
export function useScenarios() {
  const visit = useBrowser();
  let exchange = new TestExchange();
  let address = '';
  beforeEach(async () => {
    exchange = new TestExchange();
    address = await exchange.open();
  });
  afterEach(() => exchange.close());

  /**
   * @param {(page: Page, exchange: TestExchange) => Promise<void>} scenario
   * @param {BrowserContextOptions} [options]
   */
  return (scenario, options) =>
    visit(
      address,
      async (page) => {
        await isReady(page);
        await scenario(page, exchange);
      },
      { mayWrite: FAILED_REQUEST, ...options },
    );
}

/**
 * Waits until the page has the book and has read what it missed.
 *
 * @param {Page} page
 */
export async function isReady(page) {
  await page.locator('#send:enabled', { hasText: /at \d/ }).waitFor({ state: 'attached' });
  await page.locator('#lists[data-complete]').waitFor({ state: 'attached' });
}

/**
 * @param {Page} page
 * @param {string} form its selector
 * @param {Record<string, string>} values by the names of the fields
 */
export async function fill(page, form, values) {
  for (const [name, value] of Object.entries(values)) {
    const field = page.locator(`${form} [name=${name}]`);
    const isChoice = (await field.evaluate((it) => it.tagName)) === 'SELECT';
    await (isChoice ? field.selectOption(value) : field.fill(value));
  }
}

/**
 * Opens the change dialog of an order, edits it and sends it.
 *
 * @param {Page} page
 * @param {string} order as its button names it
 * @param {Record<string, string>} values
 */
export async function change(page, order, values) {
  await page.getByRole('button', { name: `Change ${order}` }).press('Enter');
  await fill(page, '#change', values);
  await page.keyboard.press('Enter');
}

/**
 * @param {Page} page
 * @param {'Open orders' | 'Fills' | 'Ended'} list
 * @param {number} count of its rows
 */
export async function showList(page, list, count) {
  await sees(page, '#lists', `${list} ${count}`);
  await page.locator('#lists label', { hasText: list }).click();
}

/** @param {Page} page */
export const notices = (page) => page.locator('#news p').allTextContents();

/**
 * Holds back all orders, changes and cancels. Returns the function that lets them go.
 *
 * @param {Page} page
 */
export async function holdBack(page) {
  const { promise, resolve } = Promise.withResolvers();
  await page.route(/\/v1\/order(\/\d+)?$/, (route) => promise.then(() => route.continue()));
  return () => resolve(null);
}
