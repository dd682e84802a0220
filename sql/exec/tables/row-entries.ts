/**
 * What it takes to store one row: the constraints that it must meet, the keys that must be unused, and the writes of
 * the row and its index entries. These functions access no data. `TableWriter` and row programs both use them.
 */
import { asBuffer } from '../../../base/bytes.ts';
import type { Key } from '../../../base/span.ts';
import type { IndexDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { rejectsNull } from '../../catalog/tables/not-null.ts';
import type { ScalarFrame } from '../../compile/frame.ts';
import type { TableCheck } from '../../compile/table-checks.ts';
import type { SqlError } from '../../errors/sql-error.ts';
import {
  checkViolation,
  notNullViolation,
  uniqueViolation,
  viewViolation,
} from '../../errors/sql-error.ts';
import type { Row } from '../../types/datum.ts';
import { areIdenticalAt, keepsUnfetched } from '../../types/identity.ts';
import type { DetailContext, RowShape } from '../constraints/constraint-details.ts';
import { keyDetail, rowDetail } from '../constraints/constraint-details.ts';
import { piecesIn } from '../indexes/entry-values.ts';
import { checkDirectRow } from './partition-routes.ts';
import type { IndexCodec, TableCodec } from './table-codec.ts';
import type { KvTxn, TableFence } from '../../../base/kv/kv-txn.ts';
import { type MaybePromise } from '../../../base/maybe-promise.ts';
import { codecOf } from './table-codec.ts';
import { appended } from '../../../base/short-list.ts';

export interface CompiledCheck {
  readonly name: string;
  /** Whether this is the WITH CHECK OPTION condition of a view. Unlike a CHECK constraint, it fails on NULL. */
  readonly isOfView?: boolean | undefined;
  /** `before` is the row that an update replaces. */
  readonly holds: (row: Row, before?: Row) => boolean;
}

/** A put, or a deletion if the value is null. */
export interface KeyWrite {
  readonly key: Key;
  readonly value: Uint8Array | null;
}

/** The writes of an update, and the keys that must be unused before them. */
export interface UpdateWrites {
  readonly unused: readonly Key[];
  readonly writes: KeyWrite[];
}

/** `UpdateWrites` that are still being collected. */
export interface CollectedWrites extends UpdateWrites {
  readonly unused: Key[];
}

/** An existing row that conflicts with a new one, for ON CONFLICT. */
export interface RowConflict {
  /** Primary key of the existing row. */
  readonly key: Key;
  /** The stored value of the existing row if the conflict is on the primary key. Undefined for other indexes. */
  readonly value: Uint8Array | undefined;
}

const NONE: readonly never[] = [];

export function compiledChecks(
  checks: readonly TableCheck[],
  frame: ScalarFrame,
): readonly CompiledCheck[] {
  return checks.length === 0 ? NONE : checks.map(compiledCheck.bind(undefined, frame));
}

function compiledCheck(frame: ScalarFrame, check: TableCheck): CompiledCheck {
  const { name, condition, ordinals = NONE, isSettled, isOfView = false } = check;
  const holds = isOfView
    ? (row: Row): boolean => condition(row, frame) === true
    : (row: Row, before?: Row): boolean =>
        (isSettled === true && before !== undefined && keepsUnfetched(ordinals, before, row)) ||
        condition(row, frame) !== false;
  return { name, isOfView, holds };
}

/**
 * Checks NOT NULL, CHECK and partition constraints, and that all nodes can read the row. If a check may call a routine,
 * call it within `evaluating`. `before` is the row that an update replaces.
 */
export function checkRow(
  table: TableDescriptor,
  row: Row,
  checks: readonly CompiledCheck[],
  format: DetailContext,
  shape: RowShape | undefined,
  before?: Row,
): void {
  const { columns } = table;
  for (let i = 0; i < columns.length; i++) {
    const column = columns[i];
    if ((row[i] ?? null) !== null || column === undefined || !rejectsNull(column)) continue;
    if (column.isVirtual && codecOf(table).virtualValue(row, i) !== null) continue;
    throw notNullViolation(table, column.name, rowDetail(table, row, format, shape));
  }
  for (let i = 0; i < checks.length; i++) {
    const check = checks[i] as CompiledCheck;
    if (check.holds(row, before)) continue;
    const detail = rowDetail(table, row, format, shape);
    throw check.isOfView === true
      ? viewViolation(check.name, detail)
      : checkViolation(table, check.name, detail);
  }
  if (table.family !== undefined) checkDirectRow(table, row, format, shape);
}

/**
 * Returns the keys that must be unused for the row to be inserted: its primary key, and its keys in unique indexes. A
 * hidden row id is unique by construction.
 */
export function uniqueKeysOf(codec: TableCodec, row: Row): Key[] {
  let keys = codec.table.hasPrimaryKey ? [codec.primaryKey(row)] : [];
  for (let i = 0; i < codec.indexes.length; i++) {
    const index = codec.indexes[i] as IndexCodec;
    const key =
      index.index.isUnique && index.isExclusive(row) ? index.entryKey(row, '') : undefined;
    if (key !== undefined) keys = appended(keys, key);
  }
  return keys;
}

export function indexOfKey(codec: TableCodec, key: Key): IndexDescriptor {
  return codec.indexes.find(({ prefix }) => key.startsWith(prefix))?.index ?? codec.table.primary;
}

/** Returns the error for a row whose unique key `key` is in use. */
export function duplicateKey(
  codec: TableCodec,
  key: Key,
  row: Row,
  format: DetailContext,
): SqlError {
  const index = indexOfKey(codec, key);
  return uniqueViolation(codec.table, index.name, keyDetail(codec.table, index, row, format));
}

/**
 * For ON CONFLICT: returns the first conflict in one of the `arbiters` indexes, or in any index if that is undefined.
 * `values` are the current values of the new row's unique keys.
 */
export function conflictAmong(
  codec: TableCodec,
  keys: readonly Key[],
  values: readonly (Uint8Array | undefined)[],
  arbiters: ReadonlySet<number> | undefined,
): RowConflict | undefined {
  for (const [i, key] of keys.entries()) {
    const value = values[i];
    if (value === undefined) continue;
    const index = indexOfKey(codec, key);
    if (arbiters?.has(index.id) === false) continue;
    if (index === codec.table.primary) return { key, value };
    return { key: codec.keyOfPieces(piecesIn(asBuffer(value))), value: undefined };
  }
  return undefined;
}

/** Returns the first of the keys that has a value. */
export function firstUsed(
  keys: readonly Key[],
  values: readonly (Uint8Array | undefined)[],
): Key | undefined {
  return keys.find((_, i) => values[i] !== undefined);
}

export function areRising(keys: readonly Key[]): boolean {
  for (let i = 1; i < keys.length; i++) if ((keys[i - 1] as Key) >= (keys[i] as Key)) return false;
  return true;
}

/** The first write is that of the row itself. */
export function insertWrites(
  codec: TableCodec,
  row: Row,
  rowKey = codec.primaryKey(row),
): KeyWrite[] {
  let writes: KeyWrite[] = [{ key: rowKey, value: codec.encodeValue(row) }];
  if (codec.indexes.length === 0) return writes;
  const pieces = codec.piecesOfKey(rowKey);
  /** The value of every entry that holds only the primary key. */
  let pointer: Uint8Array | undefined;
  for (let i = 0; i < codec.indexes.length; i++) {
    const index = codec.indexes[i] as IndexCodec;
    if (index.hasManyEntries || index.holdsColumns) {
      for (const each of index.entries(row, pieces)) writes.push(each);
      continue;
    }
    const key = index.entryKey(row, pieces);
    if (key === undefined) continue;
    pointer ??= Buffer.from(index.entryValue(row, pieces), 'latin1');
    writes = appended(writes, { key, value: pointer });
  }
  return writes;
}

export function deleteWrites(codec: TableCodec, key: Key, row: Row): KeyWrite[] {
  let writes: KeyWrite[] = [{ key, value: null }];
  if (codec.indexes.length === 0) return writes;
  const pieces = codec.piecesOfKey(key);
  for (const index of codec.indexes) {
    if (index.hasManyEntries) {
      for (const suffix of index.keySuffixes(row, pieces))
        writes.push({ key: (index.prefix + suffix) as Key, value: null });
      continue;
    }
    const entryKey = index.entryKey(row, pieces);
    if (entryKey !== undefined) writes = appended(writes, { key: entryKey, value: null });
  }
  return writes;
}

/**
 * Returns the writes that replace the row at `key`, of which the first stores the new row, and the keys that must be
 * unused. Only index entries that differ are written. A caller that knows which `indexes` can differ may name them.
 */
export function updateWrites(
  codec: TableCodec,
  key: Key,
  before: Row,
  after: Row,
  indexes = codec.indexes,
): UpdateWrites {
  const keepsKey = areIdenticalAt(codec.primaryOrdinals, before, after);
  if (keepsKey && indexes.length === 0)
    return { unused: NONE, writes: [{ key, value: codec.encodeUpdated(key, after, before) }] };
  const oldPieces = codec.piecesOfKey(key);
  const newPieces = keepsKey ? oldPieces : codec.primaryPieces(after);
  const isMoved = oldPieces !== newPieces;
  const newKey = isMoved ? codec.keyOfPieces(newPieces) : key;
  const unused = isMoved ? [newKey] : [];
  const writes: KeyWrite[] = [{ key: newKey, value: codec.encodeUpdated(newKey, after, before) }];
  if (isMoved) writes.push({ key, value: null });
  const all = { unused, writes };
  for (let i = 0; i < indexes.length; i++)
    addIndexWrites(all, indexes[i] as IndexCodec, before, after, oldPieces, newPieces);
  return all;
}

/** Adds what an update changes in one index. The pieces are the encoded primary key before and after it. */
export function addIndexWrites(
  { unused, writes }: CollectedWrites,
  index: IndexCodec,
  before: Row,
  after: Row,
  oldPieces: string,
  newPieces: string,
): void {
  const isMoved = oldPieces !== newPieces;
  if (!isMoved && areIdenticalAt(index.ordinals, before, after)) return;
  if (index.hasManyEntries) {
    const gone = new Set(index.entries(before, oldPieces).map((entry) => entry.key));
    for (const entry of index.entries(after, newPieces)) {
      // An entry that keeps its key can have another vector code, or other INCLUDE columns.
      if (!gone.delete(entry.key) || index.lists !== undefined || index.holdsColumns)
        writes.push(entry);
    }
    for (const each of gone) writes.push({ key: each, value: null });
    return;
  }
  const oldKey = index.entryKey(before, oldPieces);
  const next = index.entry(after, newPieces);
  if (oldKey === next?.key) {
    if (next === undefined) return;
    const hasOtherColumns =
      index.holdsColumns &&
      index.entryValue(before, oldPieces) !== index.entryValue(after, newPieces);
    if (isMoved || hasOtherColumns) writes.push(next);
    return;
  }
  if (next !== undefined && index.isExclusive(after)) unused.push(next.key);
  if (oldKey !== undefined) writes.push({ key: oldKey, value: null });
  if (next !== undefined) writes.push(next);
}

/** Whether an update changes no column that a foreign key could reference. */
export function keepsUniqueColumns(codec: TableCodec, before: Row, after: Row): boolean {
  return (
    areIdenticalAt(codec.primaryOrdinals, before, after) &&
    codec.indexes.every(
      ({ index, ordinals }) => !index.isUnique || areIdenticalAt(ordinals, before, after),
    )
  );
}

/** Applies the writes in order, from the index `from` on. */
export function applyWrites(
  txn: Pick<KvTxn, 'put' | 'delete'>,
  writes: readonly KeyWrite[],
  table: TableFence,
  from = 0,
): MaybePromise<void> {
  for (let i = from; i < writes.length; i++) {
    const { key, value } = writes[i] as KeyWrite;
    const writing = value === null ? txn.delete(key, table) : txn.put(key, value, table);
    if (writing instanceof Promise)
      return writing.then(applyWrites.bind(undefined, txn, writes, table, i + 1));
  }
  return undefined;
}
