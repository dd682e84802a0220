/** Compiles aggregate calls and grouping keys for the aggregation operators. */
import { must } from '../../../base/assert.ts';
import type { AggregateCallRel, SortKeyRel } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { columnsIn, isVolatile } from '../../algebra/walk.ts';
import { constant } from '../../binder/expressions/coerce.ts';
import type { CompiledNumbers } from '../scans/compile-numbers.ts';
import { compileNumbers } from '../scans/compile-numbers.ts';
import type { Frame } from '../frame.ts';
import type { RowEnv, Evaluate } from '../../compile/row-env.ts';
import { evaluateIn, predicateIn } from '../../compile/row-env.ts';
import { compareKeys } from '../../exec/key-order.ts';
import type { AggregateCall } from '../../exec/operators/aggregate-operator.ts';
import { rowKeyFor } from '../../exec/row-keys.ts';
import type { GroupColumns } from '../../exec/vectors/selected-groups.ts';
import { mergingOf } from '../../functions/aggregates/partial-aggregates.ts';
import { INT4, isIntegerType } from '../../types/sql-type.ts';
import { compileSortKeys } from './sort-keys.ts';
import { withCollationAs } from '../../algebra/collated.ts';
import { compileCopy } from '../../compile/compile-scalar.ts';
import { countedColumnOf } from '../../algebra/content-uses.ts';

type Call = Omit<AggregateCallRel, 'column'>;

/**
 * Compiles an aggregate call. `env` describes the input rows. `ofGroup` describes the grouping values, which the direct
 * arguments of an ordered-set aggregate can use.
 */
export function compileCall(
  call: Call,
  env: RowEnv,
  ofGroup: RowEnv,
): (frame: Frame) => AggregateCall {
  const { aggregate } = call;
  const { ofSorted, finish } = aggregate;
  const direct = compileDirect(call, ofGroup);
  const counted = countedColumnOf(call);
  const args = counted ? [compileCopy(counted, env)] : call.args.map((arg) => env.compile(arg));
  const numbers = numbersOf(call, env);
  const decimalSlot = numbers && decimalSlotOf(call, env);
  const filter = call.filter && env.compile(call.filter);
  const distinct = call.isDistinct ? rowKeyFor(call.args.map((arg) => arg.type)) : undefined;
  const keys = compileSortKeys(aggregateOrder(call), env);
  return (frame) => {
    const orderBy = keys.map((key) => key(frame));
    return {
      ofSorted: ofSorted && {
        direct: direct.map((each) => each(frame)),
        start: (count, values) =>
          ofSorted.result({ count, direct: values, compare: (a, b) => compareKeys(orderBy, a, b) }),
      },
      aggregate: { ...aggregate, final: (state) => aggregate.final(state, frame.ctx) },
      finish: finish && ((state) => finish(state, frame.ctx)),
      args: args.map((arg) => evaluateIn(arg, frame)),
      numbers: numbers && ((selection) => numbers(selection, frame)),
      decimalSlot,
      filter: filter && predicateIn(filter, frame),
      distinct,
      orderBy,
    };
  };
}

/**
 * Builds the final phase of a two-phase aggregate, which merges the partial states found in `slot` of its input rows.
 */
export function mergingCall({ aggregate }: Call, slot: number, { ctx }: Frame): AggregateCall {
  return {
    aggregate: { ...mergingOf(aggregate), final: (state) => aggregate.final(state, ctx) },
    args: [(row) => row[slot] ?? null],
    filter: undefined,
    distinct: undefined,
    orderBy: [],
  };
}

export function groupColumns(
  groupBy: readonly Scalar[],
  env: RowEnv,
): (frame: Frame) => GroupColumns | undefined {
  if (groupBy.length === 0 || groupBy.some(isVolatile)) return () => undefined;
  const ids = new Set(groupBy.flatMap((key) => [...columnsIn(key)]));
  const slots = [...ids].flatMap((id) => env.slotOf(id) ?? []);
  const isNumber = ({ type }: Scalar): boolean => isIntegerType(type) || type.name === 'date';
  const only = groupBy.length === 1 ? groupBy.find(isNumber) : undefined;
  const numbers = only && compileNumbers(only, env);
  return (frame) => ({ slots, numbers: numbers && ((selection) => numbers(selection, frame)) });
}

/**
 * Compiles the argument for vectorized aggregation. This requires a call with at most one argument and no FILTER,
 * DISTINCT or ORDER BY.
 */
function numbersOf(call: Call, env: RowEnv): CompiledNumbers | undefined {
  const { aggregate, args, filter, isDistinct, orderBy } = call;
  const isPlain = filter === undefined && !isDistinct && orderBy.length === 0 && args.length <= 1;
  if (!isPlain || aggregate.stepNumbers === undefined) return undefined;
  return compileNumbers(args[0] ?? constant(INT4, 0), env);
}

function decimalSlotOf({ aggregate, args: [arg] }: Call, env: RowEnv): number | undefined {
  const isColumn = aggregate.stepDecimals !== undefined && arg?.kind === 'column';
  return isColumn ? env.slotOf(arg.id) : undefined;
}

/**
 * Returns the order of the aggregate's input. With DISTINCT, an aggregate whose result shows the order, such as
 * `array_agg`, also sorts by its arguments.
 */
function aggregateOrder({ aggregate, args, isDistinct, orderBy }: Call): readonly SortKeyRel[] {
  if (!isDistinct || !aggregate.keepsRows) return orderBy;
  const byValue = args.map((expr) => ({ expr, isDescending: false, isNullsFirst: false }));
  return [...orderBy, ...byValue];
}

/**
 * Compiles the direct arguments of an ordered-set aggregate. For a hypothetical-set aggregate, they become the sort key
 * of the hypothetical row.
 */
function compileDirect(
  { aggregate, direct = [], orderBy }: Call,
  env: RowEnv,
): readonly ((frame: Frame) => Evaluate)[] {
  if (aggregate.ofSorted?.isHypothetical === true) {
    const keys = orderBy.map((key, i) => ({
      ...key,
      expr: withCollationAs(key.expr, must(direct[i])),
    }));
    return compileSortKeys(keys, env).map((key) => (frame) => key(frame).evaluate);
  }
  return direct.map((each) => {
    const compiled = env.compile(each);
    return (frame) => evaluateIn(compiled, frame);
  });
}
