/** Builds the psql command line that opens the same connection. It never contains the password. */
import type { ConnectionParameters } from '../../../app/client/connection-parameters.ts';
import { sslModeOf } from '../../../app/client/connection-parameters.ts';
import type { ConnectOptions } from '../../../app/client/login.ts';
import { withPort } from '../../../../base/ip-address.ts';

const REPEATED = ['sslrootcert', 'sslcert', 'sslkey', 'passfile', 'options'] as const;

export function psqlCommand(
  { host, port, user, database }: ConnectOptions,
  parameters: ConnectionParameters,
  args: readonly string[],
): string {
  const mode = sslModeOf(parameters);
  const encode = (value: string): string => encodeURIComponent(value).replaceAll('%2F', '/');
  const query = [
    ...(mode === 'prefer' ? [] : [`sslmode=${mode}`]),
    ...REPEATED.flatMap((name) => {
      const value = parameters[name]?.value;
      return value === undefined ? [] : `${name}=${encode(value)}`;
    }),
  ].join('&');
  const address = withPort(host.startsWith('/') ? encodeURIComponent(host) : host, port);
  const url = `postgres://${encodeURIComponent(user)}@${address}/${encodeURIComponent(database)}`;
  return ['psql', query === '' ? url : `${url}?${query}`, ...args].map(quoteForShell).join(' ');
}

export function quoteForShell(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`;
}
