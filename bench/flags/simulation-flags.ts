/** The flags of the commands that measure in the simulator. */
import type { FlagValues, Flags } from '../../src/app/flags/definition.ts';
import { LATENCY_FLAGS, integer, names, portFlags, text } from './common-flags.ts';

export const ROUND_TRIPS_FLAGS = {
  schema: names('Schemas to measure: `plain`, `shop`, `tracker` or `tpcb`.', 'all schemas'),
  layout: names('Layouts to measure: `one-range`, `3-split` or `6-split`.', 'all layouts'),
  only: names('Transactions to measure.', 'all transactions'),
  trace: {
    value: 'node',
    range: [1, 6],
    description: 'Also print every message of the transactions that run through this node.',
  },
  rtt: {
    value: 'ms',
    range: [1, 200],
    description:
      'Round-trip time between nodes. A count is exact if other delays stay below 45% of it.',
    shownDefault: '50, or 100 with --processes',
  },
  processes: {
    description: 'Run real processes that delay their messages, instead of the simulator.',
  },
  ...portFlags(65_000),
} as const satisfies Flags;

export type RoundTripsFlags = FlagValues<typeof ROUND_TRIPS_FLAGS>;

export const SHORTCUTS_FLAGS = {
  only: names('Shortcuts to measure, or `batched-lookups` or `runahead`.', 'all of them'),
  workload: names(
    'Workloads to run for each of these shortcuts.',
    'those in which the shortcut can matter',
  ),
  layout: names(
    'Layouts to measure: `one-range`, `3-split`, `6-split`, `6-far`, `24-split` or `24-busy`. The last one runs `event` or the workloads of `bench scale`, and ignores the seed.',
    'those in which the shortcut can matter',
  ),
  seed: integer('Seed of the simulator and the clients.', 1, 1, 1_000_000),
} as const satisfies Flags;

export type ShortcutsFlags = FlagValues<typeof SHORTCUTS_FLAGS>;

export const COST_FLAGS = {
  only: {
    value: 'name,...',
    description:
      'Workloads to measure: `pgbench-S`, `pgbench-N`, `tpcb-split`, `insert`, `touch`, `comment`, `queue`, ' +
      '`order`, `tpcc` or `tpcc-partitioned`.',
    default: 'pgbench-N,tpcb-split,comment,order',
  },
  by: { ...text('folder|file|function', 'How the counts are grouped.'), default: 'folder' },
  inclusive: {
    description: 'Show the CPU time and the bytes of each group together with all that it calls.',
  },
  top: integer('Number of groups to show.', 20, 0, 10_000),
} as const satisfies Flags;

export type CostFlags = FlagValues<typeof COST_FLAGS>;

export const SCALE_FLAGS = {
  nodes: {
    value: 'n,...',
    description: 'Sizes of the clusters with split tables, from 3 to 48.',
    default: '3,6,12',
  },
  only: {
    value: 'name,...',
    description:
      'Workloads to measure: `read`, `update`, `transfer`, `join`, `order`, `tenant-order`, `tenant-order-near`, ' +
      '`tenants`, `tenants-near`, `tpcc-plain`, `tpcc`, `tpcc-near` or `tpcc-copies`.',
    default: 'read,update,transfer,tenant-order,tenant-order-near',
  },
  clients: integer('Number of sessions for each node.', 24, 1, 1000),
  seconds: integer(
    'Real time of each measurement on three nodes. It grows in proportion to the nodes.',
    2,
    1,
    3600,
  ),
  warmup: integer('Seconds in which V8 optimizes the code of each workload.', 20, 0, 3600),
  placement: {
    description:
      'For each size above three, also measure the layout that placement finds within five simulated minutes after the nodes have joined.',
  },
  without: names('Shortcuts to switch off in the simulated nodes.', 'none'),
  leases: { description: 'Run the nodes with `--reads lease`.' },
  chart: text('file', 'Also draw the rates, as an SVG file.'),
  calibrate: {
    description:
      'Compare the simulated CPU time with that of real processes, on one and three nodes.',
  },
  ...LATENCY_FLAGS,
  ...portFlags(65_000),
} as const satisfies Flags;

export type ScaleFlags = FlagValues<typeof SCALE_FLAGS>;
