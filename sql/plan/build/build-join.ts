/** Builds the node of a join, by the method that the plan search has chosen (join-methods.ts). */
import type { Steps } from '../../../base/steps.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import type { JoinRel } from '../../algebra/rel.ts';
import { outputIds } from '../../algebra/rel.ts';
import { mayBeObserved, mayWait } from '../../algebra/walk.ts';
import { and } from '../../binder/expressions/predicates.ts';
import { AlternativesIndex } from '../../exec/operators/alternatives-index.ts';
import type { JoinShape } from '../../exec/operators/join-operators.ts';
import { HashJoinOperator } from '../../exec/operators/hash-join.ts';
import { LookupJoinOperator, LoopJoinOperator } from '../../exec/operators/loop-joins.ts';
import { NEEDS_RIGHT } from '../../exec/operators/join-operators.ts';
import { MergeJoinOperator } from '../../exec/operators/merge-join.ts';
import type { Operator } from '../../exec/operator.ts';
import { MemoryBudget } from '../../exec/memory-budget.ts';
import { drain } from '../../exec/operator.ts';
import { DeferredOperator } from '../../exec/operators/deferred-operator.ts';
import {
  ProjectOperator,
  RowsOperator,
  SlowStartOperator,
} from '../../exec/operators/row-operators.ts';
import { comparatorFor } from '../../types/compare.ts';
import { assert, must } from '../../../base/assert.ts';
import type { Row } from '../../types/datum.ts';
import { conjunctsOf } from '../../optimize/conditions.ts';
import { withColumnsOf } from '../../optimize/cost.ts';
import { scanOf, withConditions } from '../../optimize/join-look-ups.ts';
import type {
  LookupJoin,
  MergeJoin,
  SingleRowJoin,
  StoredJoin,
} from '../../optimize/join-methods.ts';
import { KEYED_COST, columnsOfSides } from '../../optimize/join-methods.ts';
import { isLateral, lookUpConditions, swapped } from '../../optimize/join-sides.ts';
import { withAdaptiveLookUps } from './adaptive-cache.ts';
import { planFewKeys } from './few-keys.ts';
import { buildInput } from './build-keyed.ts';
import { subplanFrames } from './build-subquery.ts';
import type { EquiKey } from './equi-keys.ts';
import { compileKey, equiKey } from './equi-keys.ts';
import type { Compiled } from '../../compile/frame.ts';
import type { Frame } from '../frame.ts';
import { canReuseRows } from './lateral-cache.ts';
import { lookUpIn } from './look-up.ts';
import type { PlanNode } from '../plan-node.ts';
import { requestOf } from '../plan-node.ts';
import type { Needs, PlanBuilder } from '../plan-builder.ts';
import { asKeyedLookupJoin } from './repeated-joins.ts';
import type { RowGoal } from '../row-goal.ts';
import { FIRST_ROW } from '../row-goal.ts';
import { predicateIn } from '../../compile/row-env.ts';
import { formatScalar } from '../explain/format-scalar.ts';
import { hashJoinCost, lookupJoinCost, loopJoinCost } from '../explain/explain-costs.ts';
import { mayOffload } from '../../compile/costly-calls.ts';
import { planSides } from '../filters/narrowed-join.ts';
import { noteHashJoin } from './note-scan-uses.ts';
import { hasCorrelatedSubquery } from '../speculative-frames.ts';
import { type Pairs, pairRunahead } from './pair-runahead.ts';
import { joinLookUps } from '../lookups/match-look-ups.ts';

export function buildJoin(builder: PlanBuilder, rel: JoinRel, needs: Needs): PlanNode {
  const { search } = builder;
  const request = requestOf(needs);
  const keys = needs.order?.keys ?? [];
  const choice = search.ordered(rel, keys, request);
  if (choice === undefined) {
    // The parent has to sort, and therefore reads all rows.
    return buildJoin(builder, rel, { columns: needs.columns, limit: Infinity });
  }
  const { join, rows } = choice;
  const wanted = columnsOfSides(join, needs.columns);
  const facts = { needs: needs.columns, wanted, order: needs.order, goal: needs.goal };
  if (choice.method === 'lookup') return lookupJoin(builder, choice, facts);
  if (choice.method === 'single row') return singleRowJoin(builder, choice, facts);
  const written = choice.method === 'stored' && choice.isSwapped ? swapped(join) : join;
  const repeated = asKeyedLookupJoin(builder, written);
  if (repeated !== undefined) {
    const matches = withConditions(repeated.right, lookUpConditions(repeated).inside);
    const lookUp = { rel: matches, each: KEYED_COST, once: 0, isIndexed: false };
    return lookupJoin(
      builder,
      { join: repeated, rows, lookUp, leftKeys: [], leftGoal: Infinity, sortsLeft: false },
      facts,
    );
  }
  return choice.method === 'merge'
    ? mergeJoin(builder, choice, facts)
    : hashOrLoopJoin(builder, choice, facts);
}

/** Returns the goal for a left side of which the search expects `rows` rows to be read. */
function goalOfLeft(goal: RowGoal | undefined, rows: number): RowGoal | undefined {
  if (goal === undefined || rows === Infinity) return undefined;
  // The estimate may be far too high, and a further batch costs less than many unused rows.
  const factor = Math.max(1, Math.min(2, rows / goal.rows));
  return { rows, at: (frame) => Math.ceil(goal.at(frame) * factor), isExact: false };
}

/** The equivalent join kind after the sides are swapped. */
const SWAPPED_KIND: Readonly<Record<JoinRel['joinKind'], JoinShape['kind']>> = {
  inner: 'inner',
  left: 'right',
  right: 'left',
  full: 'full',
  semi: 'right semi',
  anti: 'right anti',
};

interface Wanted extends Pick<Needs, 'order' | 'goal'> {
  /** Columns that the nodes above the join need. */
  readonly needs: ReadonlySet<ColumnId>;
  /** The columns in `needs`, plus those that the join itself uses. */
  readonly wanted: ReadonlySet<ColumnId>;
}

/** The slots of each side that are copied into a joined row, and the resulting columns. */
interface JoinSlots {
  readonly left: readonly number[];
  readonly right: readonly number[];
  readonly columns: readonly ColumnId[];
}

function slotsOf(left: PlanNode, right: PlanNode, wanted: ReadonlySet<ColumnId>): JoinSlots {
  const of = ({ columns }: PlanNode): number[] =>
    columns.flatMap((id, slot) => (wanted.has(id) ? [slot] : []));
  const columns = [...left.columns, ...right.columns].filter((id) => wanted.has(id));
  return { left: of(left), right: of(right), columns };
}

// ---------- lookup joins ----------

type LookupChoice = Omit<LookupJoin, 'method' | 'startup' | 'total'>;

function leftOfLookups(
  builder: PlanBuilder,
  { join, leftKeys, leftGoal, sortsLeft }: LookupChoice,
  { wanted, order, goal }: Wanted,
): PlanNode {
  const below = goalOfLeft(goal, leftGoal);
  if (order === undefined)
    return buildInput(builder, { whole: join, input: join.left }, wanted, below);
  if (!sortsLeft) {
    const limit = leftGoal === Infinity ? undefined : leftGoal;
    return builder.build(join.left, wanted, { keys: leftKeys, limit }, Infinity, below);
  }
  // A left join returns every left row, so the sort need not keep more rows than the join's parent reads.
  const isExact = join.joinKind === 'left' && goal?.isExact === true;
  const first = { rows: leftGoal, at: (isExact ? goal : below)?.at ?? (() => leftGoal), isExact };
  const left = builder.build(join.left, wanted, undefined, Infinity, first);
  return {
    ...left,
    isOrdered: true,
    open: (frame) => new SlowStartOperator(left.open(frame), first.at(frame)),
  };
}

function lookupJoin(builder: PlanBuilder, choice: LookupChoice, facts: Wanted): PlanNode {
  const { join, lookUp, rows } = choice;
  const { joinKind, right } = join;
  const left = leftOfLookups(builder, choice, facts);
  const { before: ofLeft, inside, after: outside, goal: matches } = lookUpConditions(join);
  const isKept = joinKind === 'semi' || joinKind === 'anti';
  const isFirstOnly = matches === 1;
  const subplan = builder.subplanWith(lookUp.rel, (inner) => {
    const node = inner.build(
      lookUp.rel,
      facts.wanted,
      undefined,
      Infinity,
      isFirstOnly ? FIRST_ROW : undefined,
    );
    // The scan of a single table adapts wherever it is repeated.
    if (!lookUp.isIndexed || scanOf(right) !== undefined) return node;
    return withAdaptiveLookUps(
      inner,
      node,
      { rel: right, ties: inside, each: lookUp.each },
      facts.wanted,
    );
  });
  const env = builder.env(left.columns);
  const frames = subplanFrames(subplan, env);
  const isAsked = ofLeft.length === 0 ? undefined : env.compile(and(ofLeft));
  const slots = slotsOf(left, subplan.node, withColumnsOf(facts.needs, outside));
  const condition =
    outside.length === 0 ? undefined : builder.env(slots.columns).compileOffloading(and(outside));
  const { goal } = facts;
  const shape = {
    kind: joinKind,
    slots,
    condition,
    mayWait: true,
    isRowByRow:
      builder.isRowByRow ||
      (subplan.isVolatile && goal !== undefined && goal.isReadInFull !== true),
    goal,
    isCorrelated: outside.some(hasCorrelatedSubquery),
  };
  const isCached = isLateral(join) && canReuseRows(lookUp.rel);
  const side = { node: subplan.node, frames, isAsked, isFirstOnly, cost: lookUp.each, isCached };
  const name = isLateral(join) ? 'Lateral' : 'Lookup';
  return {
    columns: isKept ? left.columns : slots.columns,
    rows,
    isOrdered: left.isOrdered,
    title: `${name} Join (${joinKind})`,
    cost: lookupJoinCost,
    details: ofLeft.length === 0 ? [] : [`Join Filter: ${formatScalar(and(ofLeft))}`],
    children: [left, subplan.node],
    lookUps: shape.isCorrelated ? undefined : joinLookUps(left, side, shape),
    open: (frame) =>
      new LookupJoinOperator(
        left.open(frame),
        lookUpIn(side, frame),
        shapeIn(shape, frame, (row, copy) => subplan.node.open(frames(row, copy))),
        frame.execution,
      ),
  };
}

function singleRowJoin(
  builder: PlanBuilder,
  { join, matches, rows }: SingleRowJoin,
  { needs, wanted, order, goal }: Wanted,
): PlanNode {
  const left = buildInput(builder, { whole: join, input: join.left }, wanted);
  // The parent's goal may read outer columns, which the subplan's frame does not have.
  const below = goal && { rows: goal.rows, at: () => Math.ceil(goal.rows), isExact: false };
  const subplan = builder.subplanWith(
    matches,
    (inner) => inner.build(matches, wanted, order, Infinity, below),
    !builder.mayRepeat,
  );
  const { node: right } = subplan;
  const frames = subplanFrames(subplan, builder.env(left.columns));
  const slots = slotsOf(left, right, needs);
  const picks = slots.right.map((slot) => (match: Row) => match[slot] ?? null);
  return {
    columns: slots.columns,
    rows,
    isOrdered: order !== undefined && right.isOrdered,
    title: 'Lookup Join (inner)',
    cost: lookupJoinCost,
    details: [],
    children: [left, right],
    lookUps: joinLookUps(
      left,
      { node: right, frames, isAsked: undefined, isFirstOnly: false, cost: 0, isCached: false },
      { kind: 'inner', slots, condition: undefined },
    ),
    open: (frame) => {
      const budget = MemoryBudget.forUnspillable('lookup join', frame.execution);
      const joined = (row: Row): Operator => {
        budget.addRow(row);
        const fixed = slots.left.map((slot) => () => row[slot] ?? null);
        const inner = { ...frames(row, frame), costBudget: frame.costBudget };
        return new ProjectOperator(right.open(inner), [...fixed, ...picks], 'never');
      };
      return new DeferredOperator(() => afterOnlyRow(left.open(frame), joined), frame.execution, {
        close: () => budget.reset(),
      });
    },
  };
}

function* afterOnlyRow(input: Operator, open: (row: Row) => Operator): Steps<Operator> {
  const [row, ...others] = yield* drain(input);
  assert(others.length === 0, 'a relation with at most one row returned several');
  return row === undefined ? new RowsOperator([]) : open(row);
}

// ---------- merge joins ----------

function mergeJoin(builder: PlanBuilder, choice: MergeJoin, facts: Wanted): PlanNode {
  const { join, order, rows } = choice;
  const left = builder.build(join.left, facts.wanted, order.left);
  const right = builder.build(join.right, facts.wanted, order.right);
  // The search costs a partitioned table as a whole, but each partition chooses its own index.
  if (!left.isOrdered || !right.isOrdered)
    return hashOrLoopJoin(builder, { join, rows, isSwapped: false, leftGoal: Infinity }, facts);
  const keys = order.pairs.map((pair, i) => ({
    leftSlot: left.columns.indexOf(pair.left.id),
    rightSlot: right.columns.indexOf(pair.right.id),
    compare: comparatorFor(must(order.right.keys[i]).expr.type),
    isDescending: must(order.right.keys[i]).isDescending,
  }));
  const { shape, details, columns } = shapeOf(
    builder,
    join.joinKind,
    { left, right, needs: facts.needs },
    order.rest,
  );
  return {
    columns,
    rows,
    isOrdered: false,
    children: [left, right],
    title: `Merge Join (${join.joinKind})`,
    details: [`Merge Cond: ${order.pairs.map(formatJoinKey).join(' AND ')}`, ...details],
    open: (frame) =>
      new MergeJoinOperator(
        { left: left.open(frame), right: right.open(frame) },
        keys,
        shapeIn(shape, frame),
        frame.execution,
      ),
  };
}

// ---------- hash joins and nested loops ----------

interface Sides {
  readonly left: PlanNode;
  readonly right: PlanNode;
  /** Columns that the nodes above the join need. */
  readonly needs: ReadonlySet<ColumnId>;
}

/** Builds a hash join or nested loop, both of which materialize the right side. */
function hashOrLoopJoin(
  builder: PlanBuilder,
  { join: rel, rows, isSwapped, leftGoal }: Omit<StoredJoin, 'method' | 'startup' | 'total'>,
  { needs, wanted, goal }: Wanted,
): PlanNode {
  const joinKind = isSwapped ? SWAPPED_KIND[rel.joinKind] : rel.joinKind;
  const left = buildInput(
    builder,
    { whole: rel, input: rel.left },
    wanted,
    goalOfLeft(goal, leftGoal),
  );
  const right = buildInput(builder, { whole: rel, input: rel.right }, wanted);
  const ids = { left: outputIds(rel.left), right: outputIds(rel.right) };
  const keys: EquiKey[] = [];
  const rest: Scalar[] = [];
  for (const conjunct of conjunctsOf(rel.condition)) {
    const key = equiKey(conjunct, ids);
    if (key === undefined) rest.push(conjunct);
    else keys.push(key);
  }
  const {
    shape: whole,
    details,
    columns,
  } = shapeOf(builder, joinKind, { left, right, needs }, rest);
  const shape = { ...whole, goal };
  const facts = {
    columns,
    rows,
    isOrdered: false,
    children: [left, right],
  };
  const openSides = planSides(builder, rel, joinKind, { left, right });
  const alternatives = keys.length === 0 ? alternativesIn(rest, ids) : undefined;
  if (alternatives !== undefined) {
    const each = alternatives.map(({ left: ofLeft, right: ofRight, type }) => ({
      left: compileKey([builder.env(left.columns).compile(ofLeft)], [type]),
      right: compileKey([builder.env(right.columns).compile(ofRight)], [type]),
    }));
    const hashed = alternatives.map(formatJoinKey);
    return {
      ...facts,
      title: `Hash Join (${joinKind})`,
      cost: hashJoinCost,
      details: [`Hash Cond: ${hashed.join(' OR ')}`, ...details],
      open: (frame) => {
        const found = each.map((key) => ({ left: key.left(frame), right: key.right(frame) }));
        const inputs = openSides(frame);
        const index = new AlternativesIndex(found);
        return new LoopJoinOperator(inputs, shapeIn(shape, frame), frame.execution, index);
      },
    };
  }
  const stored = {
    rel,
    kind: joinKind,
    sides: { left, right },
    wanted,
    openSides,
    mayStopEarly: goal !== undefined,
  };
  if (keys.length === 0) {
    const fewRows = rest.some(mayBeObserved)
      ? undefined
      : planFewKeys(builder, { ...stored, equalities: [] });
    return {
      ...facts,
      children: [left, right, ...(fewRows?.nodes ?? [])],
      title: `Nested Loop (${joinKind})`,
      cost: loopJoinCost,
      details: [...details, ...(fewRows?.details ?? [])],
      open: (frame) => {
        let count = 0;
        const keyPerRow = { left: () => count++, right: () => count++ };
        const inputs = fewRows?.open(frame, keyPerRow, undefined) ?? openSides(frame);
        return new LoopJoinOperator(inputs, shapeIn(shape, frame), frame.execution);
      },
    };
  }
  const leftEnv = builder.env(left.columns);
  const rightEnv = builder.env(right.columns);
  const types = keys.map((key) => key.type);
  const leftValues = keys.map((key) => leftEnv.compile(key.left));
  const rightValues = keys.map((key) => rightEnv.compile(key.right));
  const [leftKeyIn, rightKeyIn] = [compileKey(leftValues, types), compileKey(rightValues, types)];
  const shown = keys.map(formatJoinKey);
  const slots = keys.map((key) =>
    key.left.kind === 'column' ? left.columns.indexOf(key.left.id) : -1,
  );
  const canSift = NEEDS_RIGHT.has(joinKind) && !slots.includes(-1);
  const counted = noteHashJoin(builder.found.advisors, rel, joinKind);
  const equalities = conjunctsOf(rel.condition).filter((each) => !rest.includes(each));
  const fewKeys = planFewKeys(builder, { ...stored, equalities });
  return {
    ...facts,
    children: [left, right, ...(fewKeys?.nodes ?? [])],
    title: `Hash Join (${joinKind})`,
    cost: hashJoinCost,
    details: [`Hash Cond: ${shown.join(' AND ')}`, ...details, ...(fewKeys?.details ?? [])],
    open: (frame) => {
      const sieve = canSift ? { slots, passes: (row: Row) => operator.mayMatch(row) } : undefined;
      const keysOf = { left: leftKeyIn(frame), right: rightKeyIn(frame) };
      const sides = fewKeys?.open(frame, keysOf, sieve) ?? openSides(frame, sieve);
      const operator: HashJoinOperator = new HashJoinOperator(
        {
          left: counted.left(sides.left, frame),
          right: counted.right(sides.right, frame),
        },
        keysOf,
        shapeIn(shape, frame),
        frame.execution,
      );
      return counted.output(operator, frame);
    },
  };
}

/**
 * Computes the join's output columns and residual condition. `rest` holds the conditions that are evaluated for each
 * candidate pair.
 */
function shapeOf(
  builder: PlanBuilder,
  joinKind: JoinShape['kind'],
  { left, right, needs }: Sides,
  rest: readonly Scalar[],
): Pick<PlanNode, 'columns' | 'details'> & { readonly shape: Shape } {
  const isTest = !['inner', 'left', 'right', 'full'].includes(joinKind);
  const slots = slotsOf(left, right, withColumnsOf(isTest ? [] : needs, rest));
  const offloads = mayOffload(rest);
  const env = builder.env(slots.columns);
  const condition = rest.length === 0 ? undefined : env.compileOffloading(and(rest), offloads);
  const waits = rest.some(mayWait);
  const onlyOffloads = offloads && !waits;
  const shape = {
    kind: joinKind,
    slots,
    condition,
    mayWait: offloads || waits,
    onlyOffloads,
    isCorrelated: rest.some(hasCorrelatedSubquery),
    isRowByRow: builder.isRowByRow,
  };
  const details = rest.length === 0 ? [] : [`Join Filter: ${rest.map(formatScalar).join(' AND ')}`];
  return { shape, details, columns: columnsGiven(joinKind, { left, right }, slots) };
}

function formatJoinKey({ left, right }: Omit<EquiKey, 'type'>): string {
  return `${formatScalar(left)} = ${formatScalar(right)}`;
}

/**
 * Finds an OR condition with an equi-join key in every branch, and returns one key per branch. Such a join can use one
 * hash table per branch.
 */
function alternativesIn(
  conjuncts: readonly Scalar[],
  ids: { readonly left: ReadonlySet<ColumnId>; readonly right: ReadonlySet<ColumnId> },
): readonly EquiKey[] | undefined {
  for (const conjunct of conjuncts) {
    if (conjunct.kind !== 'or') continue;
    const keys = conjunct.operands.flatMap((operand) => {
      const found = conjunctsOf(operand).flatMap((each) => equiKey(each, ids) ?? []);
      return found.slice(0, 1);
    });
    if (keys.length === conjunct.operands.length) return keys;
  }
  return undefined;
}

function columnsGiven(
  kind: JoinShape['kind'],
  { left, right }: Omit<Sides, 'needs'>,
  slots: JoinSlots,
): readonly ColumnId[] {
  if (kind === 'semi' || kind === 'anti') return left.columns;
  return kind === 'right semi' || kind === 'right anti' ? right.columns : slots.columns;
}

interface Shape {
  readonly kind: JoinShape['kind'];
  readonly slots: JoinSlots;
  readonly condition: Compiled | undefined;
  readonly mayWait: boolean;
  readonly onlyOffloads?: boolean;
  /** Whether the condition has a correlated subquery. */
  readonly isCorrelated: boolean;
  readonly isRowByRow: boolean;
  readonly goal?: RowGoal | undefined;
}

function shapeIn(
  { kind, slots, condition, mayWait: waits, onlyOffloads, goal, isCorrelated, isRowByRow }: Shape,
  frame: Frame,
  lookUp?: Pairs['lookUp'],
): JoinShape {
  const limit = goal?.at(frame);
  return {
    kind,
    mayWait: waits,
    onlyOffloads,
    limit,
    isRowByRow,
    runahead:
      isCorrelated && condition
        ? pairRunahead({ condition, slots, lookUp }, frame, limit)
        : undefined,
    leftSlots: slots.left,
    rightSlots: slots.right,
    condition: condition === undefined ? undefined : predicateIn(condition, frame),
  };
}
