/** How the two sides of a join depend on each other, and when they can change places. */
import { hasSameDatums } from '../algebra/lossless-casts.ts';
import type { JoinRel, SortKeyRel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { freeColumns, mayWait, usesAny } from '../algebra/walk.ts';
import { isIntegerType } from '../types/sql-type.ts';
import { conjunctsOf, isEquality } from './conditions.ts';
import { isOuterGuard, split } from './push-filters.ts';
import { deduplicatedRightSide } from './subquery-join-keys.ts';

export function isLateral({ left, right }: JoinRel): boolean {
  const given = outputIds(left);
  return [...freeColumns(right)].some((id) => given.has(id));
}

/** Columns are identified by id, so the sides can change places. The caller must account for the kind of join. */
export function swapped(join: JoinRel): JoinRel {
  return { ...join, left: join.right, right: join.left };
}

/** Returns true if a hash table can find the matches: by an equality, or by one in each branch of an OR. */
export function canHash(join: JoinRel): boolean {
  const hasKey = (condition: Scalar | undefined): boolean =>
    conjunctsOf(condition).some((each) => isHashKey(each, join));
  return (
    hasKey(join.condition) ||
    conjunctsOf(join.condition).some((each) => each.kind === 'or' && each.operands.every(hasKey))
  );
}

function isHashKey(conjunct: Scalar, join: JoinRel): boolean {
  if (!isEquality(conjunct) || mayWait(conjunct)) return false;
  const { left, right } = conjunct;
  const sideOf = (operand: Scalar): number =>
    Number(usesAny(operand, outputIds(join.left))) -
    Number(usesAny(operand, outputIds(join.right)));
  return sideOf(left) * sideOf(right) === -1;
}

/** Distinct values of other mixed types can match the same row, as two timestamps can equal one `timestamptz`. */
export function comparesAlike(conjunct: Scalar): boolean {
  if (!isEquality(conjunct)) return false;
  const [left, right] = [conjunct.left.type, conjunct.right.type];
  return hasSameDatums(left, right) || (isIntegerType(left) && isIntegerType(right));
}

/** Rewrites `id IN (SELECT ...)` as an inner join with the subquery's distinct values on its left. */
export function reversedSemiJoin(join: JoinRel): JoinRel | undefined {
  if (join.joinKind !== 'semi') return undefined;
  if (!conjunctsOf(join.condition).every((each) => isHashKey(each, join) && comparesAlike(each)))
    return undefined;
  const left = deduplicatedRightSide(join);
  return left && { ...join, joinKind: 'inner', left, right: join.left };
}

/**
 * Returns the order of the left rows that gives the joined rows in the order of `keys`, if there is one. In an inner
 * join, a left column can stand for a right column that it equals.
 */
export function orderOfLeft(
  join: JoinRel,
  keys: readonly SortKeyRel[],
): readonly SortKeyRel[] | undefined {
  const [onLeft, onRight] = [outputIds(join.left), outputIds(join.right)];
  const pairs = conjunctsOf(join.joinKind === 'inner' ? join.condition : undefined)
    .filter(isEquality)
    .flatMap(({ left, right }) => [[left, right] as const, [right, left] as const]);
  const found = keys.flatMap((key) => {
    const { expr } = key;
    if (!usesAny(expr, onRight)) return key;
    if (expr.kind !== 'column' || expr.type.collation !== undefined) return [];
    const equal = pairs.find(([own, other]) => {
      const isSameOrder = other.type.oid === expr.type.oid && other.type.collation === undefined;
      return (
        isSameOrder &&
        own.kind === 'column' &&
        own.id === expr.id &&
        other.kind === 'column' &&
        onLeft.has(other.id)
      );
    });
    return equal === undefined ? [] : { ...key, expr: equal[1] };
  });
  return found.length === keys.length ? found : undefined;
}

/** The conditions of a lookup join, by the place where they are evaluated. */
interface LookUpConditions {
  /** Conditions on the left row alone. They can rule out a lookup in advance. */
  readonly before: readonly Scalar[];
  /** Conditions that go into the right side, where an index can serve them. */
  readonly inside: readonly Scalar[];
  /** Conditions that may have to wait. They are evaluated for each pair. */
  readonly after: readonly Scalar[];
  /** The number of matches that a left row needs. */
  readonly goal: number;
}

export function lookUpConditions({ joinKind, right, condition }: JoinRel): LookUpConditions {
  const { yes: after, no: direct } = split(conjunctsOf(condition), mayWait);
  const { yes: before, no: inside } = split(
    direct,
    (c) => joinKind !== 'inner' && isOuterGuard(c, right),
  );
  const isFirstOnly = (joinKind === 'semi' || joinKind === 'anti') && after.length === 0;
  return { before, inside, after, goal: isFirstOnly ? 1 : Infinity };
}
