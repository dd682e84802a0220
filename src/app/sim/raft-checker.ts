/**
 * Checks Raft's safety properties (Ongaro and Ousterhout 2014, figure 3) by periodically inspecting the logs of a run:
 * - Election safety: each term has at most one leader.
 * - Leader append-only: a leader never removes entries from its log during its term.
 * - Log matching: entries with the same index and term are identical, and follow entries of the same term.
 * - Leader completeness: a committed entry is in the log of every leader of a later term.
 * - State machine safety: all nodes commit the same entry at a given index.
 *
 * Only entries in memory are inspected. Entries far below the commit index were checked earlier.
 */
import { crc32 } from 'node:zlib';
import type { RangeId } from '../../../base/ids.ts';
import type { RaftNode } from '../../../cluster/raft/raft-node.ts';
import type { EmbeddedCluster } from './cluster.ts';
import { Violation } from './workload.ts';

/** Number of log indexes remembered per range, below its highest committed index. */
const REMEMBERED_MAX = 4000;

/** Fingerprint of a log entry, as first observed on some node. */
interface Seen {
  readonly hash: number;
  readonly prevTerm: number | undefined;
}

interface RangeLogs {
  /** Observed entries, keyed by `index/term`. */
  readonly entries: Map<string, Seen>;
  /**
   * For each committed index, the entry's term and the earliest term in which a node was seen to know that it is
   * committed.
   */
  readonly committed: Map<number, { readonly term: number; readonly knownIn: number }>;
  /** For each term, its leader and that leader's last log index at the latest observation. */
  readonly leaders: Map<number, { readonly node: number; lastIndex: number }>;
  /** For each node, its commit index at the latest observation. */
  readonly looked: Map<number, number>;
  highestCommitted: number;
}

export class RaftChecker {
  readonly #cluster: EmbeddedCluster;
  readonly #ranges = new Map<RangeId, RangeLogs>();

  constructor(cluster: EmbeddedCluster) {
    this.#cluster = cluster;
  }

  observe(): void {
    for (const { id, node } of this.#cluster.alive()) {
      for (const group of node?.store.groups() ?? []) {
        const { rangeId, raft } = group;
        const logs = this.#logsOf(rangeId);
        if (raft.isLeader) checkLeader(rangeId, logs, id, raft);
        if (!group.data.isInstalling) checkLog(rangeId, logs, id, raft);
      }
    }
  }

  #logsOf(range: RangeId): RangeLogs {
    return this.#ranges.getOrInsertComputed(range, () => ({
      entries: new Map(),
      committed: new Map(),
      leaders: new Map(),
      looked: new Map(),
      highestCommitted: 0,
    }));
  }
}

function checkLeader(range: RangeId, logs: RangeLogs, id: number, raft: RaftNode): void {
  const { term: leaderTerm, lastIndex } = raft;
  const known = logs.leaders.get(leaderTerm);
  if (known !== undefined) {
    if (known.node !== id) {
      throw new Violation(
        `nodes ${known.node} and ${id} both lead range ${range} in term ${leaderTerm}`,
      );
    }
    if (lastIndex < known.lastIndex) {
      throw new Violation(
        `node ${id} removed entries from its log while it was the leader of range ${range}`,
      );
    }
    known.lastIndex = lastIndex;
    return;
  }
  logs.leaders.set(leaderTerm, { node: id, lastIndex });
  for (const [index, { term, knownIn }] of logs.committed) {
    if (raft.term <= knownIn || index < raft.firstIndex) continue;
    if (raft.termAt(index) === term) continue;
    throw new Violation(
      `entry ${index} of range ${range}, which has term ${term} and was committed in term ${knownIn} or earlier, is not in the log of ` +
        `node ${id}, the leader of term ${raft.term}`,
    );
  }
}

/** Records and checks the node's log entries after the commit index that it had at the previous observation. */
function checkLog(range: RangeId, logs: RangeLogs, id: number, raft: RaftNode): void {
  const from = Math.min(logs.looked.get(id) ?? 0, raft.commitIndex);
  logs.looked.set(id, raft.commitIndex);
  for (const { index, term, data } of raft.entriesAfter(from)) {
    const hash = crc32(data);
    const prevTerm = raft.termAt(index - 1);
    const key = `${index}/${term}`;
    const seen = logs.entries.get(key);
    if (seen === undefined) logs.entries.set(key, { hash, prevTerm });
    else if (seen.hash !== hash || (seen.prevTerm ?? prevTerm) !== (prevTerm ?? seen.prevTerm)) {
      throw new Violation(
        `log matching is violated in range ${range}: entry ${index} of term ${term} on node ${id} differs in its data or previous term from a copy seen earlier`,
      );
    }
    if (index <= raft.commitIndex) commit(range, logs, { index, term, knownIn: raft.term });
  }
  forgetOld(logs);
}

function commit(
  range: RangeId,
  logs: RangeLogs,
  {
    index,
    term,
    knownIn,
  }: { readonly index: number; readonly term: number; readonly knownIn: number },
): void {
  const known = logs.committed.get(index);
  if (known !== undefined && known.term !== term) {
    throw new Violation(
      `entry ${index} of range ${range} is committed with term ${known.term} and with term ${term}`,
    );
  }
  if (known === undefined || knownIn < known.knownIn) logs.committed.set(index, { term, knownIn });
  logs.highestCommitted = Math.max(logs.highestCommitted, index);
}

function forgetOld(logs: RangeLogs): void {
  const lowest = logs.highestCommitted - REMEMBERED_MAX;
  for (const index of logs.committed.keys()) {
    if (index >= lowest) break;
    logs.committed.delete(index);
  }
  for (const key of logs.entries.keys()) {
    if (Number(key.slice(0, key.indexOf('/'))) >= lowest) break;
    logs.entries.delete(key);
  }
}
