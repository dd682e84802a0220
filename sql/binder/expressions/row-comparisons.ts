/**
 * Binds comparisons of a row constructor with another one or with the rows of a subquery. Fields are compared pairwise,
 * each pair with its own operator. The result is NULL if a NULL field leaves the comparison undecided. Composite values
 * follow different rules (row-operators.ts).
 */
import { must } from '../../../base/assert.ts';
import type { BinaryScalar, Scalar } from '../../algebra/scalar.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { BinaryImpl } from '../../functions/function-types.ts';
import type { ArrayValue } from '../../types/datum.ts';
import { BOOL } from '../../types/sql-type.ts';
import type { BindContext } from '../bind-context.ts';
import type { Placed } from './coerce.ts';
import { bindOperator } from './expr-binder.ts';
import { rowOf } from './rows.ts';
import { COMPARISONS } from '../../types/comparisons.ts';

export interface FieldPair {
  readonly left: Placed;
  readonly right: Placed;
}

export function fieldPairs(
  ctx: BindContext,
  lefts: readonly Placed[],
  rights: readonly Placed[],
  position: number,
): readonly FieldPair[] {
  if (lefts.length !== rights.length) {
    const message = 'unequal number of entries in row expressions';
    throw ctx.error(SQLSTATE.SYNTAX_ERROR, message, position);
  }
  if (lefts.length === 0) throw ctx.refused('cannot compare rows of zero length', position);
  return lefts.map((left, i) => ({ left, right: must(rights[i]) }));
}

export function requireRowOperator(ctx: BindContext, symbol: string, position: number): void {
  if (!COMPARISONS.has(symbol))
    throw ctx.refused(`operator ${symbol} is not supported in row comparisons`, position);
}

/**
 * Binds the comparison as a single binary operator on two rows, so that each side is evaluated once and independently
 * of the other.
 */
export function rowComparison(
  ctx: BindContext,
  symbol: string,
  pairs: readonly FieldPair[],
  position: number,
): BinaryScalar {
  const fields = pairs.map((pair) => bindOperator(ctx, symbol, pair, position));
  requireRowOperator(ctx, symbol, position);
  const isOrder = symbol !== '=' && symbol !== '<>';
  const implied = isOrder
    ? [bindOperator(ctx, `${symbol.charAt(0)}=`, must(pairs[0]), position)]
    : fields;
  const fieldOperators = symbol === '<>' ? [] : implied.map((field) => field.operator);
  const equalities = pairs.map((pair) => bindOperator(ctx, '=', pair, position).operator.impl);
  const impl: BinaryImpl = (leftRow, rightRow, evalContext) => {
    let isUnknown = false;
    for (const [i, isEqual] of equalities.entries()) {
      const a = (leftRow as ArrayValue).elements[i] ?? null;
      const b = (rightRow as ArrayValue).elements[i] ?? null;
      if (a === null || b === null) {
        if (isOrder) return null;
        isUnknown = true;
      } else if (isEqual(a, b, evalContext) !== true) {
        return must(fields[i]).operator.impl(a, b, evalContext);
      }
    }
    return isUnknown ? null : symbol.endsWith('=');
  };
  const left = rowOfValues(fields.map((field) => field.left));
  const right = rowOfValues(fields.map((field) => field.right));
  const isImmutable = fields.every(({ operator }) => operator.volatility === 'immutable');
  const operator = {
    // With the plain symbol, the optimizer would mistake this operator for an ordinary comparison of values.
    symbol: `ROW ${symbol}`,
    leftType: left.type,
    rightType: right.type,
    resultType: BOOL,
    leftCast: undefined,
    rightCast: undefined,
    isStrict: true,
    volatility: isImmutable ? 'immutable' : 'stable',
    impl,
  } as const;
  return { kind: 'binary', type: BOOL, operator, left, right, fieldOperators };
}

function rowOfValues(values: readonly Scalar[]): Scalar {
  return rowOf(
    values.map(({ type }, i) => ({ name: `f${i + 1}`, type })),
    values,
  );
}
