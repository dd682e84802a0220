/** Two gRPC servers that answer every call with the same key and value. `http2-cost.ts` runs each in a process. */
import { once } from 'node:events';
import http2 from 'node:http2';
import type { AddressInfo } from 'node:net';
import { clientSockets } from '../../base/env/node/net/tcp-sockets.ts';
import { encodeHeaders } from '../../src/app/etcd/http2/hpack.ts';
import { Http2Connection } from '../../src/app/etcd/http2/http2-connection.ts';
import { etcdMessages } from '../../src/app/etcd/messages/etcd-messages.ts';
import { encode } from '../peers/grpc-frames.ts';
import { VALUE_BYTES } from './coordinator.ts';

const HOST = '127.0.0.1';
const HEADERS = { ':status': '200', 'content-type': 'application/grpc' };
const TRAILERS = { 'grpc-status': '0' };

function response(): Buffer {
  const kvs = [{ key: Buffer.from('key'), value: Buffer.alloc(VALUE_BYTES, 'x') }];
  return encode(etcdMessages().rangeResponse, { kvs });
}

/** Returns the server's URL. */
export async function serveWithQuorate(): Promise<string> {
  const [headers, message, trailers] = [
    encodeHeaders(HEADERS),
    response(),
    encodeHeaders(TRAILERS),
  ];
  const ignore = (): void => undefined;
  const { port } = await clientSockets().listen({ host: HOST, port: 0 }, (socket) => {
    const connection = new Http2Connection(socket, {
      flushLater: (sender) => void setImmediate(() => sender.flush()),
      onQueued: ignore,
      onViolation: (error) => {
        throw error;
      },
      onRequest: (stream) => {
        const onEnd = (): void => {
          stream.sendHeaders(headers);
          stream.sendData(message);
          stream.end(trailers);
        };
        stream.handler = { onData: ignore, onEnd, onDrain: ignore, onAbort: ignore };
      },
    });
    socket.setHandlers(connection);
  });
  return `http://${HOST}:${port}`;
}

/** Returns the server's URL. It uses the core API, which is cheaper than the compatibility API. */
export async function serveWithNode(): Promise<string> {
  const message = response();
  const options = { waitForTrailers: true, sendDate: false };
  const server = http2.createServer().on('stream', (stream: http2.ServerHttp2Stream) => {
    stream.resume().on('end', () => {
      stream.respond(HEADERS, options);
      stream.on('wantTrailers', () => stream.sendTrailers(TRAILERS)).end(message);
    });
  });
  await once(server.listen(0, HOST), 'listening');
  return `http://${HOST}:${(server.address() as AddressInfo).port}`;
}
