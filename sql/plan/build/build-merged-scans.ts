/** Builds a merge of one ordered index scan for each value of a list (optimize/order/merged-scans.ts). */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { SortKeyRel } from '../../algebra/rel.ts';
import { NO_ROW } from '../../compile/frame.ts';
import { evaluating } from '../../exec/evaluation-wait.ts';
import type { Operator } from '../../exec/operator.ts';
import { DeferredOperator } from '../../exec/operators/deferred-operator.ts';
import { ProjectOperator } from '../../exec/operators/row-operators.ts';
import { SortOperator } from '../../exec/operators/sort-operator.ts';
import { valueKeyFor } from '../../exec/row-keys.ts';
import type { MergedScans } from '../../optimize/order/merged-scans.ts';
import {
  LIST_VALUE_ID,
  MERGED_INPUTS_MAX,
  rowsPerScan,
} from '../../optimize/order/merged-scans.ts';
import type { ArrayValue, Datum, Row } from '../../types/datum.ts';
import { formatScalar } from '../explain/format-scalar.ts';
import type { Frame } from '../frame.ts';
import type { Needs, PlanBuilder } from '../plan-builder.ts';
import type { PlanNode } from '../plan-node.ts';
import { formatKeys } from './presorted-input.ts';
import { compileSortKeys } from './sort-keys.ts';
import { mergeBranches } from '../branches.ts';

/** Returns undefined if the caller has to sort after all. */
export function buildMergedScans(
  builder: PlanBuilder,
  { list, count, whole, each, rows }: MergedScans,
  keys: readonly SortKeyRel[],
  { columns, goal, cutoff }: Needs,
): PlanNode | undefined {
  if (goal === undefined) return undefined;
  // The length of an array is known only at run time. If it is too long, all rows are read and sorted.
  const unordered = list.isArray
    ? builder.fallback(() => builder.buildFor(whole, { columns, limit: Infinity, cutoff }))
    : undefined;
  if (list.isArray && unordered === undefined) return undefined;
  const limit = rowsPerScan(goal.rows, count);
  const first = {
    rows: limit,
    // In a subquery, the goal may read outer columns, which the frames of the scans do not have.
    at: builder.mayRepeat
      ? () => Math.ceil(limit)
      : (frame: Frame) => rowsPerScan(goal.at(frame), count),
    isExact: false,
  };
  const { node, outer } = builder.subplanWith(each, (inner) =>
    inner.buildFor(each, { columns, order: { keys, limit }, limit: Infinity, goal: first, cutoff }),
  );
  if (!node.isOrdered) return undefined;
  const env = builder.env([]);
  const given = outer.columns.map((column) =>
    column.id === LIST_VALUE_ID ? undefined : env.compile(column),
  );
  const items = list.values.map((value) => env.compile(value));
  const keyOf = valueKeyFor(list.equality.right.type);
  const compiledKeys = compileSortKeys(keys, builder.env(node.columns));
  const picks = node.columns
    .map((id) => unordered?.columns.indexOf(id) ?? -1)
    .map((slot) => (row: Row) => row[slot] ?? null);
  const scanFor = (value: Datum, frame: Frame): Operator =>
    node.open({ ...frame, outer: given.map((other) => (other ? other(NO_ROW, frame) : value)) });
  const open = (frame: Frame): Operator => {
    const { execution } = frame;
    const found = items.map((item) => item(NO_ROW, frame));
    const values = list.isArray ? ((found[0] as ArrayValue | null)?.elements ?? []) : found;
    const sortKeys = compiledKeys.map((key) => key(frame));
    if (values.length > MERGED_INPUTS_MAX.value) {
      const all = new ProjectOperator(must(unordered).open(frame), picks, 'never');
      return new SortOperator(all, sortKeys, execution, goal.isExact ? goal.at(frame) : Infinity);
    }
    const distinct = new Map(
      values.filter((value) => value !== null).map((value) => [keyOf(value), value]),
    );
    const scans = [...distinct.values()].map((value) => ({
      open: (own: Frame) => scanFor(value, own),
    }));
    return mergeBranches(scans, sortKeys, frame, first);
  };
  return {
    columns: node.columns,
    rows,
    isOrdered: true,
    title: 'Merge Append',
    details: [...formatKeys('Sort Key', keys), `For Each Value: ${formatScalar(list.conjunct)}`],
    children: [node],
    open: (frame) =>
      new DeferredOperator((): Steps<Operator> => evaluating(() => open(frame)), frame.execution),
  };
}
