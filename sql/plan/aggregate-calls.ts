/** Calls of aggregates and the keys of their groups, ready for an operator. */
import { must } from '../../src/base/assert.ts';
import type { AggregateCallRel, SortKeyRel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { constant } from '../binder/coerce.ts';
import type { CompiledNumbers } from './compile-numbers.ts';
import { compileNumbers } from './compile-numbers.ts';
import type { Frame } from '../compile/frame.ts';
import type { RowEnv } from '../compile/row-env.ts';
import { evaluateIn, predicateIn } from '../compile/row-env.ts';
import { compareKeys } from '../exec/key-order.ts';
import type { Evaluate } from '../exec/operator.ts';
import type { AggregateCall } from '../exec/operators/aggregate-operator.ts';
import { rowKeyFor } from '../exec/row-keys.ts';
import type { GroupColumns } from '../exec/vectors/selected-groups.ts';
import { mergingOf } from '../functions/partial-aggregates.ts';
import type { Row } from '../types/datum.ts';
import { INT4, isIntegerType } from '../types/sql-type.ts';
import { compileSortKeys } from './sort-keys.ts';

type Call = Omit<AggregateCallRel, 'column'>;

/** `env`: over the rows. `ofGroup`: over the values of a group. */
export function compileCall(
  call: Call,
  env: RowEnv,
  ofGroup: RowEnv,
): (frame: Frame) => AggregateCall {
  const { aggregate } = call;
  const { ofSorted, finish } = aggregate;
  const direct = compileDirect(call, ofGroup);
  const args = call.args.map((arg) => env.compile(arg));
  const numbers = numbersOf(call, env);
  const filter = call.filter && env.compile(call.filter);
  const distinct = call.isDistinct ? rowKeyFor(call.args.map((arg) => arg.type)) : undefined;
  const keys = compileSortKeys(aggregateOrder(call), env);
  return (frame) => {
    const orderBy = keys.map((key) => key(frame));
    const compare = (a: Row, b: Row): number => compareKeys(orderBy, a, b);
    return {
      ...(ofSorted && {
        ofSorted: {
          direct: direct.map((each) => each(frame)),
          start: (count, values) => ofSorted.result({ count, direct: values, compare }),
        },
      }),
      aggregate: { ...aggregate, final: (state) => aggregate.final(state, frame.ctx) },
      finish: finish && ((state) => finish(state, frame.ctx)),
      args: args.map((arg) => evaluateIn(arg, frame)),
      numbers: numbers && ((selection) => numbers(selection, frame)),
      filter: filter && predicateIn(filter, frame),
      distinct,
      orderBy,
    };
  };
}

/** The same call over rows that have partial states of it in a slot. */
export function mergingCall({ aggregate }: Call, slot: number, { ctx }: Frame): AggregateCall {
  return {
    aggregate: { ...mergingOf(aggregate), final: (state) => aggregate.final(state, ctx) },
    args: [(row) => row[slot] ?? null],
    filter: undefined,
    distinct: undefined,
    orderBy: [],
  };
}

export function groupColumns(groupBy: readonly Scalar[], env: RowEnv): GroupColumns | undefined {
  const slots = groupBy.flatMap((key) => (key.kind === 'column' ? (env.slotOf(key.id) ?? []) : []));
  if (slots.length < groupBy.length) return undefined;
  const isNumber = ({ type }: Scalar): boolean => isIntegerType(type) || type.name === 'date';
  return { slots, isNumber: groupBy.length === 1 && groupBy.every(isNumber) };
}

/** Of a call that takes each row's one argument as it comes. */
function numbersOf(call: Call, env: RowEnv): CompiledNumbers | undefined {
  const { aggregate, args, filter, isDistinct, orderBy } = call;
  const isPlain = filter === undefined && !isDistinct && orderBy.length === 0 && args.length <= 1;
  if (!isPlain || aggregate.stepNumbers === undefined) return undefined;
  return compileNumbers(args[0] ?? constant(INT4, 0), env);
}

/** What DISTINCT leaves is in order where the aggregate shows it. */
function aggregateOrder({ aggregate, args, isDistinct, orderBy }: Call): readonly SortKeyRel[] {
  if (!isDistinct || !aggregate.keepsRows) return orderBy;
  const byValue = args.map((expr) => ({ expr, isDescending: false, isNullsFirst: false }));
  return [...orderBy, ...byValue];
}

/** Of a row that may be among the others, what it is compared by. */
function compileDirect(
  { aggregate, direct = [], orderBy }: Call,
  env: RowEnv,
): readonly ((frame: Frame) => Evaluate)[] {
  if (aggregate.ofSorted?.isHypothetical === true) {
    const keys = orderBy.map((key, i) => ({ ...key, expr: must(direct[i]) }));
    return compileSortKeys(keys, env).map((key) => (frame) => key(frame).evaluate);
  }
  return direct.map((each) => {
    const compiled = env.compile(each);
    return (frame) => evaluateIn(compiled, frame);
  });
}
