/**
 * Changes of a table's rows within a transaction: constraints are checked, index entries kept in step. Rows are whole
 * (all columns of the descriptor, in its order).
 *
 * Uniqueness rests on reads: the key a row is to have is read first, and its absence joins the read set. A check sees
 * the transaction's own earlier writes, so rows of one statement are checked in the order in which they come, as in
 * Postgres. Single rows lock their keys, so that a rival is waited for rather than lost to. Batches do not, but for one
 * row in a block: until it commits, changes of the schema wait for whoever has locked a row.
 */
import { must } from '../../src/base/assert.ts';
import type { Key } from '../../src/base/span.ts';
import type { MaybePromise } from '../../src/base/maybe-promise.ts';
import { eachMaybe, thenMaybe } from '../../src/base/maybe-promise.ts';
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import type { KvRow, KvTxn, LockOptions } from '../../src/kv/kv-client.ts';
import type { IndexDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import {
  checkViolation,
  notNullViolation,
  uniqueViolation,
  viewViolation,
} from '../errors/sql-error.ts';
import { SqlError } from '../errors/sql-error.ts';
import type { Datum, Row } from '../types/datum.ts';
import { isIdentical } from '../types/identity.ts';
import type { DetailContext, RowShapes } from './constraint-details.ts';
import { keyDetail, rowDetail } from './constraint-details.ts';
import type { RowKeySet } from './spill/row-key-set.ts';
import { tryPutPacked } from './packed-insert.ts';
import type { IndexCodec, IndexEntry, TableCodec } from './table-codec.ts';
import { codecOf } from './table-codec.ts';
import { checkOwnRow } from './partition-routes.ts';
import { isExclusion } from '../catalog/exclusion.ts';
import { exclusionOf } from './exclusion.ts';
import { asBuffer, piecesIn } from './entry-values.ts';
import { evaluating, evaluatingEach } from './evaluation-wait.ts';

export interface CompiledCheck {
  readonly name: string;
  /** That of a view WITH CHECK OPTION, for which NULL is no. */
  readonly isOfView?: boolean | undefined;
  readonly holds: (row: Row) => boolean;
}

/** A row as it is to be in another partition. */
export interface MovedRow {
  readonly table: TableDescriptor;
  readonly row: Row;
}

/** Asked before a row is made complete and written. It gives the row that is to be; undefined or false: none is. */
export interface RowApprover {
  insert(row: Row): Steps<Row | undefined>;
  /** It may delete a row that moves to another partition. It calls `beforeErase` first, which may throw. */
  update(key: Key, before: Row, after: Row, beforeErase: () => Steps<void>): Steps<Row | undefined>;
  remove(key: Key, before: Row): Steps<boolean>;
  /** Whether `update` has deleted the row, which the writer has yet to insert into its new partition. */
  hasErased?(key: Key): boolean;
}

/** The keys of an updated row. */
export interface UpdatedKeys {
  readonly after: Key;
  /** The transaction had written the row before this update. */
  readonly wasWritten: boolean;
}

/** Hears of every row that is written. */
export interface RowWatcher {
  readonly approver?: RowApprover | undefined;
  /** `key`: its key. */
  inserted(row: Row, key: Key): void;
  updated(before: Row, after: Row, keys: UpdatedKeys): void;
  removed(row: Row, moved?: MovedRow): void;
  /** Called when the reported rows and their index entries have been written. */
  afterWrite(): MaybePromise<void>;
}

export interface WriterPorts {
  readonly txn: KvTxn;
  readonly lock: LockOptions;
  readonly format: DetailContext;
  /** Missing: errors show a row as its own table has it, and no column counts as supplied by the user. */
  readonly shapes?: RowShapes | undefined;
  readonly checks: readonly CompiledCheck[];
  /** The commit may be long in coming. */
  readonly isInBlock: boolean;
  /** Where foreign keys have to do with the change. */
  readonly watcher?: RowWatcher | undefined;
  /** Gets the keys of the rows that are written. */
  readonly written?: RowKeySet | undefined;
}

/** A row that stands in the way of a new one. */
export interface RowConflict {
  readonly index: IndexDescriptor;
  /** Primary key of the row that is there. */
  readonly key: Key;
  /** The row, where the key itself was read; undefined: it is only known that there is one. */
  readonly value: Uint8Array | undefined;
}

/** What a new row claims: its own key, and the entries of unique indexes. */
interface Claim {
  readonly index: IndexDescriptor;
  readonly key: Key;
}

/** The primary key of a row, before and after a change. */
interface Move {
  readonly oldPieces: string;
  readonly newPieces: string;
}

interface CheckedRows {
  readonly claims: readonly Claim[];
  /** The row of each claim. */
  readonly owners: readonly number[];
  readonly failure: { readonly row: number; readonly error: unknown } | undefined;
}

/** What statements write their rows by: the writer of a table, or that of a parent (family-writer.ts). */
export type RowWriter = Pick<
  TableWriter,
  | 'table'
  | 'approver'
  | 'failedRow'
  | 'completed'
  | 'keyOf'
  | 'rowOf'
  | 'checkRow'
  | 'insert'
  | 'conflictOf'
  | 'insertChecked'
  | 'update'
  | 'remove'
> & {
  /** Of the table that has the row with this key. */
  codecAt(key: Key): TableCodec;
};

export class TableWriter {
  readonly table: TableDescriptor;
  readonly codec: TableCodec;
  readonly approver: RowApprover | undefined;
  readonly #ports: WriterPorts;
  /** A row of a batch is locked. */
  #keepsSchema = false;
  /** Index of the row that made the last `insert` fail. */
  failedRow = 0;

  constructor(table: TableDescriptor, ports: WriterPorts) {
    this.table = table;
    this.codec = codecOf(table);
    this.approver = ports.watcher?.approver;
    this.#ports = ports;
  }

  /** The last step in the making of a row, before policies, constraints and RETURNING see it: generated columns. */
  completed(row: Row): Row {
    return this.codec.withGenerated(row);
  }

  codecAt(): TableCodec {
    return this.codec;
  }

  /** Of the row that `conflictOf` was asked about, or of what has become of the one in its way. */
  keyOf(row: Row): Key {
    return this.codec.primaryKey(row);
  }

  rowOf(stored: KvRow): Datum[] {
    return this.codec.readRow(stored);
  }

  /** NOT NULL, CHECK, and the bounds of a partition. Where checks call routines, within an evaluation. */
  checkRow(row: Row, command: keyof RowShapes = 'insert'): void {
    const { columns } = this.table;
    for (let i = 0; i < columns.length; i++) {
      const column = columns[i];
      if (column?.isNotNull !== true || (row[i] ?? null) !== null) continue;
      throw notNullViolation(this.table, column.name, this.#rowDetail(row, command));
    }
    for (const check of this.#ports.checks) {
      if (check.holds(row)) continue;
      const detail = this.#rowDetail(row, command);
      throw check.isOfView === true
        ? viewViolation(check.name, detail)
        : checkViolation(this.table, check.name, detail);
    }
    if (this.table.family === undefined) return;
    checkOwnRow(this.table, row, this.#ports.format, this.#ports.shapes?.[command]);
  }

  #rowDetail(row: Row, command: keyof RowShapes): string | undefined {
    return rowDetail(this.table, row, this.#ports.format, this.#ports.shapes?.[command]);
  }

  /**
   * Inserts rows that have to be new: 23505 for the first that is not. `locks`: one row, whose keys are locked. `areChecked`:
   * by `checkRow`.
   */
  *insert(rows: readonly Row[], locks: boolean, areChecked = false): Steps<void> {
    yield* this.checkNew(rows, locks, areChecked);
    yield* this.putNew(rows);
    if (this.isWatched) yield* wait(this.afterWrite());
  }

  /** The first step of `insert`, which throws its errors. No routine may run between this and `putNew`. */
  *checkNew(rows: readonly Row[], locks: boolean, areChecked = false): Steps<void> {
    const { claims, owners, failure } = yield* this.#checkRows(rows, areChecked);
    const first = failure?.row === 0 ? undefined : rows[0];
    const { lock } = this.#ports;
    const claiming = { ...lock, isClaim: true };
    const taken = yield* locks ? this.#read(claims, claiming) : this.#readBatch(claims, first);
    const lost = firstLost(claims, taken);
    if (lost !== undefined) {
      this.failedRow = owners[lost] ?? 0;
      throw this.#duplicate(must(claims[lost]).index, rows[this.failedRow] ?? []);
    }
    if (failure !== undefined) {
      this.failedRow = failure.row;
      throw failure.error;
    }
  }

  /** The second step of `insert`. */
  *putNew(rows: readonly Row[]): Steps<void> {
    const { txn, watcher, written } = this.#ports;
    const isPut =
      (watcher ?? written) === undefined && (yield* tryPutPacked(txn, this.codec, rows));
    if (!isPut) yield* wait(eachMaybe(rows, (row) => this.#putRow(row)));
  }

  /** The last step of `insert`. It may run routines. */
  afterWrite(): MaybePromise<void> {
    return this.#ports.watcher?.afterWrite();
  }

  /** Whether written rows cause events, so that their order matters. */
  get isWatched(): boolean {
    return this.#ports.watcher !== undefined;
  }

  /** Up to the first row that fails its checks: what a row before it collides with comes first. */
  *#checkRows(rows: readonly Row[], areChecked: boolean): Steps<CheckedRows> {
    const claims: Claim[] = [];
    const owners: number[] = [];
    let at = 0;
    try {
      yield* evaluatingEach(rows, (row) => {
        if (!areChecked) this.checkRow(row);
        this.#claims(row, claims);
        while (owners.length < claims.length) owners.push(at);
        at++;
      });
    } catch (error) {
      if (!(error instanceof SqlError)) throw error;
      claims.length = owners.length;
      return { claims, owners, failure: { row: at, error } };
    }
    return { claims, owners, failure: undefined };
  }

  /**
   * The row that `row` would collide with, among the given indexes; undefined when there is none. A collision with
   * another index is 23505.
   */
  *conflictOf(
    row: Row,
    arbiters: ReadonlySet<number> | undefined,
    locks: boolean,
  ): Steps<RowConflict | undefined> {
    const claims = this.#claims(row);
    const taken = yield* this.#read(claims, locks ? this.#ports.lock : undefined);
    let found = yield* this.#excludedBy(row, arbiters);
    for (const [i, { index, key }] of claims.entries()) {
      const value = taken[i];
      if (value === undefined) continue;
      if (arbiters !== undefined && !arbiters.has(index.id)) {
        // Postgres looks at the arbiters first: only if none of them has a conflict is this an error.
        if (found === undefined && this.#isLast(claims, taken, i, arbiters)) {
          throw this.#duplicate(index, row);
        }
        continue;
      }
      const isPrimary = index.id === this.table.primary.id;
      const rowKey = isPrimary ? key : this.codec.keyOfPieces(piecesIn(asBuffer(value)));
      found ??= { index, key: rowKey, value: isPrimary ? value : undefined };
    }
    return found;
  }

  /** As `conflictOf`, of exclusion constraints. Those that are no arbiters are checked when the statement ends. */
  *#excludedBy(
    row: Row,
    arbiters: ReadonlySet<number> | undefined,
  ): Steps<RowConflict | undefined> {
    for (const codec of this.codec.indexes) {
      const { index } = codec;
      if (!isExclusion(index) || arbiters?.has(index.id) === false) continue;
      const key = yield* exclusionOf(codec).obstacle(this.#ports.txn, row);
      if (key !== undefined) return { index, key, value: undefined };
    }
    return undefined;
  }

  /** Inserts a row that `conflictOf` has found to be new. */
  insertChecked(row: Row): MaybePromise<void> {
    return this.#thenAfterWrite(this.#putRow(row));
  }

  #thenAfterWrite(written: MaybePromise<void>): MaybePromise<void> {
    const { watcher } = this.#ports;
    return watcher === undefined ? written : thenMaybe(written, () => watcher.afterWrite());
  }

  /** Replaces a row; `key` is its key now. The caller has locked it. */
  *update(key: Key, before: Row, after: Row): Steps<void> {
    if (this.#ports.checks.length === 0) this.checkRow(after, 'update');
    else yield* evaluating(() => this.checkRow(after, 'update'));
    const { txn, watcher } = this.#ports;
    const { codec } = this;
    const wasWritten = watcher !== undefined && txn.wrote(key);
    const oldPieces = codec.piecesOfKey(key);
    const newPieces = codec.primaryPieces(after);
    const isMoved = oldPieces !== newPieces;
    const newKey = isMoved ? codec.keyOfPieces(newPieces) : key;
    if (isMoved) {
      const there = yield* wait(txn.get(newKey, codec.fence));
      if (there !== undefined) throw this.#duplicate(this.table.primary, after);
      yield* wait(txn.delete(key, codec.fence));
    }
    yield* wait(txn.put(newKey, codec.encodeValue(after), codec.fence));
    for (const index of codec.indexes) {
      const move = { oldPieces, newPieces };
      if (index.index.isInverted) yield* this.#moveEntries(index, before, after, move);
      else yield* this.#moveEntry(index, before, after, move);
    }
    this.#ports.written?.add(key).add(newKey);
    if (watcher === undefined) return;
    watcher.updated(before, after, { after: newKey, wasWritten });
    yield* wait(watcher.afterWrite());
  }

  /* ---------- one row, as plain calls ---------- */

  /** As `update`, where neither the key nor an index entry changes. */
  replace(key: Key, after: Row): MaybePromise<void> {
    this.checkRow(after, 'update');
    return this.#ports.txn.put(key, this.codec.encodeValue(after), this.codec.fence);
  }

  /** Removes a row; `key` is its key. The caller has locked it. */
  remove(key: Key, before: Row): MaybePromise<void> {
    this.reportRemoved(before);
    return this.#thenAfterWrite(this.erase(key, before));
  }

  /** The part of `remove` that queues events. */
  reportRemoved(before: Row, moved?: MovedRow): void {
    this.#ports.watcher?.removed(before, moved);
  }

  /** The part of `remove` that deletes the row and its index entries. */
  erase(key: Key, before: Row): MaybePromise<void> {
    const { txn } = this.#ports;
    const { fence, indexes } = this.codec;
    this.#ports.written?.add(key);
    let done = txn.delete(key, fence);
    const pieces = indexes.length === 0 ? '' : this.codec.piecesOfKey(key);
    for (const index of indexes) {
      const entries = index.entries(before, pieces);
      done = thenMaybe(done, () => eachMaybe(entries, ({ key }) => txn.delete(key, fence)));
    }
    return done;
  }

  /** As `insert` of one row. */
  insertOne(row: Row): MaybePromise<void> {
    this.checkRow(row);
    const { txn, lock } = this.#ports;
    const claims = this.#claims(row);
    if (claims.length === 0) return this.#putRow(row);
    const keys = claims.map((claim) => claim.key);
    const { strength, wait, timeoutMs } = lock;
    const claiming = { strength, wait, timeoutMs, isClaim: true };
    return thenMaybe(txn.lock(keys, this.codec.fence, claiming), (locked) => {
      for (let i = 0; i < claims.length; i++) {
        const claim = claims[i];
        if (claim === undefined || locked[i]?.value === undefined) continue;
        this.failedRow = 0;
        throw this.#duplicate(claim.index, row);
      }
      return this.#putRow(row);
    });
  }

  /**
   * As `conflictOf` and what follows from it, where the primary key is all that a row can collide with: the row there
   * is, locked, or undefined after the new one was written.
   */
  insertUnless(row: Row): MaybePromise<KvRow | undefined> {
    this.checkRow(row);
    const { txn, lock } = this.#ports;
    const key = this.codec.primaryKey(row);
    return thenMaybe(txn.lock([key], this.codec.fence, lock), ([locked]) => {
      const value = locked?.value;
      if (value !== undefined) return { key, value };
      return thenMaybe(this.#putRow(row), () => undefined);
    });
  }

  #putRow(row: Row): MaybePromise<void> {
    const { txn } = this.#ports;
    const { codec } = this;
    const pieces = codec.primaryPieces(row);
    const key = codec.keyOfPieces(pieces);
    this.#ports.watcher?.inserted(row, key);
    this.#ports.written?.add(key);
    let done = txn.put(key, codec.encodeValue(row), codec.fence);
    for (const index of codec.indexes) {
      const entries = index.entries(row, pieces);
      done = thenMaybe(done, () => this.#putAll(entries));
    }
    return done;
  }

  #putAll(entries: readonly IndexEntry[]): MaybePromise<void> {
    const { txn } = this.#ports;
    return eachMaybe(entries, ({ key, value }) => txn.put(key, value, this.codec.fence));
  }

  /** Of an inverted index: only those that differ are written. */
  *#moveEntries(
    index: IndexCodec,
    before: Row,
    after: Row,
    { oldPieces, newPieces }: Move,
  ): Steps<void> {
    const isSame = (i: number): boolean => isIdentical(before[i] ?? null, after[i] ?? null);
    if (oldPieces === newPieces && index.ordinals.every(isSame)) return;
    const gone = new Set(index.entries(before, oldPieces).map(({ key }) => key));
    const added = index.entries(after, newPieces).filter(({ key }) => !gone.delete(key));
    yield* wait(eachMaybe([...gone], (key) => this.#ports.txn.delete(key, this.codec.fence)));
    yield* wait(this.#putAll(added));
  }

  *#moveEntry(
    index: IndexCodec,
    before: Row,
    after: Row,
    { oldPieces, newPieces }: Move,
  ): Steps<void> {
    const { txn } = this.#ports;
    const { fence } = this.codec;
    const old = index.entry(before, oldPieces);
    const next = index.entry(after, newPieces);
    if (old?.key === next?.key) {
      if (old === undefined || next === undefined) return;
      const hasOtherColumns = index.holdsColumns && Buffer.compare(old.value, next.value) !== 0;
      if (oldPieces !== newPieces || hasOtherColumns) {
        yield* wait(txn.put(next.key, next.value, fence));
      }
      return;
    }
    if (next !== undefined && index.isExclusive(after)) {
      const there = yield* wait(txn.get(next.key, fence));
      if (there !== undefined) throw this.#duplicate(index.index, after);
    }
    if (old !== undefined) yield* wait(txn.delete(old.key, fence));
    if (next !== undefined) yield* wait(txn.put(next.key, next.value, fence));
  }

  /** A hidden row id is unique by its making: nobody else can have claimed it. */
  #claims(row: Row, claims: Claim[] = []): Claim[] {
    const { codec } = this;
    if (this.table.hasPrimaryKey) {
      claims.push({ index: this.table.primary, key: codec.primaryKey(row) });
    }
    for (const index of codec.indexes) {
      const entry = index.isExclusive(row) ? index.entry(row, '') : undefined;
      if (entry !== undefined) claims.push({ index: index.index, key: entry.key });
    }
    return claims;
  }

  /** `lock`: undefined to read them only. */
  *#read(
    claims: readonly Claim[],
    lock: LockOptions | undefined,
  ): Steps<readonly (Uint8Array | undefined)[]> {
    if (claims.length === 0) return [];
    const { txn } = this.#ports;
    const keys = claims.map((claim) => claim.key);
    if (lock === undefined) return yield* wait(txn.getMany(keys, this.codec.fence));
    const rows = yield* wait(txn.lock(keys, this.codec.fence, lock));
    return rows.map((row) => row.value);
  }

  /** In a block one key is locked, the first of them: a schema change comes from there. `row` has one in any case. */
  *#readBatch(
    claims: readonly Claim[],
    row: Row | undefined,
  ): Steps<readonly (Uint8Array | undefined)[]> {
    const { txn, lock, isInBlock } = this.#ports;
    if (!isInBlock || this.#keepsSchema || row === undefined) {
      return yield* this.#read(claims, undefined);
    }
    const keys =
      claims.length === 0 ? [this.codec.primaryKey(row)] : claims.map((claim) => claim.key);
    const first = keys.reduce((least, key) => (key < least ? key : least));
    const alsoRead = keys.filter((key) => key !== first);
    const claiming = { ...lock, isClaim: true, alsoRead };
    const rows = yield* wait(txn.lock([first], this.codec.fence, claiming));
    this.#keepsSchema = true;
    const found = new Map(rows.map(({ key, value }) => [key, value]));
    return keys.map((key) => found.get(key));
  }

  #isLast(
    claims: readonly Claim[],
    taken: readonly (Uint8Array | undefined)[],
    at: number,
    arbiters: ReadonlySet<number>,
  ): boolean {
    return !claims.some((c, i) => i > at && taken[i] !== undefined && arbiters.has(c.index.id));
  }

  #duplicate(index: IndexDescriptor, row: Row): SqlError {
    const detail = keyDetail(this.table, index, row, this.#ports.format);
    return uniqueViolation(this.table, index.name, detail);
  }
}

/** The first claim whose key is taken, or that of a claim before it. */
function firstLost(
  claims: readonly Claim[],
  taken: readonly (Uint8Array | undefined)[],
): number | undefined {
  const areRising = claims.every(({ key }, i) => i === 0 || must(claims[i - 1]).key < key);
  const claimed = new Set<Key>();
  const lost = claims.findIndex(
    ({ key }, i) => taken[i] !== undefined || (!areRising && claimed.add(key).size === i),
  );
  return lost < 0 ? undefined : lost;
}

/** A row of the table's width with NULL everywhere. */
export function emptyRow(table: TableDescriptor): Datum[] {
  return new Array<Datum>(table.columns.length).fill(null);
}
