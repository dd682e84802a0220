/** Defines `quorate migrate` and its steps. */
import { CLUSTER_FLAGS } from './cluster-flags.ts';
import type { CommandDefinition, FlagValues, Flags } from '../../app/flags/definition.ts';
import { command } from '../../app/flags/definition.ts';

const URL = 'postgres://admin@old-db/shop -d shop';
const SOURCE = {
  '<source>':
    'URL or connection string of the PostgreSQL database. The flags name the Quorate database.',
};

const MIGRATE_FLAGS = {
  'source-from-nodes': {
    value: 'url',
    description:
      'How the nodes reach PostgreSQL. Give only the parts that differ, such as `HOST:PORT`.',
  },
  'cluster-from-source': {
    value: 'url',
    description:
      'How PostgreSQL reaches the nodes. Give only the parts that differ, such as `HOST:PORT,...`.',
  },
  ...CLUSTER_FLAGS,
} as const satisfies Flags;

export type MigrateFlags = Partial<FlagValues<typeof MIGRATE_FLAGS>>;

const SKIP_ROWS = {
  value: 'table',
  description: 'Neither replicate nor compare the rows of this table.',
  isRepeatable: true,
} as const;

const START_FLAGS = {
  check: { description: 'Only report the problems, and change nothing.' },
  skip: {
    value: 'object',
    description: 'Leave out an object and all that depend on it. Use its name from the report.',
    isRepeatable: true,
  },
  'skip-rows': SKIP_ROWS,
  accept: {
    value: 'object',
    description: 'Copy an object although parts of it would fail. Use its name from the report.',
    isRepeatable: true,
  },
  'pg-dump': {
    value: 'file',
    description: 'The pg_dump program, with pg_restore beside it.',
    shownDefault: 'the first that is new enough',
  },
} as const satisfies Flags;

export type StartFlags = FlagValues<typeof START_FLAGS> & MigrateFlags;

const CUT_OVER_FLAGS = {
  'replicate-back': {
    description: 'Afterwards, replicate to the database that the application has left.',
  },
  'allow-reads': {
    description: 'Let clients still connect to the old database, and read it.',
  },
  'skip-large-objects': {
    description: 'Switch although there are large objects. Copy them yourself with `--on-switch`.',
  },
  'on-pause': {
    value: 'command',
    description: "Shell command that pauses the application's writes.",
  },
  'on-switch': {
    value: 'command',
    description: 'Shell command that points the application at the other database and resumes it.',
  },
  'on-abort': {
    value: 'command',
    description: 'Shell command that resumes the application if the cut-over is undone.',
  },
  timeout: {
    value: 'seconds',
    description:
      'Undo the cut-over if the other database is not ready after a pause of this length.',
    default: 8,
    range: [1, 86_400],
  },
  checksums: {
    value: 'after|during|never',
    description: 'When to compare the snapshots of the pause. `during` lengthens the pause.',
    default: 'after',
  },
  undo: { description: 'Only undo a cut-over that was killed before it switched.' },
} as const satisfies Flags;

export type CutOverFlags = FlagValues<typeof CUT_OVER_FLAGS> & MigrateFlags;

const implementation = () => import('../commands/migrate.ts');

export const MIGRATE: CommandDefinition = {
  name: 'migrate',
  summary: 'Move a database from PostgreSQL while its application runs',
  details:
    'Without a subcommand, this runs `start`. Every step can be interrupted and run again. ' +
    'The exit code is 0 on success, 1 on failure, and 130 after Ctrl-C.',
  examples: [`migrate ${URL} --check`, `migrate ${URL}`, `migrate cutover ${URL} --replicate-back`],
  flags: MIGRATE_FLAGS,
  defaultSubcommand: 'start',
  subcommands: [
    command({
      name: 'start',
      summary: 'Check, copy the schema and the rows, and compare checksums',
      details:
        'If the check finds a problem, nothing is changed. Replication continues after the command has ended.',
      operands: SOURCE,
      examples: [`migrate start ${URL} --skip "extension pg_repack" --skip-rows sessions`],
      flags: START_FLAGS,
      run: async ({ flags, operands: [url = ''] }) => (await implementation()).runStart(url, flags),
    }),
    command({
      name: 'status',
      summary: 'Show the phase, the progress and the lag',
      details:
        'The exit code is 1 if replication is not running, the schema has changed, or a write after the cut-over was found.',
      operands: SOURCE,
      examples: [`migrate status ${URL}`],
      run: async ({ flags, operands: [url = ''] }) =>
        (await implementation()).runStatus(url, flags),
    }),
    command({
      name: 'verify',
      summary: 'Compare checksums while PostgreSQL is being written',
      details: 'The exit code is 1 if a table differs or could not be compared.',
      operands: SOURCE,
      examples: [`migrate verify ${URL}`],
      run: async ({ flags, operands: [url = ''] }) =>
        (await implementation()).runVerify(url, flags),
    }),
    command({
      name: 'refresh',
      summary: 'Accept a schema change that you have made in both databases',
      operands: SOURCE,
      examples: [`migrate refresh ${URL}`],
      flags: { 'skip-rows': SKIP_ROWS },
      run: async ({ flags, operands: [url = ''] }) =>
        (await implementation()).runRefresh(url, flags),
    }),
    command({
      name: 'cutover',
      summary: 'Move the application to Quorate, with a short write pause',
      details:
        'The PostgreSQL database becomes read-only, admits only superusers, and its sessions are terminated.',
      operands: SOURCE,
      examples: [
        `migrate cutover ${URL} --replicate-back --on-pause ./pause --on-switch ./switch --on-abort ./resume`,
      ],
      flags: CUT_OVER_FLAGS,
      run: async ({ flags, operands: [url = ''] }) =>
        (await implementation()).runCutOver(url, flags, 'Quorate'),
    }),
    command({
      name: 'back',
      summary: 'Move the application back to PostgreSQL',
      details:
        'This is `cutover` in the other direction. It needs a cut-over with `--replicate-back`.',
      operands: SOURCE,
      examples: [`migrate back ${URL}`],
      flags: CUT_OVER_FLAGS,
      run: async ({ flags, operands: [url = ''] }) =>
        (await implementation()).runCutOver(url, flags, 'PostgreSQL'),
    }),
    command({
      name: 'finish',
      summary: 'End the migration after a cut-over, and stop replicating back',
      operands: SOURCE,
      examples: [`migrate finish ${URL}`],
      run: async ({ flags, operands: [url = ''] }) =>
        (await implementation()).runFinish(url, flags),
    }),
    command({
      name: 'abandon',
      summary: 'Stay on PostgreSQL, and remove the subscription, slot and publication',
      operands: SOURCE,
      examples: [`migrate abandon ${URL}`],
      flags: {
        force: {
          description: 'After a cut-over, make PostgreSQL writable even if it lacks writes.',
        },
      },
      run: async ({ flags, operands: [url = ''] }) =>
        (await implementation()).runAbandon(url, flags),
    }),
  ],
};
