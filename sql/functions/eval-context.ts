/**
 * What scalar functions may depend on besides their arguments. One object per statement execution; functions never
 * keep it. Everything here is synchronous: what has to wait (sequences that need a block of numbers) is fetched by
 * the executor before it evaluates.
 */
import type { Span } from '../../src/base/span.ts';
import type { ArrayValue, Datum } from '../types/datum.ts';
import type { ObjectNames, ReadContext } from '../types/format-context.ts';
import type { Addresses } from './socket-address.ts';
import type { PartitionHooks } from './partition-functions.ts';
import type { Rights } from '../catalog/roles/rights.ts';
import type { RoutineCall } from '../catalog/routines.ts';
import type { RecordField, SqlType } from '../types/sql-type.ts';
import type { Configuration, Dictionary } from './search/configurations.ts';
import type { RoutineHooks } from './routine-functions.ts';

/** Sequences, provided by the session. Each may throw `SqlError` (42P01, 55000, 2200H). */
export interface SequenceHooks {
  nextval(name: string): bigint;
  currval(name: string): bigint;
  lastval(): bigint;
  setval(name: string, value: bigint, isCalled: boolean): bigint;
  /** 42501 if the name has a schema on which the user lacks USAGE. The other methods do not check that. */
  mustUseSchema(name: string): void;
  /** The one row that a sequence has as a relation. `letters`: privileges of which the user needs one. */
  row(name: string, letters?: string): { readonly last: bigint; readonly isCalled: boolean };
  /** The sequence's qualified name, or null when the column owns none. */
  serialSequence(table: string, column: string): string | null;
}

/** Where the rows of a relation are kept: its own, and those of the indexes that it has besides. */
export interface StoredSpans {
  readonly own: readonly Span[];
  readonly indexes: readonly Span[];
}

/** Roles and objects by name or OID; null: there is no such object. */
export interface PrivilegeHooks {
  /** `what`: `table`, `schema`, ...; `role` undefined: the current user. One privilege of the list is enough. */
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
  /** Whether policies of the table hold the current user. */
  isRowSecurityActive(table: string | number): boolean;
  hasRole(member: string | number | undefined, role: string | number, list: string): boolean;
  defaultAcl(kind: string, owner: number): readonly string[];
  makeItem(grantee: number, grantor: number, privilege: string, isGrantable: boolean): string;
  /** Grantor, grantee, privilege, and whether it can be granted on. */
  explode(item: string): readonly (readonly [number, number, string, boolean])[];
}

/** As pg_depend names an object. */
export interface ObjectAddress {
  readonly catalog: number;
  readonly object: number;
  /** Its number, or 0 for the object itself. */
  readonly column: number;
}

export interface ObjectIdentity {
  /** `table column` */
  readonly kind: string;
  readonly schema: string | undefined;
  /** Only where it tells the object from all others of its kind in the schema. */
  readonly name: string | undefined;
  /** With all schemas and quotes: `public.t.a`. */
  readonly identity: string;
  /** What `addressOf` takes. */
  readonly names: readonly string[];
  readonly args: readonly string[];
  /** As messages have it: `column a of table t`. */
  readonly description: string;
}

/** What is known of the catalog at the moment of the statement. Null: there is no such object. */
export interface CatalogAnswers extends ObjectNames {
  /** As `oidOf`; undefined where there is none. */
  find(type: number, name: string): number | undefined;
  /** Of a relation: whether its name alone leads to it. */
  isVisible(relation: number): boolean | null;
  isTypeVisible(type: number): boolean | null;
  isOperatorVisible(operator: number): boolean | null;
  /** The commands that can change rows through it, as bits; 0 for what is not there. */
  updatableEvents(relation: number, byTriggers: boolean): number;
  isUpdatableColumn(relation: number, column: number, byTriggers: boolean): boolean;
  /** An expression that the catalog keeps, with the names that are needed to find what it mentions. */
  shownSql(sql: string): string;
  /** CREATE INDEX, or one of its columns (from 1). */
  indexDefinition(index: number, column: number, isPretty: boolean): string | null;
  indexColumnHas(index: number, column: number, property: string): boolean | null;
  spansOf(relation: number): StoredSpans | null;
  viewDefinition(view: number): string | null;
  isStatisticsVisible(statistics: number): boolean | null;
  /** Of CREATE STATISTICS: the statement, or only its columns. */
  statisticsDefinition(statistics: number, isWhole: boolean): string | null;
  constraintDefinition(constraint: number, isPretty: boolean): string | null;
  identify(address: ObjectAddress): ObjectIdentity | undefined;
  /** The reverse; 42704 and its kin for what is not there. */
  addressOf(kind: string, names: readonly string[], args: readonly string[]): ObjectAddress;
  /** `column`: 0 for the object itself. `catalog` undefined: of an object of any. */
  comment(catalog: string | undefined, object: number, column: number): string | null;
  readonly privileges: PrivilegeHooks;
  readonly partitions: PartitionHooks;
  readonly routines: RoutineHooks;
  readonly search: SearchHooks;
}

/** The objects of text search that somebody has made, by their OIDs. */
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
  /** It ends with the transaction. */
  readonly isOfTransaction: boolean;
  readonly isShared: boolean;
}

/** Advisory locks, by names of nine characters (advisory-functions.ts). */
export interface AdvisoryHooks {
  /** False: somebody has it, and it was only to be tried. */
  lock(name: string, lock: AdvisoryLock): boolean;
  /** False, with a warning: the session has not taken it. */
  unlock(name: string, isShared: boolean): boolean;
  unlockAll(): void;
}

export interface NotificationHooks {
  /** When the transaction commits. */
  notify(channel: string, payload: string): void;
  readonly channels: Iterable<string>;
  /** Of the queue of notifications, from 0 to 1. */
  usage(): number;
}

export type BackendSignal = 'cancel' | 'terminate';

export type TextRow = readonly (string | null)[];

export interface QueryResult {
  readonly columns: readonly RecordField[];
  readonly rows: readonly TextRow[];
}

/** It says the texts of queries, and is given their results. */
export type QueryingWork<T> = Generator<string, T, QueryResult>;

/** Names a built-in for a worker process. Each call in a compiled expression has its own object. */
export interface CallTarget {
  readonly kind: 'function' | 'set function' | 'operator' | 'cast';
  /** For a cast: its `CastContext`. */
  readonly name: string;
  /** The argument types. For a cast: the source and target types. */
  readonly types: readonly SqlType[];
  /** Temporary bytes for each byte of the arguments. */
  readonly memoryFactor: number;
}

export interface Offloader {
  /** Throws `OffloadWait`, at most once in an evaluation, if earlier calls have used up the session's time slice. */
  yieldIfDue(): void;
  /** Whether the running evaluation has waited for this call before. */
  hasOffloaded(target: CallTarget): boolean;
  /** Throws `OffloadWait` the first time. Undefined: the caller has to compute the result itself. */
  call(target: CallTarget, args: readonly Datum[], ctx: EvalContext): Datum | undefined;
}

export interface EvalContext extends ReadContext {
  /** Missing: all calls are computed inline. */
  readonly offloader?: Offloader | undefined;
  readonly objectNames: CatalogAnswers;
  /** Start of the statement, microseconds since 2000-01-01 UTC. `transactionMicros` is what now() says. */
  readonly statementMicros: bigint;
  /** Start of this node. */
  readonly serverStartMicros: bigint;
  /** The newest time at which this node can read all tables by itself. */
  followerReadMicros(): bigint;
  /** The wall clock now, for clock_timestamp(). */
  clockMicros(): bigint;
  /** Uniform in [0, 1). */
  random(): number;
  /** What random() gives from here on in this session follows from `seed`, from -1 to 1. */
  seedRandom(seed: number): void;
  /** Fresh random bytes at each call, for gen_random_uuid(). */
  randomBytes(count: number): Uint8Array;
  /** The same again where an evaluation runs anew because something in it had to wait, perhaps for what these are for. */
  sameRandomBytes(count: number): Uint8Array;
  /** Unique over the cluster, and the same until the transaction ends. It gets one when it is first asked. */
  transactionNumber(): bigint;
  /** It has been asked for its number, or has written. */
  isTransactionNumbered(): boolean;
  /** Sessions that a session waits for. */
  blockingPids(pid: number): readonly number[];
  /** Of a function of server-sets.ts. */
  serverRows(name: string, args?: readonly Datum[]): readonly ArrayValue[];
  readonly currentUser: string;
  /** The privileges of the user who began the statement, which limit what its errors show. Undefined for a superuser. */
  readonly userRights: Rights | undefined;
  readonly sessionUser: string;
  readonly database: string;
  /** Those of the search path that exist. */
  readonly currentSchemas: readonly string[];
  readonly backendPid: number;
  /** What the client has sent. */
  readonly queryText: string;
  readonly addresses: Addresses;
  /** Ends what a session of this node is running, or the session; false, with a warning, if there is no such session. */
  signalBackend(pid: number, signal: BackendSignal): boolean;
  /** Has the node read its rules for clients again. */
  reloadRules(): void;
  /** Approximate bytes that are stored in the spans. */
  bytesIn(spans: readonly Span[]): number;
  /** What version() says: begins with `PostgreSQL 15`. */
  readonly versionText: string;
  /** current_setting(); undefined for an unknown one. */
  setting(name: string): string | undefined;
  /** pg_settings_get_flags(); undefined for an unknown setting. */
  settingFlags(name: string): readonly string[] | undefined;
  /** set_config(): the new value; null is the default. `isLocal`: until the transaction ends. */
  changeSetting(name: string, value: string | null, isLocal: boolean): string;
  /** What a function of a user gives; its rows as an array. */
  callRoutine(call: RoutineCall, args: readonly Datum[]): Datum;
  /** What the work gives. It is done once, however often the expression is evaluated. */
  withQueries<T>(work: () => QueryingWork<T>): T;
  triggerDepth(): number;
  readonly sequences: SequenceHooks;
  readonly advisory: AdvisoryHooks;
  /**
   * What takes long to compute: `work` gives way between its steps, to others and to a cancel request. `key`: says all
   * that it depends on; what the statement has computed lately is at hand.
   */
  inSteps(key: string, work: () => Generator<undefined, string>): string;
  /** For WHERE CURRENT OF: the key of the table's row that the cursor is on. */
  currentRow(cursor: string, table: NamedTable): readonly Datum[];
  readonly notifications: NotificationHooks;
  /** pg_sleep: returns when the time is over; ends with the statement. */
  sleep(seconds: number): void;
}
