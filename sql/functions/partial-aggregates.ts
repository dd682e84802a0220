/**
 * Aggregates in two steps: parts of a group's rows become states, as values, which are then merged. Only those whose state is
 * a few datums, and whose result is the same however the rows are parted: not sums of floats.
 */
import type { ArrayValue, Datum } from '../types/datum.ts';
import type { ResolvedAggregate } from './function-types.ts';

const EXACT = /^(count|sum|avg|min|max|every|bool_\w+|bit_\w+|stddev\w*|var\w+)$/;

type State = Record<string, Datum>;

export function hasParts({ name, stepFloats }: ResolvedAggregate): boolean {
  return EXACT.test(name) && stepFloats === undefined;
}

/** Its result is the state: the fields, as the elements of an array. */
export function partialOf(aggregate: ResolvedAggregate): ResolvedAggregate {
  const final = (state: unknown): ArrayValue => {
    const elements = Object.values(state as State);
    return { lengths: [elements.length], lowerBounds: [1], elements };
  };
  return { ...aggregate, final };
}

/** Its argument is a result of `partialOf`. */
export function mergingOf(aggregate: ResolvedAggregate): ResolvedAggregate {
  const step = (state: unknown, [partial]: readonly Datum[]): unknown => {
    const { elements } = partial as ArrayValue;
    const other = aggregate.init() as State;
    Object.keys(other).forEach((field, i) => (other[field] = elements[i] ?? null));
    return aggregate.merge(state, other);
  };
  return { ...aggregate, step, stepNumbers: undefined };
}
