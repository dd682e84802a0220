/**
 * Bound queries as relational algebra: immutable tagged values. Each relation gives columns that are known by their
 * ids; `outputColumns` says which, in order. Names are kept for EXPLAIN and messages only.
 */
import { unreachable } from '../../src/base/assert.ts';
import type { LockWait } from '../../src/kv/kv-client.ts';
import type { LockStrength } from '../../src/kv/lock-strength.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { ResolvedAggregate, ResolvedSetFunction } from '../functions/function-types.ts';
import type { RangeSupport } from '../functions/in-range.ts';
import type { ResolvedWindowFunction } from '../functions/window-functions.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { Change } from './change.ts';
import type { ColumnId, Scalar } from './scalar.ts';
import type { TableStatistics } from '../catalog/statistics.ts';
import type { Member } from '../catalog/family-tree.ts';

export interface RelColumn {
  readonly id: ColumnId;
  readonly name: string;
  readonly type: SqlType;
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

/** A table's rows. `columns` are all of the descriptor's, by ordinal. */
export interface ScanRel {
  readonly kind: 'scan';
  readonly table: TableDescriptor;
  readonly alias: string;
  /** The clause AS OF SYSTEM TIME that says when it is read, by its index; undefined: with the statement. */
  readonly asOf: number | undefined;
  /** The scan is part of a policy. It reads the present even in a transaction that reads the past. */
  readonly isInPolicy?: boolean | undefined;
  readonly columns: readonly RelColumn[];
  /** The row's key in the clustered index, as a datum of type bytea's kin: only LOCK and changes of rows look at it. */
  readonly keyColumn: RelColumn;
  /**
   * Other rows than those for which it is true are not there, by the policies of the table: nothing else is evaluated for
   * them. Over the scan's own columns.
   */
  readonly guard?: Scalar | undefined;
  /** The newest that are known of the table; the optimizer puts them here. */
  readonly statistics?: TableStatistics | undefined;
  /** The rows of all these tables are its rows. The keys of `table` say nothing of those that only inherit from it. */
  readonly tree?: Member | undefined;
  /** With `tree`, in place of `statistics`. */
  readonly statisticsBelow?: (table: TableDescriptor) => TableStatistics | undefined;
  /** Its statement writes, and loses to whoever changes a row that it has read; the optimizer says so. */
  readonly isOfChange?: boolean;
}
/** Rows of expressions; without columns, one empty row is what SELECT without FROM reads. */
export interface ValuesRel {
  readonly kind: 'values';
  readonly columns: readonly RelColumn[];
  readonly rows: readonly (readonly Scalar[])[];
  /**
   * Set for a long list without columns and subqueries: one expression of each shape that occurs in it. Walks visit these
   * instead of the rows, and rewrites leave the rows unchanged.
   */
  readonly samples?: readonly Scalar[] | undefined;
}
/** The calls run in step, as those of `ProjectSetRel` do. */
export interface FunctionRel {
  readonly kind: 'function';
  readonly calls: readonly SetCallRel[];
  /** WITH ORDINALITY, int8 from 1. */
  readonly ordinality: RelColumn | undefined;
}
export interface SetCallRel {
  readonly column: RelColumn;
  readonly fn: ResolvedSetFunction;
  readonly args: readonly Scalar[];
}
/** Each row as often as the longest of the calls gives rows, in step with them: those that end before give NULL. */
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
/** Exactly its items. A column passed through keeps its id. */
export interface ProjectRel {
  readonly kind: 'project';
  readonly input: Rel;
  readonly items: readonly ProjectItem[];
  /** Nothing outside may see, or fail by, a row that the input does not give. */
  readonly isBarrier?: boolean;
}
export type RelJoinKind = 'inner' | 'left' | 'right' | 'full' | 'semi' | 'anti';
/** Left columns, then right ones (semi and anti: left only). The right side may use the left's columns: lateral. */
export interface JoinRel {
  readonly kind: 'join';
  readonly joinKind: RelJoinKind;
  readonly left: Rel;
  readonly right: Rel;
  readonly condition: Scalar | undefined;
  /** How many rows it gives, as the search for the order of joins has estimated them (sql/optimize/join-order.ts). */
  readonly rows?: number | undefined;
}
export interface AggregateCallRel {
  readonly column: RelColumn;
  readonly aggregate: ResolvedAggregate;
  /** Of one with WITHIN GROUP: over the group columns, not those of the input. */
  readonly direct?: readonly Scalar[];
  readonly args: readonly Scalar[];
  readonly filter: Scalar | undefined;
  readonly isDistinct: boolean;
  readonly orderBy: readonly SortKeyRel[];
}
/** Group columns, then the marks of sets and the calls'. Without `groupBy` and `sets` there is exactly one row. */
export interface AggregateRel {
  readonly kind: 'aggregate';
  readonly input: Rel;
  readonly groupBy: readonly ProjectItem[];
  /** The sets of groups over the same input; undefined for one of all in `groupBy`. */
  readonly sets?: GroupingSetsRel | undefined;
  readonly calls: readonly AggregateCallRel[];
}
export interface GroupingSetsRel {
  /** For each set: which of `groupBy` it has. The others are NULL in its rows. */
  readonly members: readonly (readonly boolean[])[];
  /** What is the same for all rows of a set, by set: its number, and the results of GROUPING. */
  readonly marks: readonly SetMark[];
}
export interface SetMark {
  readonly column: RelColumn;
  readonly values: readonly number[];
}
/** The rows of a frame, as they are seen from the row that it belongs to. */
export interface FrameRel {
  readonly mode: 'rows' | 'range' | 'groups';
  readonly start: FrameBoundRel;
  readonly end: FrameBoundRel;
  readonly exclusion: 'current row' | 'group' | 'ties' | undefined;
}
export interface FrameBoundRel {
  readonly kind:
    'unbounded preceding' | 'preceding' | 'current row' | 'following' | 'unbounded following';
  readonly offset: Scalar | undefined;
  /** Where the offset is a distance by the one sort key: mode 'range'. */
  readonly range: RangeSupport | undefined;
}
export interface WindowCallRel {
  readonly column: RelColumn;
  readonly fn: ResolvedWindowFunction | ResolvedAggregate;
  readonly args: readonly Scalar[];
  readonly filter: Scalar | undefined;
  readonly frame: FrameRel;
}
/** Its input's rows, ordered by partition and then as the window is, each with the results of the calls. */
export interface WindowRel {
  readonly kind: 'window';
  readonly input: Rel;
  /** In any order; this one is kept to. */
  readonly partitionBy: readonly SortKeyRel[];
  readonly orderBy: readonly SortKeyRel[];
  readonly calls: readonly WindowCallRel[];
}
export interface SortKeyRel {
  readonly expr: Scalar;
  readonly isDescending: boolean;
  readonly isNullsFirst: boolean;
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
  /** WITH TIES: rows behind the last one that are equal to it by these belong to it. */
  readonly ties: readonly SortKeyRel[] | undefined;
}
/** The first row of each value of `on`; undefined: of all columns. */
export interface DistinctRel {
  readonly kind: 'distinct';
  readonly input: Rel;
  readonly on: readonly Scalar[] | undefined;
}
/** All inputs give as many columns, of the same types, as `columns`. Two of them, but for UNION, which takes any number. */
export interface SetRel {
  readonly kind: 'set operation';
  readonly operator: 'union' | 'intersect' | 'except';
  readonly isAll: boolean;
  readonly inputs: readonly Rel[];
  readonly columns: readonly RelColumn[];
}
/** Locks the rows of scans below by their key columns, and gives what it is given (SKIP LOCKED: what it could lock). */
export interface LockRel {
  readonly kind: 'lock';
  readonly input: Rel;
  readonly targets: readonly LockTarget[];
}
export interface LockTarget {
  readonly table: TableDescriptor;
  /** As in `ScanRel`. */
  readonly tree?: Member | undefined;
  readonly keyColumn: RelColumn;
  readonly strength: LockStrength;
  /** For those who are not skipped. */
  readonly wait: LockWait;
  /** Rows that others have locked are left out. */
  readonly isSkipping: boolean;
}

/**
 * Queries that run at most once, for relations in `input` and in later ones of them that read them. Those that change
 * rows run in any case, and to their end.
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
  /** In order; see `SharedRel`. */
  readonly columns: readonly RelColumn[];
}
/** The rows of a shared query, its columns under ids of their own. */
export interface SharedRel {
  readonly kind: 'shared';
  readonly id: number;
  readonly name: string;
  readonly columns: readonly RelColumn[];
  /** How many are expected; the optimizer puts it here. */
  readonly rows?: number | undefined;
}

/** WITH RECURSIVE: the rows of `start`, then those of `step` over what came last, until there are none. */
export interface RecursionRel {
  readonly kind: 'recursion';
  readonly id: number;
  readonly name: string;
  /** False: rows that were there before are left out, and not gone on with. */
  readonly isAll: boolean;
  /** Both give as many columns, of the same types, as `columns`. */
  readonly start: Rel;
  readonly step: Rel;
  readonly columns: readonly RelColumn[];
}
/** Within the step of a recursion: the rows that came last. */
export interface WorkingRel {
  readonly kind: 'working';
  readonly id: number;
  readonly name: string;
  readonly columns: readonly RelColumn[];
}

/** Rows of a table changed: gives what RETURNING says. A whole statement, or a query of WITH. */
export interface ChangeRel {
  readonly kind: 'change';
  readonly change: Change;
}

/** `keys`: the hidden row key of scans is among them (it is never part of `*`). */
export function outputColumns(rel: Rel): readonly RelColumn[] {
  switch (rel.kind) {
    case 'scan':
      return [...rel.columns, rel.keyColumn];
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
      return rel.items.map((item) => item.column);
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

/** Joins of many tables are as deep as there are tables: their columns go into one list. */
function gatherColumns(rel: Rel, into: RelColumn[]): void {
  if (rel.kind !== 'join') {
    for (const column of outputColumns(rel)) into.push(column);
    return;
  }
  gatherColumns(rel.left, into);
  if (rel.joinKind !== 'semi' && rel.joinKind !== 'anti') gatherColumns(rel.right, into);
}

/** Joins are asked at each level above them, so that answers are kept. */
const idsOfJoins = new WeakMap<JoinRel, ReadonlySet<ColumnId>>();

export function outputIds(rel: Rel): ReadonlySet<ColumnId> {
  const known = rel.kind === 'join' ? idsOfJoins.get(rel) : undefined;
  if (known !== undefined) return known;
  const ids = new Set(outputColumns(rel).map((column) => column.id));
  if (rel.kind === 'join') idsOfJoins.set(rel, ids);
  return ids;
}
