/** Prefetches for the correlated subqueries of a join condition. A task evaluates them for the pairs of one left row. */
import type { Steps } from '../../../base/steps.ts';
import type { Compiled } from '../../compile/frame.ts';
import { evaluating } from '../../exec/evaluation-wait.ts';
import type { Operator } from '../../exec/operator.ts';
import type { JoinShape } from '../../exec/operators/join-operators.ts';
import type { Row } from '../../types/datum.ts';
import type { Frame } from '../frame.ts';
import { runaheadIn, subqueryRunahead } from '../speculative-frames.ts';

export interface Pairs {
  readonly condition: Compiled;
  readonly slots: Readonly<Record<'left' | 'right', readonly number[]>>;
  /** Opens the right side of a lookup join, whose operator does not have the candidates of later rows. */
  readonly lookUp: ((left: Row, copy: Frame) => Operator) | undefined;
}

export function pairRunahead(
  pairs: Pairs,
  frame: Frame,
  expected: number | undefined,
): JoinShape['runahead'] {
  return (candidatesOf) =>
    runaheadIn(
      frame,
      (left: Row, copy) => evaluatePairs(pairs, left, candidatesOf(left), copy),
      expected,
    );
}

function* evaluatePairs(
  { condition, slots, lookUp }: Pairs,
  left: Row,
  known: readonly Row[],
  copy: Frame,
): Steps<void> {
  const right = lookUp?.(left, copy);
  try {
    const candidates = (right && (yield* right.next())) ?? known;
    const pairs = candidates.map((row) => [...pick(left, slots.left), ...pick(row, slots.right)]);
    const runahead = subqueryRunahead([condition], copy);
    for (const [at, pair] of pairs.entries()) {
      const steps = evaluating(() => condition(pair, copy));
      yield* runahead?.during(steps, pairs, at) ?? steps;
    }
  } finally {
    right?.close();
  }
}

function pick(row: Row, slots: readonly number[]): Row {
  return slots.map((slot) => row[slot] ?? null);
}
