/**
 * The real sockets for SQL clients, over TCP or Unix sockets. Nagle's algorithm is disabled, all sockets use the same
 * high-water mark, and an error is reported as a close.
 */
import dns from 'node:dns/promises';
import fs from 'node:fs/promises';
import net from 'node:net';
import os from 'node:os';
import { must } from '../../../assert.ts';
import { QuorateError } from '../../../errors.ts';
import type {
  Encryption,
  ListenAddress,
  Listener,
  SocketHandlers,
  Sockets,
  StreamSocket,
} from '../../sockets.ts';
import { SERVER_OPTIONS, socketOn, withSharedReads } from './shared-reads.ts';
import type { ServerCertificates } from './tls-upgrade.ts';
import { beginTls, encryptionOf } from './tls-upgrade.ts';
import { writeDirectly } from './direct-write.ts';
import { KEEPALIVE_OPTIONS, TcpWatchdog } from './tcp-watchdog.ts';
import { admitClient } from './admit-client.ts';

const HIGH_WATER_BYTES = 256 * 1024;
const BACKLOG = 511;
const SQL_PROTOCOLS: readonly string[] = ['postgresql'];
/** After `end`, how long the client may take to read the remaining output. */
const FLUSH_TIMEOUT_MS = 60_000;
/** After the output is flushed, how long the client may keep its side of the connection open. */
const PEER_END_MAX_MS = 10_000;

class TcpSocket implements StreamSocket {
  /** The TCP socket, replaced by the TLS socket on top of it once encryption starts. */
  #socket: net.Socket;
  readonly #certificates: ServerCertificates | undefined;
  readonly #protocols: readonly string[];
  /** Undefined for a Unix socket, which the kernel closes when the client's process ends. */
  readonly #watchdog: TcpWatchdog | undefined;
  #handlers: SocketHandlers | undefined;
  /** Detaches the handlers from the current socket. */
  #release: () => void = () => undefined;
  #isShakingHands = false;
  readonly address: string | undefined;
  readonly remote: string | undefined;
  readonly local: string | undefined;

  constructor(
    socket: net.Socket,
    certificates: ServerCertificates | undefined,
    protocols: readonly string[],
  ) {
    this.#protocols = protocols;
    this.#socket = socket;
    this.#certificates = certificates;
    this.address = unmapIpv4(socket.remoteAddress);
    this.remote = withPort(this.address, socket.remotePort);
    this.local = withPort(unmapIpv4(socket.localAddress), socket.localPort);
    this.#watchdog = this.address === undefined ? undefined : new TcpWatchdog(socket);
  }

  setSilenceLimits(keepaliveIdleMs: number, unacknowledgedMs: number): void {
    this.#watchdog?.setLimits(keepaliveIdleMs, unacknowledgedMs);
  }

  write(bytes: Uint8Array): boolean {
    if (this.#socket.destroyed || this.#socket.writableEnded) return true;
    if (this.#watchdog !== undefined) this.#watchdog.hasOutput = true;
    return writeDirectly(this.#socket, bytes);
  }

  bufferedBytes(): number {
    return this.#socket.writableLength;
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  end(): void {
    const socket = this.#socket;
    // No data can be sent during an unfinished TLS handshake, so there is nothing to flush.
    if (this.#isShakingHands) {
      socket.destroy();
      return;
    }
    let timeouts = setTimeout(() => socket.destroy(), FLUSH_TIMEOUT_MS).unref();
    socket.once('close', () => clearTimeout(timeouts));
    socket.end(() => {
      clearTimeout(timeouts);
      if (socket.destroyed) return;
      timeouts = setTimeout(() => socket.destroy(), PEER_END_MAX_MS).unref();
    });
  }

  destroy(): void {
    this.#socket.destroy();
  }

  setHandlers(handlers: SocketHandlers): void {
    this.#handlers = handlers;
    const socket = this.#socket;
    const listeners = {
      data: (bytes: Buffer) => {
        if (this.#watchdog !== undefined) this.#watchdog.hasInput = true;
        handlers.onData(bytes);
      },
      drain: () => handlers.onDrain(),
      end: () => handlers.onEnd(),
      close: () => handlers.onClose(),
    };
    for (const [event, listener] of Object.entries(listeners)) socket.on(event, listener);
    this.#release = () => {
      for (const [event, listener] of Object.entries(listeners)) socket.off(event, listener);
    };
    // Errors on a client's socket need no handling, because a 'close' event follows.
    socket.on('error', () => undefined);
  }

  get canEncrypt(): boolean {
    return this.#certificates !== undefined && this.address !== undefined;
  }

  encrypt(received: Uint8Array): Promise<Encryption> {
    const { forClients, own } = must(this.#certificates, 'TLS requires certificates');
    if (this.#socket.destroyed) {
      return Promise.reject(new QuorateError('tls_failed', 'the client disconnected'));
    }
    this.#release();
    const socket = beginTls(this.#socket, received, forClients, this.#protocols);
    this.#socket = socket;
    if (this.#watchdog !== undefined) this.#watchdog.stream = socket;
    this.#isShakingHands = true;
    return new Promise((resolve, reject) => {
      let cause: (Error & { reason?: string }) | undefined;
      socket.once('error', (error: Error) => (cause = error));
      socket.once('secure', () => {
        this.#isShakingHands = false;
        resolve(encryptionOf(socket, own));
      });
      socket.once('close', () => {
        const why = cause?.reason ?? cause?.message ?? 'the client disconnected';
        reject(new QuorateError('tls_failed', why, {}, cause));
      });
      if (this.#handlers !== undefined) this.setHandlers(this.#handlers);
    });
  }
}

/** Creates the socket port for clients. With `certificates`, they can request TLS and one of the ALPN `protocols`. */
export function clientSockets(
  certificates?: ServerCertificates,
  protocols: readonly string[] = SQL_PROTOCOLS,
): Sockets {
  return {
    ownNetworks: () =>
      Object.values(os.networkInterfaces()).flatMap(
        (all) => all?.flatMap(({ cidr }) => cidr ?? []) ?? [],
      ),

    listen: (address, onSocket) =>
      listenWithoutReading(address, (accepted) => {
        const socket = withSharedReads(accepted, HIGH_WATER_BYTES);
        onSocket(new TcpSocket(socket, certificates, protocols));
        return socket;
      }),
  };
}

/**
 * Returns a SQL client's socket for a handle that another process has accepted with `listenWithoutReading`, or
 * undefined if the client is refused or has disconnected. The socket does not keep the process alive.
 */
export function adoptClientSocket(
  handle: unknown,
  isTcp: boolean,
  certificates: ServerCertificates | undefined,
): StreamSocket | undefined {
  const socket = socketOn(handle, { highWaterMark: HIGH_WATER_BYTES, allowHalfOpen: true }).unref();
  socket.on('error', () => undefined);
  // Without an address, the login rules would take the client for one on a Unix socket.
  if (isTcp && socket.remoteAddress === undefined) {
    socket.destroy();
    return undefined;
  }
  if (!admitClient(socket, () => socket)) return undefined;
  return new TcpSocket(socket, certificates, SQL_PROTOCOLS);
}

/** Takes a paused socket. Returns it or its replacement, which the listener then tracks. */
type OnAccepted = (socket: net.Socket) => net.Socket;

/** Listens like `Sockets.listen`, but delivers plain sockets from which nothing has been read. */
export async function listenWithoutReading(
  address: ListenAddress,
  onAccepted: OnAccepted,
): Promise<Listener> {
  if ('path' in address) return listenAtPath(address.path, onAccepted);
  return listenAt(await addressesOf(address.host), address.port, onAccepted);
}

/**
 * Resolves a host to the addresses to listen on. Some may be unavailable on this machine, such as `::1` with IPv6
 * disabled.
 */
async function addressesOf(host: string): Promise<readonly (string | undefined)[]> {
  // Without an address, Node.js listens on all interfaces.
  if (host === '*') return [undefined];
  if (net.isIP(host) !== 0) return [host];
  try {
    const found = await dns.lookup(host, { all: true });
    return [...new Set(found.map(({ address }) => address))];
  } catch (cause) {
    throw new QuorateError('listen_failed', `could not resolve host name ${host}`, {}, cause);
  }
}

async function listenAt(
  hosts: readonly (string | undefined)[],
  port: number,
  onAccepted: OnAccepted,
): Promise<Listener> {
  const listeners: Listener[] = [];
  let missing: unknown;
  for (const host of hosts) {
    try {
      const { server, close } = newServer(onAccepted);
      await begin(server, { host, port, exclusive: true, backlog: BACKLOG });
      listeners.push({ port: portOf(server), close });
    } catch (cause) {
      const { code } = cause as NodeJS.ErrnoException;
      missing = listenError(cause, `port ${port} on ${host ?? '*'}`, `${host ?? '*'}:${port}`);
      if (code === 'EADDRNOTAVAIL' || code === 'EAFNOSUPPORT') continue;
      for (const each of listeners) await each.close();
      throw missing;
    }
  }
  const [first] = listeners;
  if (first === undefined) throw missing;
  const close = async (): Promise<void> => {
    for (const each of listeners) await each.close();
  };
  return { port: first.port, close };
}

/**
 * Listens on a Unix socket. Every local user may connect, as with a loopback address, unless the directory's
 * permissions prevent it.
 */
async function listenAtPath(path: string, onAccepted: OnAccepted): Promise<Listener> {
  const { server, close } = newServer(onAccepted);
  const options = { path, backlog: BACKLOG, readableAll: true, writableAll: true };
  try {
    await begin(server, options).catch(async (error: unknown) => {
      // A killed process leaves its socket file behind. Remove the file if nothing is listening on it.
      if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE' || (await isListening(path)))
        throw error;
      await fs.rm(path);
      await begin(server, options);
    });
  } catch (cause) {
    throw listenError(cause, path, path);
  }
  return { port: 0, close };
}

function newServer(onAccepted: OnAccepted): { server: net.Server; close: () => Promise<void> } {
  const sockets = new Set<net.Socket>();
  const server = net.createServer(
    {
      ...SERVER_OPTIONS,
      noDelay: true,
      ...KEEPALIVE_OPTIONS,
      highWaterMark: HIGH_WATER_BYTES,
      allowHalfOpen: true,
    },
    (accepted) => {
      // The client has already disconnected, so its address is no longer available.
      if (accepted.remoteAddress === undefined && typeof server.address() !== 'string') {
        accepted.destroy();
        return;
      }
      admitClient(accepted, () => {
        const socket = onAccepted(accepted);
        sockets.add(socket);
        return socket.once('close', () => sockets.delete(socket));
      });
    },
  );
  // A failed accept, for example during a shortage of memory, loses only that connection.
  server.on('error', () => undefined);
  return { server, close: () => closeServer(server, sockets) };
}

function begin(server: net.Server, options: net.ListenOptions): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(options, () => {
      server.off('error', reject);
      resolve();
    });
  });
}

function portOf(server: net.Server): number {
  const address = server.address();
  return typeof address === 'object' && address !== null ? address.port : 0;
}

function isListening(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = net.connect(path);
    socket.once('connect', () => {
      socket.destroy();
      resolve(true);
    });
    socket.once('error', () => resolve(false));
  });
}

function listenError(cause: unknown, what: string, where: string): QuorateError {
  const { code = '' } = cause as NodeJS.ErrnoException;
  const isTaken = code === 'EADDRINUSE';
  const message = isTaken ? `${what} is taken` : `cannot listen on ${where} (${code})`;
  return new QuorateError(isTaken ? 'port_taken' : 'listen_failed', message, {}, cause);
}

/**
 * Stops listening. Open sockets are not destroyed, so they can flush their last output, but they no longer keep the
 * process alive.
 */
function closeServer(server: net.Server, sockets: ReadonlySet<net.Socket>): Promise<void> {
  server.close();
  for (const socket of sockets) socket.unref();
  return Promise.resolve();
}

/** Converts an IPv4-mapped IPv6 address to plain IPv4. */
function unmapIpv4(address: string | undefined): string | undefined {
  return address?.replace(/^::ffff:(?=\d+\.)/, '');
}

function withPort(address: string | undefined, port: number | undefined): string | undefined {
  return address === undefined ? undefined : `${address}:${port ?? 0}`;
}
