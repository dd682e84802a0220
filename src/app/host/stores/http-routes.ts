/** Decides how a request reaches its server: directly, or through the HTTP proxy of `--backup-s3-proxy`. */
import http from 'node:http';
import https from 'node:https';
import net from 'node:net';
import { unescape } from 'node:querystring';
import type { Duplex } from 'node:stream';
import tls from 'node:tls';
import { BackupError } from '../../../../base/kv/backups.ts';

/** An idle connection is closed before a server or a firewall is likely to drop it. */
const POOLING = { keepAlive: true, maxFreeSockets: 8, timeout: 15_000 };

export interface HttpRoute {
  readonly agent: http.Agent;
  /** The proxy that gets the request itself. A request for `https:` uses the agent's tunnel instead. */
  readonly forwarder: URL | undefined;
}

/** The proxy has answered CONNECT with an error. */
export class TunnelRefused extends Error {
  readonly status: number;

  constructor(status: number) {
    super(`the proxy refused the connection (HTTP ${status})`);
    this.status = status;
  }
}

export class HttpRoutes {
  readonly #setting: string | undefined;
  /** One for each protocol and proxy, so at most four. */
  readonly #routes = new Map<string, HttpRoute>();

  /** `setting` is the proxy's URL, or `env`. Without it, the environment is ignored. */
  constructor(setting: string | undefined) {
    this.#setting = setting;
  }

  get mayUseProxy(): boolean {
    return this.#setting !== undefined;
  }

  to(url: URL): HttpRoute {
    const proxy = this.#proxyFor(url);
    const key = `${url.protocol} ${proxy?.href}`;
    const route = this.#routes.get(key) ?? newRoute(url, proxy);
    this.#routes.set(key, route);
    return route;
  }

  #proxyFor(url: URL): URL | undefined {
    if (this.#setting === undefined || isExempt(url, variable('no_proxy'))) return undefined;
    if (this.#setting !== 'env') return new URL(this.#setting);
    const name = url.protocol === 'https:' ? 'https_proxy' : 'http_proxy';
    const value = variable(name);
    if (value === '') return undefined;
    const text = value.includes('://') ? value : `http://${value}`;
    if (/^https?:/i.test(text) && URL.canParse(text)) return new URL(text);
    // The value may contain a password.
    throw new BackupError(
      'not_configured',
      `the environment variable ${name.toUpperCase()} is not the URL of an HTTP or HTTPS proxy`,
      'Set it to http://[USER:PASSWORD@]HOST:PORT, and restart the node.',
    );
  }
}

function variable(name: string): string {
  return (process.env[name] || process.env[name.toUpperCase()] || '').trim();
}

/** An entry of `NO_PROXY` is `*`, a domain with its subdomains, an address or a CIDR block, with an optional port. */
export function isExempt(url: URL, noProxy: string): boolean {
  const host = hostOf(url);
  return (noProxy.toLowerCase().match(/[^\s,]+/g) ?? []).some((entry) => {
    const [, name = entry, port] =
      /^\[(.+)\](?::(\d+))?$/.exec(entry) ?? /^([^:]+):(\d+)$/.exec(entry) ?? [];
    if (port !== undefined && Number(port) !== portOf(url)) return false;
    if (name === '*') return true;
    if (net.isIP(host) !== 0) return isInBlock(host, name);
    return `.${host}`.endsWith(`.${name.replace(/^\*?\./, '')}`);
  });
}

function isInBlock(address: string, block: string): boolean {
  const [family, size] = net.isIPv4(address) ? (['ipv4', 32] as const) : (['ipv6', 128] as const);
  const [, base = '', bits = size] = /^([^/]+)(?:\/(\d+))?$/.exec(block) ?? [];
  if (net.isIP(base) !== net.isIP(address) || Number(bits) > size) return false;
  const list = new net.BlockList();
  list.addSubnet(base, Number(bits), family);
  return list.check(address, family);
}

function hostOf(url: URL): string {
  return url.hostname.replace(/^\[|\]$/g, '');
}

function portOf(url: URL): number {
  return Number(url.port || (url.protocol === 'https:' ? 443 : 80));
}

function newRoute(url: URL, proxy: URL | undefined): HttpRoute {
  if (proxy !== undefined && url.protocol === 'https:')
    return { agent: new TunnelAgent(proxy), forwarder: undefined };
  return { agent: new (moduleOf(proxy ?? url).Agent)(POOLING), forwarder: proxy };
}

function moduleOf({ protocol }: URL): typeof http | typeof https {
  return protocol === 'https:' ? https : http;
}

type RequestOptions = Omit<https.RequestOptions, 'headers'> & {
  readonly headers: Readonly<Record<string, string>>;
};

export function startRequest(
  url: URL,
  route: HttpRoute,
  given: RequestOptions,
): http.ClientRequest {
  const options = { ...given, agent: route.agent, rejectUnauthorized: true };
  if (route.forwarder === undefined) return moduleOf(url).request(url, options);
  const headers = { ...options.headers, host: url.host };
  return askProxy(route.forwarder, { ...options, path: url.href, headers });
}

function askProxy(proxy: URL, options: RequestOptions): http.ClientRequest {
  const headers = { ...options.headers };
  if (proxy.username !== '') {
    const login = Buffer.from(`${unescape(proxy.username)}:${unescape(proxy.password)}`);
    headers['proxy-authorization'] = `Basic ${login.toString('base64')}`;
  }
  const host = hostOf(proxy);
  // Without this, the proxy's certificate would be checked against the Host header.
  const servername = net.isIP(host) === 0 ? host : '';
  return moduleOf(proxy).request({ ...options, host, port: portOf(proxy), servername, headers });
}

/** Opens each connection with CONNECT. TLS then runs between the node and the server, and the proxy cannot read it. */
class TunnelAgent extends https.Agent {
  readonly #proxy: URL;

  constructor(proxy: URL) {
    super(POOLING);
    this.#proxy = proxy;
  }

  override createConnection(
    options: https.RequestOptions,
    callback?: (error: Error | null, stream: Duplex) => void,
  ): undefined {
    const done = callback as (error: Error | null, stream?: Duplex) => void;
    const host = options.host ?? '';
    const path = `${net.isIPv6(host) ? `[${host}]` : host}:${options.port}`;
    const request = askProxy(this.#proxy, {
      method: 'CONNECT',
      path,
      headers: { host: path },
      agent: false,
      ca: options.ca,
      rejectUnauthorized: true,
      timeout: POOLING.timeout,
    });
    request.on('error', done);
    request.on('timeout', () => request.destroy(new Error('the proxy did not respond')));
    request.on('connect', ({ statusCode = 0 }, socket) => {
      socket.setTimeout(0);
      if (statusCode >= 200 && statusCode < 300) {
        done(null, tls.connect({ ...(options as tls.ConnectionOptions), socket }));
      } else {
        socket.destroy();
        done(new TunnelRefused(statusCode));
      }
    });
    request.end();
    return undefined;
  }
}
