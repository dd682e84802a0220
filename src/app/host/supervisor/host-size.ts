/** Chooses the number of nodes for `--nodes-per-host auto`, from the cores and the memory that this process may use. */
import os from 'node:os';
import process from 'node:process';
import { NODES_PER_HOST_MAX } from '../../node/config.ts';
import { CONTAINER_FRACTION } from '../../node/memory-shares.ts';

export interface HostResources {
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

/**
 * Returns the machine's resources, reduced by the process's CPU affinity and the limits of its control groups. Node.js
 * finds a CPU quota only in version 2 of control groups.
 */
export function hostResources(): HostResources {
  const limitBytes = process.constrainedMemory();
  return {
    cores: os.availableParallelism(),
    memoryBytes: Math.min(os.totalmem(), limitBytes > 0 ? limitBytes : Infinity),
  };
}
