/**
 * Decides how a request reaches its server: directly, or through the HTTP proxy of `--backup-s3-proxy`.
 *
 * Node's agent talks to the proxy, but does not get the environment. It would silently bypass a proxy whose URL has no
 * scheme or an unknown one, and would ignore CIDR blocks in `NO_PROXY` and the subdomains of an entry like `example.com`.
 */
import http from 'node:http';
import https from 'node:https';
import net from 'node:net';
import { unescape } from 'node:querystring';
import type { Duplex } from 'node:stream';
import { must } from '../../../../base/assert.ts';
import { BackupError } from '../../../../base/kv/backups.ts';

/** An idle connection is closed before a server or a firewall is likely to drop it. */
const POOLING = { keepAlive: true, maxFreeSockets: 8, timeout: 15_000 };

export class HttpRoutes {
  readonly #setting: string | undefined;
  /** One for each protocol and proxy, so at most four. */
  readonly #agents = new Map<string, http.Agent>();

  /** `setting` is the proxy's URL, or `env`. Without it, the environment is ignored. */
  constructor(setting: string | undefined) {
    this.#setting = setting;
  }

  get mayUseProxy(): boolean {
    return this.#setting !== undefined;
  }

  agentFor(url: URL): http.Agent {
    const proxy = this.#proxyFor(url);
    const key = `${url.protocol} ${proxy?.href}`;
    return this.#agents.getOrInsertComputed(key, () => newAgent(url, proxy));
  }

  #proxyFor(url: URL): URL | undefined {
    if (this.#setting === undefined || isExempt(url, variable('no_proxy'))) return undefined;
    if (this.#setting !== 'env') return new URL(this.#setting);
    const name = url.protocol === 'https:' ? 'https_proxy' : 'http_proxy';
    const value = variable(name);
    if (value === '') return undefined;
    const text = value.includes('://') ? value : `http://${value}`;
    if (/^https?:/i.test(text) && URL.canParse(text)) return withEncodedLogin(new URL(text));
    // The value may contain a password.
    throw new BackupError(
      'not_configured',
      `the environment variable ${name.toUpperCase()} is not the URL of an HTTP or HTTPS proxy`,
      'Set it to http://[USER:PASSWORD@]HOST:PORT, and restart the node.',
    );
  }
}

/** Node's agent throws on a login with a `%` that begins no escape sequence. */
function withEncodedLogin(proxy: URL): URL {
  proxy.username = encodeURIComponent(unescape(proxy.username));
  proxy.password = encodeURIComponent(unescape(proxy.password));
  return proxy;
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

/** A request for `https:` is tunneled with CONNECT, so the proxy cannot read it. */
function newAgent(url: URL, proxy: URL | undefined): http.Agent {
  const proxyEnv = { http_proxy: proxy?.href, https_proxy: proxy?.href };
  return new (url.protocol === 'https:' ? TlsAgent : http.Agent)({ ...POOLING, proxyEnv });
}

export interface RequestOptions extends https.RequestOptions {
  /** Gets the new connection of a request for `https:`, before any tunnel or handshake. */
  readonly onDial: (socket: Duplex) => void;
}

/** Node leaves a tunnel open if the proxy refuses it or its TLS handshake stalls, so the request must close it. */
class TlsAgent extends https.Agent {
  override createConnection(
    options: RequestOptions,
    callback?: (error: Error | null, stream: Duplex) => void,
  ): Duplex {
    const socket = must(super.createConnection(options, callback) ?? undefined);
    options.onDial(socket);
    return socket;
  }
}
