/**
 * Orders writes after latest reads (TXN-5). A latest read has no timestamp that would push later writes above it. So a
 * write takes its timestamp only after a gather that began after the last latest read of its keys. While the write
 * gathers, its keys are *guarded*: new latest reads of them wait.
 *
 * Latest reads are counted per range, not per key. If none has arrived since the last completed gather began, a write
 * needs no new gather. A new leader's initial gather covers the reads that earlier leaders served.
 */
import { ChurnMap } from '../../../base/collections/churn-map.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import type { QuorumClock } from '../../clock/quorum-clock.ts';
import type { Key, Span } from '../../../base/span.ts';
import { spanContains, spansOverlap } from '../../../base/span.ts';

export interface GuardedKeys {
  readonly keys: readonly Key[];
  readonly spans: readonly Span[];
}

export class LatestReadGuard {
  /** The number of latest reads admitted in this term. */
  #reads = 0;
  /** The value of `#reads` when the most recent completed gather began. */
  #coveredReads = 0;
  readonly #guarded = new ChurnMap<GuardedKeys, true>();
  readonly #keyCounts = new ChurnMap<Key, number>();
  #waiters: (() => void)[] = [];

  noteRead(): void {
    this.#reads++;
  }

  /** Latest reads are numbered from 1. This is the number of the last one. */
  get readCount(): number {
    return this.#reads;
  }

  /** The number of the last latest read that a completed gather covers. */
  get coveredCount(): number {
    return this.#coveredReads;
  }

  /** Whether a latest read has been admitted since the last completed gather began. */
  get needsGather(): boolean {
    return this.#coveredReads < this.#reads && !isBroken('TXN-5');
  }

  /**
   * Returns true if a write may proceed without a clock round: no gather is needed, or this node can gather locally
   * (CLOCK-5). Otherwise the write must call `gather` first.
   */
  tryCover(clock: QuorumClock): boolean {
    if (!this.needsGather) return true;
    if (clock.gatherLocally() === undefined) return false;
    this.#coveredReads = this.#reads;
    return true;
  }

  /**
   * Gathers the quorum clock, which covers all latest reads admitted so far. Throws `unavailable` if no majority
   * replies.
   */
  async gather(clock: QuorumClock): Promise<void> {
    const before = this.#reads;
    await clock.tryGather();
    this.#coveredReads = Math.max(this.#coveredReads, before);
  }

  /** Blocks latest reads of these keys until `leave` is called. */
  enter(guarded: GuardedKeys): void {
    this.#guarded.set(guarded, true);
    for (const key of guarded.keys) this.#keyCounts.set(key, (this.#keyCounts.get(key) ?? 0) + 1);
  }

  leave(guarded: GuardedKeys): void {
    if (!this.#guarded.delete(guarded)) return;
    for (const key of guarded.keys) {
      const count = (this.#keyCounts.get(key) ?? 0) - 1;
      if (count > 0) this.#keyCounts.set(key, count);
      else this.#keyCounts.delete(key);
    }
    this.#wake();
  }

  blocksKey(key: Key): boolean {
    if (this.#guarded.size === 0) return false;
    if (this.#keyCounts.has(key)) return true;
    for (const { spans } of this.#guarded.keys()) {
      if (spans.some((span) => spanContains(span, key))) return true;
    }
    return false;
  }

  blocksSpan(span: Span): boolean {
    if (this.#guarded.size === 0) return false;
    for (const key of this.#keyCounts.keys()) if (spanContains(span, key)) return true;
    for (const { spans } of this.#guarded.keys()) {
      if (spans.some((each) => spansOverlap(each, span))) return true;
    }
    return false;
  }

  /** Resolves the next time that any write stops guarding its keys. */
  whenUnguarded(): Promise<void> {
    return new Promise((resolve) => this.#waiters.push(resolve));
  }

  clear(): void {
    this.#guarded.clear();
    this.#keyCounts.clear();
    this.#wake();
  }

  #wake(): void {
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const wake of waiters) wake();
  }
}
