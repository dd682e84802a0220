/**
 * The node's HTTP server, for small responses with one request per connection. With certificates, the same port accepts
 * both TLS and plain HTTP, distinguished by the first byte. No client can keep a connection open for long, or open so
 * many that others are locked out.
 */
import http from 'node:http';
import net from 'node:net';
import type { Duplex } from 'node:stream';
import tls from 'node:tls';
import { QuorateError } from '../../../errors.ts';
import { firstOfLargestGroup } from '../../../collections/first-of-largest-group.ts';
import { isOwnMachine } from '../../../ip-address.ts';
import { protocolOf } from '../../../wrong-port.ts';
import type { HttpAnswer, HttpEncryption, HttpHandler, HttpRequest } from '../../http.ts';
import type { RefusalLog } from './refusal-log.ts';
import { rejectWrongPort } from './wrong-port.ts';
import { descriptors } from '../descriptors.ts';

export interface HttpServerOptions {
  readonly host: string;
  readonly port: number;
  /**
   * If omitted, only plain HTTP is served. `forClients` is read for each connection, because certificates can be
   * reloaded.
   */
  readonly certificates?: { readonly forClients: tls.SecureContext } | undefined;
  /** Logs SQL clients that connect to this port by mistake. If omitted, they are not logged. */
  readonly refusals?: RefusalLog;
  readonly connectionsMax?: number;
  /** Time limit for a connection, from connecting until the response is complete. */
  readonly connectionMaxMs?: number;
}

export interface HttpServer {
  readonly port: number;
  close(): Promise<void>;
}

const CONNECTIONS_MAX = 128;
/** Longer than authentication may have to wait for the roles to be read. */
const CONNECTION_MAX_MS = 20_000;
const HEADERS_MAX_BYTES = 8192;
/** The first byte of a TLS connection, the type of a handshake record. No HTTP request starts with it. */
const TLS_HANDSHAKE = 0x16;

const NO_SQL =
  'this is the HTTP port: connect SQL clients to the port set by --sql-port (7432 by default)';

/**
 * Default security headers: browsers must not cache or execute a response, embed it in another page, or expose it to
 * another site.
 */
const SECURITY_HEADERS = {
  'cache-control': 'no-store',
  'content-security-policy':
    "default-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
};

/** Starts the server. Rejects with 'port_taken' if the port is in use. */
export function serveHttp(options: HttpServerOptions, handle: HttpHandler): Promise<HttpServer> {
  const { host, port } = options;
  const {
    connectionsMax = Math.min(CONNECTIONS_MAX, descriptors().briefMax),
    connectionMaxMs = CONNECTION_MAX_MS,
  } = options;
  // The HTTP server below does not listen, but is handed connections. This set tracks those that have already sent a
  // request.
  const asked = new WeakSet<Duplex>();
  const httpServer = http.createServer(
    { maxHeaderSize: HEADERS_MAX_BYTES },
    (request, response) => {
      // Ignore pipelined requests, because the response to the first one closes the connection.
      if (asked.has(request.socket)) return;
      asked.add(request.socket);
      void answer(request, response, handle);
    },
  );
  const serve = (stream: Duplex): void => void httpServer.emit('connection', stream);
  const sockets = new Set<net.Socket>();
  const server = net.createServer({ noDelay: true }, (socket) => {
    sockets.add(socket);
    const deadline = setTimeout(() => socket.destroy(), connectionMaxMs).unref();
    socket.once('close', () => {
      clearTimeout(deadline);
      sockets.delete(socket);
    });
    // Errors can be ignored, because a 'close' event follows.
    socket.on('error', () => undefined);
    if (sockets.size > connectionsMax) {
      const dropped = firstOfLargestGroup(sockets, ({ remoteAddress }) => remoteAddress);
      // More connections may arrive before its 'close' event.
      if (dropped !== undefined) sockets.delete(dropped.destroy());
    }
    detectProtocol(socket, options, serve);
  });
  // A failed accept, for example during a shortage of memory, loses only that connection.
  server.on('error', () => undefined);
  return new Promise((resolve, reject) => {
    server.once('error', (error: NodeJS.ErrnoException) => {
      const taken = error.code === 'EADDRINUSE';
      reject(
        taken
          ? new QuorateError('port_taken', `port ${port} on ${host} is taken`)
          : new QuorateError('listen_failed', `cannot listen on ${host}:${port}`, {}, error),
      );
    });
    server.listen({ host, port, exclusive: true }, () =>
      resolve({
        port: (server.address() as net.AddressInfo).port,
        close: () =>
          new Promise((done) => {
            server.close(() => done());
            for (const socket of sockets) socket.destroy();
          }),
      }),
    );
  });
}

/**
 * Detects plain HTTP or TLS from the client's first bytes. A SQL client gets an error saying that it has the wrong
 * port.
 */
function detectProtocol(
  socket: net.Socket,
  { certificates, refusals }: Pick<HttpServerOptions, 'certificates' | 'refusals'>,
  serve: (stream: Duplex) => void,
): void {
  socket.once('data', (bytes: Buffer) => {
    if (protocolOf(bytes) === 'sql') {
      const { remoteAddress: from = '?' } = socket;
      refusals?.report(
        `${from} at the HTTP port`,
        `refused ${from} at the HTTP port: it is a SQL client`,
      );
      rejectWrongPort(socket, bytes, { protocol: 'sql', text: NO_SQL });
      return;
    }
    socket.pause();
    socket.unshift(bytes);
    if (bytes[0] !== TLS_HANDSHAKE || certificates === undefined) {
      serve(socket);
      socket.resume();
      return;
    }
    const encrypted = new tls.TLSSocket(socket, {
      isServer: true,
      secureContext: certificates.forClients,
      ALPNProtocols: ['http/1.1'],
    });
    encrypted.on('error', () => socket.destroy());
    encrypted.once('close', () => socket.destroy());
    encrypted.once('secure', () => serve(encrypted));
  });
}

async function answer(
  request: http.IncomingMessage,
  response: http.ServerResponse,
  handle: HttpHandler,
): Promise<void> {
  const asked = requestOf(request);
  // The client has already disconnected, so its address is no longer available.
  if (asked === undefined) {
    request.destroy();
    return;
  }
  const { status, type, body, headers }: HttpAnswer = await handle(asked);
  response.writeHead(status, {
    ...SECURITY_HEADERS,
    ...headers,
    connection: 'close',
    'content-length': Buffer.byteLength(body),
    'content-type': `${type}; charset=utf-8`,
  });
  response.end(body);
}

function requestOf(request: http.IncomingMessage): HttpRequest | undefined {
  const { method = '', url = '/', headers, socket } = request;
  const [path = '/', ...query] = url.split('?');
  const { remoteAddress: address, localAddress } = socket;
  if (address === undefined) return undefined;
  return {
    method,
    path,
    query: query.join('?'),
    address,
    // A local client that connects to one of this machine's addresses has that same address as its source.
    isOwnMachine: isOwnMachine(address) || address === localAddress,
    isEncrypted: socket instanceof tls.TLSSocket,
    encryption: socket instanceof tls.TLSSocket ? encryptionOf(socket) : undefined,
    header: (name) => headers[name]?.toString(),
    body: (bytesMax) => bodyOf(request, bytesMax),
  };
}

function encryptionOf(socket: tls.TLSSocket): HttpEncryption {
  // A socket that is already closed has no cipher.
  const cipher = socket.getCipher() as tls.CipherNameAndProtocol | undefined;
  return { version: socket.getProtocol() ?? '', cipher: cipher?.standardName ?? '' };
}

/**
 * Reads the request body. An oversized body is read to its end and discarded, so that the client still receives the
 * response.
 */
async function bodyOf(
  request: http.IncomingMessage,
  bytesMax: number,
): Promise<string | undefined> {
  const pieces: Buffer[] = [];
  let length = 0;
  try {
    for await (const piece of request as AsyncIterable<Buffer>) {
      length += piece.length;
      if (length <= bytesMax) pieces.push(piece);
    }
  } catch {
    return undefined;
  }
  return length > bytesMax ? undefined : Buffer.concat(pieces).toString('utf8');
}
