/**
 * Set operations on ranges and multiranges. Each operand is a sorted list of spans (see range.ts), so the operations
 * take linear time at most. Leading spans that cannot matter are skipped by a binary search.
 */
import { must } from '../../../base/assert.ts';
import type { Bound, BoundOrder, Span } from './range.ts';

type Spans = readonly Span[];

export function intersection(order: BoundOrder, a: Spans, b: Spans): Span[] {
  const shared: Span[] = [];
  if (a[0] === undefined || b[0] === undefined) return shared;
  let [i, j] = [firstReaching(order, a, b[0].lower), firstReaching(order, b, a[0].lower)];
  for (let [x, y] = [a[i], b[j]]; x !== undefined && y !== undefined; [x, y] = [a[i], b[j]]) {
    const lower = order.compare(x.lower, y.lower) >= 0 ? x.lower : y.lower;
    const upper = order.compare(x.upper, y.upper) <= 0 ? x.upper : y.upper;
    if (order.compare(lower, upper) <= 0) shared.push({ lower, upper });
    if (upper === x.upper) i++;
    else j++;
  }
  return shared;
}

export function difference(order: BoundOrder, a: Spans, b: Spans): Span[] {
  return intersection(order, a, complement(b));
}

export function overlap(order: BoundOrder, a: Spans, b: Spans): boolean {
  return intersection(order, a, b).length > 0;
}

export function contains(order: BoundOrder, outer: Spans, inner: Spans): boolean {
  let i = inner[0] === undefined ? 0 : firstReaching(order, outer, inner[0].upper);
  return inner.every(({ lower, upper }) => {
    let around = outer[i];
    while (around !== undefined && order.compare(around.upper, upper) < 0) around = outer[++i];
    return around !== undefined && order.compare(around.lower, lower) <= 0;
  });
}

/** Returns the position of the first span that does not end before `bound`. */
function firstReaching(order: BoundOrder, spans: Spans, bound: Bound): number {
  let [low, high] = [0, spans.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (order.compare(must(spans[middle]).upper, bound) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

function complement(spans: Spans): Span[] {
  const gaps: Span[] = [];
  let lower: Bound = { value: null, isInclusive: false, isLower: true };
  for (const span of spans) {
    if (span.lower.value !== null) gaps.push({ lower, upper: otherSide(span.lower) });
    if (span.upper.value === null) return gaps;
    lower = otherSide(span.upper);
  }
  return [...gaps, { lower, upper: { value: null, isInclusive: false, isLower: false } }];
}

function otherSide({ value, isInclusive, isLower }: Bound): Bound {
  return { value, isInclusive: !isInclusive, isLower: !isLower };
}
