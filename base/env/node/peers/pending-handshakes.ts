/**
 * Tracks accepted peer connections that have not sent their hello yet. Each gets a few seconds, and their number is
 * limited: when more arrive, the oldest is closed. Unidentified connections therefore cannot keep real peers out.
 */
import type net from 'node:net';
import { descriptors } from '../descriptors.ts';

const HELLO_MAX_MS = 5000;
const COUNT_MAX = 64;

export class PendingHandshakes {
  /** The connections by remote address and port, oldest first. */
  readonly #sockets = new Map<string, { socket: net.Socket; timer: NodeJS.Timeout }>();

  add(socket: net.Socket): void {
    const [oldest] = this.#sockets.keys();
    if (oldest !== undefined && this.#sockets.size >= Math.min(COUNT_MAX, descriptors().briefMax)) {
      this.#sockets.get(oldest)?.socket.destroy();
      this.#delete(oldest);
    }
    const key = keyOf(socket);
    const timer = setTimeout(() => socket.destroy(), HELLO_MAX_MS).unref();
    this.#sockets.set(key, { socket, timer });
    socket.once('close', () => this.#delete(key));
  }

  /**
   * Stops tracking a connection that has identified itself. `socket` may be the TCP socket or the TLS socket on top of
   * it.
   */
  remove(socket: net.Socket): void {
    this.#delete(keyOf(socket));
  }

  #delete(key: string): void {
    clearTimeout(this.#sockets.get(key)?.timer);
    this.#sockets.delete(key);
  }
}

function keyOf({ remoteAddress = '', remotePort = 0 }: net.Socket): string {
  return `${remoteAddress} ${remotePort}`;
}
