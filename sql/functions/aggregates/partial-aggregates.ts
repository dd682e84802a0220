/**
 * Two-phase aggregation. The partial phase returns its state as a value, and the final phase merges those states. This
 * is supported only where the state is a few datums and the result does not depend on how the rows are partitioned,
 * which excludes floating-point sums.
 */
import type { ArrayValue, Datum } from '../../types/datum.ts';
import type { ResolvedAggregate } from '../function-types.ts';

const EXACT = /^(count|sum|avg|min|max|any_value|every|bool_\w+|bit_\w+|stddev\w*|var\w+)$/;

type State = Record<string, Datum>;

export function supportsPartialAggregation({ name, stepFloats }: ResolvedAggregate): boolean {
  return EXACT.test(name) && stepFloats === undefined;
}

/** Returns the partial phase of an aggregate. Its result is an array of the state's fields. */
export function partialOf(aggregate: ResolvedAggregate): ResolvedAggregate {
  const final = (state: unknown): ArrayValue => {
    const elements = aggregate.partial?.(state) ?? Object.values(state as State);
    return { lengths: [elements.length], lowerBounds: [1], elements };
  };
  return { ...aggregate, final };
}

/** Returns the final phase of an aggregate, which takes results of `partialOf` as its input. */
export function mergingOf(aggregate: ResolvedAggregate): ResolvedAggregate {
  const step = (state: unknown, [partial]: readonly Datum[]): unknown => {
    const { elements } = partial as ArrayValue;
    const other = aggregate.init() as State;
    Object.keys(other).forEach((field, i) => (other[field] = elements[i] ?? null));
    return aggregate.merge(state, other);
  };
  return { ...aggregate, step, stepNumbers: undefined, stepDecimals: undefined };
}
