/**
 * Orders writes after latest reads (TXN-5). A latest read has no timestamp that would push later writes above it. So a
 * write takes its timestamp only after a gather that began after the last latest read of its keys. While the write
 * gathers, its keys are *guarded*: new latest reads of them wait.
 *
 * A gather *covers* the reads that arrived before it began. Every clock round of this node is a gather, whatever its
 * purpose. A new leader's initial gather covers the reads that earlier leaders served.
 *
 * TXN-5: the guard lists the reads that are not covered yet. A write can ignore those of other keys. It can also
 * ignore those that its gateway sent before the transaction began, because the transaction's own gather covers them.
 */
import { ChurnMap } from '../../../base/collections/churn-map.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { lowerBound } from '../../../base/collections/sorted-map.ts';
import type { AttemptId, TxnId } from '../../../base/ids.ts';
import { attemptTime, txnNode } from '../../../base/ids.ts';
import type { ReadOrigin } from '../../protocol/requests.ts';
import type { QuorumClock } from '../../clock/quorum-clock.ts';
import type { Key, Span } from '../../../base/span.ts';
import { KEY_MAX, KEY_MIN, spanContains, spansOverlap } from '../../../base/span.ts';
import { threshold } from '../../../base/thresholds.ts';

export interface GuardedKeys {
  readonly keys: readonly Key[];
  readonly spans: readonly Span[];
}

/** The keys or the span of a latest read. */
export type ReadKeys = { readonly keys: readonly Key[] } | { readonly span: Span };

export type GuardClock = Pick<QuorumClock, 'lastBegun' | 'lastFinished'>;

interface GuardedReplica {
  readonly host: { readonly clock: GuardClock };
  canGatherAlone(): boolean;
}

interface UncoveredRead {
  readonly read: ReadKeys;
  readonly number: number;
  /** The last clock round that began before the read. */
  readonly round: number;
  readonly origin: ReadOrigin | undefined;
}

/** The most keys and spans in the list of uncovered reads. Beyond that, they count as one read of the whole range. */
const UNCOVERED_MAX = threshold('latest-read-guard.UNCOVERED_MAX', 256, 1);
const EVERYTHING: ReadKeys = { span: { start: KEY_MIN, end: KEY_MAX } };

export class LatestReadGuard {
  /** The number of latest reads admitted in this term. They are numbered from 1. */
  #readCount = 0;
  /** The value of `#readCount` when the most recent completed gather began. */
  #coveredReads = 0;
  readonly #guarded = new ChurnMap<GuardedKeys, true>();
  readonly #keyCounts = new ChurnMap<Key, number>();
  #waiters: (() => void)[] = [];

  /** In order of arrival. */
  #uncovered: UncoveredRead[] = [];
  #uncoveredKeys = 0;

  noteRead(read: ReadKeys, clock: GuardClock, origin?: ReadOrigin): void {
    this.dropCovered(clock);
    this.#uncoveredKeys += sizeOf(read);
    const isFull = this.#uncoveredKeys > UNCOVERED_MAX.value;
    if (isFull) [this.#uncovered, this.#uncoveredKeys] = [[], sizeOf(EVERYTHING)];
    this.#uncovered.push({
      read: isFull ? EVERYTHING : read,
      number: ++this.#readCount,
      round: clock.lastBegun,
      origin: isFull ? undefined : origin,
    });
  }

  /** Drops the reads that a clock round has covered from the list. */
  dropCovered(clock: GuardClock): void {
    let count = 0;
    for (const { read, number, round } of this.#uncovered) {
      if (number > this.#coveredReads && round >= clock.lastFinished) break;
      this.#coveredReads = Math.max(this.#coveredReads, number);
      this.#uncoveredKeys -= sizeOf(read);
      count++;
    }
    if (count > 0) this.#uncovered.splice(0, count);
  }

  /**
   * Returns whether the transaction's own gather covers every uncovered read of these keys, which must be in ascending
   * order (TXN-5).
   */
  areCoveredFor(txnId: TxnId, keys: readonly Key[]): boolean {
    const beganAt = attemptTime(txnId as string as AttemptId);
    return this.#uncovered.every(({ read, origin }) => {
      const isOwn = origin?.sender.isExpired === false && origin.sender.node === txnNode(txnId);
      if (isOwn && (origin.stamp < beganAt || isBroken('TXN-5 own gather'))) return true;
      if ('keys' in read) return read.keys.every((key) => keys[lowerBound(keys, key)] !== key);
      return (keys[lowerBound(keys, read.span.start)] ?? read.span.end) >= read.span.end;
    });
  }

  /** Whether a latest read has been admitted since the last completed gather began. */
  get needsGather(): boolean {
    return this.#coveredReads < this.#readCount && !isBroken('TXN-5');
  }

  /**
   * Returns true if a write may proceed without a clock round: no gather is needed, or this node can gather locally
   * (CLOCK-5). Otherwise the write must call `gather` first.
   */
  tryCover(replica: GuardedReplica): boolean {
    if (!this.needsGather) return true;
    if (replica.canGatherAlone()) this.#coveredReads = this.#readCount;
    this.dropCovered(replica.host.clock);
    return this.#coveredReads === this.#readCount;
  }

  /**
   * Gathers the quorum clock, which covers all latest reads admitted so far. Throws `unavailable` if no majority
   * replies.
   */
  async gather(clock: QuorumClock): Promise<void> {
    const before = this.#readCount;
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

  blocks(read: ReadKeys): boolean {
    if (this.#guarded.size === 0) return false;
    for (const { spans } of this.#guarded.keys()) {
      for (const span of spans) {
        if (
          'keys' in read
            ? read.keys.some((key) => spanContains(span, key))
            : spansOverlap(span, read.span)
        )
          return true;
      }
    }
    if ('keys' in read) return read.keys.some((key) => this.#keyCounts.has(key));
    for (const key of this.#keyCounts.keys()) if (spanContains(read.span, key)) return true;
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

function sizeOf(read: ReadKeys): number {
  return 'keys' in read ? Math.max(1, read.keys.length) : 1;
}
