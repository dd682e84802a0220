/**
 * What the code that runs a statement can use of its session. Nothing here waits for I/O.
 *
 * Only code that evaluates expressions or runs further statements takes the whole interface. Other code names the
 * members that it uses, with `SessionWith`. The parts that the interface lists declare their own needs, and do not
 * import this file.
 */
import type { Cancellation } from '../../../base/cancellation.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { ScratchFiles } from '../../../base/scratch.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import type { RolePrivileges } from '../../catalog/roles/role-privileges.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import type { RelatedTables } from '../../exec/constraints/referential-ports.ts';
import type { AdvisoryLocks } from '../transaction/advisory-locks.ts';
import type { StatementRecorder } from '../conflicts/statement-recorder.ts';
import type { Reruns } from '../conflicts/reruns.ts';
import type { Notifications } from './notifications.ts';
import type { SessionPortals } from './session-portals.ts';
import type { SequenceAllocator } from '../../sequences/sequence-allocator.ts';
import type { SequenceState } from './sequence-state.ts';
import type { SqlState } from '../../errors/sqlstate.ts';
import type { ParsedStatement } from '../../parser/ast/ast-statement.ts';
import type { ResultSink, SessionOptions } from '../session-api.ts';
import type { Notice } from '../../errors/notice.ts';
import type { MessageTime } from './message-time.ts';
import type { Settings } from '../settings/settings.ts';
import type { Execution } from '../../plan/execution.ts';
import type { TimeSlice } from '../../exec/time-slice.ts';
import type { BlockStatement } from '../conflicts/block-statement.ts';
import type { SequenceDescriptor } from '../../catalog/descriptors.ts';
import type { TemporaryStore } from '../../catalog/temporary/temporary-store.ts';
import type { PlanCaches } from '../run/temporary-plans.ts';
import type { SessionMemory } from './session-memory.ts';
import type { SessionStatements } from './session-statements.ts';
import type { CtidNumbers } from '../evaluation/ctid-numbers.ts';
import type { BlockReplayer } from '../conflicts/block-replayer.ts';
import type { SchemaProgress } from '../../activity/known-session.ts';
import type { CopyCounts } from '../../exec/copy/copy-counts.ts';
import type { Meter } from '../../../base/meter.ts';
import type { Offloader } from '../../functions/eval-context.ts';
import type { SessionRoutines, SessionTriggers } from '../routines/session-routines.ts';
import type { SharedState } from '../node/shared-state.ts';
import type { Steps, WaitTime } from '../../../base/steps.ts';
import type { ScanTally } from '../../exec/scan-tally.ts';
import type { StatementTracker } from '../stats/statement-tracker.ts';
import type { DatabaseCounts } from '../../statistics/usage-counts.ts';
import type { Effects } from './effects.ts';
import type { RewindableSession, SessionMark } from './session-mark.ts';
import type { SessionRandom } from './session-random.ts';
import type { SessionReplication } from '../node/features.ts';
import type { Turn } from '../conflicts/turns.ts';
import type { SessionTracer } from '../stats/session-tracer.ts';
import type { CopyInputs } from '../conflicts/copy-inputs.ts';
import type { Idleness } from '../../../base/idleness.ts';
import type { StatementRights } from './statement-rights.ts';

export interface NewBlock {
  /** Overrides the setting `txn_max_bytes`. */
  readonly txnMaxBytes?: number;
  /** Defaults to the session's `default_transaction_read_only`. */
  readonly isReadOnly?: boolean | undefined;
  /**
   * True if the transaction will only read, whatever its access mode. Such a transaction never has a serialization
   * conflict.
   */
  readonly isQuery?: boolean;
  /** True if the statement calls a volatile routine, which may write even in a query. */
  readonly callsVolatile?: boolean;
  /** The timestamp of a historical transaction (AS OF SYSTEM TIME). */
  readonly asOf?: Timestamp | undefined;
  /** The transaction block that the new one replaces. The client may have seen no query's result from it. */
  readonly insteadOf?: TransactionBlock;
  readonly skipsRowLocks?: boolean;
  /** See `BeginOptions.mayPresume`. */
  readonly mayPresume?: boolean;
  /** For a nested session, the block whose transaction the new one shares. The new block must not commit. */
  readonly within?: TransactionBlock;
}

/** A session without a client or a role, which runs untrusted code for a statement of another session. */
export interface NestedSession {
  readonly ctx: SessionContext;
  abort(reason: unknown): void;
  /** Ends the session, but not the transaction that it shares. */
  close(): void;
}

export interface SessionContext {
  readonly shared: SharedState;
  readonly options: SessionOptions;
  /** As in `options`, until a majority has confirmed that version. */
  readonly unconfirmedRoles: number | undefined;
  readonly settings: Settings;
  readonly time: MessageTime;
  readonly keptMemory: SessionMemory;
  readonly prepared: SessionStatements;
  readonly portals: SessionPortals;
  /** Lets a rerun restore the large object descriptors of the current block. */
  readonly openObjects: RewindableSession['openObjects'];
  readonly sequences: SequenceState;
  readonly idleness: Idleness;
  readonly advisory: AdvisoryLocks;
  readonly notifications: Notifications;
  readonly replication: SessionReplication;
  readonly temporary: TemporaryStore;
  /** The plan caches to use. They are the node's shared ones until the session has temporary objects. */
  readonly kept: PlanCaches;
  readonly routines: SessionRoutines;
  /** True while the running statement is a lone one, and could still be retried (skipped-waits.ts). */
  readonly maySkipWaits: boolean;
  /** Like `routines.isRunning`, but also valid in a session that cannot run routines. */
  readonly isInRoutine: boolean;
  readonly triggers: SessionTriggers;
  /** The roles as this session sees them, including its own uncommitted changes. */
  readonly roles: RolesDescriptor;
  /**
   * The privileges of the role that the client acts as, even within a SECURITY DEFINER function. If that role is a
   * superuser, those of the current user. Undefined if both are superusers.
   */
  readonly clientPrivileges: RolePrivileges | undefined;
  readonly rights: StatementRights;
  allocatorOf(sequence: SequenceDescriptor): SequenceAllocator;

  // -- the transaction ----------------------------------------------------------------------------------------

  readonly block: TransactionBlock | undefined;
  readonly reruns: Reruns;
  readonly recorder: StatementRecorder;
  readonly copyInputs: CopyInputs;
  /** Undefined in a session without a client. */
  readonly replayer: BlockReplayer | undefined;
  /** The timestamp of the session's last commit that wrote something. */
  lastCommitTs: Timestamp | undefined;
  /** Begins a transaction block and makes it the current one. The caller must end any block that it replaces. */
  beginBlock(isExplicit: boolean, options?: NewBlock): TransactionBlock;
  /** Returns the current transaction block, after beginning an implicit one if there is none. */
  ensureBlock(): TransactionBlock;
  /** Leaves the current transaction block, which the caller commits or rolls back. A retry keeps its `ctid` values. */
  leaveBlock(reason: 'commit' | 'rollback' | 'retry'): void;
  /**
   * In a historical transaction, returns the transaction in which row security policies read current data. Otherwise
   * returns undefined.
   */
  presentBlock(): TransactionBlock | undefined;
  /** Returns the historical transaction in which the functions of views and past policies run (ACCESS-2). */
  pastBlock(asOf: Timestamp): TransactionBlock;
  /** Runs `steps` with `block` in place of the current transaction block. */
  inBlock<T>(block: TransactionBlock, steps: Steps<T>): Steps<T>;
  openNested(): NestedSession;

  // -- the running statement ----------------------------------------------------------------------------------

  /** False while the session waits for its client. */
  readonly isRunning: boolean;
  /** Where results and notices go. Undefined if they must not be sent. */
  readonly sink: ResultSink | undefined;
  /** The SQL text that is running, or that ran last. */
  readonly query: string;
  /** The client's statement that is running, or that ran last. A new transaction attributes its first reads to it. */
  readonly statement: BlockStatement | undefined;
  readonly turn: Turn;
  readonly tracker: StatementTracker;
  /** How long the session's messages have been suspended, in total. */
  readonly waited: WaitTime;
  /** Undefined until the session turns `transaction_trace` on. */
  readonly tracer: SessionTracer | undefined;
  /** Counts the rows that the statement reads. Undefined if it is not tracked, and while earlier ones are replayed. */
  readonly tally: ScanTally | undefined;
  readonly effects: Effects;
  lastMark: RewindableSession['lastMark'];
  /** Aborted by a cancel request, by `statement_timeout` and by the end of the session. */
  readonly signal: AbortSignal;
  /** Like `signal.throwIfAborted`, which is slow because every signal has its own hidden class. */
  throwIfAborted(): void;
  /** Cancelled when the client has closed its side of the connection. It may still read the results. */
  readonly inputEnd: Cancellation;
  /** Aborted when the connection is about to close. A long poll then returns early, without an error. */
  readonly closing: AbortSignal;
  readonly databaseCounts: DatabaseCounts;
  /** Sends a notice, unless `client_min_messages` suppresses it. */
  notice(sink: Pick<ResultSink, 'notice'>, notice: Notice): void;
  /** Returns a promise if the client is slow to read its notices. It also resolves if the statement is canceled. */
  whenNoticesRead(): Promise<void> | undefined;
  /** Sends a warning to the client, for code that has no sink of its own, such as an expression. */
  warn(sqlState: SqlState, message: string): void;
  /** Sends the parser's notices about identifiers that were truncated. */
  reportTruncatedNames(
    sink: Pick<ResultSink, 'notice'>,
    statements: readonly ParsedStatement[],
  ): void;
  /** Shows an online schema change to other sessions. Undefined means that it has ended. */
  reportProgress(progress: SchemaProgress | undefined): void;
  /** Shows a COPY to other sessions. Undefined means that it has ended. */
  reportCopy(counts: CopyCounts | undefined): void;

  // -- execution ----------------------------------------------------------------------------------------------

  /** The calls that a plan makes outside its transaction. A replay gets the same hidden row ids again. */
  readonly kvOfPlans: Execution['kv'];
  readonly openSystemRows: Execution['openSystemRows'];
  /** Access to the tables that foreign keys lead to. */
  readonly related: RelatedTables;
  /** Yields to the event loop. Also aborts the statement if the heap is nearly full, regardless of memory budgets. */
  readonly pause: () => Promise<void>;
  readonly confirmInputs: Execution['confirmInputs'];
  readonly slice: TimeSlice;
  readonly offloader: Offloader | undefined;
  /** The node's spill files. */
  readonly scratch: ScratchFiles | undefined;
  readonly random: SessionRandom;
  pauseIfDue(): Promise<void> | undefined;
  /** Measures the session's use of the cluster and of spill files, until the returned function is called. */
  measure(meter: Meter): () => void;
  ctids(): CtidNumbers;
  /**
   * Returns the newest time at which this node can serve follower reads, in microseconds since 2000-01-01 UTC. It stays
   * the same throughout a message.
   */
  followerReadMicros(): bigint;
}

/**
 * The members that a rerun has no rule for (TXN-25). `SessionState` compiles only if there is none, so a new member
 * must either join `SessionMark` or be listed below with its reason.
 */
export type WithoutRerunRule = Exclude<
  keyof SessionContext,
  keyof SessionMark | Transactional | ReportsEffects | OfOneRun | Unobservable | Stateless
>;

/** A rollback of the transaction or of the statement restores these. */
type Transactional = 'block' | 'notifications' | 'roles' | 'clientPrivileges' | 'temporary';
/** These report to `effects` every change that a rollback does not undo. */
type ReportsEffects = 'advisory' | 'copyInputs' | 'prepared' | 'replication' | 'lastCommitTs';
/** These describe the running message or statement, and each run sets them up again. */
type OfOneRun =
  | 'rights'
  | 'time'
  | 'routines'
  | 'maySkipWaits'
  | 'isInRoutine'
  | 'triggers'
  | 'recorder'
  | 'replayer'
  | 'isRunning'
  | 'sink'
  | 'query'
  | 'statement'
  | 'signal'
  | 'throwIfAborted'
  | 'followerReadMicros';
/** Caches, accounting and statistics. No result depends on their history, apart from the arbitrary `ctid` values. */
type Unobservable =
  | 'keptMemory'
  | 'kept'
  | 'lastMark'
  | 'reruns'
  | 'idleness'
  | 'turn'
  | 'tracker'
  | 'waited'
  | 'tracer'
  | 'tally'
  | 'slice'
  | 'scratch'
  | 'measure'
  | 'reportProgress'
  | 'reportCopy'
  | 'ctids';
/** Services and operations that keep no state of their own that a statement could change. */
type Stateless =
  | 'shared'
  | 'options'
  | 'unconfirmedRoles'
  | 'allocatorOf'
  | 'beginBlock'
  | 'ensureBlock'
  | 'leaveBlock'
  | 'databaseCounts'
  | 'presentBlock'
  | 'pastBlock'
  | 'inBlock'
  | 'openNested'
  | 'inputEnd'
  | 'closing'
  | 'notice'
  | 'whenNoticesRead'
  | 'warn'
  | 'reportTruncatedNames'
  | 'kvOfPlans'
  | 'openSystemRows'
  | 'related'
  | 'pause'
  | 'confirmInputs'
  | 'pauseIfDue'
  | 'offloader';

/** Some members of a session, such as `SessionWith<'block' | 'shared.kv'>`. */
export type SessionWith<K extends keyof SessionContext | `shared.${keyof SharedState}`> = Pick<
  SessionContext,
  Extract<K, keyof SessionContext>
> & {
  readonly shared: Pick<
    SharedState,
    K extends `shared.${infer S extends keyof SharedState}` ? S : never
  >;
};

/** What a privilege check needs: the user and the roles. */
export type PrivilegeContext = Pick<SessionContext, 'roles' | 'settings'>;

/** What a lookup in the catalog needs, inside or outside a transaction block. */
export type CatalogContext = PrivilegeContext &
  SessionWith<
    | 'block'
    | 'clientPrivileges'
    | 'pauseIfDue'
    | 'signal'
    | 'temporary'
    | 'shared.catalogCache'
    | 'shared.kv'
  >;

/** What long work needs in order to yield, to notice a cancellation and to spill. */
export type YieldContext = Pick<SessionContext, 'pause' | 'scratch' | 'signal' | 'slice'>;
