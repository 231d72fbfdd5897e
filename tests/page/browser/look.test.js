// The simulation of `?demo=1`: reproducible screenshots, accessibility and touch gestures.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { violations } from './axe.js';
import { servePage } from './server.js';
import { sees, useBrowser } from './visitor.js';

/** @import { Page } from 'playwright-core' */

const PHONE = { viewport: { width: 390, height: 844 }, hasTouch: true, isMobile: true };

const visit = useBrowser();
/** @type {Awaited<ReturnType<typeof servePage>>} */
let server;
before(async () => {
  server = await servePage();
});
after(() => server.close());

/** @type {[name: string, address: string, options?: object][]} */
const PICTURES = [
  ['market, light', '?demo=1&theme=light'],
  ['market, dark', '?demo=1&theme=dark'],
  ['system, light', '?demo=1&theme=light#system'],
  ['system, dark', '?demo=1&theme=dark#system'],
  ['auction', '?demo=1&theme=light&state=auction'],
  ['halted', '?demo=1&theme=dark&state=halted'],
  ['disconnected', '?demo=1&theme=light&state=lost'],
  ['phone', '?demo=1&theme=dark', PHONE],
];
for (const [name, address, options] of PICTURES) {
  test(`axe finds nothing: ${name}`, () =>
    visit(
      server.url + address,
      async (page) => {
        await sees(page, '#link', /Simulated|Disconnected/);
        assert.deepEqual(await violations(page), []);
      },
      options,
    ));
}

test('the picture is equal each time, pixel for pixel', async () => {
  /** @type {Buffer[]} */
  const pictures = [];
  for (let time = 0; time < 2; time += 1) {
    await visit(`${server.url}?demo=1&theme=dark`, async (page) => {
      await settled(page);
      pictures.push(await page.screenshot());
    });
  }
  assert.ok(pictures[0].equals(pictures[1]));
});

test('fingers drag, pinch and tap the chart', () =>
  visit(
    `${server.url}?demo=1`,
    async (page) => {
      await settled(page);
      const box = await page.locator('#candles').boundingBox();
      assert.ok(box);
      const touch = await fingers(page, box.x, box.y + 200);
      const readout = () => page.locator('#candle').textContent();
      const newest = await readout();

      await touch([[200]]);
      const tapped = await readout();
      assert.notEqual(tapped, newest);
      await touch([[200], [260], [300]]);
      await touch([[200]]);
      const dragged = await readout();
      assert.ok(String(dragged) < String(tapped), `${dragged} should be before ${tapped}`);
      await touch([
        [100, 200],
        [50, 250],
        [20, 280],
      ]);
      await touch([[20]]);
      const [pinched] = String(await readout()).split(' ');
      await touch([[280]]);
      const [later] = String(await readout()).split(' ');
      assert.ok(
        minutes(later) - minutes(pinched) < 30,
        `${pinched} to ${later} should be less than before`,
      );
    },
    PHONE,
  ));

/** @param {string} time as 14:32 */
const minutes = (time) => Number(time.slice(0, 2)) * 60 + Number(time.slice(3));

/**
 * Waits until all is drawn.
 *
 * @param {Page} page
 */
async function settled(page) {
  await sees(page, '#link', 'Simulated');
  await page.evaluate(async () => {
    const frame = () => new Promise(requestAnimationFrame);
    for (let count = 0; count < 20; count += 1) await frame();
  });
}

/**
 * Answers with a function that puts fingers down, moves them and lifts them. Places are pixels from
 * the left edge of the chart.
 *
 * @param {Page} page
 * @param {number} left
 * @param {number} y
 */
async function fingers(page, left, y) {
  const session = await page.context().newCDPSession(page);
  const points = (/** @type {number[]} */ places) =>
    places.map((x, id) => ({ x: left + x, y, id }));
  return async (/** @type {number[][]} */ path) => {
    for (const [step, places] of path.entries()) {
      const type = step === 0 ? 'touchStart' : 'touchMove';
      await session.send('Input.dispatchTouchEvent', { type, touchPoints: points(places) });
    }
    await session.send('Input.dispatchTouchEvent', { type: 'touchEnd', touchPoints: [] });
    await settled(page);
  };
}
