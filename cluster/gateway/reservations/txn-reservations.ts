/**
 * Takes the reservations of one transaction (TXN-22, TXN-43). policy.ts chooses the reads, claims.ts turns them into
 * claims, and claim-sender.ts sends those.
 *
 * A read is reserved before it joins the read set. If its rows are then newer than the snapshot, the snapshot moves,
 * provided that the earlier reads are still valid (TXN-13). If they are not, the session may replay the block (TXN-21).
 * Failing that, the read goes on at the old snapshot. So a reservation causes no error in the read that takes it.
 */
import { must } from '../../../base/assert.ts';
import { tableIdOf } from '../../../base/kv/keyspace.ts';
import { ReadConflict } from '../../../base/kv/kv-errors.ts';
import type { LockOptions, TableFence, TxnStatement } from '../../../base/kv/kv-txn.ts';
import { excludes } from '../../../base/kv/lock-strength.ts';
import type { ReadFilter } from '../../../base/kv/read-filter.ts';
import type {
  FailedRuns,
  KvReservations,
  ReservationReason,
  ReservedRead,
  StatementFacts,
} from '../../../base/kv/reservations.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { allEnded, isPromise, thenMaybe } from '../../../base/maybe-promise.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key, Span } from '../../../base/span.ts';
import { isPoint, pointSpan } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_MAX, maxTimestamp } from '../../../base/timestamp.ts';
import type { RowClaim, ScanReach } from '../../protocol/reservations.ts';
import type { Change } from '../reads/revalidation.ts';
import type { TxnSnapshot } from '../reads/txn-snapshot.ts';
import type { TxnContext } from '../txn.ts';
import { ClaimSender, type ClaimingTxn, type Granted } from './claim-sender.ts';
import { type ClaimRule, Claims, compacted, pointRead } from './claims.ts';
import type { ConflictAvoidance, Fetch, ScannedPart } from './conflict-avoidance.ts';
import { type RunningTxn, failedRunsOf, isLargeRun, readsOf } from './failed-runs.ts';
import { nameOfScan } from './hot-rows.ts';
import { type Choice, type ReadFacts, chooseReservation } from './policy.ts';
import { ReadTracker, type TrackedRead, siteOfMisses } from './read-tracker.ts';
import { reservedRowsOf } from './reserved-rows.ts';
import { TurnTaker } from './turn-taker.ts';
import { appended } from '../../../base/short-list.ts';

/** From this many failures on, a rerun reserves its locked rows too, because a lock can end before its read. */
const FAILURES_WITH_LOCKS = 2;
/** From this many on, it reserves all rows that it scans, in case that validation cannot use their filters. */
const FAILURES_WITHOUT_FILTERS = 3;

type Table = TableFence | undefined;

type Txn = ClaimingTxn &
  RunningTxn &
  TxnContext<
    'self' | 'contention' | 'readEvidence' | 'hotRows' | 'hlc' | 'writeRoom' | 'shortcuts'
  > & {
    readonly snapshot: Pick<TxnSnapshot, 'ts' | 'isPinned' | 'isHeld'>;
    readonly hasWrites: boolean;
    holdsLock(key: Key): boolean;
    remoteFetch(keys: readonly Key[], table: Table): Fetch | undefined;
    advanceSnapshot(target: Timestamp): Promise<Change | undefined>;
  };

/** A run that reserves all its reads. An only run has no failures. */
interface ProtectedRun {
  readonly failed?: FailedRuns;
  readonly failures: number;
}

interface Wanted {
  readonly reads: readonly ReservedRead[];
  readonly tracked?: TrackedRead | undefined;
  /** The rows for which it may have to take a turn. */
  readonly names?: readonly Key[] | undefined;
  readonly areLocked?: boolean;
  readonly reach?: ScanReach | undefined;
  readonly fetch?: (() => Fetch | undefined) | undefined;
}

export class TxnReservations implements ConflictAvoidance, KvReservations {
  reasons: string[] = [];
  readonly #txn: Txn;
  readonly #tracker = new ReadTracker();
  readonly #turns: TurnTaker;
  #sender: ClaimSender | undefined;
  #claims: Claims | undefined;
  #statement: StatementFacts | undefined;
  #run: ProtectedRun | undefined;
  #hasReadConflict = false;
  /** True while a reserved read is known to have changed. The block can then commit only if it writes nothing. */
  #hasLost = false;

  constructor(txn: Txn) {
    this.#txn = txn;
    this.#turns = new TurnTaker(txn.services.hotRows, (tableId) => this.#mayTakeTurns(tableId));
  }

  get reservesAll(): boolean {
    return this.#run !== undefined;
  }

  beginStatement({ facts }: TxnStatement): void {
    this.#statement = facts;
    this.#sender?.beginStatement();
  }

  /* ---------- runs that reserve all their reads ---------- */

  get isLarge(): boolean {
    return isLargeRun(this.#txn) || this.#run?.failed?.isLarge === true;
  }

  failed(): FailedRuns {
    return failedRunsOf(this.#txn, this.#run?.failed);
  }

  beginRerun(failed: FailedRuns, failures: number): Promise<unknown> | undefined {
    if (failures > 1) reached('rerun: a third run was protected');
    const run = { failed, failures: Math.max(failures, this.#run?.failures ?? 0) };
    return this.#beginRun(run, failed.reads, TS_MAX)?.then(({ hasWaited }) => {
      if (hasWaited) this.#txn.services.env.counters.txnsHeldBack++;
    });
  }

  beginOnlyRun(): Promise<boolean> | undefined {
    if (this.#run !== undefined) return undefined;
    const txn = this.#txn;
    const unlocked = readsOf(txn).filter((read) => !isPoint(read) || !txn.holdsLock(read.start));
    const readTs = txn.snapshot.ts ?? TS_MAX;
    const granting = this.#beginRun({ failures: 0 }, compacted(unlocked), readTs);
    return granting?.then(({ isChanged }) => isChanged);
  }

  #beginRun(
    run: ProtectedRun,
    reads: readonly ReservedRead[],
    readTs: Timestamp,
  ): Promise<Granted> | undefined {
    const { contention } = this.#txn.services;
    if (contention.isOff('reruns') || contention.isOff('reservations') || isBroken('TXN-43'))
      return undefined;
    this.#run = run;
    this.#forgetClaims();
    const claims = this.#claimsFor({ reads });
    if (claims.length === 0) return undefined;
    const names = reads.filter(isPoint).map(({ start }) => start);
    return Promise.resolve(thenMaybe(this.#takeTurns(names), () => this.#send(claims, readTs)));
  }

  /** The next reads choose and request their claims again, because one may have been lost. */
  #forgetClaims(): void {
    this.#claims?.close();
    this.#claims = undefined;
    this.#hasLost = false;
    for (const read of this.#tracker.reads) read.choice = null;
  }

  /* ---------- reads ---------- */

  beforeGet(keys: readonly Key[], table: Table, filter?: ReadFilter): Promise<void> | undefined {
    const tracked = this.#track(table);
    if (tracked !== undefined) this.#tracker.noteKeys(tracked, keys);
    return this.#isWanted(tracked, filter)
      ? this.#reserveKeys(keys, table, filter, tracked)
      : undefined;
  }

  afterMiss(key: Key, table: Table, filter?: ReadFilter): Promise<void> | undefined {
    const tracked = this.#track(table);
    if (tracked === undefined || tracked.hasMissed || !tracked.isPlain) return undefined;
    const { contention, readEvidence } = this.#txn.services;
    if (this.#run !== undefined || this.#hasLost || contention.isOff('missed-keys'))
      return undefined;
    // `FOR UPDATE` locks nothing if there is no row.
    const evidence = readEvidence.of(siteOfMisses(tracked));
    const choice = this.#choose(tracked.tableId, { isPlain: true, evidence });
    const reserving =
      choice && this.#reserveKeys([key], table, filter, Object.assign(tracked, { choice }));
    // After a wait, the key usually has a row, and the block's outcome says nothing about misses.
    return asPromise(
      thenMaybe(reserving, () => {
        tracked.hasMissed = !tracked.hasMetConflict;
      }),
    );
  }

  #reserveKeys(
    keys: readonly Key[],
    table: Table,
    filter: ReadFilter | undefined,
    tracked: TrackedRead | undefined,
  ): Promise<void> | undefined {
    const rows = filter?.forReservation();
    const reads = this.#visibleRows(filter) ?? keys.map((key) => pointRead(key, rows));
    const fetch = (): Fetch | undefined => this.#txn.remoteFetch(keys, table);
    return this.#reserve({ reads, tracked, names: keys, fetch });
  }

  beforeBatch({ span, table, filter }: ScannedPart): ReservationReason | undefined {
    const tracked = this.#track(table);
    if (tracked !== undefined) tracked.scan ??= { span, filter };
    if (!this.#isWanted(tracked, filter)) return undefined;
    const reason = tracked?.choice?.reason ?? this.#runReason;
    // A report that runs only once must not stop the writers of a whole table.
    return reason === 'new' && tracked?.spans !== undefined ? undefined : reason;
  }

  reserveScan(
    { span: { start, end }, table, filter }: ScannedPart,
    reach?: ScanReach,
    fetch?: Fetch,
  ): Promise<void> | undefined {
    if (start >= end) return undefined;
    const tracked = this.#track(table);
    const visible = this.#visibleRows(filter);
    const scan = this.#txn.services.hotRows.isEmpty ? undefined : tracked?.scan;
    return this.#reserve({
      reads: visible ?? [{ start, end, rows: filter?.forReservation() }],
      tracked,
      names: scan && [nameOfScan(must(tracked).tableId, scan.span, scan.filter)],
      reach: visible === undefined ? reach : undefined,
      fetch: fetch && (() => fetch),
    });
  }

  afterBatch(span: Span, table: Table): void {
    const tracked = this.#track(table);
    if (tracked === undefined) return;
    this.#tracker.noteSpan(tracked, span);
    const { writes } = this.#txn.footprint;
    tracked.wasWritten ||= !writes.isEmpty && writes.touches(span);
  }

  /**
   * Under row security, neither index entries nor a span around many rows may be reserved. A run that must not fail then
   * reserves the scan's predicate read, to which validation falls back (TXN-20).
   */
  #visibleRows(filter: ReadFilter | undefined): ReservedRead[] | undefined {
    if (this.#run === undefined || filter?.predicateRead === undefined) return undefined;
    const { start, end, filter: whole } = filter.predicateRead;
    const policyRole = this.#rightOf(must(tableIdOf(start)))?.policyRole;
    if (policyRole === undefined) return undefined;
    return reservedRowsOf(whole, policyRole) && [{ start, end, rows: whole.forReservation() }];
  }

  /* ---------- writes ---------- */

  beforeLock(keys: readonly Key[], table: Table, options: LockOptions): Promise<void> | undefined {
    const isWrite = table !== undefined && excludes(options.strength, 'share');
    const mayQueue = isWrite && options.isClaim !== true && options.wait === 'block';
    for (let i = 0; isWrite && i < keys.length; i++) {
      const key = keys[i] as Key;
      this.#tracker.noteWrite(this.#statement, table.tableId, key);
      if (mayQueue) this.#turns.noteLock(key);
    }
    const names = mayQueue ? keys : undefined;
    if (this.#run === undefined)
      return this.#txn.services.hotRows.isEmpty ? undefined : asPromise(this.#takeTurns(names));
    const areLocked = this.#run.failures < FAILURES_WITH_LOCKS;
    return (
      this.#reserve({ reads: (options.alsoRead ?? []).map((key) => pointRead(key)) }) ??
      this.#reserve({ reads: keys.map((key) => pointRead(key)), names, areLocked })
    );
  }

  excludesWriters(keys: readonly Key[]): boolean {
    const claims = this.#claims;
    if (claims === undefined) return false;
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i] as Key;
      if (!claims.hasExclusive(key)) return false;
    }
    return true;
  }

  noteWrite(key: Key, { tableId }: TableFence): void {
    this.#tracker.noteWrite(this.#statement, tableId, key);
  }

  /** Waits for the reservations at which a commit was refused. */
  waitToWrite(key: Key, isLarge: boolean, isSealed: boolean): Promise<void> {
    return (this.#sender ??= new ClaimSender(this.#txn)).waitToWrite(key, isLarge, isSealed);
  }

  /* ---------- choosing and sending claims ---------- */

  #track(table: Table): TrackedRead | undefined {
    const statement = this.#statement;
    // A pinned snapshot cannot move after a wait, so waiting would not help.
    if (table === undefined || statement === undefined || this.#txn.snapshot.isPinned)
      return undefined;
    return statement.isExempt ? undefined : this.#tracker.readOf(statement, table.tableId);
  }

  #isWanted(tracked: TrackedRead | undefined, filter: ReadFilter | undefined): boolean {
    if (filter?.candidates !== undefined || this.#hasLost) return false;
    if (tracked?.choice === null) {
      const evidence = this.#txn.services.readEvidence.of(tracked.site);
      const isPlain = this.#statement?.isLocking === false && !this.#statement.endsBlock;
      tracked.choice = this.#choose(tracked.tableId, { isPlain, evidence });
    }
    return (tracked?.choice ?? this.#run) !== undefined;
  }

  get #runReason(): 'rerun' | 'only run' | undefined {
    return this.#run && (this.#run.failures > 0 ? 'rerun' : 'only run');
  }

  #choose(tableId: number, read?: Pick<ReadFacts, 'isPlain' | 'evidence'>): Choice | undefined {
    const { contention } = this.#txn.services;
    const facts: ReadFacts = {
      run: this.#runReason,
      writesTable: this.#run?.failed?.writtenIds.includes(tableId) === true,
      tableMode: read && (contention.setMode(tableId) ?? 'auto'),
      isPlain: read?.isPlain === true,
      evidence: read?.evidence,
    };
    return chooseReservation(facts, contention);
  }

  #rightOf(tableId: number): Pick<ClaimRule, 'policyRole'> | undefined {
    const { options, footprint } = this.#txn;
    // The sources of a copy of the past need no protection, and a table lock protects a table that it has altered.
    if (footprint.reads.pastTables?.has(tableId) === true || footprint.fences.hasLocked(tableId))
      return undefined;
    return options.session?.rightOf(tableId, this.#run !== undefined);
  }

  #claimsFor({ reads, tracked, areLocked }: Wanted): RowClaim[] {
    const run = this.#run;
    let first: Choice | undefined;
    const ruleOf = (tableId: number): ClaimRule | undefined => {
      const choice = tracked?.choice ?? this.#choose(tableId);
      const right = choice && this.#rightOf(tableId);
      if (choice === undefined || right === undefined) return undefined;
      first ??= choice;
      const isWide =
        run && (run.failed?.isLarge === true || run.failures >= FAILURES_WITHOUT_FILTERS);
      const { policyRole } = right;
      return { mode: choice.mode, policyRole, usesFilters: isWide !== true, isComplete: !!run };
    };
    this.#txn.checkActive();
    this.#claims ??= new Claims(this.#txn.services.writeRoom.shared);
    const claims = this.#claims.add(reads, ruleOf, areLocked);
    if (tracked !== undefined && first !== undefined) tracked.isReserved = true;
    if (claims.length > 0) this.#showReason(must(first).reason, must(claims[0]));
    return claims;
  }

  #showReason(reason: string, { mode, span }: RowClaim): void {
    if (!this.reasons.includes(reason)) this.reasons = appended(this.reasons, reason);
    const trace = this.#txn.cancellation.meter?.trace;
    trace?.add({
      name: 'reservation',
      tableId: tableIdOf(span.start),
      detail: `${mode}: ${reason}`,
    });
  }

  #reserve(wanted: Wanted): Promise<void> | undefined {
    const turning = this.#takeTurns(wanted.names, wanted.tracked);
    if (isPromise(turning)) return turning.then(() => this.#reserve(wanted));
    const claims = this.#claimsFor(wanted);
    if (claims.length === 0) return undefined;
    const { snapshot, services } = this.#txn;
    const isFirst = snapshot.ts === undefined;
    const readTs = snapshot.ts ?? services.hlc.read();
    const sent = this.#send(claims, readTs, wanted.reach, wanted.tracked?.choice?.reason === 'new');
    const onGranted = (granted: Granted): MaybePromise<void> => {
      const { isChanged, hasWaited, reached: span } = granted;
      if (span !== undefined) this.#claims?.narrow(must(claims[0]), span);
      if (hasWaited) this.#noteWait(claims, wanted.tracked, isChanged);
      const isOld = (snapshot.ts ?? TS_MAX) < readTs || (isFirst && hasWaited);
      return isChanged || isOld ? this.#catchUp() : undefined;
    };
    if (!isPromise(sent)) return asPromise(onGranted(sent));
    const mayOverlap = services.shortcuts['overlapped-claims'] && !snapshot.isHeld;
    const fetch = mayOverlap && !this.#leadsAll(claims) ? wanted.fetch?.() : undefined;
    if (fetch === undefined) return sent.then(onGranted);
    const fetching = Promise.try(fetch);
    return allEnded([sent, fetching]).then(([granted]) => onGranted(granted));
  }

  #send(
    claims: readonly RowClaim[],
    readTs: Timestamp,
    reach?: ScanReach,
    isNew = false,
  ): MaybePromise<Granted> {
    const { reservationTimeoutMs: timeoutMs, lockTimeoutMs } = must(this.#txn.options.session);
    // A new statement may belong to blocks that only read. They must not wait for the end of a long job.
    const waitMaxMs = isNew ? Math.min(timeoutMs, lockTimeoutMs || timeoutMs) : lockTimeoutMs;
    this.#sender ??= new ClaimSender(this.#txn);
    return this.#sender.send(claims, { timeoutMs, waitMaxMs, readTs, reach, sharesWaitMax: isNew });
  }

  #leadsAll(claims: readonly RowClaim[]): boolean {
    const { router, self } = this.#txn.services;
    return claims.every(({ span }) => router.leaderOf(router.find(span.start).rangeId) === self);
  }

  #noteWait(
    claims: readonly RowClaim[],
    tracked: TrackedRead | undefined,
    isChanged: boolean,
  ): void {
    const statement = this.#statement;
    if (statement !== undefined)
      (statement.waitedTableIds ??= []).push(must(tableIdOf(must(claims[0]).span.start)));
    if (tracked === undefined) return;
    tracked.hasWaited = true;
    tracked.hasMetConflict ||= isChanged;
  }

  /** The leaders' replies have forwarded the clock past the writers of the reserved rows. */
  async #catchUp(): Promise<void> {
    const txn = this.#txn;
    const { ts, isPinned, isHeld } = txn.snapshot;
    if (ts === undefined || isPinned || isHeld) return;
    const change = await txn.advanceSnapshot(maxTimestamp(ts, txn.services.hlc.read()));
    if (change === undefined) {
      reached('reservation: the snapshot was advanced');
      return;
    }
    const conflict = txn.footprint.reads.conflictAt(change.key);
    const changed = this.#learnFrom(conflict);
    if (this.#statement?.mayReplay === true) {
      conflict.isOffer = true;
      this.#forgetClaims();
      throw conflict;
    }
    // Its reservations would only abort younger transactions.
    if (changed?.isReserved !== true || this.#run !== undefined) return;
    this.#forgetClaims();
    this.#hasLost = true;
    this.#sender?.reports.withdraw();
  }

  /* ---------- turns ---------- */

  /** A turn delays the users of all its rows, so it is not for a role that may see only some. */
  #mayTakeTurns(tableId: number): boolean {
    const { contention } = this.#txn.services;
    if (contention.setMode(tableId) !== undefined || contention.isOff('order')) return false;
    const right = this.#txn.options.session?.rightOf(tableId, false);
    return right !== undefined && right.policyRole === undefined;
  }

  #takeTurns(names: readonly Key[] | undefined, tracked?: TrackedRead): MaybePromise<void> {
    if (names === undefined || this.#statement === undefined || this.#hasLost) return undefined;
    if (this.#txn.services.hotRows.isEmpty) return undefined;
    const claims = this.#turns.turnsFor(names).map((key): RowClaim => {
      return { mode: 'exclusive', span: pointSpan(key), keys: [key], filter: undefined };
    });
    if (claims.length === 0) return undefined;
    this.#showReason('hot rows', must(claims[0]));
    return thenMaybe(this.#send(claims, TS_MAX), ({ hasWaited }) => {
      this.#turns.hasWaited ||= hasWaited;
      if (hasWaited) this.#noteWait(claims, tracked, true);
    });
  }

  /* ---------- outcomes ---------- */

  noteFailure(error: unknown): void {
    if (!(error instanceof ReadConflict)) return;
    this.#hasReadConflict = true;
    this.#learnFrom(error);
    this.#forgetClaims();
  }

  #learnFrom({ key, statement }: ReadConflict): TrackedRead | undefined {
    const { facts } = (statement ?? {}) as TxnStatement;
    const read = key === undefined ? undefined : this.#tracker.find(facts, tableIdOf(key));
    if (read === undefined) return undefined;
    this.#txn.services.readEvidence.noteConflict(read.site);
    if (read.isReserved) this.#noteLostCycle(read);
    return read;
  }

  #noteLostCycle(changed?: TrackedRead): void {
    const { reads } = this.#tracker;
    this.#turns.noteLostCycle(reads.filter((read) => read === changed || read.hasWaited));
  }

  noteReleased(rangeId: number): void {
    this.#sender?.reports.noteReleased(rangeId);
  }

  /** `isAborted` is true after a conflict or a deadlock. */
  end(isAborted: boolean): void {
    this.#tracker.report(this.#txn.services.readEvidence, this.#txn.hasWrites, isAborted);
    // Without a changed read, the cause was a deadlock or an older transaction's reservation.
    if (isAborted && !this.#hasReadConflict && this.#claims !== undefined) this.#noteLostCycle();
    this.#turns.end();
    this.#sender?.reports.end();
    this.#claims?.close();
  }
}

function asPromise(done: MaybePromise<void>): Promise<void> | undefined {
  return isPromise(done) ? done : undefined;
}
