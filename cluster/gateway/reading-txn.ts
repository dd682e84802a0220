/**
 * The reading half of a transaction at its gateway (cluster-txn.ts). All reads use the snapshot (TXN-2), which
 * txn-snapshot.ts takes. They see the transaction's own writes, join its read set, and may take reservations (TXN-22).
 */
import { must } from '../../base/assert.ts';
import type { Cancellation } from '../../base/cancellation.ts';
import { cancellationOf } from '../../base/cancellation.ts';
import type { AttemptId, TxnId } from '../../base/ids.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { thenMaybe } from '../../base/maybe-promise.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { Key, Span } from '../../base/span.ts';
import { KEY_MAX, KEY_MIN, spanHasAll } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_MAX, TS_ZERO } from '../../base/timestamp.ts';
import type {
  BeginOptions,
  FencedKey,
  KvCursor,
  KvPrefetcher,
  KvReads,
  KvVersion,
  LeaderReads,
  ScanOptions,
  SnapshotTime,
  TableFence,
  TxnStatement,
} from '../../base/kv/kv-txn.ts';
import { KvError, SchemaMismatch, ReadConflict } from '../../base/kv/kv-errors.ts';
import type { ReadFilter } from '../../base/kv/read-filter.ts';
import type { RangeReply } from '../protocol/replies.ts';
import { decodeVersioned } from '../protocol/versioned-values.ts';
import type { Footprint } from './footprint.ts';
import { KEPT_KEYS_MAX } from './reads/known-rows.ts';
import { Prefetches } from './reads/prefetch.ts';
import { getKeys } from './reads/range-gets.ts';
import { type ConflictAvoidance, PLAIN } from './reservations/conflict-avoidance.ts';
import { FollowerReads } from './reads/follower-reads.ts';
import { DistributedScan, hasSeveralLeaders } from './reads/distributed-scan.ts';
import { TxnCursor } from './reads/txn-cursor.ts';
import type { TxnServices } from './txn-services.ts';
import type { TxnSnapshot } from './reads/txn-snapshot.ts';
import { REQUEST_TIMEOUT_MS } from './txn-services.ts';
import type { WriteBuffer } from './writes/write-buffer.ts';
import type { Values } from './reads/known-rows.ts';
import type { SendOptions } from './routing/range-sender.ts';
import { AccessExecutor } from './access/access-executor.ts';
import { TxnLifecycle } from './txn-lifecycle.ts';
import { Prefetcher } from './reads/speculative-reads.ts';
import { type LargeValue, WITH_REFERENCES } from '../../base/kv/value-references.ts';
import { wholeValues } from '../../base/kv/whole-rows.ts';
import { fetchLargeValues } from './reads/large-value-reads.ts';
import { type Steps, run, wait } from '../../base/steps.ts';
import { checkedRead } from '../../base/kv/revocations.ts';

export abstract class ReadingTxn {
  readonly txnId: TxnId;
  readonly services: TxnServices;
  readonly options: BeginOptions;
  readonly access: AccessExecutor = new AccessExecutor(this);
  readonly followerReads: FollowerReads;
  abstract readonly footprint: Footprint;
  abstract readonly snapshot: TxnSnapshot;
  abstract readonly reservations: ConflictAvoidance;
  /** The cancellation of the current call. */
  cancellation: Cancellation;
  /** The running statement of a transaction block. */
  statement: TxnStatement | undefined;
  /** Replaced when the transaction first may reserve, or has to wait for a reservation at its commit. */
  avoidance: ConflictAvoidance = PLAIN;
  waitCount = 0;
  /** Created by the first call of `prefetch`. */
  prefetches: Prefetches | undefined;
  protected readonly lifecycle = new TxnLifecycle();

  constructor(services: TxnServices, options: BeginOptions) {
    this.services = services;
    this.options = options;
    this.followerReads = new FollowerReads(this);
    this.cancellation = cancellationOf(options.signal);
    const repeated = options.repeats as AttemptId | undefined;
    // The older transaction wins a cycle of waits, so a repetition keeps the age of its first try (TXN-43).
    const id = repeated === undefined ? services.ids.next() : services.ids.sameAgeAs(repeated);
    this.txnId = id as string as TxnId;
    services.env.counters.txnsBegun++;
  }

  beginStatement(statement: TxnStatement): void {
    this.lifecycle.assertIdle('beginStatement');
    const trace = this.cancellation.meter?.trace;
    if (trace !== undefined) this.services.router.follow(this.txnId, trace);
    this.statement = statement;
    this.footprint.reads.beginStatement(statement);
    (statement.facts === undefined ? this.avoidance : this.reservations).beginStatement(statement);
  }

  get hasUsedTables(): boolean {
    return this.footprint.reads.tables.length > 0;
  }

  get hasSeveralRanges(): boolean {
    return this.services.router.find(KEY_MIN).end !== KEY_MAX;
  }

  get snapshotTs(): Timestamp | undefined {
    return this.snapshot.ts;
  }

  get snapshotTime(): SnapshotTime | undefined {
    return this.snapshot.time;
  }

  get isTimeBehind(): boolean {
    return this.snapshot.isTimeBehind;
  }

  takeSnapshot(): MaybePromise<Timestamp> {
    return this.snapshot.read();
  }

  pinSnapshot(): MaybePromise<Timestamp> {
    return this.snapshot.pin();
  }

  get hasWrites(): boolean {
    return this.footprint.hasWrites;
  }

  get(
    k: Key,
    table: TableFence | undefined,
    filter?: ReadFilter,
  ): MaybePromise<Uint8Array | undefined> {
    if (this.footprint.deferred.needsFlush(table))
      return thenMaybe(this.flush(table), this.get.bind(this, k, table, filter));
    const own = this.footprint.writes.isEmpty ? undefined : this.footprint.writes.get(k);
    const values = own === undefined ? this.#fetch([k], table, filter) : [own ?? undefined];
    if (values instanceof Promise) return values.then(this.#firstWhole.bind(this, k, table));
    return this.#whole(k, values[0], table);
  }

  #firstWhole(
    key: Key,
    table: TableFence | undefined,
    values: Values,
  ): MaybePromise<Uint8Array | undefined> {
    return this.#whole(key, values[0], table);
  }

  #whole(
    key: Key,
    value: Uint8Array | undefined,
    table: TableFence | undefined,
  ): MaybePromise<Uint8Array | undefined> {
    if (value?.[0] !== WITH_REFERENCES) return value;
    return thenMaybe(wholeValues(this, [key], [value], table), firstOf);
  }

  #allWhole(
    keys: readonly Key[],
    values: MaybePromise<Values>,
    table: TableFence | undefined,
  ): MaybePromise<Values> {
    if (table?.largeColumns?.length === 0) return values;
    const wanted = table ?? this.options;
    if (values instanceof Promise)
      return values.then((all) => wholeValues(this, keys, all, wanted));
    return wholeValues(this, keys, values, wanted);
  }

  largeValues(references: readonly LargeValue[]): MaybePromise<readonly Uint8Array[]> {
    return fetchLargeValues(this.services, references, this.cancellation);
  }

  getMany(
    keys: readonly Key[],
    table: TableFence | undefined,
    filter?: ReadFilter,
  ): MaybePromise<Values> {
    if (this.footprint.deferred.needsFlush(table))
      return thenMaybe(this.flush(table), this.getMany.bind(this, keys, table, filter));
    const { writes } = this.footprint;
    const values = writes.isEmpty
      ? this.#fetch(keys, table, filter)
      : writes.overlay(keys, (missing) => this.#fetch(missing, table, filter));
    return this.#allWhole(keys, values, table);
  }

  /** Reads keys like `getMany`, but ignores the transaction's own writes. */
  getStored(keys: readonly Key[], table: TableFence): MaybePromise<Values> {
    return this.#fetch(keys, table, undefined);
  }

  getVersions(
    keys: readonly Key[],
    table: TableFence | undefined,
  ): MaybePromise<readonly (KvVersion | undefined)[]> {
    if (this.footprint.deferred.needsFlush(table))
      return thenMaybe(this.flush(table), () => this.getVersions(keys, table));
    return this.#versionsOf(keys, table, this.footprint.writes);
  }

  #versionsOf(
    keys: readonly Key[],
    table: TableFence | undefined,
    writes: WriteBuffer,
  ): MaybePromise<readonly (KvVersion | undefined)[]> {
    this.checkOwnWrites(table);
    const values = writes.overlay(keys, (missing) => {
      if (table !== undefined) this.footprint.reads.addTable(table.tableId);
      return thenMaybe(this.avoidance.beforeGet(missing, table), () => {
        this.footprint.reads.addPoints(missing, undefined);
        return this.#readKeys(missing, table, true);
      });
    });
    return thenMaybe(values, (found) => {
      const versions = keys.map((key, i): KvVersion | undefined => {
        const value = found[i];
        const isOwn = writes.get(key) !== undefined;
        return value && (isOwn ? { value, ts: undefined } : decodeVersioned(value));
      });
      const stored = versions.map((version) => version?.value);
      return thenMaybe(this.#allWhole(keys, stored, table), (whole) =>
        whole === stored
          ? versions
          : whole.map((value, i) => value && { value, ts: versions[i]?.ts }),
      );
    });
  }

  haveRows(keys: readonly Key[], table: TableFence): MaybePromise<readonly boolean[]> {
    return this.footprint.deferred.haveRows(keys, (others) => {
      const rows = this.footprint.writes.overlay(others, (missing) => {
        this.footprint.reads.addTable(table.tableId);
        const values = this.#valuesOf(missing, table);
        return thenMaybe(values, (found) =>
          this.footprint.reads.addExistenceChecks(missing, found),
        );
      });
      return thenMaybe(rows, (found) => found.map((row) => row !== undefined));
    });
  }

  requireRow(key: Key, table: TableFence): MaybePromise<Uint8Array | undefined> {
    if (this.footprint.deferred.needsFlush(table))
      return thenMaybe(this.flush(table), () => this.requireRow(key, table));
    const own = this.footprint.writes.get(key);
    if (own !== undefined) return this.#whole(key, own ?? undefined, table);
    this.footprint.reads.addTable(table.tableId);
    return thenMaybe(this.#valuesOf([key], table), ([value]) => {
      this.footprint.reads.addExistenceChecks([key], [value]);
      if (value !== undefined) this.footprint.reads.keepExistenceCheck(key);
      return this.#whole(key, value, table);
    });
  }

  peek(keys: readonly Key[], table: TableFence): MaybePromise<Values> {
    return this.footprint.writes.overlay(keys, (missing) => this.#valuesOf(missing, table));
  }

  matchesFence({ key, table }: FencedKey): MaybePromise<boolean> {
    return run(this.#matchesFence(key, table));
  }

  *#matchesFence(key: Key, table: TableFence): Steps<boolean> {
    const ts = yield* wait(this.snapshot.read());
    try {
      yield* wait(getKeys(this, [key], { ts, fences: [table], isVersioned: false }));
      return true;
    } catch (error) {
      if (error instanceof SchemaMismatch) return false;
      throw error;
    }
  }

  prefetch(keys: () => readonly FencedKey[]): void {
    (this.prefetches ??= new Prefetches(this)).add(keys);
  }

  get needsExactReads(): boolean {
    return this.options.isQuery !== true && this.options.asOf === undefined;
  }

  prefetcher(isNeeded = false, writes?: () => WriteBuffer): KvPrefetcher | undefined {
    return isNeeded || this.services.router.hasReadRemotely
      ? new Prefetcher(this, writes)
      : undefined;
  }

  wrote(key: Key): boolean {
    return this.footprint.writes.get(key) !== undefined;
  }

  trackWrites(): (key: Key) => boolean {
    const { writes } = this.footprint;
    const { seq } = writes;
    return (key) => writes.seqOf(key) > seq;
  }

  scan(span: Span, table: TableFence | undefined, options?: ScanOptions): KvCursor {
    return this.#scan(span, table, options, () => this.footprint.writes);
  }

  get atLeaders(): LeaderReads {
    return {
      maySpread: (span) =>
        !this.hasWrites && !this.avoidance.reservesAll && hasSeveralLeaders(this.services, span),
      scan: (spans, table, program, filter) =>
        thenMaybe(this.snapshot.read(), (ts) => {
          this.footprint.reads.addTable(table.tableId);
          for (const span of spans) this.footprint.reads.addSpan(span, filter);
          const asked = { program, table, ts };
          const scan = new DistributedScan(this.services, spans, asked, this.cancellation);
          return { next: () => this.checked(scan.next()), close: () => scan.close() };
        }),
    };
  }

  view(tables?: readonly TableFence[]): MaybePromise<KvReads> {
    const due = tables?.find((table) => this.footprint.deferred.needsFlush(table));
    if (due !== undefined) return thenMaybe(this.flush(due), () => this.view(tables));
    return thenMaybe(tables === undefined ? this.flush('any') : undefined, (): KvReads => {
      let { writes } = this.footprint;
      const { seq } = writes;
      // The write buffer is copied only once there are later writes.
      const frozen = (): WriteBuffer => (writes.seq > seq ? (writes = writes.upTo(seq)) : writes);
      const getMany: KvReads['getMany'] = (keys, table, filter) =>
        this.#allWhole(
          keys,
          frozen().overlay(keys, (missing) =>
            thenMaybe(this.flush(table), () => this.#fetch(missing, table, filter)),
          ),
          table,
        );
      return {
        getMany,
        get: (key, table, filter) => thenMaybe(getMany([key], table, filter), ([value]) => value),
        getVersions: (keys, table) =>
          thenMaybe(this.flush(table), () => this.#versionsOf(keys, table, frozen())),
        scan: (span, table, options) => this.#scan(span, table, options, frozen),
        prefetcher: () => this.prefetcher(false, frozen),
      };
    });
  }

  #scan(
    span: Span,
    table: TableFence | undefined,
    options: ScanOptions = {},
    writes: () => WriteBuffer,
  ): KvCursor {
    this.#beginRead(table);
    return new TxnCursor(this, span, table, options, writes);
  }

  #fetch(
    keys: readonly Key[],
    table: TableFence | undefined,
    filter: ReadFilter | undefined,
  ): MaybePromise<Values> {
    this.#beginRead(table);
    const reserving = this.avoidance.beforeGet(keys, table, filter);
    if (reserving === undefined) return this.#fetchReserved(keys, table, filter);
    // The TXN-22 mutant leaves reserved reads out of the read set.
    if (isBroken('TXN-22')) return reserving.then(this.#valuesOf.bind(this, keys, table));
    return reserving.then(this.#fetchReserved.bind(this, keys, table, filter));
  }

  /** The keys join the read set only after their reservations, because they must not keep the snapshot from moving. */
  #fetchReserved(
    keys: readonly Key[],
    table: TableFence | undefined,
    filter: ReadFilter | undefined,
  ): MaybePromise<Values> {
    if (keys.length === 1 && this.avoidance !== PLAIN) return this.#lookUp(keys, table, filter);
    this.footprint.reads.addPoints(keys, filter);
    return this.#valuesOf(keys, table);
  }

  /** Returns a function that makes the rows known, if that takes a round trip. */
  remoteFetch(
    keys: readonly Key[],
    table: TableFence | undefined,
  ): (() => MaybePromise<Values>) | undefined {
    if (table === undefined || keys.length > KEPT_KEYS_MAX.value) return undefined;
    const { ts } = this.snapshot;
    const isRemote = (key: Key): boolean =>
      ts === undefined ||
      (this.footprint.rows.find([key], table, ts) === undefined &&
        !this.followerReads.isLocal(this.services.router.find(key), ts));
    return keys.some(isRemote) ? () => this.#valuesOf(keys, table) : undefined;
  }

  /** Reads one key, and may reserve it if it has no row. */
  #lookUp(
    keys: readonly Key[],
    table: TableFence | undefined,
    filter: ReadFilter | undefined,
  ): MaybePromise<Values> {
    const values = this.#valuesOf(keys, table);
    if (values instanceof Promise)
      return values.then(this.#afterLookUp.bind(this, keys, table, filter));
    return this.#afterLookUp(keys, table, filter, values);
  }

  #afterLookUp(
    keys: readonly Key[],
    table: TableFence | undefined,
    filter: ReadFilter | undefined,
    values: Values,
  ): MaybePromise<Values> {
    const reserving =
      values[0] === undefined ? this.avoidance.afterMiss(must(keys[0]), table, filter) : undefined;
    if (reserving !== undefined) return this.#lookUpAfter(reserving, keys, table, filter);
    this.footprint.reads.addPoints(keys, filter);
    return values;
  }

  #lookUpAfter(
    reserving: Promise<unknown>,
    keys: readonly Key[],
    table: TableFence | undefined,
    filter: ReadFilter | undefined,
  ): Promise<Values> {
    const again = reserving.then(() => this.#valuesOf(keys, table));
    // TXN-26: a timeout during the wait also tells the client that the key had no row.
    return again.finally(() => this.footprint.reads.addPoints(keys, filter));
  }

  #beginRead(table: TableFence | undefined): void {
    if (table === undefined) return;
    this.checkOwnWrites(table);
    this.footprint.reads.addTable(table.tableId);
  }

  #valuesOf(keys: readonly Key[], table: TableFence | undefined): MaybePromise<Values> {
    if (table === undefined) return this.#readKeys(keys, table, false);
    const known = this.footprint.rows.find(keys, table, this.snapshot.ts);
    if (known !== undefined) return this.checked(known);
    const running = this.prefetches?.running;
    if (running === undefined && !this.hasSeveralRanges) return this.#readKeys(keys, table, false);
    if (this.snapshot.ts === undefined) return this.#openAndRead(keys, table);
    if (running !== undefined) return running.then(this.#valuesOf.bind(this, keys, table));
    return this.#readUnknown(keys, table);
  }

  /** Keys that lie in several ranges share the snapshot's round trip, as do all that have been announced. */
  #openAndRead(keys: readonly Key[], table: TableFence): MaybePromise<Values> {
    const [key] = keys;
    if (key === undefined) return this.#readKeys(keys, table, false);
    const first = this.services.router.find(key);
    const isSpread = keys.length <= KEPT_KEYS_MAX.value && !spanHasAll(first, keys);
    if (!isSpread && this.prefetches?.running === undefined)
      return this.#readKeys(keys, table, false);
    this.prefetch(() => keys.map((each) => ({ key: each, table })));
    const opening = this.snapshot.read(() => this.access.open(first));
    return thenMaybe(opening, () => this.#valuesOf(keys, table));
  }

  /** Leaves out the keys that are known, if that can save a request. */
  #readUnknown(keys: readonly Key[], table: TableFence): MaybePromise<Values> {
    const { snapshot, footprint } = this;
    const mayBeKnown = keys.length <= KEPT_KEYS_MAX.value || this.prefetches !== undefined;
    if (keys.length === 1 || footprint.rows.isEmpty || !mayBeKnown)
      return this.#readKeys(keys, table, false);
    const known = keys.map((key) => footprint.rows.find([key], table, snapshot.ts));
    const missing = keys.filter((_, i) => known[i] === undefined);
    if (missing.length === keys.length) return this.#readKeys(keys, table, false);
    return thenMaybe(this.#readKeys(missing, table, false), (values) => {
      let next = 0;
      return known.map((row) => (row === undefined ? values[next++] : row[0]));
    });
  }

  #readKeys(
    keys: readonly Key[],
    table: TableFence | undefined,
    isVersioned: boolean,
  ): MaybePromise<Values> {
    const fences = this.footprint.fences.fencesToCheck(table);
    const ts =
      this.snapshot.ts ?? this.snapshot.read(this.#openFor.bind(this, keys, fences, isVersioned));
    if (ts instanceof Promise)
      return ts.then(this.#readAt.bind(this, keys, table, fences, isVersioned));
    return this.#readAt(keys, table, fences, isVersioned, ts);
  }

  #readAt(
    keys: readonly Key[],
    table: TableFence | undefined,
    fences: readonly TableFence[],
    isVersioned: boolean,
    snapshotTs: Timestamp,
  ): MaybePromise<Values> {
    const ts = isBroken('TXN-2') ? this.services.hlc.read() : snapshotTs;
    const values = this.checked(getKeys(this, keys, { ts, fences, isVersioned }));
    // A block may go on to lock the rows, and a reserved read fetches them beside its reservation.
    if (table === undefined || isVersioned || this.avoidance === PLAIN) return values;
    if (values instanceof Promise) return values.then(this.#keepRows.bind(this, keys, table, ts));
    return this.#keepRows(keys, table, ts, values);
  }

  #keepRows(keys: readonly Key[], table: TableFence, ts: Timestamp, values: Values): Values {
    this.footprint.rows.add(keys, values, table, ts);
    return values;
  }

  /**
   * Tries to take the snapshot with a read of these keys, which saves a clock round (TXN-1). Returns undefined if that
   * is not possible.
   */
  #openFor(
    keys: readonly Key[],
    fences: readonly TableFence[],
    isVersioned: boolean,
  ): MaybePromise<Timestamp | undefined> {
    const [first] = keys;
    if (first === undefined) return undefined;
    const range = this.services.router.find(first);
    if (!spanHasAll(range, keys)) return this.access.open(range);
    const request = {
      kind: 'get',
      keys,
      ts: TS_ZERO,
      fences,
      openedBy: undefined,
      isVersioned,
    } as const;
    return this.followerReads.open(range, request);
  }

  /**
   * A request would miss the transaction's own writes if they belong to another schema version, because a TRUNCATE or a
   * rewrite gives the table new keys. A replay plans them again.
   */
  protected checkOwnWrites(table: TableFence | undefined): void {
    if (table !== undefined && this.footprint.fences.wroteOtherVersion(table))
      throw new ReadConflict(undefined, undefined, undefined, [table.tableId]);
  }

  /** Runs the deferred programs of a table as ordinary statements (TXN-34). */
  protected flush(table: TableFence | 'any' | undefined): MaybePromise<void> {
    return this.footprint.deferred.flush(table);
  }

  /** Returns the result of a read at the snapshot once the caller's rights allow that (ACCESS-1). */
  protected checked<T>(read: MaybePromise<T>): MaybePromise<T> {
    return checkedRead(this.options.rights, this.snapshot.ts ?? TS_MAX, read);
  }

  checkActive(): void {
    if (this.lifecycle.isEnded) throw new KvError('cancelled', 'the transaction has ended');
  }

  /** Like `checkActive`, but also throws if the reply reports a changed schema, or a snapshot that is too old. */
  check(reply: RangeReply): void {
    this.checkActive();
    if (reply.kind === 'schemaMismatch')
      throw new SchemaMismatch(reply.tableId, reply.foundVersion);
    if (reply.kind === 'tooOld')
      throw new KvError(
        'too_old',
        'the snapshot is older than the row versions that the range keeps',
      );
  }

  sendOptions(): SendOptions {
    return { timeoutMs: REQUEST_TIMEOUT_MS, cancellation: this.cancellation };
  }
}

function firstOf(values: Values): Uint8Array | undefined {
  return values[0];
}
