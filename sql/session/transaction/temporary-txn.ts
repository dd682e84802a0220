/**
 * Transaction wrapper for a session that uses temporary tables. Operations on temporary tables go to the session's own
 * store, which answers synchronously and takes no locks. All other operations go to the cluster transaction.
 *
 * Both commit and roll back together. The store's commit cannot fail, so it runs after the cluster transaction has
 * committed.
 *
 * A schema change uses the wrapper too, because it may create a temporary object. So the wrapper must change nothing
 * for permanent tables. test/sim/temporary-txn.test.ts checks that.
 */
import { must } from '../../../base/assert.ts';
import type { PendingConfirmation } from '../../../base/kv/confirmation.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import type { PackedPart } from '../../../base/packed-rows.ts';
import { unpacked } from '../../../base/packed-rows.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { tableIdOf } from '../../../base/kv/keyspace.ts';
import type {
  SkipLockedOptions,
  SkipLockedResult,
  ConstraintLockOptions,
  KvCursor,
  KvKeySet,
  KvMark,
  KvPrefetcher,
  KvReads,
  KvVersion,
  LeaderReads,
  LockOptions,
  LockedRow,
  NewFence,
  ScanOptions,
  SessionTxn,
  StateBeforeReplay,
  TableFence,
  TxnStatement,
  KvWrite,
  FencedKey,
} from '../../../base/kv/kv-txn.ts';
import type { TableUse } from '../../../base/kv/lock-queue.ts';
import { isTemporaryId } from '../../catalog/temporary/temporary-ids.ts';
import { scanIn, valueIn } from '../../catalog/temporary/temporary-rows.ts';
import type { TemporaryMark, TemporaryStore } from '../../catalog/temporary/temporary-store.ts';
import { queryCanceled } from '../../errors/sql-error.ts';
import type { Presumptions } from '../../../base/kv/presumptions.ts';
import type { ReadFilter } from '../../../base/kv/read-filter.ts';
import type { DeferrableProgram } from '../../../base/kv/row-programs.ts';
import type { ReadSelection } from '../../../base/kv/selected-reads.ts';
import type { LargeValue } from '../../../base/kv/value-references.ts';

type Fence = TableFence | undefined;
type Value = Uint8Array | undefined;

/**
 * A rollback point in both the cluster transaction and the temporary store. If `own` is missing, the mark predates all
 * changes to temporary objects.
 */
interface CombinedMark extends KvMark {
  readonly own?: TemporaryMark;
}

function isTemporaryTable(table: Fence): boolean {
  return table !== undefined && isTemporaryId(table.tableId);
}

function isTemporaryKey({ table }: FencedKey): boolean {
  return isTemporaryId(table.tableId);
}

/** No leader can verify a check on a temporary table. */
function ofPermanentTables(presumptions: Presumptions): Presumptions {
  return {
    get isEmpty() {
      return presumptions.isEmpty;
    },
    tryAdd: (checks) => !checks.some(isTemporaryKey) && presumptions.tryAdd(checks),
    gatherAhead: () => presumptions.gatherAhead(),
    check: (which) => presumptions.check(which),
  };
}

export class TemporaryTxn implements SessionTxn {
  readonly presumptions: Presumptions | undefined;
  readonly #txn: SessionTxn;
  readonly #store: TemporaryStore;
  /** After commit or rollback, the store may belong to the session's next transaction and must not be changed. */
  #hasEnded = false;

  constructor(txn: SessionTxn, store: TemporaryStore) {
    this.#txn = txn;
    this.#store = store;
    this.presumptions = txn.presumptions && ofPermanentTables(txn.presumptions);
  }

  // -- rows ---------------------------------------------------------------------------------------------------

  get(key: Key, table: Fence, filter?: ReadFilter): MaybePromise<Value> {
    return isTemporaryTable(table) ? this.#store.rows.get(key) : this.#txn.get(key, table, filter);
  }

  getMany(keys: readonly Key[], table: Fence, filter?: ReadFilter): MaybePromise<readonly Value[]> {
    if (!isTemporaryTable(table)) return this.#txn.getMany(keys, table, filter);
    return keys.map((key) => this.#store.rows.get(key));
  }

  /** The rows of a temporary table have no commit timestamps. */
  getVersions(
    keys: readonly Key[],
    table: TableFence | undefined,
  ): MaybePromise<readonly (KvVersion | undefined)[]> {
    if (!isTemporaryTable(table)) return this.#txn.getVersions(keys, table);
    const values = keys.map((key) => this.#store.rows.get(key));
    return values.map((value) => value && { value, ts: undefined });
  }

  haveRows(keys: readonly Key[], table: TableFence): MaybePromise<readonly boolean[]> {
    if (!isTemporaryTable(table)) return this.#txn.haveRows(keys, table);
    return keys.map((key) => this.#store.rows.get(key) !== undefined);
  }

  lockConstraintKeys(
    keys: readonly Key[],
    table: TableFence,
    options: ConstraintLockOptions,
  ): MaybePromise<boolean> {
    if (isTemporaryTable(table)) return false;
    return this.#txn.lockConstraintKeys(keys, table, options);
  }

  mayCatchErrors(): boolean {
    return this.#txn.mayCatchErrors();
  }

  requireRow(key: Key, table: TableFence): MaybePromise<Value> {
    return isTemporaryTable(table) ? this.#store.rows.get(key) : this.#txn.requireRow(key, table);
  }

  wrote(key: Key): boolean {
    return isTemporaryId(tableIdOf(key) ?? 0) ? this.#store.wrote(key) : this.#txn.wrote(key);
  }

  /** Temporary rows have no versions, so a put of the same value does not count for them. */
  trackWrites(): (key: Key) => boolean {
    const { rows } = this.#store;
    const state = rows.state();
    const isWritten = this.#txn.trackWrites();
    return (key) =>
      isTemporaryId(tableIdOf(key) ?? 0) ? !rows.isUnchangedSince(state, key) : isWritten(key);
  }

  scan(span: Span, table: Fence, options?: ScanOptions): KvCursor {
    if (!isTemporaryTable(table)) return this.#txn.scan(span, table, options);
    return scanIn(this.#store.rows.state(), span, options);
  }

  get atLeaders(): LeaderReads {
    const { atLeaders } = this.#txn;
    return {
      maySpread: (span) => !isTemporaryId(tableIdOf(span.start) ?? 0) && atLeaders.maySpread(span),
      scan: (spans, table, program, filter) => atLeaders.scan(spans, table, program, filter),
    };
  }

  prefetch(keys: () => readonly FencedKey[]): void {
    this.#txn.prefetch(() => keys().filter((key) => !isTemporaryKey(key)));
  }

  peek(keys: readonly Key[], table: TableFence): MaybePromise<readonly Value[]> {
    return isTemporaryTable(table) ? this.getMany(keys, table) : this.#txn.peek(keys, table);
  }

  largeValues(references: readonly LargeValue[]): MaybePromise<readonly Uint8Array[]> {
    return this.#txn.largeValues(references);
  }

  prefetcher(isNeeded?: boolean): KvPrefetcher | undefined {
    return this.#txn.prefetcher(isNeeded);
  }

  view(tables?: readonly TableFence[]): MaybePromise<KvReads> {
    return thenMaybe(this.#txn.view(tables), (reads) => this.#viewOver(reads));
  }

  #viewOver(reads: KvReads): KvReads {
    const state = this.#store.rows.state();
    return {
      get: (key, table, filter) =>
        isTemporaryTable(table) ? valueIn(state, key) : reads.get(key, table, filter),
      getMany: (keys, table, filter) =>
        isTemporaryTable(table)
          ? keys.map((key) => valueIn(state, key))
          : reads.getMany(keys, table, filter),
      getVersions: (keys, table) =>
        isTemporaryTable(table)
          ? keys.map((key) => valueIn(state, key)).map((value) => value && { value, ts: undefined })
          : reads.getVersions(keys, table),
      scan: (span, table, options) =>
        isTemporaryTable(table) ? scanIn(state, span, options) : reads.scan(span, table, options),
      prefetcher: () => reads.prefetcher(),
    };
  }

  lock(keys: readonly Key[], table: Fence, options: LockOptions): MaybePromise<LockedRow[]> {
    if (!isTemporaryTable(table)) return this.#txn.lock(keys, table, options);
    return keys.map((key) => ({ key, value: this.#store.rows.get(key) }));
  }

  lockSkipLocked(
    keys: readonly Key[],
    table: Fence,
    options: SkipLockedOptions,
  ): MaybePromise<SkipLockedResult> {
    if (!isTemporaryTable(table)) return this.#txn.lockSkipLocked(keys, table, options);
    const taken: number[] = [];
    let tried = 0;
    for (; tried < keys.length && taken.length < options.limit; tried++) {
      const value = this.#store.rows.get(must(keys[tried]));
      if (value !== undefined && options.accepts?.(tried, value) !== false) taken.push(tried);
    }
    return { taken, skipped: [], tried };
  }

  put(key: Key, value: Uint8Array, table: Fence): MaybePromise<void> {
    if (!isTemporaryTable(table)) return this.#txn.put(key, value, table);
    this.#write(key, value);
    return undefined;
  }

  delete(key: Key, table: Fence): MaybePromise<void> {
    if (!isTemporaryTable(table)) return this.#txn.delete(key, table);
    this.#write(key, undefined);
    return undefined;
  }

  putPacked(part: PackedPart, table: Fence, isBulk?: boolean): MaybePromise<void> {
    if (!isTemporaryTable(table)) return this.#txn.putPacked(part, table, isBulk);
    for (const { key, value } of unpacked(part)) this.#write(key, value);
    return undefined;
  }

  #write(key: Key, value: Value): void {
    if (this.#hasEnded) throw queryCanceled();
    this.#store.put(key, value);
  }

  bumpFence(fence: NewFence, options: LockOptions): MaybePromise<void> {
    return isTemporaryTable(fence) ? undefined : this.#txn.bumpFence(fence, options);
  }

  shareParents(tableIds: readonly number[], options: LockOptions): MaybePromise<void> {
    return this.#txn.shareParents(tableIds, options);
  }

  lockParent(tableId: number, options: LockOptions): Promise<() => Promise<boolean>> {
    return this.#txn.lockParent(tableId, options);
  }

  async lockTable(tableId: number, options: LockOptions): Promise<void> {
    if (!isTemporaryId(tableId)) await this.#txn.lockTable(tableId, options);
  }

  // -- rollback points, commit and rollback -------------------------------------------------------------------

  mark(): CombinedMark {
    return { own: this.#store.mark(), ...this.#txn.mark() };
  }

  rollbackTo(mark: CombinedMark): void {
    this.#txn.rollbackTo(mark);
    if (!this.#hasEnded) this.#store.rollbackTo(mark.own);
  }

  restart(mark: CombinedMark): Promise<void> {
    if (!this.#hasEnded) this.#store.rollbackTo(mark.own);
    return this.#txn.restart(mark);
  }

  get needsExactReads(): boolean {
    return this.#txn.needsExactReads;
  }

  get hasSeveralRanges(): boolean {
    return this.#txn.hasSeveralRanges;
  }

  get reservations(): SessionTxn['reservations'] {
    return this.#txn.reservations;
  }

  get reservationReasons(): readonly string[] {
    return this.#txn.reservationReasons;
  }

  get hasMissedLockWait(): boolean {
    return this.#txn.hasMissedLockWait;
  }

  get spareLocks(): SessionTxn['spareLocks'] {
    return this.#txn.spareLocks;
  }

  releaseSpareLocks(): MaybePromise<void> {
    return this.#txn.releaseSpareLocks();
  }

  seal(willWrite: boolean): MaybePromise<void> {
    return this.#txn.seal(willWrite);
  }

  get hasSeals(): boolean {
    return this.#txn.hasSeals;
  }

  noteCommit(): void {
    this.#txn.noteCommit();
  }

  matchesFence(fenced: FencedKey): MaybePromise<boolean> {
    return this.#txn.matchesFence(fenced);
  }

  tryPassLocks(): boolean {
    return this.#txn.tryPassLocks();
  }

  get hasSkippedWait(): boolean {
    return this.#txn.hasSkippedWait;
  }

  confirmLocks(): MaybePromise<void> {
    return this.#txn.confirmLocks();
  }

  /** Omits the rows of temporary tables, which cannot take part in a conflict. */
  ownWrites(span: Span, bytesMax: number): MaybePromise<readonly KvWrite[]> {
    return this.#txn.ownWrites(span, bytesMax);
  }

  tryAdvance(to?: Timestamp): ReturnType<SessionTxn['tryAdvance']> {
    return this.#txn.tryAdvance(to);
  }

  guardSnapshot(keys: readonly Key[]): void {
    this.#txn.guardSnapshot(keys);
  }

  dependOnColumns(tableIds: readonly number[]): void {
    this.#txn.dependOnColumns(tableIds);
  }

  holdSnapshot(): void {
    this.#txn.holdSnapshot();
  }

  findChangedRead(
    selection: ReadSelection,
    ts: Timestamp,
  ): ReturnType<SessionTxn['findChangedRead']> {
    return this.#txn.findChangedRead(selection, ts);
  }

  get lockCount(): number {
    return this.#txn.lockCount;
  }

  get waitCount(): number {
    return this.#txn.waitCount;
  }

  get hasDeferred(): boolean {
    return this.#txn.hasDeferred;
  }

  get hasUsedTables(): boolean {
    return this.#txn.hasUsedTables;
  }

  async beginReplay(): Promise<StateBeforeReplay> {
    const inCluster = await this.#txn.beginReplay();
    if (this.#hasEnded) return inCluster;
    const own = this.#store.beginReplay();
    return {
      keep: () => inCluster.keep(),
      undo: () => {
        inCluster.undo();
        this.#store.rollbackTo(own);
      },
    };
  }

  commit(mayReplay?: boolean): MaybePromise<Timestamp> {
    return thenMaybe(this.#txn.commit(mayReplay), (timestamp) => {
      if (!this.#hasEnded) this.#store.commit();
      this.#hasEnded = true;
      return timestamp;
    });
  }

  rollback(): void {
    this.#txn.rollback();
    if (!this.#hasEnded) this.#store.rollback();
    this.#hasEnded = true;
  }

  // -- delegated to the cluster transaction -------------------------------------------------------------------

  get txnId(): string {
    return this.#txn.txnId;
  }

  get hasWrites(): boolean {
    return this.#txn.hasWrites;
  }

  get snapshotTs(): Timestamp | undefined {
    return this.#txn.snapshotTs;
  }

  get snapshotTime(): SessionTxn['snapshotTime'] {
    return this.#txn.snapshotTime;
  }

  get isTimeBehind(): boolean {
    return this.#txn.isTimeBehind;
  }

  get readCount(): number {
    return this.#txn.readCount;
  }

  takeSnapshot(): MaybePromise<Timestamp> {
    return this.#txn.takeSnapshot();
  }

  pinSnapshot(): MaybePromise<Timestamp> {
    return this.#txn.pinSnapshot();
  }

  beginStatement(statement: TxnStatement): void {
    this.#txn.beginStatement(statement);
  }

  tableUses(): readonly TableUse[] {
    return this.#txn.tableUses();
  }

  putUnchanged(parts: readonly PackedPart[], table: TableFence): Promise<boolean> {
    return this.#txn.putUnchanged(parts, table);
  }

  newKeySet(): KvKeySet {
    return this.#txn.newKeySet();
  }

  mayDefer(table: TableFence): boolean {
    return this.#txn.mayDefer(table);
  }

  tryDefer(program: DeferrableProgram): boolean {
    return this.#txn.tryDefer(program);
  }

  whenUnlocked(): MaybePromise<void> {
    return this.#txn.whenUnlocked();
  }

  runFinalStep(step: () => MaybePromise<void>): Promise<void> {
    return this.#txn.runFinalStep(step);
  }

  dependOn(span: Span): void {
    this.#txn.dependOn(span);
  }

  assumeEmpty(span: Span, otherwise: () => Promise<void>): Promise<boolean> {
    return this.#txn.assumeEmpty(span, otherwise);
  }

  assumeConfirmed(pending: PendingConfirmation): void {
    this.#txn.assumeConfirmed(pending);
  }

  get sources(): SessionTxn['sources'] {
    return this.#txn.sources;
  }

  forgetReads(mark: Pick<KvMark, 'readCount'>, within?: Span): void {
    this.#txn.forgetReads(mark, within);
  }

  listenTo(signal: AbortSignal): void {
    this.#txn.listenTo(signal);
  }
}
