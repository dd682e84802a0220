/**
 * Defines `npm run bench`: the benchmarks of the project's own goals, together with those of `quorate bench`. It runs
 * from the sources of a clone, and is not part of the package.
 */
import {
  BACKUP_FLAGS,
  COORD_FLAGS,
  LARGE_FLAGS,
  PEERS_FLAGS,
  REPLICATION_FLAGS,
  RESULTS_FLAGS,
} from '../../../bench/flags/target-flags.ts';
import {
  CAPACITY_FLAGS,
  CONSOLE_FLAGS,
  EMBEDDED_FLAGS,
  INSERTS_FLAGS,
  NO_RETRY_FLAGS,
  PLACEMENT_FLAGS,
  PLANS_FLAGS,
  QUEUE_FLAGS,
  STATEMENT_STATS_FLAGS,
  VECTOR_FLAGS,
} from '../../../bench/flags/workload-flags.ts';
import {
  COST_FLAGS,
  ROUND_TRIPS_FLAGS,
  SCALE_FLAGS,
  SHORTCUTS_FLAGS,
} from '../../../bench/flags/simulation-flags.ts';
import type { CommandDefinition } from '../../app/flags/definition.ts';
import { command } from '../../app/flags/definition.ts';
import { BENCH, findCluster } from './bench-commands.ts';
import { PROGRAM_FLAGS } from './commands.ts';

const GOALS: readonly CommandDefinition[] = [
  command({
    name: 'compare-peers',
    summary: 'Compare Quorate with PostgreSQL and etcd',
    details:
      'Measures those that are installed, and checks the ratios against the benchmark targets. The exit code is 1 ' +
      'if a data check fails. A missed target is not an error.',
    operands: { '[targets]': 'The same as `--only`.' },
    examples: ['bench -- compare-peers --repeat 1 --out peers.json'],
    flags: PEERS_FLAGS,
    run: async ({ flags, operands: [targets], args }) =>
      (await import('../../../bench/compare-peers-command.ts')).runComparePeersCommand(
        flags,
        { targets, commands: ALL.map(({ name }) => name) },
        args,
      ),
  }),
  command({
    name: 'results',
    summary: 'Measure and generate the published results',
    details:
      'Writes `bench/results.json`, `bench/results.md` and the table in `README.md`. The exit code is 1 if a row ' +
      'was not measured or a data check fails.',
    examples: ['bench -- results --update --only tpcb'],
    flags: RESULTS_FLAGS,
    run: async ({ flags, args }) =>
      (await import('../../../bench/results/results-command.ts')).runResultsCommand(flags, args),
  }),
  command({
    name: 'placement',
    summary: 'Show range splits and leader placement under load',
    details:
      'Loads a table, then works on a hot part of it and prints ranges and throughput over time.',
    examples: ['bench -- placement --seconds 120'],
    flags: PLACEMENT_FLAGS,
    run: async ({ flags }) =>
      (await import('../../../bench/placement/placement-command.ts')).runPlacementCommand(flags),
  }),
  command({
    name: 'queue',
    summary: 'Measure the throughput of a job queue, minute by minute',
    examples: ['bench -- queue --minutes 5 --steps 2'],
    flags: QUEUE_FLAGS,
    run: async ({ flags }) =>
      (await import('../../../bench/queue/queue-command.ts')).runQueueCommand(flags),
  }),
  command({
    name: 'no-retry',
    summary: 'Count the failures of transactions that are never retried',
    details:
      'Runs typical application transactions on a new cluster and on PostgreSQL. The exit code is 1 if an ' +
      'invariant is violated on Quorate. A missed target is not an error.',
    examples: ['bench -- no-retry --only stock,cart --clients 8 --quorate-only'],
    flags: NO_RETRY_FLAGS,
    run: async ({ flags }) =>
      (await import('../../../bench/no-retry/no-retry-command.ts')).runNoRetryCommand(
        flags,
        findCluster,
      ),
  }),
  command({
    name: 'backup',
    summary: 'Measure backups and restores beside PostgreSQL',
    details: 'The exit code is 1 if a data check fails. A missed target is not an error.',
    examples: ['bench -- backup --only full,restore --scale 200 --repeat 1'],
    flags: BACKUP_FLAGS,
    run: async ({ flags, args }) =>
      (await import('../../../bench/backup/backup-command.ts')).runBackupCommand(flags, args),
  }),
  command({
    name: 'replication',
    summary: 'Measure replication slots and subscriptions beside PostgreSQL',
    details: 'The exit code is 1 if a data check fails. A missed target is not an error.',
    examples: ['bench -- replication --only drain,copy --rows 100000'],
    flags: REPLICATION_FLAGS,
    run: async ({ flags, args }) =>
      (await import('../../../bench/replication/replication-command.ts')).runReplicationCommand(
        flags,
        args,
      ),
  }),
  command({
    name: 'large',
    summary: 'Measure bulk changes on data that exceeds memory, beside PostgreSQL',
    details: 'The exit code is 1 if a data check fails. A missed target is not an error.',
    examples: ['bench -- large --only update,delete --rows 1000000'],
    flags: LARGE_FLAGS,
    run: async ({ flags, args }) =>
      (await import('../../../bench/large/large-command.ts')).runLargeCommand(flags, args),
  }),
  command({
    name: 'capacity',
    summary: 'Measure restarts, rebuilds and backups of a large database',
    details: 'The exit code is 1 if a step or a data check fails.',
    examples: ['bench -- capacity --megabytes 1000 --only restart,rebuild'],
    flags: CAPACITY_FLAGS,
    run: async ({ flags }) =>
      (await import('../../../bench/capacity/capacity-command.ts')).runCapacityCommand(flags),
  }),
  command({
    name: 'plans',
    summary: "Compare the query plans of two applications with PostgreSQL's",
    details: 'It needs PostgreSQL. The exit code is 1 if an answer differs.',
    examples: ['bench -- plans --schema shop --rows 10000'],
    flags: PLANS_FLAGS,
    run: async ({ flags }) =>
      (await import('../../../bench/plans/plans-command.ts')).runPlansCommand(flags),
  }),
  command({
    name: 'vectors',
    summary: 'Measure nearest-neighbor search beside pgvector',
    details: 'It needs PostgreSQL 18 with pgvector. `POSTGRES_18_BIN` can name its programs.',
    examples: ['bench -- vectors --rows 20000 --dimensions 1536'],
    flags: VECTOR_FLAGS,
    run: async ({ flags }) =>
      (await import('../../../bench/vectors/vectors-command.ts')).runVectorsCommand(flags),
  }),
  command({
    name: 'coord',
    summary: 'Measure keys, watches, locks and leases beside etcd',
    details: 'The exit code is 1 if a data check fails. A missed target is not an error.',
    examples: ['bench -- coord --only watch,fanout --seconds 10'],
    flags: COORD_FLAGS,
    run: async ({ flags, args }) =>
      (await import('../../../bench/coord/coord-command.ts')).runCoordCommand(flags, args),
  }),
  command({
    name: 'console',
    summary: 'Measure the overhead of an open web console on a node',
    examples: ['bench -- console --ranges 100'],
    flags: CONSOLE_FLAGS,
    run: async ({ flags }) =>
      (await import('../../../bench/console/console-command.ts')).runConsoleCommand(flags),
  }),
  command({
    name: 'statement-stats',
    summary: 'Measure the cost of collecting statement statistics',
    examples: ['bench -- statement-stats --repetitions 30'],
    flags: STATEMENT_STATS_FLAGS,
    run: async ({ flags }) =>
      (
        await import('../../../bench/statement-stats/statement-stats-command.ts')
      ).runStatementStatsCommand(flags),
  }),
  command({
    name: 'embedded',
    summary: 'Measure start, migration, fork and queries of quorate/testing',
    details: 'Also measures PGlite if it is installed.',
    examples: ['bench -- embedded', 'bench -- embedded --migration prisma --tables 240'],
    flags: EMBEDDED_FLAGS,
    run: async ({ flags }) =>
      (await import('../../../bench/embedded/embedded-command.ts')).runEmbeddedCommand(flags),
  }),
  command({
    name: 'inserts',
    summary: 'Measure the CPU time of single inserts in quorate/testing',
    details: 'Also measures PGlite if it is installed.',
    examples: ['bench -- inserts --repeat 5'],
    flags: INSERTS_FLAGS,
    run: async ({ flags }) =>
      (await import('../../../bench/embedded/embedded-command.ts')).runInsertsCommand(flags),
  }),
  command({
    name: 'cost',
    summary: 'Count the function calls and allocated bytes of a transaction',
    details:
      'Runs three nodes in the simulator, so the counts do not depend on the load of the machine.',
    examples: ['bench -- cost', 'bench -- cost --only comment --by function'],
    flags: COST_FLAGS,
    run: async ({ flags }) =>
      (await import('../../../bench/cost/cost-command.ts')).runCostCommand(flags),
  }),
  command({
    name: 'scale',
    summary: 'Simulate the rate of a cluster as it grows',
    details:
      'Runs all nodes in one process, each on a simulated CPU of its own. Also reports the CPU time, messages, log ' +
      'entries and syncs of a transaction. The exit code is 1 if a data check fails.',
    examples: ['bench -- scale', 'bench -- scale --nodes 6 --only order --warmup 5 --seconds 2'],
    flags: SCALE_FLAGS,
    run: async ({ flags }) =>
      (await import('../../../bench/scale/scale-command.ts')).runScaleCommand(flags),
  }),
  command({
    name: 'shortcuts',
    summary: 'Measure each protocol shortcut on and off',
    details:
      'Counts round trips, messages, log entries and function calls per transaction in the simulator, with 1 and ' +
      '16 clients, or on saturated nodes.',
    examples: ['bench -- shortcuts', 'bench -- shortcuts --only early-reply --layout 3-split'],
    flags: SHORTCUTS_FLAGS,
    run: async ({ flags }) =>
      (await import('../../../bench/round-trips/shortcuts-command.ts')).runShortcutsCommand(flags),
  }),
  command({
    name: 'round-trips',
    summary: 'Count the network round trips of each kind of statement',
    details:
      'Runs the nodes in the simulator, which also counts the messages, log entries and syncs of each transaction.',
    examples: [
      'bench -- round-trips',
      'bench -- round-trips --layout 6-split --only order --trace 4',
    ],
    flags: ROUND_TRIPS_FLAGS,
    run: async ({ flags }) =>
      (await import('../../../bench/round-trips/round-trips-command.ts')).runRoundTripsCommand(
        flags,
      ),
  }),
];

/** The command's name ends with `--`, because npm would otherwise take the flags for its own. */
export const BENCH_SCRIPT = 'bench --';

const ALL: readonly CommandDefinition[] = [
  ...(BENCH.subcommands ?? []).map((each) => ({
    ...each,
    examples: each.examples.map((line) => line.replace(BENCH.name, BENCH_SCRIPT)),
  })),
  ...GOALS,
];

export const NPM_RUN: CommandDefinition = {
  name: 'npm run',
  summary: 'Run a script of this clone',
  examples: [],
  flags: PROGRAM_FLAGS,
  subcommands: [
    {
      name: BENCH_SCRIPT,
      summary: 'Run benchmarks',
      details: 'Without a subcommand, this runs `compare-peers`.',
      examples: ['bench', 'bench -- results'],
      defaultSubcommand: 'compare-peers',
      checksOwnSubcommand: true,
      subcommands: ALL,
    },
  ],
};
