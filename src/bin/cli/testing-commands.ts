/** Defines the commands that test and debug Quorate. */
import type { CommandDefinition, FlagValues, Flags } from '../../app/flags/definition.ts';
import { command } from '../../app/flags/definition.ts';
import { SEED_RUN_FLAGS } from './seed-run-flags.ts';

const SIM_FLAGS = {
  ...SEED_RUN_FLAGS,
  scenario: { value: 'name', description: 'Play a scripted scenario instead of a random run.' },
  scenarios: { description: 'List the scenarios.' },
  page: {
    value: 'file',
    description:
      'Write an HTML page that replays the run step by step. With `--seeds`, it shows the seed that fails.',
  },
  json: { description: "Print only the replay's data, as JSON." },
} as const satisfies Flags;

export type SimFlags = FlagValues<typeof SIM_FLAGS>;

export const SIM: CommandDefinition = command({
  name: 'sim',
  summary: 'Run the deterministic cluster simulator',
  details:
    'Whole clusters run in one process, with virtual time and faults chosen by a seed. The exit code is 1 if a check ' +
    'fails.',
  examples: ['sim --seeds 1..20', 'sim --seed 42 --workload bank --page run.html'],
  flags: SIM_FLAGS,
  run: async ({ flags, args }) => (await import('../commands/sim.ts')).runSim(flags, args),
});

export const CHECK: CommandDefinition = command({
  name: 'check',
  summary: 'Check a transaction history for strict serializability',
  details:
    'The exit code is 0 if the history passes, 1 if it has anomalies, and 2 if the file is missing or malformed.',
  operands: { '<file>': 'The history, as JSON Lines.' },
  examples: ['check history.jsonl'],
  keepsUnknownFlags: true,
  usageExitCode: 2,
  run: async ({ operands: [file = ''] }) => (await import('../commands/check.ts')).runCheck(file),
});
