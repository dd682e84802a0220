/**
 * The interface between a session and the planner. A statement is planned once and can be executed many times. The
 * planner never waits for I/O: for a name that is not cached it throws `CatalogMiss`, and the session reads the catalog
 * and plans again. Plans are immutable and shared between sessions.
 */
import type { Rehearsal } from './rehearsal.ts';
import type { Rel } from '../algebra/rel.ts';
import type { Execution } from './execution.ts';
import type { TableFence } from '../../base/kv/kv-txn.ts';
import type { Key } from '../../base/span.ts';
import type { Steps } from '../../base/steps.ts';
import type { Work } from '../../base/work.ts';
import type { SchemaExpressions } from './schema-expressions.ts';
import type { ExplainRenderOptions, PlanOutline } from './explain/explained.ts';
import type { Instruments } from './explain/measured-node.ts';
import type { CatalogNames } from '../catalog/catalog-names.ts';
import type { CheckDescriptor, TableDescriptor, ViewDescriptor } from '../catalog/descriptors.ts';
import type { Operator } from '../exec/operator.ts';
import type { Predicate } from '../compile/row-env.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import type { PrivilegesPort } from '../binder/access/access-log.ts';
import type { AsOf, Expr } from '../parser/ast/ast.ts';
import type { Datum } from '../types/datum.ts';
import type { Embedded, SqlType } from '../types/sql-type.ts';
import type { ResultColumn } from '../types/result-column.ts';
import type { StatisticsOf } from '../optimize/attach-statistics.ts';
import type { Calls } from '../binder/bind-context.ts';
import type { Variables } from '../binder/variables.ts';
import type { RoutineDescriptor } from '../catalog/routines/routines.ts';
import type { PlannedStatement } from '../parser/planned-statement.ts';
import type { ColumnUse } from './column-uses.ts';
import type { Ineligibility, RowProgram } from './programs/eligibility.ts';
import type { PartitionChoice } from './partition-choice.ts';
import type { DrawUses } from './draw-uses.ts';
import type { ValueSample } from '../optimize/expected-values.ts';
import type { Classifier } from './plan-variants.ts';

export interface PlanRequest {
  /** The SQL text that error positions refer to. */
  readonly text: string;
  readonly statement: PlannedStatement;
  /** Parameter types given by the client. An undefined entry is inferred. */
  readonly parameterTypes: readonly (SqlType | undefined)[];
  readonly catalog: CatalogNames;
  readonly evalContext: EvalContext;
  readonly privileges?: PrivilegesPort | undefined;
  /** Variables of the routine that contains the statement. */
  readonly variables?: Variables | undefined;
  /** Looks up table statistics. If absent, the statement is planned without statistics. */
  readonly statisticsOf?: StatisticsOf | undefined;
  /** The number of rows that the caller is expected to fetch, if not all. */
  readonly firstRows?: number | undefined;
  /** True for a cursor's query. Its rows also carry the keys of the underlying table rows, for `WHERE CURRENT OF`. */
  readonly isCursor?: boolean | undefined;
  /** True for the query of a FOR loop. If it locks rows, they carry their keys like those of a cursor. */
  readonly isLoop?: boolean | undefined;
  /** True if other statements may run before the last row is fetched. */
  readonly isSuspending?: boolean | undefined;
  /** Parameter values, given for a custom plan that is valid only for these values. */
  readonly values?: readonly Datum[] | undefined;
  /** The values that estimates may see. If it has parameters, it asks for a variant (plan-variants.ts). */
  readonly sample?: ValueSample | undefined;
  /** Asks for a partition plan. This is a result of the `choosePartition` of the statement's own plan. */
  readonly partitions?: readonly TableDescriptor[] | undefined;
  /** Collects execution statistics for EXPLAIN. An instrumented plan can be executed only once. */
  readonly instruments?: Instruments | undefined;
}

/** Identifies the table row behind a cursor's row. `slots` are the positions of the table's key in the cursor's row. */
export interface CursorKey {
  readonly tableId: number;
  readonly slots: readonly number[];
  readonly isLocked: boolean;
  /** True if the table has partitions or children. The only slot then contains the row's stored key. */
  readonly isInTree: boolean;
}

/** A running statement: its rows, and its command tag once all rows have been fetched. */
export interface Running {
  readonly rows: Operator;
  tag(rowCount: number): string;
  /** Number of changed rows. Absent for a query. */
  readonly changed?: number;
}

/**
 * A relation that is read historically. `asOf` is the index of its `AS OF SYSTEM TIME` clause. `key` belongs to no row:
 * reading it with `fence` checks the relation's version.
 */
export interface HistoricalRelation {
  readonly asOf: number;
  readonly key: Key;
  readonly fence: TableFence;
  readonly view?: ViewDescriptor;
}

export interface Plan {
  /** Undefined when the statement returns no rows. */
  readonly columns: readonly ResultColumn[] | undefined;
  readonly parameterTypes: readonly SqlType[];
  /** The tables that the statement was planned with. The plan is valid while these versions are current. */
  readonly tables: readonly TableDescriptor[];
  /** The views that the statement was planned with. The plan is valid while these versions are current. */
  readonly views: readonly ViewDescriptor[];
  readonly isReadOnly: boolean;
  /** Undefined if the look-ahead cannot run the statement's reads. */
  readonly rehearsal?: Rehearsal | undefined;
  /**
   * The ids of the partitioned tables and triggered views through which the statement changes or locks rows (RANGE-8).
   */
  readonly parents: readonly number[];
  /** True if the statement changes or locks only rows of temporary tables. */
  readonly changesOnlyTemporary: boolean;
  /** True for MERGE and for data-modifying CTEs. */
  readonly hasChangesWithin: boolean;
  /** The tables that the statement must read through a view that hides its own writes (statement-view.ts). */
  readonly viewedTables: readonly TableFence[];
  /** True for an INSERT into one table that reads no table, returns no rows and needs no follow-up work. */
  readonly isBareInsert: boolean;
  /** Set for a confined statement (confinement.ts): the ids of the tables that it names. */
  readonly confinedTo: readonly number[] | undefined;
  /** True if the operators may presume their checks when the statement is a whole transaction (TXN-34). */
  readonly mayPresume: boolean;
  readonly calls: Calls;
  /** True if the plan uses a cached definition that the schema fences of its tables do not cover (SCHEMA-2). */
  readonly usesUnfenced: boolean;
  /** Functions whose bodies were inlined into the plan. */
  readonly inlined: readonly RoutineDescriptor[];
  /** True if the plan may have inlined lookup functions, and so needs the same role and settings until its last row. */
  readonly hasInlinedLookups?: boolean;
  /** The statement's name in errors that forbid it, such as `UPDATE` or `SELECT FOR UPDATE`. */
  readonly command: string;
  /** True if the statement reads at most one point or span of one table, so it may run as a latest read (TXN-3). */
  readonly isLatestRead: boolean;
  /** True if a cursor declared without SCROLL can move backward. */
  readonly isReversible: boolean;
  /** For a cursor's plan, the hidden key slots that follow `columns` in each row. */
  readonly cursorKeys: readonly CursorKey[];
  /** The tables and views read with `AS OF SYSTEM TIME`, with the versions that they must have had at that time. */
  readonly past: readonly HistoricalRelation[];
  /**
   * True if the plan does so much work that planning each execution for its exact values costs little in comparison.
   */
  readonly prefersCustomPlan: boolean;
  /** Set for a generic plan if some values need a variant of it. */
  readonly classify: Classifier | undefined;
  readonly isVariant: boolean;
  /** Set for a variant that is valid only for some values. */
  readonly admits: ((sample: ValueSample) => boolean) | undefined;
  /**
   * True if expressions look up the names of catalog objects. The session must load these names before it opens the
   * plan.
   */
  readonly asksForNames: boolean;
  /** True if the statement calls `set_config`, so that a stable function may change its result while it runs. */
  readonly changesSettings: boolean;
  /** The optimized statement, if it changes or locks rows. */
  readonly lockingRel: Rel | undefined;
  readonly columnUses: readonly ColumnUse[];
  readonly drawUses: DrawUses;
  /** Set if the statement locks rows with NOWAIT or SKIP LOCKED. */
  readonly noWaitTableIds: readonly number[] | undefined;
  /** Set if a new column could change the result. It is the argument of `SessionTxn.dependOnColumns`. */
  readonly wholeRowIds: readonly number[] | undefined;
  /** The storage ids of the materialized views that it scans without AS OF SYSTEM TIME, if there are any. */
  readonly materializedIds: readonly number[] | undefined;
  /**
   * Starts the statement. All row changes are complete when this method returns. Returns undefined if the statement was
   * tried as a latest read but needs a snapshot.
   */
  open(execution: Execution): Steps<Running | undefined>;
  /** The alternative to `open` for a statement on one row. */
  readonly program: RowProgram | undefined;
  /** Set for a partition plan: the partitions that were asked for. */
  readonly partitions: PlanRequest['partitions'];
  /** Set if some executions can use a partition plan instead of this one (partition-choice.ts). */
  readonly choosePartition: PartitionChoice | undefined;
  /** The reason why the statement has no row program. */
  readonly ineligibility: Ineligibility | undefined;
  /** Returns the EXPLAIN output, one string per result row. */
  explain(how: ExplainRenderOptions): readonly string[];
  readonly outline: PlanOutline;
}

/** Evaluates a standalone expression, such as a column default, a SPLIT AT value or an EXECUTE argument. */
export type Computed = (evalContext: EvalContext) => Datum;

/** The inputs that an `AS OF SYSTEM TIME` expression may depend on. */
export interface TimeInputs extends Pick<Execution, 'parameters' | 'evalContext'> {
  readonly parameterTypes: readonly SqlType[];
}

export interface StatementPlanner {
  /**
   * Plans a statement. The returned work may yield between planning stages. All names are resolved within one stage.
   */
  plan(request: PlanRequest): Work<Plan>;
  /** Evaluates an `AS OF SYSTEM TIME` clause. The result is an interval, a timestamptz or text. */
  time(
    clause: AsOf,
    text: string,
    inputs: TimeInputs,
  ): { readonly type: SqlType; readonly value: Datum };
  /** Compiles an expression without column references and coerces it to `type`. */
  constant(expr: Expr, type: SqlType, text: string): Computed;
  /** Compiles an EXECUTE argument and coerces it to `type`. `number` is the 1-based parameter number. */
  argument(expr: Expr, number: number, type: SqlType, text: string): Computed;
  /**
   * Compiles a column default from the SQL text in its descriptor. `named` lists the user-defined types that the text
   * names.
   */
  columnDefault(sql: string, type: SqlType, named?: readonly Embedded[]): Computed;
  /** Compiles a CHECK constraint. A row passes if the result is true or NULL. */
  check(table: TableDescriptor, check: CheckDescriptor, evalContext: EvalContext): Predicate;
  /**
   * Compiles a condition over a table's row, treating NULL as false. Also returns the ordinals of the columns that it
   * reads.
   */
  condition(
    table: TableDescriptor,
    expr: Expr,
    text: string,
    evalContext: EvalContext,
  ): { readonly holds: Predicate; readonly ordinals: readonly number[] };
  schemaExpressions(text: string, evalContext: EvalContext): SchemaExpressions;
}
