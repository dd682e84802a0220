/**
 * Uses partial indexes whose predicates follow from the values of parameters, as in `state = $1`. A cached plan must be
 * right for all values, so it has a scan for each such index and one without them. Each execution proves the predicates
 * with its own values, and opens the first scan that is valid.
 */
import { must } from '../../../base/assert.ts';
import { attempt } from '../../../base/kv/read-filter.ts';
import type { ValueOf } from '../../algebra/implication.ts';
import { SUITABLE, implies } from '../../algebra/implication.ts';
import type { ScanRel } from '../../algebra/rel.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import {
  columnsIn,
  hasSubquery,
  isImmutable,
  mayWait,
  someScalar,
  usesAny,
} from '../../algebra/walk.ts';
import { mayOffload } from '../../compile/costly-calls.ts';
import type { Compiled } from '../../compile/frame.ts';
import { NO_ROW } from '../../compile/frame.ts';
import { oncePerExecution } from '../../compile/invariants.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import { ProjectOperator } from '../../exec/operators/row-operators.ts';
import { SortOperator } from '../../exec/operators/sort-operator.ts';
import { chooseAccess } from '../../optimize/access-path.ts';
import { conjunctsOf } from '../../optimize/conditions.ts';
import { predicateOf } from '../../optimize/index-terms.ts';
import { chooseInverted, indexesIn } from '../../optimize/inverted-path.ts';
import { isColumnKey } from '../../optimize/order/sort-orders.ts';
import type { Row } from '../../types/datum.ts';
import { sortCost } from '../explain/explain-costs.ts';
import { formatSortKey } from '../explain/format-scalar.ts';
import type { PlanNode } from '../plan-node.ts';
import type { ScanNeeds } from '../scans/compile-scan.ts';
import type { ScanNode } from './build-scan.ts';
import { compileSortKeys } from './sort-keys.ts';
import { chooseNearest } from '../../optimize/nearest-path.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Limit on the partial indexes among which one scan chooses when it runs. */
const PARTIAL_CHOICES_MAX = threshold('partial-index-scans.PARTIAL_CHOICES_MAX', 4, 1);

interface ChoiceBuilder {
  readonly build: (scan: ScanRel, needs: ScanNeeds) => ScanNode;
  readonly makeEnv: (columns: readonly ColumnId[]) => RowEnv;
  readonly watched: (node: PlanNode) => PlanNode;
}

interface Choice {
  /** The scan, with the assumption that the index is usable. */
  readonly scan: ScanRel;
  readonly isValid: Compiled;
}

/** Returns undefined unless some values of the parameters would make a partial index the best access path. */
export function buildPartialIndexScans(
  scan: ScanRel,
  conjuncts: readonly Scalar[],
  needs: ScanNeeds,
  builder: ChoiceBuilder,
): ScanNode | undefined {
  if (needs.lock !== undefined || scan.table.indexes.every(({ where }) => where === undefined)) {
    return undefined;
  }
  const choices = choicesOf(scan, conjuncts, needs, builder.makeEnv([]));
  if (choices.length === 0) return undefined;
  const wanted = new Set(needs.columns);
  for (const { expr } of needs.order?.keys ?? []) columnsIn(expr, wanted);
  const rels = [...choices.map((choice) => choice.scan), scan];
  const scans = rels.map((each) => builder.build(each, { ...needs, columns: wanted }));
  const first = must(scans[0]);
  // A scan that can stop early must not lose its order because another one has to sort.
  const maySort = needs.order?.limit !== undefined && needs.order.keys.every(isColumnKey);
  const isOrdered = maySort ? scans.some((each) => each.isOrdered) : first.isOrdered;
  const columns = first.columns.filter((id) => wanted.has(id));
  const children = scans.map((each, i) => {
    if (!isOrdered || each.isOrdered) return builder.watched(each);
    const all = { ...needs, columns: wanted, order: undefined, limit: Infinity, goal: undefined };
    const node = builder.watched(builder.build(must(rels[i]), all));
    return builder.watched(sortedScan(node, needs, builder));
  });
  const picks = children.map((child) =>
    columns.map((id) => child.columns.indexOf(id)).map((slot) => (row: Row) => row[slot] ?? null),
  );
  return {
    columns,
    isOrdered,
    children,
    path: first.path,
    rows: first.rows,
    readsMany: first.readsMany,
    stopsEarly: first.stopsEarly,
    isApproximate: scans.some(({ isApproximate }) => isApproximate),
    byKey: undefined,
    isSingleRequest: false,
    title: 'Choose Scan',
    details: ['Partial Indexes: chosen by the parameters when it runs'],
    open: (frame) => {
      const at = choices.findIndex(({ isValid }) => isValid(NO_ROW, frame) === true);
      return new ProjectOperator(must(children.at(at)).open(frame), must(picks.at(at)), 'never');
    },
  };
}

/** Returns the choices, with the cheapest first. */
function choicesOf(
  scan: ScanRel,
  conjuncts: readonly Scalar[],
  { order, columns }: ScanNeeds,
  env: RowEnv,
): Choice[] {
  const all = [...conjunctsOf(scan.guard), ...conjuncts];
  // A subquery would be planned once for each choice, at each level of nesting.
  if (!all.some(hasParameter) || all.some(hasSubquery)) return [];
  if (order?.keys.some(({ expr }) => mayWait(expr))) return [];
  const open = new Map<number, Compiled>();
  for (const index of scan.table.indexes) {
    const predicate = predicateOf(scan, index);
    if (predicate === undefined || implies(all, predicate)) continue;
    const tested = columnsIn(predicate);
    const relevant = all.filter((condition) => usesAny(condition, tested));
    if (implies(relevant, predicate, (part) => (isFixed(part) ? SUITABLE : undefined))) {
      open.set(index.id, compileProof(relevant, predicate, env));
    }
  }
  const choices: Choice[] = [];
  while (open.size > 0 && choices.length < PARTIAL_CHOICES_MAX.value) {
    const assumed = { ...scan, provenIndexes: new Set(open.keys()) };
    const path = chooseAccess(assumed, conjuncts, order, columns);
    const inverted = path.isPoint ? undefined : chooseInverted(assumed, all);
    const used = inverted === undefined ? [] : indexesIn(inverted.term);
    const [key] = order?.keys ?? [];
    const nearest = key?.isApproximate && chooseNearest(assumed, conjuncts, key);
    if (nearest) used.unshift(nearest.index);
    const { id } = used.find((index) => open.has(index.id)) ?? path.index;
    const isValid = open.get(id);
    if (isValid === undefined) break;
    choices.push({ scan: { ...scan, provenIndexes: new Set([id]) }, isValid });
    open.delete(id);
  }
  return choices;
}

function hasParameter(scalar: Scalar): boolean {
  return someScalar(scalar, ({ kind }) => kind === 'parameter');
}

/** Checks whether an expression has one value in an execution, which is cheap to compute ahead. */
function isFixed(scalar: Scalar): boolean {
  if (columnsIn(scalar).size > 0 || !hasParameter(scalar)) return false;
  return isImmutable(scalar) && !mayWait(scalar) && !mayOffload([scalar]);
}

function compileProof(conditions: readonly Scalar[], predicate: Scalar, env: RowEnv): Compiled {
  const fixed = new Map<Scalar, Compiled | undefined>();
  return oncePerExecution((_row, frame) => {
    const valueOf: ValueOf = (part) => {
      if (!fixed.has(part)) fixed.set(part, isFixed(part) ? env.compile(part) : undefined);
      // The scan itself reports an error in a value, if it needs that value.
      return attempt(() => fixed.get(part)?.(NO_ROW, frame));
    };
    return implies(conditions, predicate, valueOf);
  });
}

/** Sorts the rows of a scan that lacks the order of the scans beside it. */
export function sortedScan(
  input: PlanNode,
  needs: ScanNeeds,
  { makeEnv }: Pick<ChoiceBuilder, 'makeEnv'>,
): PlanNode {
  const { keys } = must(needs.order);
  const compiled = compileSortKeys(keys, makeEnv(input.columns));
  const { goal, limit } = needs;
  return {
    columns: input.columns,
    rows: input.rows,
    isOrdered: true,
    children: [input],
    title: 'Sort',
    cost: sortCost(undefined),
    details: [`Sort Key: ${keys.map(formatSortKey).join(', ')}`],
    open: (frame) => {
      const most = goal?.isExact === true ? goal.at(frame) : limit;
      const sortKeys = compiled.map((key) => key(frame));
      return new SortOperator(input.open(frame), sortKeys, frame.execution, most);
    },
  };
}
