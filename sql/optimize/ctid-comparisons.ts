/**
 * Rewrites comparisons with a row's `ctid`. An equality compares keys instead: `ctid = $1` becomes `row key = key of
 * ctid($1)`. The primary index can then find the row, and rows that do not match need no number. Every rewritten
 * comparison fails for a value that the session does not know, instead of selecting unrelated rows. An inequality
 * also accepts the boundary of a block, with which tools split a table.
 */
import { must } from '../../base/assert.ts';
import {
  keyOfTid,
  keysOfTids,
  keyUnderCtid,
  orderedTid,
  rowKeyOf,
  isCtid,
  ctidInRange,
  rangeMayHaveRows,
} from '../algebra/ctid.ts';
import type { Rel } from '../algebra/rel.ts';
import type { BinaryScalar, InScalar, Scalar } from '../algebra/scalar.ts';
import {
  mapInputs,
  mapScalars,
  rewriteScalar,
  scalarsOf,
  someScalar,
  columnsIn,
  isVolatile,
  mayWait,
} from '../algebra/walk.ts';
import { constant } from '../binder/expressions/coerce.ts';
import type { BinaryOperator } from '../functions/function-types.ts';
import { resolveBinary } from '../functions/operators/operators.ts';
import { listArray } from '../types/arrays/array.ts';
import { TID } from '../types/modules/positions.ts';
import { TEXT } from '../types/sql-type.ts';
import { arrayOf } from '../types/type-registry.ts';
import { and } from '../binder/expressions/predicates.ts';
import { conjunctsOf } from './conditions.ts';

const EQUALITIES: ReadonlySet<string> = new Set(['=', '<>']);
const MIRRORED: Readonly<Record<string, string>> = { '<': '>', '<=': '>=', '>': '<', '>=': '<=' };

export function rewriteCtidComparisons(rel: Rel): Rel {
  const inside = mapInputs(rel, rewriteCtidComparisons);
  const hasCtid = scalarsOf(inside).some((scalar) => someScalar(scalar, isCtid));
  if (!hasCtid) return inside;
  return mapScalars(withRangeChecks(inside), (scalar) => rewriteScalar(scalar, rewritten));
}

function withRangeChecks(rel: Rel): Rel {
  if (rel.kind !== 'filter') return rel;
  const conjuncts = conjunctsOf(rel.condition);
  const checks = conjuncts
    .flatMap((each) => rangeOf(each) ?? [])
    .filter(({ bound }) => columnsIn(bound).size === 0 && !isVolatile(bound) && !mayWait(bound))
    .map(({ symbol, bound }) => rangeMayHaveRows(symbol, bound));
  return { ...rel, condition: and([...checks, ...conjuncts]) };
}

/** Recognizes an inequality between a row's `ctid` and another value, and returns it with the `ctid` on the left. */
function rangeOf(
  scalar: Scalar,
): { readonly key: Scalar; readonly symbol: string; readonly bound: Scalar } | undefined {
  if (scalar.kind !== 'binary' || isCtid(scalar.left) === isCtid(scalar.right)) return undefined;
  const { left, right, operator } = scalar;
  const mirrored = MIRRORED[operator.symbol];
  if (mirrored === undefined || left.type.oid !== right.type.oid) return undefined;
  const key = keyUnderCtid(left);
  if (key !== undefined) return { key, symbol: operator.symbol, bound: right };
  return { key: must(keyUnderCtid(right)), symbol: mirrored, bound: left };
}

function rewritten(scalar: Scalar): Scalar | undefined {
  switch (scalar.kind) {
    case 'binary': {
      const range = rangeOf(scalar);
      return range ? ctidInRange(range.key, range.symbol, range.bound) : comparison(scalar);
    }
    case 'is distinct':
      return isCtid(scalar.left) || isCtid(scalar.right) ? onKeys(scalar) : undefined;
    case 'in':
      return isCtid(scalar.operand) ? inList(scalar) : undefined;
    case 'quantified': {
      const { left, right, operator } = scalar;
      if (!isCtid(left) || !EQUALITIES.has(operator.symbol)) return undefined;
      return { ...scalar, operator: ofKeys(operator), left: keyOf(left), right: keysOfTids(right) };
    }
    case 'subquery':
      if (!scalar.comparisons.some(({ left }) => isCtid(left))) return undefined;
      return { ...scalar, comparisons: scalar.comparisons.map((each) => comparison(each) ?? each) };
    default:
      return undefined;
  }
}

function comparison(scalar: BinaryScalar): BinaryScalar | undefined {
  const { left, right, operator } = scalar;
  if (!isCtid(left) && !isCtid(right)) return undefined;
  if (left.type.oid !== TID.oid || right.type.oid !== TID.oid) return undefined;
  if (EQUALITIES.has(operator.symbol)) return onKeys(scalar);
  const checked = (side: Scalar): Scalar => (isCtid(side) ? side : orderedTid(side));
  return { ...scalar, left: checked(left), right: checked(right) };
}

function onKeys<T extends Pick<BinaryScalar, 'left' | 'right' | 'operator'>>(scalar: T): T {
  const { left, right, operator } = scalar;
  return { ...scalar, operator: ofKeys(operator), left: keyOf(left), right: keyOf(right) };
}

function inList(scalar: InScalar): Scalar {
  const { type, operand, items, negated, isLong } = scalar;
  if (isLong !== true) return { ...scalar, operand: keyOf(operand), items: items.map(keyOf) };
  // A long list may contain only constants, so it becomes an array.
  const values = items.map((item) => (item.kind === 'constant' ? item.value : null));
  return {
    kind: 'quantified',
    type,
    operator: resolveBinary(negated ? '<>' : '=', TEXT, TEXT),
    quantifier: negated ? 'all' : 'any',
    left: keyOf(operand),
    right: keysOfTids(constant(must(arrayOf(TID)), listArray(values))),
  };
}

function keyOf(tid: Scalar): Scalar {
  const key = keyUnderCtid(tid);
  return key === undefined ? keyOfTid(tid) : rowKeyOf(key);
}

function ofKeys({ symbol }: BinaryOperator): BinaryOperator {
  return resolveBinary(symbol, TEXT, TEXT);
}
