/**
 * What a session asks of the planner: a statement's meaning, once, and then its execution as often as wanted. The
 * planner is synchronous; where it meets a name that is not at hand it throws `CatalogMiss`, the session reads the
 * catalog, and plans again. Plans are immutable and shared between sessions.
 */
import type { KvClient, KvReads, KvTxn, LockOptions, TableFence } from '../../src/kv/kv-client.ts';
import type { Key } from '../../src/base/span.ts';
import type { RowKeySet } from '../exec/spill/row-key-set.ts';
import type { MaybePromise } from '../../src/base/maybe-promise.ts';
import type { Steps } from '../../src/base/steps.ts';
import type { Work } from '../../src/base/work.ts';
import type { SchemaExpressions } from '../schema/schema-ports.ts';
import type { ExplainedHow } from './explained.ts';
import type { Instruments } from './measured-node.ts';
import type { StatementMemory } from '../exec/node-memory.ts';
import type { RowSource } from '../exec/operators/scan-operators.ts';
import type { CatalogNames } from '../catalog/catalog-names.ts';
import type { CheckDescriptor, TableDescriptor, ViewDescriptor } from '../catalog/descriptors.ts';
import type { ExecPorts, Operator, Predicate } from '../exec/operator.ts';
import type { ReferentialWork, RelatedTables } from '../exec/referential-work.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import type { RightsPort } from '../binder/access-log.ts';
import type { RowStatement } from '../parser/ast-change.ts';
import type { AsOf, Expr, Query } from '../parser/ast.ts';
import type { Datum, Row } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { ResultColumn } from '../session/session-api.ts';
import type { StatisticsOf } from '../optimize/optimizer.ts';
import type { Calls } from '../binder/bind-context.ts';
import type { Variables } from '../binder/variables.ts';
import type { RoutineDescriptor } from '../catalog/routines.ts';
import type { RowWriter } from '../exec/table-writer.ts';

export type PlannedStatement = Query | RowStatement;

export interface PlanRequest {
  /** The text that positions of errors refer to. */
  readonly text: string;
  readonly statement: PlannedStatement;
  /** Types given by the client; undefined is to be inferred. */
  readonly parameterTypes: readonly (SqlType | undefined)[];
  readonly catalog: CatalogNames;
  readonly evalContext: EvalContext;
  readonly rights?: RightsPort | undefined;
  /** Of the routine that it stands in. */
  readonly variables?: Variables | undefined;
  /** Missing: nothing is known of any table. */
  readonly statisticsOf?: StatisticsOf | undefined;
  /** A query whose rows are to say which rows of tables they are. */
  readonly isCursor?: boolean | undefined;
  /** Of the parameters, if the plan is for these alone. */
  readonly values?: readonly Datum[] | undefined;
  /** By which the nodes measure what they do; such a plan is good for one execution. */
  readonly instruments?: Instruments | undefined;
}

/** Which row of a table a row of a cursor is: `slots` of the latter are the key. */
export interface CursorKey {
  readonly tableId: number;
  readonly slots: readonly number[];
  readonly isLocked: boolean;
  /** The table has partitions or children, and the only slot holds the row's stored key. */
  readonly isInTree: boolean;
}

export interface PastSource {
  readonly reads: KvReads;
  readonly openSystemRows: () => RowSource;
}

/** What the changes of one statement share, where it has several. Each reads the tables as they were before the first. */
export interface ChangesTogether {
  /** Keys of the rows that have been written: nobody changes them again. */
  readonly written: RowKeySet;
  /** What foreign keys ask when all is done. */
  references: ReferentialWork | undefined;
}

export type Spreading = 'never' | 'where it pays' | 'always';

export interface Execution extends ExecPorts {
  readonly kv: Pick<KvClient, 'latestGet' | 'latestScan' | 'uniqueInt'>;
  /** Undefined: to be answered by one latest read (see `Plan.isLatestRead`). */
  readonly txn: KvTxn | undefined;
  /** What tables are read from, if it is not the transaction as it is at the time. */
  reads?: KvReads | undefined;
  /** Whether scans run at the leaders of their ranges (fragments/spread.ts). Missing: never. */
  readonly spreading?: Spreading;
  together?: ChangesTogether | undefined;
  /** `TriggerHost.writeCount` before the statement fired its first trigger. */
  firstWriteCount?: number | undefined;
  /** For each clause AS OF SYSTEM TIME what its tables are read from, by its index. */
  past?: readonly PastSource[] | undefined;
  /** What policies read from in a transaction that reads the past. Missing in any other. */
  readonly present?: (() => PastSource) | undefined;
  /** To be ended by who opens the plan. */
  memory?: StatementMemory | undefined;
  /** The rows of system tables, as of this statement. */
  readonly openSystemRows: () => RowSource;
  readonly parameters: readonly Datum[];
  readonly evalContext: EvalContext;
  readonly lock: LockOptions;
  /** Of the client's making: other statements follow before the commit, or the client takes its time. */
  readonly isInBlock: boolean;
  /** A routine makes many such changes: as of a batch, the rows that it inserts are not locked. */
  readonly isOneOfMany: boolean;
  /** Of a plan that `isBareInsert`: it takes the rows, to write them later. */
  hold?: ((writer: RowWriter, rows: readonly Row[]) => void) | undefined;
  readonly related: RelatedTables;
}

/** A statement on its way: its rows, and its tag once they have all been taken. */
export interface Running {
  readonly rows: Operator;
  tag(rowCount: number): string;
  /** Of a change: how many rows. */
  readonly changed?: number;
}

/** A change of at most one row of one table: what `RowProgram`s of it share. */
export interface PlannedProgram {
  readonly table: TableFence;
  /**
   * Other nodes may be sent it. NB: not where the table has row security: nodes of earlier versions end when they are to
   * plan for a table that they cannot read the descriptor of.
   */
  readonly mayLeave: boolean;
  /** How many rows it has changed. */
  run(execution: Execution): MaybePromise<number>;
  tag(count: number): string;
}

/** `asOf`: the index of the clause AS OF SYSTEM TIME. With the fence, `key` can be read, which no row has. */
export interface PastRelation {
  readonly asOf: number;
  readonly key: Key;
  readonly fence: TableFence;
}

export interface Plan {
  /** Undefined when the statement returns no rows. */
  readonly columns: readonly ResultColumn[] | undefined;
  readonly parameterTypes: readonly SqlType[];
  /** Tables it was planned with: it holds as long as these are their versions. */
  readonly tables: readonly TableDescriptor[];
  /** The same for views. */
  readonly views: readonly ViewDescriptor[];
  readonly isReadOnly: boolean;
  /** No rows but those of temporary tables are changed or locked. */
  readonly changesOnlyOwn: boolean;
  /** It changes rows in its WITH: tables are to be read as they are when it begins. */
  readonly hasChangesWithin: boolean;
  /** It inserts rows into one table: it reads none, returns none, and nothing follows from them. */
  readonly isBareInsert: boolean;
  readonly calls: Calls;
  /** Functions whose bodies are part of it. */
  readonly inlined: readonly RoutineDescriptor[];
  /** What it is called where it is not allowed: `UPDATE`, `SELECT FOR UPDATE`. */
  readonly command: string;
  /** One point or one span of one table: may run as a latest read (TXN-3). */
  readonly isLatestRead: boolean;
  /** A cursor that does not say SCROLL can go back in it. */
  readonly isReversible: boolean;
  /** Of a cursor: its rows have more than `columns` then. */
  readonly cursorKeys: readonly CursorKey[];
  /** What is read at another time: tables and views as they have to be then. */
  readonly past: readonly PastRelation[];
  /** It reads much: with the values of its parameters there may be a better plan. */
  readonly wantsValues: boolean;
  /** Expressions ask for names of objects: they are to be at hand before it is opened. */
  readonly asksForNames: boolean;
  /** Begins. Changes of rows are complete when it returns. Undefined: a latest read that needs a snapshot after all. */
  open(execution: Execution): Steps<Running | undefined>;
  /** As `open`, for a query that gives at most one row, whose key it says; a latest read without `txn`. */
  readonly pointRead: ((execution: Execution) => MaybePromise<Row | undefined>) | undefined;
  /** As `open`, for a change of at most one row without RETURNING. */
  readonly rowProgram: PlannedProgram | undefined;
  /** EXPLAIN, a row each. */
  explain(how: ExplainedHow): readonly string[];
}

/** A value computed for each row, or once: a default, a SPLIT AT value, an EXECUTE argument. */
export type Computed = (evalContext: EvalContext) => Datum;

/** What a clause AS OF SYSTEM TIME may depend on. */
export interface TimeInputs extends Pick<Execution, 'parameters' | 'evalContext'> {
  readonly parameterTypes: readonly SqlType[];
}

export interface StatementPlanner {
  /** It may be interrupted between its stages; names are looked up in one of them. */
  plan(request: PlanRequest): Work<Plan>;
  /** What a clause AS OF SYSTEM TIME says: an interval, a timestamptz or a text. */
  time(
    clause: AsOf,
    text: string,
    inputs: TimeInputs,
  ): { readonly type: SqlType; readonly value: Datum };
  /** An expression without columns, as a value of a type. */
  constant(expr: Expr, type: SqlType, text: string): Computed;
  /** The same for a parameter, from 1, that EXECUTE gives a value. */
  argument(expr: Expr, number: number, type: SqlType, text: string): Computed;
  /** The default that a column's descriptor keeps as text; NULL without one. */
  columnDefault(sql: string, type: SqlType, named?: readonly SqlType[]): Computed;
  /** NULL is yes. */
  check(table: TableDescriptor, check: CheckDescriptor, evalContext: EvalContext): Predicate;
  /** A condition over a table's row, for which NULL is false, and the ordinals of the columns that it reads. */
  condition(
    table: TableDescriptor,
    expr: Expr,
    text: string,
    evalContext: EvalContext,
  ): { readonly holds: Predicate; readonly ordinals: readonly number[] };
  schemaExpressions(text: string, evalContext: EvalContext): SchemaExpressions;
}
