/** Operators that lock table rows, either before or after reading them. */
import { type Key, detachedKey, hasPrefix } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { NO_STEPS, wait } from '../../../base/steps.ts';
import type {
  KvReads,
  KvRow,
  KvSpareLocks,
  KvTxn,
  LockedRow,
  LockOptions,
  UpcomingLock,
} from '../../../base/kv/kv-txn.ts';
import { KvError, isSnapshotMoved } from '../../../base/kv/kv-errors.ts';
import { UnfetchedRows, deferring, wantedOf } from '../../../base/kv/whole-rows.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { Suspended, evaluatedNow, evaluating } from '../evaluation-wait.ts';
import type { Batch, ExecPorts, Operator } from '../operator.ts';
import { Yielder } from '../operator.ts';
import type { TableCodec } from '../tables/table-codec.ts';
import type { RowKeySet } from '../spill/row-key-set.ts';
import { areRising } from '../tables/row-entries.ts';
import { must } from '../../../base/assert.ts';
import type { ScanTally } from '../scan-tally.ts';
import { keysToLockAfter } from './failed-locks.ts';
import { sortStrings } from '../../../base/collections/merge-sort.ts';
import { decodeRow, decoderOf, type ScanInput, type ScanSpec } from './scan-operators.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The part of a transaction that these operators use. A rehearsal has its own (sql/plan/rehearsal.ts). */
export type RowLocker = Pick<KvTxn, 'lock' | 'wrote' | 'getMany' | 'haveRows' | 'largeValues'> & {
  readonly spareLocks: Pick<KvSpareLocks, 'lockCount' | 'releaseCount' | 'add' | 'keep'>;
};

const LOCKS_AT_ONCE = threshold('lock-operators.LOCKS_AT_ONCE', 2048, 1);

/**
 * Locks rows by primary key and then reads them. The statement thus sees the newest version, and waits for a row that
 * another transaction has locked instead of finding it changed later. The locks are tentative, so a
 * `KeepLocksOperator` must follow.
 */
export class LockedPointsOperator implements Operator {
  readonly #spec: ScanSpec;
  readonly #input: Omit<ScanInput, 'limit' | 'source'>;
  readonly #txn: RowLocker;
  readonly #lock: LockOptions;
  readonly #written: RowKeySet | undefined;
  readonly #reads: KvReads | undefined;
  readonly #yielder: Yielder;
  readonly #tally: ScanTally | undefined;
  /** The rows that follow the first batch, because their large values are fetched in pieces. */
  readonly #deferred: KvRow[] = [];
  #pieces: UnfetchedRows | undefined;
  #isDone = false;

  constructor(
    spec: ScanSpec,
    input: Omit<ScanInput, 'limit' | 'source'>,
    locking: LockPorts & { readonly lock: LockOptions; readonly reads: KvReads | undefined },
    ports: ExecPorts,
  ) {
    this.#yielder = new Yielder(ports);
    this.#tally = ports.tally;
    this.#spec = spec;
    this.#input = input;
    this.#txn = locking.txn;
    this.#lock = locking.lock;
    this.#written = locking.written;
    this.#reads = locking.reads;
  }

  next(): Steps<Batch | undefined> {
    if (!this.#isDone) return this.#first();
    return this.#pieces === undefined ? NO_STEPS : this.#nextDeferred(this.#pieces);
  }

  *#first(): Steps<Batch | undefined> {
    this.#isDone = true;
    let asked = evaluatedNow(this.#input.access, undefined, undefined);
    if (asked instanceof Suspended) asked = yield* asked.steps;
    const access = asked.kind === 'pending' ? yield* asked.finish(this.#yielder) : asked;
    if (access.kind !== 'points') return undefined;
    // All rows are read before the statement writes any. An update could otherwise move a row to one of the later keys.
    const batch: Batch = [];
    for (let at = 0; at < access.keys.length; at += LOCKS_AT_ONCE.value) {
      if (at > 0) yield* this.#yielder.yieldNow();
      yield* this.#lockAndRead(partOf(access.keys, at, at + LOCKS_AT_ONCE.value), batch);
    }
    this.#pieces = UnfetchedRows.ofDeferred(this.#deferred, this.#spec.fence);
    if (batch.length > 0) return batch;
    return this.#pieces && (yield* this.#nextDeferred(this.#pieces));
  }

  *#nextDeferred(pieces: UnfetchedRows): Steps<Batch | undefined> {
    const { predicate } = this.#input;
    const batch: Batch = [];
    while (batch.length === 0 && !pieces.isDone) {
      for (const stored of yield* wait(pieces.nextRows(this.#txn))) {
        const row = decodeRow(this.#spec, stored);
        if (predicate === undefined || (yield* evaluating(() => predicate(row)))) batch.push(row);
      }
    }
    return batch.length === 0 ? undefined : batch;
  }

  *#lockAndRead(keys: readonly Key[], batch: Batch): Steps<void> {
    const { predicate } = this.#input;
    const { fence } = this.#spec;
    let locked: readonly LockedRow[];
    try {
      locked = yield* wait(this.#txn.lock(keys, deferring(fence), this.#lock));
    } catch (error) {
      locked = yield* this.#lockFewer(keys, error);
    }
    const reads = this.#reads;
    const decode = decoderOf(this.#spec);
    for (let i = 0; i < locked.length; i++) {
      const { key, value: latest } = locked[i] as LockedRow;
      // The statement must not see what its own triggers and functions have written.
      const isOwn = reads !== undefined && this.#txn.wrote(key);
      const value = isOwn ? yield* wait(reads.get(key, fence)) : latest;
      if (value === undefined || this.#written?.has(key) === true) continue;
      if (this.#tally !== undefined) this.#tally.rows++;
      this.#input.countReads?.(1);
      if (this.#deferred.length > 0 || wantedOf(key, value, fence).length > 0) {
        this.#deferred.push({ key, value });
        continue;
      }
      const row = decode({ key, value });
      const passes = predicate === undefined || evaluatedNow(predicate, row, undefined);
      if (passes instanceof Suspended ? yield* passes.steps : passes) batch.push(row);
    }
  }

  /** After a failed request, locks only the keys whose rows qualify. */
  *#lockFewer(keys: readonly Key[], error: unknown): Steps<readonly LockedRow[]> {
    const { predicate } = this.#input;
    const { fence, codec } = this.#spec;
    const matches = predicate && ((row: KvRow): boolean => predicate(decodeRow(this.#spec, row)));
    const lookup = { txn: this.#txn, fence, keys, matches };
    const fewer = yield* keysToLockAfter(lockFailure(error, codec.table), lookup);
    const target = { table: codec.table, fence: deferring(fence) };
    return fewer.length === 0 ? [] : yield* lockRows(this.#txn, fewer, target, this.#lock);
  }

  close(): void {
    this.#isDone = true;
    this.#pieces = undefined;
  }
}

/** Keeps the tentative locks of the rows that have passed all conditions above a `LockedPointsOperator`. */
export class KeepLocksOperator implements Operator {
  readonly #input: Operator;
  readonly #target: LockSlot;
  readonly #txn: RowLocker;
  readonly #releaseCount: number;

  constructor(input: Operator, target: LockSlot, txn: RowLocker) {
    this.#input = input;
    this.#target = target;
    this.#txn = txn;
    this.#releaseCount = txn.spareLocks.releaseCount;
  }

  next(): Steps<Batch | undefined> {
    const steps = this.#input.next();
    return steps === NO_STEPS ? NO_STEPS : this.#keeping(steps);
  }

  *#keeping(input: Steps<Batch | undefined>): Steps<Batch | undefined> {
    const rows = yield* input;
    if (rows === undefined) return rows;
    const { spareLocks } = this.#txn;
    const { slot, codecAt, lock } = this.#target;
    const keys = keysAt(rows, slot);
    // A cursor can accept a row after the statement that locked it has ended.
    if (spareLocks.releaseCount === this.#releaseCount) spareLocks.keep(keys);
    else yield* lockRowsAt(this.#txn, sortedKeys(keys), codecAt, lock);
    return rows;
  }

  close(): void {
    this.#input.close();
  }
}

export interface LockPorts {
  readonly txn: RowLocker;
  /** Keys of the rows that this statement has already written. These rows are skipped. */
  readonly written: RowKeySet | undefined;
}

/** A table whose rows are locked. `slot` is the position of its row key in the input rows. */
export interface LockSlot {
  readonly slot: number;
  readonly codecAt: CodecAt;
  readonly lock: LockOptions;
}

/**
 * Locks its input rows, which have already been read. If a row has changed since it was read, the transaction throws
 * `snapshot_moved` and the statement restarts. A restart may use new versions only of rows that the first run has
 * locked (TXN-41). So the operator first locks the joined rows of the other tables, and all remaining rows of a change.
 */
export class LockOperator implements Operator {
  readonly #input: Operator;
  readonly #targets: readonly LockSlot[];
  readonly #txn: RowLocker;
  /** The number of rows that the statement will consume. No more than that are locked at a time. */
  readonly #limit: () => number;
  readonly #written: RowKeySet | undefined;
  #chunk = 0;
  #batch: Batch = [];
  #inSpans = false;

  constructor(
    input: Operator,
    targets: readonly LockSlot[],
    options: LockPorts & { readonly limit: () => number },
  ) {
    this.#input = input;
    this.#targets = targets;
    this.#txn = options.txn;
    this.#written = options.written;
    this.#limit = options.limit;
  }

  /** Takes span locks from now on, in larger requests. The caller knows that the input skips no row of its span. */
  useSpanLocks(): void {
    this.#inSpans = true;
    this.#chunk = LOCKS_AT_ONCE.value;
  }

  *next(): Steps<Batch | undefined> {
    if (this.#chunk === 0) {
      let limit = evaluatedNow(this.#limit, undefined, undefined);
      if (limit instanceof Suspended) limit = yield* limit.steps;
      this.#chunk = Math.max(1, Math.min(limit, CHUNK_MAX.value));
    }
    for (;;) {
      if (this.#batch.length === 0) {
        const batch = yield* this.#input.next();
        if (batch === undefined) return undefined;
        this.#batch = batch;
      }
      const rows = this.#unwritten(this.#nextChunk());
      if (rows.length === 0) continue;
      const moved = yield* this.#lock(rows);
      if (moved === undefined) return rows;
      // A query may not need its remaining rows.
      if (this.#targets.every(({ lock }) => lock.isImplicit === true)) yield* this.#lockRest(moved);
      throw moved;
    }
  }

  #nextChunk(): Batch {
    const batch = this.#batch;
    if (batch.length > this.#chunk) return batch.splice(0, this.#chunk);
    this.#batch = [];
    return batch;
  }

  /** These rows are not returned, so they can fill whole requests even if the input yields them one by one. */
  *#lockRest(moved: KvError): Steps<void> {
    const size = Math.max(this.#chunk, CHUNK_MAX.value);
    let rest = this.#batch.splice(0);
    for (let isEnded = false; !isEnded || rest.length > 0;) {
      if (isEnded || rest.length >= size)
        yield* this.#lock(this.#unwritten(rest.splice(0, size)), moved);
      else {
        const batch = yield* this.#input.next();
        if (batch === undefined) isEnded = true;
        else rest = rest.concat(batch);
      }
    }
  }

  /** Returns the error that restarts the statement, if these rows or `earlier` ones have changed. */
  *#lock(rows: Batch, earlier?: KvError): Steps<KvError | undefined> {
    let moved = earlier;
    const { lockCount } = this.#txn.spareLocks;
    for (let i = 0; i < this.#targets.length; i++) {
      try {
        yield* this.#lockTarget(this.#targets[i] as LockSlot, rows);
      } catch (error) {
        if (!isSnapshotMoved(error)) throw error;
        moved ??= error;
      }
    }
    if (moved !== undefined) this.#markSpare(rows, lockCount);
    return moved;
  }

  #lockTarget({ slot, codecAt, lock }: LockSlot, rows: Batch): Steps<void> {
    const keys = keysAt(rows, slot);
    for (let i = 0; i < keys.length; i++) keys[i] = detachedKey(keys[i] as Key);
    const { strength, timeoutMs, isImplicit, isClause } = lock;
    const options = {
      strength,
      wait: lock.wait,
      timeoutMs,
      isImplicit,
      isClause,
      ignoresValues: true,
      inSpans: this.#inSpans,
    };
    return lockRowsAt(this.#txn, sortedKeys(keys), codecAt, options);
  }

  /** The restart locks those rows again that still qualify. */
  #markSpare(rows: Batch, lockCount: number): void {
    for (const { slot } of this.#targets) this.#txn.spareLocks.add(keysAt(rows, slot), lockCount);
  }

  #unwritten(rows: Batch): Batch {
    return unwrittenRows(rows, this.#targets, this.#written);
  }

  close(): void {
    this.#input.close();
    this.#batch = [];
  }
}

const CHUNK_MAX = threshold('lock-operators.CHUNK_MAX', 500, 1);

export function unwrittenRows(
  rows: Batch,
  targets: readonly Pick<LockSlot, 'slot'>[],
  written: LockPorts['written'],
): Batch {
  if (written === undefined || written.isEmpty) return rows;
  return rows.filter((row) => !targets.some(({ slot }) => written.has(row[slot] as Key)));
}

function keysAt(rows: Batch, slot: number): Key[] {
  const keys = new Array<Key>(rows.length);
  for (let i = 0; i < rows.length; i++) keys[i] = rows[i]?.[slot] as Key;
  return keys;
}

/** Like `slice`, but does not copy the whole list. */
function partOf(keys: readonly Key[], from: number, to: number): readonly Key[] {
  return from === 0 && to >= keys.length ? keys : keys.slice(from, to);
}

/** Returns the distinct keys in ascending order, in which a scan of the primary index already has them. */
function sortedKeys(keys: Key[]): Key[] {
  return areRising(keys) ? keys : sortStrings([...new Set(keys)]);
}

function* lockRows(
  txn: RowLocker,
  keys: readonly Key[],
  { fence, table }: Pick<TableCodec, 'fence' | 'table'>,
  lock: LockOptions,
): Steps<LockedRow[]> {
  try {
    return yield* wait(txn.lock(keys, fence, lock));
  } catch (error) {
    throw lockFailure(error, table);
  }
}

/** Returns the codec of the table that a row key belongs to. */
export type CodecAt = (key: Key) => TableCodec;

/** Returns the end of the run of keys that belong to the same table as `keys[from]`. */
export function endOfTable(keys: readonly Key[], codecAt: CodecAt, from: number): number {
  const codec = codecAt(must(keys[from]));
  let to = from + 1;
  for (; to < keys.length; to++) {
    const key = keys[to] as Key;
    if (!hasPrefix(key, codec.prefix) && codecAt(key) !== codec) break;
  }
  return to;
}

/** Locks rows that may belong to several tables, all of them even if one has changed. `keys` must be sorted. */
export function* lockRowsAt(
  txn: RowLocker,
  keys: readonly Key[],
  codecAt: CodecAt,
  lock: LockOptions,
): Steps<void> {
  let moved: KvError | undefined;
  for (let from = 0; from < keys.length;) {
    const to = endOfTable(keys, codecAt, from);
    const { table, keyFence } = codecAt(must(keys[from]));
    const options = to < keys.length ? withUpcoming(lock, keys, to, codecAt) : lock;
    try {
      const locking = txn.lock(partOf(keys, from, to), keyFence, options);
      if (locking instanceof Promise) yield* wait(locking);
    } catch (error) {
      if (!isSnapshotMoved(error)) throw lockFailure(error, table);
      moved ??= error;
    }
    from = to;
  }
  if (moved !== undefined) throw moved;
}

/** One request can lock the rows of a change in several partitions. Those of the later ones begin at `from`. */
function withUpcoming(
  lock: LockOptions,
  keys: readonly Key[],
  from: number,
  codecAt: CodecAt,
): LockOptions {
  if (lock.isImplicit !== true || !isRewriteOn('runahead')) return lock;
  return { ...lock, upcoming: () => locksOf(keys.slice(from), codecAt, lock) };
}

function locksOf(
  keys: readonly Key[],
  codecAt: CodecAt,
  { strength }: LockOptions,
): UpcomingLock[] {
  return keys.map((key) => ({ keys: [key], table: codecAt(key).keyFence, strength }));
}

/** Converts a `lock_not_available` error to an SQL error that names the table. Other errors are returned unchanged. */
export function lockFailure(error: unknown, table: TableDescriptor): unknown {
  if (!(error instanceof KvError) || error.code !== 'lock_not_available') return error;
  const message = `could not obtain lock on row in relation "${table.name}"`;
  return new SqlError(SQLSTATE.LOCK_NOT_AVAILABLE, message, { cause: error });
}
