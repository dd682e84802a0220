/** Measurements that the leader of a range takes and reports to the placement controller. */
import type { NodeId } from '../../base/ids.ts';
import type { Key } from '../../base/span.ts';
import { tableIdOf, tablePrefix, tableSpan } from '../../base/kv/keyspace.ts';
import { ignoreDamagedEntry } from '../../storage/engine/engine.ts';
import type { RaftGroup } from '../store/raft-group.ts';
import type { Partner } from './commit-partners.ts';

export interface RangeFacts {
  /** Approximate size, including old versions. */
  readonly bytes: number;
  /** Requests per second. */
  readonly load: number;
  /**
   * Nodes that could take over leadership and serve the range's clients equally well. Undefined if the range has little
   * traffic. These are the transfer targets. The field keeps its name because it travels between nodes.
   */
  readonly heirs: readonly NodeId[] | undefined;
  /** The ranges that take part in many of the commits which this range anchors. */
  readonly partners?: readonly Partner[] | undefined;
  /** The node through which most requests arrive, if there is one. */
  readonly gateway?: NodeId | undefined;
  /**
   * True if the range's first keys belong to a table that was dropped or does not exist yet. `isEndUnused` checks its
   * last keys.
   */
  readonly isStartUnused: boolean;
  readonly isEndUnused: boolean;
}

/** Relative change of size or load that is too small to report. */
const TOLERANCE = 0.05;

export function isSame(one: RangeFacts, other: RangeFacts): boolean {
  const isNear = (a: number, b: number): boolean => Math.abs(a - b) <= a * TOLERANCE;
  return (
    isNear(one.bytes, other.bytes) &&
    isNear(one.load, other.load) &&
    one.heirs?.join() === other.heirs?.join() &&
    one.gateway === other.gateway &&
    startsOf(one) === startsOf(other) &&
    one.isStartUnused === other.isStartUnused &&
    one.isEndUnused === other.isEndUnused
  );
}

function startsOf({ partners = [] }: RangeFacts): string {
  return partners
    .map(([start]) => start)
    .sort()
    .join();
}

/**
 * Uses the leader's schema fences to check whether a table exists at each end of the range. A damaged fence is treated
 * as an existing table.
 */
export function unusedEnds(group: RaftGroup): Pick<RangeFacts, 'isStartUnused' | 'isEndUnused'> {
  const { start, end } = group.state.descriptor;
  const isUnused = (tableId: number | undefined): boolean =>
    tableId !== undefined && group.replica.fences.newest(tableId) === 0;
  try {
    return { isStartUnused: isUnused(tableFrom(start)), isEndUnused: isUnused(tableUpTo(end)) };
  } catch (error) {
    ignoreDamagedEntry(error);
    return { isStartUnused: false, isEndUnused: false };
  }
}

/**
 * Returns the id of the table that owns the keys starting at `key`. The key is padded because the end of one table's
 * span can be shorter than the next table's prefix.
 */
export function tableFrom(key: Key): number | undefined {
  const tableId = tableIdOf(key.padEnd(2 + key.charCodeAt(1), '\0') as Key);
  return Number.isSafeInteger(tableId) ? tableId : undefined;
}

/** Returns the id of the table that owns the keys just before `key`. */
export function tableUpTo(key: Key): number | undefined {
  const tableId = tableFrom(key);
  if (tableId === undefined || key > tablePrefix(tableId)) return tableId;
  return tableId > 0 && key >= tableSpan(tableId - 1).end ? tableId - 1 : undefined;
}
