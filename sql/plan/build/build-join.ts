/**
 * Chooses the join algorithm and builds its node. A lookup join is used if there are few left rows and an index finds
 * their matches. Otherwise an equi-join becomes a merge join if both tables are large and ordered by the key, or else a
 * hash join. Any other join is a nested loop.
 */
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import type { JoinRel, Rel } from '../../algebra/rel.ts';
import { outputIds } from '../../algebra/rel.ts';
import { columnsIn, freeColumns, isVolatile, mayWait } from '../../algebra/walk.ts';
import { and } from '../../binder/expressions/predicates.ts';
import { AlternativesIndex } from '../../exec/operators/alternatives-index.ts';
import type { JoinShape } from '../../exec/operators/join-operators.ts';
import { HashJoinOperator } from '../../exec/operators/hash-join.ts';
import { LookupJoinOperator, LoopJoinOperator } from '../../exec/operators/loop-joins.ts';
import { NEEDS_RIGHT } from '../../exec/operators/join-operators.ts';
import { MergeJoinOperator } from '../../exec/operators/merge-join.ts';
import { mergeOrder } from '../../optimize/sorted-inputs.ts';
import { comparatorFor } from '../../types/compare.ts';
import { must } from '../../../base/assert.ts';
import type { Row } from '../../types/datum.ts';
import { rowsOf } from '../../optimize/cardinality.ts';
import { conjunctsOf } from '../../optimize/conditions.ts';
import { canLookUp } from '../../optimize/join-look-ups.ts';
import { joinForFirstRows, joinInOrder } from '../../optimize/order-preservation.ts';
import { filtered, split } from '../../optimize/push-filters.ts';
import type { RequestedOrder } from '../../optimize/access-path.ts';
import { buildInput } from './build-keyed.ts';
import { subplanFrames } from './build-subquery.ts';
import type { EquiKey } from './equi-keys.ts';
import { compileKey, equiKey } from './equi-keys.ts';
import type { Compiled } from '../../compile/frame.ts';
import type { Frame } from '../frame.ts';
import { lookUpIn } from './look-up.ts';
import type { PlanNode } from '../plan-node.ts';
import type { PlanBuilder } from '../plan-builder.ts';
import { asKeyedLookupJoin, unfiltered } from './repeated-joins.ts';
import type { RowGoal } from '../row-goal.ts';
import { FIRST_ROW, goalBelow } from '../row-goal.ts';
import { predicateIn } from '../../compile/row-env.ts';
import { formatScalar } from '../explain/format-scalar.ts';
import { hashJoinCost, lookupJoinCost, loopJoinCost } from '../explain/explain-costs.ts';
import { mayOffload } from '../../compile/costly-calls.ts';
import { planSides } from '../filters/narrowed-join.ts';
import { noteHashJoin } from './note-scan-uses.ts';

export function buildJoin(
  builder: PlanBuilder,
  join: JoinRel,
  needs: ReadonlySet<ColumnId>,
  order?: RequestedOrder,
  goal?: RowGoal,
): PlanNode {
  const wanted = new Set(needs);
  if (join.condition !== undefined) columnsIn(join.condition, wanted);
  const free = freeColumns(join.right);
  const leftIds = outputIds(join.left);
  const isLateral = [...free].some((id) => leftIds.has(id));
  for (const id of free) wanted.add(id);
  const inOrder = order && joinInOrder(join, order);
  const repeated =
    isLateral || inOrder !== undefined ? undefined : asKeyedLookupJoin(builder, join);
  if (repeated !== undefined) {
    const left = builder.build(repeated.left, wanted);
    return lookupJoin(builder, repeated, left, { needs, wanted, isLateral });
  }
  const early = order === undefined ? goal && joinForFirstRows(join, goal.rows) : inOrder;
  if (early !== undefined) {
    const leftGoal = goalBelow(goal, early.matching);
    const leftOrder = order && { keys: order.keys, limit: leftGoal?.rows ?? order.limit };
    const left = builder.build(early.join.left, wanted, leftOrder, Infinity, leftGoal);
    return lookupJoin(builder, early.join, left, { needs, wanted, isLateral, goal });
  }
  if (!isLateral) {
    const better =
      lookUpLeft(builder, join, { needs, wanted }) ?? mergeJoin(builder, join, { needs, wanted });
    if (better !== undefined) return better;
  }
  const { scans } = builder.found;
  const beforeLeft = scans.length;
  const left = buildInput(builder, { whole: join, input: join.left }, wanted);
  const beforeRight = scans.length;
  const looking = { needs, wanted, isLateral, goal };
  if (isLateral) return lookupJoin(builder, join, left, looking);
  const rows = { left: rowsOf(join.left), right: rowsOf(join.right) };
  const canLook = canLookUp(join, rows.left);
  if (join.joinKind !== 'inner' && canLook) return lookupJoin(builder, join, left, looking);
  // Plan each side only once, whichever algorithm is chosen. A side can itself be a join, so planning it twice would
  // take exponential time.
  const right = buildInput(builder, { whole: join, input: join.right }, wanted);
  // Columns are identified by id, so the sides can be swapped, to look up the other side or to keep the smaller one in
  // memory.
  const turned: JoinRel = { ...join, left: join.right, right: join.left };
  if (join.joinKind === 'inner') {
    // The side that is looked up is planned again, so its scans are removed from the statement's list of scans.
    if (canLookUp(turned, rows.right) && !(canLook && rows.left <= rows.right)) {
      scans.splice(beforeLeft, beforeRight - beforeLeft);
      return lookupJoin(builder, turned, right, looking);
    }
    if (canLook) {
      scans.length = beforeRight;
      return lookupJoin(builder, join, left, looking);
    }
  }
  // Only inner joins and hash joins are swapped. A nested-loop semi or anti join can stop at a left row's first match,
  // so it keeps its sides.
  const isTurned = rows.right > rows.left && (join.joinKind === 'inner' || isHashed(join));
  return isTurned
    ? hashOrLoopJoin(builder, turned, SWAPPED_KIND[join.joinKind], {
        left: right,
        right: left,
        needs,
      })
    : hashOrLoopJoin(builder, join, join.joinKind, { left, right, needs });
}

function isHashed({ left, right, condition }: JoinRel): boolean {
  const ids = { left: outputIds(left), right: outputIds(right) };
  return conjunctsOf(condition).some((conjunct) => equiKey(conjunct, ids) !== undefined);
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

interface Wanted {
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

/** Returns the columns that joined rows must have: `needs`, plus those that the conditions use. */
function wantedAbove(
  needs: Iterable<ColumnId>,
  conditions: readonly Scalar[],
): ReadonlySet<ColumnId> {
  const wanted = new Set(needs);
  for (const condition of conditions) columnsIn(condition, wanted);
  return wanted;
}

// ---------- lookup joins ----------

function lookupJoin(
  builder: PlanBuilder,
  rel: JoinRel,
  left: PlanNode,
  facts: Wanted & { readonly isLateral: boolean; readonly goal?: RowGoal | undefined },
): PlanNode {
  const { joinKind } = rel;
  const found = facts.isLateral ? { input: rel.right, conjuncts: [] } : unfiltered(rel.right);
  // The condition goes into the right side, where an index can serve it.
  const { yes: inside, no: outside } = split(conjunctsOf(rel.condition), (c) => !mayWait(c));
  const { yes: ofLeft, no: ofRight } = split(
    inside,
    (c) => joinKind !== 'inner' && isOfLeft(c, left.columns),
  );
  const right = filtered(found.input, [...found.conjuncts, ...ofRight]);
  const isKept = joinKind === 'semi' || joinKind === 'anti';
  const isFirstOnly = isKept && outside.length === 0;
  const subplan = builder.subplan(right, facts.wanted, isFirstOnly ? FIRST_ROW : undefined);
  const env = builder.env(left.columns);
  const frames = subplanFrames(subplan, env);
  const isAsked = ofLeft.length === 0 ? undefined : env.compile(and(ofLeft));
  const slots = slotsOf(left, subplan.node, wantedAbove(facts.needs, outside));
  const condition =
    outside.length === 0 ? undefined : builder.env(slots.columns).compileOffloading(and(outside));
  const { goal } = facts;
  const shape = { kind: joinKind, slots, condition, mayWait: true, goal };
  const name = facts.isLateral ? 'Lateral' : 'Lookup';
  return {
    columns: isKept ? left.columns : slots.columns,
    rows: rowsOf(rel),
    isOrdered: left.isOrdered,
    title: `${name} Join (${joinKind})`,
    cost: lookupJoinCost,
    details: ofLeft.length === 0 ? [] : [`Join Filter: ${formatScalar(and(ofLeft))}`],
    children: [left, subplan.node],
    open: (frame) =>
      new LookupJoinOperator(
        left.open(frame),
        lookUpIn(subplan.node, frame, {
          frames,
          isAsked: isAsked && ((row, of) => isAsked(row, of) === true),
          isFirstOnly,
        }),
        shapeIn(shape, frame),
        frame.execution,
      ),
  };
}

/** Plans `id IN (SELECT ...)` with few values in reverse: each distinct value looks up its left rows by key. */
function lookUpLeft(builder: PlanBuilder, join: JoinRel, facts: Wanted): PlanNode | undefined {
  if (join.joinKind !== 'semi' || canLookUp(join, rowsOf(join.left))) return undefined;
  const ids = { left: outputIds(join.left), right: outputIds(join.right) };
  const conjuncts = conjunctsOf(join.condition);
  const on = conjuncts.flatMap((conjunct) => equiKey(conjunct, ids)?.right ?? []);
  const rows = rowsOf(join.right);
  if (on.length < conjuncts.length || conjuncts.some(isVolatile) || rows >= rowsOf(join.left))
    return undefined;
  const values: Rel = { kind: 'distinct', input: join.right, on };
  const turned: JoinRel = { ...join, joinKind: 'inner', left: values, right: join.left };
  if (!canLookUp(turned, rows)) return undefined;
  return lookupJoin(builder, turned, builder.build(values, facts.wanted), {
    ...facts,
    isLateral: false,
  });
}

/** Checks whether a join condition uses only left columns, so that it can rule out a lookup in advance. */
function isOfLeft(condition: Scalar, left: readonly ColumnId[]): boolean {
  const columns = [...columnsIn(condition)];
  return columns.length > 0 && columns.every((id) => left.includes(id)) && !isVolatile(condition);
}

// ---------- merge joins ----------

function mergeJoin(builder: PlanBuilder, join: JoinRel, facts: Wanted): PlanNode | undefined {
  const turned: JoinRel = { ...join, left: join.right, right: join.left };
  const ways = join.joinKind === 'inner' ? [join, turned] : [join];
  for (const way of ways) {
    const order = mergeOrder(way, facts.wanted);
    if (order === undefined || ways.some((each) => canLookUp(each, rowsOf(each.left)))) continue;
    const known = builder.found.scans.length;
    const left = builder.build(way.left, facts.wanted, order.left);
    const right = builder.build(way.right, facts.wanted, order.right);
    if (!left.isOrdered || !right.isOrdered) {
      builder.found.scans.length = known;
      continue;
    }
    const keys = order.pairs.map((pair, i) => ({
      leftSlot: left.columns.indexOf(pair.left.id),
      rightSlot: right.columns.indexOf(pair.right.id),
      compare: comparatorFor(must(order.right.keys[i]).expr.type),
      isDescending: must(order.right.keys[i]).isDescending,
    }));
    const { shape, details, columns } = shapeOf(
      builder,
      way.joinKind,
      { left, right, needs: facts.needs },
      order.rest,
    );
    return {
      columns,
      rows: rowsOf(join),
      isOrdered: false,
      children: [left, right],
      title: `Merge Join (${way.joinKind})`,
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
  return undefined;
}

// ---------- hash joins and nested loops ----------

interface Sides {
  readonly left: PlanNode;
  readonly right: PlanNode;
  /** Columns that the nodes above the join need. */
  readonly needs: ReadonlySet<ColumnId>;
}

/**
 * Builds a hash join or nested loop, both of which materialize the right side. `rel` has the sides in execution order,
 * and `joinKind` is the kind for that order.
 */
function hashOrLoopJoin(
  builder: PlanBuilder,
  rel: JoinRel,
  joinKind: JoinShape['kind'],
  { left, right, needs }: Sides,
): PlanNode {
  const ids = { left: outputIds(rel.left), right: outputIds(rel.right) };
  const keys: EquiKey[] = [];
  const rest: Scalar[] = [];
  for (const conjunct of conjunctsOf(rel.condition)) {
    const key = equiKey(conjunct, ids);
    if (key === undefined) rest.push(conjunct);
    else keys.push(key);
  }
  const { shape, details, columns } = shapeOf(builder, joinKind, { left, right, needs }, rest);
  const facts = {
    columns,
    rows: rowsOf(rel),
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
  if (keys.length === 0) {
    return {
      ...facts,
      title: `Nested Loop (${joinKind})`,
      cost: loopJoinCost,
      details,
      open: (frame) =>
        new LoopJoinOperator(openSides(frame), shapeIn(shape, frame), frame.execution),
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
  return {
    ...facts,
    title: `Hash Join (${joinKind})`,
    cost: hashJoinCost,
    details: [`Hash Cond: ${shown.join(' AND ')}`, ...details],
    open: (frame) => {
      const sieve = canSift ? { slots, passes: (row: Row) => operator.mayMatch(row) } : undefined;
      const sides = openSides(frame, sieve);
      const operator: HashJoinOperator = new HashJoinOperator(
        {
          left: counted.left(sides.left, frame),
          right: counted.right(sides.right, frame),
        },
        { left: leftKeyIn(frame), right: rightKeyIn(frame) },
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
  const slots = slotsOf(left, right, wantedAbove(isTest ? [] : needs, rest));
  const offloads = mayOffload(rest);
  const env = builder.env(slots.columns);
  const condition = rest.length === 0 ? undefined : env.compileOffloading(and(rest), offloads);
  const waits = rest.some(mayWait);
  const onlyOffloads = offloads && !waits;
  const shape = { kind: joinKind, slots, condition, mayWait: offloads || waits, onlyOffloads };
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
  readonly goal?: RowGoal | undefined;
}

function shapeIn(
  { kind, slots, condition, mayWait: waits, onlyOffloads, goal }: Shape,
  frame: Frame,
): JoinShape {
  return {
    kind,
    mayWait: waits,
    onlyOffloads,
    limit: goal?.at(frame),
    leftSlots: slots.left,
    rightSlots: slots.right,
    condition: condition === undefined ? undefined : predicateIn(condition, frame),
  };
}
