/** Defines the commands that are clients of a running cluster, over SQL or HTTP. */
import type { CommandDefinition, FlagValues, Flags } from '../../app/flags/definition.ts';
import { command } from '../../app/flags/definition.ts';
import { CLUSTER_FLAGS } from './cluster-flags.ts';

export const SQL_FLAGS = {
  command: {
    short: 'c',
    value: 'sql',
    description: 'Run this SQL as one query.',
    isRepeatable: true,
  },
  file: {
    short: 'f',
    value: 'file',
    description: 'Run the statements of this file, or of standard input for `-`.',
    isRepeatable: true,
  },
  'single-transaction': {
    short: '1',
    description: 'Run everything in one transaction, and stop at the first error.',
  },
  set: {
    short: 'v',
    value: 'ON_ERROR_STOP=on',
    description: 'Stop at the first error.',
    isRepeatable: true,
  },
  'no-align': { short: 'A', description: 'Separate values with a vertical bar and no padding.' },
  'tuples-only': { short: 't', description: 'Print rows without the header and the count.' },
  quiet: { short: 'q', description: 'Do not print command tags, such as `INSERT 0 1`.' },
  'no-psqlrc': { short: 'X', description: 'Accepted as in psql. No startup file is ever read.' },
  ...CLUSTER_FLAGS,
} as const satisfies Flags;

export const SQL: CommandDefinition = command({
  name: 'sql',
  summary: 'Run SQL statements and scripts, or open a shell',
  details:
    'The command runs each `-c` and `-f` in order. Without them, it reads standard input. Statements end with a ' +
    'semicolon. `\\l` lists databases, `\\dt` lists tables, `\\d NAME` describes one, and `\\q` exits.',
  operands: {
    '[dbname]': 'A database, a connection URL, or a string such as `host=db1 dbname=shop`.',
    '[username]': 'The role to log in as.',
  },
  examples: [
    'sql',
    'sql -c "SELECT count(*) FROM orders"',
    'sql -h db1 -U alice -d shop -f schema.sql',
    'sql "postgres://alice@db1:7432/shop?sslmode=verify-full&sslrootcert=ca.crt"',
  ],
  flags: SQL_FLAGS,
  run: async (input) => (await import('../commands/sql/sql.ts')).runSql(input),
});

const DETECTED = 'detected from the file';

const IMPORT_FLAGS = {
  into: {
    value: 'table',
    description: 'Target table, optionally qualified with a schema.',
    shownDefault: "the file's name",
  },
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
  'trailing-minus': {
    description: 'Read `5-` as -5, also in columns that do not look like amounts.',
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
  escapes: {
    value: 'copy|none',
    description:
      'Whether backslashes are the escapes of `COPY` (`copy`) or ordinary characters (`none`).',
    shownDefault: 'none, with a warning',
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
  ...CLUSTER_FLAGS,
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

export const DOCTOR_FLAGS = {
  json: { description: 'Print one JSON object.' },
  ...CLUSTER_FLAGS,
  http: {
    value: 'host:port,...',
    description: 'Ask exactly these nodes over HTTP. With `--user` or `--ca`, it is HTTPS.',
  },
  user: { value: 'role', description: 'The same as `--username`.' },
  ca: { value: 'file', description: 'CA certificate with which to verify the nodes.' },
} as const satisfies Flags;

export type StatusFlags = FlagValues<typeof DOCTOR_FLAGS>;

export const STATUS_FLAGS = {
  why: { description: 'List only the ranges with a change in progress or blocked, and say why.' },
  summary: { description: 'Do not list the individual ranges.' },
  all: { description: 'List every table and range, however many there are.' },
  ...DOCTOR_FLAGS,
} as const satisfies Flags;

const WHICH_NODES =
  'A SQL address covers the whole cluster, and needs a member of `pg_monitor`. `--data` covers the nodes in that ' +
  'directory. The default is `./quorate-data` if it contains nodes.';

export const STATUS: CommandDefinition = command({
  name: 'status',
  summary: 'Show the health, nodes and ranges of a cluster',
  details: `${WHICH_NODES} The exit code is 1 if one of these nodes is unreachable or not ready.`,
  examples: ['status', 'status --url postgres://watcher@db1 --ca ca.crt', 'status --json'],
  flags: STATUS_FLAGS,
  run: async ({ flags }) => (await import('../commands/status/status.ts')).runStatus(flags),
});

export const DOCTOR: CommandDefinition = command({
  name: 'doctor',
  summary: 'Check a cluster for problems, and say how to fix them',
  details: `${WHICH_NODES} The exit code is 1 if there is a problem.`,
  examples: ['doctor', 'doctor --url postgres://watcher@db1 --ca ca.crt --json'],
  flags: {
    'large-values': {
      description:
        'Also read all data on every node, to find missing or orphaned large values. It needs a superuser.',
    },
    ...DOCTOR_FLAGS,
  },
  run: async ({ flags }) => (await import('../commands/status/doctor.ts')).runDoctor(flags),
});
