/**
 * Has every replica know up to which time its range is closed (TXN-19), so that any node can read the past without a
 * message. Twice a second a node that leads ranges publishes its clock, and tells the others which of them are closed at
 * what it has published before, each behind which entry of its log.
 *
 * Most ranges are idle most of the time: of those that were closed behind the same entry the last time nothing is said, and
 * the time moves on for all of them together (closed-book.ts). Quiet ones are not even looked at, as long as the beats that
 * stand for their heartbeats are answered (LEASE-6). Who has missed something asks that everything be said again.
 */
import type { NodeId, RangeId } from '../../src/base/ids.ts';
import { isBroken } from '../../src/base/mutant.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';
import { TS_ZERO, maxTimestamp, minTimestamp } from '../../src/base/timestamp.ts';
import type { Env } from '../../src/env/env.ts';
import type { Hlc } from '../clock/hlc.ts';
import type { QuorumClock } from '../clock/quorum-clock.ts';
import type { Published } from '../leader/closing.ts';
import { closedSince } from '../leader/closing.ts';
import type { Transport } from '../transport/transport.ts';
import type { Announcement, Position } from './closed-book.ts';
import { ClosedBook } from './closed-book.ts';
import type { RaftGroup } from './raft-group.ts';
import type { Store } from './store.ts';

export interface ClosedTimesPorts {
  readonly env: Pick<Env, 'clock' | 'scheduler'>;
  readonly self: NodeId;
  readonly transport: Pick<Transport, 'register' | 'cast' | 'peersUp'>;
  readonly clock: Pick<QuorumClock, 'tryPublish'>;
  readonly hlc: Hlc;
  readonly store: Pick<Store, 'group' | 'groups' | 'learnCommitted' | 'quiet'>;
  readonly onPublished: (ts: Timestamp) => void;
}

const TELL_MS = 500;
/** So often everything is said unasked, while ranges are awake: nodes of older versions do not ask, and keep them so. */
const WHOLE_ROUNDS = 20;

export class ClosedTimes {
  readonly #ports: ClosedTimesPorts;
  readonly #book: ClosedBook;
  #published: Published | undefined;
  #isPublishing = false;
  #number = 0;
  #isWholeWanted = true;
  /** What the others know. */
  readonly #said = new Map<RangeId, Position>();
  /** All ranges but those that have been quiet since the last look, and were closed then or led elsewhere. */
  readonly #restless = new Set<RaftGroup>();
  #everywhere = TS_ZERO;
  /** Something was said since `#everywhere` was worked out. */
  #hasNews = true;
  #isStopped = false;

  constructor(ports: ClosedTimesPorts) {
    const { store, transport } = ports;
    this.#ports = ports;
    this.#book = new ClosedBook((range) => store.group(range)?.replica);
    transport.register('ranges.closed', (body, { from }) => this.#take(from, body as Announcement));
    transport.register('ranges.missed', () => (this.#isWholeWanted = true));
    store.quiet.onAwake((group) => {
      this.#restless.add(group);
      // It may be split: both halves begin with what it knows.
      this.#book.closedTs(group.rangeId);
    });
  }

  start(): void {
    if (this.#isStopped) return;
    this.#ports.env.scheduler.after(TELL_MS, () => this.start());
    this.#announce();
    this.#publish();
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Up to where the range can be read here without asking anyone; 0: it is not known, or not here. */
  of(range: RangeId): Timestamp {
    return this.#book.closedTs(range);
  }

  /** The newest time at which every range can be read here; 0: none is known yet. */
  everywhere(): Timestamp {
    if (!this.#hasNews) return this.#everywhere;
    let lowest: Timestamp | undefined;
    for (const { rangeId } of this.#ports.store.groups()) {
      const closedTs = this.of(rangeId);
      lowest = lowest === undefined ? closedTs : minTimestamp(lowest, closedTs);
    }
    this.#hasNews = false;
    return (this.#everywhere = maxTimestamp(this.#everywhere, lowest ?? TS_ZERO));
  }

  #publish(): void {
    const { clock, env, hlc, onPublished } = this.#ports;
    if (this.#isPublishing || !this.#isLeading()) return;
    this.#isPublishing = true;
    const ts = hlc.read();
    clock.tryPublish(ts).then(
      () => {
        this.#isPublishing = false;
        this.#published = { ts, atMs: env.clock.monotonicMs() };
        onPublished(ts);
      },
      // No majority answers: the next time.
      () => (this.#isPublishing = false),
    );
  }

  #isLeading(): boolean {
    return this.#said.size > 0 || [...this.#restless].some(({ raft }) => raft.isLeader);
  }

  #announce(): void {
    const { self, store, transport, hlc } = this.#ports;
    for (const group of this.#restless) {
      const isGone = store.group(group.rangeId) !== group;
      const isOthers = isGone || (group.quiet !== undefined && !group.raft.isLeader);
      if (isOthers && !this.#said.has(group.rangeId)) this.#restless.delete(group);
    }
    const published = isBroken('TXN-19') ? { ts: hlc.read(), atMs: 0 } : this.#published;
    this.#published = undefined;
    if (published === undefined) return;
    const { closed, open } = this.#changes(published);
    const isDue = this.#number % WHOLE_ROUNDS === 0 && this.#restless.size > 0;
    const isWhole = this.#isWholeWanted || isDue;
    this.#isWholeWanted = false;
    const announcement: Announcement = {
      number: this.#number++,
      ts: published.ts,
      isWhole,
      closed: isWhole ? [...this.#said.values()] : closed,
      open: isWhole ? [] : open,
    };
    this.#take(self, announcement);
    for (const peer of transport.peersUp()) transport.cast(peer, 'ranges.closed', announcement);
  }

  /**
   * A range that has stayed quiet has had no proposal. It was offered before the last announcement, hence before this
   * publication ended: so the answer to a beat that left after that counts for it.
   */
  #changes(published: Published): Pick<Announcement, 'closed' | 'open'> {
    const { store } = this.#ports;
    if (!store.quiet.isAnsweredSince(published.atMs)) {
      for (const group of store.groups()) if (group.raft.isLeader) this.#restless.add(group);
    }
    const closed: Position[] = [];
    const open: RangeId[] = [];
    for (const group of this.#restless) {
      const { rangeId, replica } = group;
      const found = closedSince(replica, published);
      if (found === undefined) {
        if (this.#said.delete(rangeId)) open.push(rangeId);
        continue;
      }
      if (group.quiet !== undefined) this.#restless.delete(group);
      if (this.#said.get(rangeId)?.[1] === found.index) continue;
      const position: Position = [rangeId, found.index, found.term];
      this.#said.set(rangeId, position);
      closed.push(position);
    }
    return { closed, open };
  }

  #take(from: NodeId, announcement: Announcement): void {
    const { store, transport, onPublished } = this.#ports;
    // A node that leads nothing would otherwise hold all thresholds below the last write that it has applied.
    onPublished(announcement.ts);
    if (!this.#book.take(from, announcement)) {
      transport.cast(from, 'ranges.missed', true);
      return;
    }
    this.#hasNews = true;
    for (const [id, index, term] of announcement.closed) store.learnCommitted(id, { index, term });
  }
}
