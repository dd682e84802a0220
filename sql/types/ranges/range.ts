/**
 * Range and multirange values. Both are handled as a sorted list of non-empty spans that neither overlap nor touch. A
 * range has at most one span.
 *
 * A range datum is a record whose fields sort in range order (see `representation` in sql-type.ts). A multirange datum is an
 * array of such records.
 */
import { must } from '../../../base/assert.ts';
import { SqlError, outOfRange } from '../../errors/sql-error.ts';
import { listArray } from '../arrays/array.ts';
import { comparatorFor } from '../compare.ts';
import type { Comparator } from '../compare.ts';
import type { ArrayValue, Datum } from '../datum.ts';
import { boundTypeOf } from '../sql-type.ts';
import { displayName } from '../type-registry.ts';
import type { SqlType } from '../sql-type.ts';
import { addDays } from '../datetime/temporal.ts';
import { threshold } from '../../../base/thresholds.ts';

export interface Bound {
  /** The bound's value, or null if this side is unbounded. */
  readonly value: Datum;
  readonly isInclusive: boolean;
  readonly isLower: boolean;
}

export interface Span {
  readonly lower: Bound;
  readonly upper: Bound;
}

/** Values of the first field of a range datum: whether the range is empty, has no lower bound, or has one. */
const KIND = { empty: 0, unbounded: 1, bounded: 2 } as const;
const EMPTY = listArray([KIND.empty, null, false, null, false]);

export function lowerBound(value: Datum, isInclusive: boolean): Bound {
  return { value, isInclusive: isInclusive && value !== null, isLower: true };
}

export function upperBound(value: Datum, isInclusive: boolean): Bound {
  return { value, isInclusive: isInclusive && value !== null, isLower: false };
}

/** Returns the span of a range datum, or undefined if the range is empty. */
export function spanOf(datum: Datum): Span | undefined {
  const [kind, lower = null, isExclusive, upper = null, isInclusive] = (datum as ArrayValue)
    .elements;
  if (kind === KIND.empty) return undefined;
  return {
    lower: lowerBound(lower, isExclusive === false),
    upper: upperBound(upper, isInclusive === true),
  };
}

/** Returns the range datum for a span. Undefined gives the empty range. */
export function rangeOf(span: Span | undefined): ArrayValue {
  if (span === undefined) return EMPTY;
  const { lower, upper } = span;
  const kind = lower.value === null ? KIND.unbounded : KIND.bounded;
  return listArray([kind, lower.value, !lower.isInclusive, upper.value, upper.isInclusive]);
}

/** The spans of longer multiranges are cached, because a constant or a parameter is tested once for each row. */
const FEW_SPANS = threshold('range.FEW_SPANS', 4, 0);
const knownSpans = new WeakMap<ArrayValue['elements'], readonly Span[]>();

export function spansOf(type: SqlType, datum: Datum): readonly Span[] {
  if (type.name === 'multirange') {
    const { elements } = datum as ArrayValue;
    const isLong = elements.length > FEW_SPANS.value;
    let spans = isLong ? knownSpans.get(elements) : undefined;
    if (spans === undefined) {
      spans = elements.map((range) => must(spanOf(range)));
      if (isLong) knownSpans.set(elements, spans);
    }
    return spans;
  }
  const span = spanOf(datum);
  return span === undefined ? [] : [span];
}

export function multirangeOf(spans: readonly Span[]): ArrayValue {
  return listArray(spans.map(rangeOf));
}

/** Returns the smallest span that covers all the sorted spans, including the gaps between them. */
export function hullOf(spans: readonly Span[]): Span | undefined {
  const [first, last] = [spans[0], spans.at(-1)];
  if (first === undefined || last === undefined) return undefined;
  return { lower: first.lower, upper: last.upper };
}

/** Returns the next value of a discrete subtype: int4, int8 or date. */
function successor(type: SqlType, value: Datum): Datum {
  if (type.name === 'date') return addDays(value as number, 1);
  if (value === (type.name === 'int4' ? 2 ** 31 - 1 : 2n ** 63n - 1n)) {
    throw outOfRange(displayName(type));
  }
  return typeof value === 'bigint' ? value + 1n : (value as number) + 1;
}

/** Compares and normalizes the bounds of a range or multirange type. */
export class BoundOrder {
  readonly #type: SqlType;
  readonly #compare: Comparator;
  readonly #isDiscrete: boolean;

  constructor(type: SqlType) {
    this.#type = boundTypeOf(type);
    this.#compare = comparatorFor(this.#type);
    const isBuiltIn = type.enumeration === undefined;
    this.#isDiscrete = isBuiltIn && ['int4', 'int8', 'date'].includes(this.#type.name);
  }

  /** Compares two bounds by position. Each can be a lower or an upper bound. */
  compare(a: Bound, b: Bound): number {
    if (a.value === null || b.value === null) return infinitySign(a) - infinitySign(b);
    return this.#compare(a.value, b.value) || exclusiveOffset(a) - exclusiveOffset(b);
  }

  /** Returns whether `lower` starts exactly where `upper` ends, with no gap or overlap. */
  touches(upper: Bound, lower: Bound): boolean {
    if (upper.value === null || lower.value === null) return false;
    return upper.isInclusive !== lower.isInclusive && this.#compare(upper.value, lower.value) === 0;
  }

  /**
   * Returns the canonical span between two bounds, or undefined if it is empty. Throws 22000 if the bounds are
   * reversed.
   */
  span(lower: Bound, upper: Bound): Span | undefined {
    if (
      lower.value !== null &&
      upper.value !== null &&
      this.#compare(lower.value, upper.value) > 0
    ) {
      const message = 'range lower bound must be less than or equal to range upper bound';
      throw new SqlError('22000', message);
    }
    if (this.compare(lower, upper) > 0) return undefined;
    if (!this.#isDiscrete) return { lower, upper };
    const span = { lower: this.#canonical(lower), upper: this.#canonical(upper) };
    return this.compare(span.lower, span.upper) > 0 ? undefined : span;
  }

  /** Sorts spans and merges those that overlap or touch, as a multirange requires. */
  merged(spans: readonly Span[]): Span[] {
    const merged: Span[] = [];
    for (const span of spans.toSorted((a, b) => this.compare(a.lower, b.lower))) {
      const last = merged.at(-1);
      if (last === undefined || this.#hasGap(last.upper, span.lower)) merged.push(span);
      else if (this.compare(span.upper, last.upper) >= 0) {
        merged[merged.length - 1] = { lower: last.lower, upper: span.upper };
      }
    }
    return merged;
  }

  #hasGap(upper: Bound, lower: Bound): boolean {
    return this.compare(upper, lower) < 0 && !this.touches(upper, lower);
  }

  /** Makes a discrete lower bound inclusive and an upper bound exclusive. Infinite dates are left unchanged. */
  #canonical(bound: Bound): Bound {
    const { value, isInclusive, isLower } = bound;
    const isFinite = value !== null && value !== Infinity && value !== -Infinity;
    if (!isFinite || isInclusive === isLower) return bound;
    return { value: successor(this.#type, value), isInclusive: isLower, isLower };
  }
}

/** Returns -1 for an unbounded lower bound, 1 for an unbounded upper bound, and 0 for a bound with a value. */
function infinitySign({ value, isLower }: Bound): number {
  return value !== null ? 0 : isLower ? -1 : 1;
}

/**
 * Returns the position of a bound relative to its value: 0 if inclusive, 1 for an exclusive lower bound, and -1 for an
 * exclusive upper bound.
 */
function exclusiveOffset({ isInclusive, isLower }: Bound): number {
  return isInclusive ? 0 : isLower ? 1 : -1;
}
