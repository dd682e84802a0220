/** The flags with which every client command names its cluster. commands/connect/cluster-name.ts gives them meaning. */
import type { FlagValues, Flags } from '../../app/flags/definition.ts';

export const CLUSTER_FLAGS = {
  data: {
    value: 'dir',
    description: 'Data directory of a demo, supervisor or node on this machine.',
  },
  url: {
    value: 'url',
    description:
      'Connection URL, or `HOST:PORT,...`. For TLS, append `?sslmode=verify-full&sslrootcert=FILE`.',
  },
  host: {
    short: 'h',
    value: 'host,...',
    description: 'Host of a node, or the directory of its Unix socket.',
    shownDefault: 'PGHOST, or 127.0.0.1',
  },
  port: {
    short: 'p',
    value: 'port,...',
    description: 'SQL port.',
    shownDefault: 'PGPORT, or 7432',
  },
  username: {
    short: 'U',
    value: 'role',
    description:
      'Role to log in as. Its password comes from `PGPASSWORD`, `~/.pgpass` or a prompt.',
    shownDefault: 'PGUSER, or quorate',
  },
  dbname: {
    short: 'd',
    value: 'name',
    description: 'Database to connect to, or a connection string.',
    shownDefault: 'PGDATABASE, or quorate',
  },
  'no-password': { short: 'w', description: 'Never prompt for a password.' },
} as const satisfies Flags;

export type ClusterFlags = Partial<FlagValues<typeof CLUSTER_FLAGS>>;
