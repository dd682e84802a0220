/** Defines `quorate bench`. The benchmarks themselves are in bench/. */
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
  RUN_FLAGS,
  STATEMENT_STATS_FLAGS,
  VECTOR_FLAGS,
} from '../../../bench/flags/workload-flags.ts';
import {
  COST_FLAGS,
  ROUND_TRIPS_FLAGS,
  SCALE_FLAGS,
  SHORTCUTS_FLAGS,
} from '../../../bench/flags/simulation-flags.ts';
import { PIPELINE_FLAGS, REPORT_FLAGS } from '../../../bench/pipeline/flags.ts';
import type { CommandDefinition } from '../../app/flags/definition.ts';
import { command } from '../../app/flags/definition.ts';
import type { ClusterFinder } from '../../../bench/driver/cluster.ts';

const findCluster: ClusterFinder = async (flags) =>
  (await import('../commands/connect/bench-cluster.ts')).runningCluster(flags);

export const BENCH: CommandDefinition = {
  name: 'bench',
  summary: 'Run benchmarks',
  details: 'Without a subcommand, this runs `compare-peers`.',
  examples: ['bench', 'bench run bank --clients 32'],
  defaultSubcommand: 'compare-peers',
  checksOwnSubcommand: true,
  subcommands: [
    command({
      name: 'compare-peers',
      alias: 'bars',
      summary: 'Compare Quorate with PostgreSQL and etcd',
      details:
        'Measures those that are installed, and checks the ratios against the benchmark targets. The exit code is 1 ' +
        'if a data check fails. A missed target is not an error.',
      operands: { '[targets]': 'The same as `--only`.' },
      examples: ['bench compare-peers --repeat 1 --out peers.json'],
      flags: PEERS_FLAGS,
      run: async ({ flags, operands: [targets], args }) =>
        (await import('../../../bench/compare-peers-command.ts')).runComparePeersCommand(
          flags,
          { targets, commands: (BENCH.subcommands ?? []).map(({ name }) => name) },
          args,
        ),
    }),
    command({
      name: 'results',
      summary: 'Measure and generate the published results',
      details:
        'Writes `bench/results.json`, `bench/results.md` and the table in `README.md`. The exit code is 1 if a row ' +
        'was not measured or a data check fails.',
      examples: ['bench results --node /opt/node24/bin/node'],
      flags: RESULTS_FLAGS,
      run: async ({ flags, args }) =>
        (await import('../../../bench/results/results-command.ts')).runResultsCommand(flags, args),
    }),
    command({
      name: 'run',
      summary: 'Measure one workload',
      details:
        'Starts a new local cluster, unless `--data` or `--url` names a running one. The exit code is 1 if a data ' +
        'check fails.',
      operands: {
        '<workload>': 'A workload from `quorate bench list`.',
        '[parameters...]': "The workload's own flags, which `quorate bench list` also shows.",
      },
      examples: ['bench run bank --clients 32 --cross 50 --out bank.json'],
      flags: RUN_FLAGS,
      keepsUnknownFlags: true,
      run: async ({ flags, operands, args }) =>
        (await import('../../../bench/run-command.ts')).runRunCommand(
          flags,
          operands,
          args,
          findCluster,
        ),
    }),
    command({
      name: 'list',
      summary: 'List the workloads and their parameters',
      examples: ['bench list'],
      run: async () => (await import('../../../bench/run-command.ts')).runListCommand(),
    }),
    command({
      name: 'compare',
      summary: 'Compare two result files',
      details: 'Prints the ratios of the medians, and whether each difference is within the noise.',
      operands: { '<a>': 'The baseline result.', '<b>': 'The result to compare with it.' },
      examples: ['bench compare before.json after.json'],
      run: async ({ operands: [a = '', b = ''] }) =>
        (await import('../../../bench/compare.ts')).runCompareCommand(a, b),
    }),
    command({
      name: 'pipeline',
      summary: 'Measure the effect of batching and pipelining',
      details:
        'Simulates a rack, zones and regions, unless a flag sets the latency. Prints tables, and writes an HTML report.',
      examples: ['bench pipeline --quick --profile zones --out ./report'],
      flags: PIPELINE_FLAGS,
      run: async ({ flags, args }) =>
        (await import('../../../bench/pipeline/pipeline-command.ts')).runPipelineCommand(
          flags,
          args,
        ),
    }),
    command({
      name: 'report',
      summary: 'Regenerate the HTML report of a pipeline result',
      operands: { '<file>': 'The JSON result of `quorate bench pipeline`.' },
      examples: ['bench report bench-report.json'],
      flags: REPORT_FLAGS,
      run: async ({ flags, operands: [file = ''] }) =>
        (await import('../../../bench/pipeline/pipeline-command.ts')).runReportCommand(file, flags),
    }),
    command({
      name: 'placement',
      summary: 'Show range splits and leader placement under load',
      details:
        'Loads a table, then works on a hot part of it and prints ranges and throughput over time.',
      examples: ['bench placement --seconds 120'],
      flags: PLACEMENT_FLAGS,
      run: async ({ flags }) =>
        (await import('../../../bench/placement/placement-command.ts')).runPlacementCommand(flags),
    }),
    command({
      name: 'queue',
      summary: 'Measure the throughput of a job queue, minute by minute',
      examples: ['bench queue --minutes 5 --steps 2'],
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
      examples: ['bench no-retry --only stock,cart --clients 8 --quorate-only'],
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
      examples: ['bench backup --only full,restore --scale 200 --repeat 1'],
      flags: BACKUP_FLAGS,
      run: async ({ flags, args }) =>
        (await import('../../../bench/backup/backup-command.ts')).runBackupCommand(flags, args),
    }),
    command({
      name: 'replication',
      summary: 'Measure replication slots and subscriptions beside PostgreSQL',
      details: 'The exit code is 1 if a data check fails. A missed target is not an error.',
      examples: ['bench replication --only drain,copy --rows 100000'],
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
      examples: ['bench large --only update,delete --rows 1000000'],
      flags: LARGE_FLAGS,
      run: async ({ flags, args }) =>
        (await import('../../../bench/large/large-command.ts')).runLargeCommand(flags, args),
    }),
    command({
      name: 'capacity',
      summary: 'Measure restarts, rebuilds and backups of a large database',
      details: 'The exit code is 1 if a step or a data check fails.',
      examples: ['bench capacity --megabytes 1000 --only restart,rebuild'],
      flags: CAPACITY_FLAGS,
      run: async ({ flags }) =>
        (await import('../../../bench/capacity/capacity-command.ts')).runCapacityCommand(flags),
    }),
    command({
      name: 'plans',
      summary: "Compare the query plans of two applications with PostgreSQL's",
      details: 'It needs PostgreSQL. The exit code is 1 if an answer differs.',
      examples: ['bench plans --schema shop --rows 10000'],
      flags: PLANS_FLAGS,
      run: async ({ flags }) =>
        (await import('../../../bench/plans/plans-command.ts')).runPlansCommand(flags),
    }),
    command({
      name: 'vectors',
      summary: 'Measure nearest-neighbor search beside pgvector',
      details: 'It needs PostgreSQL 18 with pgvector. `POSTGRES_18_BIN` can name its programs.',
      examples: ['bench vectors --rows 20000 --dimensions 1536'],
      flags: VECTOR_FLAGS,
      run: async ({ flags }) =>
        (await import('../../../bench/vectors/vectors-command.ts')).runVectorsCommand(flags),
    }),
    command({
      name: 'coord',
      summary: 'Measure keys, watches, locks and leases beside etcd',
      details: 'The exit code is 1 if a data check fails. A missed target is not an error.',
      examples: ['bench coord --only watch,fanout --seconds 10'],
      flags: COORD_FLAGS,
      run: async ({ flags, args }) =>
        (await import('../../../bench/coord/coord-command.ts')).runCoordCommand(flags, args),
    }),
    command({
      name: 'console',
      summary: 'Measure the overhead of an open web console on a node',
      examples: ['bench console --ranges 100'],
      flags: CONSOLE_FLAGS,
      run: async ({ flags }) =>
        (await import('../../../bench/console/console-command.ts')).runConsoleCommand(flags),
    }),
    command({
      name: 'statement-stats',
      summary: 'Measure the cost of collecting statement statistics',
      examples: ['bench statement-stats --repetitions 30'],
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
      examples: ['bench embedded', 'bench embedded --migration prisma --tables 240'],
      flags: EMBEDDED_FLAGS,
      run: async ({ flags }) =>
        (await import('../../../bench/embedded/embedded-command.ts')).runEmbeddedCommand(flags),
    }),
    command({
      name: 'inserts',
      summary: 'Measure the CPU time of single inserts in quorate/testing',
      details: 'Also measures PGlite if it is installed.',
      examples: ['bench inserts --repeat 5'],
      flags: INSERTS_FLAGS,
      run: async ({ flags }) =>
        (await import('../../../bench/embedded/embedded-command.ts')).runInsertsCommand(flags),
    }),
    command({
      name: 'cost',
      summary: 'Count the function calls and allocated bytes of a transaction',
      details:
        'Runs three nodes in the simulator, so the counts do not depend on the load of the machine.',
      examples: ['bench cost', 'bench cost --only comment --by function'],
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
      examples: ['bench scale', 'bench scale --nodes 6 --only order --warmup 5 --seconds 2'],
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
      examples: ['bench shortcuts', 'bench shortcuts --only early-reply --layout 3-split'],
      flags: SHORTCUTS_FLAGS,
      run: async ({ flags }) =>
        (await import('../../../bench/round-trips/shortcuts-command.ts')).runShortcutsCommand(
          flags,
        ),
    }),
    command({
      name: 'round-trips',
      summary: 'Count the network round trips of each kind of statement',
      details:
        'Runs the nodes in the simulator, which also counts the messages, log entries and syncs of each transaction.',
      examples: ['bench round-trips', 'bench round-trips --layout 6-split --only order --trace 4'],
      flags: ROUND_TRIPS_FLAGS,
      run: async ({ flags }) =>
        (await import('../../../bench/round-trips/round-trips-command.ts')).runRoundTripsCommand(
          flags,
        ),
    }),
  ],
};
