/**
 * Fetches the right-side matches for a lookup join. Several left rows share a batch if possible (lookups/batch.ts).
 * Otherwise the plan is opened once per left row, with runahead. No lookup is made for a left row whose own columns rule
 * out a match.
 */
import type { Steps } from '../../../base/steps.ts';
import type { Frame } from '../frame.ts';
import { MemoryBudget } from '../../exec/memory-budget.ts';
import type { Operator } from '../../exec/operator.ts';
import type {
  JoinProgress,
  LookUp,
  LookUpBatches,
  Matches,
} from '../../exec/operators/loop-joins.ts';
import type { Row } from '../../types/datum.ts';
import { must } from '../../../base/assert.ts';
import { NO_STEPS } from '../../../base/steps.ts';
import { BATCH_ROWS } from '../../exec/operator.ts';
import { mayReadRemotely, runaheadIn, skipRows } from '../speculative-frames.ts';
import { identityKey } from '../../types/identity.ts';
import { LateralCache } from './lateral-cache.ts';
import type { Answer } from '../lookups/batch.ts';
import { LookUpBatch, NO_ROWS } from '../lookups/batch.ts';
import { BatchPace, FRAMES_MIN } from '../lookups/batch-pace.ts';
import type { RightSide } from '../lookups/match-look-ups.ts';
import { matchesOf } from '../lookups/match-look-ups.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Point reads are batched for this many left rows even if the join may stop earlier. */
const POINT_READS_MIN = threshold('look-up.POINT_READS_MIN', 128, 1);
/** Under a row goal, other plans may run for this fraction of needless left rows. */
const SPARE_FRACTION = 1 / 8;

export function lookUpIn(right: RightSide, frame: Frame): LookUp {
  const { txn, speculation } = frame.execution;
  const { node, isAsked } = right;
  const task = (row: Row, copy: Frame): Steps<void> =>
    isAsked !== undefined && isAsked(row, copy) !== true
      ? NO_STEPS
      : skipRows(node.open(right.frames(row, copy)), right.isFirstOnly ? 1 : BATCH_ROWS.value);
  return {
    find: (row) => lookUp(row, right, frame),
    runahead: (expected) => runaheadIn(frame, task, expected),
    batches: node.lookUps && (txn ?? speculation) && new MatchBatches(right, frame),
  };
}

class MatchBatches implements LookUpBatches {
  readonly #right: RightSide;
  readonly #frame: Frame;
  readonly #pace: BatchPace;
  #batch: LookUpBatch | undefined;

  constructor(right: RightSide, frame: Frame) {
    this.#right = right;
    this.#frame = frame;
    this.#pace = BatchPace.of(right, frame);
  }

  sizeFor({ available, done, needed, goal }: JoinProgress): number {
    if (this.#pace.skips(1)) return 0;
    const size = Math.min(available, this.#pace.sizeIn(this.#frame));
    if (this.#right.node.isPointRead === true)
      return Math.min(size, Math.max(POINT_READS_MIN.value, (goal ?? BATCH_ROWS.value) + 3 * done));
    if (this.#frame.execution.needsExactReads === true) return 0;
    if (goal === undefined) return size < FRAMES_MIN.value ? 0 : size;
    // Runahead can look further ahead, because it adds nothing to the read set.
    if (mayReadRemotely(this.#frame)) return 0;
    const count = Math.floor(Math.min(size, Math.max(needed, done * SPARE_FRACTION)));
    return count < FRAMES_MIN.value ? 0 : count;
  }

  find(lefts: readonly Row[], { available, goal }: JoinProgress): Steps<readonly Answer[]> {
    const batch = (this.#batch ??= new LookUpBatch(this.#frame));
    batch.reset();
    batch.scale = goal === undefined ? available / lefts.length : 0;
    const steps = matchesOf(this.#right, [this.#frame], [lefts], batch);
    return this.#pace.attempt(steps, lefts.length, batch);
  }

  close(): void {
    this.#batch?.reset();
  }
}

/** The matches of a left row are streamed once this many have been collected. */
const COLLECTED_ROWS = threshold('look-up.COLLECTED_ROWS', 100, 1);

function* lookUp(
  left: Row,
  { node, frames, isAsked, isFirstOnly, cost, isCached }: RightSide,
  outer: Frame,
): Steps<Matches> {
  if (isAsked !== undefined && isAsked(left, outer) !== true)
    return { rows: NO_ROWS, rest: undefined };
  const frame = frames(left, outer);
  const cache = isCached ? LateralCache.of(node, frame) : undefined;
  const key = cache === undefined ? null : identityKey(frame.outer);
  const known = cache?.get(key);
  if (known !== undefined) return { rows: known, rest: undefined };
  outer.costBudget?.spend(cost);
  const operator = node.open(frame);
  const budget = MemoryBudget.forUnspillable('lookup join', frame.execution);
  const rows: Row[] = [];
  let counted = 0;
  let rest: Operator | undefined;
  try {
    for (let b = yield* operator.next(); b !== undefined; b = yield* operator.next()) {
      if (isFirstOnly) return { rows: b, rest };
      // The newest batch is counted by the operator that made it.
      for (; counted < rows.length; counted++) budget.addRow(must(rows[counted]));
      for (const row of b) rows.push(row);
      if (rows.length < COLLECTED_ROWS.value) continue;
      rest = operator;
      break;
    }
  } finally {
    if (rest === undefined) operator.close();
    budget.reset();
  }
  if (rest === undefined) cache?.set(key, rows);
  return { rows, rest };
}
