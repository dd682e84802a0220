/**
 * Builds the parts of a session, and implements `SessionContext` with them. Only the owner of a session has this class.
 * All other code has the interface, through which no field can be assigned.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { confirmSkippedWaits } from '../conflicts/skipped-waits.ts';
import { BulkPacer } from '../../../base/bulk-pacer.ts';
import { Cancellation, cancellationOf, untilAborted } from '../../../base/cancellation.ts';
import { TS_MAX, type Timestamp } from '../../../base/timestamp.ts';
import type { ScratchFiles } from '../../../base/scratch.ts';
import type { DeferredPorts } from '../../exec/constraints/deferred-constraints.ts';
import { TransactionBlock } from '../transaction/transaction-block.ts';
import { TxnCatalog } from '../../catalog/store/txn-catalog.ts';
import type { RolePrivileges } from '../../catalog/roles/role-privileges.ts';
import { privilegesOfRole } from '../../catalog/roles/role-privileges.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { INITIAL_ROLES, NO_ROLE, ROLES_ID } from '../../catalog/roles/roles-descriptor.ts';
import type { RelatedTables } from '../../exec/constraints/referential-ports.ts';
import { AdvisoryLocks } from '../transaction/advisory-locks.ts';
import { StatementRecorder } from '../conflicts/statement-recorder.ts';
import { Reruns } from '../conflicts/reruns.ts';
import { Notifications } from './notifications.ts';
import { SessionPortals } from './session-portals.ts';
import { relatedTables } from '../run/related-tables.ts';
import type { SequenceAllocator } from '../../sequences/sequence-allocator.ts';
import { SequenceState } from './sequence-state.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { SqlState } from '../../errors/sqlstate.ts';
import type { ParsedStatement } from '../../parser/ast/ast-statement.ts';
import type { ResultSink, SessionOptions } from '../session-api.ts';
import type { Notice } from '../../errors/notice.ts';
import { MessageTime } from './message-time.ts';
import { microsOfTimestamp } from '../../exec/session-env.ts';
import { MESSAGE_LEVELS } from '../settings/setting-definitions.ts';
import { SessionUser } from './session-user.ts';
import { Settings } from '../settings/settings.ts';
import type { RowSource } from '../../exec/operators/scan-operators.ts';
import { openSystemRows } from '../catalog/system-rows.ts';
import type { Execution } from '../../plan/execution.ts';
import { SLICE_MS } from '../../../base/run-queue.ts';
import { TimeSlice } from '../../exec/time-slice.ts';
import { rolesIn } from '../../catalog/roles/databases.ts';
import type { BlockStatement } from '../conflicts/block-statement.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import type { SequenceDescriptor } from '../../catalog/descriptors.ts';
import { TemporaryStore } from '../../catalog/temporary/temporary-store.ts';
import type { PlanCaches } from '../run/temporary-plans.ts';
import { clearPlans, temporaryPlans } from '../run/temporary-plans.ts';
import { must } from '../../../base/assert.ts';
import { TriggerRunner } from '../routines/trigger-runner.ts';
import { isHeapExhausted } from '../../../base/heap-gauge.ts';
import { heapExhausted } from '../../errors/out-of-memory.ts';
import { SessionMemory, borrowerOf } from './session-memory.ts';
import { SessionStatements } from './session-statements.ts';
import { SessionOffloader } from '../evaluation/session-offloader.ts';
import { CtidNumbers } from '../evaluation/ctid-numbers.ts';
import type { BlockReplayer } from '../conflicts/block-replayer.ts';
import type { SchemaProgress } from '../../activity/known-session.ts';
import type { CopyCounts } from '../../exec/copy/copy-counts.ts';
import type { Meter } from '../../../base/meter.ts';
import type {
  NestedSession,
  NewBlock,
  SessionContext,
  WithoutRerunRule,
} from './session-context.ts';
import type { SessionRoutines, SessionTriggers } from '../routines/session-routines.ts';
import type { SharedState } from '../node/shared-state.ts';
import { type Steps, type WaitTime, wait } from '../../../base/steps.ts';
import { meteredScratch } from '../../exec/spill/metered-scratch.ts';
import type { ScanTally } from '../../exec/scan-tally.ts';
import { StatementTracker } from '../stats/statement-tracker.ts';
import type { SessionMark } from './session-mark.ts';
import { Effects } from './effects.ts';
import { SessionRandom } from './session-random.ts';
import type { SessionReplication } from '../node/features.ts';
import { localeOfDatabase } from '../../catalog/roles/database-locale.ts';
import { Idleness } from '../../../base/idleness.ts';
import { Turn } from '../conflicts/turns.ts';
import { databaseMode } from '../../catalog/tables/concurrency-mode.ts';
import type { SessionTracer } from '../stats/session-tracer.ts';
import { CopyInputs } from '../conflicts/copy-inputs.ts';
import { threshold } from '../../../base/thresholds.ts';
import { StatementRights } from './statement-rights.ts';
import { checkedRead } from '../../../base/kv/revocations.ts';
import { isSealing } from '../conflicts/seals.ts';
import { FetchedMemory } from '../../exec/fetched-memory.ts';

/** Maps severities to their level in `client_min_messages`, where the names differ. INFO is always sent. */
const LEVELS: Partial<Record<Notice['severity'], string>> = { INFO: 'error', DEBUG: 'debug1' };

export interface SessionOrigin {
  /** The role that was admitted. Undefined if the login name has no role, and acts as the bootstrap superuser. */
  readonly roleOid: number | undefined;
  readonly serverSettings?: ReadonlyMap<string, string> | undefined;
  /** For a nested session, the effects of the session whose statement it works for. */
  readonly effects?: Effects;
}

/** A statement counts as bulk work after this many time slices. */
const BULK_YIELDS = threshold('session-state.BULK_YIELDS', 100, 1);

/** A superuser's statement counts as short for this many yields, and does not wait for a collection. */
const URGENT_YIELDS = 4;
/** While the heap may be exhausted, long statements stop, and ask again at this interval. */
const HEAP_POLL_MS = 50;

/** How often the statement that began at `statementMs` has yielded. */
interface Yields {
  readonly statementMs: number;
  all: number;
  writing: number;
  pacer?: BulkPacer;
}

export class SessionState implements SessionContext, Record<WithoutRerunRule, never> {
  readonly shared: SharedState;
  readonly options: SessionOptions;
  /** The version of the roles that the login has used. It is cleared once a majority has confirmed that version. */
  unconfirmedRoles: number | undefined;
  readonly settings: Settings;
  readonly time: MessageTime;
  readonly keptMemory: SessionMemory;
  readonly prepared: SessionStatements;
  readonly portals: SessionPortals;
  readonly sequences: SequenceState;
  readonly advisory: AdvisoryLocks;
  readonly notifications: Notifications;
  readonly replication: SessionReplication;
  readonly temporary: TemporaryStore;
  kept: PlanCaches;
  block: TransactionBlock | undefined;
  readonly triggers: SessionTriggers = new TriggerRunner(this);
  readonly recorder: StatementRecorder = new StatementRecorder(this);
  readonly copyInputs: CopyInputs = new CopyInputs(this);
  readonly effects: Effects;
  readonly rights: StatementRights;
  readonly tracker: StatementTracker = new StatementTracker(this);
  readonly waited: WaitTime;
  tracer: SessionTracer | undefined;
  readonly kvOfPlans: Execution['kv'] = {
    latestGet: (key, table, signal) =>
      checkedRead(this.rights, TS_MAX, this.shared.kv.latestGet(key, table, signal)),
    latestScan: (...request) =>
      checkedRead(this.rights, TS_MAX, this.shared.kv.latestScan(...request)),
    keepVersions: () => this.shared.kv.keepVersions(),
    largeValues: (...request) => this.shared.kv.largeValues(...request),
    uniqueInt: () => this.recorder.draw('row id', () => this.shared.kv.uniqueInt()),
  };
  indexBuild: SchemaProgress | undefined;
  copy: CopyCounts | undefined;
  lastCommitTs: Timestamp | undefined;
  lastMark: SessionMark | undefined;
  readonly startedMs: number;
  readonly random = new SessionRandom();
  readonly inputEnd = new Cancellation();
  readonly idleness: Idleness;
  readonly reruns: Reruns = new Reruns(this);
  readonly turn: Turn = new Turn(this);
  readonly openSystemRows = (reads: RowSource | undefined): RowSource =>
    openSystemRows(this, reads);
  readonly openObjects: SessionContext['openObjects'] = {
    mark: () => this.block?.openObjects?.mark(),
    rewind: (mark) => this.block?.openObjects?.rewind(mark),
  };
  readonly databaseCounts: SessionContext['databaseCounts'];
  readonly related: RelatedTables;
  readonly pause = (): Promise<void> => {
    const isExhausted = isHeapExhausted(
      this.hasPriority && this.#yieldsSoFar().all++ < URGENT_YIELDS,
    );
    if (isExhausted === true) this.abort(heapExhausted());
    else if (isExhausted === undefined && !this.signal.aborted)
      return new Promise((resume) => {
        this.shared.env.scheduler.after(HEAP_POLL_MS, () => resume(this.pause()));
      });
    return (
      this.whenNoticesRead() ??
      this.#bulkPacer()?.pause() ??
      this.shared.runQueue.nextTurn(this.hasPriority ? 'superuser' : 'statement')
    );
  };
  readonly confirmInputs = (): MaybePromise<void> => {
    const { block, advisory } = this;
    const hasAssumed = block?.txn.hasSkippedWait === true || block?.uncheckedRoutines !== undefined;
    return hasAssumed || advisory.isInUse ? confirmSkippedWaits(this) : undefined;
  };
  readonly slice: TimeSlice;
  readonly offloader: SessionOffloader | undefined;
  scratch: ScratchFiles | undefined;
  /** What the parser and the gateway hold for the running message. */
  reads: FetchedMemory | undefined;

  // `QuorateSession` writes these fields: the first four when it is created, and the others for each message.
  startSession: ((ctx: SessionState) => { close(): void }) | undefined;
  runner: SessionRoutines | undefined;
  replayer: BlockReplayer | undefined;
  onTransactionEnd: (() => void) | undefined;
  isRunning = false;
  clientSink: ResultSink | undefined;
  clientQuery = '';
  statement: BlockStatement | undefined;

  #yields: Yields | undefined;
  #ctids: CtidNumbers | undefined;
  #ownSequences: SequenceAllocator | undefined;
  #abort = new AbortController();
  signal = this.#abort.signal;
  /** Every signal has its own hidden class, so `signal.aborted` is too slow to read after each message. */
  abortCount = 0;
  readonly #closing = new AbortController();
  #followerRead: { readonly statementMs: number; readonly micros: bigint } | undefined;
  /** The most recently cached roles. */
  #roles: RolesDescriptor;
  readonly #isInBlock = (): boolean => this.block?.isExplicit === true;
  readonly #isSealing = (): boolean => isSealing(this);
  readonly #lockTimeoutMs = (): number => this.settings.parsed.lockTimeoutMs;
  readonly #hasSavepoints = (): boolean => this.block?.hasSavepoints === true;
  /** The holder of an advisory lock expects no conflict, even if its snapshot is older than that lock. */
  readonly #mayRunAgain = (): boolean => {
    const { block } = this;
    if (block === undefined) return false;
    if (this.advisory.isInUse && !this.#isAfterAdvisoryLocks(block)) return false;
    if (block.log === undefined)
      return !block.isExplicit && this.effects.allowsRetry && this.sink?.hasSentResults() !== true;
    return block.log.refusal === undefined && this.settings.parsed.isReplayOn;
  };

  get maySkipWaits(): boolean {
    if (this.statement?.isLone !== true || !this.effects.allowsRetry) return false;
    return this.sink?.hasSentResults() !== true;
  }

  /** Returns whether the snapshot has the commits of the locks' previous holders, and a retry would release the locks. */
  #isAfterAdvisoryLocks({ hasNewAdvisoryLock, isBehindAdvisoryLock }: TransactionBlock): boolean {
    if (this.statement?.isLone !== true || hasNewAdvisoryLock || isBehindAdvisoryLock) return false;
    return !this.advisory.group.hasSessionLocks?.();
  }

  constructor(
    shared: SharedState,
    options: SessionOptions,
    { roleOid, serverSettings, effects }: SessionOrigin,
  ) {
    this.effects = effects ?? new Effects(this.recorder);
    this.shared = shared;
    this.options = options;
    this.unconfirmedRoles = options.unconfirmedRoles;
    this.rights = new StatementRights(this);
    this.databaseCounts = shared.usage.ofDatabase(shared.catalogCache.database);
    this.waited = { clock: shared.env.clock, ms: 0 };
    this.#roles = rolesIn(INITIAL_ROLES, shared.catalogCache.database);
    const user = new SessionUser(options.user, roleOid, () => this.roles);
    this.keptMemory = new SessionMemory(shared.memory, () => borrowerOf(this.settings.config));
    this.prepared = new SessionStatements(this.keptMemory);
    this.portals = new SessionPortals(this.keptMemory);
    this.settings = new Settings(options.user, serverSettings, user, this.keptMemory);
    this.settings.locale = () => localeOfDatabase(this.roles);
    this.settings.concurrencyMode = () => databaseMode(this.roles);
    this.settings.onReported = (name, value) => {
      this.effects.noteMessage();
      this.sink?.parameter(name, value);
    };
    this.time = new MessageTime(shared.env, shared.kv);
    this.slice = new TimeSlice(shared.env);
    this.scratch = shared.scratch;
    this.offloader = shared.callRunner && new SessionOffloader(shared.callRunner, this);
    this.startedMs = this.time.statementMs;
    this.kept = shared;
    this.temporary = new TemporaryStore(this.keptMemory, () => {
      this.kept = temporaryPlans(
        shared.catalogCache,
        this.temporary,
        shared.memory.caches.statements,
      );
      this.settings.useTemporary();
    });
    this.sequences = new SequenceState(this);
    this.related = relatedTables(this);
    this.idleness = new Idleness(shared.env.clock);
    this.advisory = new AdvisoryLocks(this);
    this.#claimSignal();
    this.notifications = new Notifications(this);
    this.replication = shared.features.openReplication(this);
  }

  /** Releases the session's memory after it has ended. */
  releaseMemory(): void {
    this.tracer?.discard();
    this.copyInputs.release();
    this.prepared.clear();
    this.temporary.close();
    if (this.kept !== this.shared) clearPlans(this.kept);
    this.keptMemory.end();
  }

  allocatorOf(sequence: SequenceDescriptor): SequenceAllocator {
    const { sequences } = this.shared;
    if (!isTemporary(sequence)) return sequences;
    return (this.#ownSequences ??= sequences.keptIn(this.temporary.sequenceStates));
  }

  static withoutClient(shared: SharedState, origin: SessionOrigin): SessionState {
    const options = {
      user: '',
      database: '',
      processId: 0,
      onFatal: () => undefined,
      parameters: new Map<string, string>(),
    };
    return new SessionState(shared, options, origin);
  }

  openNested(): NestedSession {
    const ctx = SessionState.withoutClient(this.shared, {
      roleOid: NO_ROLE,
      effects: this.effects,
    });
    const session = must(this.startSession)(ctx);
    // Its statements run with other privileges, so the caller's meter does not count them.
    cancellationOf(ctx.signal).onBehalfOf(cancellationOf(this.signal)).meter = undefined;
    const close = (): void => {
      // Closing the session would otherwise roll back the shared transaction.
      ctx.block?.releaseMemory();
      ctx.block = undefined;
      ctx.advisory.releaseSince(0);
      session.close();
    };
    return { ctx, abort: (reason) => ctx.abort(reason), close };
  }

  get sink(): ResultSink | undefined {
    return this.recorder.sinkInPlaceOf(this.clientSink);
  }

  get query(): string {
    return this.recorder.replayed?.text ?? this.clientQuery;
  }

  get tally(): ScanTally | undefined {
    return this.recorder.replayed === undefined ? this.tracker.tally : undefined;
  }

  get routines(): SessionRoutines {
    return must(this.runner, 'routines can run only in a client session');
  }

  get isInRoutine(): boolean {
    return this.runner?.isRunning === true;
  }

  get roles(): RolesDescriptor {
    const { catalogCache, nodeRoles } = this.shared;
    const known = catalogCache.byId(ROLES_ID);
    if (known?.kind === 'roles') this.#roles = known;
    // The cache has been cleared, possibly before this session saw its last version.
    else if (nodeRoles.newest.version > this.#roles.version)
      this.#roles = rolesIn(nodeRoles.newest, catalogCache.database);
    return this.block?.catalog.uncommittedRoles ?? this.#roles;
  }

  get clientPrivileges(): RolePrivileges | undefined {
    const { clientUser, user } = this.settings.config;
    const { oid, isSuperuser } = clientUser.isSuperuser ? user : clientUser;
    return isSuperuser ? undefined : privilegesOfRole(this.roles, oid);
  }

  throwIfAborted(): void {
    if (this.abortCount > 0) this.signal.throwIfAborted();
  }

  abort(reason: unknown): void {
    this.abortCount++;
    this.#abort.abort(reason);
  }

  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  prepareToClose(): void {
    this.#closing.abort();
  }

  /** Replaces an aborted signal with a new one. Call this after the aborted work has ended. */
  renewSignal(): void {
    if (this.abortCount === 0) return;
    this.abortCount = 0;
    this.#abort = new AbortController();
    if (this.tracer?.trace !== undefined)
      cancellationOf(this.#abort.signal).meter = cancellationOf(this.signal).meter;
    this.signal = this.#abort.signal;
    this.#claimSignal();
    this.block?.txn.listenTo(this.signal);
  }

  #claimSignal(): void {
    const cancellation = cancellationOf(this.signal);
    cancellation.group = this.advisory.group;
    cancellation.memory = this;
  }

  coverRead(bytes: number, isOptional: boolean): boolean {
    return this.#messageMemory()?.tryCover(bytes, isOptional) !== false;
  }

  coverPeak(bytes: number): boolean {
    return this.#messageMemory()?.tryCoverPeak(bytes) !== false;
  }

  #messageMemory(): FetchedMemory | undefined {
    // A read can outlast its statement, and nothing would then release its memory.
    if (!this.isRunning) return undefined;
    return (this.reads ??= new FetchedMemory(this.keptMemory.forStatement()));
  }

  /** Renews the signal if nothing but `reason` has aborted it. */
  withdrawAbort(reason: unknown): void {
    if (this.abortCount === 1 && this.signal.reason === reason) this.renewSignal();
  }

  get hasPriority(): boolean {
    return borrowerOf(this.settings.config) === 'superusers';
  }

  pauseIfDue(): Promise<void> | undefined {
    return this.slice.spentMs() >= SLICE_MS ? this.pause() : undefined;
  }

  beginBlock(isExplicit: boolean, options?: NewBlock): TransactionBlock {
    this.shared.observer?.onBegin(this);
    return (this.block = this.#newBlock(isExplicit, options));
  }

  ensureBlock(): TransactionBlock {
    return this.block ?? this.beginBlock(false);
  }

  leaveBlock(reason: 'commit' | 'rollback' | 'retry'): void {
    this.shared.observer?.onEnd(this, reason === 'commit');
    this.block = undefined;
    if (reason === 'retry') return;
    this.time.answered();
    // A retry must keep the turn. Its reservations would delay the next holder, for which it would be waiting.
    if (this.turn.isWanted && !this.reruns.isRefused) this.turn.end();
    this.reruns.noteEnd();
    this.#ctids?.endTransaction();
    this.onTransactionEnd?.();
  }

  *inBlock<T>(block: TransactionBlock, steps: Steps<T>): Steps<T> {
    yield* wait(confirmSkippedWaits(this));
    const own = this.block;
    this.block = block;
    try {
      return yield* steps;
    } finally {
      this.block = own;
    }
  }

  #newBlock(
    isExplicit: boolean,
    {
      isQuery = false,
      callsVolatile = false,
      asOf,
      insteadOf,
      within,
      skipsRowLocks,
      mayPresume,
      isReadOnly: isAskedReadOnly,
      txnMaxBytes = this.settings.parsed.txnMaxBytes,
    }: NewBlock = {},
  ): TransactionBlock {
    const { kv, catalogCache } = this.shared;
    const { isDefaultReadOnly } = this.settings.parsed;
    const isReadOnly = asOf !== undefined || (isAskedReadOnly ?? isDefaultReadOnly);
    const repeats = isQuery || isReadOnly ? undefined : this.reruns.repeatedId(isExplicit);
    const { group } = this.advisory;
    const { signal } = this;
    const txn =
      within?.txn ??
      kv.begin({
        txnMaxBytes,
        signal,
        isQuery: isQuery && !callsVolatile,
        repeats,
        session: this.reruns,
        group,
        asOf,
        skipsRowLocks,
        // A replay does not set presumed checks aside.
        mayPresume:
          mayPresume === true && !this.reruns.isDue && this.recorder.response === undefined,
        mayRunAgain: this.#mayRunAgain,
        hasSavepoints: this.#hasSavepoints,
        isInBlock: this.#isInBlock,
        isSealing: this.#isSealing,
        lockTimeoutMs: this.#lockTimeoutMs,
        rights: this.rights,
      });
    if (this.statement !== undefined) txn.beginStatement(this.statement);
    const catalog = new TxnCatalog(txn, kv, catalogCache, this, asOf !== undefined);
    if (within !== undefined) catalog.continueFrom(within.catalog);
    const block = new TransactionBlock(this, {
      txn,
      catalog,
      start: (insteadOf ?? within)?.drawOrder.draws.start ?? this.time.transaction,
      within,
      settingsAtBegin: insteadOf?.settingsAtBegin ?? this.settings.mark(),
      isExplicit,
      isReadOnly,
      asOf,
    });
    if (this.statement?.hasTimeLiteral === true) block.drawOrder.now(undefined, this.time);
    if (this.temporary.isInUse) block.useTemporary(this.temporary);
    return block;
  }

  readonly deferredPorts: DeferredPorts = () => ({
    workMemBytes: this.settings.parsed.workMemBytes,
    scratch: this.shared.scratch,
    memory: this.keptMemory.forStatement(),
  });

  presentBlock(): TransactionBlock | undefined {
    const { block } = this;
    if (block?.asOf === undefined) return undefined;
    return (block.present ??= this.#newBlock(false, { isReadOnly: true }));
  }

  pastBlock(asOf: Timestamp): TransactionBlock {
    const block = this.ensureBlock();
    if (block.filtersPast) return block;
    if (block.past?.asOf === asOf) return block.past;
    block.endPast();
    const past = (block.past = this.#newBlock(false, { asOf }));
    past.filtersPast = true;
    if (past.catalog.hasOlderRoles) past.catalog.useSnapshot();
    return past;
  }

  reportProgress(progress: SchemaProgress | undefined): void {
    this.indexBuild = progress;
  }

  reportCopy(counts: CopyCounts | undefined): void {
    this.copy = counts;
  }

  measure(meter: Meter): () => void {
    const { scratch } = this;
    const cancellation = cancellationOf(this.signal);
    const outer = cancellation.meter;
    meter.trace = outer?.trace;
    cancellation.meter = meter;
    this.scratch = scratch && meteredScratch(scratch, meter);
    return () => {
      this.scratch = scratch;
      cancellation.meter = outer;
    };
  }

  ctids(): CtidNumbers {
    return (this.#ctids ??= new CtidNumbers(this.keptMemory, this.shared.env.random));
  }

  followerReadMicros(): bigint {
    const { statementMs } = this.time;
    if (this.#followerRead?.statementMs !== statementMs) {
      const micros = microsOfTimestamp(this.shared.kv.closedTime());
      this.#followerRead = { statementMs, micros };
    }
    return this.#followerRead.micros;
  }

  warn(sqlState: SqlState, message: string): void {
    if (this.sink !== undefined) this.notice(this.sink, { severity: 'WARNING', sqlState, message });
  }

  reportTruncatedNames(
    sink: Pick<ResultSink, 'notice'>,
    [first]: readonly ParsedStatement[],
  ): void {
    for (const message of first?.cutNames ?? []) {
      this.notice(sink, { severity: 'NOTICE', sqlState: SQLSTATE.NAME_TOO_LONG, message });
    }
  }

  notice(sink: Pick<ResultSink, 'notice'>, notice: Notice): void {
    const level = LEVELS[notice.severity] ?? notice.severity.toLowerCase();
    // INFO messages are always sent, so the setting `info` has the same effect as `notice`.
    const { minMessageLevel } = this.settings.config;
    const min = minMessageLevel === 'info' ? 'notice' : minMessageLevel;
    if (MESSAGE_LEVELS.indexOf(level) < MESSAGE_LEVELS.indexOf(min)) return;
    this.effects.noteMessage();
    sink.notice(notice);
  }

  whenNoticesRead(): Promise<void> | undefined {
    const reading = this.clientSink?.whenNoticesRead?.();
    if (reading === undefined || this.signal.aborted) return undefined;
    return untilAborted(reading, this.signal).catch(() => undefined);
  }

  /** Returns a pacer once a statement that changes data or the schema has turned out to be long. */
  #bulkPacer(): BulkPacer | undefined {
    if (this.block?.txn.hasWrites !== true && this.indexBuild === undefined) return undefined;
    const yields = this.#yieldsSoFar();
    if (++yields.writing < BULK_YIELDS.value) return undefined;
    return (yields.pacer ??= new BulkPacer(this.shared.env));
  }

  #yieldsSoFar(): Yields {
    const { statementMs } = this.time;
    if (this.#yields?.statementMs !== statementMs)
      this.#yields = { statementMs, all: 0, writing: 0 };
    return this.#yields;
  }
}
