/**
 * Spreads the directory of ranges by gossip. A leader reports its range when it begins to serve, and whenever the
 * descriptor changes. Every gateway puts the reports into its router's cache, so its first request for a range usually
 * goes to the right node. A wrong hint costs only a redirect, because each replica checks every request.
 *
 * While the initial membership is in effect, every node has a replica of every range, and no hints are sent.
 */
import type { Env } from '../../../base/env/env.ts';
import type { NodeId } from '../../../base/ids.ts';
import type { Gossip } from '../../gossip/gossip.ts';
import type { RangeHint } from '../../protocol/gossip-topics.ts';
import { TOPICS } from '../../protocol/gossip-topics.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { RaftGroup } from '../../store/raft-group.ts';
import type { Store } from '../../store/store.ts';
import type { Transport } from '../../transport/transport.ts';
import type { RangeRouter } from './range-router.ts';

export interface RangeHintsPorts {
  readonly env: Pick<Env, 'scheduler'>;
  readonly self: NodeId;
  readonly gossip: Gossip;
  readonly store: Pick<Store, 'groups' | 'quiet'>;
  readonly transport: Pick<Transport, 'isUp' | 'onPeerChange'>;
  readonly router: RangeRouter;
  /** Returns false while the initial membership is in effect. */
  readonly isNeeded: () => boolean;
  /** If false, this node passes hints on, but its router learns no leaders from them. */
  readonly isUsed: boolean;
}

const POLL_MS = 100;

export class RangeHints {
  readonly #ports: RangeHintsPorts;
  /** The ranges that have been awake since the last poll. Undefined until hints are first needed. */
  #toExamine: Set<RaftGroup> | undefined;
  readonly #reported = new WeakMap<RaftGroup, { descriptor: RangeDescriptor; term: number }>();
  /** The leader that the newest hint names for each range. */
  readonly #leaders = new Map<number, NodeId>();
  #isStopped = false;

  constructor(ports: RangeHintsPorts) {
    const { gossip, store, transport, router } = ports;
    this.#ports = ports;
    gossip.onOffer(
      TOPICS.range,
      (hint) => this.#onHint(hint),
      (range) => this.#keep(range),
    );
    store.quiet.onAwake((group) => this.#toExamine?.add(group));
    // After a restart, a hint can arrive before the connection to its leader is open.
    transport.onPeerChange((peer, isUp) => {
      if (!isUp) return;
      for (const [range, leader] of this.#leaders) {
        if (leader === peer && router.leaderOf(range) === undefined) this.#noteLeader(range, peer);
      }
    });
  }

  start(): void {
    if (this.#isStopped) return;
    const { env, store, isNeeded } = this.#ports;
    env.scheduler.after(POLL_MS, () => this.start());
    if (!isNeeded()) return;
    for (const group of this.#toExamine ?? store.groups()) this.#report(group);
    this.#toExamine = new Set(store.quiet.awake());
  }

  stop(): void {
    this.#isStopped = true;
  }

  #report(group: RaftGroup): void {
    if (group.replica.leaderState?.isServing !== true) return;
    const { descriptor } = group.state;
    const { term } = group.raft;
    const last = this.#reported.get(group);
    if (last?.descriptor === descriptor && last.term === term) return;
    this.#reported.set(group, { descriptor, term });
    const { gossip, self: leader } = this.#ports;
    const version = { major: term, minor: descriptor.generation + descriptor.edition };
    gossip.offer(TOPICS.range, descriptor.rangeId, version, { descriptor, leader });
  }

  #onHint({ descriptor, leader }: RangeHint): void {
    const { router, transport, self } = this.#ports;
    router.learn([descriptor]);
    this.#leaders.set(descriptor.rangeId, leader);
    if (leader === self || transport.isUp(leader)) this.#noteLeader(descriptor.rangeId, leader);
  }

  #noteLeader(range: number, leader: NodeId): void {
    if (this.#ports.isUsed) this.#ports.router.noteLeader(range, leader);
  }

  /** Returns false, and forgets the hint, once a newer descriptor has taken the range's keys. */
  #keep(range: number): boolean {
    if (this.#ports.router.byId(range) !== undefined) return true;
    this.#leaders.delete(range);
    return false;
  }
}
