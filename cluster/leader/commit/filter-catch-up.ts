/**
 * Tests the older writes to filtered spans, when they are too many for one synchronous step or no longer in memory
 * (TXN-20). It pages through each span's changes up to a timestamp below all pending writes. The validation then starts
 * again, and tests only the versions above that timestamp (filtered-reads.ts).
 *
 * It waits for no transaction, so a vote may wait for it (TXN-14).
 */
import { ROW_END } from '../../../base/kv/keyspace.ts';
import type { FilteredRead } from '../../../base/kv/read-filter.ts';
import { FILTER_STEPS_MAX, attempt, isUnaffected } from '../../../base/kv/read-filter.ts';
import type { Key } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_MAX, justBefore, minTimestamp } from '../../../base/timestamp.ts';
import { yieldToEventLoop } from '../../../storage/mvcc/maintenance/batch-writer.ts';
import type { KeyVersion } from '../../../storage/mvcc/mvcc-types.ts';
import type { Replica } from '../../replica/replica.ts';
import type { LeaderState } from '../leader-state.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The changes that are tested in one step. */
const PAGE_BYTES = threshold('filter-catch-up.PAGE_BYTES', 64 << 10, 200);
/** Each page and each change adds this to the budget, so that only costly filters exhaust it. */
const CHANGE_STEPS = 400;
/** Limits for one request, which keep it within the gateway's timeout. Beyond them, any change is a conflict. */
const PASSES_MAX = threshold('filter-catch-up.PASSES_MAX', 4, 1);
const CATCH_UP_MAX_MS = 3000;

/** The progress of one request at one leader. */
export class FilterCatchUp {
  /** For each read, a timestamp up to which no write affects it. */
  readonly validUpTo = new Map<FilteredRead, Timestamp>();
  /** The key of a write that does affect a read. */
  changedKey: Key | undefined;
  readonly #replica: Replica;
  readonly #leader: LeaderState;
  readonly #snapshot: Timestamp;
  readonly #generation: number;
  readonly #deadlineMs: number;
  readonly #budget = { stepsLeft: FILTER_STEPS_MAX.value };
  #passesLeft = PASSES_MAX.value;

  constructor(replica: Replica, leader: LeaderState, snapshot: Timestamp) {
    this.#replica = replica;
    this.#leader = leader;
    this.#snapshot = snapshot;
    this.#generation = replica.state.descriptor.generation;
    this.#deadlineMs = replica.host.env.responsive.nowMs() + CATCH_UP_MAX_MS;
  }

  /** Returns undefined if another pass cannot help. */
  start(reads: readonly FilteredRead[]): Promise<void> | undefined {
    return this.#passesLeft-- > 0 ? this.#pass(reads) : undefined;
  }

  async #pass(reads: readonly FilteredRead[]): Promise<void> {
    const { hlc, mvcc } = this.#replica.host;
    const { pending } = this.#leader;
    // Every write at or below `upTo` is applied. A new one is above the clock.
    let upTo = hlc.read();
    for (const read of reads)
      for (const { ts } of pending.writersOf(read, TS_MAX))
        upTo = minTimestamp(upTo, justBefore(ts));
    const isChanged = await mvcc.hasNewerInAny(reads, this.#snapshot);
    for (const read of reads) {
      const after = this.validUpTo.get(read) ?? this.#snapshot;
      if (upTo <= after) continue;
      if ((isChanged && !(await this.#isUnaffected(read, after, upTo))) || !this.#isReadable()) {
        this.#passesLeft = 0;
        return;
      }
      this.validUpTo.set(read, upTo);
    }
  }

  /** Each of these conditions stays false once it is false, so one check after reading is enough. */
  #isReadable(): boolean {
    const { descriptor, threshold } = this.#replica.state;
    return (
      !this.#leader.isClosed &&
      descriptor.generation === this.#generation &&
      this.#snapshot >= threshold
    );
  }

  async #isUnaffected(read: FilteredRead, after: Timestamp, upTo: Timestamp): Promise<boolean> {
    const { host, state } = this.#replica;
    const budget = this.#budget;
    const bytes = read.filter?.encode();
    const matcher = bytes && attempt(() => host.decodeFilter(bytes, budget));
    if (matcher === undefined) return false;
    const matters = ({ key, old, value }: KeyVersion): boolean =>
      key.endsWith(ROW_END)
        ? !isUnaffected(matcher, key, () => [old, value], undefined)
        : key !== state.descriptor.start;
    const left = [{ span: { start: read.start, end: read.end }, after }];
    for (let next = left.pop(); next !== undefined; next = left.pop()) {
      await yieldToEventLoop(host.env.scheduler);
      if (!this.#isReadable() || host.env.responsive.nowMs() > this.#deadlineMs) return false;
      const page = await host.mvcc.changes({
        ...next,
        upTo,
        wantsOld: true,
        limitBytes: PAGE_BYTES.value,
      });
      const earned = CHANGE_STEPS * (1 + page.changes.length);
      budget.stepsLeft = Math.min(budget.stepsLeft + earned, FILTER_STEPS_MAX.value);
      this.changedKey = page.changes.find(matters)?.key;
      if (this.changedKey !== undefined) return false;
      const { start, end } = next.span;
      if (page.end < end) left.push({ span: { start: page.end, end }, after: next.after });
      if (page.upTo < upTo) left.push({ span: { start, end: page.end }, after: page.upTo });
    }
    return true;
  }
}
