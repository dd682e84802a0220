/** Defines `quorate backup` and `quorate restore`. Each subcommand runs one SQL statement. */
import { BACKUP_STORE_FLAGS } from './backup-flags.ts';
import { CLUSTER_FLAGS } from './cluster-flags.ts';
import type { CommandDefinition, FlagValues, Flags } from '../../app/flags/definition.ts';
import { command } from '../../app/flags/definition.ts';

const LOCATION_TEXT = "`file:NAME` below the nodes' `--backup-dir`, or `s3://BUCKET/PREFIX`.";
const LOCATION = { '<location>': LOCATION_TEXT };
const EXIT_CODES = 'The exit code is 0 on success, 1 on failure, and 130 after Ctrl-C.';

const CLIENT_FLAGS = {
  quiet: { short: 'q', description: 'Print only warnings and errors.' },
  ...CLUSTER_FLAGS,
} as const satisfies Flags;

export type ClientFlags = FlagValues<typeof CLIENT_FLAGS>;

const READ_KEY_FLAG = {
  value: 'name',
  description: 'Name of the key that decrypts the backup.',
  shownDefault: 'the name with which the backup was taken',
} as const;

const CREATE_FLAGS = {
  continuous: { description: 'Keep backing up all changes, until the job is canceled.' },
  incremental: { description: 'Add only the changes since the last backup in the location.' },
  standalone: { description: 'Take a full backup, and keep no history for an incremental one.' },
  'full-every': {
    value: 'interval',
    description: 'With `--continuous`: time between full backups, such as `1 day`.',
    shownDefault: '1 day',
  },
  keep: {
    value: 'interval',
    description: 'How far back the location must stay restorable. Older backups are removed.',
    shownDefault: 'with --continuous the last value but at least 14 days, otherwise forever',
  },
  key: {
    value: 'name',
    description: "Encrypt with this key from the nodes' configuration.",
    shownDefault: "the key of the location's backups",
  },
  unencrypted: { description: 'Use no key, even if the location has encrypted backups.' },
} as const satisfies Flags;

export type CreateFlags = FlagValues<typeof CREATE_FLAGS>;

const WITHOUT_CLUSTER =
  'With any `--backup-*` flag, the command reads the location itself and needs no cluster.';

const LIST_FLAGS = {
  ...CLUSTER_FLAGS,
  ...BACKUP_STORE_FLAGS,
  'backup-dir': { value: 'dir', description: 'Directory for locations of the form `file:NAME`.' },
  'backup-key': {
    value: 'name=file',
    description: 'A key for encrypted backups, as for `quorate start`.',
    isRepeatable: true,
  },
} as const satisfies Flags;

export type ListFlags = FlagValues<typeof LIST_FLAGS>;

const VERIFY_FLAGS = {
  deep: { description: 'Also check that each full backup and its changes add up to the next one.' },
  key: READ_KEY_FLAG,
  ...CLIENT_FLAGS,
  ...LIST_FLAGS,
} as const satisfies Flags;

export type VerifyFlags = FlagValues<typeof VERIFY_FLAGS>;

const AS_OF_EXAMPLES = 'such as `2026-12-01 09:00Z`, or a time before now, such as `-2m`.';

const TABLES_FLAGS = {
  'as-of': {
    value: 'time',
    description: `Time whose tables are listed, ${AS_OF_EXAMPLES}`,
    shownDefault: 'the newest restorable point',
  },
  key: READ_KEY_FLAG,
  ...CLUSTER_FLAGS,
} as const satisfies Flags;

export type TablesFlags = FlagValues<typeof TABLES_FLAGS>;

export const BACKUP: CommandDefinition = {
  name: 'backup',
  summary: 'Take, list, verify and cancel backups',
  details: `Without a subcommand, this runs \`create\`. It requires a superuser, or a role that was granted backups. ${EXIT_CODES}`,
  examples: ['backup file:nightly', 'backup s3://bucket/prod --continuous', 'backup jobs'],
  defaultSubcommand: 'create',
  subcommands: [
    command({
      name: 'create',
      summary: 'Back up the cluster',
      details: 'The command waits until the location can be restored. Ctrl-C cancels the backup.',
      operands: LOCATION,
      examples: [
        'backup create file:nightly --incremental --quiet',
        'backup create s3://bucket/prod --continuous --full-every "1 day" --keep "14 days" --key k1',
      ],
      flags: { ...CREATE_FLAGS, ...CLIENT_FLAGS },
      run: async ({ flags, operands: [location = ''] }) =>
        (await import('../commands/backup.ts')).runCreate(location, flags),
    }),
    command({
      name: 'list',
      summary: 'List the times to which a location can be restored',
      details: WITHOUT_CLUSTER,
      operands: LOCATION,
      examples: ['backup list file:nightly'],
      flags: LIST_FLAGS,
      run: async ({ flags, operands: [location = ''] }) =>
        (await import('../commands/backup.ts')).runList(location, flags),
    }),
    command({
      name: 'tables',
      summary: 'List the tables in a backup',
      operands: LOCATION,
      examples: ['backup tables file:nightly --as-of -2m'],
      flags: TABLES_FLAGS,
      run: async ({ flags, operands: [location = ''] }) =>
        (await import('../commands/backup.ts')).runTables(location, flags),
    }),
    command({
      name: 'verify',
      summary: 'Check that the files of a backup are complete and undamaged',
      details: `The exit code is 1 if a file is damaged or missing. ${WITHOUT_CLUSTER}`,
      operands: LOCATION,
      examples: [
        'backup verify s3://bucket/prod --deep',
        'backup verify file:nightly --backup-dir /mnt/backups --backup-key k1=k1.key',
      ],
      flags: VERIFY_FLAGS,
      run: async ({ flags, operands: [location = ''] }) =>
        (await import('../commands/backup.ts')).runVerify(location, flags),
    }),
    command({
      name: 'jobs',
      summary: 'List the backup jobs and the running restores',
      examples: ['backup jobs'],
      flags: CLUSTER_FLAGS,
      run: async ({ flags }) => (await import('../commands/backup.ts')).runJobs(flags),
    }),
    command({
      name: 'cancel',
      summary: 'End the backup job of a location',
      details: 'The files stay, and can still be restored.',
      operands: LOCATION,
      examples: ['backup cancel s3://bucket/prod'],
      flags: CLIENT_FLAGS,
      run: async ({ flags, operands: [location = ''] }) =>
        (await import('../commands/backup.ts')).runCancel(location, flags),
    }),
  ],
};

const RESTORE_FLAGS = {
  from: { value: 'location', description: LOCATION_TEXT, isRequired: true },
  'as-of': {
    value: 'time',
    description: `Time to restore, ${AS_OF_EXAMPLES}`,
    shownDefault: 'the newest restorable point',
  },
  key: READ_KEY_FLAG,
  unencrypted: {
    description: 'Accept an unencrypted backup, even if the location has an earlier encrypted one.',
  },
  'advance-clock': {
    description:
      "Accept a backup that ends more than an hour in the future, and raise the cluster's clock to its end.",
  },
  ...CLIENT_FLAGS,
} as const satisfies Flags;

export type RestoreFlags = FlagValues<typeof RESTORE_FLAGS>;

const TABLE_FLAGS = {
  as: {
    value: 'name',
    description: 'New name of the table. With several tables, give one for each, in order.',
    isRepeatable: true,
  },
  database: {
    value: 'name',
    description: 'Database in the backup that contains the tables.',
    shownDefault: 'the database of the connection',
  },
  'drop-foreign-keys': { description: 'Leave out foreign keys to tables that are not restored.' },
  ...RESTORE_FLAGS,
} as const satisfies Flags;

export type RestoreTableFlags = FlagValues<typeof TABLE_FLAGS>;

export const RESTORE: CommandDefinition = {
  name: 'restore',
  summary: 'Restore tables, a database or a cluster from a backup',
  details:
    'A restore becomes visible completely or not at all, and Ctrl-C cancels it. It requires a superuser. ' +
    EXIT_CODES,
  examples: [
    'restore table orders --from file:nightly --as-of -2m',
    'restore cluster --from s3://bucket/prod',
  ],
  subcommands: [
    command({
      name: 'table',
      summary: 'Restore tables into the database of the connection',
      operands: { '<names...>': '`TABLE` or `SCHEMA.TABLE`, in exact case and without quotes.' },
      examples: [
        'restore table orders --as orders_before --from file:nightly --as-of "2026-12-01 09:00Z"',
      ],
      flags: TABLE_FLAGS,
      run: async ({ flags, operands }) =>
        (await import('../commands/restore.ts')).runRestoreTables(operands, flags),
    }),
    command({
      name: 'database',
      summary: 'Restore a database',
      operands: { '<name>': 'The name of the database in the backup.' },
      examples: ['restore database shop --as shop_before --from file:nightly'],
      flags: { as: { value: 'name', description: 'New name of the database.' }, ...RESTORE_FLAGS },
      run: async ({ flags, operands: [name = ''] }) =>
        (await import('../commands/restore.ts')).runRestoreDatabase(name, flags.as, flags),
    }),
    command({
      name: 'cluster',
      summary: 'Restore all databases and roles into an empty cluster',
      details: 'The cluster may have any number of nodes.',
      examples: ['restore cluster --from s3://bucket/prod'],
      flags: RESTORE_FLAGS,
      run: async ({ flags }) => (await import('../commands/restore.ts')).runRestoreCluster(flags),
    }),
  ],
};
