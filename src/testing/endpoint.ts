/** A target for clients: either one fixed node or any node that can serve queries. It is a pool, and has a port. */
import type { ClusterRuntime } from './cluster-runtime.ts';
import { Connection } from './connection.ts';
import { DriverListener } from './driver-listener.ts';
import type { RelayTarget } from './relay.ts';
import { SessionPool } from './session-pool.ts';

export interface EndpointHost {
  /** Returns the running nodes, starting them if needed. Rejects once the cluster is closed. */
  ensureRuntime(): Promise<ClusterRuntime>;
  checkOpen(): void;
}

export class EndpointPool extends SessionPool {
  readonly #host: EndpointHost;
  /** The node to connect to. Undefined means any node that can serve queries. */
  readonly #node: number | undefined;
  readonly #connections = new Set<Connection>();
  #listener: DriverListener | undefined;

  constructor(host: EndpointHost, node: number | undefined) {
    super({
      ready: () => host.ensureRuntime(),
      open: () => this.#open(),
      isPinned: node !== undefined,
      sharesTransactions: false,
      url: () => this.url,
    });
    this.#host = host;
    this.#node = node;
  }

  get url(): string {
    this.#host.checkOpen();
    this.#listener ??= new DriverListener(() => this.#target()).listenOnAnyPort();
    return this.#listener.url;
  }

  /** Opens the port of `url`. Rejects if the port is not available. */
  async listen(port: number): Promise<void> {
    this.#listener = new DriverListener(() => this.#target());
    await this.#listener.listen(port);
  }

  /** Closes all sessions before the nodes are stopped. `why` becomes their error message. */
  detach(why: string): void {
    for (const connection of this.#connections) connection.close(() => new Error(why));
    this.#listener?.detach();
    this.reopen();
  }

  /** Reconnects driver connections that use LISTEN to newly started nodes. */
  async attach(room: ClusterRuntime): Promise<void> {
    await this.#listener?.attachListeners(this.#targetIn(room));
  }

  /** Resolves when drivers have noticed that the nodes closed their connections. */
  async awaitDisconnects(): Promise<void> {
    await this.#listener?.awaitDisconnects();
  }

  async closeListener(): Promise<void> {
    await this.#listener?.close();
  }

  async #target(): Promise<RelayTarget> {
    return this.#targetIn(await this.#host.ensureRuntime());
  }

  #targetIn(room: ClusterRuntime): RelayTarget {
    return { room, node: this.#node ?? room.bestNode() };
  }

  async #open(): Promise<Connection> {
    const { room, node } = await this.#target();
    const connection = await Connection.open(room, node, (closed) =>
      this.#connections.delete(closed),
    );
    this.#connections.add(connection);
    return connection;
  }
}
