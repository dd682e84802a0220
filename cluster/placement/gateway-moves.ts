/**
 * Moves a leader to its main gateway where the network's latency is no reason to. A request to another node still costs
 * CPU time on both nodes. The gateway decides whether it has room, because several leaders may ask it at once.
 */
import type { Env } from '../../base/env/env.ts';
import type { NodeId } from '../../base/ids.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';
import type { RaftGroup } from '../store/raft-group.ts';
import type { Transport } from '../transport/transport.ts';
import { type RequestCounts, countOf, mainGatewayIn } from './leader-stats.ts';

/** A node must be the main gateway in this many successive polls. */
const POLLS_MIN = 3;
/** A node takes no leadership that would make its main thread busier than this. */
const BUSY_SHARE_MAX = 0.9;
/** The part of a leader's CPU time that moves. The rest goes into the messages that the move saves, or into replication. */
const MOVED_SHARE = 0.5;

export interface GatewayMovePorts {
  readonly env: Pick<Env, 'clock'>;
  readonly self: NodeId;
  /** A node that is stopping accepts no work. */
  readonly signal: AbortSignal;
  readonly transport: Pick<Transport, 'ask' | 'register'>;
  /** Returns whether the node could lead the range now, and would do so as well as this one, except for CPU time. */
  readonly mayLead: (group: RaftGroup, node: NodeId, counts: RequestCounts) => boolean;
  readonly transfer: (group: RaftGroup, to: NodeId) => void;
}

export class GatewayMoves {
  readonly #ports: GatewayMovePorts;
  #sampled = { ms: -Infinity, cpuMs: 0 };
  /** The share of the last poll interval in which this node's main thread was running. */
  #busyShare = 0;
  /** The work that this node has accepted in the current interval, and in the last one. It is not measured in full yet. */
  #promised: [current: number, last: number] = [0, 0];

  constructor(ports: GatewayMovePorts) {
    this.#ports = ports;
    ports.transport.register(MESSAGES.placementOffer, (share) => this.#accepts(share));
  }

  /** `led` are the awake ranges that this node leads. */
  poll(led: readonly RaftGroup[], nowMs: number): void {
    const { env, self, transport, mayLead, transfer } = this.#ports;
    const cpuMs = env.clock.cpuMs?.() ?? 0;
    this.#busyShare = (cpuMs - this.#sampled.cpuMs) / (nowMs - this.#sampled.ms);
    this.#sampled = { ms: nowMs, cpuMs };
    this.#promised = [0, this.#promised[0]];
    const polled = led.flatMap((group) => {
      const watch = group.replica.leaderState?.watch;
      return watch === undefined ? [] : [{ group, watch, counts: watch.takeRecent() }];
    });
    const total = polled.reduce((sum, { counts }) => sum + countOf(counts), 0);
    for (const { group, watch, counts } of polled) {
      const gateway = mainGatewayIn(counts);
      watch.gatewayPolls = gateway === watch.gateway ? watch.gatewayPolls + 1 : 1;
      watch.gateway = gateway;
      if (gateway === undefined || gateway === self || watch.gatewayPolls < POLLS_MIN) continue;
      if (!mayLead(group, gateway, counts)) continue;
      const share = (this.#busyShare * MOVED_SHARE * countOf(counts)) / total;
      void transport.ask(gateway, MESSAGES.placementOffer, share).then((isAccepted) => {
        const isSameTerm = group.replica.leaderState?.watch === watch;
        if (isAccepted === true && isSameTerm && mayLead(group, gateway, counts))
          transfer(group, gateway);
      });
    }
  }

  #accepts(share: number): boolean {
    if (this.#ports.signal.aborted) return false;
    const [current, last] = this.#promised;
    if (this.#busyShare + current + last + share > BUSY_SHARE_MAX) return false;
    this.#promised[0] += share;
    return true;
  }
}
