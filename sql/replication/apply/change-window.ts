/**
 * A window is a few consecutive row changes whose reads are batched. This file prefetches what the changes will
 * read, and finds their rows.
 */
import { asBuffer } from '../../../base/bytes.ts';
import type { KvRow } from '../../../base/kv/kv-txn.ts';
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { piecesIn } from '../../exec/indexes/entry-values.ts';
import { codecsOf, decodeInParentLayout } from '../../exec/tables/partition-routes.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { isIdentical } from '../../types/identity.ts';
import type { PartialRow } from './column-mapping.ts';
import type { PrefetchedRows } from './prefetched-rows.ts';
import type { RowChange } from './source-messages.ts';
import type { Leaf, TargetTable } from './target-table.ts';
import { threshold } from '../../../base/thresholds.ts';

/** At least this many consecutive inserts into one table are not prefetched, because they are checked as a batch. */
const INSERT_RUN_MIN = threshold('change-window.INSERT_RUN_MIN', 32, 1);

export interface DecodedChange {
  readonly source: RowChange;
  readonly target: TargetTable;
  /** The new row of an insert. For other changes, a row that has the replica identity. */
  readonly row: Row;
  /** The columns that an update sets. */
  readonly assigned: PartialRow | undefined;
  /** The key of each leaf under which the row may be, if the target is keyed. */
  readonly lookups: readonly Lookup[];
  /** The key of the row, if a search has found it before the window runs. */
  readonly found: Key | undefined;
}

interface Lookup {
  readonly leaf: Leaf;
  readonly key: Key;
}

/** Returns the end of the run of inserts into one table that begins at `from`. */
export function insertRunEnd(changes: readonly DecodedChange[], from: number): number {
  const target = changes[from]?.target;
  let end = from;
  while (changes[end]?.source.kind === 'insert' && changes[end]?.target === target) end++;
  return end;
}

export function withAssigned(row: Row, assigned: PartialRow = []): Datum[] {
  return row.map((value, i) => (assigned[i] === undefined ? value : assigned[i]));
}

/** Fetches the rows that the changes will update or delete, and the unique keys that they will check. */
export function* prefetch(changes: readonly DecodedChange[], reads: PrefetchedRows): Steps<void> {
  for (let i = 0; i < changes.length;) {
    const end = Math.max(insertRunEnd(changes, i), i + 1);
    const isBatch = end - i >= INSERT_RUN_MIN.value && changes[i]?.target.hasTriggers === false;
    if (!isBatch) for (const change of changes.slice(i, end)) requestFirst(change, reads);
    i = end;
  }
  yield* reads.fetch();
  for (const { lookups } of changes) {
    for (const lookup of lookups) {
      const key =
        lookup.leaf.key === 'primary' ? undefined : rowKeyOf(lookup, reads.fetched(lookup.key));
      if (key !== undefined) reads.request(key, lookup.leaf.codec.fence);
    }
  }
  yield* reads.fetch();
  for (const change of changes)
    if (change.assigned !== undefined) requestChangedKeys(change, reads);
  yield* reads.fetch();
}

/** Returns the stored row of a change to a keyed table, or undefined if there is none. */
export function* findByKey(
  { lookups }: DecodedChange,
  reads: PrefetchedRows,
): Steps<KvRow | undefined> {
  for (const lookup of lookups) {
    const { fence } = lookup.leaf.codec;
    const isDirect = lookup.leaf.key === 'primary';
    const key = isDirect ? lookup.key : rowKeyOf(lookup, yield* wait(reads.get(lookup.key, fence)));
    const value = key === undefined ? undefined : yield* wait(reads.get(key, fence));
    if (key !== undefined && value !== undefined) return { key, value };
  }
  return undefined;
}

function requestFirst(change: DecodedChange, reads: PrefetchedRows): void {
  const { source, target, row, found } = change;
  if (source.kind === 'insert') requestClaims(target, row, undefined, reads);
  else if (found !== undefined) reads.request(found, codecsOf(target)(found).fence);
  for (const { key, leaf } of change.lookups) reads.request(key, leaf.codec.fence);
}

/** Requests the unique keys that an update gives to its row. */
function requestChangedKeys(change: DecodedChange, reads: PrefetchedRows): void {
  const { source, target, lookups, found, assigned } = change;
  const [first] = lookups;
  const keepsKey =
    source.newAt === source.identityAt &&
    target.tree === undefined &&
    first?.leaf.key === 'primary';
  if (keepsKey && !target.table.indexes.some(({ isUnique }) => isUnique)) return;
  const keys = lookups.map((each) =>
    each.leaf.key === 'primary' ? each.key : rowKeyOf(each, reads.fetched(each.key)),
  );
  for (const key of [found, ...keys]) {
    const value = key === undefined ? undefined : reads.fetched(key);
    if (key === undefined || value === undefined) continue;
    const before = decodeInParentLayout(target, { key, value });
    requestClaims(target, withAssigned(before, assigned), before, reads);
  }
}

/** Requests the keys that must be free for `row`, except those that it already had as `before`. */
function requestClaims(
  target: TargetTable,
  row: Row,
  before: Row | undefined,
  reads: PrefetchedRows,
): void {
  try {
    const leaf = target.leafOf(row);
    if (leaf === undefined) return;
    const { codec } = leaf;
    const own = codec.withGenerated(leaf.rowOf(row));
    const old =
      before !== undefined && target.leafOf(before) === leaf ? leaf.rowOf(before) : undefined;
    const isNew = (ordinals: readonly number[]): boolean =>
      old === undefined || ordinals.some((i) => !isIdentical(old[i] ?? null, own[i] ?? null));
    if (codec.table.hasPrimaryKey && isNew(codec.primaryOrdinals))
      reads.request(codec.primaryKey(own), codec.fence);
    for (const index of codec.indexes) {
      const entry =
        isNew(index.ordinals) && index.isExclusive(own) ? index.entry(own, '') : undefined;
      if (entry !== undefined) reads.request(entry.key, codec.fence);
    }
  } catch (error) {
    // The write reports the error, unless a trigger corrects the row first.
    if (!(error instanceof SqlError)) throw error;
  }
}

function rowKeyOf({ leaf }: Lookup, entry: Uint8Array | undefined): Key | undefined {
  return entry && leaf.codec.keyOfPieces(piecesIn(asBuffer(entry)));
}
