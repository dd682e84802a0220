/**
 * Parses connection strings in libpq's two formats: `postgres://USER:PASSWORD@HOST:PORT,HOST:PORT/DATABASE?sslmode=…`
 * and `host=HOST port=PORT`. Errors never quote the string, because any part of a malformed one may be a password.
 */
import { QuorateError } from '../../../base/errors.ts';

/** The supported keywords, each with the environment variable that supplies its default. */
export const VARIABLES = {
  host: 'PGHOST',
  port: 'PGPORT',
  user: 'PGUSER',
  password: 'PGPASSWORD',
  passfile: 'PGPASSFILE',
  dbname: 'PGDATABASE',
  sslmode: 'PGSSLMODE',
  sslrootcert: 'PGSSLROOTCERT',
  sslcert: 'PGSSLCERT',
  sslkey: 'PGSSLKEY',
  application_name: 'PGAPPNAME',
  connect_timeout: 'PGCONNECT_TIMEOUT',
  options: 'PGOPTIONS',
} as const;

export type Keyword = keyof typeof VARIABLES;

export interface ConnectionString {
  /** `host` and `port` may be comma-separated lists. Empty values are left out. */
  readonly values: Partial<Record<Keyword, string>>;
  /** The names of the parameters that are not supported. */
  readonly ignored: readonly string[];
}

type Pair = readonly [name: string, value: string];

const EXAMPLE = 'postgres://127.0.0.1:7432/postgres';
/** Ignoring one of these would connect to another server than the intended one. */
const ADDRESSING: readonly string[] = ['service', 'hostaddr'];
const HOST_AND_PORT = /^(?:\[([^\]]+)\]|([^:[\]]*))(?::(\d*))?$/;

/** Distinguishes a connection string from the name of a database. */
export function isConnectionString(text: string): boolean {
  return text.includes('=') || /:\/|:.*@/.test(text);
}

/** Also accepts `HOST:PORT,...` as a short form of a URL. */
export function parseConnectionString(text: string): ConnectionString {
  const values: ConnectionString['values'] = {};
  const ignored: string[] = [];
  for (const [name, value] of pairsOf(text)) {
    if (ADDRESSING.includes(name))
      throw invalidSetting(`the parameter ${name} is not supported: use host`);
    if (value === '') continue;
    if (Object.hasOwn(VARIABLES, name)) values[name as Keyword] = value;
    // Every node accepts writes, so there is nothing to choose by `target_session_attrs`.
    else if (name !== 'target_session_attrs') ignored.push(name);
  }
  return { values, ignored };
}

/** Masks the passwords in text that may contain a connection string, such as a command-line argument. */
export function withoutPasswords(text: string): string {
  return text
    .replace(/(:\/\/[^\s:/@]*:)\S*@/g, '$1***@')
    .replace(/\b(password\s*=\s*)(?:'(?:\\.|[^'\\])*'|[^\s&'"]+)/gi, '$1***');
}

/** Returns all parameters in their order, including empty and unsupported ones. */
export function pairsOf(text: string): readonly Pair[] {
  const [, afterScheme] = /^postgres(?:ql)?:\/\/(.*)$/is.exec(text) ?? [];
  if (afterScheme !== undefined) return urlPairs(afterScheme);
  if (/^\s*\w+\s*=/.test(text)) return keywordPairs(text);
  if (text.split(',').every((each) => /^[^/@\s]+:\d+$/.test(each.trim()))) {
    return addressPairs(text.replaceAll(/\s/g, ''));
  }
  throw invalidSetting(`the value is not HOST:PORT or a connection URL such as ${EXAMPLE}`);
}

function urlPairs(text: string): readonly Pair[] {
  const [, login = '', addresses = '', path = '', query = ''] =
    /^(?:([^/?]*)@)?([^/?]*)(?:\/([^?]*))?(?:\?(.*))?$/s.exec(text) ?? [];
  const parameters = query.split('&').map((each) => splitAt(each, '='));
  if (path.includes('@') || parameters.some(([name]) => name.includes('@'))) {
    throw invalidSetting(
      'the URL is ambiguous: in a password or a name, write / ? @ as %2F %3F %40',
    );
  }
  const [user, password] = splitAt(login, ':');
  return [
    ['user', decoded(user)],
    ['password', decoded(password)],
    ...addressPairs(addresses),
    ['dbname', decoded(path)],
    ...parameters.map(([name, value]): Pair => [decoded(name), decoded(value)]),
  ];
}

function addressPairs(text: string): readonly Pair[] {
  const addresses = text.split(',').map((each) => {
    const match = HOST_AND_PORT.exec(each);
    if (match === null) {
      throw invalidSetting('an address in the URL is not HOST, HOST:PORT or [IPV6]:PORT');
    }
    return { host: decoded(match[1] ?? match[2] ?? ''), port: match[3] ?? '' };
  });
  const hasPort = addresses.some(({ port }) => port !== '');
  return [
    ['host', addresses.map(({ host }) => host).join()],
    ['port', hasPort ? addresses.map(({ port }) => port).join() : ''],
  ];
}

function keywordPairs(text: string): readonly Pair[] {
  const pattern = /\s*(\w+)\s*=\s*(?:'((?:\\.|[^'\\])*)'|(?!')((?:\\.|[^\s\\])*))\s*/sy;
  const pairs: Pair[] = [];
  while (pattern.lastIndex < text.length) {
    const [, name, quoted, bare] = pattern.exec(text) ?? [];
    if (name === undefined) {
      throw invalidSetting(
        "the connection string is not a list of NAME=VALUE or NAME='QUOTED VALUE'",
      );
    }
    pairs.push([name, (quoted ?? bare ?? '').replaceAll(/\\(.)/gs, '$1')]);
  }
  return pairs;
}

function splitAt(text: string, separator: string): Pair {
  const at = text.indexOf(separator);
  return at === -1 ? [text, ''] : [text.slice(0, at), text.slice(at + 1)];
}

function decoded(part: string): string {
  if (part.includes('%00')) throw invalidSetting('the URL must not contain %00');
  try {
    return decodeURIComponent(part);
  } catch {
    throw invalidSetting('invalid percent-encoding in the URL: write a literal % as %25');
  }
}

export function invalidSetting(message: string): QuorateError {
  return new QuorateError('config', message);
}
