/**
 * The addresses on which a node listens for SQL clients: parses `--listen`, and determines whether other machines can
 * connect.
 */
import { isOwnMachine, parseIp } from '../../../base/ip-address.ts';
import type { ListenAddress } from '../../../base/env/sockets.ts';
import type { NodeConfig } from './config.ts';
import { ConfigError, isPort } from './config.ts';

/** Returns the node's SQL listen addresses. Without `--listen`, it listens on its `--host`. */
export function listenAddressesOf({ host, sqlPort, settings }: ListenConfig): ListenAddress[] {
  const { listen } = settings;
  if (listen === undefined) return [{ host, port: sqlPort }];
  return listen.map((text) => parseListenAddress(text, sqlPort));
}

/** Returns the hosts of the SQL port with the etcd port, or nothing if that port is off. */
export function etcdAddressesOf(
  config: ListenConfig & Pick<NodeConfig, 'etcdPort'>,
): { host: string; port: number }[] {
  const { etcdPort: port } = config;
  if (port === undefined) return [];
  const hosts = new Set(
    listenAddressesOf(config).flatMap((each) => ('host' in each ? each.host : [])),
  );
  if (hosts.size > 0) return [...hosts].map((host) => ({ host, port }));
  throw new ConfigError('--etcd-port needs a TCP address, but --listen has only Unix sockets');
}

export type ListenConfig = Pick<NodeConfig, 'host' | 'sqlPort' | 'settings'>;

/**
 * Parses a listen address such as `10.1.2.3`, `[::1]:7432`, `db1.example.com` or `*`. The port defaults to `sqlPort`.
 * An absolute path is the directory for a Unix socket, whose name follows PostgreSQL's convention.
 */
export function parseListenAddress(text: string, sqlPort: number): ListenAddress {
  if (text.startsWith('/')) {
    return { path: `${text.replace(/\/+$/, '')}/.s.PGSQL.${sqlPort}` };
  }
  if (parseIp(text)?.version === 6) return { host: text, port: sqlPort };
  const [, inBrackets, name, port] = /^(?:\[([^\]]*)\]|([\w.-]+|\*))(?::(\d+))?$/.exec(text) ?? [];
  const host = inBrackets ?? name;
  const isHost = inBrackets === undefined || parseIp(inBrackets)?.version === 6;
  const portNumber = port === undefined ? sqlPort : Number(port);
  if (host !== undefined && isHost && isPort(portNumber)) return { host, port: portNumber };
  throw new ConfigError(
    `--listen takes ADDRESS[:PORT], a directory for a Unix socket, or off, not "${text}"`,
  );
}

/** Returns the first listen host that other machines can reach, or undefined if there is none. */
export function reachableFromOutside(config: ListenConfig): string | undefined {
  for (const address of listenAddressesOf(config)) {
    if ('host' in address && !isOwnMachine(address.host)) return address.host;
  }
  return undefined;
}

/** Returns the TCP address for clients, preferably one that other machines can reach. `ownHost` replaces a wildcard. */
export function advertisedAddressOf(
  config: ListenConfig,
  ownHost: string,
): { host: string; port: number } | undefined {
  const addresses = listenAddressesOf(config).flatMap((each) =>
    'host' in each ? { host: isWildcard(each.host) ? ownHost : each.host, port: each.port } : [],
  );
  return addresses.find(({ host }) => !isOwnMachine(host)) ?? addresses[0];
}

export function isWildcard(host: string): boolean {
  return Object.hasOwn(LOOPBACK_FOR, host);
}

const LOOPBACK_FOR: Readonly<Record<string, string>> = {
  '*': '127.0.0.1',
  '0.0.0.0': '127.0.0.1',
  '::': '::1',
};

/**
 * Returns the address for a client on the node's own machine. Loopback addresses are preferred, because the default
 * rules need no password there.
 */
export function nearestAddressOf(config: ListenConfig): { host: string; port: number } {
  const addresses = listenAddressesOf(config).flatMap((each) =>
    'host' in each ? { host: LOOPBACK_FOR[each.host] ?? each.host, port: each.port } : [],
  );
  const nearest = addresses.find(({ host }) => isOwnMachine(host)) ?? addresses[0];
  return nearest ?? { host: config.host, port: config.sqlPort };
}
