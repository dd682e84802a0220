/**
 * Measures at a range's leader how far each replica is behind. A replica lags if its durable log lacks a committed
 * entry, and the lag in time is the age of the first such entry. An idle range therefore has no lag. Ages come from the
 * leader's monotonic clock, so clock offsets do not affect them.
 */
import type { NodeId } from '../../base/ids.ts';
import type { RaftNode } from '../raft/raft-node.ts';
import { threshold } from '../../base/thresholds.ts';

export interface ReplicaLag {
  readonly nodeId: NodeId;
  readonly entries: number;
  readonly ms: number;
}

interface Mark {
  readonly index: number;
  readonly atMs: number;
}

const RESOLUTION_MS = 5;
/** Older marks are thinned out until they are about this share of their age apart. */
const THINNED_SHARE = 1 / 4;
const MARKS_MIN = threshold('replication-lag.MARKS_MIN', 16, 2);

/** Remembers when a leader appended its entries, in memory that grows with the logarithm of the largest lag. */
export class AppendTimes {
  #marks: Mark[] = [];
  #thinAtLength = MARKS_MIN.value;

  /** Notes that the entries from `index` on are appended now or later. */
  note(index: number, nowMs: number, raft: Pick<RaftNode, 'status'>): void {
    const marks = this.#marks;
    if (nowMs - (marks.at(-1)?.atMs ?? -Infinity) < RESOLUTION_MS) return;
    marks.push({ index, atMs: nowMs });
    if (marks.length < this.#thinAtLength) return;
    const { persistedIndex, peers } = raft.status();
    this.#thin(Math.min(persistedIndex, ...peers.map(({ match }) => match)) + 1, nowMs);
  }

  /** Returns the lag of every replica, including the leader's own log, which followers can overtake. */
  lagsOf(raft: Pick<RaftNode, 'status'>, self: NodeId, nowMs: number): ReplicaLag[] {
    const { commitIndex, persistedIndex, peers } = raft.status();
    const lagOf = (nodeId: NodeId, stored: number): ReplicaLag => {
      if (stored >= commitIndex) return { nodeId, entries: 0, ms: 0 };
      // An entry of an earlier leader is at least as old as the first mark.
      const mark = this.#marks.findLast(({ index }) => index <= stored + 1) ?? this.#marks[0];
      return { nodeId, entries: commitIndex - stored, ms: nowMs - (mark?.atMs ?? nowMs) };
    };
    // Until a peer acknowledges something in this term, `next` is the best estimate of its log.
    return [
      lagOf(self, persistedIndex),
      ...peers.map(({ peer, match, next, state }) =>
        lagOf(peer, match === 0 && state === 'probe' ? next - 1 : match),
      ),
    ];
  }

  #thin(firstNeeded: number, nowMs: number): void {
    const kept: Mark[] = [];
    for (const [i, mark] of this.#marks.entries()) {
      const next = this.#marks[i + 1];
      const spanMs = (next?.atMs ?? Infinity) - (kept.at(-1)?.atMs ?? -Infinity);
      const isNeeded = next === undefined || next.index > firstNeeded;
      if (isNeeded && spanMs > (nowMs - mark.atMs) * THINNED_SHARE) kept.push(mark);
    }
    this.#marks = kept;
    this.#thinAtLength = Math.max(MARKS_MIN.value, 2 * kept.length);
  }
}
