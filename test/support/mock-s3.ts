/** A small S3 server and an HTTP proxy on the loopback address, for tests of how the S3 client behaves. */
import { once } from 'node:events';
import http from 'node:http';
import https from 'node:https';
import net from 'node:net';
import { onTestFinished } from 'vitest';

/** Returns true if it has taken the request. */
export type Interceptor = (request: http.IncomingMessage, response: http.ServerResponse) => boolean;

/** Starts a server until the end of the test, and returns its origin. */
export async function serve(
  handler: http.RequestListener,
  tls?: https.ServerOptions,
): Promise<{ origin: string; port: number; server: http.Server }> {
  const server = tls === undefined ? http.createServer(handler) : https.createServer(tls, handler);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const { port } = server.address() as net.AddressInfo;
  return { origin: `${tls === undefined ? 'http' : 'https'}://127.0.0.1:${port}`, port, server };
}

export function refuse(
  response: http.ServerResponse,
  status: number,
  code: string,
  message = '',
): true {
  response
    .writeHead(status)
    .end(`<Error><Code>${code}</Code><Message>${message}</Message></Error>`);
  return true;
}

/** Objects are stored under the URL's path. Listings expect the bucket in the path. It checks no signatures. */
export class MockS3 {
  readonly objects = new Map<string, Buffer>();
  readonly requests: http.IncomingMessage[] = [];
  intercept: Interceptor = () => false;

  readonly handle: http.RequestListener = (request, response) => {
    this.requests.push(request);
    request.toArray().then(
      (chunks: Buffer[]) =>
        this.intercept(request, response) || this.#answer(request, Buffer.concat(chunks), response),
      () => undefined,
    );
  };

  /** The access key that signed the last request. */
  get lastKey(): string | undefined {
    return /Credential=([^/]+)/.exec(this.requests.at(-1)?.headers.authorization ?? '')?.[1];
  }

  #answer(
    { method, url = '', headers }: http.IncomingMessage,
    body: Buffer,
    response: http.ServerResponse,
  ): unknown {
    const { pathname, searchParams } = new URL(url, 'http://127.0.0.1');
    if (method === 'PUT') this.objects.set(pathname, body);
    if (method === 'DELETE') this.objects.delete(pathname);
    if (method !== 'GET') return response.end();
    if (searchParams.has('list-type')) {
      const items = [...this.objects]
        .filter(([path]) => path.startsWith(`${pathname}/${searchParams.get('prefix')}`))
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .map(
          ([path, { length }]) =>
            `<Contents><Key>${path.slice(pathname.length + 1)}</Key><Size>${length}</Size></Contents>`,
        );
      return response.end(
        `<ListBucketResult><IsTruncated>false</IsTruncated>${items.join('')}</ListBucketResult>`,
      );
    }
    const object = this.objects.get(pathname);
    if (object === undefined) return refuse(response, 404, 'NoSuchKey');
    const [first = 0, last = 0] = (headers.range?.match(/\d+/g) ?? []).map(Number);
    if (first >= object.length) return refuse(response, 416, 'InvalidRange');
    const part = object.subarray(first, last + 1);
    const range = `bytes ${first}-${first + part.length - 1}/${object.length}`;
    return response.writeHead(206, { 'content-range': range }).end(part);
  }
}

export interface MockProxy {
  readonly origin: string;
  /** The method and the target of each request. */
  readonly seen: string[];
  /** The `user:password` that the proxy requires. */
  login: string | undefined;
}

/** Sends everything to one loopback port, whatever host a request names. So no test needs a name server. */
export async function startProxy(
  targetPort: number,
  tls?: https.ServerOptions,
): Promise<MockProxy> {
  const admits = ({ method, url, headers }: http.IncomingMessage): boolean => {
    proxy.seen.push(`${method} ${url}`);
    return headers['proxy-authorization'] === (proxy.login && `Basic ${btoa(proxy.login)}`);
  };
  const { origin, server } = await serve((request, response) => {
    if (!admits(request)) return void response.writeHead(407).end();
    const { method, url = '', headers } = request;
    const path = url.replace(/^http:\/\/[^/]+/, '');
    const target = { host: '127.0.0.1', port: targetPort, method, path, headers, agent: false };
    request.pipe(
      http.request(target, (reply) =>
        reply.pipe(response.writeHead(reply.statusCode!, reply.headers)),
      ),
    );
  }, tls);
  server.on('connect', (request, client) => {
    client.on('error', () => undefined);
    if (!admits(request)) return void client.end('HTTP/1.1 407 Login\r\n\r\n');
    const target = net.connect(targetPort, '127.0.0.1').on('error', () => client.destroy());
    client.write('HTTP/1.1 200 OK\r\n\r\n');
    client.pipe(target).pipe(client);
  });
  const proxy: MockProxy = { origin, seen: [], login: undefined };
  return proxy;
}
