/**
 * One SQL port for all nodes of a host (`--shared-port`). The supervisor accepts each connection, and passes its file
 * descriptor to a node before any byte is read. The node then serves the client as if it had accepted the connection
 * itself: it sees the client's address, negotiates TLS, and applies its rules and limits. The session does not depend
 * on the supervisor afterward.
 *
 * A connection goes to the ready node with the fewest connections, among those that answer promptly (node-link.ts). If
 * no node is ready, it goes to one that has started, so that an operator can still connect. The last choice is a
 * starting node, which rejects the login as on its own port. While no node is listening, the port is closed, because a
 * refused connection is what makes every driver try its next host.
 *
 * A cancel request arrives on a new connection, and so at any node. That node forwards it through the supervisor
 * if it cannot ask the session's node itself.
 */
import type { ChildProcess } from 'node:child_process';
import type net from 'node:net';
import { listenWithoutReading } from '../../../../base/env/node/net/tcp-sockets.ts';
import type { ListenAddress, Listener } from '../../../../base/env/sockets.ts';
import { QuorateError } from '../../../../base/errors.ts';
import { nodeOfProcess } from '../../../../base/process-ids.ts';
import type { CancelRequest } from './messages.ts';
import { NodeLink } from './node-link.ts';
import { WaitingClient } from './waiting-client.ts';

/** Limit on the connections that the supervisor has accepted and not yet handed over. Further ones are closed. */
const WAITING_MAX = 4096;
/** Limit on the cancel requests that are being forwarded. Further ones are dropped. */
const CANCELS_MAX = 1024;
const LISTEN_RETRY_MS = 1000;
const STATES_BY_PREFERENCE = ['ready', 'unready', 'starting'] as const;

export class SharedPort {
  readonly #addresses: readonly ListenAddress[];
  readonly #print: (text: string) => void;
  /** The link to the latest process of each node, by node id. The least recently chosen node comes first. */
  readonly #links = new Map<number, NodeLink>();
  /** The clients for which every suitable node is late. */
  readonly #unassigned = new Set<WaitingClient>();
  #socketCount = 0;
  #cancelCount = 0;
  #listeners: readonly Listener[] | undefined;
  #isOpening = false;
  #lastProblem: string | undefined;
  #isClosed = false;

  /** Throws if an address cannot be used. The port opens once a node is listening. */
  static async check(addresses: readonly ListenAddress[]): Promise<void> {
    closeAll(await listenAtAll(addresses, (socket) => socket.destroy()));
  }

  constructor(addresses: readonly ListenAddress[], print: (text: string) => void) {
    this.#addresses = addresses;
    this.#print = print;
  }

  onSpawned(id: number, child: ChildProcess): void {
    const link = new NodeLink(child, {
      onChange: (returned) => {
        for (const client of returned) this.#unassigned.add(client);
        this.#assignClients();
        this.#followNodes();
      },
      forwardCancel: (request) => this.#forwardCancel(request),
    });
    this.#links.set(id, link);
  }

  /** Stops listening for good. Cancel requests are still forwarded while the nodes drain. */
  close(): void {
    this.#isClosed = true;
    this.#followNodes();
  }

  #onAccepted(socket: net.Socket): void {
    if (this.#socketCount >= WAITING_MAX) {
      socket.destroy();
      return;
    }
    const client = new WaitingClient(socket);
    this.#socketCount++;
    socket.once('close', () => {
      this.#socketCount--;
      this.#unassigned.delete(client);
    });
    this.#unassigned.add(client);
    this.#assignClients();
  }

  #assignClients(): void {
    for (const client of this.#unassigned) {
      if (client.isWaiting && !this.#assign(client)) return;
      this.#unassigned.delete(client);
    }
  }

  /** Gives the client to a node, or refuses it if there is none. Returns false if it must wait for a late node. */
  #assign(client: WaitingClient): boolean {
    const inState = (state: NodeLink['state']): [number, NodeLink][] =>
      [...this.#links].filter(([, link]) => link.state === state);
    const suitable = STATES_BY_PREFERENCE.map(inState).find((links) => links.length > 0);
    if (suitable === undefined) {
      client.refuse();
      return true;
    }
    const [best] = suitable
      .filter(([, link]) => !link.isLate)
      .sort(([, a], [, b]) => a.connections - b.connections);
    if (best === undefined) return false;
    const [id, link] = best;
    // Ties go round-robin, so that short connections also spread.
    this.#links.delete(id);
    this.#links.set(id, link);
    link.assign(client);
    return true;
  }

  async #forwardCancel(request: CancelRequest): Promise<void> {
    if (this.#cancelCount >= CANCELS_MAX) return;
    this.#cancelCount++;
    try {
      await this.#links.get(nodeOfProcess(request.processId))?.cancel(request);
    } finally {
      this.#cancelCount--;
    }
  }

  /** Opens the port if a node is listening, and closes it otherwise. */
  #followNodes(): void {
    if (this.#isOpening) return;
    const isWanted =
      !this.#isClosed && [...this.#links.values()].some(({ state }) => state !== 'closed');
    if (isWanted && this.#listeners === undefined) void this.#open();
    else if (!isWanted && this.#listeners !== undefined) {
      closeAll(this.#listeners);
      this.#listeners = undefined;
    }
  }

  async #open(): Promise<void> {
    this.#isOpening = true;
    const done = (): void => {
      this.#isOpening = false;
      this.#followNodes();
    };
    try {
      this.#listeners = await listenAtAll(this.#addresses, (socket) => {
        this.#onAccepted(socket);
        return socket;
      });
      if (this.#lastProblem !== undefined) this.#print('the shared port is open again');
      this.#lastProblem = undefined;
      done();
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      if (error.message !== this.#lastProblem)
        this.#print(`cannot open the shared port: ${error.message}; trying again every second`);
      this.#lastProblem = error.message;
      setTimeout(done, LISTEN_RETRY_MS).unref();
    }
  }
}

async function listenAtAll(
  addresses: readonly ListenAddress[],
  onAccepted: (socket: net.Socket) => net.Socket,
): Promise<readonly Listener[]> {
  const listeners: Listener[] = [];
  try {
    for (const address of addresses)
      listeners.push(await listenWithoutReading(address, onAccepted));
    return listeners;
  } catch (error) {
    closeAll(listeners);
    throw error;
  }
}

function closeAll(listeners: readonly Listener[]): void {
  for (const listener of listeners) void listener.close();
}
