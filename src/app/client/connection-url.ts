/**
 * Parses connection URLs in the format of libpq and the drivers:
 * `postgres://USER:PASSWORD@HOST:PORT/DATABASE?sslmode=…`. The supported parameters are `host` (such as the directory
 * of the server's Unix socket), `sslmode` and `sslrootcert`.
 */
import fs from 'node:fs';
import { QuorateError } from '../../base/errors.ts';
import type { ConnectOptions, TlsOptions } from './wire-client.ts';

const PORT = 7432;
const NAME = 'quorate';
const EXAMPLE = 'postgres://127.0.0.1:7432/quorate';

/** Parses a connection URL. `password` is used if the URL contains none. */
export function parseConnectionUrl(text: string, password?: string): ConnectOptions {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || !/^postgres(ql)?:$/.test(url.protocol)) {
    throw wrong(`"${text}" is not a connection URL such as ${EXAMPLE}`);
  }
  const parameter = (name: string): string | undefined => url.searchParams.get(name) ?? undefined;
  return {
    host: parameter('host') ?? url.hostname.replace(/^\[(.*)\]$/, '$1'),
    port: url.port === '' ? PORT : Number(url.port),
    user: decoded(url.username) || NAME,
    password: decoded(url.password) || password,
    database: decoded(url.pathname.slice(1)) || NAME,
    tls: tlsOf(parameter('sslmode'), parameter('sslrootcert')),
  };
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    // The message must not quote `part`, which may be a password.
    throw wrong('invalid percent-encoding in the URL: write a literal % as %25');
  }
}

function tlsOf(mode: string | undefined, rootFile: string | undefined): TlsOptions | undefined {
  switch (mode) {
    case undefined:
      return rootFile === undefined ? undefined : { ca: readRoots(rootFile) };
    case 'disable':
      return undefined;
    case 'require':
      return { ca: rootFile === undefined ? undefined : readRoots(rootFile) };
    case 'verify-full':
      if (rootFile === undefined) {
        throw wrong('sslmode=verify-full needs sslrootcert=FILE, the CA certificate to trust');
      }
      return { ca: readRoots(rootFile) };
    default:
      throw wrong(`sslmode must be disable, require or verify-full, not "${mode}"`);
  }
}

function readRoots(file: string): string {
  try {
    return fs.readFileSync(file, 'utf8');
  } catch (cause) {
    throw wrong(`cannot read sslrootcert=${file}: ${(cause as Error).message}`);
  }
}

function wrong(message: string): QuorateError {
  return new QuorateError('config', message);
}
