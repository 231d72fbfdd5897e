// Latency of each stage from p50 to p99, and of all together by percentile.

import { PercentileChart } from '../../chart/percentiles.js';
import { Rows, byId, setShare, write } from '../../dom.js';
import { duration, roundDuration, short } from '../../format.js';
import { stageDescription, stageName } from './stages.js';

/** @import { Times } from '../../../messages' */

/** The logarithmic axis, in nanoseconds. The style sheet draws a grid line at each decade. */
const DECADES = [1e2, 1e3, 1e4, 1e5, 1e6, 1e7];

/** @type {import('../panel').Mount} */
export function mountLatency(model) {
  /** @type {Rows<Times & { name: string, description: string }>} */
  const rows = new Rows(byId('stages'), 'stage-row');
  const chart = new PercentileChart(byId('curve', HTMLCanvasElement));
  byId('stage-axis').append(
    ...DECADES.slice(1, -1).map((time) => {
      const label = document.createElement('span');
      label.textContent = roundDuration(time);
      setShare(label, placeOf(time), '--at');
      return label;
    }),
  );

  return {
    shows: ['stats'],
    draw() {
      if (!model.stats) return;
      const { stages, whole, recent, started, orders } = model.stats.latency;
      const lines = stages.map((times) => ({
        ...times,
        name: stageName(times.stage),
        description: stageDescription(times.stage),
      }));
      write(byId('latency-count'), `${short(orders)} orders sampled since the start`);
      rows.fill(
        [
          ...lines,
          {
            ...whole,
            name: 'In software',
            description: 'all stages, without the network card and the wire',
          },
        ],
        fillStage,
      );
      byId('curve-recent').hidden = recent.length === 0;
      chart.show([
        { token: 'soft', points: started },
        { token: 'gilt', points: recent },
      ]);
    },
  };
}

/** @type {Parameters<Rows<Times & { name: string, description: string }>['fill']>[1]} */
function fillStage(cells, { name, description, p50, p99, max }, row) {
  write(cells.name, name);
  row.title = description;
  write(cells.p50, duration(p50));
  write(cells.p99, duration(p99));
  write(cells.max, duration(max));
  setShare(row, placeOf(p50), '--from');
  setShare(row, placeOf(p99), '--to');
}

/**
 * The position of a duration on the axis, from 0 to 1.
 *
 * @param {number} time
 */
function placeOf(time) {
  const [first, last] = [DECADES[0], DECADES[DECADES.length - 1]];
  return Math.min(Math.max(Math.log((time || first) / first) / Math.log(last / first), 0), 1);
}
