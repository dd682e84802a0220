/** A connection that the supervisor has accepted, and that no node has yet. Only a refusal reads from its socket. */
import type net from 'node:net';
import { rejectWrongPort } from '../../../../base/env/node/net/wrong-port.ts';
import { NO_NODE_ACCEPTS } from '../../client/server-messages.ts';

/** How long a client waits for a node, and then how long it has to read the refusal. */
const WAIT_MAX_MS = 5000;

const REFUSAL = {
  protocol: 'sql',
  sqlState: '57P03',
  text: `${NO_NODE_ACCEPTS}: run "quorate status" on the host for the reason`,
} as const;

export class WaitingClient {
  readonly isTcp: boolean;
  readonly #socket: net.Socket;
  #state: 'waiting' | 'lent' | 'done' = 'waiting';
  #isOverdue = false;
  #timer: NodeJS.Timeout;

  /** `socket` must be paused. */
  constructor(socket: net.Socket) {
    this.#socket = socket;
    this.isTcp = socket.remoteAddress !== undefined;
    this.#timer = setTimeout(() => {
      this.#isOverdue = true;
      this.refuse();
    }, WAIT_MAX_MS).unref();
    socket.on('error', () => undefined);
    socket.once('close', () => {
      this.#state = 'done';
      clearTimeout(this.#timer);
    });
  }

  get isWaiting(): boolean {
    return this.#state === 'waiting';
  }

  /**
   * Returns the socket's handle, to be sent to a node. Given the socket itself, Node.js would start reading in the
   * receiver before the node could decline. Like `node:cluster`, this sends the undocumented `_handle` instead.
   */
  lend(): object {
    this.#state = 'lent';
    return (this.#socket as unknown as { _handle: object })._handle;
  }

  /** Called when the node has not taken the socket, and never will. */
  takeBack(): void {
    this.#state = 'waiting';
    if (this.#isOverdue) this.refuse();
  }

  /** Closes the supervisor's descriptor. The connection stays open through the node's. */
  release(): void {
    this.#state = 'done';
    this.#socket.destroy();
  }

  /** Ends the connection for the client, even if a node has a descriptor of it. */
  abort(): void {
    this.#state = 'done';
    this.#socket.end(() => this.#socket.destroy());
  }

  /** Answers the client's startup message with an error. Does nothing unless the client is waiting. */
  refuse(): void {
    if (!this.isWaiting) return;
    this.#state = 'done';
    const socket = this.#socket;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => socket.destroy(), WAIT_MAX_MS).unref();
    socket.once('data', (first: Buffer) => rejectWrongPort(socket, first, REFUSAL));
    socket.once('end', () => socket.end());
    socket.resume();
  }
}
