/** Chooses the size of the batches at one place in a plan, and pauses them after they have failed. */
import type { Steps } from '../../../base/steps.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { BATCH_ROWS } from '../../exec/operator.ts';
import type { Frame } from '../frame.ts';
import { mayReadRemotely } from '../speculative-frames.ts';
import type { LookUpBatch } from './batch.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Fewer outer rows run one by one, which gives each scan a read filter with its outer values. */
export const FRAMES_MIN = threshold('batch-pace.FRAMES_MIN', 8, 1);
/** Larger batches are worth their memory only if they save round trips. */
const LOCAL_FRAMES_MAX = threshold('batch-pace.LOCAL_FRAMES_MAX', 128, 2);
/** A batch aims at this fraction of its memory limit, because later outer rows may have more matches. */
const MEMORY_FRACTION = 0.25;
const BACKOFF = 4;

/** The errors that do not depend on a row: connection, transaction, lock, cancellation, system and internal errors. */
const STATEMENT_ERRORS = /^(08|25|40|5[578]|72|XX)/;

export class BatchPace {
  #size = BATCH_ROWS.value;
  /** The outer rows that run one by one before the next attempt. */
  #pause = 0;
  #nextPause = FRAMES_MIN.value;

  static of(place: object, { memo }: Frame): BatchPace {
    let pace = memo.get(place) as BatchPace | undefined;
    if (pace === undefined) memo.set(place, (pace = new BatchPace()));
    return pace;
  }

  /** Returns the most outer rows for the next batch. */
  sizeIn(frame: Frame): number {
    return mayReadRemotely(frame) ? this.#size : Math.min(this.#size, LOCAL_FRAMES_MAX.value);
  }

  /** Returns true if the next `count` outer rows have to run one by one. */
  skips(count: number): boolean {
    if (this.#pause <= 0) return false;
    this.#pause -= count;
    return true;
  }

  /** Runs a batch for `count` outer rows. Returns no answers if it was discarded. */
  *attempt<T>(steps: Steps<readonly T[]>, count: number, batch: LookUpBatch): Steps<readonly T[]> {
    let answers: readonly T[] = [];
    try {
      answers = yield* steps;
      this.#size = Math.min(
        BATCH_ROWS.value,
        Math.ceil((count * MEMORY_FRACTION) / batch.usedFraction),
      );
    } catch (error) {
      if (!(error instanceof SqlError) || STATEMENT_ERRORS.test(error.sqlState)) throw error;
      batch.reset();
      this.#size = Math.ceil(count / BACKOFF);
    }
    let answered = 0;
    for (const answer of answers) if (answer !== undefined) answered++;
    if (2 * answered < count) this.#pause = this.#nextPause *= BACKOFF;
    else this.#nextPause = Math.max(FRAMES_MIN.value, this.#nextPause / 2);
    return answers;
  }
}
