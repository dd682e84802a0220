/**
 * One connection to the etcd port. Its first bytes select TLS, HTTP/2 or HTTP/1.1. A failure while handling its input
 * closes only this connection.
 */
import type { HttpConnection, ServeHttp1 } from '../../../../base/env/http.ts';
import type { SocketHandlers, StreamSocket } from '../../../../base/env/sockets.ts';
import { answerToSql, protocolOf } from '../../../../base/wrong-port.ts';
import type { FlushScheduler } from '../http2/frame-sender.ts';
import { Http2Connection } from '../http2/http2-connection.ts';
import type { Client } from './etcd-login.ts';
import { serveGrpc } from './grpc.ts';
import type { GatewayHost } from './json-gateway.ts';
import { serveGateway } from './json-gateway.ts';

/**
 * The protocols offered through ALPN. gRPC clients offer only `h2`. Clients that offer both, such as curl, want the
 * JSON gateway, so HTTP/1.1 comes first.
 */
export const ETCD_TLS_PROTOCOLS: readonly string[] = ['http/1.1', 'h2'];

/** This many bytes tell the protocols apart. */
const FIRST_BYTES = 8;
const TLS_HANDSHAKE = 0x16;
const NO_SQL =
  'this is the etcd port: connect SQL clients to the port set by --sql-port (7432 by default)';
const PROGRESS_BYTES = 256 * 1024;
const EMPTY: Buffer = Buffer.alloc(0);

export interface ConnectionHost extends GatewayHost, FlushScheduler {
  readonly serveHttp1: ServeHttp1;
  onRefused(address: string, reason: string): void;
  onClosed(connection: EtcdConnection): void;
}

export class EtcdConnection implements SocketHandlers {
  readonly client: Client;
  readonly openedMs: number;
  readonly #socket: StreamSocket;
  readonly #host: ConnectionHost;
  #first = EMPTY;
  #protocol: HttpConnection | undefined;
  #isEnding = false;
  /** When the client last had no unread output or had read enough of it, and what had been sent by then. */
  readonly #progress: { atMs: number; sentBytes: number };

  constructor(socket: StreamSocket, address: string, host: ConnectionHost) {
    this.#socket = socket;
    this.#host = host;
    this.client = {
      address,
      encryption: undefined,
      isAdmitted: false,
      callCount: 0,
      grants: new Map(),
    };
    this.openedMs = host.env.clock.monotonicMs();
    this.#progress = { atMs: this.openedMs, sentBytes: 0 };
    socket.setHandlers(this);
  }

  get unsentBytes(): number {
    return this.#protocol?.unsentBytes ?? 0;
  }

  get unparsedBytes(): number {
    return this.#protocol?.unparsedBytes ?? 0;
  }

  /** Returns for how long the client has hardly read its output. Call it regularly. */
  measureStall(nowMs: number): number {
    const progress = this.#progress;
    const sentBytes = this.#protocol?.sentBytes ?? 0;
    if (this.unsentBytes === 0 || sentBytes - progress.sentBytes >= PROGRESS_BYTES) {
      progress.atMs = nowMs;
      progress.sentBytes = sentBytes;
    }
    return nowMs - progress.atMs;
  }

  onData(bytes: Buffer): void {
    try {
      if (this.#protocol !== undefined) this.#protocol.onData(bytes);
      else if (!this.#isEnding) this.#detectProtocol(Buffer.concat([this.#first, bytes]));
    } catch (error) {
      const { stack } = error as Error;
      this.#host.env.log.error(
        { error: stack },
        'etcd: closing a connection after an internal error',
      );
      this.destroy();
    }
  }

  onDrain(): void {
    this.#protocol?.onDrain();
  }

  onEnd(): void {
    if (this.#protocol === undefined) this.#end();
    else this.#protocol.onEnd();
  }

  onClose(): void {
    this.#host.onClosed(this);
    this.#protocol?.onClose();
  }

  resetFloodCount(): void {
    if (this.#protocol instanceof Http2Connection) this.#protocol.resetFloodCount();
  }

  /** Closes the connection once its calls have ended. */
  drain(): void {
    if (this.#protocol === undefined) this.#end();
    else this.#protocol.drain();
  }

  destroy(): void {
    this.#host.onClosed(this);
    this.#socket.destroy();
  }

  #detectProtocol(first: Buffer): void {
    this.#first = first.length < FIRST_BYTES ? first : EMPTY;
    if (first.length < FIRST_BYTES) return;
    const { client } = this;
    const host = this.#host;
    if (first[0] === TLS_HANDSHAKE && client.encryption === undefined) {
      this.#encrypt(first);
      return;
    }
    if (protocolOf(first) === 'sql') {
      const { bytes, isLast } = answerToSql(first, NO_SQL);
      const hasRoom = this.#socket.write(bytes);
      if (isLast || !hasRoom) this.#refuse('it is a SQL client');
      return;
    }
    this.#protocol =
      first.toString('latin1', 0, 4) === 'PRI '
        ? new Http2Connection(this.#socket, {
            flushLater: (sender) => host.flushLater(sender),
            onQueued: (bytes) => host.onQueued(bytes),
            onRequest: (stream, fields) => serveGrpc(host, client, stream, fields),
            onViolation: ({ message }) => host.onRefused(client.address, `HTTP/2: ${message}`),
          })
        : host.serveHttp1(this.#socket, {
            onExchange: (exchange) => serveGateway(host, client, exchange),
            onQueued: (bytes) => host.onQueued(bytes),
          });
    this.#protocol.onData(first);
  }

  #encrypt(received: Buffer): void {
    if (!this.#socket.canEncrypt) {
      this.#refuse(
        'the client requested TLS, but this node has no certificates: start the node with --certs DIR',
      );
      return;
    }
    // The first request can arrive before the promise's callback has stored the result of the handshake.
    const early: Buffer[] = [];
    this.#protocol = {
      unsentBytes: 0,
      unparsedBytes: 0,
      sentBytes: 0,
      onData: (bytes) => void early.push(bytes),
      onDrain: () => undefined,
      onEnd: () => this.#end(),
      onClose: () => undefined,
      drain: () => this.#end(),
    };
    this.#socket.encrypt(received).then(
      (encryption) => {
        this.client.encryption = encryption;
        this.#protocol = undefined;
        for (const bytes of early) this.onData(bytes);
      },
      (error: unknown) => this.#refuse(`TLS handshake failed: ${(error as Error).message}`),
    );
  }

  #refuse(reason: string): void {
    this.#host.onRefused(this.client.address, reason);
    this.#end();
  }

  #end(): void {
    if (!this.#isEnding) this.#socket.end();
    this.#isEnding = true;
  }
}
