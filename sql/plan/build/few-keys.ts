/**
 * Protects a join from an overestimate. One side, the driver, is read first. If it proves to have few keys, the
 * other side is not scanned: its rows are looked up, once for each key. The join itself runs unchanged, because the rows
 * that are left out have no match. adaptive-cache.ts protects a lookup join from the opposite error.
 *
 * If the right side proves to have many keys and is expected to be large, the left side is tried as the driver too.
 * A table without statistics may be tiny, so its scan runs until it has cost more than the lookups would.
 * A nested loop looks up ranges instead of keys (range-matches.ts).
 */
import type { Steps } from '../../../base/steps.ts';
import type { JoinRel, Rel } from '../../algebra/rel.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import {
  canRepeat,
  isVolatile,
  mayBeObservedRel,
  mayWait,
  relsIn,
  someInRel,
} from '../../algebra/walk.ts';
import type { Operator } from '../../exec/operator.ts';
import { isSystemRelation } from '../../catalog/system/system-table.ts';
import { budgetedRead } from '../../exec/operators/budgeted-read.ts';
import { CostBudget } from '../../exec/operators/first-rows-operator.ts';
import { DeferredOperator } from '../../exec/operators/deferred-operator.ts';
import { FewKeysOperator, READ_AHEAD_ROWS_MAX } from '../../exec/operators/few-keys-operator.ts';
import type { JoinKeys, JoinKind, JoinShape } from '../../exec/operators/join-operators.ts';
import { NEEDS_RIGHT } from '../../exec/operators/join-operators.ts';
import { LookupJoinOperator } from '../../exec/operators/loop-joins.ts';
import { RowsOperator } from '../../exec/operators/row-operators.ts';
import type { RuntimeFilter } from '../../exec/vectors/row-tests.ts';
import { rowsOf } from '../../optimize/cardinality.ts';
import { conjunctsOf } from '../../optimize/conditions.ts';
import { SEEK_COST } from '../../optimize/cost.ts';
import { FEW_ROWS, isAnalyzed, isLarge } from '../../optimize/estimate.ts';
import { planLookUp, scanOf } from '../../optimize/join-look-ups.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import type { Row } from '../../types/datum.ts';
import { JOIN_VALUES_MAX } from '../filters/join-values.ts';
import type { OpenSides, Sides } from '../filters/narrowed-join.ts';
import { NEEDS_LEFT } from '../filters/narrowed-join.ts';
import type { Frame } from '../frame.ts';
import type { PlanBuilder } from '../plan-builder.ts';
import type { PlanNode } from '../plan-node.ts';
import { isVarying } from './build-shared.ts';
import { subplanFrames } from './build-subquery.ts';
import { lookUpIn } from './look-up.ts';
import type { Driven } from './range-matches.ts';
import { planRangeMatches } from './range-matches.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Lookups must be expected to be this many times cheaper, because a few keys may have most of the rows. */
const SAVING_MIN = threshold('few-keys.SAVING_MIN', 2, 1);

interface StoredJoin {
  /** The sides are in the order of execution, and `kind` is the kind for that order. */
  readonly rel: JoinRel;
  readonly kind: JoinKind;
  /** The conditions that form the hash key. A nested loop has none. */
  readonly equalities: readonly Scalar[];
  readonly mayStopEarly: boolean;
  readonly sides: Sides<PlanNode>;
  readonly wanted: ReadonlySet<ColumnId>;
  readonly openSides: OpenSides;
}

interface FewKeys {
  readonly nodes: readonly PlanNode[];
  readonly details: readonly string[];
  open(frame: Frame, keys: JoinKeys, sieve: RuntimeFilter | undefined): Sides<Operator>;
}

/** Without an index, a side can be skipped only if the driver has no key at all. */
const SKIPPED: Driven = { keysMax: 0, matchesOf: () => new RowsOperator([]) };

/** Returns undefined if no side can be looked up or skipped, or if that could save little. */
export function planFewKeys(builder: PlanBuilder, join: StoredJoin): FewKeys | undefined {
  const { rel, equalities, sides, openSides } = join;
  const [byLeft, byRight] = [mayLeftDrive(join), mayRightDrive(join)];
  if (!(byLeft || byRight) || !isRewriteOn('lookups for few keys')) return undefined;
  if (equalities.some(isVolatile) || isVarying(rel, builder.found)) return undefined;
  const isLong = byLeft && rowsOf(rel.right) > READ_AHEAD_ROWS_MAX.value && canRepeat(rel.right);
  const left = byRight ? planDriven(builder, join, 'left') : undefined;
  const indexed = !byRight || isLong ? planDriven(builder, join, 'right') : undefined;
  const right = indexed ?? (isLong && equalities.length > 0 ? SKIPPED : undefined);
  if (left === undefined && right === undefined) return undefined;
  const isGuessed = {
    left: left !== undefined && !hasLargeTable(rel.left),
    right: indexed !== undefined && !hasLargeTable(rel.right),
  };
  const mayScan = isGuessed.left || isGuessed.right || equalities.length === 0;
  return {
    nodes: [left, right].flatMap((each) => each?.node ?? []),
    details: [left && 'First', indexed && 'Second'].flatMap((name) =>
      name === undefined ? [] : `When Few Keys: Look Up ${name} Input`,
    ),
    open: (frame, keys, sieve) => {
      // The scans of a lookup would not record their rows as candidates of SKIP LOCKED.
      if (frame.skipping !== undefined) return openSides(frame, sieve);
      if (byRight || indexed === undefined || mayScan) {
        const budgets = {
          left: budgetIf(isGuessed.left, frame),
          right: budgetIf(isGuessed.right, frame),
        };
        const frames = { left: under(budgets.left, frame), right: under(budgets.right, frame) };
        const inputs = openSides(frame, sieve, frames);
        const open = byRight || !mayScan || inputs.isOrderFixed ? rightFirst : leftFirst;
        return open(inputs, { left, right }, budgets, keys, frame);
      }
      // Narrowing assumes that the right side is read first. Lookups take its place, and must serve as many keys.
      const { execution } = frame;
      const most = Math.max(indexed.keysMax, JOIN_VALUES_MAX.value);
      const driver = new FewKeysOperator(sides.left.open(frame, sieve), keys.left, most, execution);
      return { left: driver, right: drivenBy(driver, indexed, sides.right.open(frame), frame) };
    },
  };
}

function planDriven(
  builder: PlanBuilder,
  { rel, equalities, sides, wanted, mayStopEarly }: StoredJoin,
  side: 'left' | 'right',
): Driven | undefined {
  if (!canRepeat(rel[side])) return undefined;
  const needsBudget = equalities.length === 0 || !hasLargeTable(rel[side]);
  // A budgeted read holds back its rows.
  if (needsBudget && (mayStopEarly || !isRestartableScan(rel[side]))) return undefined;
  const driver = side === 'left' ? sides.right : sides.left;
  if (equalities.length === 0)
    return planRangeMatches(builder, rel[side], conjunctsOf(rel.condition), {
      whole: sides[side],
      driver,
    });
  const { search } = builder;
  const request = { columns: wanted, goal: Infinity };
  const lookUp = planLookUp(search, rel[side], equalities, request);
  if (lookUp === undefined) return undefined;
  const worth = Math.floor(search.best(rel[side], request).total / lookUp.each / SAVING_MIN.value);
  const subplan =
    worth < 1 ? undefined : builder.fallback(() => builder.subplan(lookUp.rel, wanted));
  if (subplan === undefined) return undefined;
  const { node } = subplan;
  const frames = subplanFrames(subplan, builder.env(driver.columns));
  const rightSlots = sides[side].columns.map((id) => node.columns.indexOf(id));
  const shape: JoinShape = { kind: 'inner', leftSlots: [], rightSlots, condition: undefined };
  const options = {
    node,
    frames,
    isAsked: undefined,
    isFirstOnly: false,
    cost: lookUp.each,
    isCached: false,
  };
  return {
    node,
    keysMax: Math.min(worth, READ_AHEAD_ROWS_MAX.value),
    matchesOf: (rows, frame) => {
      const find = lookUpIn(options, frame);
      return new LookupJoinOperator(new RowsOperator(rows), find, shape, frame.execution);
    },
  };
}

/** The budget is unlimited until the driver's keys are counted. */
function budgetIf(isGuessed: boolean, frame: Frame): CostBudget | undefined {
  return isGuessed ? new CostBudget(Infinity, frame.costBudget) : undefined;
}

function under(costBudget: CostBudget | undefined, frame: Frame): Frame {
  return costBudget === undefined ? frame : { ...frame, costBudget };
}

function leftFirst(
  inputs: Sides<Operator>,
  { right }: Sides<Driven | undefined>,
  budgets: Sides<CostBudget | undefined>,
  keys: JoinKeys,
  frame: Frame,
): Sides<Operator> {
  if (right === undefined) return inputs;
  const left = new FewKeysOperator(inputs.left, keys.left, right.keysMax, frame.execution);
  return { left, right: drivenBy(left, right, inputs.right, frame, budgets.right) };
}

function rightFirst(
  inputs: ReturnType<OpenSides>,
  driven: Sides<Driven | undefined>,
  budgets: Sides<CostBudget | undefined>,
  keys: JoinKeys,
  frame: Frame,
): Sides<Operator> {
  const { execution } = frame;
  const most = driven.left?.keysMax ?? JOIN_VALUES_MAX.value;
  const right = new FewKeysOperator(inputs.right, keys.right, most, execution);
  const left = driven.left
    ? drivenBy(right, driven.left, inputs.left, frame, budgets.left)
    : inputs.left;
  if (driven.right === undefined) return { left, right };
  const driver = new FewKeysOperator(left, keys.left, driven.right.keysMax, execution);
  const matches = drivenBy(driver, driven.right, right, frame, budgets.right);
  function* choose(): Steps<Operator> {
    const hasEnded = (yield* right.rowPerKey()) !== undefined;
    if (!hasEnded && inputs.isOrderFixed?.() !== true) return matches;
    driver.skipReadAhead();
    return right;
  }
  return { left: driver, right: new DeferredOperator(choose, execution, right) };
}

/** `budget` is that of `whole`, and is given if `whole` is to be tried first. */
function drivenBy(
  driver: FewKeysOperator,
  driven: Driven,
  whole: Operator,
  frame: Frame,
  budget?: CostBudget,
): Operator {
  const matchesOf = (rows: Row[]): Operator => {
    const instead = (): Operator => driven.matchesOf(rows, frame);
    if (budget === undefined) return instead();
    budget.reset(FEW_ROWS.value + rows.length * SEEK_COST * SAVING_MIN.value);
    return budgetedRead({ input: whole, instead }, frame.execution);
  };
  return new DeferredOperator(() => chosen(driver, matchesOf, whole), frame.execution, whole);
}

function* chosen(
  driver: FewKeysOperator,
  matchesOf: (rows: Row[]) => Operator,
  whole: Operator,
): Steps<Operator> {
  const rows = yield* driver.rowPerKey();
  return rows === undefined ? whole : matchesOf(rows);
}

function mayRightDrive({ rel: { left, right }, kind, equalities }: StoredJoin): boolean {
  return NEEDS_RIGHT.has(kind) && !isPredictable(right, equalities) && !isComputed(left);
}

function mayLeftDrive({ rel: { left }, kind, equalities }: StoredJoin): boolean {
  return (
    NEEDS_LEFT.has(kind) &&
    !isPredictable(left, equalities) &&
    canRepeat(left) &&
    !mayBeObservedRel(left)
  );
}

/** Such rows cannot be looked up, sieved or narrowed, and their number is mostly a guess. */
function isComputed(rel: Rel): boolean {
  if (rel.kind === 'filter' || rel.kind === 'project') return isComputed(rel.input);
  return ['function', 'recursion', 'shared', 'limit'].includes(rel.kind);
}

/** The size of an analyzed table is known, and not estimated. The width of its ranges is not. */
function isPredictable(rel: Rel, equalities: readonly Scalar[]): boolean {
  if (equalities.length === 0 && !hasLargeTable(rel)) return false;
  const found = scanOf(rel);
  return found?.conjuncts.length === 0 && found.scan.guard === undefined && isAnalyzed(found.scan);
}

/** Recognizes the scan of a table that may be large, if abandoning that scan has no effect. */
function isRestartableScan(rel: Rel): boolean {
  const scan = scanOf(rel)?.scan;
  if (scan === undefined || isSystemRelation(scan.table)) return false;
  return (isLarge(scan) || !isAnalyzed(scan)) && !someInRel(rel, mayWait) && !mayBeObservedRel(rel);
}

function hasLargeTable(rel: Rel): boolean {
  return relsIn(rel).some((part) => part.kind === 'scan' && isLarge(part));
}
