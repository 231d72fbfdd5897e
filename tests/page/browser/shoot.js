// Takes pictures of `?demo=1`, to look at after a change:   node browser/shoot.js DIRECTORY
// [NAME...]

import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { openBrowser } from './chromium.js';
import { servePage } from './server.js';

/**
 * @type {Record<string, {
 *   size: [number, number], address: string, pane?: string, scale?: number,
 * }>}
 */
const PICTURES = {
  'desktop-dark': { size: [1440, 900], address: '?demo=1&theme=dark' },
  'desktop-light': { size: [1440, 900], address: '?demo=1&theme=light' },
  'auction-dark': { size: [1440, 900], address: '?demo=1&theme=dark&state=auction' },
  'halted-light': { size: [1440, 900], address: '?demo=1&theme=light&state=halted' },
  'stale-dark': { size: [1440, 900], address: '?demo=1&theme=dark&state=stale' },
  'lost-light': { size: [1440, 900], address: '?demo=1&theme=light&state=lost' },
  'system-dark': { size: [1440, 900], address: '?demo=1&theme=dark#system' },
  'system-light': { size: [1440, 900], address: '?demo=1&theme=light#system' },
  'tablet-dark': { size: [1024, 768], address: '?demo=1&theme=dark' },
  'tablet-light-lost': { size: [1024, 768], address: '?demo=1&theme=light&state=lost' },
  'phone-symbols': { size: [390, 844], address: '?demo=1&theme=dark', pane: 'symbols', scale: 2 },
  'phone-chart': { size: [390, 844], address: '?demo=1&theme=light', pane: 'chart', scale: 2 },
  'phone-book': { size: [390, 844], address: '?demo=1&theme=light', pane: 'book', scale: 2 },
  'phone-trade': { size: [390, 844], address: '?demo=1&theme=dark', pane: 'trade', scale: 2 },
  'phone-system': { size: [390, 844], address: '?demo=1&theme=dark', pane: 'system', scale: 2 },
};

const [directory, ...names] = process.argv.slice(2);
await mkdir(directory, { recursive: true });
const server = await servePage();
const browser = await openBrowser();
for (const [
  name,
  {
    size: [width, height],
    address,
    pane,
    scale,
  },
] of Object.entries(PICTURES)) {
  if (names.length > 0 && !names.includes(name)) continue;
  const page = await browser.newPage({
    viewport: { width, height },
    deviceScaleFactor: scale ?? 1,
  });
  page.on('console', (message) => console.error(name, message.text()));
  page.on('pageerror', (error) => console.error(name, error));
  await page.goto(server.url + address);
  if (pane) await page.locator(`#panes [data-to=${pane}]`).click();
  await page.waitForTimeout(300);
  await page.screenshot({ path: join(directory, `${name}.png`) });
  await page.close();
}
await browser.close();
await server.close();
