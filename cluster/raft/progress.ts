/**
 * The leader's view of one peer's replication progress. The peer is in one of three states:
 *
 * - `probe`: the leader is searching for the last index at which the logs match, one append at a time.
 * - `replicate`: appends are pipelined, up to a limit, without waiting for acknowledgments.
 * - `snapshot`: the peer needs entries that the log no longer has. Nothing is sent until the snapshot's result is
 *   reported.
 *
 * Invariant: `0 <= match < next`.
 */
import { assert } from '../../base/assert.ts';
import type { NodeId } from '../../base/ids.ts';
import { threshold } from '../../base/thresholds.ts';

export type ProgressState = 'probe' | 'replicate' | 'snapshot';

/** Bounds the appends that a peer which is catching up has ahead of its heartbeats and of other ranges' messages. */
const INFLIGHT_BYTES_MAX = threshold('progress.INFLIGHT_BYTES_MAX', 4 << 20, 1000);

export class Progress {
  readonly peer: NodeId;
  /** Highest index at which the peer's durable log is known to match the leader's. */
  match = 0;
  /** Time at which `match` last advanced. */
  matchedAt = Number.NEGATIVE_INFINITY;
  /** Index of the next entry to send. */
  next: number;
  state: ProgressState = 'probe';
  /** True if the peer has replied since the last quorum check. */
  isActive = false;
  /** True if the peer may have lost data. It receives the log, but does not count toward any quorum (ADR 0018). */
  abstains = false;
  /** Ticks since the peer's last reply in this term. */
  quietTicks = 0;
  /** Ticks for which the peer has lacked entries and acknowledged none. */
  stalledTicks = 0;
  /** True if the peer's last reply asked for a pause of bulk writes. */
  isCongested = false;
  /** True if the peer's last reply said that its disk is full. It gets no entries, and the log does not wait for it. */
  isFull = false;
  /** In the `probe` state, true while an append is outstanding or the peer is unreachable. The next reply clears it. */
  isPaused = false;
  /** In the `snapshot` state, true once a `Ready` batch has requested the snapshot. */
  isSnapshotAsked = false;
  /** True while older entries are being read from the durable log. No appends are sent until they arrive. */
  isReading = false;
  /** The last entry read from the durable log for this peer. It provides `prevTerm` for the next append. */
  lastRead: { readonly index: number; readonly term: number } | undefined;
  /** Send time of the newest message that the peer has acknowledged in this term. */
  ackedSentAt = Number.NEGATIVE_INFINITY;
  /** Time at which the last append was sent. */
  appendedAt = Number.NEGATIVE_INFINITY;
  /** Last index of each unacknowledged append, oldest first. */
  readonly inflight: number[] = [];
  /** The sizes of those appends, and their sum. */
  readonly #inflightSizes: number[] = [];
  #inflightBytes = 0;

  constructor(peer: NodeId, next: number) {
    this.peer = peer;
    this.next = next;
  }

  /**
   * Records a reply from the peer. Returns false if the reply is outdated: a newer reply had a different `abstains`
   * flag.
   */
  onHeard(sentAt: number, abstains: boolean, lastIndex: number): boolean {
    if (abstains !== this.abstains) {
      // This reply is not newer than one already received in the peer's current state, so ignore it.
      if (sentAt <= this.ackedSentAt) return false;
      this.abstains = abstains;
      // Probe the peer's log from scratch. Either the peer has lost its old log, or its acknowledgments only start to
      // count now.
      this.match = 0;
      this.become('probe');
      this.next = lastIndex + 1;
    }
    this.isActive = true;
    this.quietTicks = 0;
    if (sentAt > this.ackedSentAt) this.ackedSentAt = sentAt;
    return true;
  }

  canSend(inflightMax: number): boolean {
    if (this.state === 'snapshot' || this.isReading || this.isFull) return false;
    return this.state === 'probe' ? !this.isPaused : !this.isWindowFull(inflightMax);
  }

  isWindowFull(inflightMax: number): boolean {
    return this.inflight.length >= inflightMax || this.#inflightBytes >= INFLIGHT_BYTES_MAX.value;
  }

  /** Stops counting the oldest append as being in flight. */
  freeOldest(): void {
    this.inflight.shift();
    this.#inflightBytes -= this.#inflightSizes.shift() ?? 0;
  }

  /** Returns true if the peer is in the `replicate` state and is not slow to acknowledge appends. */
  isPrompt(now: number, waitMaxMs: number): boolean {
    if (this.state !== 'replicate' || this.isFull) return false;
    return this.inflight.length === 0 || now - this.ackedSentAt < waitMaxMs;
  }

  /** Records that an append was sent with entries up to index `last`. */
  onSent(last: number, now: number, bytes: number): void {
    this.appendedAt = now;
    if (this.state === 'probe') this.isPaused = true;
    else if (last >= this.next) {
      this.next = last + 1;
      this.#inflightSizes.push(bytes);
      this.#inflightBytes += bytes;
      this.inflight.push(last);
    }
  }

  /** Records a successful append. Returns true if the match index advanced. */
  onAccepted(index: number, now: number): boolean {
    while (this.inflight.length > 0 && (this.inflight[0] ?? 0) <= index) this.freeOldest();
    this.isPaused = false;
    const hasAdvanced = index > this.match;
    if (hasAdvanced) {
      this.match = index;
      this.matchedAt = now;
      this.stalledTicks = 0;
    }
    if (this.next <= index) this.next = index + 1;
    if (this.state === 'probe' || (this.state === 'snapshot' && hasAdvanced))
      this.become('replicate');
    assert(this.match < this.next, 'RAFT-3: match < next');
    return hasAdvanced;
  }

  /** Handles a rejection of the append that followed `prevIndex`. Returns false if the rejection is stale. */
  onRefused(prevIndex: number, agreeMax: number, sentAt: number): boolean {
    if (this.state === 'snapshot') return false;
    // A fresh rejection at or below `match` means that the peer lost acknowledged entries. This happens if the last
    // batch of its log was corrupted and then discarded as a torn write.
    if (prevIndex <= this.match && sentAt > this.matchedAt) this.match = 0;
    else if (this.#isStaleRejection(prevIndex)) return false;
    this.become('probe');
    this.next = Math.max(this.match + 1, Math.min(prevIndex, agreeMax + 1));
    return true;
  }

  /**
   * A rejection at `match` is not stale while later entries are in flight. The rejected append overtook its
   * predecessor, and the peer has dropped its entries.
   */
  #isStaleRejection(prevIndex: number): boolean {
    if (this.state !== 'replicate') return prevIndex !== this.next - 1;
    return prevIndex < this.match || this.next === this.match + 1;
  }

  /**
   * Pauses replication to an unreachable peer. A peer that is already being probed keeps its `next`. Its `match` may
   * still be unknown, and restarting from there would force a snapshot.
   */
  onUnreachable(): void {
    if (this.state === 'replicate') this.become('probe');
    this.isPaused = true;
  }

  become(state: ProgressState): void {
    this.state = state;
    this.isPaused = false;
    this.isSnapshotAsked = false;
    this.isReading = false;
    this.inflight.length = 0;
    this.#inflightSizes.length = 0;
    this.#inflightBytes = 0;
    if (state === 'probe') this.next = this.match + 1;
  }
}
