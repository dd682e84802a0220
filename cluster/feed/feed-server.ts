/**
 * Answers the pulls of change feeds, for the ranges that this node leads. It keeps nothing between two pulls, and adds
 * no work to a commit: recent changes are read from the memtables, and older ones from disk.
 *
 * A pull of a prompt feed is held until there is something to report. It may also ask to close a timestamp.
 */
import { bulkSizes } from '../../base/bulk-sizes.ts';
import { ByteWriter } from '../../base/bytes.ts';
import type { Cancellation } from '../../base/cancellation.ts';
import type { Env } from '../../base/env/env.ts';
import { attemptNode, type NodeId, type RangeId } from '../../base/ids.ts';
import { isFenceKey, isTablePrefix, TABLES_SPAN } from '../../base/kv/keyspace.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { reached } from '../../base/sim-hooks/probe.ts';
import { Slots } from '../../base/slots.ts';
import { intersectSpans, spanContains, type Span } from '../../base/span.ts';
import { maxTimestamp, TS_MAX, type Timestamp } from '../../base/timestamp.ts';
import { ignoreDamagedEntry } from '../../storage/engine/engine.ts';
import type { Mvcc } from '../../storage/mvcc/mvcc.ts';
import type { LeaderState } from '../leader/leader-state.ts';
import { excludesNewWrites, type Published } from '../leader/reads/close-timestamp.ts';
import type { FeedAnswer, FeedPull, FeedSection } from '../protocol/bodies/feeds.ts';
import { HOLD_MS, writeChange } from '../protocol/bodies/feeds.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';
import type { RaftGroup } from '../store/raft-group.ts';
import type { Store } from '../store/store.ts';
import type { Transport } from '../transport/transport.ts';
import { resolvedAt } from './resolved-timestamp.ts';
import { threshold } from '../../base/thresholds.ts';

export interface FeedServerPorts {
  readonly env: Pick<Env, 'clock' | 'log' | 'scheduler'>;
  readonly store: Pick<Store, 'groupsIn' | 'onProgress' | 'quiet'>;
  readonly mvcc: Pick<Mvcc, 'changes' | 'getMany' | 'hasChangesInMemory'>;
  readonly closedTs: (range: RangeId) => Timestamp;
  readonly isUp: (node: NodeId) => boolean;
}

/** The part of a pulled span that lies in one range that this node leads. */
interface Part extends Span {
  readonly group: RaftGroup;
  readonly leader: LeaderState;
  readonly after: Timestamp;
  readonly resolved: Timestamp;
  /** The replica as it was when `resolved` was determined. The part is void if either changes. */
  readonly generation: number;
  readonly installs: number;
}

/** A scan of the disk pins the memtables, so a node runs only this many at once. */
const DISK_SCANS_MAX = threshold('feed-server.DISK_SCANS_MAX', 2, 1);
/** The most ranges that one pull scans on disk. It goes on to another range only if the last one fit into a page. */
const SCANS_PER_PULL = threshold('feed-server.SCANS_PER_PULL', 16, 1);
/** The minimum time between two rounds of heartbeats on demand. */
const CLOSING_MS = 1;

export class FeedServer {
  readonly #ports: FeedServerPorts;
  /** Wakes the held pulls. */
  readonly #held = new Set<() => void>();
  /** The ranges that need a heartbeat to close a timestamp. A round is scheduled while there are any. */
  readonly #toConfirm = new Set<RaftGroup>();
  #lastRoundMs = Number.NEGATIVE_INFINITY;
  #lastDemandMs = Number.NEGATIVE_INFINITY;
  readonly #diskScans = new Slots(DISK_SCANS_MAX.value);

  constructor(ports: FeedServerPorts) {
    this.#ports = ports;
  }

  serve(transport: Pick<Transport, 'register'>): void {
    transport.register(MESSAGES.feedPull, (pull, call) =>
      this.#answer(pull, pull.mayHold ? call.cancellation() : undefined),
    );
    this.#ports.store.onProgress(() => {
      if (this.#held.size > 0) for (const wake of this.#held) wake();
    });
  }

  async #answer(pull: FeedPull, cancellation: Cancellation | undefined): Promise<FeedAnswer> {
    // FEED-2: the timestamp was published before the pull arrived.
    const demand = { ts: pull.closeAt, atMs: this.#ports.env.clock.monotonicMs() };
    let led = this.#ledParts(pull, demand);
    let isRecovering = false;
    for (const part of led.parts) {
      if (this.#recoverBlockers(part)) isRecovering = true;
      if (part.resolved < demand.ts) this.#confirmLeadership(part.group, demand.atMs);
    }
    const isDue = (): boolean => {
      const { parts, lacksExpected } = led;
      if (lacksExpected || parts.some((part) => this.#mayHaveNewChanges(part))) return true;
      const behind = parts.filter(({ after }) => after < demand.ts);
      return behind.length > 0 && behind.every(({ resolved }) => resolved >= demand.ts);
    };
    if (cancellation !== undefined && !isDue()) {
      await this.#hold(cancellation, () => {
        led = this.#ledParts(pull, demand);
        return isDue();
      });
      if (cancellation.isCancelled) return { sections: [], hasMore: false };
      led = this.#ledParts(pull, demand);
    }
    return { ...(await this.#read(led.parts, pull)), isRecovering };
  }

  /** Resolves when `isDue` returns true after some progress of a range, on cancellation, or after `HOLD_MS`. */
  #hold(cancellation: Cancellation, isDue: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      const check = (): void => {
        if (isDue()) finish();
      };
      const finish = (): void => {
        this.#held.delete(check);
        timer.cancel();
        resolve();
      };
      const timer = this.#ports.env.scheduler.after(HOLD_MS, finish);
      this.#held.add(check);
      if (cancellation.isCancelled) finish();
      else cancellation.onCancel(finish);
    });
  }

  /** Returns the parts in key order, and whether the reader expects this node to lead keys that it does not lead. */
  #ledParts(pull: FeedPull, demand: Published): { parts: Part[]; lacksExpected: boolean } {
    const { store, closedTs } = this.#ports;
    const parts: Part[] = [];
    let lacksExpected = false;
    for (const span of pull.spans) {
      let covered = span.start;
      for (const group of store.groupsIn(span)) {
        const { replica, state } = group;
        const { leaderState: leader, installs } = replica;
        const led = intersectSpans(span, state.descriptor);
        if (leader?.isServing !== true || !group.hasData || led === undefined) continue;
        let closed = closedTs(group.rangeId);
        const isWanted = demand.ts > maxTimestamp(closed, state.maxTs);
        if (isWanted && (isBroken('FEED-2') || excludesNewWrites(replica, demand)))
          closed = demand.ts;
        const { start, end } = led;
        const { after } = span;
        const { generation } = state.descriptor;
        const resolved = maxTimestamp(after, resolvedAt(replica, leader, led, closed));
        parts.push({ start, end, group, leader, after, resolved, generation, installs });
        if (covered === start) covered = end;
      }
      lacksExpected ||= span.isExpected && covered < span.end;
    }
    return { parts, lacksExpected };
  }

  /**
   * Whether the part may have changes to report. Writes elsewhere in its range do not count if that is cheap to tell.
   */
  #mayHaveNewChanges(part: Part): boolean {
    if (!mayHaveChanges(part)) return false;
    return this.#ports.mvcc.hasChangesInMemory(part, part.after) ?? true;
  }

  /** Returns whether any recovery was started. */
  #recoverBlockers(part: Part): boolean {
    const isStarted = part.leader.pending
      .writersOf(part, TS_MAX)
      .map((holder) =>
        part.group.replica.recoverIfSuspect(
          holder,
          this.#ports.isUp(attemptNode(holder.attemptId)),
        ),
      );
    return isStarted.includes(true);
  }

  /** Schedules a heartbeat that leaves strictly after `sinceMs`. Its replies then allow the range to be closed. */
  #confirmLeadership(group: RaftGroup, sinceMs: number): void {
    const { clock, scheduler } = this.#ports.env;
    const send = (): void => {
      const now = clock.monotonicMs();
      if (now <= this.#lastDemandMs || now < this.#lastRoundMs + CLOSING_MS) {
        scheduler.after(CLOSING_MS, sendNow);
      } else sendNow();
    };
    const sendNow = (): void => {
      reached('feed: closed a timestamp on demand');
      this.#lastRoundMs = clock.monotonicMs();
      this.#ports.store.quiet.sendHeartbeats([...this.#toConfirm]);
      this.#toConfirm.clear();
    };
    if (this.#toConfirm.size === 0) scheduler.defer(send);
    this.#toConfirm.add(group);
    this.#lastDemandMs = sinceMs;
  }

  /**
   * Reads up to one page from memory and one from disk, the parts that are furthest behind first. Recent changes thus
   * keep flowing while old ones are fetched, and do not leave memory meanwhile.
   */
  async #read(parts: readonly Part[], pull: FeedPull): Promise<FeedAnswer> {
    const sections: FeedSection[] = [];
    let roomBytes = bulkSizes.feedBatchBytes.value;
    let scanRoomBytes = bulkSizes.feedBatchBytes.value;
    let scanCount = 0;
    let hasMore = false;
    for (const part of parts.toSorted((a, b) => a.after - b.after)) {
      const { start, end, after, resolved } = part;
      if (!isIntact(part)) continue;
      // The absence of versions proves nothing below the GC threshold. A Raft snapshot may have come without them.
      if (mayHaveChanges(part) && isTooOld(part)) {
        sections.push(tooOld(part));
        continue;
      }
      const inMemory = mayHaveChanges(part) && this.#ports.mvcc.hasChangesInMemory(part, after);
      if (inMemory === false) {
        sections.push({ start, end, resolved });
        continue;
      }
      const isScan = inMemory === undefined;
      const limitBytes = isScan ? scanRoomBytes : roomBytes;
      if (limitBytes <= 0) {
        hasMore = true;
        sections.push({ start, end, resolved: after });
        continue;
      }
      const read = (): Promise<FeedSection | undefined> => this.#page(part, pull, limitBytes);
      const section = await (isScan ? this.#diskScans.run(read) : read()).catch(ignoreDamagedEntry);
      if (section === undefined) continue;
      sections.push(section);
      if (section.end < end) sections.push({ start: section.end, end, resolved: after });
      const isCut = section.end < end || section.resolved < resolved;
      hasMore ||= isCut;
      const bytes = section.changes?.length ?? 0;
      if (!isScan) roomBytes -= bytes;
      else
        scanRoomBytes = isCut || ++scanCount === SCANS_PER_PULL.value ? 0 : scanRoomBytes - bytes;
    }
    return { sections: sections.sort((a, b) => (a.start < b.start ? -1 : 1)), hasMore };
  }

  /** Returns the first page of the part's changes, or undefined if the replica changed during the read. */
  async #page(part: Part, pull: FeedPull, limitBytes: number): Promise<FeedSection | undefined> {
    const { wantsOld, wantsFences = false } = pull;
    const { start, end, after, resolved: upTo } = part;
    const { state } = part.group;
    if (!isIntact(part)) return undefined;
    const query = {
      span: { start, end },
      after,
      upTo,
      wantsOld,
      keepsReferences: true,
      limitBytes,
    };
    const page = await this.#ports.mvcc.changes(query);
    if (!isIntact(part)) return undefined;
    if (isTooOld(part)) return tooOld(part);
    const out = new ByteWriter();
    for (const change of page.changes) {
      const { key } = change;
      const isFence = spanContains(TABLES_SPAN, key) && isFenceKey(key, state.descriptor.start);
      if (!isFence || (wantsFences && isTablePrefix(key))) writeChange(out, change);
    }
    return { start, end: page.end, resolved: page.upTo, changes: out.view() };
  }
}

function mayHaveChanges({ group, after, resolved }: Part): boolean {
  return resolved > after && group.state.lastWriteTs > after;
}

function isTooOld({ group, after }: Part): boolean {
  return after < group.state.threshold;
}

function tooOld({ start, end, group, after }: Part): FeedSection {
  return { start, end, resolved: after, threshold: group.state.threshold };
}

/** Whether the replica still has the data for which the part's timestamp was determined. */
function isIntact({ group, generation, installs }: Part): boolean {
  const isSame =
    group.state.descriptor.generation === generation && group.replica.installs === installs;
  return isSame && group.hasData && !group.isRetired;
}
