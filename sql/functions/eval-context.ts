/**
 * Everything that scalar functions may depend on besides their arguments. There is one context per statement execution,
 * and functions must not keep it. All methods are synchronous. One that has to wait, for example for sequence values,
 * throws an `EvaluationWait`, and the executor evaluates the expression again.
 */
import type { Key, Span } from '../../src/base/span.ts';
import type { ArrayValue, Datum } from '../types/datum.ts';
import type { ObjectNames, ReadContext } from '../types/format-context.ts';
import type { Addresses } from './system/socket-address.ts';
import type { PartitionHooks } from './system/partition-functions.ts';
import type { RolePrivileges } from '../catalog/roles/role-privileges.ts';
import type { RoutineCall } from '../catalog/routines/routines.ts';
import type { RecordField, SqlType } from '../types/sql-type.ts';
import type { Configuration, Dictionary } from './search/configurations.ts';
import type { RoutineHooks } from './system/routine-functions.ts';

/** Sequence operations, provided by the session. Each may throw `SqlError` (42P01, 55000, 2200H). */
export interface SequenceHooks {
  nextval(name: string): bigint;
  currval(name: string): bigint;
  lastval(): bigint;
  setval(name: string, value: bigint, isCalled: boolean): bigint;
  /** Throws 42501 if the name has a schema on which the user lacks USAGE. The other methods do not check that. */
  requireSchemaUsage(name: string): void;
  /**
   * Returns the single row of a sequence that is read as a relation. The user needs one of the privileges in `letters`.
   */
  row(name: string, letters?: string): { readonly last: bigint; readonly isCalled: boolean };
  /** Returns the qualified name of the sequence that a column owns, or null if it owns none. */
  serialSequence(table: string, column: string): string | null;
}

/** The key spans that store a relation: those of its own rows, and those of its secondary indexes. */
export interface StoredSpans {
  readonly own: readonly Span[];
  readonly indexes: readonly Span[];
}

/**
 * Privilege inquiry functions. Roles and objects are given by name or OID. A null result means that the object does not
 * exist.
 */
export interface PrivilegeHooks {
  /**
   * Whether `role` (the current user if undefined) has any of the privileges in `list`. `what` is the object kind, such
   * as `table`.
   */
  has(
    what: string,
    role: string | number | undefined,
    object: string | number,
    list: string,
  ): boolean | null;
  hasColumn(
    role: string | number | undefined,
    table: string | number,
    column: string | number,
    list: string,
  ): boolean | null;
  /** Whether the row security policies of the table apply to the current user. */
  isRowSecurityActive(table: string | number): boolean;
  hasRole(member: string | number | undefined, role: string | number, list: string): boolean;
  defaultAcl(kind: string, owner: number): readonly string[];
  makeItem(grantee: number, grantor: number, privilege: string, isGrantable: boolean): string;
  /** Expands an ACL item into rows of grantor, grantee, privilege and grant option. */
  explode(item: string): readonly (readonly [number, number, string, boolean])[];
}

/** Identifies a database object in the same way as `pg_depend`. */
export interface ObjectAddress {
  readonly catalog: number;
  readonly object: number;
  /** The column number, or 0 for the object itself. */
  readonly column: number;
}

export interface ObjectIdentity {
  /** The object type, such as `table column`. */
  readonly kind: string;
  readonly schema: string | undefined;
  /** The object's name. Set only if, together with the schema, it identifies the object uniquely. */
  readonly name: string | undefined;
  /** The fully qualified and quoted identity, such as `public.t.a`. */
  readonly identity: string;
  /** `names` and `args` identify the object in the form that `addressOf` accepts. */
  readonly names: readonly string[];
  readonly args: readonly string[];
  /** The description used in messages, such as `column a of table t`. */
  readonly description: string;
}

/** Catalog lookups for functions, as of the current statement. A null result means that the object does not exist. */
export interface CatalogLookups extends ObjectNames {
  /** Looks up an OID by name like `oidOf`, but returns undefined instead of throwing if there is no such object. */
  find(type: number, name: string): number | undefined;
  /** Whether the search path finds the relation by its unqualified name. */
  isVisible(relation: number): boolean | null;
  isTypeVisible(type: number): boolean | null;
  isCollationVisible(collation: number): boolean | null;
  /** Also accepts the OID of an operator family. */
  isOperatorClassVisible(operatorClass: number): boolean | null;
  isOperatorVisible(operator: number): boolean | null;
  /** Returns a bit mask of the commands that can modify rows through the relation, or 0 if it does not exist. */
  updatableEvents(relation: number, byTriggers: boolean): number;
  isUpdatableColumn(relation: number, column: number, byTriggers: boolean): boolean;
  /** Rewrites SQL text stored in the catalog, dropping the schema from names that the search path finds without it. */
  unqualifiedSql(sql: string): string;
  /**
   * Returns the CREATE INDEX statement if `column` is 0, and otherwise the definition of that index column (numbered
   * from 1).
   */
  indexDefinition(index: number, column: number, isPretty: boolean): string | null;
  indexColumnHas(index: number, column: number, property: string): boolean | null;
  spansOf(relation: number): StoredSpans | null;
  viewDefinition(view: number): string | null;
  isStatisticsVisible(statistics: number): boolean | null;
  /** Returns the CREATE STATISTICS statement, or only its column list if `isWhole` is false. */
  statisticsDefinition(statistics: number, isWhole: boolean): string | null;
  constraintDefinition(constraint: number, isPretty: boolean): string | null;
  identify(address: ObjectAddress): ObjectIdentity | undefined;
  /** The inverse of `identify`. Throws an error such as 42704 if the object does not exist. */
  addressOf(kind: string, names: readonly string[], args: readonly string[]): ObjectAddress;
  /**
   * Returns the comment on an object, or on one of its columns if `column` is not 0. If `catalog` is undefined, all
   * catalogs are searched.
   */
  comment(catalog: string | undefined, object: number, column: number): string | null;
  readonly privileges: PrivilegeHooks;
  readonly partitions: PartitionHooks;
  readonly routines: RoutineHooks;
  readonly search: SearchHooks;
}

/** Looks up user-defined text search objects by OID. */
interface SearchHooks {
  configuration(oid: number): Configuration | undefined;
  dictionary(oid: number): Dictionary | undefined;
  isVisible(oid: number): boolean;
}

export interface NamedTable {
  readonly id: number;
  readonly name: string;
}

export interface AdvisoryLock {
  readonly isTry: boolean;
  /** Whether the lock is released at the end of the transaction, instead of being held by the session. */
  readonly isOfTransaction: boolean;
  readonly isShared: boolean;
}

/** Advisory locks. Each is identified by a nine-byte name, built in advisory-functions.ts. */
export interface AdvisoryHooks {
  /** Acquires the lock. Returns false only if `isTry` is set and another session holds a conflicting lock. */
  lock(name: string, lock: AdvisoryLock): boolean;
  /** Releases the lock. Returns false, with a warning, if the session does not hold it. */
  unlock(name: string, isShared: boolean): boolean;
  unlockAll(): void;
}

/** The session's mapping between row keys and `ctid` values. A value that the session does not know throws 55000. */
export interface CtidHooks {
  ctidOf(key: Key): Uint8Array;
  keyOf(ctid: Uint8Array): Key;
  /** Checks that the value has a meaningful order relative to the results of `ctidOf`. */
  requireOrdered(ctid: Uint8Array): void;
}

export interface NotificationHooks {
  /** Queues a notification, which is sent when the transaction commits. */
  notify(channel: string, payload: string): void;
  readonly channels: Iterable<string>;
  /** Returns the fraction of the notification queue that is in use, from 0 to 1. */
  usage(): number;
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
  /** The argument types. For a cast: the source and target types. */
  readonly types: readonly SqlType[];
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

export interface EvalContext extends ReadContext {
  /** Runs costly calls in worker processes. If absent, all calls are computed inline. */
  readonly offloader?: Offloader | undefined;
  readonly objectNames: CatalogLookups;
  /** Start time of the statement, in microseconds since 2000-01-01 UTC. `now()` returns `transactionMicros` instead. */
  readonly statementMicros: bigint;
  readonly serverStartMicros: bigint;
  /** Returns the newest time at which this node can serve follower reads of all tables (its closed timestamp). */
  followerReadMicros(): bigint;
  /** Returns the current wall clock time, for `clock_timestamp()`. */
  clockMicros(): bigint;
  /** Returns a uniformly distributed number in [0, 1). */
  random(): number;
  /** Seeds the session's `random()` sequence, for `setseed()`. `seed` is between -1 and 1. */
  seedRandom(seed: number): void;
  /** Returns fresh random bytes on each call, for `gen_random_uuid()`. */
  randomBytes(count: number): Uint8Array;
  /**
   * Returns random bytes that stay the same when the evaluation is repeated after a wait. The awaited work may depend
   * on them.
   */
  sameRandomBytes(count: number): Uint8Array;
  /**
   * Returns the transaction's number, which is unique in the cluster. It is assigned on first use and then stays the
   * same.
   */
  transactionNumber(): bigint;
  /** Whether the transaction has written, or its number has been requested. */
  isTransactionNumbered(): boolean;
  /** Implements `pg_export_snapshot()`, and returns the snapshot's identifier. */
  exportSnapshot(): string;
  readonly ctids: CtidHooks;
  /** Returns the process ids of the sessions that block the session `pid`. */
  blockingPids(pid: number): readonly number[];
  /** Returns the rows of the set-returning function `name` from server-sets.ts. */
  serverRows(name: string, args?: readonly Datum[]): readonly ArrayValue[];
  readonly currentUser: string;
  /**
   * The privileges of the user who began the statement, which limit what its errors show. Undefined for a superuser.
   */
  readonly userPrivileges: RolePrivileges | undefined;
  readonly sessionUser: string;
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
  /**
   * Cancels the running statement of a session, or terminates the session. Returns false, with a warning, if there is
   * no such session.
   */
  signalBackend(pid: number, signal: BackendSignal): boolean;
  /** Makes the node reload its client authentication rules, for `pg_reload_conf()`. */
  reloadRules(): void;
  /** Returns the approximate number of bytes stored in the spans. */
  bytesIn(spans: readonly Span[]): number;
  /** The result of `version()`. It starts with `PostgreSQL 15`. */
  readonly versionText: string;
  /** Returns the value for `current_setting()`, or undefined for an unknown setting. */
  setting(name: string): string | undefined;
  /** Returns the flags for `pg_settings_get_flags()`, or undefined for an unknown setting. */
  settingFlags(name: string): readonly string[] | undefined;
  /**
   * Implements `set_config()` and returns the new value. A null `value` restores the default. With `isLocal` the change
   * lasts until the transaction ends.
   */
  changeSetting(name: string, value: string | null, isLocal: boolean): string;
  /** Calls a user-defined function. A set-returning function returns its rows as an array. */
  callRoutine(call: RoutineCall, args: readonly Datum[]): Datum;
  /**
   * Runs `work`, executing the queries that it yields, and returns its result. It runs only once, even if the
   * evaluation is repeated.
   */
  withQueries<T>(work: () => QueryingWork<T>): T;
  triggerDepth(): number;
  readonly sequences: SequenceHooks;
  readonly advisory: AdvisoryHooks;
  /**
   * Runs a long computation, yielding to the event loop and checking for cancellation between its steps. `key` must
   * capture all its inputs, because the statement caches recent results by it.
   */
  inSteps(key: string, work: () => Generator<undefined, string>): string;
  /** For WHERE CURRENT OF: returns the primary key values of the table row on which the cursor is positioned. */
  currentRow(cursor: string, table: NamedTable): readonly Datum[];
  readonly notifications: NotificationHooks;
  /** Called before an effect that a rollback does not undo (replayable-functions.ts). Absent without a session. */
  forbidReplay?(reason: string): void;
  /** Implements `pg_sleep`. The wait ends early if the statement is canceled. */
  sleep(seconds: number): void;
}
