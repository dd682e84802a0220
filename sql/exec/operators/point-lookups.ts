/**
 * Batched point lookups. One request fetches the index entries for many lookups, and for a secondary index a second
 * request fetches the rows. Each lookup finds the same rows, in the same order, as `ScanOperator` would.
 */
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { KvRow } from '../../../base/kv/kv-txn.ts';
import type { ReadFilter } from '../../../base/kv/read-filter.ts';
import { internalError } from '../../errors/sql-error.ts';
import type { RowSource, ScanSpec } from './scan-operators.ts';
import { presentRows } from './scan-operators.ts';
import { deferring, mayHaveReferences } from '../../../base/kv/whole-rows.ts';
import { noteFetchedRows } from './key-chunks.ts';
import { appended } from '../../../base/short-list.ts';

/** Fetches the large values that a read has deferred, or throws if they need too much memory. */
export type Completion = (rows: readonly KvRow[]) => Steps<readonly KvRow[]>;

/**
 * Fetches the rows of several lookups, and returns one list of rows per lookup. `keys` has one list of index keys per
 * lookup.
 */
export function* fetchPoints(
  spec: ScanSpec,
  source: RowSource,
  keys: readonly (readonly Key[])[],
  filter: ReadFilter | undefined,
  complete: Completion,
): Steps<readonly (readonly KvRow[])[]> {
  const { codec, isPrimary, isReverse } = spec;
  const entries = yield* fetchDistinct(keys, source, spec, filter, complete);
  const found = keys.map((each) => {
    let rows: KvRow[] = [];
    for (const key of each) {
      const entry = entries.get(key);
      if (entry !== undefined) rows = appended(rows, entry);
    }
    return isReverse ? rows.reverse() : rows;
  });
  if (isPrimary) {
    noteFetchedRows(codec, entries.values());
    return found;
  }
  const primary = found.map((each) => each.map((entry) => codec.keyOfEntry(entry)));
  const rows = yield* fetchDistinct(primary, source, spec, filter, complete);
  noteFetchedRows(codec, rows.values());
  return primary.map((each) =>
    each.map((key) => {
      const row = rows.get(key);
      if (row === undefined) throw internalError('an index entry has no row');
      return row;
    }),
  );
}

function* fetchDistinct(
  lists: readonly (readonly Key[])[],
  source: RowSource,
  { fence }: ScanSpec,
  filter: ReadFilter | undefined,
  complete: Completion,
): Steps<ReadonlyMap<Key, KvRow>> {
  const found = new Map<Key, KvRow>();
  const keys = new Set<Key>();
  for (const list of lists) for (const key of list) keys.add(key);
  const distinct = [...keys];
  const only = distinct[0];
  if (only === undefined) return found;
  if (distinct.length === 1) {
    const value = yield* wait(source.get(only, fence, filter));
    if (value !== undefined) found.set(only, { key: only, value });
    return found;
  }
  const rows = presentRows(
    distinct,
    yield* wait(source.getMany(distinct, deferring(fence), filter)),
  );
  for (const row of mayHaveReferences(rows) ? yield* complete(rows) : rows) found.set(row.key, row);
  return found;
}
