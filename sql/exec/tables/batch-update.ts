/**
 * Updates many rows of one table at once, with the same result as updating them in order. The new unique keys of all
 * rows are read with one request, and rows that keep their primary key are written in packed form.
 */
import { must } from '../../../base/assert.ts';
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { SqlError } from '../../errors/sql-error.ts';
import type { Row } from '../../types/datum.ts';
import type { Yielder } from '../operator.ts';
import type { RowWrites } from './lock-guard.ts';
import type { UpdateWrites, CollectedWrites } from './row-entries.ts';
import { addIndexWrites, applyWrites, updateWrites } from './row-entries.ts';
import type { TableCodec } from './table-codec.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { KvTxn } from '../../../base/kv/kv-txn.ts';
import { isLargeRow } from '../../../base/kv/value-references.ts';
import { type PackedPart, type PackedValues, packRows } from '../../../base/packed-rows.ts';
import { writesKeepingValues, mayRepeatLargeValue, writeKeepingValues } from './needed-values.ts';
import { hasUnfetched } from '../../types/unfetched-value.ts';
import { fetchingOnDemand } from './unfetched-values.ts';
import { threshold } from '../../../base/thresholds.ts';

export interface RowUpdate {
  /** The primary key before the update. */
  readonly key: Key;
  readonly before: Row;
  readonly after: Row;
}

export interface BatchUpdatePorts {
  readonly codec: TableCodec;
  readonly txn: Pick<KvTxn, 'getMany' | 'largeValues'>;
  readonly readNewKeys: (keys: readonly Key[]) => Steps<readonly (Uint8Array | undefined)[]>;
  readonly writes: RowWrites;
  readonly yielder: Yielder;
  readonly duplicate: (key: Key, row: Row) => SqlError;
}

/** Index entries are written once there are this many. One row can have thousands in an inverted index. */
const PENDING_WRITES_MAX = threshold('batch-update.PENDING_WRITES_MAX', 2000, 1);

export function* updateBatch(ports: BatchUpdatePorts, updates: readonly RowUpdate[]): Steps<void> {
  const { codec, yielder } = ports;
  const isPacked = yield* tryPutRows(ports, updates);
  let pending: Pending[] = [];
  let count = 0;
  const { columns } = codec.table;
  const writesOf = (update: RowUpdate): UpdateWrites | undefined =>
    isPacked
      ? changedEntries(codec, update)
      : updateWrites(codec, update.key, update.before, update.after);
  for (const update of updates) {
    const { before, after } = update;
    const writes =
      hasUnfetched(before) || hasUnfetched(after)
        ? yield* fetchingOnDemand({ txn: ports.txn, columns, rows: [before, after] }, () =>
            writesOf(update),
          )
        : writesOf(update);
    if (writes === undefined) continue;
    const [first] = writes.writes;
    if (first?.key === update.key && mayRepeatLargeValue(first.value))
      writes.writes[0] = yield* writeKeepingValues(ports.txn, codec, update);
    pending.push({ row: update.after, unused: writes.unused, writes: writes.writes });
    count += writes.writes.length;
    const isDue = yielder.isDue();
    if (count < PENDING_WRITES_MAX.value && !isDue) continue;
    yield* checkAndWrite(ports, pending);
    [pending, count] = [[], 0];
    if (isDue) yield* yielder.yieldNow();
  }
  yield* checkAndWrite(ports, pending);
}

interface Pending extends UpdateWrites {
  readonly row: Row;
}

/** Writes the rows without their index entries. Returns false, having written nothing, if they cannot be packed. */
function* tryPutRows(ports: BatchUpdatePorts, updates: readonly RowUpdate[]): Steps<boolean> {
  const { codec, writes } = ports;
  if (updates.length === 0) return false;
  if (updates.some((update) => mayDiffer(update, codec.primaryOrdinals))) return false;
  const rows = updates.map(({ after }) => after);
  const pieces = updates.map(({ key }) => codec.piecesOfKey(key));
  let part = codec.tryPack(
    rows,
    pieces,
    rows.some(hasUnfetched) ? encoded(codec, updates) : undefined,
    // Large rows are encoded again below, and compared with their former sizes.
    Infinity,
  );
  if (part !== undefined && hasLargeRow(part)) {
    part = codec.packed(pieces, packRows(yield* writesKeepingValues(ports.txn, codec, updates)));
  }
  if (part !== undefined) yield* wait(writes.putPacked(part, codec.fence));
  return part !== undefined;
}

function encoded(codec: TableCodec, updates: readonly RowUpdate[]): PackedValues {
  return packRows(
    updates.map(({ key, before, after }) => ({
      key,
      value: codec.encodeUpdated(key, after, before),
    })),
  );
}

function hasLargeRow({ rows: { values, valueStarts }, from, to }: PackedPart): boolean {
  for (let row = from; row < to; row++) {
    if (
      isLargeRow(
        values,
        valueStarts[row] ?? 0,
        valueStarts[row + 1] ?? 0,
        bulkSizes.rowBytesMax.value,
      )
    )
      return true;
  }
  return false;
}

/** Compares by identity, which finds the columns that the update has not assigned. */
function mayDiffer({ before, after }: RowUpdate, ordinals: readonly number[]): boolean {
  for (const ordinal of ordinals) if (!Object.is(before[ordinal], after[ordinal])) return true;
  return false;
}

/** Returns the index writes of a row that keeps its primary key, or undefined if no indexed column has changed. */
function changedEntries(codec: TableCodec, update: RowUpdate): UpdateWrites | undefined {
  let found: CollectedWrites | undefined;
  for (const index of codec.indexes) {
    if (!mayDiffer(update, index.ordinals)) continue;
    const pieces = codec.piecesOfKey(update.key);
    found ??= { unused: [], writes: [] };
    addIndexWrites(found, index, update.before, update.after, pieces, pieces);
  }
  return found;
}

/** Checks the unique keys of each row against the stored keys and the writes of the rows before it, and writes all. */
function* checkAndWrite(ports: BatchUpdatePorts, pending: readonly Pending[]): Steps<void> {
  const { fence } = ports.codec;
  const claims = pending.flatMap(({ unused }) => unused);
  if (claims.length > 0) {
    const values = yield* ports.readNewKeys(claims);
    const isUsed = new Map(claims.map((key, i) => [key, values[i] !== undefined]));
    for (const { row, unused, writes } of pending) {
      for (const key of unused) if (must(isUsed.get(key))) throw ports.duplicate(key, row);
      for (const { key, value } of writes) if (isUsed.has(key)) isUsed.set(key, value !== null);
    }
  }
  for (const { writes } of pending) {
    const writing = applyWrites(ports.writes, writes, fence);
    if (writing !== undefined) yield* wait(writing);
  }
}
