/** An in-memory client connection to a node. The node sees it as a `StreamSocket`, and the client as a `ClientSocket`. */
import type { SocketHandlers, StreamSocket } from '../../base/env/sockets.ts';
import type { Timeline } from './timeline.ts';

export interface ClientSocketHandlers {
  /** See `StreamSocket.skipsPassword`. */
  readonly skipsPassword: boolean;
  /** Receives bytes from the node. Returning false applies backpressure until the client calls `drained`. */
  onData(bytes: Buffer): boolean;
  /** Called when the node closes the connection or crashes. */
  onClose(): void;
}

export interface ClientSocket {
  readonly node: number;
  send(bytes: Buffer): void;
  drained(): void;
  /** Closes the connection from the client side. No handler is called afterwards. */
  close(): void;
}

export interface SocketHost {
  readonly node: number;
  readonly timeline: Timeline;
  readonly onAnswer: () => void;
  readonly onClosed: (socket: MemorySocket) => void;
}

export class MemorySocket implements StreamSocket {
  readonly address = '127.0.0.1';
  readonly remote = '127.0.0.1:0';
  readonly local = '127.0.0.1:0';
  readonly canEncrypt = false;
  readonly skipsPassword: boolean;
  readonly line: ClientSocket;
  readonly #host: SocketHost;
  #client: ClientSocketHandlers | undefined;
  #server: SocketHandlers | undefined;
  /** Bytes from the client that have not yet been delivered to the node. */
  readonly #unread: Buffer[] = [];
  #isPaused = false;

  constructor(host: SocketHost, client: ClientSocketHandlers) {
    const { node, timeline } = host;
    this.#host = host;
    this.#client = client;
    this.skipsPassword = client.skipsPassword;
    this.line = {
      node,
      send: (bytes) => {
        this.#unread.push(bytes);
        timeline.enter(() => this.#deliver());
      },
      drained: () => timeline.enter(() => this.#server?.onDrain()),
      close: () => {
        this.#client = undefined;
        timeline.enter(() => this.destroy());
      },
    };
  }

  write(bytes: Uint8Array): boolean {
    this.#host.onAnswer();
    return this.#client?.onData(Buffer.from(bytes)) ?? true;
  }

  bufferedBytes(): number {
    return 0;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    if (this.#unread.length > 0) this.#host.timeline.defer(() => this.#deliver());
  }

  end(): void {
    this.destroy();
  }

  destroy(): void {
    const server = this.#server;
    this.cut();
    if (server !== undefined) this.#host.timeline.defer(() => server.onClose());
  }

  /** Closes the connection and notifies only the client, as when the node crashes. */
  cut(): void {
    const client = this.#client;
    this.#client = undefined;
    this.#server = undefined;
    this.#host.onClosed(this);
    client?.onClose();
  }

  setHandlers(handlers: SocketHandlers): void {
    this.#server = handlers;
  }

  encrypt(): Promise<never> {
    return Promise.reject(new Error('in-memory connections do not support TLS'));
  }

  #deliver(): void {
    while (!this.#isPaused) {
      const bytes = this.#unread.shift();
      if (bytes === undefined) return;
      this.#server?.onData(bytes);
    }
  }
}
