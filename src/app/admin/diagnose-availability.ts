/** Diagnoses nodes that are down, and ranges that have lost their majority or would lose it with one more failure. */
import { isOwnMachine } from '../../../base/ip-address.ts';
import type { Finding } from './findings.ts';
import { aboutNode } from './findings.ts';
import type { Blockage, NodeStatus, QueriedNode } from './status.ts';
import { NO_RESPONSE } from './status.ts';

/** A fast disk is synced in the event loop (sync-mode.ts), so a sudden hang can block the whole process. */
function frozenAdvice(blockage: Blockage | undefined, dataDir = 'its data directory'): string {
  if (blockage?.kind === 'disk') return ', because its disk hangs';
  if (blockage?.kind === 'stopped')
    return `, because its process is stopped: resume it with kill -CONT ${blockage.pid}`;
  return `, although its port is open: the process is blocked by a hung disk, paused or overloaded; check the disk of ${dataDir}, and its CPU load`;
}

export function availabilityFindings(asked: readonly QueriedNode[]): readonly Finding[] {
  const nodes = asked.flatMap(({ status }) => status ?? []);
  const silent = asked.filter(({ status }) => status === undefined);
  const isHeard = (id: number): boolean =>
    nodes.some(({ peers }) => peers.some((peer) => peer.nodeId === id && peer.isUp));
  // A node without a status has the state that its peers report.
  const serves = (id: number): boolean =>
    nodes.find(({ nodeId }) => nodeId === id)?.isReady ?? isHeard(id);
  const unqueried = nodes
    .flatMap(({ peers }) => peers.map(({ nodeId }) => nodeId))
    .filter((id) => !asked.some(({ nodeId, status }) => (status?.nodeId ?? nodeId) === id));
  // A silent node without an id may be any of those that seem not to have been queried.
  const isAnyUnknown = silent.some(({ nodeId }) => nodeId === undefined);
  const unreachable = isAnyUnknown ? [] : unqueried.filter((id) => !isHeard(id));
  const isAnyReady = nodes.some(({ isReady }) => isReady);
  const redundancy = redundancyFindings(nodes, serves);
  const isServing = isAnyReady || unqueried.some(serves) || redundancy.length > 0;
  const severity = isServing ? 'warning' : 'critical';
  return [
    ...silent.map(
      ({ address, nodeId: node, problem = NO_RESPONSE, isFrozen, dataDir, blockage }): Finding => {
        const advice =
          node !== undefined && isHeard(node)
            ? ', although its peers reach it: check its CPU load, the address and the network from here'
            : ': start the node, or check the address and the network';
        const remedy =
          isFrozen === true
            ? frozenAdvice(blockage, dataDir)
            : problem === NO_RESPONSE
              ? advice
              : '';
        return { id: 'node-down', severity, node, text: `${address} ${problem}${remedy}` };
      },
    ),
    ...silent.flatMap(blockedDiskFindings),
    ...unreachable.map((node): Finding => {
      const text = `node ${node} is not responding: start it, or check its network connection`;
      return { id: 'node-down', severity, node, text };
    }),
    ...redundancy,
    ...nodes.flatMap(({ nodeId, isReady, whyNotReady, waitsFor, counters }) => {
      // A full disk has its own finding.
      if (counters.diskFullNow === 1) return [];
      const text = whyNotReady ?? waitsFor ?? 'not ready for clients yet: see its log';
      return isReady ? [] : aboutNode(nodeId, 'node-not-ready', text, severity);
    }),
    ...nodes.flatMap(replicaFindings),
    ...hostFindings(nodes),
  ];
}

function blockedDiskFindings({ address, nodeId: node, dataDir, blockage }: QueriedNode): Finding[] {
  if (blockage?.kind !== 'disk') return [];
  const place = blockage.file ?? `the disk of ${dataDir ?? 'its data directory'}, or for swap`;
  const text = `${address}: its disk hangs: process ${blockage.pid} waits in the kernel for ${place}: check the disk and the kernel's log`;
  return [{ id: 'hung-disk', severity: 'warning', node, text }];
}

/** Returns the distinct voter sets of all ranges. A leader's report of its range takes precedence. */
function voterSets(nodes: readonly NodeStatus[]): readonly (readonly number[])[] {
  const [first] = nodes;
  if (first === undefined) return [];
  const all = [first, ...first.peers].map(({ nodeId }) => nodeId);
  const ranges = nodes.flatMap((node) => node.ranges);
  const byRange = new Map<number, readonly number[]>();
  for (const { rangeId, isLeader, voters } of ranges) {
    if (isLeader || !byRange.has(rangeId))
      byRange.set(
        rangeId,
        voters.toSorted((a, b) => a - b),
      );
  }
  const sets = byRange.size === 0 ? [all] : [...byRange.values()];
  // A single-node cluster has no redundancy by design, so there is nothing to report.
  return all.length === 1 ? [] : [...new Map(sets.map((set) => [set.join(), set])).values()];
}

function majorityOf(voters: readonly number[]): number {
  return Math.floor(voters.length / 2) + 1;
}

/** Reports if some range has lost its majority or cannot tolerate another failure. Only the worst case is reported. */
function redundancyFindings(
  nodes: readonly NodeStatus[],
  serves: (node: number) => boolean,
): readonly Finding[] {
  const counted = voterSets(nodes).map((voters) => {
    return { voters, up: connectedCount(nodes, voters.filter(serves)), needed: majorityOf(voters) };
  });
  const [worst] = counted.sort((a, b) => a.up - a.needed - (b.up - b.needed));
  if (worst === undefined || worst.up > worst.needed) return [];
  const { voters, up, needed } = worst;
  const which =
    counted.length === 1 ? '' : `among the voters of one range (${voters.join(', ')}), `;
  const how = up < voters.filter(serves).length ? 'ready and connected' : 'ready';
  const state = `${which}${up} of ${voters.length} nodes are ${how}, and a majority needs ${needed}`;
  if (up < needed) {
    const text = `${state}: start or reconnect the other nodes; if they are permanently lost, see "quorate recover"`;
    return [{ id: 'no-quorum', severity: 'critical', text }];
  }
  const remedy =
    up === voters.length
      ? 'add nodes until there are three, so that one of them can fail'
      : 'start or repair the other nodes before you stop, restart or upgrade any node';
  return [{ id: 'no-redundancy', severity: 'warning', text: `${state}: ${remedy}` }];
}

/** Returns the most of these nodes that one of them can reach, including itself. */
function connectedCount(nodes: readonly NodeStatus[], ids: readonly number[]): number {
  const counts = ids.map((id) => {
    const peers = nodes.find(({ nodeId }) => nodeId === id)?.peers ?? [];
    return ids.length - peers.filter(({ nodeId, isUp }) => !isUp && ids.includes(nodeId)).length;
  });
  return Math.max(0, ...counts);
}

/** A node's own view. A range that has no majority for a partitioned node may be available to the others. */
function replicaFindings({ nodeId, counters }: NodeStatus): readonly Finding[] {
  const { rangesShortNow: short = 0, rangesStuckNow: stuck = 0 } = counters;
  if (stuck > 0) {
    const text = `no quorum for ${stuck} of its ranges: restart or reconnect the missing nodes`;
    return [aboutNode(nodeId, 'no-quorum', text)];
  }
  const text = `replicas are missing for ${short} of the ranges that it leads: start the nodes that are down, or add a node (see SHOW RANGES)`;
  return short > 0 ? [aboutNode(nodeId, 'under-replicated', text)] : [];
}

function hostFindings(nodes: readonly NodeStatus[]): readonly Finding[] {
  const [first] = nodes;
  if (first === undefined) return [];
  const hostOf = new Map([first, ...first.peers].map(({ nodeId, host }) => [nodeId, host]));
  const sets = voterSets(nodes);
  return [...new Set(hostOf.values())].flatMap((host): Finding[] => {
    const countHere = (ids: readonly number[]): number =>
      ids.filter((id) => hostOf.get(id) === host).length;
    const voters = sets.find((set) => set.length - countHere(set) < majorityOf(set));
    // A cluster on the loopback interface is only for experiments, so do not warn about it.
    if (voters === undefined || isOwnMachine(host)) return [];
    const which = sets.length === 1 ? 'nodes' : 'voters of one range';
    const text = `${countHere(voters)} of ${voters.length} ${which} are on ${host}: the cluster becomes unavailable if that host fails; spread the nodes over at least three hosts`;
    return [{ id: 'shared-host', severity: 'warning', text }];
  });
}
