/** The real outgoing connections of a node or a command, over TCP or Unix sockets. */
import { errorMonitor, type EventEmitter } from 'node:events';
import fs from 'node:fs/promises';
import net from 'node:net';
import tls from 'node:tls';
import type { ClientTls, DialedSocket, Dialer, DialHandlers } from '../../dialer.ts';
import { withoutNodeAdvice } from './node-advice.ts';
import { KEEPALIVE_OPTIONS, TcpWatchdog } from './tcp-watchdog.ts';
import { bindingOf } from './tls-upgrade.ts';

const PEM_BYTES_MAX = 4 << 20;

export const tcpDialer: Dialer = {
  dial: (address, handlers) => new TcpClientSocket(address, handlers),

  async readPem(path) {
    const stats = await fs.stat(path);
    if (!stats.isFile() || stats.size > PEM_BYTES_MAX) {
      throw new Error('it is not a regular file of at most 4 MiB');
    }
    return fs.readFile(path, 'utf8');
  },

  systemRoots: () => tls.rootCertificates.join('\n'),
};

/** Starts the client's side of a TLS handshake on an open connection to `host`. */
export function startTls(socket: net.Socket, host: string, security: ClientTls): tls.TLSSocket {
  const { ca, cert, key, skipsHostCheck } = security;
  const encrypted = tls.connect({
    socket,
    host,
    ca,
    cert,
    key,
    rejectUnauthorized: ca !== undefined,
    ...(net.isIP(host) === 0 && { servername: host }),
    ...(skipsHostCheck === true && { checkServerIdentity: () => undefined }),
  });
  (encrypted as EventEmitter).on(errorMonitor, (error: Error) => {
    error.message = withoutNodeAdvice(error.message);
  });
  return encrypted;
}

export class TcpClientSocket implements DialedSocket {
  /** The TCP socket, replaced by the TLS socket on top of it once encryption starts. */
  #socket: net.Socket;
  readonly #host: string;
  readonly #handlers: DialHandlers;
  readonly #watchdog: TcpWatchdog;
  #isClosed = false;

  constructor(address: Parameters<Dialer['dial']>[0], handlers: DialHandlers) {
    this.#host = 'host' in address ? address.host : '';
    this.#handlers = handlers;
    this.#socket = net.connect({ ...address, noDelay: true, ...KEEPALIVE_OPTIONS });
    this.#watchdog = new TcpWatchdog(this.#socket);
    this.#listen();
  }

  write(bytes: Uint8Array): void {
    this.#watchdog.hasOutput = true;
    if (this.#socket.writable) this.#socket.write(bytes);
  }

  /** Like `write`, but waits until the system has taken the bytes. Resolves to the error if that fails. */
  send(bytes: Uint8Array): Promise<Error | null | undefined> {
    this.#watchdog.hasOutput = true;
    return new Promise((resolve) => this.#socket.write(bytes, resolve));
  }

  /** Stops sending, and leaves it to the server to close the connection. */
  end(): void {
    this.#socket.end();
  }

  /** Lets the process exit while the connection is open. */
  unref(): void {
    this.#socket.unref();
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  close(): void {
    this.#socket.destroy();
  }

  encrypt(security: ClientTls): Promise<Uint8Array | undefined> {
    return new Promise((resolve, reject) => {
      this.#socket.removeAllListeners('data');
      const socket = startTls(this.#socket, this.#host, security);
      this.#socket = this.#watchdog.stream = socket;
      socket.once('error', reject).once('close', () => reject(new Error(CLOSED)));
      socket.once('secureConnect', () => resolve(bindingOf(socket.getPeerCertificate())));
      this.#listen();
    });
  }

  #listen(): void {
    this.#socket
      .on('data', (bytes: Buffer) => {
        this.#watchdog.hasInput = true;
        this.#handlers.onData(bytes);
      })
      // The error for a name with several addresses has a code but no message.
      .on('error', (error: NodeJS.ErrnoException) =>
        this.#onClose(error.message || error.code, error),
      )
      .on('close', () => this.#onClose());
  }

  #onClose(reason = CLOSED, cause?: Error): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#handlers.onClose(reason, cause);
  }
}

const CLOSED = 'the server closed the connection';
