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
import type { TxnContext, TxnEnd } from '../txn.ts';
import { ClaimSender, type ClaimingTxn, type Granted } from './claim-sender.ts';
import { type ClaimRule, Claims, compacted, pointRead } from './claims.ts';
import type { ConflictAvoidance, Fetch, ScannedPart } from './conflict-avoidance.ts';
import { CycleTrail } from './cycle-trail.ts';
import { type RunningTxn, failedRunsOf, isLargeRun, readsOf } from './failed-runs.ts';
import { placeOfScan, placeOfTable, placesOfKeys } from './places.ts';
import { type Choice, type ReadFacts, chooseReservation, mayWrite } from './policy.ts';
import { ReadTracker, type TrackedRead, siteOfMisses } from './read-tracker.ts';
import { reservedRowsOf } from './reserved-rows.ts';
import { TurnTaker } from './turn-taker.ts';
import type { TurnWindow } from './turn-window.ts';
import { appended } from '../../../base/short-list.ts';

/** From this many failures on, a rerun reserves its locked rows too, because a lock can end before its read. */
const FAILURES_WITH_LOCKS = 2;
/** From this many on, it reserves all rows that it scans, in case that validation cannot use their filters. */
const FAILURES_WITHOUT_FILTERS = 3;

type Table = TableFence | undefined;
/** Most nodes know of no cycles, and then never need the places. */
type Places = () => readonly Span[];

type Txn = ClaimingTxn &
  RunningTxn &
  TxnContext<
    'self' | 'contention' | 'readEvidence' | 'hotSpans' | 'hlc' | 'writeRoom' | 'shortcuts'
  > & {
    readonly snapshot: Pick<TxnSnapshot, 'ts' | 'isPinned' | 'isHeld'>;
    readonly hasWrites: boolean;
    readonly beganMs: number;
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
  /** The places for which it may have to take a turn. */
  readonly places?: Places | undefined;
  readonly areLocked?: boolean;
  readonly reach?: ScanReach | undefined;
  readonly fetch?: (() => Fetch | undefined) | undefined;
}

export class TxnReservations implements ConflictAvoidance, KvReservations {
  reasons: string[] = [];
  readonly #txn: Txn;
  readonly #tracker = new ReadTracker();
  readonly #turns: TurnTaker;
  readonly #trail: CycleTrail;
  #sender: ClaimSender | undefined;
  #claims: Claims | undefined;
  #statement: StatementFacts | undefined;
  #run: ProtectedRun | undefined;
  /** True once a statement of a block has ended. Until then, the node hides a failure from the client by a retry. */
  #hasAnswered = false;
  /** True if the block is in a cycle that `#trail` has recorded. It may still commit after a replay. */
  #isInCycle = false;
  #hasReadConflict = false;
  #wasCommitRefused = false;
  /** True while a reserved read is known to have changed. The block can then commit only if it writes nothing. */
  #hasLost = false;

  constructor(txn: Txn) {
    this.#txn = txn;
    this.#turns = new TurnTaker(txn.services, (tableId) => this.#mayTakeTurns(tableId));
    this.#trail = new CycleTrail(txn);
  }

  get reservesAll(): boolean {
    return this.#run !== undefined;
  }

  beginStatement({ facts }: TxnStatement): void {
    this.#hasAnswered ||= this.#statement !== undefined && this.#statement !== facts;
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
    const keys = reads.filter(isPoint).map(({ start }) => start);
    const turning = this.#takeTurns(() => placesOfKeys(keys));
    return Promise.resolve(thenMaybe(turning, () => this.#send(claims, readTs)));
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
    if (this.#isWanted(tracked, filter)) return this.#reserveKeys(keys, table, filter, tracked);
    return this.#mayNeedTurn(tracked, filter) ? this.#enterKeys(keys) : undefined;
  }

  beforeScan({ span, table, filter }: ScannedPart): Promise<void> | undefined {
    const tracked = this.#txn.services.hotSpans.isEmpty ? undefined : this.#track(table);
    if (tracked === undefined || !this.#mayNeedTurn(tracked, filter)) return undefined;
    return this.#enter(() => [placeOfScan(tracked.tableId, span, filter)]);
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
    return this.#reserve({ reads, tracked, places: () => placesOfKeys(keys), fetch });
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
    const scan = tracked?.scan;
    return this.#reserve({
      reads: visible ?? [{ start, end, rows: filter?.forReservation() }],
      tracked,
      places: scan && (() => [placeOfScan(must(tracked).tableId, scan.span, scan.filter)]),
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
    for (let i = 0; isWrite && i < keys.length; i++)
      this.#tracker.noteWrite(this.#statement, table.tableId, keys[i] as Key);
    const waiting =
      (mayQueue && !this.#txn.services.hotSpans.isEmpty ? this.#enterKeys(keys) : undefined) ??
      (this.#run && this.#reserveLocked(keys, this.#run));
    // After a wait, the transaction calls this method again.
    if (mayQueue && waiting === undefined) this.#trail.noteLock(keys);
    return waiting;
  }

  #reserveLocked(keys: readonly Key[], { failures }: ProtectedRun): Promise<void> | undefined {
    const areLocked = failures < FAILURES_WITH_LOCKS;
    return this.#reserve({ reads: keys.map((key) => pointRead(key)), areLocked });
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
    this.#trail.endLock();
    this.#trail.noteContended([pointSpan(key)]);
    this.#wasCommitRefused = true;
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
    const { places } = wanted;
    const turning = places && this.#enter(places);
    if (turning !== undefined) return turning.then(() => this.#reserve(wanted));
    const isFirstRequest = this.#sender === undefined && this.#mayWithdraw;
    const claims = this.#claimsFor(wanted);
    if (claims.length === 0) return undefined;
    const { snapshot, services } = this.#txn;
    const isFirst = snapshot.ts === undefined;
    const readTs = snapshot.ts ?? services.hlc.read();
    const sent = this.#send(claims, readTs, wanted.reach, wanted.tracked?.choice?.reason === 'new');
    const onGranted = (granted: Granted): MaybePromise<void> => {
      const { isChanged, hasWaited, reached: span } = granted;
      // The rows have become hot during the wait. All blocks in their queue would otherwise go on without turns.
      if (hasWaited && isFirstRequest && places !== undefined && this.#dueFor(places) !== undefined)
        return this.#requeue(claims, wanted);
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

  /** A withdrawal ends all its claims in a range, so it is only for a transaction that depends on none yet. */
  get #mayWithdraw(): boolean {
    const { hasWrites, footprint } = this.#txn;
    const isEmpty = this.#claims === undefined && footprint.grants.locks.size === 0;
    return isEmpty && !hasWrites && this.#run === undefined;
  }

  async #requeue(claims: readonly RowClaim[], wanted: Wanted): Promise<void> {
    this.#claims?.close();
    this.#claims = undefined;
    await must(this.#sender).withdraw(claims);
    await this.#reserve(wanted);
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
    this.#trail.endLock();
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
    // Its first write would queue behind the other blocks, which would all have formed cycles by the time it fails.
    if (mayWrite(txn.services.readEvidence.of(changed.site))) this.#reportCycle();
    this.#sender?.reports.withdraw();
  }

  /* ---------- turns ---------- */

  /** A turn delays the users of all its rows, so it is not for a role that may see only some. */
  #mayTakeTurns(tableId: number): boolean {
    const { contention } = this.#txn.services;
    if (contention.setMode(tableId) !== undefined || contention.isOff('order')) return false;
    const { session } = this.#txn.options;
    const right = session?.takesTurns === true ? session.rightOf(tableId, false) : undefined;
    return right !== undefined && right.policyRole === undefined;
  }

  /** A read without a reservation takes its turn too, because its rows would change during a later wait for one. */
  #mayNeedTurn(tracked: TrackedRead | undefined, filter: ReadFilter | undefined): boolean {
    const { hotSpans, readEvidence } = this.#txn.services;
    if (hotSpans.isEmpty || tracked === undefined || filter?.candidates !== undefined) return false;
    return hotSpans.of(tracked.tableId) !== undefined && mayWrite(readEvidence.of(tracked.site));
  }

  needsTableTurn(tableId: number): boolean {
    const isKnown = this.#txn.services.hotSpans.of(tableId) !== undefined;
    return isKnown && this.#turns.dueFor([placeOfTable(tableId)]) !== undefined;
  }

  takeTableTurns(tableIds: readonly number[]): Promise<void> | undefined {
    return this.#enter(() => tableIds.map(placeOfTable));
  }

  #enterKeys(keys: readonly Key[]): Promise<void> | undefined {
    return this.#enter(() => placesOfKeys(keys));
  }

  /** Takes the turns for the places, and moves the snapshot past the commits of their earlier holders. */
  #enter(places: Places): Promise<void> | undefined {
    if (this.#dueFor(places) === undefined) return undefined;
    const hasSnapshot = (): boolean => this.#txn.snapshot.ts !== undefined;
    const turning = this.#takeTurns(places);
    return asPromise(thenMaybe(turning, () => (hasSnapshot() ? this.#catchUp() : undefined)));
  }

  #dueFor(places: Places): TurnWindow | undefined {
    if (this.#statement === undefined || this.#hasLost) return undefined;
    return this.#txn.services.hotSpans.isEmpty ? undefined : this.#turns.dueFor(places());
  }

  #takeTurns(places: Places): MaybePromise<void> {
    const window = this.#dueFor(places);
    if (window === undefined) return undefined;
    const turn = this.#turns.enter(window);
    const { key } = turn;
    const claim: RowClaim = {
      mode: 'exclusive',
      span: pointSpan(key),
      keys: [key],
      filter: undefined,
    };
    this.#showReason('hot spans', claim);
    return thenMaybe(this.#send([claim], TS_MAX), ({ hasWaited }) => {
      turn.hasWaited = hasWaited;
      if (hasWaited) this.#noteWait([claim], undefined, false);
      // The blocks behind it must move to another turn too, and should not wait for its end.
      const isPassedOn =
        this.#turns.dropIfLost(turn) && this.#turns.count === 0 && this.#mayWithdraw;
      const passing = isPassedOn ? must(this.#sender).withdraw([claim]) : undefined;
      return thenMaybe(passing, () => this.#takeTurns(places));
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
    if (key === undefined) return undefined;
    this.#trail.changedKey = key;
    const read = this.#tracker.find(facts, tableIdOf(key));
    if (read !== undefined) this.#txn.services.readEvidence.noteConflict(read.site);
    return read;
  }

  /** Records that the block has lost a cycle. That counts toward hot spans when it ends, unless it commits after all. */
  noteLostCycle(): void {
    this.#isInCycle = true;
  }

  noteOutdatedDraws(key: Key | undefined): void {
    const tableId = key && tableIdOf(key);
    if (typeof tableId !== 'number') return;
    this.#trail.noteContended([placeOfTable(tableId)]);
    this.noteLostCycle();
  }

  #reportCycle(): void {
    // A block that idles for so long would lose a turn too, after it has delayed all others.
    if (!this.#hasAnswered || this.#sender?.reports.hasTimedOut === true) return;
    const isExplained = this.#isInCycle || this.#wasCommitRefused || this.#hasReadConflict;
    this.#trail.endLock(!isExplained && !this.#hasLost);
    this.#turns.reportCycle(this.#trail.places(this.#tracker.reads), this.#txn.beganMs);
  }

  noteReleased(rangeId: number): void {
    this.#sender?.reports.noteReleased(rangeId);
  }

  end(outcome: TxnEnd): void {
    const isAborted = outcome === 'aborted';
    this.#tracker.report(this.#txn.services.readEvidence, this.#txn.hasWrites, isAborted);
    // A changed read in a block that has never reserved or waited is no cycle. Reservations prevent the next one.
    const isUnprotected =
      this.#hasReadConflict && this.#sender === undefined && this.#txn.waitCount === 0;
    if (this.#isInCycle ? outcome !== 'committed' : isAborted && !isUnprotected)
      this.#reportCycle();
    this.#turns.end();
    this.#sender?.reports.end();
    this.#claims?.close();
  }
}

function asPromise(done: MaybePromise<void>): Promise<void> | undefined {
  return isPromise(done) ? done : undefined;
}
