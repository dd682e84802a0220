/** Chooses the number of nodes for `--nodes-per-host auto`, from the cores and the memory that this process may use. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { NODES_PER_HOST_MAX } from '../../node/config.ts';
import { CONTAINER_FRACTION } from '../../node/memory-shares.ts';

export interface HostResources {
  /** May be fractional under a CPU quota. */
  readonly cores: number;
  readonly memoryBytes: number;
}

/** A node's main thread uses one core. Garbage collection, checkpoints and compression use part of another. */
const CORES_PER_NODE = 2;

/**
 * Returns how many nodes with this memory budget fit, and at least one. A host that is a whole cluster never gets two,
 * because each of them would do every write, and the failure of either would stop both.
 */
export function nodeCountFor(
  { cores, memoryBytes }: HostResources,
  budgetBytes: number,
  isWholeCluster: boolean,
): number {
  const byMemory = (memoryBytes * CONTAINER_FRACTION) / budgetBytes;
  const count = Math.floor(Math.min(cores / CORES_PER_NODE, byMemory, NODES_PER_HOST_MAX));
  return count < (isWholeCluster ? 3 : 1) ? 1 : count;
}

/** Returns the machine's resources, reduced by the process's CPU affinity and the limits of its control groups. */
export function hostResources(): HostResources {
  const limitBytes = process.constrainedMemory();
  return {
    cores: Math.min(os.availableParallelism(), cpuQuota('/')),
    memoryBytes: Math.min(os.totalmem(), limitBytes > 0 ? limitBytes : Infinity),
  };
}

/**
 * Returns the lowest CPU quota, in cores, of this process's control group and its ancestors, or Infinity. Node.js 20
 * ignores quotas. `root` is the directory that contains `proc` and `sys`.
 */
export function cpuQuota(root: string): number {
  const read = (...parts: string[]): string => {
    try {
      return fs.readFileSync(path.join(root, ...parts), 'utf8').trim();
    } catch {
      return '';
    }
  };
  let cores = Infinity;
  for (const line of read('proc/self/cgroup').split('\n')) {
    const [, controllers, group = ''] = /^\d+:([^:]*):(\/.*)$/.exec(line) ?? [];
    // Version 2 has one hierarchy, which lists no controllers.
    const isUnified = controllers === '';
    if (!isUnified && controllers?.split(',').includes('cpu') !== true) continue;
    // A container may see only its own group, mounted as the root.
    const names = group.split('/');
    for (let depth = 1; depth <= names.length; depth++) {
      const dir = path.join('sys/fs/cgroup', isUnified ? '' : 'cpu', ...names.slice(0, depth));
      const [quota, period] = isUnified
        ? read(dir, 'cpu.max').split(' ')
        : [read(dir, 'cpu.cfs_quota_us'), read(dir, 'cpu.cfs_period_us')];
      const share = Number(quota) / Number(period);
      if (share > 0) cores = Math.min(cores, share);
    }
  }
  return cores;
}
