/**
 * Batched lookups run a correlated plan once for many outer rows, each of which is a frame. Every node computes the rows
 * of all frames before its parent starts, so the reads of one table share their requests, and no operators are opened.
 *
 * A batch is only an attempt. A node may decline a frame, for example because it has many rows. The whole batch is
 * discarded if it runs out of memory or an expression fails. Those frames then run through `PlanNode.open` when their
 * rows are needed, and only that run raises errors. This is correct because the plan has no side effects (`canBatch`),
 * both runs read the same snapshot, and the reads of both are validated.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Rel } from '../../algebra/rel.ts';
import { canRepeat, mayBeObservedRel, relsIn } from '../../algebra/walk.ts';
import { evaluatingWhile } from '../../exec/evaluation-wait.ts';
import { MemoryBudget, rowBytes } from '../../exec/memory-budget.ts';
import { Yielder } from '../../exec/operator.ts';
import type { Row } from '../../types/datum.ts';
import type { Frame } from '../frame.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The rows that `open` would return for one frame, or undefined if the frame was declined. */
export type Answer = readonly Row[] | undefined;

/** Returns one answer for each frame. The caller uses only the first `most` rows of each, so the others may be missing. */
export type LookUps = (
  frames: readonly Frame[],
  batch: LookUpBatch,
  most: number,
) => Steps<Answer[]>;

export const NO_ROWS: readonly Row[] = [];

/** A scan declines a frame with more rows. Its operator is then as fast, and does not hold them all. */
export const FRAME_ROWS_MAX = threshold('batch.FRAME_ROWS_MAX', 256, 2);

/** The limit on the rows of all nodes in one batch. `work_mem` applies if it is lower. */
const BYTES_MAX = threshold('batch.BYTES_MAX', 16 << 20, 512);

/** Returns true if the outer values alone determine the rows, and nothing can observe when they are computed. */
export function canBatch(rel: Rel): boolean {
  const hasState = relsIn(rel).some(({ kind }) => kind === 'shared' || kind === 'working');
  return !hasState && canRepeat(rel) && !mayBeObservedRel(rel);
}

/** The memory and the time slice of one batch at a time. */
export class LookUpBatch {
  readonly yielder: Yielder;
  /** The outer rows that are certain to be looked up from now on, as a multiple of those in this batch. */
  scale = 0;
  readonly #bytesMax: number;
  readonly #budget: MemoryBudget;
  readonly #memo: Frame['memo'];
  #published: object[] | undefined;

  constructor({ execution, memo }: Frame) {
    const workMemBytes = Math.min(execution.workMemBytes, BYTES_MAX.value);
    this.yielder = new Yielder(execution);
    this.#bytesMax = workMemBytes;
    this.#budget = new MemoryBudget('batch of lookups', { workMemBytes, memory: execution.memory });
    this.#memo = memo;
  }

  get usedFraction(): number {
    return this.#budget.bytes / this.#bytesMax;
  }

  charge(bytes: number, count: number): void {
    if (!this.#budget.tryAdd(bytes, count)) this.#budget.fail();
  }

  keep(row: Row): Row {
    this.charge(rowBytes(row), 1);
    return row;
  }

  /** Stores a value in the memo until the batch is reset. */
  publish(key: object, value: unknown): void {
    this.#memo.set(key, value);
    (this.#published ??= []).push(key);
  }

  reset(): void {
    this.#budget.reset();
    this.#published?.forEach((key) => this.#memo.delete(key));
    this.#published = undefined;
  }

  /**
   * Maps the items of each frame until it has `most` results. An undefined result is left out. Each call of `change` is
   * an evaluation, which may wait.
   */
  *map<From, To>(
    frames: readonly Frame[],
    lists: readonly (readonly From[] | undefined)[],
    change: (item: From, frame: Frame) => To | undefined,
    most = Infinity,
  ): Steps<(To[] | undefined)[]> {
    const mapped: (To[] | undefined)[] = [];
    let results: To[] = [];
    let at = 0;
    const step = (): boolean => {
      const list = lists[mapped.length];
      if (list !== undefined && at < list.length) {
        const result = change(list[at] as From, must(frames[mapped.length]));
        if (result !== undefined) results.push(result);
        if (++at < list.length && results.length < most) return true;
      }
      mapped.push(list && results);
      results = [];
      at = 0;
      return mapped.length < lists.length;
    };
    if (lists.length > 0) yield* evaluatingWhile(step, this.yielder);
    return mapped;
  }
}
