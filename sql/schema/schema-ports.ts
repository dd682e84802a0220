/** What changes of the schema need of their session, of the binder and of those who write rows. */
import type { Steps } from '../../src/base/steps.ts';
import type { SessionTxn, LockOptions, NodeInfo } from '../../src/kv/kv-client.ts';
import type { SqlState } from '../errors/sqlstate.ts';
import type { ResetVariable, SetVariable } from '../parser/ast-statement.ts';
import type { Expr, Query } from '../parser/ast.ts';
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
import type { Member } from '../catalog/family-tree.ts';
import type { ResolvedBody, RoutineDescriptor } from '../catalog/routines.ts';
import type { CreateTrigger } from '../parser/ast-routine.ts';
import type { TableNaming } from '../catalog/search-objects.ts';
import type { Dependent } from './dependents.ts';
import type { SchemaEditor } from './schema-change.ts';

/** Changes of a table's rows that go with a change of its schema, within the transaction. */
export interface SchemaRows {
  /** Writes the entries of a new index; 23505 if it is unique and the rows are not. */
  fillIndex(table: TableDescriptor, index: IndexDescriptor): Steps<void>;
  /** Writes all rows of `from`, as `change` makes them, into the primary and other indexes of `to`. */
  rewrite(
    from: TableDescriptor,
    to: TableDescriptor,
    change: (row: readonly Datum[]) => Datum[],
    /** False: `change` leaves the values of all columns as they are. */
    isConverting: boolean,
  ): Steps<void>;
  /** Throws if a row violates the constraint: 23502, 23514. */
  verifyNotNull(table: TableDescriptor, column: ColumnDescriptor): Steps<void>;
  verifyCheck(table: TableDescriptor, check: CheckDescriptor): Steps<void>;
  /** Shows each value of a column to `verify`. */
  verifyColumn(
    table: TableDescriptor,
    ordinal: number,
    verify: (value: Datum) => void,
  ): Steps<void>;
  /** 23503 for a row that refers to none of `referenced`. */
  verifyForeignKey(
    table: TableDescriptor,
    key: ForeignKeyDescriptor,
    referenced: TableDescriptor,
    tree?: Member,
  ): Steps<void>;
  holdsOfAll(table: TableDescriptor, holds: (row: readonly Datum[]) => boolean): Steps<boolean>;
  isEmpty(table: TableDescriptor): Steps<boolean>;
  /** Whether its rows are too many to keep writers waiting while they are gone through. */
  isLarge(table: TableDescriptor): Steps<boolean>;
  /** Undefined: there are no rows to go by. */
  statistics(table: TableDescriptor): Steps<TableStatistics | undefined>;
}

/** Expressions of a schema statement, checked and turned into what the catalog keeps. */
export interface SchemaExpressions {
  /** A default for a column: text that gives the column's type; `named`: the types of the catalog in it. */
  defaultSql(expr: Expr, column: string, type: SqlType, named?: readonly SqlType[]): string;
  checkSql(expr: Expr, table: TableDescriptor): string;
  generatedSql(expr: Expr, table: TableDescriptor, column: ColumnDescriptor): string;
  /** 42P17 for what is not the same at all times. */
  indexExpression(expr: Expr, table: TableNaming): IndexExpression;
  indexCondition(expr: Expr, table: TableDescriptor): string;
  /** The table once a type within it is another, with expressions that say the same as before. */
  withType(
    table: TableDescriptor,
    before: SqlType,
    after: SqlType,
  ): Pick<TableDescriptor, 'columns' | 'checks' | 'indexes'>;
  /** The columns that a check mentions. */
  columnsOf(expr: Expr): readonly string[];
  /** The value of a default that does not depend on the moment; undefined otherwise. */
  constantOf(sql: string, type: SqlType, named?: readonly SqlType[]): Datum | undefined;
  /** A default that is computed for each row; it may ask to wait (`EvaluationWait`). */
  valueOf(sql: string, type: SqlType, named?: readonly SqlType[]): () => Datum;
  /** Throws for a value that a domain within the type does not allow. */
  valueCheck(type: SqlType): (value: Datum) => void;
  /** Throws `CatalogMiss` for what `names` does not know yet. */
  view(query: Query, names: CatalogNames): BoundView;
  /** May throw `CatalogMiss`. */
  standardBody(routine: RoutineDescriptor, names: CatalogNames): ResolvedBody;
  /** May throw `CatalogMiss`. */
  triggerCondition(
    expr: Expr,
    table: TableDescriptor,
    trigger: CreateTrigger,
    names: CatalogNames,
  ): PolicyCondition;
  /** May throw `CatalogMiss`. */
  policyCondition(expr: Expr, table: TableDescriptor, names: CatalogNames): PolicyCondition;
  /** A conversion of a column's values: `USING expr`, or the assignment cast. */
  conversion(
    table: TableDescriptor,
    column: ColumnDescriptor,
    type: SqlType,
    using: Expr | undefined,
  ): (row: readonly Datum[]) => Datum;
}

/** The query of a view, with all its names as they are meant. */
export interface BoundView {
  readonly columns: readonly ViewColumn[];
  readonly query: Query;
  readonly uses: readonly ViewUse[];
}

/** Whose rights a statement has. */
export interface ActingUser {
  readonly oid: number;
  /** Of who has logged in, or has become so by SET SESSION AUTHORIZATION. */
  readonly sessionOid: number;
  /** As the client has called itself, whether there is such a role or not. */
  readonly login: string;
}

export interface SchemaPorts {
  readonly catalog: TxnCatalog;
  readonly txn: SessionTxn;
  readonly lock: LockOptions;
  /** Schemas in which an unqualified name is looked for; the first is where objects are created. */
  readonly searchPath: readonly string[];
  /** Without the temporary schema, unless the setting names it. Missing: the same. */
  readonly namedPath?: readonly string[];
  readonly rows: SchemaRows;
  readonly expressions: SchemaExpressions;
  readonly objectIds: ObjectIds;
  /** Tables with a family that have been written, as they were before: see family-passing.ts. */
  readonly unsettled: Map<number, TableDescriptor | undefined>;
  uniqueInt(): bigint;
  /** Of the cluster. */
  nodes(): readonly NodeInfo[];
  /** Takes on the filling of an index, once the transaction has committed; undefined: all is to be done within it. */
  readonly buildLater: ((build: NamedBuild) => void) | undefined;
  /** Whether the transaction has left constraints of the table's rows unchecked. */
  hasUnchecked(tableId: number): boolean;
  /** Gives an error of the statement its place in the text. */
  readonly at: <T>(position: number, work: () => T) => T;
  notice(sqlState: string, message: string, detail?: string): void;
  warn(sqlState: SqlState, message: string, hint?: string): void;
  readonly user: ActingUser;
  /** Between the triggers of the tables. */
  truncating(tables: readonly TableDescriptor[], truncate: () => Steps<void>): Steps<void>;
  /** Throws for what is wrong with the body of a routine that has been written. */
  checkBody(routine: RoutineDescriptor): Steps<void>;
  /** DROP TABLE ... CASCADE, which cannot be imported where the dependents of types are collected. */
  readonly dropWithDependents: (editor: SchemaEditor, table: TableDescriptor) => Steps<void>;
  /** `holdersAsDependents`, which cannot be imported where the dependents of relations are collected. */
  readonly expressionsCalling: (
    editor: SchemaEditor,
    routine: RoutineDescriptor,
    gone: ReadonlySet<number>,
  ) => Steps<readonly Dependent[]>;
  /** Whether a statement that has called a routine, which runs this one, is at changing rows of the table. */
  isChanging(tableId: number): boolean;
  /** 42501 where a function runs that may leave nothing to its session. */
  mustBeUnrestricted?(what: string): void;
  currentSetting(name: string): string;
  /** A setting as it is to be kept; without value it is back to its default. */
  settingOf(change: SetVariable | ResetVariable): {
    readonly name: string;
    readonly value: string | undefined;
  };
  timestampOf(text: string): bigint;
  randomBytes(count: number): Uint8Array;
  /** Lets the event loop turn. */
  readonly pause: () => Promise<void>;
  /** Counts one object as processed, and yields to the event loop if the session's time slice is over. */
  yieldIfDue(): Steps<void>;
  /** The last number of a sequence, whatever transaction it was taken in. Its reserve, if any, is closed. */
  lastNumber(sequence: SequenceDescriptor): Steps<SequenceValue>;
  /** Sets the state of a sequence that this transaction has written. */
  setLastNumber(sequence: SequenceDescriptor, value: SequenceValue): Steps<void>;
  /** The row of a sequence's state, for a copy of the sequence. */
  copyOfNumbers(row: Uint8Array): Steps<Uint8Array>;
}
