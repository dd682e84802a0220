/** The flags of `quorate bench pipeline`. */
import type { FlagValues, Flags } from '../../src/app/flags/definition.ts';
import { LATENCY_FLAGS, portFlags } from '../flags/common-flags.ts';

export const PIPELINE_FLAGS = {
  quick: { description: 'Measure fewer settings, for a shorter time.' },
  only: {
    value: 'name,...',
    description:
      'Sweeps to run: `clients`, `across-ranges`, `raft-batch`, `raft-pipeline`, `group-commit` or `client-pipelining`.',
    shownDefault: 'all sweeps',
  },
  seconds: {
    value: 'n',
    description: 'Length of each measurement.',
    range: [1, 3600],
    shownDefault: '5, or 2 with --quick',
  },
  repeat: {
    value: 'n',
    description: 'Number of repetitions.',
    range: [1, 100],
    shownDefault: '3, or 1 with --quick',
  },
  warmup: {
    value: 'n',
    description: 'Seconds of warm-up for each new cluster.',
    range: [1, 3600],
    shownDefault: '10, or 6 with --quick',
  },
  out: {
    value: 'dir',
    description: 'Directory for `bench-report.html` and `bench-report.json`.',
    default: '.',
  },
  readme: {
    value: 'file',
    description: "Update the chart and its caption in this copy of the project's `README.md`.",
  },
  ...LATENCY_FLAGS,
  ...portFlags(65_000),
} as const satisfies Flags;

export type PipelineFlags = FlagValues<typeof PIPELINE_FLAGS>;
