// Receive and transmit rates of the network port, and dropped frames by reason.

import { sparkOn } from '../../chart/sparkline.js';
import { Rows, byId, write } from '../../dom.js';
import { short, whole } from '../../format.js';

/** Reasons for drops, by the names of the node's counters. */
const DROPS = {
  rx_missed: 'Ring full',
  rx_no_mbuf: 'No buffer',
  rx_errors: 'Receive errors',
  tx_errors: 'Send errors',
  checksum_wrong: 'Bad checksum',
  malformed: 'Malformed',
  fragments: 'IP fragments',
  impostors: 'Spoofed source',
  denied: 'Not in the allowlist',
  source_flood: 'Rate-limited',
  passed_lost: 'Lost between shards',
  expelled: 'Access revoked',
};

/** @type {import('../panel').Mount} */
export function mountPort(model) {
  /** @type {Rows<{ name: string, values: number[] }>} */
  const rates = new Rows(byId('rates'), 'rate-row');
  /** @type {Rows<[counter: string, name: string]>} */
  const drops = new Rows(byId('drops'), 'drop-row');

  return {
    shows: ['stats'],
    draw() {
      const port = model.stats?.port;
      if (!port) return write(byId('port-name'), 'not known');
      const queues = port.queues === 1 ? 'one queue' : `${port.queues} queues`;
      const facts = [port.name, port.driver, ...(port.queues ? [queues] : [])];
      write(byId('port-name'), facts.join(', '));
      const lines = Object.entries(model.frames).map(([direction, values]) => ({
        name: `${port.unit}/s ${direction}`,
        values,
      }));
      rates.fill(lines, (cells, { name, values }) => {
        write(cells.rate, short(values.at(-1)));
        write(cells.name, name);
        sparkOn(cells.spark).show(values, 'soft', { isFromZero: true });
      });
      const counted = Object.entries(DROPS).filter(([counter]) => counter in port.drops);
      drops.fill(counted, (cells, [counter, name], row) => {
        const count = port.drops[counter];
        write(cells.name, name);
        write(cells.count, whole(count));
        row.classList.toggle('some', count > 0);
      });
    },
  };
}
