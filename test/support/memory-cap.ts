/** Starts nodes with `--memory 512MiB` under an operating system limit (RLIMIT_DATA, set by `prlimit`). */
import { spawnSync } from 'node:child_process';
import { allocatorSettings, heapFlags } from '../../src/app/node/memory-shares.ts';
import { ProcessCluster } from './process-cluster.ts';

export const BUDGET_BYTES = 512 << 20;
/** Allowance for thread stacks. The limit counts their full mapped size, although little of it is used. */
const STACKS_BYTES = 128 << 20;
/** V8 maps its whole space for compiled code as writable, so the limit counts that too. */
const CODE_RANGE_BYTES = 512 << 20;

export const hasPrlimit = spawnSync('prlimit', ['--version']).status === 0;

export function startCapped(nodes: number, flags: readonly string[] = []): Promise<ProcessCluster> {
  return ProcessCluster.start({
    nodes,
    flags: ['--memory', '512MiB', ...flags],
    prepare: () =>
      Promise.resolve({
        prefix: ['prlimit', `--data=${BUDGET_BYTES + STACKS_BYTES + CODE_RANGE_BYTES}`],
        // A supervisor gives its nodes the same environment.
        environment: {
          ...allocatorSettings(BUDGET_BYTES),
          NODE_OPTIONS: heapFlags(BUDGET_BYTES).join(' '),
        },
      }),
  });
}
