/**
 * Bound queries as relational algebra (the logical plan), represented as immutable tagged values. Columns are
 * identified by id, and `outputColumns` lists those that a relation produces. Column names are kept only for EXPLAIN
 * and messages.
 */
import { unreachable } from '../../base/assert.ts';
import type { LockWait } from '../../base/kv/kv-txn.ts';
import type { LockStrength } from '../../base/kv/lock-strength.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { ResolvedAggregate, ResolvedSetFunction } from '../functions/function-types.ts';
import type { RangeSupport } from '../functions/windows/in-range.ts';
import type { ResolvedWindowFunction } from '../functions/windows/window-functions.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { Change } from './change.ts';
import type { ColumnId, Scalar } from './scalar.ts';
import type { TableStatistics } from '../catalog/tables/statistics.ts';
import type { Member } from '../catalog/partitions/inheritance-tree.ts';

export interface RelColumn {
  readonly id: ColumnId;
  readonly name: string;
  readonly type: SqlType;
  /** For a query's output that selects the same column as an earlier output, that output. Only the binder reads it. */
  readonly copyOf?: ColumnId;
}

export type Rel =
  | ScanRel
  | ValuesRel
  | FunctionRel
  | ProjectSetRel
  | FilterRel
  | ProjectRel
  | JoinRel
  | AggregateRel
  | WindowRel
  | SortRel
  | LimitRel
  | DistinctRel
  | SetRel
  | LockRel
  | WithRel
  | SharedRel
  | RecursionRel
  | WorkingRel
  | ChangeRel;

/** A table scan. `columns` has every column of the table descriptor, by ordinal. */
export interface ScanRel {
  readonly kind: 'scan';
  readonly table: TableDescriptor;
  readonly alias: string;
  /** Index of the AS OF SYSTEM TIME clause that applies to this scan. Undefined means the statement's own snapshot. */
  readonly asOf: number | undefined;
  /** Whether the scan is part of a row security policy. Such a scan reads current data even in a historical read. */
  readonly isInPolicy?: boolean | undefined;
  readonly columns: readonly RelColumn[];
  /**
   * A hidden `bytea` column with the row's key in the clustered index. It identifies the row for locking and
   * modification.
   */
  readonly keyColumn: RelColumn;
  /** The source of `row_revision`, `xmin` and `xmax`, if the statement may name them. It is read only if it is used. */
  readonly revisionColumn?: RelColumn | undefined;
  /**
   * The table's row security condition, over the scan's own columns. Rows that fail it are invisible, and no expression
   * that could leak them is evaluated on them.
   */
  readonly guard?: Scalar | undefined;
  /** Set if the current user may not read all rows of the table itself, or if policies apply to the scan. */
  readonly restriction?: RowRestriction | undefined;
  /** All copies of the scan share this object, which is filled before the optimizer runs. */
  readonly exposure?: Exposure | undefined;
  /** Ids of partial indexes that the planner may use, because their predicates are proven before the scan is opened. */
  readonly provenIndexes?: ReadonlySet<number>;
  /** The latest known statistics of the table. Set by the optimizer. */
  readonly statistics?: TableStatistics | undefined;
  /**
   * The inheritance or partition tree, if the scan reads all of its tables. Unique keys of `table` do not cover tables
   * that merely inherit from it.
   */
  readonly tree?: Member | undefined;
  /** In a partition plan, the partitioned table that the statement names. `table` is one of its partitions. */
  readonly routedFrom?: TableDescriptor | undefined;
  /** Returns the statistics of a table in `tree`. `statistics` then describes all of them together. */
  readonly statisticsBelow?: (table: TableDescriptor) => TableStatistics | undefined;
  /**
   * Whether the statement writes. It then aborts if another transaction changes a row that it has read, so narrow reads
   * are preferred. Set by the optimizer.
   */
  readonly isOfChange?: boolean;
}
/** Whether the rows of a scan go into a result (exposure.ts). */
export interface Exposure {
  /** The result of a view that the statement itself names. */
  byView: boolean;
  byStatement: boolean;
}
/** What the planner must know so that a scan does not lock or reserve rows that are hidden from the user. */
export interface RowRestriction {
  /** The role whose policies the scan's guard applies, if there are any. */
  readonly policyRole: number | undefined;
  /** True if a view reads the table. Any condition of the query may then be one that hides rows. */
  readonly isInView: boolean;
  /** True if a part of the guard has moved to a filter above the scan. */
  readonly isGuardPartial?: boolean;
}
/** A list of rows of expressions. SELECT without FROM reads one row with no columns. */
export interface ValuesRel {
  readonly kind: 'values';
  readonly columns: readonly RelColumn[];
  readonly rows: readonly (readonly Scalar[])[];
  /**
   * Set for a long list that has no column references or subqueries: one sample expression for each shape in the list.
   * Walks visit the samples instead of the rows, and rewrites leave the rows unchanged.
   */
  readonly samples?: readonly Scalar[] | undefined;
}
/** Functions in FROM. Several calls run in lockstep, as in `ProjectSetRel`. */
export interface FunctionRel {
  readonly kind: 'function';
  readonly calls: readonly SetCallRel[];
  /** The WITH ORDINALITY column, an `int8` that counts from 1. */
  readonly ordinality: RelColumn | undefined;
  /** Estimated number of output rows, if there is a better estimate than the default. */
  readonly rows?: number | undefined;
}
export interface SetCallRel {
  readonly column: RelColumn;
  readonly fn: ResolvedSetFunction;
  readonly args: readonly Scalar[];
}
/**
 * Evaluates set-returning functions in lockstep for each input row. The row is repeated until the longest call ends,
 * and shorter calls are padded with NULL.
 */
export interface ProjectSetRel {
  readonly kind: 'project set';
  readonly input: Rel;
  readonly calls: readonly SetCallRel[];
}
export interface FilterRel {
  readonly kind: 'filter';
  readonly input: Rel;
  readonly condition: Scalar;
}
export interface ProjectItem {
  readonly column: RelColumn;
  readonly expr: Scalar;
}
/** A projection, which outputs exactly its `items`. A column that is passed through keeps its id. */
export interface ProjectRel {
  readonly kind: 'project';
  readonly input: Rel;
  readonly items: readonly ProjectItem[];
  /**
   * Marks a security barrier. No outer expression may observe, or raise an error on, a row that the input filters out.
   */
  readonly isBarrier?: boolean;
  /** Prevents merging. A condition could fail on these columns, for the rows that the input filters out. */
  readonly guarded?: ReadonlySet<ColumnId>;
  /** Marks the result of an inlined function. Locking clauses and WHERE CURRENT OF do not apply to its tables. */
  readonly isFunctionResult?: boolean;
}
export type RelJoinKind = 'inner' | 'left' | 'right' | 'full' | 'semi' | 'anti';
/**
 * A join. It outputs the left columns and then the right ones, except that semi and anti joins output only the left.
 * The right side may reference left columns (a lateral join).
 */
export interface JoinRel {
  readonly kind: 'join';
  readonly joinKind: RelJoinKind;
  readonly left: Rel;
  readonly right: Rel;
  readonly condition: Scalar | undefined;
  /** Estimated number of output rows, from the join order search (sql/optimize/join-order.ts). */
  readonly rows?: number | undefined;
  /** True if that search has ordered this join together with its parent. */
  readonly isPart?: boolean;
}
export interface AggregateCallRel {
  readonly column: RelColumn;
  readonly aggregate: ResolvedAggregate;
  /**
   * Direct arguments of an ordered-set aggregate (WITHIN GROUP). They reference the grouping columns, not the input
   * columns.
   */
  readonly direct?: readonly Scalar[];
  readonly args: readonly Scalar[];
  readonly filter: Scalar | undefined;
  readonly isDistinct: boolean;
  readonly orderBy: readonly SortKeyRel[];
}
/**
 * Grouping and aggregation. It outputs the grouping columns, the marks of the grouping sets, and then the aggregate
 * results. Without `groupBy` and `sets` it produces exactly one row.
 */
export interface AggregateRel {
  readonly kind: 'aggregate';
  readonly input: Rel;
  readonly groupBy: readonly ProjectItem[];
  /** The grouping sets. Undefined for a plain GROUP BY on all of `groupBy`. */
  readonly sets?: GroupingSetsRel | undefined;
  readonly calls: readonly AggregateCallRel[];
}
export interface GroupingSetsRel {
  /** For each grouping set, which items of `groupBy` it contains. The other items are NULL in that set's rows. */
  readonly members: readonly (readonly boolean[])[];
  /**
   * Columns that are constant within a grouping set: the set's number and the results of GROUPING. Each has one value
   * for each set.
   */
  readonly marks: readonly SetMark[];
}
export interface SetMark {
  readonly column: RelColumn;
  readonly values: readonly number[];
}
/** A window frame, defined relative to the current row. */
export interface FrameRel {
  readonly mode: 'rows' | 'range' | 'groups';
  readonly start: FrameBoundRel;
  readonly end: FrameBoundRel;
  readonly exclusion: 'current row' | 'group' | 'ties' | undefined;
}
export interface FrameBoundRel {
  readonly kind:
    | 'unbounded preceding'
    | 'preceding'
    | 'current row'
    | 'following'
    | 'unbounded following';
  readonly offset: Scalar | undefined;
  /**
   * Compares sort key values with the offset. Set only in RANGE mode, where the offset is a distance on the single sort
   * key.
   */
  readonly range: RangeSupport | undefined;
}
export interface WindowCallRel {
  readonly column: RelColumn;
  readonly fn: ResolvedWindowFunction | ResolvedAggregate;
  readonly args: readonly Scalar[];
  readonly filter: Scalar | undefined;
  readonly frame: FrameRel;
}
/**
 * Adds the results of window functions to each input row. The output is sorted by `partitionBy` and then by `orderBy`.
 */
export interface WindowRel {
  readonly kind: 'window';
  readonly input: Rel;
  /** The PARTITION BY keys. Any sort order would group the partitions, but the output follows the order given here. */
  readonly partitionBy: readonly SortKeyRel[];
  readonly orderBy: readonly SortKeyRel[];
  readonly calls: readonly WindowCallRel[];
}
export interface SortKeyRel {
  readonly expr: Scalar;
  readonly isDescending: boolean;
  readonly isNullsFirst: boolean;
  /** Set in a requested order if the approximate order of a vector index will do (build-sort.ts). */
  readonly isApproximate?: true;
}
export interface SortRel {
  readonly kind: 'sort';
  readonly input: Rel;
  readonly keys: readonly SortKeyRel[];
}
export interface LimitRel {
  readonly kind: 'limit';
  readonly input: Rel;
  readonly limit: Scalar | undefined;
  readonly offset: Scalar | undefined;
  /** The sort keys for WITH TIES. Further rows that equal the last row on these keys are also returned. */
  readonly ties: readonly SortKeyRel[] | undefined;
  /** True if rows that tie count as one row, as for a bound on `dense_rank()`. Set by the optimizer. */
  readonly isDense?: boolean;
}
/** Keeps the first row for each value of `on` (DISTINCT ON). If `on` is undefined, all columns are compared. */
export interface DistinctRel {
  readonly kind: 'distinct';
  readonly input: Rel;
  readonly on: readonly Scalar[] | undefined;
}
/**
 * A set operation. Every input matches `columns` in number and types. UNION takes any number of inputs, and INTERSECT
 * and EXCEPT take two.
 */
export interface SetRel {
  readonly kind: 'set operation';
  readonly operator: 'union' | 'intersect' | 'except';
  readonly isAll: boolean;
  readonly inputs: readonly Rel[];
  readonly columns: readonly RelColumn[];
}
/**
 * Locks the scanned rows, identified by their key columns, and passes the input through. With SKIP LOCKED it outputs
 * only the rows that it could lock.
 */
export interface LockRel {
  readonly kind: 'lock';
  readonly input: Rel;
  readonly targets: readonly LockTarget[];
}
export interface LockTarget {
  readonly table: TableDescriptor;
  /** The inheritance or partition tree, if the locked scan reads all of its tables. */
  readonly tree?: Member | undefined;
  readonly keyColumn: RelColumn;
  readonly strength: LockStrength;
  /** Whether to wait for a conflicting lock or to fail. SKIP LOCKED is expressed by `isSkipping` instead. */
  readonly wait: LockWait;
  /** Whether rows locked by other transactions are skipped (SKIP LOCKED). */
  readonly isSkipping: boolean;
  /** True for the target of an UPDATE or DELETE, as opposed to a locking clause. */
  readonly isImplicit?: boolean;
}

/**
 * Defines materialized common table expressions (CTEs). Each runs at most once, and can be read by `input` and by later
 * entries of `queries`. Data-modifying CTEs always run to completion, even if they are not read.
 */
export interface WithRel {
  readonly kind: 'with';
  readonly input: Rel;
  readonly queries: readonly SharedQuery[];
}
export interface SharedQuery {
  readonly id: number;
  readonly name: string;
  readonly rel: Rel;
  /** Output columns, in order. A `SharedRel` maps them by position to its own column ids. */
  readonly columns: readonly RelColumn[];
}
/** A read of a materialized CTE. Each read has its own column ids. */
export interface SharedRel {
  readonly kind: 'shared';
  readonly id: number;
  readonly name: string;
  readonly columns: readonly RelColumn[];
  readonly source?: EstimateSource | undefined;
}
/** The query whose estimates apply to a read of a CTE. Set by the optimizer, and never executed or rewritten. */
export type EstimateSource = Pick<SharedQuery, 'rel' | 'columns'>;

/**
 * WITH RECURSIVE. Outputs the rows of `start`, then repeatedly runs `step` on the previous iteration's rows until it
 * produces none.
 */
export interface RecursionRel {
  readonly kind: 'recursion';
  readonly id: number;
  readonly name: string;
  /** True for UNION ALL. Otherwise duplicate rows are discarded and not fed into the next iteration. */
  readonly isAll: boolean;
  /** The non-recursive term. Both `start` and `step` match `columns` in number and types. */
  readonly start: Rel;
  readonly step: Rel;
  readonly columns: readonly RelColumn[];
}
/**
 * The working table of a recursive CTE: the rows of the previous iteration. It occurs only inside `RecursionRel.step`.
 */
export interface WorkingRel {
  readonly kind: 'working';
  /** The non-recursive term. */
  readonly source?: EstimateSource | undefined;
  readonly id: number;
  readonly name: string;
  readonly columns: readonly RelColumn[];
}

/** A data-modifying statement or CTE. It outputs its RETURNING rows. */
export interface ChangeRel {
  readonly kind: 'change';
  readonly change: Change;
}

/**
 * Returns the columns that a relation produces, in order. For a scan this includes the hidden key column, which `*`
 * never expands to.
 */
export function outputColumns(rel: Rel): readonly RelColumn[] {
  switch (rel.kind) {
    case 'scan':
      return outputsOfScan(rel).columns;
    case 'values':
    case 'set operation':
    case 'shared':
    case 'recursion':
    case 'working':
      return rel.columns;
    case 'function':
      return [
        ...rel.calls.map((call) => call.column),
        ...(rel.ordinality === undefined ? [] : [rel.ordinality]),
      ];
    case 'project':
      return rel.items.map(columnOf);
    case 'change':
      return (rel.change.returning ?? []).map((item) => item.column);
    case 'project set':
    case 'window':
      return [...outputColumns(rel.input), ...rel.calls.map((call) => call.column)];
    case 'aggregate':
      return [...rel.groupBy, ...(rel.sets?.marks ?? []), ...rel.calls].map((item) => item.column);
    case 'join': {
      const columns: RelColumn[] = [];
      gatherColumns(rel, columns);
      return columns;
    }
    case 'filter':
    case 'sort':
    case 'limit':
    case 'distinct':
    case 'lock':
    case 'with':
      return outputColumns(rel.input);
    default:
      return unreachable(rel);
  }
}

/**
 * Appends a join's columns to one shared list. Join trees can be very deep, so copying at each level would take
 * quadratic time.
 */
function gatherColumns(rel: Rel, into: RelColumn[]): void {
  if (rel.kind !== 'join') {
    const columns = outputColumns(rel);
    for (let i = 0; i < columns.length; i++) into.push(columns[i] as RelColumn);
    return;
  }
  gatherColumns(rel.left, into);
  if (rel.joinKind !== 'semi' && rel.joinKind !== 'anti') gatherColumns(rel.right, into);
}

function columnOf({ column }: ProjectItem): RelColumn {
  return column;
}

interface ScanOutputs {
  readonly of: Pick<ScanRel, 'columns' | 'revisionColumn'>;
  readonly columns: readonly RelColumn[];
  ids: ReadonlySet<ColumnId> | undefined;
}

/** The outputs of scans, by their key column. The optimizer's many copies of a scan share one entry. */
const scanOutputs = new WeakMap<RelColumn, ScanOutputs>();

function outputsOfScan({ columns, keyColumn, revisionColumn }: ScanRel): ScanOutputs {
  const known = scanOutputs.get(keyColumn);
  if (known?.of.columns === columns && known.of.revisionColumn === revisionColumn) return known;
  const all = columns.concat(revisionColumn ? [keyColumn, revisionColumn] : [keyColumn]);
  const outputs = { of: { columns, revisionColumn }, columns: all, ids: undefined };
  scanOutputs.set(keyColumn, outputs);
  return outputs;
}

/** Cache for `outputIds`, which is called on a relation once for each level above it, and for each estimate. */
const knownIds = new WeakMap<JoinRel | ProjectRel, ReadonlySet<ColumnId>>();

export function outputIds(rel: Rel): ReadonlySet<ColumnId> {
  if (rel.kind === 'filter' || rel.kind === 'sort' || rel.kind === 'lock')
    return outputIds(rel.input);
  if (rel.kind === 'scan') return (outputsOfScan(rel).ids ??= idsOf(rel));
  if (rel.kind !== 'join' && rel.kind !== 'project') return idsOf(rel);
  let ids = knownIds.get(rel);
  if (ids === undefined) knownIds.set(rel, (ids = idsOf(rel)));
  return ids;
}

function idsOf(rel: Rel): ReadonlySet<ColumnId> {
  const columns = outputColumns(rel);
  const ids = new Set<ColumnId>();
  for (let i = 0; i < columns.length; i++) ids.add((columns[i] as RelColumn).id);
  return ids;
}

/** Returns the position of the column with this id, or -1. */
export function positionOfColumn(columns: readonly { readonly id: number }[], id: number): number {
  for (let i = 0; i < columns.length; i++) if (columns[i]?.id === id) return i;
  return -1;
}
