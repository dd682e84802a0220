/**
 * Builds the scan of a table with partitions or inheritance children. Each descendant is scanned like an ordinary
 * table, with its own indexes and statistics but with the parent's column ids. A scan of a partitioned table first
 * checks that table's schema fence, which confirms that the set of partitions is unchanged. That is not needed if
 * no other partition could have a matching row (RANGE-7).
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { ScanRel } from '../../algebra/rel.ts';
import { outputColumns, outputIds } from '../../algebra/rel.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import {
  columnsIn,
  hasSideEffects,
  isLeakproof,
  mayBeObserved,
  someScalar,
  usesAny,
} from '../../algebra/walk.ts';
import { and } from '../../binder/expressions/predicates.ts';
import type { Member } from '../../catalog/partitions/inheritance-tree.ts';
import { isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';
import type { Frame } from '../frame.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import { predicateIn } from '../../compile/row-env.ts';
import { evaluating } from '../../exec/evaluation-wait.ts';
import type { Operator } from '../../exec/operator.ts';
import {
  TableAppendOperator,
  TableMergeAppendOperator,
} from '../../exec/operators/append-operators.ts';
import { FilterOperator, ProjectOperator } from '../../exec/operators/row-operators.ts';
import { noRowKey } from '../../exec/tables/partition-routes.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import type { RequestedOrder } from '../../optimize/access-path.ts';
import { idOf } from '../../optimize/access-path.ts';
import { conjunctsOf } from '../../optimize/conditions.ts';
import { split } from '../../optimize/push-filters.ts';
import type { Row } from '../../types/datum.ts';
import type { ScanNeeds } from '../scans/compile-scan.ts';
import { sourceAt } from '../scans/open-scan.ts';
import type { PlanNode } from '../plan-node.ts';
import type { Pruning } from './prune-partitions.ts';
import { pruning } from './prune-partitions.ts';
import { formatScalar, formatSortKey } from '../explain/format-scalar.ts';
import { FILTER_FRACTION } from '../../optimize/estimate.ts';
import { goalBelow } from '../row-goal.ts';
import { compileSortKeys } from './sort-keys.ts';
import { isConfirmedByPartitions } from '../../catalog/partitions/partition-groups.ts';
import { activeCollation, orderName } from '../../types/text/collation.ts';
import { uncollated } from '../../algebra/collated.ts';
import type { OpenersOf } from '../branches.ts';
import { openBranches } from '../branches.ts';
import { subqueryRunahead } from '../speculative-frames.ts';
import { isColumnKey } from '../../optimize/order/sort-orders.ts';
import { sortedScan } from './partial-index-scans.ts';

export interface InheritanceBuilder {
  /**
   * Creates an expression environment. A subquery is planned once for all tables, so a correlated one must be compiled
   * only once.
   */
  readonly makeEnv: (columns: readonly ColumnId[]) => RowEnv;
  readonly scanOne: (scan: ScanRel, conjuncts: readonly Scalar[], needs: ScanNeeds) => PlanNode;
  readonly watched: (node: PlanNode) => PlanNode;
  readonly newId: () => ColumnId;
}

/** The inputs that are shared by the scans of all tables in the tree. */
interface TreeScanContext extends InheritanceBuilder {
  readonly root: ScanRel;
  readonly conjuncts: readonly Scalar[];
  readonly needs: ScanNeeds;
  /** The output columns of every node in the tree. */
  readonly columns: readonly ColumnId[];
}

export function buildInheritanceScan(
  scan: ScanRel,
  conjuncts: readonly Scalar[],
  needs: ScanNeeds,
  builder: InheritanceBuilder,
): PlanNode {
  // Conditions with correlated subqueries are evaluated once, above all tables. If the row security guard has such a
  // condition, all conditions that are not leakproof move up too and run after it.
  const own = outputIds(scan);
  const isOfRow = (part: Scalar): boolean => part.kind === 'subquery' && usesAny(part, own);
  const guard = split(conjunctsOf(scan.guard), (each) => someScalar(each, isOfRow));
  const rest = split(conjuncts, (each) => {
    return someScalar(each, isOfRow) || (guard.yes.length > 0 && !isLeakproof(each));
  });
  const above = [guard.yes, rest.yes].filter((conditions) => conditions.length > 0).map(and);
  const wanted = new Set(needs.columns);
  for (const each of above) columnsIn(each, wanted);
  for (const { expr } of needs.order?.keys ?? []) columnsIn(expr, wanted);
  const node = nodeOf(must(scan.tree), {
    ...builder,
    root: {
      ...scan,
      guard: guard.no.length === 0 ? undefined : and(guard.no),
      restriction: scan.restriction && {
        ...scan.restriction,
        isGuardPartial: guard.yes.length > 0,
      },
    },
    conjuncts: rest.no,
    needs: {
      ...needs,
      columns: wanted,
      limit: above.length === 0 ? needs.limit : Infinity,
      goal: above.length === 0 ? needs.goal : goalBelow(needs.goal, FILTER_FRACTION),
    },
    columns: outputColumns(scan).flatMap(({ id }) => (wanted.has(id) ? id : [])),
  });
  return above.reduce((input, condition) => filterOver(input, condition, builder), node);
}

function filterOver(input: PlanNode, condition: Scalar, { makeEnv }: InheritanceBuilder): PlanNode {
  const compiled = makeEnv(input.columns).compileOffloading(condition);
  const how = { mayWait: true, withSideEffects: hasSideEffects(condition) };
  return {
    columns: input.columns,
    rows: input.rows,
    isOrdered: input.isOrdered,
    title: 'Filter',
    details: [`Filter: ${formatScalar(condition)}`],
    children: [input],
    open: (frame) =>
      new FilterOperator(
        input.open(frame),
        predicateIn(compiled, frame),
        frame.execution,
        how,
        subqueryRunahead([compiled], frame),
      ),
  };
}

function nodeOf(member: Member, reading: TreeScanContext): PlanNode {
  const { root, conjuncts, makeEnv } = reading;
  const scan = scanOf(member, reading);
  const below = (child: Member | undefined): PlanNode => nodeOf(must(child), reading);
  if (isPartitioned(member.table)) {
    const pruned = pruning(scan, [...conjunctsOf(root.guard), ...conjuncts], makeEnv([]));
    const inputs = new Map(pruned.candidates.partitions.map((i) => [i, below(member.children[i])]));
    return appended(
      scan,
      inputs,
      { ...pruned, isConfirmed: isConfirmedByPartitions(member) },
      reading,
    );
  }
  const own = ownRows(scan, reading);
  if (member.children.length === 0) return own;
  return appended(
    scan,
    new Map([own, ...member.children.map(below)].entries()),
    undefined,
    reading,
  );
}

function scanOf({ table, ordinals }: Member, { root, newId }: TreeScanContext): ScanRel {
  return {
    kind: 'scan',
    table,
    alias: root.alias === root.table.name ? table.name : root.alias,
    asOf: root.asOf,
    isInPolicy: root.isInPolicy,
    columns: table.columns.map(({ name, type }, i) => {
      return root.columns[must(ordinals[i])] ?? { id: newId(), name, type };
    }),
    keyColumn: root.keyColumn,
    guard: root.guard,
    restriction: root.restriction,
    exposure: root.exposure,
    statistics: root.statisticsBelow?.(table),
  };
}

/** A table whose best access path lacks the order is sorted by itself, so that the others can still stop early. */
function inOrder(scan: ScanRel, reading: TreeScanContext): PlanNode {
  const { scanOne, watched, conjuncts, needs } = reading;
  const node = watched(scanOne(scan, conjuncts, needs));
  const { order } = needs;
  if (node.isOrdered || order?.limit === undefined || !order.keys.every(isColumnKey)) return node;
  const all = scanOne(scan, conjuncts, {
    ...needs,
    order: undefined,
    limit: Infinity,
    goal: undefined,
  });
  return watched(sortedScan(watched(all), needs, reading));
}

function ownRows(scan: ScanRel, reading: TreeScanContext): PlanNode {
  const { columns } = reading;
  const node = inOrder(scan, reading);
  const slots = columns.map((id) => node.columns.indexOf(id));
  if (node.columns.length === slots.length && slots.every((slot, i) => slot === i)) return node;
  const picks = slots.map((slot) => (row: Row) => row[slot] ?? null);
  return {
    ...node,
    columns,
    lookUps: undefined,
    open: (frame) => new ProjectOperator(node.open(frame), picks, 'never'),
  };
}

/** Builds an Append or Merge Append over `inputs`. For a partitioned table, they are keyed by partition number. */
function appended(
  scan: ScanRel,
  inputs: ReadonlyMap<number, PlanNode>,
  pruned: (Pruning & { readonly isConfirmed: boolean }) | undefined,
  { needs: { order, goal, lock }, conjuncts, columns, makeEnv, watched }: TreeScanContext,
): PlanNode {
  const choose = pruned?.choose;
  const children = [...inputs.values()];
  const isOrdered = order !== undefined && children.every((child) => child.isOrdered);
  const keys = isOrdered && children.length > 1 ? order.keys : [];
  const turn = isOrdered ? partitionScanDirection(scan, order, [...inputs.keys()]) : undefined;
  const merged = turn === undefined ? compileSortKeys(keys, makeEnv(columns)) : [];
  const rows = children.reduce((sum, child) => sum + child.rows, 0);
  const isPure =
    lock === undefined && ![...conjunctsOf(scan.guard), ...conjuncts].some(mayBeObserved);
  const options = { goal, isPure, isMerged: merged.length > 0 };
  function* chosen(frame: Frame, openersOf: OpenersOf): Steps<readonly (() => Operator)[]> {
    const selected = choose ? yield* evaluating(() => choose(frame)) : pruned?.candidates;
    if (pruned !== undefined && !(pruned.isConfirmed && selected?.isClosed === true))
      yield* checkSchemaFence(scan, frame);
    const branches = (selected?.partitions ?? [...inputs.keys()]).map((i) => must(inputs.get(i)));
    return openersOf(turn === 'backward' ? branches.reverse() : branches);
  }
  const isOnePartition =
    !choose && pruned?.isConfirmed && pruned.candidates.isClosed && children.length === 1;
  return watched({
    columns,
    lookUps: isOnePartition === true ? children[0]?.lookUps : undefined,
    isPointRead: isOnePartition === true && children[0]?.isPointRead,
    isOrdered,
    rows: Math.max(1, choose === undefined ? rows : rows / Math.max(1, children.length)),
    title: merged.length === 0 ? 'Append' : 'Merge Append',
    details: [
      ...(merged.length === 0 ? [] : [`Sort Key: ${keys.map(formatSortKey).join(', ')}`]),
      ...(choose === undefined ? [] : ['Partitions: chosen when it runs']),
    ],
    children: turn === 'backward' ? children.toReversed() : children,
    open: (frame) => {
      const sortKeys = merged.map((key) => key(frame));
      return openBranches(frame, options, (openersOf) =>
        sortKeys.length === 0
          ? new TableAppendOperator(() => chosen(frame, openersOf), frame.execution)
          : new TableMergeAppendOperator(() => chosen(frame, openersOf), sortKeys),
      );
    },
  });
}

/**
 * Returns the direction in which to read range partitions one after another to get the requested order. The partition
 * key must be the first sort key. Otherwise returns undefined.
 */
function partitionScanDirection(
  scan: ScanRel,
  { keys: [first] }: RequestedOrder,
  partitions: readonly number[],
): 'forward' | 'backward' | undefined {
  const { key, children = [] } = scan.table.family ?? {};
  const [column, ...others] = key?.columns ?? [];
  if (column === undefined || others.length > 0 || first === undefined) return undefined;
  const value = uncollated(first.expr);
  if (
    value.kind !== 'column' ||
    orderName(activeCollation(first.expr.type)) !== orderName(column.collation)
  )
    return undefined;
  const areRanges = partitions.every((i) => children[i]?.bound?.kind === 'range');
  if (!areRanges || idOf(scan, column) !== value.id) return undefined;
  return first.isDescending ? 'backward' : 'forward';
}

/** Checks the table's schema fence, once per execution. */
function* checkSchemaFence(scan: ScanRel, { execution, memo }: Frame): Steps<void> {
  if (memo.has(scan) || execution.speculation !== undefined) return;
  const { table } = scan;
  const { reads = execution.txn } = sourceAt(scan, execution) ?? execution;
  yield* wait(
    must(reads, 'the scan has no transaction').get(noRowKey(table), codecOf(table).fence),
  );
  memo.set(scan, true);
}
