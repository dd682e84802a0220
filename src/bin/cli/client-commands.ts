/** Defines the commands that are clients of a running cluster, over SQL or HTTP. */
import type { CommandDefinition, FlagValues, Flags } from './definition.ts';
import { command } from './definition.ts';
import { DEFAULT_URL, DEMO_DIR } from './defaults.ts';

export const URL_FLAG = {
  value: 'url',
  description:
    'Connection URL. For TLS, append `?sslmode=verify-full&sslrootcert=FILE`. The password comes from the URL or ' +
    'from `PGPASSWORD`.',
  default: DEFAULT_URL,
} as const;

export const SQL: CommandDefinition = command({
  name: 'sql',
  summary: 'Open a minimal SQL shell',
  details: 'Statements end with a semicolon, and `\\q` exits.',
  examples: [
    'sql',
    'sql -c "SELECT count(*) FROM orders"',
    'sql --url "postgres://alice@db1:7432/shop?sslmode=verify-full&sslrootcert=ca.crt"',
  ],
  flags: {
    url: URL_FLAG,
    command: { short: 'c', value: 'sql', description: 'Run this SQL and exit.' },
  },
  run: async ({ flags }) => (await import('../commands/sql.ts')).runSql(flags.url, flags.command),
});

const DETECTED = 'detected from the file';

const IMPORT_FLAGS = {
  into: {
    value: 'table',
    description: 'Target table, optionally qualified with a schema.',
    shownDefault: "the file's name",
  },
  url: URL_FLAG,
  'dry-run': { description: 'Show how the file is interpreted, and load nothing.' },
  sheet: { value: 'name', description: 'Sheet of an xlsx file.', shownDefault: 'the first' },
  dates: {
    value: 'dmy|mdy|ymd',
    description: 'Order of the parts of ambiguous dates.',
    shownDefault: DETECTED,
  },
  decimal: {
    value: '.|,',
    description: 'Decimal separator of ambiguous numbers.',
    shownDefault: DETECTED,
  },
  text: {
    value: 'column',
    description: 'Keep this column of a new table as text.',
    isRepeatable: true,
  },
  quotes: {
    value: 'csv|none',
    description: 'Whether quotes enclose values (`csv`) or are ordinary characters (`none`).',
    shownDefault: DETECTED,
  },
  encoding: { value: 'name', description: 'Character encoding.', shownDefault: DETECTED },
  separator: {
    value: 'char|tab|none',
    description: 'Field separator.',
    shownDefault: DETECTED,
  },
  header: {
    value: 'line|none',
    description: 'Number of the line with the column names.',
    shownDefault: DETECTED,
  },
  'all-rows': { description: 'Also load totals and notes below the table.' },
  'skip-unknown': { description: 'Skip columns that the table does not have.' },
  restart: { description: 'Start over instead of resuming an interrupted import of the file.' },
} as const satisfies Flags;

export type ImportFlags = FlagValues<typeof IMPORT_FLAGS>;

export const IMPORT: CommandDefinition = command({
  name: 'import',
  summary: 'Load a CSV, JSON Lines or xlsx file into a table',
  details:
    'The command first shows how it interprets the file. It creates the table if it does not exist. ' +
    'If the file is ambiguous, the command stops and names the flag to add.',
  operands: { '<file>': 'Delimited text such as CSV or TSV, JSON Lines, or an xlsx workbook.' },
  examples: ['import orders.csv --dry-run', 'import orders.csv --into sales.orders --dates dmy'],
  flags: IMPORT_FLAGS,
  run: async ({ flags, operands: [file = ''] }) =>
    (await import('../commands/import.ts')).runImport(file, flags),
});

const HTTP_FLAGS = {
  data: {
    value: 'dir',
    description: 'Data directory of a demo, supervisor or node on this machine.',
    default: DEMO_DIR,
  },
  http: {
    value: 'host:port,...',
    description: 'HTTP addresses of the nodes, instead of `--data`.',
  },
  user: {
    value: 'role',
    description:
      'Role to log in as over HTTPS, for nodes on other machines. The password comes from `PGPASSWORD`.',
  },
  ca: {
    value: 'file',
    description:
      'CA certificate with which to verify the nodes over HTTPS, instead of those that Node.js trusts.',
  },
} as const satisfies Flags;

export type HttpFlags = FlagValues<typeof HTTP_FLAGS>;

export const STATUS: CommandDefinition = command({
  name: 'status',
  summary: 'Show the nodes and ranges of a cluster',
  details: 'The exit code is 1 if a node is unreachable or not ready.',
  examples: ['status', 'status --http db1:7480,db2:7480 --user alice --ca ca.crt'],
  flags: {
    ...HTTP_FLAGS,
    why: { description: 'List only the ranges with a change in progress or blocked, and say why.' },
  },
  run: async ({ flags }) => (await import('../commands/status.ts')).runStatus(flags, flags.why),
});

export const DOCTOR: CommandDefinition = command({
  name: 'doctor',
  summary: 'Check a running cluster for problems',
  details:
    'The exit code is 1 if there are any. It also shows the age of the newest restorable point of each backup.',
  examples: ['doctor', 'doctor --http db1:7480,db2:7480 --user alice --ca ca.crt'],
  flags: HTTP_FLAGS,
  run: async ({ flags }) => (await import('../commands/doctor.ts')).runDoctor(flags),
});
