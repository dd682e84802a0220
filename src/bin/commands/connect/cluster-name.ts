/**
 * Decides which cluster a command means, from its flags, its arguments and the `PG*` variables. The precedence is that
 * of libpq: the command line, then the environment, then the defaults. The exceptions protect users whose variables
 * describe another server. docs/guide/command-line.md states them.
 */
import path from 'node:path';
import process from 'node:process';
import type { Address, ConnectionParameters } from '../../../app/client/connection-parameters.ts';
import {
  addressesOf,
  environmentParameters,
  parametersFrom,
} from '../../../app/client/connection-parameters.ts';
import {
  isConnectionString,
  parseConnectionString,
} from '../../../app/client/connection-string.ts';
import { listedNodes, membersIn } from '../../../app/host/directory/host-nodes.ts';
import type { NodeConfig } from '../../../app/node/config.ts';
import { ConfigError } from '../../../app/node/config.ts';
import { listenAddressesOf, nearestAddressOf } from '../../../app/node/listen-addresses.ts';
import { QuorateError } from '../../../../base/errors.ts';
import { isOwnMachine } from '../../../../base/ip-address.ts';
import type { ClusterFlags } from '../../cli/cluster-flags.ts';
import { DEMO_DIR } from '../../cli/defaults.ts';
import { warn } from '../../../app/terminal/output.ts';

export interface ClusterName {
  readonly parameters: ConnectionParameters;
  /** Set if the addresses are those of the nodes in this directory. */
  readonly dir?: string;
  /** Set if only the environment gave the address. It applies if the server there is not Quorate. */
  readonly fallback?: ClusterName;
}

export interface NamingOptions {
  /** The positional arguments of psql: a database or a connection string, and a user. */
  readonly operands?: readonly string[];
  /** Uses the demo's directory if it contains nodes and the command line gives no address. */
  readonly prefersDemo?: boolean;
  /** A CA certificate with which to verify the server in full. */
  readonly ca?: string | undefined;
}

export interface NodeAddress extends Address {
  readonly nodeId?: number;
}

const FLAG_OF: Readonly<Record<string, string>> = { host: '-h', port: '-p', user: '-U' };

export function nameCluster(flags: ClusterFlags, options: NamingOptions = {}): ClusterName {
  const { operands = [], prefersDemo = false, ca } = options;
  const url = flags.url === undefined ? {} : parametersIn(flags.url, '--url');
  const inPsqlStyle = psqlParameters(flags, operands);
  const security = ca === undefined ? {} : { sslrootcert: ca, sslmode: 'verify-full' };
  const given = { ...url, ...inPsqlStyle, ...parametersFrom(security, () => '--ca') };
  const env = environmentParameters(process.env);
  const named = given.host ?? given.port;
  if (named !== undefined && flags.data !== undefined) {
    throw new ConfigError(`name the cluster with either --data or ${named.origin}, not both`);
  }

  const usesDemo =
    prefersDemo && named === undefined && flags.url === undefined && hasNodes(DEMO_DIR);
  const data = flags.data ?? (usesDemo ? DEMO_DIR : undefined);
  const withoutOtherServer = { parameters: { ...commonParameters(env), ...given } };
  const name = { parameters: { ...env, ...given } };
  if (data !== undefined) {
    const dir = path.resolve(data);
    if (!hasAddress(env) || !namesOtherServer(env, addressesIn(dir))) return { ...name, dir };
    if (flags.data === undefined) {
      const origin = addressOrigin({ parameters: env });
      warn(`using ${DEMO_DIR} and ignoring ${origin}; for that server, add --url postgres://`);
    }
    return { ...withoutOtherServer, dir };
  }
  if (named === undefined) {
    const isImplicit = flags.url === undefined && hasAddress(env);
    return isImplicit ? { ...name, fallback: withoutOtherServer } : name;
  }
  if (!hasAddress(env) || url.host === undefined || inPsqlStyle.host !== undefined) return name;
  const addresses = addressesOf(name.parameters);
  return addresses.every(isLocal) && namesOtherServer(env, addresses) ? withoutOtherServer : name;
}

/** A directory is read again at each call, because its members can change. */
export function addressesNamedBy({ parameters, dir }: ClusterName): readonly NodeAddress[] {
  if (dir === undefined) return addressesOf(parameters);
  const addresses = addressesIn(dir);
  if (addresses.length > 0) return addresses;
  throw new ConfigError(
    `${dir} does not contain a cluster member: give --data the directory of a running demo or node, or use --url`,
  );
}

/** Returns the flags or variables that gave the address, or undefined if it is the default. */
export function addressOrigin({
  parameters: { host, port },
  dir,
}: ClusterName): string | undefined {
  if (dir !== undefined) return `the data directory ${dir}`;
  const origins = new Set([host, port].flatMap((each) => each?.origin ?? []));
  return origins.size === 0 ? undefined : [...origins].join(' and ');
}

/** As in psql, a connection string in place of the database overrides `-h`, `-p` and `-U`. */
function psqlParameters(flags: ClusterFlags, operands: readonly string[]): ConnectionParameters {
  const rest = [...operands];
  const database = flags.dbname ?? rest.shift();
  const user = flags.username ?? rest.shift();
  if (rest.length > 0) {
    throw new ConfigError('too many arguments: the database and the user are already given');
  }
  if (
    isConnectionString(flags.host ?? '') ||
    (flags.username === undefined && isConnectionString(user ?? ''))
  ) {
    throw new ConfigError('give a connection string with --url, or in place of the database');
  }
  const { host, port } = flags;
  const own = parametersFrom({ host, port, user }, (name) =>
    name === 'user' && flags.username === undefined ? 'an argument' : (FLAG_OF[name] ?? name),
  );
  if (database !== undefined && isConnectionString(database)) {
    return { ...own, ...parametersIn(database, 'the connection string') };
  }
  const origin = flags.dbname === undefined ? 'an argument' : '-d';
  return { ...own, ...parametersFrom({ dbname: database }, () => origin) };
}

export function parametersIn(text: string, origin: string): ConnectionParameters {
  try {
    const { values, ignored } = parseConnectionString(text);
    if (ignored.length > 0)
      warn(`ignoring unsupported parameters in ${origin}: ${ignored.join(', ')}`);
    return parametersFrom(values, () => origin);
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    throw new ConfigError(`cannot use ${origin}: ${error.message}`);
  }
}

/** Returns the variables that apply even if the others describe another server. */
function commonParameters(env: ConnectionParameters): ConnectionParameters {
  const names = ['password', 'passfile', 'application_name', 'connect_timeout'];
  return Object.fromEntries(Object.entries(env).filter(([name]) => names.includes(name)));
}

function hasAddress({ host, port }: ConnectionParameters): boolean {
  return (host ?? port) !== undefined;
}

function namesOtherServer(env: ConnectionParameters, addresses: readonly Address[]): boolean {
  const isSame = (a: Address, b: Address): boolean =>
    a.port === b.port && (a.host === b.host || (isLocal(a) && isLocal(b)));
  try {
    return !addressesOf(env).some((each) => addresses.some((other) => isSame(each, other)));
  } catch (error) {
    if (error instanceof QuorateError) return true;
    throw error;
  }
}

function isLocal({ host }: Address): boolean {
  return host.startsWith('/') || isOwnMachine(host);
}

function hasNodes(dir: string): boolean {
  return listedNodes(dir).length > 0 || membersIn(dir).length > 0;
}

function addressesIn(dir: string): readonly NodeAddress[] {
  const members = membersIn(dir).map(({ config }) => ({
    nodeId: config.nodeId,
    ...sqlAddressOf(config),
  }));
  if (members.length > 0) return members;
  return listedNodes(dir).map(({ id, host, sqlPort }) => ({ nodeId: id, host, port: sqlPort }));
}

function sqlAddressOf(config: NodeConfig): Address {
  const addresses = listenAddressesOf(config);
  const [socket] = addresses;
  return socket !== undefined && 'path' in socket && addresses.every((each) => 'path' in each)
    ? { host: path.dirname(socket.path), port: config.sqlPort }
    : nearestAddressOf(config);
}
