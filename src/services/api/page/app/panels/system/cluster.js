// The cluster's nodes: role, term and replication lag.

import { Rows, byId, write } from '../../dom.js';
import { whole } from '../../format.js';

/** @import { Cluster, ClusterNode } from '../../../messages' */
/** @typedef {Partial<Omit<ClusterNode, 'role'>> & { host: number, role: string }} Host */

/** @type {import('../panel').Mount} */
export function mountCluster(model) {
  /** @type {Rows<Host>} */
  const rows = new Rows(byId('cluster'), 'node-row');

  return {
    shows: ['stats'],
    draw() {
      const cluster = model.stats?.cluster;
      const hosts = cluster ? hostsOf(cluster) : [];
      write(byId('cluster-note'), cluster ? summaryOf(cluster, hosts) : 'not known');
      rows.fill(hosts, fillNode);
    },
  };
}

/**
 * Only this host and its leader have figures. Another is a follower if there is a leader.
 *
 * @param {Cluster} cluster
 * @returns {Host[]}
 */
function hostsOf({ nodes, members = [] }) {
  const silent = members.filter(({ answers }) => !answers).map(({ host }) => host);
  const detailed = nodes.filter(({ host }) => !silent.includes(host));
  const isLed = detailed.some(({ role }) => role === 'leader');
  const others = members
    .filter((member) => !detailed.some(({ host }) => host === member.host))
    .map(({ host, votes, answers }) => {
      if (!answers) return { host, role: 'unreachable' };
      if (!votes) return { host, role: 'learner' };
      return { host, role: isLed ? 'follower' : 'role not known' };
    });
  return [...detailed, ...others].sort((one, other) => one.host - other.host);
}

/**
 * @param {Cluster} cluster
 * @param {Host[]} hosts
 */
function summaryOf({ quorum }, hosts) {
  const reachable = hosts.filter(({ role }) => role !== 'unreachable');
  const count = `${reachable.length} of ${hosts.length} nodes reachable`;
  const voters = reachable.filter(({ role }) => role !== 'learner');
  if (voters.length < quorum) return `No quorum: ${count}`;
  if (!hosts.some(({ role }) => role === 'leader')) return `No leader: ${count}`;
  return hosts.length === 1 ? 'single node' : `${count}, quorum ${quorum}`;
}

/** @type {Parameters<Rows<Host>['fill']>[1]} */
function fillNode(cells, { host, role, term, committed, behind }, row) {
  const isLeader = role === 'leader';
  row.classList.toggle('leader', isLeader);
  write(cells.host, `Host ${host}`);
  write(cells.role, role);
  write(cells.term, whole(term));
  write(cells.committed, whole(committed));
  write(cells.behind, whole(isLeader ? null : behind));
}
