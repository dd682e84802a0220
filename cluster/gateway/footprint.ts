/**
 * Everything that a transaction has done to keys: what it has read, written, locked and assumed, and the values that it
 * knows. The commit divides the footprint among the ranges (participants.ts). Savepoints, statement restarts and
 * replays undo it here, and nowhere else.
 *
 * Each part has its own index, because they grow differently. Reads merge into spans, writes spill to disk, locks turn
 * into span locks, and known rows are evicted.
 */
import { yieldToEventLoop } from '../../storage/mvcc/maintenance/batch-writer.ts';
import { must } from '../../base/assert.ts';
import { isConstraintLockKey, tableSpan } from '../../base/kv/keyspace.ts';
import type { KvMark, StateBeforeReplay } from '../../base/kv/kv-txn.ts';
import type { TableUse } from '../../base/kv/lock-queue.ts';
import { excludes } from '../../base/kv/lock-strength.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import type { Key, Span } from '../../base/span.ts';
import { spanContains } from '../../base/span.ts';
import type { LockStrength } from '../../base/kv/lock-strength.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { UnconfirmedRead } from './commit/unconfirmed-read.ts';
import type { Assumptions } from './commit/assumptions.ts';
import { Grants } from './locks/grants.ts';
import type { TxnParentLocks } from './locks/parent-locks.ts';
import { DeferredPrograms } from './programs/deferred-programs.ts';
import { KnownRows } from './reads/known-rows.ts';
import { ReadSet } from './reads/read-set.ts';
import { TxnFences } from './txn-fences.ts';
import { PresumedChecks } from './writes/presumed-checks.ts';
import { WriteBuffer } from './writes/write-buffer.ts';
import type { SnapshotReadings } from './reads/snapshot-time.ts';
import type { TxnContext } from './txn.ts';
import type { DeferringTxn } from './programs/deferred-programs.ts';
import type { PresumingTxn } from './writes/presumed-checks.ts';
import { threshold } from '../../base/thresholds.ts';
import { appended } from '../../base/short-list.ts';

type Txn = TxnContext<'census' | 'shortcuts' | 'writeRoom'> &
  DeferringTxn &
  PresumingTxn & {
    readonly snapshot: {
      isHeld: boolean;
      guards: readonly Key[] | undefined;
      readonly readings: SnapshotReadings | undefined;
      replace(
        ts: Timestamp,
        isHeld: boolean,
        guards: readonly Key[] | undefined,
        readings: SnapshotReadings | undefined,
      ): void;
    };
  };

/** How many locks are looked up in the write buffer before yielding to the event loop. */
const LOCKS_PER_YIELD = threshold('footprint.LOCKS_PER_YIELD', 1000, 1);
const START: KvMark = {
  writeSeq: 0,
  readCount: 0,
  lockCount: 0,
  parentCount: undefined,
  holdsSnapshot: false,
  guards: undefined,
  wholeRowCount: 0,
};

export class Footprint {
  /** A replay replaces these four, so callers must not keep them. */
  reads: ReadSet;
  writes: WriteBuffer;
  fences = new TxnFences();
  deferred: DeferredPrograms;
  readonly grants: Grants;
  readonly rows: KnownRows;
  readonly presumed: PresumedChecks | undefined;
  /** The deferred programs come first. Locks add no participant, so they must follow all that add one. */
  assumptions: Assumptions[];
  unconfirmed: UnconfirmedRead | undefined;
  /** Created by the first write or lock in a table. */
  parents: TxnParentLocks | undefined;
  /** The first row that was put. Its range's free disk space is checked at commit. */
  firstPut: { readonly key: Key; readonly seq: number } | undefined;
  /** Everything after this mark belongs to the current statement. */
  lastMark = START;
  readonly #txn: Txn;

  constructor(txn: Txn) {
    const { services, options } = txn;
    this.#txn = txn;
    this.reads = new ReadSet(options.isQuery, services.writeRoom.shared);
    this.writes = new WriteBuffer(services.writeRoom);
    this.deferred = new DeferredPrograms(txn);
    this.rows = new KnownRows(services.writeRoom.shared);
    this.grants = new Grants(services, txn.txnId, options.group);
    const mayPresume = options.mayPresume === true && services.shortcuts['presumed-checks'];
    this.presumed = mayPresume ? new PresumedChecks(txn) : undefined;
    this.assumptions =
      this.presumed === undefined ? [this.deferred] : [this.deferred, this.presumed];
  }

  addAssumptions(added: Assumptions): void {
    this.assumptions = appended(this.assumptions, added);
  }

  get hasWrites(): boolean {
    return !this.writes.isEmpty || this.fences.hasBumps || !this.deferred.isEmpty;
  }

  mark(): KvMark {
    return (this.lastMark = {
      writeSeq: this.writes.seq,
      readCount: this.reads.mark(),
      lockCount: this.grants.count,
      parentCount: this.parents?.count,
      holdsSnapshot: this.#txn.snapshot.isHeld,
      guards: this.#txn.snapshot.guards,
      wholeRowCount: this.reads.wholeRowTables.length,
    });
  }

  /**
   * Drops the writes and assumptions since the mark. A `savepoint` also releases the locks, but keeps the reads, because
   * the client has seen their results (TXN-26). A `restart` drops the reads, but keeps the locks, so that the same rows
   * cannot change under the statement again.
   */
  rollbackTo(mark: KvMark, kind: 'savepoint' | 'restart'): void {
    const { snapshot } = this.#txn;
    const releasesLocks = kind === 'savepoint' && mark.lockCount < this.grants.count;
    this.writes.rollbackTo(mark.writeSeq);
    this.fences.rollbackTo(mark.writeSeq);
    if (mark.writeSeq < (this.firstPut?.seq ?? 0)) this.firstPut = undefined;
    if (kind === 'restart') {
      this.reads.dropSince(mark.readCount);
      this.reads.wholeRowTables = this.reads.wholeRowTables.slice(0, mark.wholeRowCount ?? 0);
      snapshot.isHeld = mark.holdsSnapshot === true;
      snapshot.guards = mark.guards;
      this.lastMark = { ...this.lastMark, holdsSnapshot: snapshot.isHeld, guards: mark.guards };
    } else {
      this.reads.dropFiltersSince(mark.readCount);
      this.rows.clear();
      this.parents?.rollbackTo(mark.parentCount ?? 0, mark.lockCount);
      this.grants.releaseSince(mark.lockCount);
    }
    for (const each of this.assumptions) each.rollbackTo(mark, releasesLocks);
  }

  /** Starts again at the snapshot `to`, with nothing but the locks (TXN-21). */
  beginReplay(to: Timestamp, readingsOfTo: SnapshotReadings): StateBeforeReplay {
    const { services, snapshot } = this.#txn;
    const { reads, writes, fences, deferred, firstPut, lastMark } = this;
    const { ts, isHeld, guards, readings } = snapshot;
    this.reads = new ReadSet(false, services.writeRoom.shared);
    this.writes = new WriteBuffer(services.writeRoom);
    this.fences = new TxnFences();
    this.assumptions[0] = this.deferred = new DeferredPrograms(this.#txn);
    this.firstPut = undefined;
    this.lastMark = { ...START, lockCount: lastMark.lockCount };
    snapshot.replace(to, false, undefined, readingsOfTo);
    return {
      keep: () => {
        reads.close();
        writes.close();
      },
      undo: () => {
        this.reads.close();
        this.writes.close();
        Object.assign(this, { reads, writes, fences, deferred, firstPut });
        this.assumptions[0] = deferred;
        this.lastMark = { ...lastMark, holdsSnapshot: isHeld, guards };
        snapshot.replace(must(ts), isHeld, guards, readings);
      },
    };
  }

  /** Returns the rows that are locked for update but not written. A prepare record counts them as writes (TXN-6). */
  unwrittenLocks(
    locks = this.grants.locks.keys(),
    found: Key[] = [],
  ): MaybePromise<readonly Key[]> {
    const strengths = this.grants.locks;
    for (let count = 0; count < LOCKS_PER_YIELD.value; count++) {
      const next = locks.next();
      if (next.done === true) return found;
      const key = next.value;
      const strength = strengths.get(key) as LockStrength;
      if (!excludes(strength, 'share') || this.writes.get(key) !== undefined) continue;
      if (!isConstraintLockKey(key) && !this.deferred.has(key)) found.push(key);
    }
    return this.#unwrittenLocksLater(locks, found);
  }

  #unwrittenLocksLater(locks: MapIterator<Key>, found: Key[]): Promise<readonly Key[]> {
    return yieldToEventLoop(this.#txn.services.env.scheduler).then(() => {
      this.#txn.checkActive();
      return this.unwrittenLocks(locks, found);
    });
  }

  *keysWrittenIn(span: Span): Iterable<Key> {
    for (const { key } of this.deferred.list) if (spanContains(span, key)) yield key;
    for (const { key } of this.writes.iterate(span)) yield key;
  }

  tableUses(): readonly TableUse[] {
    const parents = this.parents?.sharedTableIds ?? [];
    const changed = new Set(this.fences.bumps().map(({ tableId }) => tableId));
    return [...new Set([...this.reads.tables, ...changed, ...parents])].map((tableId) => {
      const span = tableSpan(tableId);
      if (changed.has(tableId)) return { tableId, how: 'schema changed' };
      if (this.writes.touches(span) || parents.includes(tableId))
        return { tableId, how: 'written' };
      // The table's start key is its schema fence, so a lock on that key is not a row lock.
      const isRow = (key: Key): boolean => key !== span.start && spanContains(span, key);
      return { tableId, how: [...this.grants.locks.keys()].some(isRow) ? 'locked rows' : 'read' };
    });
  }
}
