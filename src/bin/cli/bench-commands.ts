/** Defines `quorate bench`, with the benchmarks that users run. The benchmarks themselves are in bench/. */
import type { ClusterFinder } from '../../../bench/driver/cluster.ts';
import { RUN_FLAGS } from '../../../bench/flags/workload-flags.ts';
import { PIPELINE_FLAGS, REPORT_FLAGS } from '../../../bench/pipeline/flags.ts';
import type { CommandDefinition } from '../../app/flags/definition.ts';
import { command } from '../../app/flags/definition.ts';

export const findCluster: ClusterFinder = async (flags) =>
  (await import('../commands/connect/bench-cluster.ts')).runningCluster(flags);

export const BENCH: CommandDefinition = {
  name: 'bench',
  summary: 'Run benchmarks',
  details: 'A clone of the repository has further ones, which `npm run bench -- --help` lists.',
  examples: ['bench run bank --clients 32', 'bench pipeline --quick'],
  subcommands: [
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
  ],
};
