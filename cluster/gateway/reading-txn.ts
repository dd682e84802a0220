/**
 * The reading half of a transaction at its gateway (cluster-txn.ts). All reads use the snapshot (TXN-2), which
 * txn-snapshot.ts takes. They see the transaction's own writes, join its read set, and may take reservations (TXN-22).
 */
import { must } from '../../base/assert.ts';
import type { Cancellation } from '../../base/cancellation.ts';
import { cancellationOf } from '../../base/cancellation.ts';
import type { TxnId } from '../../base/ids.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { allEnded, thenMaybe } from '../../base/maybe-promise.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { Key, Span } from '../../base/span.ts';
import { KEY_MAX, KEY_MIN, spanHasAll } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_ZERO } from '../../base/timestamp.ts';
import type {
  BeginOptions,
  FencedKey,
  KvCursor,
  KvReads,
  KvVersion,
  LeaderReads,
  ReadSelector,
  ScanOptions,
  TableFence,
  TxnStatement,
} from '../../base/kv/kv-client.ts';
import { KvError, SchemaMismatch, ReadConflict, ignoreKvError } from '../../base/kv/kv-errors.ts';
import type { LockStrength } from '../../base/kv/lock-strength.ts';
import type { ReadAdvisor } from '../../base/kv/read-advisor.ts';
import type { ReadFilter } from '../../base/kv/read-filter.ts';
import type { RangeDescriptor } from '../protocol/range-descriptor.ts';
import type { RangeReply } from '../protocol/requests.ts';
import { decodeVersioned } from '../protocol/versioned-values.ts';
import type { SendOptions } from './routing/range-router.ts';
import { DeferredPrograms } from './programs/deferred-programs.ts';
import type { OptimisticLocks } from './locks/optimistic-locks.ts';
import { KnownRows } from './reads/known-rows.ts';
import { getKeys } from './reads/range-gets.ts';
import { ReadSet } from './reads/read-set.ts';
import type { Reader } from './reservations/txn-reservations.ts';
import { TxnReservations } from './reservations/txn-reservations.ts';
import type { Change } from './reads/revalidation.ts';
import { revalidate } from './reads/revalidation.ts';
import { FollowerReads } from './reads/follower-reads.ts';
import { DistributedScan, hasSeveralLeaders } from './reads/distributed-scan.ts';
import { TxnFences } from './txn-fences.ts';
import { TxnCursor } from './reads/txn-cursor.ts';
import type { TxnServices } from './txn-services.ts';
import { TxnSnapshot } from './reads/txn-snapshot.ts';
import { REQUEST_TIMEOUT_MS } from './txn-services.ts';
import type { ViewedTxn } from './reads/txn-view.ts';
import { TxnView } from './reads/txn-view.ts';
import { WriteBuffer } from './writes/write-buffer.ts';

/** More keys are not fetched ahead, because `KnownRows` could not keep them beside the other rows. */
const PREFETCHED_KEYS_MAX = 64;

/** How often one validation is repeated with predicate reads. */
export const PREDICATE_ROUNDS_MAX = 16;

export abstract class ReadingTxn {
  readonly txnId: TxnId;
  protected readonly services: TxnServices;
  cancellation: Cancellation;
  writes: WriteBuffer;
  reads = new ReadSet();
  protected deferred: DeferredPrograms;
  readonly #followerReads: FollowerReads;
  knownRows: KnownRows | undefined;
  protected statement: TxnStatement | undefined;
  protected advisor: ReadAdvisor | undefined;
  /** Created on the first read of a statement that has an advisor. */
  protected reservations: TxnReservations | undefined;
  fences = new TxnFences();
  readonly snapshot: TxnSnapshot;
  protected isEnded = false;

  constructor(services: TxnServices, options: BeginOptions) {
    this.services = services;
    this.writes = new WriteBuffer(services.writeRoom);
    this.#followerReads = new FollowerReads(services, this);
    this.cancellation = cancellationOf(options.signal);
    this.deferred = new DeferredPrograms(services);
    this.snapshot = new TxnSnapshot(services, {
      isGated: options.hasRecentConflict === true && !services.contention.isOff('admission'),
      cancellation: () => this.cancellation,
      open: () => this.#followerReads.openWithoutRead(undefined, this.sendOptions()),
      live: () => this.checkActive(),
    });
    if (options.asOf !== undefined) this.snapshot.choose(options.asOf);
    this.txnId = services.ids.next() as string as TxnId;
    services.env.counters.txnsBegun++;
  }

  beginStatement(statement: TxnStatement): void {
    this.statement = statement;
    this.reads.beginStatement(statement);
    this.advisor = statement.advisor;
    this.reservations?.reportProgress();
  }

  get hasUsedTables(): boolean {
    return this.reads.tables.length > 0;
  }

  get hasSeveralRanges(): boolean {
    return this.services.router.find(KEY_MIN).end !== KEY_MAX;
  }

  get snapshotTs(): Timestamp | undefined {
    return this.snapshot.ts;
  }

  takeSnapshot(): MaybePromise<Timestamp> {
    return this.readTs();
  }

  pinSnapshot(): MaybePromise<Timestamp> {
    return this.snapshot.pin();
  }

  get hasWrites(): boolean {
    return !this.writes.isEmpty || this.fences.hasBumps || !this.deferred.isEmpty;
  }

  /**
   * Returns the snapshot timestamp, and takes the snapshot if there is none yet. `byRead` sends a first read whose
   * reply may supply the snapshot.
   */
  protected readTs(byRead?: () => MaybePromise<Timestamp | undefined>): MaybePromise<Timestamp> {
    return this.snapshot.read(byRead);
  }

  get(
    k: Key,
    table: TableFence | undefined,
    filter?: ReadFilter,
  ): MaybePromise<Uint8Array | undefined> {
    if (this.deferred.needsFlush(table))
      return thenMaybe(this.flush(table), () => this.get(k, table, filter));
    const own = this.writes.isEmpty ? undefined : this.writes.get(k);
    if (own !== undefined) return own ?? undefined;
    return thenMaybe(this.#fetch([k], table, filter), ([value]) => value);
  }

  getMany(
    keys: readonly Key[],
    table: TableFence | undefined,
    filter?: ReadFilter,
  ): MaybePromise<readonly (Uint8Array | undefined)[]> {
    if (this.deferred.needsFlush(table))
      return thenMaybe(this.flush(table), () => this.getMany(keys, table, filter));
    return this.writes.overlay(keys, (missing) => this.#fetch(missing, table, filter));
  }

  /** Reads keys like `getMany`, but ignores the transaction's own writes. */
  getStored(
    keys: readonly Key[],
    table: TableFence,
  ): MaybePromise<readonly (Uint8Array | undefined)[]> {
    return this.#fetch(keys, table, undefined);
  }

  getVersions(
    keys: readonly Key[],
    table: TableFence | undefined,
  ): MaybePromise<readonly (KvVersion | undefined)[]> {
    if (this.deferred.needsFlush(table))
      return thenMaybe(this.flush(table), () => this.getVersions(keys, table));
    return this.#versionsOf(keys, table, this.writes);
  }

  #versionsOf(
    keys: readonly Key[],
    table: TableFence | undefined,
    writes: WriteBuffer,
  ): MaybePromise<readonly (KvVersion | undefined)[]> {
    this.checkOwnWrites(table);
    const values = writes.overlay(keys, (missing) => {
      if (table !== undefined) this.reads.addTable(table.tableId);
      this.reads.addPoints(missing, undefined);
      return this.#readKeys(missing, table, true);
    });
    return thenMaybe(values, (found) =>
      keys.map((key, i) => {
        const value = found[i];
        const isOwn = writes.get(key) !== undefined;
        return value && (isOwn ? { value, ts: undefined } : decodeVersioned(value));
      }),
    );
  }

  haveRows(keys: readonly Key[], table: TableFence): MaybePromise<readonly boolean[]> {
    return this.deferred.haveRows(keys, (others) => {
      const rows = this.writes.overlay(others, (missing) => {
        this.reads.addTable(table.tableId);
        const values = this.#valuesOf(missing, table);
        return thenMaybe(values, (found) => this.reads.addExistenceChecks(missing, found));
      });
      return thenMaybe(rows, (found) => found.map((row) => row !== undefined));
    });
  }

  requireRow(key: Key, table: TableFence): MaybePromise<Uint8Array | undefined> {
    if (this.deferred.needsFlush(table))
      return thenMaybe(this.flush(table), () => this.requireRow(key, table));
    const own = this.writes.get(key);
    if (own !== undefined) return own ?? undefined;
    this.reads.addTable(table.tableId);
    return thenMaybe(this.#valuesOf([key], table), ([value]) => {
      this.reads.addExistenceChecks([key], [value]);
      if (value !== undefined) this.reads.keepExistenceCheck(key);
      return value;
    });
  }

  peek(keys: readonly Key[], table: TableFence): MaybePromise<readonly (Uint8Array | undefined)[]> {
    return this.writes.overlay(keys, (missing) => this.#valuesOf(missing, table));
  }

  isLocal(range: RangeDescriptor): boolean {
    const { ts } = this.snapshot;
    return ts !== undefined && this.#followerReads.isLocal(range, ts);
  }

  prefetch(keys: () => readonly FencedKey[]): MaybePromise<void> {
    const { ts } = this.snapshot;
    if (ts === undefined) return undefined;
    const { router } = this.services;
    const isRemote = ({ key, table }: FencedKey): boolean =>
      !this.isLocal(router.find(key)) &&
      !this.wrote(key) &&
      this.knownRows?.find([key], table, ts) === undefined;
    const remote = keys().filter(isRemote);
    if (remote.length === 0 || remote.length > PREFETCHED_KEYS_MAX) return undefined;
    const tables = new Map(remote.map(({ table }) => [table.tableId, table]));
    const reads = router.together(() =>
      Array.from(tables.values(), async (table) => {
        const here = remote
          .filter((each) => each.table.tableId === table.tableId)
          .map(({ key }) => key);
        const values = await this.#readKeys(here, table, false);
        // A lock request in the same round trip may have moved the snapshot.
        if (this.snapshot.ts !== ts) return;
        here.forEach((key, i) => this.keepRow(key, values[i], table, undefined));
      }),
    );
    return allEnded(reads).then(() => undefined, ignoreKvError);
  }

  /**
   * Like `prefetch`, for a transaction that is about to take its snapshot by calling `open`. The keys in ranges without
   * a local replica are read in the same round trip (TXN-31).
   */
  protected prefetchWhile<T>(
    keys: () => readonly FencedKey[],
    open: () => MaybePromise<T>,
  ): MaybePromise<T> {
    const { router, openingRounds, self } = this.services;
    if (!this.hasSeveralRanges || !openingRounds.isEnabled) return open();
    const remote = keys().filter(({ key }) => !router.find(key).replicas.includes(self));
    if (remote.length === 0 || remote.length > PREFETCHED_KEYS_MAX) return open();
    const groups = new Map<string, { range: RangeDescriptor; table: TableFence; keys: Key[] }>();
    for (const { key, table } of remote) {
      const range = router.find(key);
      const name = `${range.rangeId} ${table.tableId}`;
      const group = groups.get(name);
      if (group === undefined) groups.set(name, { range, table, keys: [key] });
      else group.keys.push(key);
    }
    const [reads, opening] = router.together(() => {
      const early = Array.from(groups.values(), async ({ range, table, keys: here }) => {
        const request = { keys: here, fences: this.fences.fencesToCheck(table) };
        const found = await this.#followerReads.getEarly(range, request, this.sendOptions());
        return found && { ...found, table, keys: here };
      });
      return [allEnded(early).catch(ignoreKvError), (async () => open())()] as const;
    });
    return allEnded([opening, reads]).then(([result, found]) => {
      const { ts = TS_ZERO } = this.snapshot;
      for (const each of found ?? []) {
        if (each === undefined || ts < each.since) continue;
        if (ts > each.until && !isBroken('TXN-31')) continue;
        each.keys.forEach((key, i) => this.keepRow(key, each.values[i], each.table, undefined));
      }
      return result;
    });
  }

  wrote(key: Key): boolean {
    return this.writes.get(key) !== undefined;
  }

  scan(span: Span, table: TableFence | undefined, options?: ScanOptions): KvCursor {
    return this.#scan(span, table, options, () => this.writes);
  }

  get atLeaders(): LeaderReads {
    return {
      maySpread: (span) => !this.hasWrites && hasSeveralLeaders(this.services, span),
      scan: (spans, table, program, filter) =>
        thenMaybe(this.readTs(), (ts) => {
          this.reads.addTable(table.tableId);
          for (const span of spans) this.reads.addSpan(span, filter);
          return new DistributedScan(
            this.services,
            spans,
            { program, table, ts },
            this.cancellation,
          );
        }),
    };
  }

  view(): MaybePromise<KvReads> {
    const ports: ViewedTxn = {
      fetch: (keys, table, filter) =>
        thenMaybe(this.flush(table), () => this.#fetch(keys, table, filter)),
      versions: (keys, table, writes) =>
        thenMaybe(this.flush(table), () => this.#versionsOf(keys, table, writes())),
      scan: (...asked) => this.#scan(...asked),
    };
    return thenMaybe(this.flush('any'), () => new TxnView(ports, this.writes));
  }

  #scan(
    span: Span,
    table: TableFence | undefined,
    options: ScanOptions = {},
    writes: () => WriteBuffer,
  ): KvCursor {
    this.checkOwnWrites(table);
    if (table !== undefined) this.reads.addTable(table.tableId);
    const reader = this.#readerOf(table, options.filter);
    return new TxnCursor(
      {
        router: this.services.router,
        reads: this.#followerReads,
        writes,
        cancellation: () => this.cancellation,
        readTs: (byRead, next) =>
          thenMaybe(this.flush(table), () => {
            const reserving = reader && this.reservations?.beforeBatch(reader, next);
            return reserving?.then(() => this.readTs(byRead)) ?? this.readTs(byRead);
          }),
        fences: () => this.fences.fencesToCheck(table),
        onRead: (part) => {
          if (reader !== undefined) this.reservations?.afterBatch(reader, part);
          // The TXN-22 mutant leaves reserved reads out of the read set.
          if (isBroken('TXN-22') && reader?.advisor.adviceFor(reader.tableId) !== undefined) return;
          this.reads.addSpan(part, options.filter);
        },
        check: (reply) => this.check(reply),
      },
      span,
      options,
    );
  }

  #fetch(
    keys: readonly Key[],
    table: TableFence | undefined,
    filter: ReadFilter | undefined,
  ): MaybePromise<readonly (Uint8Array | undefined)[]> {
    this.checkOwnWrites(table);
    if (table !== undefined) this.reads.addTable(table.tableId);
    const reader = this.#readerOf(table, filter);
    const reserving =
      reader && this.reservations?.beforeGet(reader, keys, this.fences.fencesToCheck(table));
    // The keys join the read set afterwards, because they must not keep the snapshot from moving.
    return thenMaybe(reserving, () => {
      if (isBroken('TXN-22') && reader?.advisor.adviceFor(reader.tableId) !== undefined)
        return this.#valuesOf(keys, table);
      if (reader !== undefined && keys.length === 1) return this.#lookUp(keys, table, reader);
      this.reads.addPoints(keys, filter);
      return this.#valuesOf(keys, table);
    });
  }

  /** Reads one key, and may reserve it if it has no row. */
  #lookUp(
    keys: readonly Key[],
    table: TableFence | undefined,
    reader: Reader,
  ): MaybePromise<readonly (Uint8Array | undefined)[]> {
    return thenMaybe(this.#valuesOf(keys, table), (values) => {
      const again =
        values[0] === undefined
          ? this.reservations?.afterMiss(
              reader,
              must(keys[0]),
              this.fences.fencesToCheck(table),
              () => this.#valuesOf(keys, table),
            )
          : undefined;
      // TXN-26: a timeout during the wait also tells the client that the key had no row.
      if (again !== undefined)
        return again.finally(() => this.reads.addPoints(keys, reader.filter));
      this.reads.addPoints(keys, reader.filter);
      return values;
    });
  }

  /** Returns undefined if the current statement's reads of the table cannot take reservations (TXN-22). */
  #readerOf(table: TableFence | undefined, filter: ReadFilter | undefined): Reader | undefined {
    const advisor = this.advisor;
    if (advisor === undefined || table === undefined) return undefined;
    // A pinned snapshot cannot move after a wait, so waiting would not help.
    if (this.snapshot.isPinned) return undefined;
    this.reservations ??= new TxnReservations(this.services, {
      txnId: this.txnId,
      snapshot: this.snapshot,
      reads: this.#followerReads,
      cancellation: () => this.cancellation,
      live: () => this.checkActive(),
      group: this.lockGroup,
      optimistic: () => this.optimisticLocks,
      hasWritesIn: (span) => !this.writes.isEmpty && this.writes.touches(span),
      findConflict: async (from, to) => {
        const change = await this.revalidateReads(from, to);
        return change && this.reads.conflictAt(change.key);
      },
    });
    return { advisor, tableId: table.tableId, filter };
  }

  #valuesOf(
    keys: readonly Key[],
    table: TableFence | undefined,
  ): MaybePromise<readonly (Uint8Array | undefined)[]> {
    const known = table && this.knownRows?.find(keys, table, this.snapshot.ts);
    if (known !== undefined) return known;
    if (
      table !== undefined &&
      keys.length > 1 &&
      keys.length <= PREFETCHED_KEYS_MAX &&
      this.hasSeveralRanges
    )
      return this.#valuesOfSeveral(keys, table);
    const values = this.#readKeys(keys, table, false);
    // Only statements in a block have an advisor. Reads of several keys are seldom repeated.
    const key = keys.length === 1 && this.advisor !== undefined ? keys[0] : undefined;
    if (key === undefined) return values;
    return thenMaybe(values, (found) => {
      this.keepRow(key, found[0], table, undefined);
      return found;
    });
  }

  /** Reads only the keys that are not known. If they lie in several ranges, they share the snapshot's round trip. */
  #valuesOfSeveral(
    keys: readonly Key[],
    table: TableFence,
  ): MaybePromise<readonly (Uint8Array | undefined)[]> {
    const first = this.services.router.find(must(keys[0]));
    const opening =
      this.snapshot.ts === undefined && !spanHasAll(first, keys)
        ? this.prefetchWhile(
            () => keys.map((key) => ({ key, table })),
            () => this.readTs(() => this.#followerReads.openWithoutRead(first, this.sendOptions())),
          )
        : undefined;
    return thenMaybe(opening, () => {
      const known = keys.map((key) => this.knownRows?.find([key], table, this.snapshot.ts));
      const missing = keys.filter((_, i) => known[i] === undefined);
      if (missing.length === keys.length) return this.#readKeys(keys, table, false);
      return thenMaybe(this.#readKeys(missing, table, false), (values) => {
        let next = 0;
        return known.map((row) => (row === undefined ? values[next++] : row[0]));
      });
    });
  }

  #readKeys(
    keys: readonly Key[],
    table: TableFence | undefined,
    isVersioned: boolean,
  ): MaybePromise<readonly (Uint8Array | undefined)[]> {
    const fences = this.fences.fencesToCheck(table);
    const byRead = (): MaybePromise<Timestamp | undefined> =>
      this.#takeSnapshotByRead(keys, fences, isVersioned);
    return thenMaybe(this.readTs(byRead), (readTs) => {
      const ts = isBroken('TXN-2') ? this.services.hlc.read() : readTs;
      const options = this.sendOptions();
      const check = (reply: RangeReply): void => this.check(reply);
      const reads = this.#followerReads;
      return getKeys(this.services, keys, { options, reads, ts, fences, isVersioned, check });
    });
  }

  /**
   * Tries to take the snapshot with a read of these keys, which saves a clock round (TXN-1). Returns undefined if that
   * is not possible.
   */
  #takeSnapshotByRead(
    keys: readonly Key[],
    fences: readonly TableFence[],
    isVersioned: boolean,
  ): MaybePromise<Timestamp | undefined> {
    const [first] = keys;
    if (first === undefined) return undefined;
    const range = this.services.router.find(first);
    if (!spanHasAll(range, keys))
      return this.#followerReads.openWithoutRead(range, this.sendOptions());
    const request = {
      kind: 'get',
      keys,
      ts: TS_ZERO,
      fences,
      openedBy: undefined,
      isVersioned,
    } as const;
    return this.#followerReads.open(range, request, this.sendOptions());
  }

  openBesideLock(range: RangeDescriptor, isGather: boolean): Promise<Timestamp> | undefined {
    return this.#followerReads.openBesideLock(range, isGather, this.sendOptions());
  }

  /** A further opening round closes ranges above the snapshot, which could rule out a backdated commit (TXN-24). */
  protected avoidFurtherRounds(): void {
    this.#followerReads.mayJoinFurtherRounds = false;
  }

  /** Keeps the value of a row that was locked or read. The snapshot must already include that value. */
  keepRow(
    key: Key,
    value: Uint8Array | undefined,
    table: TableFence | undefined,
    strength: LockStrength | undefined,
  ): void {
    const { ts } = this.snapshot;
    if (table === undefined || ts === undefined) return;
    (this.knownRows ??= new KnownRows()).add({ key, value, strength, table }, ts);
  }

  /**
   * Returns a change to the read set between two timestamps, if there is one. With `selects`, it checks only the
   * selected reads, and looks back from the snapshot (TXN-27).
   */
  async revalidateReads(
    from: Timestamp,
    to: Timestamp,
    selects?: ReadSelector,
  ): Promise<Change | undefined> {
    for (let round = 0; ; round++) {
      const spans = selects ? this.reads.selected(selects) : this.reads.spans();
      const change = await this.revalidate(spans, from, to, selects && true);
      if (change === undefined || round === PREDICATE_ROUNDS_MAX) return change;
      if (!(await this.tryPredicateReads(change.key, from))) return change;
    }
  }

  /**
   * Switches the scans that conflict at `key` to their predicate reads, unless those have changed since `from` too
   * (TXN-20). Returns whether it did. The caller must then validate again.
   */
  protected async tryPredicateReads(key: Key | undefined, from: Timestamp): Promise<boolean> {
    const wanted = this.services.shortcuts['predicate-reads']
      ? this.reads.predicateReadsAt(key)
      : [];
    // A leader also reports the changes above the second timestamp.
    if (wanted.length === 0 || (await this.revalidate(wanted, from, from)) !== undefined)
      return false;
    this.reads.usePredicateReads(wanted);
    return true;
  }

  protected revalidate(
    spans: readonly Span[],
    from: Timestamp,
    to: Timestamp,
    looksBack?: boolean,
  ): Promise<Change | undefined> {
    return revalidate(this.services, spans, {
      from,
      to,
      looksBack,
      options: this.sendOptions(),
      check: (reply) => this.check(reply),
    });
  }

  /**
   * A request would miss the transaction's own writes if they belong to another schema version, because a TRUNCATE or a
   * rewrite gives the table new keys. A replay plans them again.
   */
  protected checkOwnWrites(table: TableFence | undefined): void {
    if (table !== undefined && this.fences.wroteOtherVersion(table))
      throw new ReadConflict(undefined, undefined, undefined, [table.tableId]);
  }

  countAsWriter(): boolean {
    if (this.advisor === undefined || this.isEnded) return false;
    this.optimisticLocks.countAsWriter();
    return true;
  }

  protected abstract get optimisticLocks(): OptimisticLocks;

  protected abstract get lockGroup(): BeginOptions['group'];

  /** Runs the deferred programs of a table as ordinary statements (TXN-17). */
  protected abstract flush(table: TableFence | 'any' | undefined): MaybePromise<void>;

  checkActive(): void {
    if (this.isEnded) throw new KvError('cancelled', 'the transaction has ended');
  }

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

  protected sendOptions(): SendOptions {
    return { timeoutMs: REQUEST_TIMEOUT_MS, cancellation: this.cancellation };
  }
}
