/**
 * Proxies a driver's TCP connection to a node. An idle connection survives a cluster reset, so that pools and ORMs
 * notice nothing. Its session state (the startup message, SET, LISTEN and prepared statements) is replayed to the new
 * node, and the answers are discarded. A connection that is in a transaction or running a statement is closed instead.
 */
import type net from 'node:net';
import type { ClientSocket } from './memory-socket.ts';
import type { ClusterRuntime } from './cluster-runtime.ts';
import { SessionTracker } from './session-tracker.ts';

const TERMINATE = Buffer.from('X\0\0\0\x04', 'latin1');

export interface RelayTarget {
  readonly room: ClusterRuntime;
  readonly node: number;
}

export interface RelayHost {
  readonly resolveTarget: () => Promise<RelayTarget>;
  /** Rewrites the first bytes of a connection if they are a cancel request with a key from before a reset. */
  readonly translate: (bytes: Buffer) => Buffer;
}

export class Relay {
  readonly trail: SessionTracker = new SessionTracker();
  readonly #socket: net.Socket;
  readonly #host: RelayHost;
  #attached: { readonly room: ClusterRuntime; readonly line: ClientSocket } | undefined;
  #hasReceivedInput = false;
  #disconnect: Promise<unknown> | undefined;

  constructor(socket: net.Socket, host: RelayHost) {
    this.#socket = socket;
    this.#host = host;
    socket.on('data', (bytes: Buffer) => this.#onInput(bytes));
    socket.on('drain', () => this.#attached?.line.drained());
    socket.on('close', () => this.#leave());
    // Ignore errors, because a 'close' event always follows.
    socket.on('error', () => undefined);
  }

  get isCatchingUp(): boolean {
    return this.#attached !== undefined && this.trail.isCatchingUp;
  }

  /** Connects to a node and replays the session state. Throws if the node is down. */
  attach({ room, node }: RelayTarget): void {
    if (this.#attached !== undefined || !this.#socket.writable) return;
    const replayed = this.trail.replayMessages();
    const line = room.connect(node, {
      // Only a connection that has logged in is replayed, and a SCRAM exchange cannot be repeated.
      skipsPassword: replayed.length > 0,
      onData: (bytes) => {
        const passed = this.trail.fromNode(bytes);
        return passed.length === 0 || this.#socket.write(passed);
      },
      onClose: () => {
        this.#leave();
        this.#disconnect = new Promise((resolve) => this.#socket.once('close', resolve));
        this.#socket.end();
      },
    });
    room.timeline.countSocket(1);
    this.#attached = { room, line };
    for (const message of replayed) line.send(message);
  }

  /** If the node has closed the connection since the last call, returns a promise for the driver closing its end. */
  takeDisconnect(): Promise<unknown> | undefined {
    const disconnect = this.#disconnect;
    this.#disconnect = undefined;
    return disconnect;
  }

  detach(): void {
    if (this.#attached === undefined) return;
    if (this.trail.isIdle) this.#leave();
    else this.close();
  }

  close(): void {
    this.#leave();
    this.#socket.destroy();
  }

  #leave(): void {
    this.#attached?.line.close();
    this.#attached?.room.timeline.countSocket(-1);
    this.#attached = undefined;
  }

  #onInput(bytes: Buffer): void {
    if (this.#attached !== undefined) {
      this.trail.fromClient(bytes);
      this.#attached.line.send(this.#hasReceivedInput ? bytes : this.#host.translate(bytes));
      this.#hasReceivedInput = true;
      return;
    }
    // Do not reattach if the node has closed the connection, and do not start nodes just for a Terminate message.
    if (!this.#socket.writable || bytes.equals(TERMINATE)) {
      this.#socket.end();
      return;
    }
    this.#socket.pause().unshift(bytes);
    this.#host
      .resolveTarget()
      .then((way) => this.attach(way))
      .then(
        () => this.#socket.resume(),
        () => this.close(),
      );
  }
}
