/**
 * Inserts, updates and deletes the rows of one table within a transaction. It checks constraints and maintains the
 * indexes. Rows have all columns of the descriptor, in its order.
 *
 * Uniqueness is enforced by reading: a new key is read first, and its absence joins the read set. A check sees the
 * transaction's own earlier writes, so the rows of one statement are checked in input order, as in PostgreSQL.
 *
 * The rows of an update or a deletion may have unfetched large values. The writer fetches whatever it or its watcher
 * needs, so a caller's choice of columns affects only the number of round trips.
 *
 * New keys are locked, so that a statement waits for a competing transaction instead of aborting with a serialization
 * conflict. A bulk write does that only if a savepoint could catch the duplicate. Otherwise a bulk insert in a
 * transaction block locks one row, which makes schema changes wait until the transaction commits.
 */
import type { DetailContext } from '../constraints/constraint-details.ts';
import { must } from '../../../base/assert.ts';
import { type Key, detachedKey } from '../../../base/span.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import type { Steps } from '../../../base/steps.ts';
import { NO_STEPS, run, wait } from '../../../base/steps.ts';
import type { FencedKey, KvReads, KvRow, KvTxn, LockOptions } from '../../../base/kv/kv-txn.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { RowShapes } from '../constraints/constraint-details.ts';
import type { RowKeySet } from '../spill/row-key-set.ts';
import type { GuardedWrites, LockGuard, RowWrites } from './lock-guard.ts';
import { guardedWrites } from './lock-guard.ts';
import type { YielderPorts } from '../operator.ts';
import type { RowUpdate } from './batch-update.ts';
import { updateBatch } from './batch-update.ts';
import { tryPutPacked, writeEach } from './packed-insert.ts';
import type { TableCodec } from './table-codec.ts';
import { codecOf } from './table-codec.ts';
import { isExclusion } from '../../catalog/tables/exclusion.ts';
import type { ExclusionEncoder } from '../constraints/exclusion-reads.ts';
import { exclusionOf } from '../constraints/exclusion.ts';
import {
  EvaluationWait,
  Suspended,
  evaluatedNow,
  startEvaluatingEach,
} from '../evaluation-wait.ts';
import { requireNotRefused } from '../../catalog/tables/replica-identity.ts';
import type { CompiledCheck, KeyWrite, RowConflict, UpdateWrites } from './row-entries.ts';
import {
  applyWrites,
  areRising,
  checkRow,
  conflictAmong,
  deleteWrites,
  duplicateKey,
  firstUsed,
  insertWrites,
  uniqueKeysOf,
  updateWrites,
} from './row-entries.ts';
import { presumeNewRows } from '../constraints/presumed-constraints.ts';
import { BULK_STEPS, stepsDone } from '../../../base/work-budget.ts';
import { Yielder } from '../operator.ts';
import { lowerBound } from '../../../base/collections/sorted-map.ts';
import { sortStrings } from '../../../base/collections/merge-sort.ts';
import {
  mayRepeatLargeValue,
  neededByDelete,
  neededByUpdate,
  writeKeepingValues,
} from './needed-values.ts';
import { fetchAfter, fetchInto, slotsOf } from './unfetched-values.ts';
import { hasUnfetched } from '../../types/unfetched-value.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { KeyChanges } from './key-changes.ts';

/** The referenced rows of a larger batch are read with one request for each foreign key. */
const PREFETCHED_ROWS_MAX = threshold('table-writer.PREFETCHED_ROWS_MAX', 32, 1);
/** A statement with more new unique keys is a bulk write. */
const LOCKED_KEYS_MAX = threshold('table-writer.LOCKED_KEYS_MAX', 100, 1);

/** The ids of the indexes in which ON CONFLICT looks for a conflict, or undefined for all. */
export type Arbiters = ReadonlySet<number> | undefined;

/** A row and its arbiters, converted for the table that would store it. */
export interface Placement {
  readonly codec: TableCodec;
  readonly row: Row;
  readonly arbiters: Arbiters;
}

/** A row that an update moves to another partition, with that partition. */
export interface MovedRow {
  readonly table: TableDescriptor;
  readonly row: Row;
}

/**
 * The hook for BEFORE and INSTEAD OF row triggers, called before generated columns are computed. It returns the row to
 * write. Undefined or false means that the row is skipped.
 */
export interface RowApprover {
  /** Whether the triggers only compute or reject their rows (pure-triggers.ts). */
  isPure(): Steps<boolean>;
  insert(row: Row): Steps<Row | undefined>;
  /**
   * Approves an update. If the row moves to another partition, this may already delete it from the old one. It then
   * first calls `beforeErase`, which may throw.
   */
  update(key: Key, before: Row, after: Row, beforeErase: () => Steps<void>): Steps<Row | undefined>;
  remove(key: Key, before: Row): Steps<boolean>;
  /** Whether `update` has already deleted the row, which the writer still has to insert into its new partition. */
  hasErased?(key: Key): boolean;
}

/**
 * `after` is the row's primary key after the update. `wasWritten` is true if the transaction had already written the
 * row before this update.
 */
export interface UpdatedKeys {
  readonly after: Key;
  readonly wasWritten: boolean;
}

/** Is notified of every row that a `TableWriter` writes, in order to queue triggers and constraint checks. */
export interface RowWatcher {
  readonly approver?: RowApprover | undefined;
  /** Whether it copies whole rows into transition tables. Otherwise it reads only the columns of constraints. */
  readonly keepsRows: boolean;
  /** Returns the keys that the foreign key checks of new rows will look up. */
  referencedKeys?(rows: readonly Row[]): readonly FencedKey[];
  /** Reports an inserted row and its primary key. */
  inserted(row: Row, key: Key): void;
  updated(before: Row, after: Row, keys: UpdatedKeys): void;
  removed(row: Row, moved?: MovedRow): void;
  /** Called when the reported rows and their index entries have been written. */
  afterWrite(): MaybePromise<void>;
}

/** Keeps the rows that a transaction inserts and deletes, for replication slots. */
export interface TransientRows {
  /** Whether the deletion of the row with this key must be preceded by `record`. */
  mayBeTransient(key: Key): boolean;
  record(codec: TableCodec, key: Key, row: Row): Steps<void>;
}

export interface WriterPorts {
  readonly txn: KvTxn;
  /** Answers the uniqueness checks in place of `txn`, for a caller that has read the keys in advance. */
  readonly reads?: Pick<KvTxn, 'get' | 'getMany'> | undefined;
  /** If absent, every write to a `fenced_by` table is refused. */
  readonly lockGuard?: LockGuard | undefined;
  readonly lock: LockOptions;
  readonly format: DetailContext;
  /**
   * Determines how errors display a row. If absent, they use the layout of the row's own table, and no column counts as
   * supplied by the user.
   */
  readonly shapes?: RowShapes | undefined;
  readonly checks: readonly CompiledCheck[];
  /** Whether the statement runs in a transaction block, where the commit may come much later. */
  readonly isInBlock: boolean;
  /** Set if the change involves foreign keys, deferrable constraints or triggers. */
  readonly watcher?: RowWatcher | undefined;
  /** Lets a batch insert yield if its constraints or index entries are expensive. */
  readonly yielding?: YielderPorts;
  /** Collects the keys of the rows that are written. */
  readonly written?: RowKeySet | undefined;
  /** Needed by a writer that may update or delete the row of a cursor. */
  readonly keyChanges?: KeyChanges | undefined;
  /** Needed by a writer that may delete the row of a published table. */
  readonly transientRows?: TransientRows | undefined;
  /** Narrows the reads of ON CONFLICT for an exclusion constraint. */
  readonly exclusionFilter?: ExclusionEncoder;
}

interface CheckedRows {
  /** The keys that must be unused. */
  readonly claims: readonly Key[];
  /** For each claim, the position of its row in the batch. */
  readonly owners: readonly number[];
  readonly failure: { readonly row: number; readonly error: unknown } | undefined;
}

/**
 * The interface through which statements write rows: a `TableWriter`, or a `InheritanceWriter` for a table with
 * children.
 */
export type RowWriter = Pick<
  TableWriter,
  | 'table'
  | 'approver'
  | 'failedRow'
  | 'completed'
  | 'keyOf'
  | 'writtenKey'
  | 'rowOf'
  | 'placeOf'
  | 'checkRow'
  | 'insert'
  | 'conflictOf'
  | 'insertChecked'
  | 'update'
  | 'remove'
> & {
  /** Returns the codec of the table that stores the row with this key. */
  codecAt(key: Key): TableCodec;
  /** Announces rows that will be upserted one by one. */
  expect?(rows: readonly Row[]): Steps<void>;
};

export class TableWriter {
  readonly table: TableDescriptor;
  readonly codec: TableCodec;
  readonly approver: RowApprover | undefined;
  /** The type hides the transaction's write methods, so that every write goes through `#writes`. */
  readonly #ports: Omit<WriterPorts, 'txn'> & { readonly txn: Omit<KvTxn, keyof RowWrites> };
  readonly #writes: GuardedWrites;
  /** Whether a batch insert has already locked a row, which blocks schema changes until the transaction ends. */
  #hasLockedRow = false;
  #newKeyCount = 0;
  /** Index of the row that made the last `insert` fail. */
  failedRow = 0;

  constructor(table: TableDescriptor, ports: WriterPorts) {
    this.table = table;
    this.codec = codecOf(table);
    this.approver = ports.watcher?.approver;
    this.#ports = ports;
    this.#writes = guardedWrites(table, ports.txn, ports.lockGuard);
  }

  /**
   * Computes the generated columns. This is the last change to a row before policies, constraints and RETURNING see it.
   */
  completed(row: Row, before?: Row): Row {
    return this.codec.withGenerated(row, before);
  }

  /** Predicts where a row would be stored, without any side effect. Returns undefined if that is not known. */
  placeOf(row: Row, arbiters?: Arbiters): Placement | undefined {
    return { codec: this.codec, row, arbiters };
  }

  referencedKeys(rows: readonly Row[]): readonly FencedKey[] {
    return this.#ports.watcher?.referencedKeys?.(rows) ?? [];
  }

  codecAt(): TableCodec {
    return this.codec;
  }

  /**
   * Returns the primary key of a row: the one passed to `conflictOf`, or the conflicting row after ON CONFLICT DO
   * UPDATE.
   */
  keyOf(row: Row): Key {
    return this.codec.primaryKey(row);
  }

  /** Returns the key under which a row was stored. `row` was number `index` of the last insert or update. */
  writtenKey(row: Row, _index: number): Key {
    return this.keyOf(row);
  }

  rowOf(stored: KvRow): Datum[] {
    return this.codec.readRow(stored);
  }

  /** Checks NOT NULL, CHECK and partition constraints. If a check may call a routine, run it within `evaluating`. */
  checkRow(row: Row, command: keyof RowShapes = 'insert', before?: Row): void {
    const { checks, format, shapes } = this.#ports;
    checkRow(this.table, row, checks, format, shapes?.[command], before);
  }

  /**
   * Inserts rows, and throws 23505 for the first one with a duplicate key. `locks` is set for a single row, whose keys
   * are then locked. `areChecked` means that the caller has already run `checkRow`.
   */
  *insert(
    rows: readonly Row[],
    locks: boolean,
    areChecked = false,
    upcoming?: LockOptions['upcoming'],
  ): Steps<void> {
    const isPresumed = this.#presumes(rows);
    const keys = isPresumed ? undefined : yield* this.checkNew(rows, locks, areChecked, upcoming);
    yield* this.putNew(rows, keys);
    const notifying = this.afterWrite();
    if (notifying !== undefined) yield* wait(notifying);
  }

  /**
   * Replaces `checkNew` if the rows meet their constraints, and the transaction presumes that their keys are unused.
   */
  #presumes(rows: readonly Row[]): boolean {
    const { txn, format, lock } = this.#ports;
    if (txn.presumptions === undefined) return false;
    const endSteps = stepsDone() + BULK_STEPS.value;
    try {
      for (const row of rows) {
        if (stepsDone() >= endSteps) return false;
        this.checkRow(row);
      }
    } catch (error) {
      if (error instanceof SqlError || error instanceof EvaluationWait) return false;
      throw error;
    }
    const own = rows.map((row) => ({ writer: this, row }));
    return presumeNewRows(txn.presumptions, own, { format, lock });
  }

  /**
   * The first step of `insert`: checks constraints and uniqueness. No routine may run between this call and `putNew`.
   * Returns the primary keys of the rows, if it has no other keys to check.
   */
  *checkNew(
    rows: readonly Row[],
    locks: boolean,
    areChecked = false,
    upcoming?: LockOptions['upcoming'],
  ): Steps<readonly Key[] | undefined> {
    // A missing fencing token takes precedence over a duplicate key, and must not wait for a lock.
    if (this.#writes.requireToken !== undefined) yield* wait(this.#writes.requireToken());
    const { claims, owners, failure } = yield* this.#checkRows(rows, areChecked);
    const checked = failure === undefined ? rows : rows.slice(0, failure.row);
    const taken = yield* locks
      ? this.#read(claims, this.#lockFor(checked, true))
      : this.#readBatch(claims, checked, upcoming);
    const lost = firstDuplicateClaim(claims, taken);
    if (lost !== undefined) {
      this.failedRow = owners[lost] ?? 0;
      throw this.#duplicate(must(claims[lost]), rows[this.failedRow] ?? []);
    }
    if (failure !== undefined) {
      this.failedRow = failure.row;
      throw failure.error;
    }
    return this.table.hasPrimaryKey && claims.length === rows.length ? claims : undefined;
  }

  /** Returns the options for locking the keys of new rows, and announces the rows that they reference. */
  #lockFor(
    rows: readonly Row[],
    isClaim: boolean,
    upcoming?: LockOptions['upcoming'],
  ): LockOptions {
    const { txn, lock, watcher } = this.#ports;
    // If further rows follow, the foreign key checks read the referenced rows of all in one request.
    const mayPrefetch =
      watcher !== undefined && upcoming === undefined && rows.length <= PREFETCHED_ROWS_MAX.value;
    if (mayPrefetch) txn.prefetch(() => this.referencedKeys(rows));
    return {
      strength: lock.strength,
      wait: lock.wait,
      timeoutMs: lock.timeoutMs,
      isClaim,
      isUpsert: !isClaim,
      isImplicit: lock.isImplicit,
      upcoming,
    };
  }

  /** The second step of `insert`: writes the rows and their index entries. */
  putNew(rows: readonly Row[], keys?: readonly Key[]): Steps<void> {
    const { watcher, written } = this.#ports;
    const yielder = this.#yielderFor(rows);
    const packing =
      (watcher ?? written) === undefined
        ? tryPutPacked(this.#writes, this.codec, rows, yielder)
        : undefined;
    return packing ?? writeEach(rows, (row, i) => this.#putRow(row, keys?.[i]), yielder);
  }

  #yielderFor(rows: readonly Row[]): Yielder | undefined {
    const { yielding } = this.#ports;
    return rows.length > 1 && yielding !== undefined ? new Yielder(yielding) : undefined;
  }

  /** The last step of `insert`: notifies the watcher, which may run routines. */
  afterWrite(): MaybePromise<void> {
    return this.#ports.watcher?.afterWrite();
  }

  /** Whether written rows cause events, so that their order matters. */
  get isWatched(): boolean {
    return this.#ports.watcher !== undefined;
  }

  /**
   * Checks the rows and collects their unique keys, up to the first row that fails. That error is returned instead of
   * thrown, because a duplicate key in an earlier row takes precedence.
   */
  *#checkRows(rows: readonly Row[], areChecked: boolean): Steps<CheckedRows> {
    const claims: Key[] = [];
    const owners: number[] = [];
    let at = 0;
    const check = (row: Row): void => {
      if (!areChecked) this.checkRow(row);
      const keys = uniqueKeysOf(this.codec, row);
      for (let i = 0; i < keys.length; i++) {
        claims.push(keys[i] as Key);
        owners.push(at);
      }
      at++;
    };
    try {
      yield* startEvaluatingEach(rows, check, this.#yielderFor(rows));
    } catch (error) {
      if (!(error instanceof SqlError)) throw error;
      return { claims, owners, failure: { row: at, error } };
    }
    return { claims, owners, failure: undefined };
  }

  /**
   * For ON CONFLICT: returns the row that `row` conflicts with in one of the `arbiters` indexes (all if undefined), or
   * undefined if there is none. A conflict only in another index throws 23505.
   */
  *conflictOf(
    row: Row,
    arbiters: Arbiters,
    locks: boolean,
    upcoming?: LockOptions['upcoming'],
  ): Steps<RowConflict | undefined> {
    const claims = uniqueKeysOf(this.codec, row);
    const taken = yield* this.#read(
      claims,
      locks ? this.#lockFor([row], false, upcoming) : undefined,
    );
    const found =
      (yield* excludedBy(
        this.#ports.txn,
        { codec: this.codec, row, arbiters },
        this.#ports.exclusionFilter,
      )) ?? conflictAmong(this.codec, claims, taken, arbiters);
    // PostgreSQL checks the arbiter indexes first. Another duplicate is an error only if none of them has a conflict.
    const used = found === undefined ? firstUsed(claims, taken) : undefined;
    if (used !== undefined) throw this.#duplicate(used, row);
    return found;
  }

  /** Inserts a row for which `conflictOf` has found no conflict. */
  insertChecked(row: Row): MaybePromise<void> {
    return this.#thenAfterWrite(this.#putRow(row));
  }

  #thenAfterWrite(written: MaybePromise<void>): MaybePromise<void> {
    const { watcher } = this.#ports;
    return watcher === undefined ? written : thenMaybe(written, () => watcher.afterWrite());
  }

  /** Updates the row whose current key is `key`. The caller must have locked it. The update begins at once. */
  update(key: Key, before: Row, after: Row, upcoming?: LockOptions['upcoming']): Steps<void> {
    requireNotRefused(this.table, 'update');
    const { watcher, checks } = this.#ports;
    const update = { key, before, after };
    const found =
      checks.length === 0 && !hasUnfetched(before) && !hasUnfetched(after)
        ? this.#checkedWrites(update)
        : evaluatedNow(TableWriter.#checkedOrFetching, this, update);
    if (
      found instanceof Suspended ||
      watcher !== undefined ||
      found.unused.length > 0 ||
      mayRepeatLargeValue(found.writes[0]?.value)
    )
      return this.#updateWaiting(update, found, upcoming);
    const writing = this.#putUpdated(key, after, found.writes);
    return writing === undefined ? NO_STEPS : wait(writing);
  }

  /** The rest of an update that has to read, or to notify the watcher. */
  *#updateWaiting(
    { key, before, after }: RowUpdate,
    found: UpdateWrites | Suspended<UpdateWrites>,
    upcoming: LockOptions['upcoming'],
  ): Steps<void> {
    const { txn, watcher } = this.#ports;
    const { codec } = this;
    const { unused, writes } = found instanceof Suspended ? yield* found.steps : found;
    const wasWritten = watcher !== undefined && txn.wrote(key);
    if (writes[0]?.key === key && mayRepeatLargeValue(writes[0].value))
      writes[0] = yield* writeKeepingValues(txn, codec, { key, before, after });
    if (unused.length > 0) {
      const used = firstUsed(unused, yield* this.#readUpdatedKeys(unused, upcoming));
      if (used !== undefined) throw this.#duplicate(used, after);
    }
    const writing = this.#putUpdated(key, after, writes);
    if (writing instanceof Promise) yield* wait(writing);
    if (watcher === undefined) return;
    if (hasUnfetched(before) || hasUnfetched(after))
      yield* this.#fetch([before, after], neededByUpdate(this.table, []));
    watcher.updated(before, after, { after: must(writes[0]).key, wasWritten });
    yield* wait(watcher.afterWrite());
  }

  #putUpdated(key: Key, after: Row, writes: readonly KeyWrite[]): MaybePromise<void> {
    this.#ports.keyChanges?.add(this.table, key, after);
    this.#ports.written?.add(key).add(must(writes[0]).key);
    return applyWrites(this.#writes, writes, this.codec.fence);
  }

  static #checkedOrFetching(this: void, writer: TableWriter, update: RowUpdate): UpdateWrites {
    try {
      return writer.#checkedWrites(update);
    } catch (error) {
      const { txn } = writer.#ports;
      const rows = [update.before, update.after];
      return fetchAfter(error, { txn, columns: writer.table.columns, rows });
    }
  }

  #checkedWrites({ key, before, after }: RowUpdate): UpdateWrites {
    this.checkRow(after, 'update', before);
    return updateWrites(this.codec, key, before, after);
  }

  /** Fetches values in advance for the watcher, whose calls cannot be repeated. */
  #fetch(rows: readonly Row[], ordinals: Iterable<number>): Steps<void> {
    const { txn, watcher } = this.#ports;
    const slots = slotsOf(this.table.columns, watcher?.keepsRows === true ? undefined : ordinals);
    return fetchInto(txn, rows, slots);
  }

  /** Like `update` for each row, for a writer without a watcher. The caller has run `checkRow`. */
  updateAll(updates: readonly RowUpdate[], yielder: Yielder): Steps<void> {
    requireNotRefused(this.table, 'update');
    const readNewKeys = this.#readUpdatedKeys.bind(this);
    const duplicate = (key: Key, row: Row): SqlError => this.#duplicate(key, row);
    const { txn, keyChanges } = this.#ports;
    if (keyChanges?.isWatched(this.table) === true)
      for (const { key, after } of updates) keyChanges.add(this.table, key, after);
    const ports = { codec: this.codec, txn, readNewKeys, writes: this.#writes, yielder, duplicate };
    return updateBatch(ports, updates);
  }

  /** Deletes the row with this key. The caller must have locked it. */
  remove(key: Key, before: Row): MaybePromise<void> {
    requireNotRefused(this.table, 'delete');
    if (!hasUnfetched(before)) return this.#remove(key, before);
    const fetching = run(this.#fetch([before], neededByDelete(this.table)));
    return thenMaybe(fetching, () => this.#remove(key, before));
  }

  #remove(key: Key, before: Row): MaybePromise<void> {
    this.reportRemoved(before);
    return this.#thenAfterWrite(this.erase(key, before));
  }

  /** The part of `remove` that queues events. The row must be whole. */
  reportRemoved(before: Row, moved?: MovedRow): void {
    this.#ports.watcher?.removed(before, moved);
  }

  /** The part of `remove` that deletes the row and its index entries. The row must be whole. */
  erase(key: Key, before: Row): MaybePromise<void> {
    const { transientRows } = this.#ports;
    if (transientRows?.mayBeTransient(key) !== true) return this.#erase(key, before);
    const recording = run(transientRows.record(this.codec, key, before));
    return thenMaybe(recording, this.#erase.bind(this, key, before));
  }

  #erase(key: Key, before: Row): MaybePromise<void> {
    this.#ports.written?.add(key);
    this.#ports.keyChanges?.add(this.table, key, undefined);
    return applyWrites(
      this.#writes,
      deleteWrites(this.codec, detachedKey(key), before),
      this.codec.fence,
    );
  }

  #putRow(row: Row, key = this.codec.primaryKey(row)): MaybePromise<void> {
    const writes = insertWrites(this.codec, row, key);
    this.#ports.watcher?.inserted(row, key);
    this.#ports.written?.add(key);
    return applyWrites(this.#writes, writes, this.codec.fence);
  }

  /** Reads the current values of the claimed keys, and locks them if `lock` is given. */
  *#read(
    keys: readonly Key[],
    lock: LockOptions | undefined,
  ): Steps<readonly (Uint8Array | undefined)[]> {
    if (keys.length === 0) return [];
    const { txn, reads = txn } = this.#ports;
    if (lock === undefined) return yield* wait(reads.getMany(keys, this.codec.keyFence));
    const rows = yield* wait(txn.lock(keys, this.codec.keyFence, lock));
    return rows.map((row) => row.value);
  }

  /** Counts new keys, and returns whether to lock them. `isWanted` applies unless a savepoint could catch the error. */
  #locksNewKeys({ length }: readonly Key[], isWanted: boolean): boolean {
    const { txn, reads } = this.#ports;
    if (reads !== undefined || length === 0) return false;
    this.#newKeyCount += length;
    return (isWanted && this.#newKeyCount <= LOCKED_KEYS_MAX.value) || txn.mayCatchErrors();
  }

  #readUpdatedKeys(
    keys: readonly Key[],
    upcoming?: LockOptions['upcoming'],
  ): Steps<readonly (Uint8Array | undefined)[]> {
    return this.#locksNewKeys(keys, true)
      ? this.#lockInOrder(keys, [], upcoming)
      : this.#read(keys, undefined);
  }

  /** Locks and reads new keys, which may repeat. Their order keeps two batches from deadlocking. */
  *#lockInOrder(
    keys: readonly Key[],
    rows: readonly Row[],
    upcoming?: LockOptions['upcoming'],
  ): Steps<readonly (Uint8Array | undefined)[]> {
    const sorted = areRising(keys) ? keys : sortStrings([...new Set(keys)]);
    const options = this.#lockFor(rows, true, upcoming);
    const locked = yield* wait(this.#ports.txn.lock(sorted, this.codec.keyFence, options));
    this.#hasLockedRow = true;
    return keys.map((key, i) => locked[sorted === keys ? i : lowerBound(sorted, key)]?.value);
  }

  /**
   * Reads the claimed keys of a batch. In a transaction block, the first batch locks at least its lowest key, so that
   * schema changes wait for the transaction. If there are no claims, it locks the key of the first row.
   */
  #readBatch(
    claims: readonly Key[],
    batch: readonly Row[],
    upcoming: LockOptions['upcoming'],
  ): Steps<readonly (Uint8Array | undefined)[]> {
    const { isInBlock } = this.#ports;
    if (this.#locksNewKeys(claims, isInBlock)) return this.#lockInOrder(claims, batch, upcoming);
    const row = batch[0];
    // The automatic rebuild of a vector index is a schema change, which must not abort a long load.
    const locks = isInBlock || this.codec.indexes.some(({ lists }) => lists !== undefined);
    if (!locks || this.#hasLockedRow || row === undefined) return this.#read(claims, undefined);
    return this.#lockLowest(claims.length === 0 ? [this.codec.primaryKey(row)] : claims, batch);
  }

  *#lockLowest(
    keys: readonly Key[],
    batch: readonly Row[],
  ): Steps<readonly (Uint8Array | undefined)[]> {
    const { txn } = this.#ports;
    const first = keys.reduce((least, key) => (key < least ? key : least));
    const table = this.codec.keyFence;
    if (keys.length > 1)
      txn.prefetch(() => keys.filter((key) => key !== first).map((key) => ({ key, table })));
    const [locked] = yield* wait(txn.lock([first], table, this.#lockFor(batch, true)));
    this.#hasLockedRow = true;
    return keys.length > 1 ? yield* wait(txn.getMany(keys, table)) : [locked?.value];
  }

  #duplicate(key: Key, row: Row): SqlError {
    return duplicateKey(this.codec, key, row, this.#ports.format);
  }
}

/**
 * Returns a row that conflicts with a new one under an arbiter exclusion constraint. Other exclusion constraints are
 * checked at the end of the statement.
 */
export function* excludedBy(
  reads: KvReads,
  { codec, row, arbiters }: Placement,
  encoder?: ExclusionEncoder,
): Steps<RowConflict | undefined> {
  for (const each of codec.indexes) {
    const { index } = each;
    if (!isExclusion(index) || arbiters?.has(index.id) === false) continue;
    const key = yield* exclusionOf(each).findConflictingKey(reads, row, encoder);
    if (key !== undefined) return { key, value: undefined };
  }
  return undefined;
}

/**
 * Returns the position of the first claim whose key already exists or repeats an earlier claim, or undefined if there
 * is none.
 */
function firstDuplicateClaim(
  claims: readonly Key[],
  taken: readonly (Uint8Array | undefined)[],
): number | undefined {
  const claimed = areRising(claims) ? undefined : new Set<Key>();
  for (let i = 0; i < claims.length; i++)
    if (taken[i] !== undefined || claimed?.add(claims[i] as Key).size === i) return i;
  return undefined;
}

/** A row of the table's width with NULL everywhere. */
export function emptyRow(table: TableDescriptor): Datum[] {
  return new Array<Datum>(table.columns.length).fill(null);
}
