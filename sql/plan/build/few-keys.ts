/**
 * Protects a hash join from an overestimate. One side, the driver, is read first. If it proves to have few keys, the
 * other side is not scanned: its rows are looked up, once for each key. The join itself runs unchanged, because the rows
 * that are left out have no match. adaptive-cache.ts protects a lookup join from the opposite error.
 */
import type { Steps } from '../../../base/steps.ts';
import type { JoinRel, Rel } from '../../algebra/rel.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import { canRepeat, isVolatile, mayBeObservedRel, relsIn } from '../../algebra/walk.ts';
import type { Operator } from '../../exec/operator.ts';
import { DeferredOperator } from '../../exec/operators/deferred-operator.ts';
import { FewKeysOperator, READ_AHEAD_ROWS_MAX } from '../../exec/operators/few-keys-operator.ts';
import type { JoinKeys, JoinKind, JoinShape } from '../../exec/operators/join-operators.ts';
import { NEEDS_RIGHT } from '../../exec/operators/join-operators.ts';
import { LookupJoinOperator } from '../../exec/operators/loop-joins.ts';
import { RowsOperator } from '../../exec/operators/row-operators.ts';
import type { RuntimeFilter } from '../../exec/vectors/row-tests.ts';
import { isAnalyzed, isLarge } from '../../optimize/estimate.ts';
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

/** Lookups must be expected to be this many times cheaper, because a few keys may have most of the rows. */
const SAVING_MIN = 2;

interface HashJoin {
  /** The sides are in the order of execution, and `kind` is the kind for that order. */
  readonly rel: JoinRel;
  readonly kind: JoinKind;
  /** The conditions that form the hash key. */
  readonly equalities: readonly Scalar[];
  readonly sides: Sides<PlanNode>;
  readonly wanted: ReadonlySet<ColumnId>;
  readonly openSides: OpenSides;
}

interface FewKeys {
  readonly node: PlanNode;
  readonly detail: string;
  open(frame: Frame, keys: JoinKeys, sieve: RuntimeFilter | undefined): Sides<Operator>;
}

/** Returns undefined if no side can be looked up, or if that could save little. */
export function planFewKeys(builder: PlanBuilder, join: HashJoin): FewKeys | undefined {
  const { rel, equalities, sides, wanted, openSides } = join;
  const driver = driverOf(join);
  if (driver === undefined || !isRewriteOn('lookups for few keys')) return undefined;
  const other = driver === 'left' ? 'right' : 'left';
  if (!hasLargeTable(rel[other]) || !canRepeat(rel[other])) return undefined;
  if (equalities.some(isVolatile) || isVarying(rel, builder.found)) return undefined;
  const { search } = builder;
  const request = { columns: wanted, goal: Infinity };
  const lookUp = planLookUp(search, rel[other], equalities, request);
  if (lookUp === undefined) return undefined;
  const worth = Math.floor(search.best(rel[other], request).total / lookUp.each / SAVING_MIN);
  const subplan =
    worth < 1 ? undefined : builder.fallback(() => builder.subplan(lookUp.rel, wanted));
  if (subplan === undefined) return undefined;
  const keysMax = Math.min(worth, READ_AHEAD_ROWS_MAX);
  const { node } = subplan;
  const frames = subplanFrames(subplan, builder.env(sides[driver].columns));
  const rightSlots = sides[other].columns.map((id) => node.columns.indexOf(id));
  const shape: JoinShape = { kind: 'inner', leftSlots: [], rightSlots, condition: undefined };
  return {
    node,
    detail: `When Few Keys: Look Up ${other === 'left' ? 'First' : 'Second'} Input`,
    open: (frame, keys, sieve) => {
      // The scans of a lookup would not record their rows as candidates of SKIP LOCKED.
      if (frame.skipping !== undefined) return openSides(frame, sieve);
      const { execution } = frame;
      // Narrowing and the sieve assume that the right side is read first. For a left driver, lookups take the place of
      // narrowing, and must therefore serve as many keys.
      const inputs =
        driver === 'right'
          ? openSides(frame, sieve)
          : { left: sides.left.open(frame), right: sides.right.open(frame) };
      const most = driver === 'right' ? keysMax : Math.max(keysMax, JOIN_VALUES_MAX);
      const driving = new FewKeysOperator(inputs[driver], keys[driver], most, execution);
      const matchesOf = (rows: Row[]): Operator => {
        const find = lookUpIn(node, frame, { frames, isAsked: undefined, isFirstOnly: false });
        return new LookupJoinOperator(new RowsOperator(rows), find, shape, execution);
      };
      const whole = inputs[other];
      const driven = new DeferredOperator(
        () => chosen(driving, matchesOf, whole),
        execution,
        whole,
      );
      return driver === 'left'
        ? { left: driving, right: driven }
        : { left: driven, right: driving };
    },
  };
}

function* chosen(
  driver: FewKeysOperator,
  matchesOf: (rows: Row[]) => Operator,
  whole: Operator,
): Steps<Operator> {
  const rows = yield* driver.rowPerKey();
  return rows === undefined ? whole : matchesOf(rows);
}

/** Prefers the right side, which the join reads first anyway. */
function driverOf({ rel: { left, right }, kind }: HashJoin): 'left' | 'right' | undefined {
  if (NEEDS_RIGHT.has(kind) && !isWholeTable(right) && !isComputed(left)) return 'right';
  const mayReadAhead = NEEDS_LEFT.has(kind) && canRepeat(left) && !mayBeObservedRel(left);
  return mayReadAhead && !isWholeTable(left) ? 'left' : undefined;
}

/** Such rows cannot be looked up, sieved or narrowed, and their number is mostly a guess. */
function isComputed(rel: Rel): boolean {
  if (rel.kind === 'filter' || rel.kind === 'project') return isComputed(rel.input);
  return ['function', 'recursion', 'shared', 'limit'].includes(rel.kind);
}

/** The size of an analyzed table is known, and not estimated. */
function isWholeTable(rel: Rel): boolean {
  const found = scanOf(rel);
  return found?.conjuncts.length === 0 && found.scan.guard === undefined && isAnalyzed(found.scan);
}

function hasLargeTable(rel: Rel): boolean {
  return relsIn(rel).some((part) => part.kind === 'scan' && isLarge(part));
}
