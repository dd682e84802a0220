/** The interfaces through which DDL statements use the session, the binder and the executor. */
import type { Steps } from '../../src/base/steps.ts';
import type { SessionTxn, LockOptions, NodeInfo } from '../../src/base/kv/kv-client.ts';
import type { SqlState } from '../errors/sqlstate.ts';
import type { ResetVariable, SetVariable } from '../parser/ast/ast-statement.ts';
import type { Expr, Query } from '../parser/ast/ast.ts';
import type { Datum } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { CatalogNames } from '../catalog/catalog-names.ts';
import type {
  CheckDescriptor,
  ColumnDescriptor,
  ForeignKeyDescriptor,
  IndexDescriptor,
  IndexExpression,
  PolicyCondition,
  SequenceDescriptor,
  SequenceValue,
  TableDescriptor,
  ViewColumn,
  ViewUse,
} from '../catalog/descriptors.ts';
import type { TableStatistics } from '../catalog/statistics.ts';
import type { NamedBuild } from './index-build.ts';
import type { ObjectIds } from './object-ids.ts';
import type { TxnCatalog } from '../catalog/txn-catalog.ts';
import type { Member } from '../catalog/inheritance-tree.ts';
import type { ResolvedBody, RoutineDescriptor } from '../catalog/routines.ts';
import type { CreateTrigger } from '../parser/ast/ast-routine.ts';
import type { TableWithConfigurations } from '../catalog/search-objects.ts';
import type { Dependent } from './dependents.ts';
import type { SchemaEditor } from './schema-change.ts';

/**
 * Operations on a table's rows that a schema change needs, such as index backfills, table rewrites and constraint
 * validation.
 */
export interface SchemaRows {
  /** Backfills a new index. Fails with 23505 if the index is unique and the rows contain duplicates. */
  fillIndex(table: TableDescriptor, index: IndexDescriptor): Steps<void>;
  /**
   * Rewrites a table: passes every row of `from` through `change`, and writes the result to the primary and secondary
   * indexes of `to`.
   */
  rewrite(
    from: TableDescriptor,
    to: TableDescriptor,
    change: (row: readonly Datum[]) => Datum[],
    /** False if `change` leaves every column value unchanged. */
    isConverting: boolean,
  ): Steps<void>;
  /** Fails with 23502 if the column is NULL in any row. */
  verifyNotNull(table: TableDescriptor, column: ColumnDescriptor): Steps<void>;
  verifyCheck(table: TableDescriptor, check: CheckDescriptor): Steps<void>;
  /** Calls `verify` with each value of the column. */
  verifyColumn(
    table: TableDescriptor,
    ordinal: number,
    verify: (value: Datum) => void,
  ): Steps<void>;
  /** Fails with 23503 if a row has no matching row in `referenced`. */
  verifyForeignKey(
    table: TableDescriptor,
    key: ForeignKeyDescriptor,
    referenced: TableDescriptor,
    tree?: Member,
  ): Steps<void>;
  allRowsSatisfy(table: TableDescriptor, holds: (row: readonly Datum[]) => boolean): Steps<boolean>;
  isEmpty(table: TableDescriptor): Steps<boolean>;
  /** Returns whether the table has so many rows that writers should not be blocked while it is scanned. */
  isLarge(table: TableDescriptor): Steps<boolean>;
  /** Computes planner statistics from a sample of the table. Returns undefined if the table is empty. */
  statistics(table: TableDescriptor): Steps<TableStatistics | undefined>;
}

/** Binds and checks the expressions of DDL statements, and converts them to the form that the catalog stores. */
export interface SchemaExpressions {
  /**
   * Checks that a default expression can be assigned to the column, and returns its SQL text. `named` lists the
   * user-defined types that the expression names.
   */
  defaultSql(expr: Expr, column: string, type: SqlType, named?: readonly SqlType[]): string;
  checkSql(expr: Expr, table: TableDescriptor): string;
  generatedSql(expr: Expr, table: TableDescriptor, column: ColumnDescriptor): string;
  /** Binds an index expression. Fails with 42P17 if the expression is not immutable. */
  indexExpression(expr: Expr, table: TableWithConfigurations): IndexExpression;
  indexCondition(expr: Expr, table: TableDescriptor): string;
  /**
   * Returns the table's columns, checks and indexes with the embedded type `before` replaced by `after`. Stored
   * expressions are rewritten so that they keep their meaning.
   */
  withType(
    table: TableDescriptor,
    before: SqlType,
    after: SqlType,
  ): Pick<TableDescriptor, 'columns' | 'checks' | 'indexes'>;
  /** Returns the names of the columns that the expression references. */
  columnsOf(expr: Expr): readonly string[];
  /**
   * Evaluates a default expression once. Returns undefined if the expression is volatile or may have to wait, as
   * `nextval()` does.
   */
  constantOf(sql: string, type: SqlType, named?: readonly SqlType[]): Datum | undefined;
  /** Returns a function that evaluates a default expression for one row. The function may throw `EvaluationWait`. */
  valueOf(sql: string, type: SqlType, named?: readonly SqlType[]): () => Datum;
  /** Returns a function that throws if a value violates the constraints of a domain within `type`. */
  valueCheck(type: SqlType): (value: Datum) => void;
  /** Binds the query of a view. Throws `CatalogMiss` for a name that `names` has not loaded yet. */
  view(query: Query, names: CatalogNames): BoundView;
  /** Resolves the names in a SQL-standard routine body. May throw `CatalogMiss`. */
  standardBody(routine: RoutineDescriptor, names: CatalogNames): ResolvedBody;
  /** Binds the WHEN condition of a trigger. May throw `CatalogMiss`. */
  triggerCondition(
    expr: Expr,
    table: TableDescriptor,
    trigger: CreateTrigger,
    names: CatalogNames,
  ): PolicyCondition;
  /** Binds the condition of a row security policy. May throw `CatalogMiss`. */
  policyCondition(expr: Expr, table: TableDescriptor, names: CatalogNames): PolicyCondition;
  /**
   * Returns a function that computes a column's value in its new type, with the `USING` expression or else the
   * assignment cast.
   */
  conversion(
    table: TableDescriptor,
    column: ColumnDescriptor,
    type: SqlType,
    using: Expr | undefined,
  ): (row: readonly Datum[]) => Datum;
}

/** The query of a view, with all its names resolved. */
export interface BoundView {
  readonly columns: readonly ViewColumn[];
  readonly query: Query;
  readonly uses: readonly ViewUse[];
}

/** The role whose privileges apply to a statement. */
export interface ActingUser {
  readonly oid: number;
  /** OID of the session user: the role that logged in, or the one chosen by SET SESSION AUTHORIZATION. */
  readonly sessionOid: number;
  /** The user name that the client sent at login. There may be no role with this name. */
  readonly login: string;
}

export interface SchemaPorts {
  readonly catalog: TxnCatalog;
  readonly txn: SessionTxn;
  readonly lock: LockOptions;
  /** Schemas that are searched for an unqualified name, in order. */
  readonly searchPath: readonly string[];
  /**
   * The search path without the implicit temporary schema. New objects go into the first of these schemas that exists.
   * Defaults to `searchPath`.
   */
  readonly namedPath?: readonly string[];
  readonly rows: SchemaRows;
  readonly expressions: SchemaExpressions;
  readonly objectIds: ObjectIds;
  /**
   * Tables in inheritance trees whose changes have not been propagated to their children yet. Maps each table id to the
   * descriptor before the change. See inheritance-propagation.ts.
   */
  readonly unsettled: Map<number, TableDescriptor | undefined>;
  uniqueInt(): bigint;
  nodes(): readonly NodeInfo[];
  /**
   * Schedules an index backfill to run after the transaction commits. If undefined, the backfill must run within the
   * transaction.
   */
  readonly buildLater: ((build: NamedBuild) => void) | undefined;
  /** Returns whether the transaction has pending deferred constraint checks or triggers for the table. */
  hasPendingEvents(tableId: number): boolean;
  /** Runs `work`, and attaches `position` in the statement's text to any `SqlError` that it throws. */
  readonly at: <T>(position: number, work: () => T) => T;
  notice(sqlState: string, message: string, detail?: string): void;
  warn(sqlState: SqlState, message: string, hint?: string): void;
  readonly user: ActingUser;
  /** Runs `truncate` between the BEFORE and AFTER TRUNCATE triggers of the tables. */
  truncating(tables: readonly TableDescriptor[], truncate: () => Steps<void>): Steps<void>;
  /** Validates the body of a routine that has just been written to the catalog, and throws if it is invalid. */
  checkBody(routine: RoutineDescriptor): Steps<void>;
  /**
   * Runs DROP TABLE ... CASCADE. It is passed in because importing it from type-dependents.ts would create an import
   * cycle.
   */
  readonly dropWithDependents: (editor: SchemaEditor, table: TableDescriptor) => Steps<void>;
  /**
   * Finds the stored expressions that call a routine. This is `usersAsDependents`, passed in to avoid an import
   * cycle.
   */
  readonly expressionsCalling: (
    editor: SchemaEditor,
    routine: RoutineDescriptor,
    gone: ReadonlySet<number>,
  ) => Steps<readonly Dependent[]>;
  /**
   * Returns whether an outer statement is modifying the table's rows. That can happen when the DDL runs inside a
   * routine.
   */
  isChanging(tableId: number): boolean;
  /**
   * Fails with 42501 inside a security-restricted operation, in which a function must not change the session's state.
   */
  mustBeUnrestricted?(what: string): void;
  currentSetting(name: string): string;
  /**
   * Returns the name and value to store for a SET or RESET clause. An undefined value resets the setting to its
   * default.
   */
  settingOf(change: SetVariable | ResetVariable): {
    readonly name: string;
    readonly value: string | undefined;
  };
  timestampOf(text: string): bigint;
  randomBytes(count: number): Uint8Array;
  /** Yields to the event loop. */
  readonly pause: () => Promise<void>;
  /** Counts one object as processed, and yields to the event loop if the session's time slice is over. */
  yieldIfDue(): Steps<void>;
  /**
   * Returns the last value that any transaction took from the sequence. Closes the sequence's reserve of preallocated
   * values, if it has one.
   */
  lastNumber(sequence: SequenceDescriptor): Steps<SequenceValue>;
  /** Sets the state of a sequence that this transaction has written. */
  setLastNumber(sequence: SequenceDescriptor, value: SequenceValue): Steps<void>;
  /** Takes the stored state row of a sequence, and returns the row for a copy that continues from the same position. */
  copySequenceState(row: Uint8Array): Steps<Uint8Array>;
}
