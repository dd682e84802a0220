/** Selects the reads of a transaction that must be unchanged since it drew a value (TXN-27, TXN-41). */
import { type Key, isExistenceCheck, isPoint, keyAfter } from '../span.ts';
import { tableIdOf } from './keyspace.ts';
import type { FilteredRead } from './read-filter.ts';
import { lowerBound } from '../collections/sorted-map.ts';

export interface ReadSelection {
  includes(tableId: number, isScan: boolean, read: AttributedRead): boolean;
  /**
   * Returns a `lockCount`, to leave out the rows that the transaction had locked by then. The rows that the statement
   * has read only by locking them are then left out too.
   */
  exemptLocks?(statement: object | undefined): number | undefined;
  /**
   * Returns whether the statement locks the rows that its scans find in the table. A key that was locked for a new row
   * is then not left out, because the statement could change the row that another transaction has inserted there.
   */
  locksScannedRows?(tableId: number, statement: object | undefined): boolean;
}

export interface AttributedRead extends FilteredRead {
  /** The value that was passed to `beginStatement`. It is undefined if several statements may have made the read. */
  readonly statement: object | undefined;
  readonly isByLock: boolean;
  /** True for the read of a key whose existence check has found no row. */
  readonly isFailedCheck?: boolean;
}

/** `lockedBy` returns the keys that the transaction had locked at a `lockCount`. */
export function selectReads(
  reads: readonly AttributedRead[],
  selection: ReadSelection,
  lockedBy: (lockCount: number, withClaims: boolean) => readonly Key[],
): FilteredRead[] {
  let locked: { readonly count: number; readonly keys: Map<boolean, readonly Key[]> } | undefined;
  return reads.flatMap((read) => {
    const tableId = tableIdOf(read.start);
    const isScan = !isPoint(read) && !isExistenceCheck(read);
    if (tableId === undefined || !selection.includes(tableId, isScan, read)) return [];
    const count = selection.exemptLocks?.(read.statement);
    if (count === undefined) return read;
    // An existence check can only fail a statement, so it brings no value into one.
    if (read.isByLock || isExistenceCheck(read)) return [];
    if (locked?.count !== count) locked = { count, keys: new Map() };
    const withClaims = selection.locksScannedRows?.(tableId, read.statement) !== true;
    const keys = locked.keys.get(withClaims) ?? lockedBy(count, withClaims).toSorted();
    locked.keys.set(withClaims, keys);
    return without(read, keys);
  });
}

function without({ start, end, filter }: FilteredRead, sortedKeys: readonly Key[]): FilteredRead[] {
  const parts: FilteredRead[] = [];
  let from = start;
  for (const key of sortedKeys.slice(lowerBound(sortedKeys, start), lowerBound(sortedKeys, end))) {
    if (from < key) parts.push({ start: from, end: key, filter });
    from = keyAfter(key);
  }
  if (from < end) parts.push({ start: from, end, filter });
  return parts;
}
