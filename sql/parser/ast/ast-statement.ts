/**
 * Syntax trees of transaction control, settings, cursors and maintenance, and the union of all statement types. The
 * conventions are those of `ast.ts`. A PostgreSQL statement that Quorate does not implement becomes an `Unsupported`
 * node, so that it fails with 0A000 instead of a syntax error.
 */
import type { BackupStatement } from './ast-backup.ts';
import type { RowStatement, Truncate } from './ast-change.ts';
import type { CreateEventTrigger, AlterEventTrigger } from './ast-event-trigger.ts';
import type { PolicyStatement } from './ast-policy.ts';
import type { PublicationStatement } from './ast-publication.ts';
import type { RoleStatement } from './ast-roles.ts';
import type { AsOf, Expr, Identifier, QualifiedName, Query, TypeName } from './ast.ts';
import type {
  AlterIndexSplit,
  AlterCluster,
  FinalizeUpgrade,
  AlterNode,
  AlterRangeTransfer,
  AlterSequence,
  AlterTable,
  AlterCollation,
  AlterType,
  CreateCollation,
  CreateType,
  CreateIndex,
  AlterSchema,
  RenameSchema,
  CreateExtension,
  CreateSchema,
  AlterExtension,
  DropExtension,
  CreateSequence,
  CreateTable,
  CreateTableAs,
  CreateView,
  Drop,
  ShowClusterStatus,
  ShowNodes,
  ShowRangesByTable,
  ShowRanges,
  StorageParameter,
} from './ast-schema.ts';
import type { MaintenanceStatement } from './ast-maintenance.ts';
import type { DatabaseStatement } from './ast-databases.ts';
import type { Call, Do, RoutineStatement } from './ast-routine.ts';
import type { TextSearchStatement } from './ast-search.ts';
import type { RestoreStatement } from './ast-restore.ts';
import type { SubscriptionStatement } from './ast-subscriptions.ts';

export type Statement =
  | Query
  | RowStatement
  | Truncate
  | CreateTable
  | CreateTableAs
  | CreateIndex
  | AlterSchema
  | RenameSchema
  | CreateExtension
  | CreateSchema
  | AlterExtension
  | DropExtension
  | CreateSequence
  | CreateView
  | Drop
  | AlterSequence
  | AlterTable
  | AlterCollation
  | AlterType
  | CreateCollation
  | TextSearchStatement
  | CreateType
  | PolicyStatement
  | PublicationStatement
  | CreateEventTrigger
  | AlterEventTrigger
  | AlterIndexSplit
  | AlterRangeTransfer
  | AlterNode
  | AlterCluster
  | FinalizeUpgrade
  | BackupStatement
  | ShowNodes
  | ShowClusterStatus
  | ShowRangesByTable
  | ShowRanges
  | Begin
  | Commit
  | Rollback
  | Savepoint
  | ReleaseSavepoint
  | RollbackToSavepoint
  | SetVariable
  | SetTransaction
  | SetConstraints
  | ResetVariable
  | ShowVariable
  | Prepare
  | Execute
  | Deallocate
  | DeclareCursor
  | FetchCursor
  | CloseCursor
  | Copy
  | Explain
  | Vacuum
  | Analyze
  | Discard
  | LockTable
  | Comment
  | Listen
  | Notify
  | Unlisten
  | Checkpoint
  | MaintenanceStatement
  | RoleStatement
  | RoutineStatement
  | Do
  | Call
  | DatabaseStatement
  | SubscriptionStatement
  | RestoreStatement
  | Unsupported;

/** One statement of a Query message. Its source is `text.slice(start, end)`, without the semicolon. */
export interface ParsedStatement {
  readonly statement: Statement;
  readonly start: number;
  readonly end: number;
  /** The highest `$n`; 0 without parameters. */
  readonly parameterCount: number;
  /** A notice for each identifier in the message that was truncated. Set only on the message's first statement. */
  readonly cutNames?: readonly string[] | undefined;
  /** The statement's AS OF SYSTEM TIME clauses, indexed by `AsOf.index`. Absent if there are none. */
  readonly asOf?: readonly AsOf[] | undefined;
}

// ---------------------------------------------------------------------------------------------------------------
// Transactions

/** The modes of BEGIN or SET TRANSACTION. A mode that was not specified is undefined. */
export interface TransactionModes {
  readonly isolation:
    | 'serializable'
    | 'repeatable read'
    | 'read committed'
    | 'read uncommitted'
    | undefined;
  readonly readOnly: boolean | undefined;
  readonly deferrable: boolean | undefined;
  readonly asOf?: AsOf | undefined;
}
export interface Begin {
  readonly kind: 'begin';
  /** True for START TRANSACTION, which has a different command tag than BEGIN. */
  readonly isStart: boolean;
  readonly modes: TransactionModes;
  readonly position: number;
}
/** COMMIT and END. */
export interface Commit {
  readonly kind: 'commit';
  readonly andChain: boolean;
  readonly position: number;
}
/** ROLLBACK and ABORT. */
export interface Rollback {
  readonly kind: 'rollback';
  readonly andChain: boolean;
  readonly position: number;
}
export interface Savepoint {
  readonly kind: 'savepoint';
  readonly name: string;
  readonly position: number;
}
export interface ReleaseSavepoint {
  readonly kind: 'release savepoint';
  readonly name: string;
  readonly position: number;
}
export interface RollbackToSavepoint {
  readonly kind: 'rollback to savepoint';
  readonly name: string;
  readonly position: number;
}

// ---------------------------------------------------------------------------------------------------------------
// Settings

/** One value of a SET statement, as text. Each setting interprets its own values. */
export interface SettingValue {
  readonly kind: 'word' | 'string' | 'number' | 'interval';
  readonly text: string;
  /** The field qualifier of an interval value, such as `hour to minute`. */
  readonly intervalFields?: string | undefined;
  readonly position: number;
}
/** `SET x TO a, b`, `SET TIME ZONE v` (name 'timezone'), `SET NAMES v` (client_encoding), `SET ROLE`, ... */
export interface SetVariable {
  readonly kind: 'set';
  readonly scope: 'session' | 'local';
  /** The setting's name in lower case. The parts of a qualified name are joined with dots. */
  readonly name: string;
  /** Empty for SET ... TO DEFAULT. */
  readonly values: readonly SettingValue[];
  readonly position: number;
}
export interface SetTransaction {
  readonly kind: 'set transaction';
  /** SET SESSION CHARACTERISTICS AS TRANSACTION */
  readonly isSessionDefault: boolean;
  readonly modes: TransactionModes;
  /** The identifier in SET TRANSACTION SNAPSHOT, which has no modes. */
  readonly snapshot?: string;
  readonly position: number;
}
/** SET CONSTRAINTS. An empty `names` means ALL. */
export interface SetConstraints {
  readonly kind: 'set constraints';
  readonly names: readonly QualifiedName[];
  readonly isDeferred: boolean;
  readonly position: number;
}
/** RESET. `name` is undefined for RESET ALL. */
export interface ResetVariable {
  readonly kind: 'reset';
  readonly name: string | undefined;
  readonly position: number;
}
/**
 * SHOW. `name` is undefined for SHOW ALL, 'timezone' for `SHOW TIME ZONE`, and 'transaction_isolation' for `SHOW
 * TRANSACTION ISOLATION LEVEL`.
 */
export interface ShowVariable {
  readonly kind: 'show';
  readonly name: string | undefined;
  readonly position: number;
}
export interface Discard {
  readonly kind: 'discard';
  readonly what: 'all' | 'plans' | 'sequences' | 'temp';
  readonly position: number;
}

// ---------------------------------------------------------------------------------------------------------------
// Prepared statements, cursors, COPY, EXPLAIN

export interface Prepare {
  readonly kind: 'prepare';
  readonly name: string;
  readonly parameterTypes: readonly TypeName[];
  readonly statement: Query | RowStatement;
  /** Start and end offsets of the prepared statement in the source text. */
  readonly statementStart: number;
  readonly statementEnd: number;
  readonly position: number;
}
export interface Execute {
  readonly kind: 'execute';
  readonly name: string;
  readonly args: readonly Expr[];
  readonly position: number;
}
/** DEALLOCATE. `name` is undefined for DEALLOCATE ALL. */
export interface Deallocate {
  readonly kind: 'deallocate';
  readonly name: string | undefined;
  readonly position: number;
}
export interface DeclareCursor {
  readonly kind: 'declare cursor';
  readonly name: string;
  readonly isBinary: boolean;
  /** True for SCROLL, false for NO SCROLL, and 'both' if the statement has both, which is an error. */
  readonly scroll: boolean | 'both' | undefined;
  readonly isInsensitive: boolean;
  readonly withHold: boolean;
  readonly query: Query;
  readonly position: number;
}
export interface FetchCursor {
  readonly kind: 'fetch';
  readonly isMove: boolean;
  readonly name: string;
  readonly direction: 'forward' | 'backward' | 'absolute' | 'relative';
  /** The row count or position. FETCH NEXT is forward 1, FIRST is absolute 1, and LAST is absolute -1. */
  readonly count: number | 'all';
  readonly position: number;
}
/** CLOSE. `name` is undefined for CLOSE ALL. */
export interface CloseCursor {
  readonly kind: 'close';
  readonly name: string | undefined;
  readonly position: number;
}

/** COPY options, from either the current or the pre-9.0 syntax. Defaults are not filled in. */
export interface CopyOptions {
  readonly format: 'text' | 'csv' | 'binary' | undefined;
  readonly delimiter: string | undefined;
  readonly null: string | undefined;
  readonly header: boolean | 'match' | undefined;
  readonly quote: string | undefined;
  readonly escape: string | undefined;
  readonly encoding: string | undefined;
  readonly freeze: boolean;
  readonly forceQuote: '*' | readonly Identifier[];
  readonly forceNotNull: '*' | readonly Identifier[];
  readonly forceNull: '*' | readonly Identifier[];
  readonly default?: string;
  readonly onError?: 'stop' | 'ignore';
  readonly rejectLimit?: string;
  readonly logVerbosity?: 'default' | 'verbose' | 'silent';
}
export interface Copy {
  readonly kind: 'copy';
  readonly direction: 'from' | 'to';
  /** Exactly one of `table` and `query` is set. */
  readonly table: QualifiedName | undefined;
  /** An empty list means all columns. */
  readonly columns: readonly Identifier[];
  readonly query: Query | RowStatement | undefined;
  /** 'stdio' stands for STDIN or STDOUT. A file or a program is parsed but rejected later. */
  readonly target: 'stdio' | 'file' | 'program';
  readonly options: CopyOptions;
  readonly where: Expr | undefined;
  readonly position: number;
}

export interface Explain {
  readonly kind: 'explain';
  /**
   * The options with lower-case names, including VERBOSE and ANALYZE from the syntax without parentheses. Each value is
   * as written, or undefined if omitted.
   */
  readonly options: readonly StorageParameter[];
  readonly statement: Statement;
  readonly position: number;
}

// ---------------------------------------------------------------------------------------------------------------
// Maintenance and the rest

export interface Vacuum {
  readonly kind: 'vacuum';
  /** Options such as `full`, `freeze` and `analyze`, whether written with or without parentheses. */
  readonly options: readonly StorageParameter[];
  /** An empty list means all tables. */
  readonly tables: readonly MaintenanceTarget[];
  readonly position: number;
}
export interface Analyze {
  readonly kind: 'analyze';
  readonly options: readonly StorageParameter[];
  readonly tables: readonly MaintenanceTarget[];
  readonly position: number;
}
export interface MaintenanceTarget {
  /** ONLY excludes the table's partitions. */
  readonly isOnly: boolean;
  readonly table: QualifiedName;
  readonly columns: readonly Identifier[];
}
export interface LockTable {
  readonly kind: 'lock table';
  readonly tables: Truncate['tables'];
  /** The lock mode in lower case. The default is 'access exclusive'. */
  readonly mode: string;
  readonly nowait: boolean;
  readonly position: number;
}
export interface CommentTarget {
  /** The object type in lower case, such as 'table', 'access method' or 'domain constraint'. */
  readonly objectType: string;
  /** The parts of the object's qualified name. */
  readonly name: readonly string[];
  /** The name after ON: the table or domain that has the constraint, policy, rule or trigger. */
  readonly on: readonly string[] | undefined;
  /** The argument types of a routine, or '*' for an aggregate written as `f(*)`. */
  readonly args: readonly TypeName[] | '*' | undefined;
}
export interface Comment extends CommentTarget {
  readonly kind: 'comment';
  /** Undefined for IS NULL, which removes the comment. */
  readonly text: string | undefined;
  readonly position: number;
}
export interface Listen {
  readonly kind: 'listen';
  readonly channel: string;
  readonly position: number;
}
export interface Notify {
  readonly kind: 'notify';
  readonly channel: string;
  readonly payload: string | undefined;
  readonly position: number;
}
/** UNLISTEN. `channel` is undefined for `UNLISTEN *`. */
export interface Unlisten {
  readonly kind: 'unlisten';
  readonly channel: string | undefined;
  readonly position: number;
}
export interface Checkpoint {
  readonly kind: 'checkpoint';
  readonly position: number;
}

/**
 * A PostgreSQL statement that Quorate does not support. The parser skips the rest of the statement without checking it.
 */
export interface Unsupported {
  readonly kind: 'unsupported';
  /** The statement's name for the error message, such as 'CREATE RULE'. */
  readonly phrase: string;
  /** Set for DROP ... IF EXISTS of an object that cannot exist in Quorate. It names the object for the notice. */
  readonly missing?: string | undefined;
  readonly position: number;
}
