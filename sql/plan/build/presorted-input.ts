/** Builds the ordered input of an incremental sort or of a streaming GROUP BY or DISTINCT. */
import type { Rel, SortKeyRel } from '../../algebra/rel.ts';
import type { InputRequest } from '../../optimize/order/choose-sort.ts';
import { formatSortKey } from '../explain/format-scalar.ts';
import type { Needs, PlanBuilder } from '../plan-builder.ts';
import type { PlanNode } from '../plan-node.ts';
import type { SortKey } from '../../exec/key-order.ts';
import type { Operator } from '../../exec/operator.ts';
import { SegmentedOperator } from '../../exec/operators/presorted-operators.ts';
import { SortOperator } from '../../exec/operators/sort-operator.ts';
import type { GroupingChoice } from '../../optimize/order/choose-grouping.ts';
import type { Frame } from '../frame.ts';
import { goalOfInput } from '../row-goal.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * Counts how often a relation was built for an order and turned out unordered. It is then built again, including all
 * nested sorts, so without a limit the planning work would double with each level of nesting.
 */
const failedOrders = new WeakMap<Rel, number>();
const ORDER_ATTEMPTS_MAX = threshold('presorted-input.ORDER_ATTEMPTS_MAX', 4, 1);

/** Returns undefined if the plan lacks the order that the search has expected of it. */
export function buildPresorted(
  builder: PlanBuilder,
  rel: Rel,
  { presorted: keys, inputGoal }: InputRequest,
  needs: Omit<Needs, 'order'>,
): PlanNode | undefined {
  if (keys.length === 0) return builder.buildFor(rel, needs);
  const failures = failedOrders.get(rel) ?? 0;
  if (failures >= ORDER_ATTEMPTS_MAX.value) return undefined;
  const known = builder.found.scans.length;
  const order = { keys, limit: inputGoal < Infinity ? inputGoal : undefined };
  const input = builder.buildFor(rel, { ...needs, order });
  if (input.isOrdered) return input;
  builder.found.scans.length = known;
  failedOrders.set(rel, failures + 1);
  return undefined;
}

interface GroupedInput extends Pick<GroupingChoice, 'method' | 'presorted'> {
  readonly input: PlanNode;
}

/** Builds the input for a chosen way of grouping, and falls back to hashing. */
export function buildGroupedInput(
  builder: PlanBuilder,
  rel: Rel,
  choice: GroupingChoice | undefined,
  { columns, goal }: Pick<Needs, 'columns' | 'goal'>,
): GroupedInput {
  if (choice !== undefined) {
    const needs = { columns, limit: Infinity, goal: goalOfInput(goal, choice.inputGoal) };
    const input = buildPresorted(builder, rel, choice, needs);
    if (input !== undefined) return { input, method: choice.method, presorted: choice.presorted };
  }
  return { input: builder.build(rel, columns), method: 'hashed', presorted: [] };
}

type KeysIn = readonly ((frame: Frame) => SortKey)[];

/** Runs a hash operator on each segment of its input. Hashing loses the order, so each result is sorted by `output`. */
export function hashedInSegments(
  input: Operator,
  keys: { readonly presorted: KeysIn; readonly output: KeysIn },
  hash: (segment: Operator) => Operator,
  frame: Frame,
): Operator {
  const { execution } = frame;
  const output = keys.output.map((key) => key(frame));
  return new SegmentedOperator(
    input,
    keys.presorted.map((key) => key(frame)),
    (rows) => (output.length === 0 ? hash(rows) : new SortOperator(hash(rows), output, execution)),
    execution,
  );
}

export function formatKeys(name: string, keys: readonly SortKeyRel[]): readonly string[] {
  return keys.length === 0 ? [] : [`${name}: ${keys.map(formatSortKey).join(', ')}`];
}
