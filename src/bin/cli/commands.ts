/** The `quorate` program: its commands in the order of the help, with the common ones first. */
import { BACKUP, RESTORE } from './backup-commands.ts';
import { BENCH } from './bench-commands.ts';
import { DOCTOR, IMPORT, SQL, STATUS } from './client-commands.ts';
import {
  ACCEPT_LOSS,
  CERT,
  DRAIN,
  INIT,
  NODE,
  REBUILD,
  RECOVER,
  UPGRADE,
} from './cluster-commands.ts';
import type { CommandDefinition, Flags } from '../../app/flags/definition.ts';
import { MIGRATE } from './migrate-commands.ts';
import { DEMO, START } from './server-commands.ts';
import { CHECK, SIM } from './testing-commands.ts';

/** These flags are handled before the parser sees the arguments (command-line.ts). */
export const PROGRAM_FLAGS: Flags = {
  config: {
    value: 'file',
    description:
      "Read flags from a file, one `name = value` per line. Put it after the command's name. Flags on the command " +
      'line take precedence.',
  },
  help: {
    short: 'h',
    description: 'Show the help. Before a host, `-h` means `--host` as in psql.',
  },
};

export const QUORATE: CommandDefinition = {
  name: 'quorate',
  summary: 'A strictly serializable, distributed SQL database that speaks the PostgreSQL protocol',
  examples: ['demo', 'sql -c "SELECT 1"', 'status', 'help start', '--version'],
  flags: PROGRAM_FLAGS,
  subcommands: [
    DEMO,
    START,
    SQL,
    STATUS,
    DOCTOR,
    IMPORT,
    MIGRATE,
    BACKUP,
    RESTORE,
    INIT,
    NODE,
    UPGRADE,
    CERT,
    DRAIN,
    REBUILD,
    ACCEPT_LOSS,
    RECOVER,
    BENCH,
    SIM,
    CHECK,
  ],
};
