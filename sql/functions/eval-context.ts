/**
 * Everything that scalar functions may depend on besides their arguments. There is one context per statement execution,
 * and functions must not keep it. All methods are synchronous. One that has to wait, for example for sequence values,
 * throws an `EvaluationWait`, and the executor evaluates the expression again.
 *
 * The members that need catalog descriptors are added by sql/algebra/evaluation-types.ts. No built-in function uses
 * them.
 */
import type { Span } from '../../base/span.ts';
import type { ArrayValue, Datum } from '../types/datum.ts';
import type { FormatContext, ReadContext } from '../types/format-context.ts';
import type { Addresses } from './system/socket-address.ts';
import type { SqlError } from '../errors/sql-error.ts';
import type { RecordField, SqlType } from '../types/sql-type.ts';
import type { ReplayRule } from './replay-rules.ts';
import type { CatalogLookups } from './catalog-lookups.ts';
import type {
  AdvisoryHooks,
  CtidHooks,
  LargeObjectHooks,
  NotificationHooks,
  SequenceHooks,
  SlotHooks,
  DdlEventData,
  VersionHooks,
} from './session-hooks.ts';
import type { Collation } from '../types/text/collation.ts';

export interface NamedTable {
  readonly id: number;
  readonly name: string;
  /** The id of the primary index, which TRUNCATE and a rewrite replace. */
  readonly primaryId: number;
}

export type BackendSignal = 'cancel' | 'terminate';

export type TextRow = readonly (string | null)[];

export interface QueryResult {
  readonly columns: readonly RecordField[];
  readonly rows: readonly TextRow[];
}

/** A computation that runs SQL queries: it yields the text of each query, and is resumed with the result. */
export type QueryingWork<T> = Generator<string, T, QueryResult>;

/**
 * Identifies a built-in function, operator or cast to a worker process. Each call site in a compiled expression has its
 * own object.
 */
export interface CallTarget {
  readonly kind: 'function' | 'set function' | 'operator' | 'cast';
  /** The function or operator name. For a cast, its `CastContext`. */
  readonly name: string;
  /** The clauses of an SQL/JSON call, as JSON text. */
  readonly options?: string | undefined;
  /** The argument types. For a cast: the source and target types. */
  readonly types: readonly SqlType[];
  /** True if the call follows the collation of its first type. */
  readonly isCollated?: boolean | undefined;
  /** Set if the operator is applied to each element of its right argument. */
  readonly quantifier?: 'any' | 'all' | undefined;
  /** Estimated bytes of temporary memory that the call needs per byte of its arguments. */
  readonly memoryFactor: number;
}

export interface Offloader {
  /** Throws `OffloadWait`, at most once in an evaluation, if earlier calls have used up the session's time slice. */
  yieldIfDue(): void;
  /** Whether the running evaluation has waited for this call before. */
  hasOffloaded(target: CallTarget): boolean;
  /**
   * Runs the call in a worker process. It throws `OffloadWait` first, and returns the result when the evaluation is
   * repeated. Undefined means that the caller must compute the result itself.
   */
  call(target: CallTarget, args: readonly Datum[], ctx: EvalContext): Datum | undefined;
}

/** The catalog as of the statement, and the settings for reading and printing values. */
export interface CatalogContext extends ReadContext {
  readonly objectNames: CatalogLookups;
}

/** The clocks. The start time of the transaction is in `ReadContext`. */
export interface ClockContext {
  /** Start time of the statement, in microseconds since 2000-01-01 UTC. `now()` returns `transactionMicros` instead. */
  readonly statementMicros: bigint;
  readonly serverStartMicros: bigint;
  /** Returns the newest time at which this node can serve follower reads of all tables (its closed timestamp). */
  followerReadMicros(): bigint;
  /** Returns a time of the cluster's clock that is at or after every finished commit, and before every later one. */
  clusterMicros(): bigint;
  /** Returns the current wall clock time, for `clock_timestamp()`. */
  clockMicros(): bigint;
  /** Returns the wall clock time in nanoseconds, but at least `step` more than the session's previous result. */
  ascendingNanos(step: bigint): bigint;
}

export interface RandomContext {
  /** Returns a uniformly distributed number in [0, 1). */
  random(): number;
  /** Returns 64 random bits from the same sequence as `random`. */
  randomBits(): bigint;
  /** Seeds the session's `random()` sequence, for `setseed()`. `seed` is between -1 and 1. */
  seedRandom(seed: number): void;
  /** Returns fresh random bytes on each call, for `gen_random_uuid()`. The caller must not modify them. */
  randomBytes(count: number): Uint8Array;
  /**
   * Returns random bytes that stay the same when the evaluation is repeated after a wait. The awaited work may depend
   * on them.
   */
  sameRandomBytes(count: number): Uint8Array;
}

export interface SettingsContext {
  /** Returns the value for `current_setting()`, or undefined for an unknown setting. */
  setting(name: string): string | undefined;
  /** Returns the flags for `pg_settings_get_flags()`, or undefined for an unknown setting. */
  settingFlags(name: string): readonly string[] | undefined;
  /**
   * Implements `set_config()` and returns the new value. A null `value` restores the default. With `isLocal` the change
   * lasts until the transaction ends.
   */
  changeSetting(name: string, value: string | null, isLocal: boolean): string;
}

/** The client's connection: its user, database, search path and query. */
interface ConnectionContext {
  readonly currentUser: string;
  readonly sessionUser: string;
  /** The authentication method and identity, or null if the client was trusted. */
  readonly systemUser: string | null;
  /** The database name that the client gave, which may be an alias. */
  readonly database: string;
  /** The name of the same database in `pg_database`. */
  readonly listedDatabase: string;
  /** The schemas of the search path that exist. */
  readonly currentSchemas: readonly string[];
  readonly backendPid: number;
  /** The query text that the client sent. */
  readonly queryText: string;
  readonly addresses: Addresses;
}

/** The state of the transaction and its session. */
interface TransactionContext {
  readonly versions: VersionHooks;
  /** Implements `pg_export_snapshot()`, and returns the snapshot's identifier. */
  exportSnapshot(): string;
  triggerDepth(): number;
  /** Returns undefined unless an event trigger is running. */
  ddlEvent(): DdlEventData | undefined;
  /** The database's default settings, which neither the session nor its role can override. */
  readonly databaseFormat: FormatContext;
  /** For WHERE CURRENT OF: returns the primary key values of the table row on which the cursor is positioned. */
  currentRow(cursor: string, table: NamedTable): readonly Datum[];
  readonly ctids: CtidHooks;
  readonly sequences: SequenceHooks;
  readonly largeObjects: LargeObjectHooks;
  readonly advisory: AdvisoryHooks;
  readonly notifications: NotificationHooks;
  readonly slots: SlotHooks;
  /** These enforce the replay rule of a function (TXN-13). They are absent without a session. */
  beforeCall?(name: string, rule: ReplayRule): void;
  afterCall?(rule: ReplayRule): void;
}

/** Monitoring and administration of the node and its other sessions. */
export interface ServerContext {
  /** The result of `version()`. It starts with `PostgreSQL 15`. */
  readonly versionText: string;
  /** Returns the process ids of the sessions that block the session `pid`. */
  blockingPids(pid: number): readonly number[];
  /** Returns the rows of the set-returning function `name` from server-sets.ts. */
  serverRows(name: string, args?: readonly Datum[]): readonly ArrayValue[];
  /**
   * Cancels the running statement of a session, or terminates the session. Returns false, with a warning, if there is
   * no such session.
   */
  signalBackend(pid: number, signal: BackendSignal): boolean;
  /** Makes the nodes of this host reload their client authentication rules, for `pg_reload_conf()`. */
  reloadRules(): void;
  /** Returns the approximate size of the live rows in the spans. */
  bytesIn(spans: readonly Span[]): number;
}

/** Runs work that takes too long for one synchronous evaluation. */
export interface WaitContext {
  /** Runs costly calls in worker processes. If absent, all calls are computed inline. */
  readonly offloader?: Offloader | undefined;
  /**
   * Runs `work`, executing the queries that it yields, and returns its result. It runs only once, even if the
   * evaluation is repeated.
   */
  withQueries<T>(work: () => QueryingWork<T>): T;
  /**
   * Runs a long computation, yielding to the event loop and checking for cancellation between its steps. `key` must
   * capture all its inputs, because the statement caches recent results by it.
   */
  inSteps(key: string, work: () => Generator<undefined, string>): string;
  /** Returns the error for the first domain constraint that the value violates. A constraint may call routines. */
  domainViolation(type: SqlType, value: Datum): SqlError | undefined;
  /** Implements `pg_sleep`. The wait ends early if the statement is canceled. */
  sleep(seconds: number): void;
}

/** The whole context, which implementations receive. A helper should take only the parts that it uses. */
export interface EvalContext
  extends
    CatalogContext,
    ClockContext,
    RandomContext,
    SettingsContext,
    ConnectionContext,
    TransactionContext,
    ServerContext,
    WaitContext {
  /** The default collation of the session's database. Absent for `C.UTF-8`. */
  readonly defaultCollation?: Collation | undefined;
  /** Returns a context for evaluations whose results are discarded. It throws instead of affecting the session. */
  forSpeculation?(): EvalContext;
}
