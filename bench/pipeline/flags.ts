/** The flags of `quorate bench pipeline` and `quorate bench report`. */
import type { FlagValues, Flags } from '../../src/app/flags/definition.ts';
import { LATENCY_FLAGS, integer, portFlags, text } from '../flags/common-flags.ts';

export const PIPELINE_FLAGS = {
  quick: { description: 'Measure fewer points.' },
  only: {
    value: 'name,...',
    description:
      'Sweeps to run: `clients`, `across-ranges`, `raft-batch`, `raft-pipeline`, `group-commit`, `client-pipelining` or `scans`.',
    shownDefault: 'all sweeps',
  },
  clients: integer('Largest number of clients. The steps are 1, 4, 16, 64 and 256.', 64, 64, 256),
  script: { value: 'file', description: 'Run this pgbench script instead of upserts.' },
  init: { value: 'file', description: "SQL that creates, fills and splits the script's tables." },
  real: {
    value: 'check|all|none',
    description: 'Points to measure on real processes. `all` replaces the simulation.',
    default: 'check',
  },
  seconds: {
    value: 'n',
    description: 'Length of each measurement on real processes.',
    range: [1, 3600],
    shownDefault: '2',
  },
  repeat: integer('Number of repetitions on real processes.', 1, 1, 100),
  warmup: integer('Seconds of warm-up for each cluster of real processes.', 5, 1, 3600),
  out: {
    value: 'dir',
    description: 'Directory for `bench-report.html` and `bench-report.json`.',
    default: '.',
  },
  readme: text(
    'file',
    "Update the chart and its caption in this copy of the project's `README.md`.",
  ),
  ...LATENCY_FLAGS,
  ...portFlags(65_000),
} as const satisfies Flags;

export type PipelineFlags = FlagValues<typeof PIPELINE_FLAGS>;

export const REPORT_FLAGS = {
  out: { ...text('file', 'HTML file to write.'), shownDefault: "the result's name with .html" },
  readme: PIPELINE_FLAGS.readme,
} as const satisfies Flags;
