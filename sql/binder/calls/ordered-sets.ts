/**
 * Binds ordered-set and hypothetical-set aggregates, such as `percentile_cont(0.5) WITHIN GROUP (ORDER BY x)` and
 * `rank(7) WITHIN GROUP (...)`.
 */
import { must } from '../../../base/assert.ts';
import type { AggregateCallRel } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { SqlError, undefinedFunction } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import {
  isAggregateName,
  resolveAggregate,
  resolveHypothetical,
} from '../../functions/aggregates/aggregates.ts';
import type { ResolvedAggregate } from '../../functions/function-types.ts';
import { resolveFunction } from '../../functions/scalar-functions.ts';
import { resolveWindowFunction } from '../../functions/windows/window-functions.ts';
import type { FunctionCall, SortItem } from '../../parser/ast/ast.ts';
import { TEXT } from '../../types/sql-type.ts';
import { displayName } from '../../types/type-registry.ts';
import type { Placed } from '../expressions/coerce.ts';
import {
  coerceArgument,
  coerceTo,
  commonTypeOf,
  resolveUnknownAsText,
} from '../expressions/coerce.ts';
import { sortedBy } from '../expressions/collations.ts';
import type { ExprBinder } from '../expressions/expr-binder.ts';
import { requireComparable } from '../expressions/expr-binder.ts';

type OrderedSetCall = Omit<AggregateCallRel, 'column' | 'filter'>;

/** Binds a call with WITHIN GROUP. `inner` is the binder for aggregate arguments. */
export function bindOrderedSet(inner: ExprBinder, call: FunctionCall): OrderedSetCall {
  const { ctx } = inner;
  const { name, position, withinGroup } = call;
  const direct = call.args.map((arg) => inner.placed(arg));
  const sorted = withinGroup.map((item) => inner.placed(item.expr));
  const aggregate = ctx.at(position, () => resolve(call, direct, sorted));
  if (call.over !== undefined) {
    throw ctx.refused(`OVER is not supported for ordered-set aggregate ${name}`, position);
  }
  const taken = aggregate.ofSorted?.isHypothetical === true ? coerceHypothetical : asDeclared;
  const args = taken(inner, aggregate, direct, sorted);
  const orderBy = withinGroup.map((item, i) => {
    const value = must(args.sorted[i]);
    const { position: at } = must(sorted[i]);
    requireComparable(ctx, value.type, at, 'an ordering operator');
    const expr = sortedBy(ctx, value);
    return { expr, ...directionOf(item) };
  });
  return { aggregate, direct: args.direct, args: args.sorted, isDistinct: false, orderBy };
}

function directionOf(item: SortItem): { isDescending: boolean; isNullsFirst: boolean } {
  const isDescending = item.descending || item.usingOperator === '>';
  return { isDescending, isNullsFirst: item.nullsFirst ?? isDescending };
}

/** Chooses the aggregate. Overloads are resolved on the direct and the ordered arguments together. */
function resolve(
  { name }: FunctionCall,
  direct: readonly Placed[],
  sorted: readonly Placed[],
): ResolvedAggregate {
  const types = [...direct, ...sorted].map(({ scalar }) => scalar.type);
  const hypothetical = resolveHypothetical(name, types);
  const wrongCount = (hint: string): SqlError => {
    const signature = `${name}(${types.map(displayName).join(', ')})`;
    return new SqlError(SQLSTATE.UNDEFINED_FUNCTION, `function ${signature} does not exist`, {
      hint,
    });
  };
  if (hypothetical !== undefined) {
    if (direct.length === sorted.length) return hypothetical;
    throw wrongCount(
      `To use the hypothetical-set aggregate ${name}, the number of hypothetical direct arguments ` +
        `(here ${direct.length}) must match the number of ordering columns (here ${sorted.length}).`,
    );
  }
  const misplaced = (message: string): SqlError =>
    new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, message);
  if (!isAggregateName(name)) {
    if (resolveWindowFunction(name, types) !== undefined) {
      throw misplaced(`window function ${name} requires an OVER clause`);
    }
    if (resolveFunction(name, types, false) === undefined) {
      throw undefinedFunction(`${name}(${types.map(displayName).join(', ')})`);
    }
    throw misplaced(`WITHIN GROUP specified, but ${name} is not an aggregate function`);
  }
  const aggregate = resolveAggregate(name, types);
  if (aggregate.ofSorted === undefined) {
    throw misplaced(`${name} is not an ordered-set aggregate, so it cannot have WITHIN GROUP`);
  }
  const count = types.length - 1;
  if (direct.length === count) return aggregate;
  throw wrongCount(
    `There is an ordered-set aggregate ${name}, but it requires ${count} direct ` +
      `${count === 1 ? 'argument' : 'arguments'}, not ${direct.length}.`,
  );
}

interface Arguments {
  readonly direct: readonly Scalar[];
  readonly sorted: readonly Scalar[];
}

function asDeclared(
  { ctx }: ExprBinder,
  { argTypes }: ResolvedAggregate,
  direct: readonly Placed[],
  sorted: readonly Placed[],
): Arguments {
  const as = (placed: Placed, i: number): Scalar => {
    const scalar = coerceArgument(ctx, placed, argTypes[i] ?? TEXT);
    return resolveUnknownAsText(ctx, { scalar, position: placed.position });
  };
  return { direct: direct.map(as), sorted: sorted.map((each, i) => as(each, i + direct.length)) };
}

/**
 * Coerces each direct argument of a hypothetical-set aggregate, and the sort column that it is compared with, to their
 * common type.
 */
function coerceHypothetical(
  { ctx }: ExprBinder,
  _: ResolvedAggregate,
  direct: readonly Placed[],
  sorted: readonly Placed[],
): Arguments {
  const what = 'WITHIN GROUP';
  const types = sorted.map((value, i) => commonTypeOf(ctx, [value, must(direct[i])], what));
  const as = (placed: Placed, i: number): Scalar => coerceTo(ctx, placed, must(types[i]), what);
  return { direct: direct.map(as), sorted: sorted.map(as) };
}
