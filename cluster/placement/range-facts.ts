/** What the leader of a range has measured, and tells whoever decides where ranges are to be. */
import type { NodeId } from '../../src/base/ids.ts';
import type { Key } from '../../src/base/span.ts';
import { tableIdOf, tablePrefix, tableSpan } from '../../src/kv/keyspace.ts';
import { unlessDamaged } from '../../storage/engine/engine.ts';
import type { RaftGroup } from '../store/raft-group.ts';

export interface RangeFacts {
  /** In all versions, roughly. */
  readonly bytes: number;
  /** Requests a second. */
  readonly load: number;
  /** Of a range that is in use: who could lead it instead, and serve its clients as well. Undefined: it is not in use. */
  readonly heirs: readonly NodeId[] | undefined;
  /** There is no table any more, or none yet, right behind its start, and right before its end. */
  readonly isStartUnused: boolean;
  readonly isEndUnused: boolean;
}

/** Small changes of size and load are not worth telling. */
const TOLERANCE = 0.05;

export function isSame(one: RangeFacts, other: RangeFacts): boolean {
  const isNear = (a: number, b: number): boolean => Math.abs(a - b) <= a * TOLERANCE;
  return (
    isNear(one.bytes, other.bytes) &&
    isNear(one.load, other.load) &&
    one.heirs?.join() === other.heirs?.join() &&
    one.isStartUnused === other.isStartUnused &&
    one.isEndUnused === other.isEndUnused
  );
}

/** By the schema fences, as its leader has them. Behind one that is damaged there may be a table. */
export function unusedEnds(group: RaftGroup): Pick<RangeFacts, 'isStartUnused' | 'isEndUnused'> {
  const { start, end } = group.state.descriptor;
  const isUnused = (tableId: number | undefined): boolean =>
    tableId !== undefined && group.replica.fences.newest(tableId) === 0;
  try {
    return { isStartUnused: isUnused(tableFrom(start)), isEndUnused: isUnused(tableUpTo(end)) };
  } catch (error) {
    unlessDamaged(error);
    return { isStartUnused: false, isEndUnused: false };
  }
}

/** The table that the keys from here on belong to. The end of a table is not always the prefix of the next. */
export function tableFrom(key: Key): number | undefined {
  const tableId = tableIdOf(key.padEnd(2 + key.charCodeAt(1), '\0') as Key);
  return Number.isSafeInteger(tableId) ? tableId : undefined;
}

/** The table that the keys right before this one belong to. */
export function tableUpTo(key: Key): number | undefined {
  const tableId = tableFrom(key);
  if (tableId === undefined || key > tablePrefix(tableId)) return tableId;
  return tableId > 0 && key >= tableSpan(tableId - 1).end ? tableId - 1 : undefined;
}
