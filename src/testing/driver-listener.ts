/**
 * A loopback TCP listener through which real drivers connect to an in-memory cluster. Neither the listener nor its
 * sockets keep the process alive. The driver's own socket does that while it is in use.
 */
import { createRequire } from 'node:module';
import type net from 'node:net';
import { USER } from './connection.ts';
import { RealTimer } from './real-time.ts';
import type { RelayTarget } from './relay.ts';
import { Relay } from './relay.ts';

const HOST = '127.0.0.1';
const BACKLOG = 511;
const CATCH_UP_MAX_MS = 1000;
/** Real-time limit for a driver to notice a closed connection. An idle psql, for example, never reads its socket. */
const DISCONNECT_MAX_MS = 250;

/** Loads `node:net` on first use, because most tests never open a port. */
const network = (): typeof net => createRequire(import.meta.url)('node:net') as typeof net;

export class DriverListener {
  url = '';
  readonly #server: net.Server;
  readonly #relays = new Set<Relay>();

  constructor(way: () => Promise<RelayTarget>) {
    this.#server = network().createServer({ noDelay: true }, (socket) => {
      const relay = new Relay(socket.unref(), {
        resolveTarget: way,
        translate: (bytes) => this.#translate(bytes),
      });
      this.#relays.add(relay);
      socket.once('close', () => this.#relays.delete(relay));
    });
    this.#server.unref();
  }

  listenOnAnyPort(): this {
    // With a host and a port, `listen` would bind asynchronously.
    const handle = new (network().BoundSocket)({ host: HOST });
    this.url = urlOf(handle.address().port);
    this.#server.listen({ handle, backlog: BACKLOG });
    return this;
  }

  /** Listens on `port`, or on any free port if it is 0. */
  listen(port: number): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#server.on('error', (cause: NodeJS.ErrnoException) => {
        const { code } = cause;
        const why = code === 'EADDRINUSE' ? 'is already in use' : `cannot be opened (${code})`;
        const advice = 'choose another port, or omit the option to get a free one';
        reject(
          Object.assign(new Error(`port ${port} of ${HOST} ${why}; ${advice}`, { cause }), {
            code,
          }),
        );
      });
      this.#server.listen({ host: HOST, port, backlog: BACKLOG, exclusive: true }, () => {
        this.url = urlOf((this.#server.address() as net.AddressInfo).port);
        resolve();
      });
    });
  }

  /**
   * Waits until drivers have closed their end of the connections that a node has closed. A pool has then discarded
   * these connections, and does not use one for the next statement.
   */
  async awaitDisconnects(): Promise<void> {
    const closing = [...this.#relays].flatMap((relay) => relay.takeDisconnect() ?? []);
    if (closing.length === 0) return;
    await new Promise<void>((resolve) => {
      const timer = new RealTimer(DISCONNECT_MAX_MS, resolve);
      void Promise.all(closing).then(() => {
        timer.cancel();
        resolve();
      });
    });
  }

  /** Detaches all connections from their nodes. Idle connections reattach to the new nodes when they are next used. */
  detach(): void {
    for (const relay of this.#relays) relay.detach();
  }

  /**
   * Reattaches connections that use LISTEN without waiting for their next statement. Resolves when they are listening
   * again.
   */
  async attachListeners(way: RelayTarget): Promise<void> {
    const listeners = [...this.#relays].filter(({ trail }) => trail.isListening);
    if (listeners.length === 0) return;
    for (const relay of listeners) relay.attach(way);
    const isDone = (): boolean => !listeners.some(({ isCatchingUp }) => isCatchingUp);
    await way.room.timeline.settle(CATCH_UP_MAX_MS, isDone);
  }

  close(): Promise<void> {
    for (const relay of this.#relays) relay.close();
    return new Promise((resolve) => this.#server.close(() => resolve()));
  }

  #translate(bytes: Buffer): Buffer {
    const requests = Array.from(this.#relays, ({ trail }) => trail.cancelRequestFor(bytes));
    return requests.find((request) => request !== undefined) ?? bytes;
  }
}

function urlOf(port: number): string {
  return `postgres://${USER}@${HOST}:${port}/${USER}`;
}
