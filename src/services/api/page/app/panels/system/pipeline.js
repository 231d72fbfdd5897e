// The strip along the bottom: median latency of each stage of the order pipeline.

import { Rows, byId, cellsOf, setShare, write } from '../../dom.js';
import { duration } from '../../format.js';
import { stageName } from './stages.js';

/** @type {import('../panel').Mount} */
export function mountPipeline(model) {
  const pipeline = byId('pipeline');
  const { whole } = cellsOf(pipeline);
  /** @type {Rows<import('../../../messages').Stats['latency']['stages'][number]>} */
  const steps = new Rows(/** @type {Element} */ (pipeline.querySelector('ol')), 'step-row');

  return {
    shows: ['stats'],
    draw() {
      if (!model.stats) return;
      const { latency } = model.stats;
      const longest = Math.max(...latency.stages.map(({ p50 }) => p50), 1);
      write(whole, duration(latency.whole.p50));
      steps.fill(latency.stages, (cells, { stage, p50 }, step) => {
        write(cells.name, stageName(stage));
        write(cells.time, duration(p50));
        setShare(step, p50 / longest);
      });
    },
  };
}
