/**
 * The newest roster that this node has heard of: from its own transactions, its replica of the system range, or a peer. It is
 * in force at once, written down soon, and told to every peer that has not confirmed it. Nothing is said of the founders' one.
 */
import type { NodeId } from '../../src/base/ids.ts';
import type { Env } from '../../src/env/env.ts';
import type { Transport } from '../transport/transport.ts';
import { TransportError } from '../transport/transport.ts';
import type { Roster } from './roster.ts';
import { decodeRoster } from './roster.ts';

export interface RosterPorts {
  readonly env: Env;
  readonly self: NodeId;
  readonly transport: Transport;
  /** Resolves when it is durable. */
  readonly save: (roster: Roster) => Promise<void>;
  /** The row, as far as it is applied here. */
  readonly appliedRow: () => Uint8Array | undefined;
  /** False: this node may have lost what its clock has vouched for. */
  readonly takesPart: () => boolean;
  readonly onFatal: (error: unknown) => void;
}

const METHOD = 'roster.tell';
const TELL_TIMEOUT_MS = 2000;

export class RosterKeeper {
  readonly #ports: RosterPorts;
  #current: Roster;
  #peers: readonly NodeId[];
  #saved: Promise<void> = Promise.resolve();
  /** The version that a peer has confirmed, or is being told, on this connection. */
  readonly #told = new Map<NodeId, number>();
  readonly #listeners: ((roster: Roster) => void)[] = [];

  constructor(ports: RosterPorts, roster: Roster) {
    this.#ports = ports;
    this.#current = roster;
    this.#peers = this.#peersIn(roster);
    ports.transport.register(METHOD, (body) => {
      // Nobody may be waiting for the answer; a failure ends the node.
      return this.adopt(body as Roster).then(ports.takesPart, () => false);
    });
    ports.transport.onPeerChange((peer) => this.#told.delete(peer));
  }

  get current(): Roster {
    return this.#current;
  }

  /** All members but this one. */
  get peers(): readonly NodeId[] {
    return this.#peers;
  }

  onChange(listener: (roster: Roster) => void): void {
    this.#listeners.push(listener);
  }

  /** Resolves when this one, or a newer one, is durable. */
  adopt(roster: Roster): Promise<void> {
    if (roster.version <= this.#current.version) return this.#saved;
    const { env, save, transport, onFatal } = this.#ports;
    this.#current = roster;
    this.#peers = this.#peersIn(roster);
    this.#saved = this.#saved.then(() => save(roster));
    this.#saved.catch(onFatal);
    const nodes = roster.nodes.map(({ id }) => id);
    env.log.info({ version: roster.version, nodes, ...roster.acceptors }, 'roster: has changed');
    // Also those that are struck off, while there still is a connection.
    this.#tellAll();
    transport.flush();
    for (const listener of this.#listeners) listener(roster);
    return this.#saved;
  }

  /** To be called now and then. */
  look(): void {
    const row = this.#ports.appliedRow();
    if (row !== undefined) this.adopt(decodeRoster(row)).catch(this.#ports.onFatal);
    this.#tellAll();
  }

  /** True: the node has this roster or a newer one durably, takes part, and this node's clock is at or above what its was then. */
  async confirmAt(node: NodeId): Promise<boolean> {
    const { self, transport, takesPart } = this.#ports;
    if (node === self) return this.#saved.then(takesPart);
    try {
      const options = { timeoutMs: TELL_TIMEOUT_MS };
      return (await transport.call(node, METHOD, this.#current, options)) === true;
    } catch (error) {
      if (!(error instanceof TransportError)) throw error;
      this.#told.delete(node);
      return false;
    }
  }

  #tellAll(): void {
    const { version } = this.#current;
    for (const peer of this.#ports.transport.peersUp()) {
      if ((this.#told.get(peer) ?? 0) >= version) continue;
      this.#told.set(peer, version);
      this.confirmAt(peer).catch(this.#ports.onFatal);
    }
  }

  #peersIn({ nodes }: Roster): readonly NodeId[] {
    return nodes.flatMap(({ id }) => (id === this.#ports.self ? [] : id));
  }
}
