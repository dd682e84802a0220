/** The flags of `quorate sim` that shape a random run. A scenario is fixed, and accepts none of them. */
import type { Flags } from '../../app/flags/definition.ts';

const FROM_SEED = 'chosen by the seed';

export const SEED_RUN_FLAGS = {
  seed: { value: 'n', description: 'Seed of the run.', shownDefault: '1' },
  seeds: { value: 'a..b', description: 'Run a range of seeds, and stop at the first failure.' },
  nodes: { value: 'n', description: 'Number of nodes, from 3 to 7.', shownDefault: FROM_SEED },
  minutes: { value: 'm', description: 'Virtual time per seed.', shownDefault: '0.5' },
  workload: {
    value: 'name,...',
    description:
      'Built-in workloads such as `bank` or `etcd`, or `.js` files that export a workload.',
    shownDefault: FROM_SEED,
  },
  faults: {
    value: 'name,...|none',
    description: 'Faults to inject, such as `crash`, `isolation` and `pause`.',
    shownDefault: FROM_SEED,
  },
  reshapes: {
    value: 'name,...|none',
    description: 'Membership and range changes to make, such as `join`, `move` and `merge`.',
    shownDefault: `${FROM_SEED}, or none with --faults`,
  },
  with: {
    value: 'name,...|none',
    description: 'Run `feeds`, `backups` or both beside the workloads.',
    shownDefault: `${FROM_SEED}, or none with --workload`,
  },
  thresholds: {
    value: 'name=n,...|all|none',
    description:
      'Internal sizes to shrink, such as `write-merge.CUTS_MAX=0`, beside those that the workloads need.',
    shownDefault: FROM_SEED,
  },
  minimize: { description: 'After a failure, find the shrunk thresholds that it needs.' },
  think: {
    value: 'ms',
    description: "Maximum pause between a client's steps.",
    shownDefault: FROM_SEED,
  },
  reads: {
    value: 'lease|quorum',
    description:
      "The nodes' `--reads`. With `lease`, the fault `frozen machine` causes stale reads.",
    shownDefault: FROM_SEED,
  },
  break: {
    value: 'rule',
    description: 'Break a protocol rule on purpose, such as `TXN-7`, to see the checks catch it.',
  },
  trace: { description: 'Print events as they happen.' },
} as const satisfies Flags;
