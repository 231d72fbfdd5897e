// The writes of the node's journal: how long they take, and how many commands each has.

import { byId, cellsOf, write } from '../../dom.js';
import { duration, short, whole } from '../../format.js';

/** @type {import('../panel').Mount} */
export function mountDisk(model) {
  const figures = byId('disk');
  const cells = cellsOf(figures);

  return {
    shows: ['stats'],
    draw() {
      if (!model.stats) return;
      const { journal } = model.stats;
      figures.hidden = !journal;
      write(
        byId('disk-note'),
        journal ? 'writes of the journal in the last second' : 'orders do not wait for the disk',
      );
      if (!journal) return;
      write(cells.time, duration(journal.time));
      write(cells.longest, duration(journal.longest));
      write(cells.commands, journal.writes > 0 ? whole(journal.commands) : whole(null));
      write(cells.writes, short(journal.writes));
      write(cells.full, whole(journal.full));
    },
  };
}
