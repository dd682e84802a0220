/**
 * Turns libpq's connection parameters into the options of a connection. Each parameter records where it came from, so
 * that an error can name the flag or variable to change.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import tls from 'node:tls';
import type { ConnectionString, Keyword } from './connection-string.ts';
import { VARIABLES, invalidSetting } from './connection-string.ts';
import type { ConnectOptions, TlsOptions } from './login.ts';

export interface Parameter {
  readonly value: string;
  /** The flag or variable that gave the value, such as `--url` or `PGHOST`. */
  readonly origin: string;
}

export type ConnectionParameters = Partial<Readonly<Record<Keyword, Parameter>>>;
export type Address = Pick<ConnectOptions, 'host' | 'port'>;

const DEFAULT_HOST = '127.0.0.1';
const DEFAULT_PORT = 7432;
const DEFAULT_NAME = 'quorate';
/** Longer than a node without a majority may take to reject a login, so that its explanation arrives. */
const CONNECT_TIMEOUT_MS = 15_000;
const TIMER_MAX_MS = 2 ** 31 - 1;
const SSL_MODES = ['disable', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full'];

export function parametersFrom(
  values: { readonly [Name in keyof ConnectionString['values']]?: string | undefined },
  originOf: (keyword: Keyword) => string,
): ConnectionParameters {
  const given = Object.entries(values).filter(([, value]) => value !== undefined && value !== '');
  return Object.fromEntries(
    given.map(([name, value]) => [name, { value, origin: originOf(name as Keyword) }]),
  );
}

export function environmentParameters(env: NodeJS.ProcessEnv): ConnectionParameters {
  const values = Object.entries(VARIABLES).map(([name, variable]) => [name, env[variable]]);
  return parametersFrom(Object.fromEntries(values) as object, (name) => VARIABLES[name]);
}

export function isFromEnvironment(parameter: Parameter | undefined): boolean {
  return parameter?.origin.startsWith('PG') === true;
}

/** Returns the addresses in the order in which to try them. A single port applies to every host. */
export function addressesOf(
  { host, port }: ConnectionParameters,
  defaultPort = DEFAULT_PORT,
): readonly Address[] {
  const hosts = (host?.value ?? '').split(',').map((each) => each.trim() || DEFAULT_HOST);
  const ports = (port?.value ?? '').split(',').map((each) => {
    const number = each.trim() === '' ? defaultPort : Number(each);
    if (Number.isInteger(number) && number >= 1 && number <= 65_535) return number;
    throw invalidSetting(`the port in ${port?.origin} must be a number from 1 to 65535`);
  });
  if (ports.length > 1 && ports.length !== hosts.length) {
    throw invalidSetting(
      `${port?.origin} has ${ports.length} ports: give one port, or one for each of the hosts (${hosts.length})`,
    );
  }
  return hosts.map((each, i) => ({
    host: each.replace(/^\[(.*)\]$/, '$1'),
    port: ports[i] ?? ports[0] ?? defaultPort,
  }));
}

/** Reads the certificate files that the parameters name. It does not read the password file. */
export function connectOptionsOf(
  parameters: ConnectionParameters,
  { host, port }: Address,
): ConnectOptions {
  const { user, dbname, password, options, application_name: application } = parameters;
  return {
    host,
    port,
    user: user?.value ?? DEFAULT_NAME,
    database: dbname?.value ?? DEFAULT_NAME,
    password: password?.value,
    // As in libpq, a Unix socket is never encrypted.
    tls: host.startsWith('/') ? undefined : tlsOf(parameters),
    timeoutMs: timeoutOf(parameters.connect_timeout),
    monitorsReplies: true,
    settings: {
      ...(application && { application_name: application.value }),
      ...(options && { options: options.value }),
    },
  };
}

/** Returns the time limit for connecting and logging in, or undefined if there is none. */
export function timeoutOf(timeout: Parameter | undefined): number | undefined {
  if (timeout === undefined) return CONNECT_TIMEOUT_MS;
  if (!/^\s*-?\d+\s*$/.test(timeout.value)) {
    throw invalidSetting(`connect_timeout in ${timeout.origin} must be a whole number of seconds`);
  }
  const seconds = Number(timeout.value);
  return seconds > 0 ? Math.min(seconds * 1000, TIMER_MAX_MS) : undefined;
}

/** A CA that a connection string or a flag names is always checked in full, unless `sslmode` says otherwise. */
export function sslModeOf({ sslmode, sslrootcert }: ConnectionParameters): string {
  if (sslmode === undefined) {
    const isNamed = sslrootcert !== undefined && !isFromEnvironment(sslrootcert);
    return isNamed || sslrootcert?.value === 'system' ? 'verify-full' : 'prefer';
  }
  if (SSL_MODES.includes(sslmode.value)) return sslmode.value;
  throw invalidSetting(`sslmode in ${sslmode.origin} must be one of ${SSL_MODES.join(', ')}`);
}

function tlsOf(parameters: ConnectionParameters): TlsOptions | undefined {
  const mode = sslModeOf(parameters);
  if (mode === 'disable') return undefined;
  const { sslcert, sslkey } = parameters;
  const isOptional = mode === 'allow' || mode === 'prefer';
  return {
    ca: trustedRoots(parameters.sslrootcert, mode),
    skipsHostCheck: isOptional || mode === 'verify-ca',
    isOptional,
    cert: sslcert && readFile('sslcert', sslcert),
    key: sslkey && readFile('sslkey', sslkey),
  };
}

function trustedRoots(file: Parameter | undefined, mode: string): string | undefined {
  const isRequired = mode.startsWith('verify');
  if (file?.value === 'system') {
    if (mode === 'verify-full') return tls.rootCertificates.join('\n');
    throw invalidSetting(`sslrootcert=system in ${file.origin} needs sslmode=verify-full`);
  }
  if (file !== undefined) {
    const isSkipped = !isRequired && isFromEnvironment(file) && !fs.existsSync(file.value);
    return isSkipped ? undefined : readFile('sslrootcert', file);
  }
  if (!isRequired) return undefined;
  const value = path.join(os.homedir(), '.postgresql', 'root.crt');
  if (fs.existsSync(value)) return readFile('sslrootcert', { value, origin: 'the default' });
  throw invalidSetting(
    `sslmode=${mode} needs sslrootcert=FILE or PGSSLROOTCERT, the CA certificate to trust`,
  );
}

function readFile(keyword: Keyword, { value, origin }: Parameter): string {
  try {
    return fs.readFileSync(value, 'utf8');
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    throw invalidSetting(`cannot read ${keyword}=${value} (from ${origin}): ${String(code)}`);
  }
}
