/**
 * Holds the newest membership record that this node has seen, whether from its own transactions, its replica of the
 * system range, or a peer. A new record takes effect immediately and is saved to disk in the background. It is also
 * sent to every peer that has not confirmed it. The bootstrap record (version 0) is never sent.
 */
import type { NodeId } from '../../base/ids.ts';
import type { Env } from '../../base/env/env.ts';
import type { Transport } from '../transport/transport.ts';
import type { MembershipRecord } from './membership-record.ts';
import { decodeMembership } from './membership-record.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';

export interface MembershipManagerPorts {
  readonly env: Env;
  readonly self: NodeId;
  readonly transport: Transport;
  /** Saves the membership record, and resolves when it is durable. */
  readonly save: (membership: MembershipRecord) => Promise<void>;
  /** Returns the membership record's row, as applied by the local replica of the system range. */
  readonly appliedRow: () => Uint8Array | undefined;
  /** Returns false if this node may have lost data, including timestamps that its clock acknowledged (NODE-1). */
  readonly isVotingMember: () => boolean;
  readonly onFatal: (error: unknown) => void;
}

export class MembershipManager {
  readonly #ports: MembershipManagerPorts;
  current: MembershipRecord;
  #peers: readonly NodeId[];
  #saved: Promise<void> = Promise.resolve();
  /** For each peer, the record version that it has confirmed, or is being sent, on the current connection. */
  readonly #sentVersions = new Map<NodeId, number>();
  readonly #listeners: ((membership: MembershipRecord) => void)[] = [];

  constructor(ports: MembershipManagerPorts, membership: MembershipRecord) {
    this.#ports = ports;
    this.current = membership;
    this.#peers = this.#peersIn(membership);
    ports.transport.register(MESSAGES.membershipRecord, (body) => {
      // The sender may not be waiting for the reply, so do not throw. `adopt` already treats a failed save as fatal.
      return this.adopt(body).then(ports.isVotingMember, () => false);
    });
    ports.transport.onPeerChange((peer) => this.#sentVersions.delete(peer));
  }

  /** Ids of all members except this node. */
  get peers(): readonly NodeId[] {
    return this.#peers;
  }

  onChange(listener: (membership: MembershipRecord) => void): void {
    this.#listeners.push(listener);
  }

  /**
   * Adopts the membership record if it is newer than the current one. Resolves when this record or a newer one is
   * durable.
   */
  adopt(membership: MembershipRecord): Promise<void> {
    if (membership.version <= this.current.version) return this.#saved;
    const { env, save, transport, onFatal } = this.#ports;
    this.current = membership;
    this.#peers = this.#peersIn(membership);
    this.#saved = this.#saved.then(() => save(membership));
    this.#saved.catch(onFatal);
    const nodes = membership.nodes.map(({ id }) => id);
    env.log.info(
      { version: membership.version, nodes, ...membership.acceptors },
      'membership: the membership record changed',
    );
    // Send the record before the listeners run, so that removed nodes get it while they are still connected.
    this.#sendToPeers();
    transport.flush();
    for (const listener of this.#listeners) listener(membership);
    return this.#saved;
  }

  /** Adopts the record from the local replica if it is newer, and updates the peers. Called periodically. */
  poll(): void {
    const row = this.#ports.appliedRow();
    if (row !== undefined) this.adopt(decodeMembership(row)).catch(this.#ports.onFatal);
    this.#sendToPeers();
  }

  /**
   * Sends the current membership record to `node`. Returns true if that node has durably stored this record or a newer
   * one, and is a voting member. The reply also advances the local clock to at least that node's clock.
   */
  async confirmAt(node: NodeId): Promise<boolean> {
    const { self, transport, isVotingMember } = this.#ports;
    if (node === self) return this.#saved.then(isVotingMember);
    const isConfirmed = await transport.ask(node, MESSAGES.membershipRecord, this.current);
    if (isConfirmed === undefined) this.#sentVersions.delete(node);
    return isConfirmed === true;
  }

  #sendToPeers(): void {
    const { version } = this.current;
    for (const peer of this.#ports.transport.peersUp()) {
      if ((this.#sentVersions.get(peer) ?? 0) >= version) continue;
      this.#sentVersions.set(peer, version);
      this.confirmAt(peer).catch(this.#ports.onFatal);
    }
  }

  #peersIn({ nodes }: MembershipRecord): readonly NodeId[] {
    return nodes.flatMap(({ id }) => (id === this.#ports.self ? [] : id));
  }
}
