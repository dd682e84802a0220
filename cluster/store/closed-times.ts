/**
 * Has every replica know up to which time its range is closed (TXN-19), so that any node can read the past without a
 * message. Twice a second a node that leads ranges publishes its clock, and tells the others which of them are closed at
 * what it has published before, each behind which entry of its log.
 *
 * Most ranges are quiet most of the time: of those that were closed behind the same entry the last time nothing is said,
 * and the time moves on for all of them together. Who has missed something waits until everything is said again.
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
import type { Store } from './store.ts';

export interface ClosedTimesPorts {
  readonly env: Pick<Env, 'clock' | 'scheduler'>;
  readonly transport: Pick<Transport, 'register' | 'cast'>;
  readonly clock: Pick<QuorumClock, 'tryPublish'>;
  readonly hlc: Hlc;
  readonly peers: () => readonly NodeId[];
  readonly store: Pick<Store, 'group' | 'groups' | 'learnCommitted'>;
  readonly onPublished: (ts: Timestamp) => void;
}

const TELL_MS = 500;
/** So often everything is said. */
const WHOLE_ROUNDS = 20;

type Position = readonly [id: RangeId, index: number, term: number];

/** What a node tells the others. */
interface Announcement {
  readonly number: number;
  readonly ts: Timestamp;
  /** `closed` are all that there are; else those that were not, or behind another entry, the last time. */
  readonly isWhole: boolean;
  readonly closed: readonly Position[];
  /** No longer among them. */
  readonly open: readonly RangeId[];
}

interface Heard {
  number: number;
  readonly closed: Map<RangeId, number>;
}

export class ClosedTimes {
  readonly #ports: ClosedTimesPorts;
  #published: Published | undefined;
  #isPublishing = false;
  #number = 0;
  /** What the others know, by range: the index of the entry. */
  readonly #said = new Map<RangeId, number>();
  readonly #heard = new Map<NodeId, Heard>();
  #everywhere = TS_ZERO;
  #isStopped = false;

  constructor(ports: ClosedTimesPorts) {
    this.#ports = ports;
    ports.transport.register('ranges.closed', (body, { from }) => {
      this.#onAnnouncement(from, body as Announcement);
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

  /** The newest time at which every range can be read here; 0: none is known yet. */
  everywhere(): Timestamp {
    let lowest: Timestamp | undefined;
    for (const { replica } of this.#ports.store.groups()) {
      const { closedTs } = replica;
      lowest = lowest === undefined ? closedTs : minTimestamp(lowest, closedTs);
    }
    return (this.#everywhere = maxTimestamp(this.#everywhere, lowest ?? TS_ZERO));
  }

  #publish(): void {
    const { clock, env, hlc, store, onPublished } = this.#ports;
    if (this.#isPublishing) return;
    const isLeading = [...store.groups()].some(({ replica }) => replica.leaderState !== undefined);
    if (!isLeading) return;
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

  #announce(): void {
    const { store, peers, transport, hlc } = this.#ports;
    const published = isBroken('TXN-19') ? { ts: hlc.read(), atMs: 0 } : this.#published;
    this.#published = undefined;
    if (published === undefined) return;
    const isWhole = this.#number % WHOLE_ROUNDS === 0;
    const before = new Map(this.#said);
    const closed: Position[] = [];
    this.#said.clear();
    for (const { replica } of store.groups()) {
      const position = closedSince(replica, published);
      if (position === undefined) continue;
      const { index, term } = position;
      const { rangeId } = replica;
      replica.state.closed.note(published.ts, index);
      if (isWhole || before.get(rangeId) !== index) closed.push([rangeId, index, term]);
      this.#said.set(rangeId, index);
    }
    const open = isWhole ? [] : [...before.keys()].filter((id) => !this.#said.has(id));
    const announcement: Announcement = {
      number: this.#number++,
      ts: published.ts,
      isWhole,
      closed,
      open,
    };
    for (const peer of peers()) transport.cast(peer, 'ranges.closed', announcement);
  }

  #onAnnouncement(from: NodeId, { number, ts, isWhole, closed, open }: Announcement): void {
    const { store } = this.#ports;
    let heard = this.#heard.get(from);
    if (isWhole) {
      heard = { number, closed: new Map() };
      this.#heard.set(from, heard);
    } else if (heard?.number !== number - 1) {
      // Something was missed.
      this.#heard.delete(from);
      return;
    }
    heard.number = number;
    for (const id of open) heard.closed.delete(id);
    for (const [id, index, term] of closed) {
      heard.closed.set(id, index);
      store.learnCommitted(id, { index, term });
    }
    for (const [id, index] of heard.closed) store.group(id)?.replica.state.closed.note(ts, index);
  }
}
