/** The default of `--memory` in a container: its memory limit, shared by the nodes that one supervisor runs. */
import os from 'node:os';
import process from 'node:process';
import type { NodeConfig } from '../../node/config.ts';
import { budgetWithin, sharesOf } from '../../node/memory-shares.ts';

/** The environment variable through which a supervisor passes the number of nodes on this host. */
export const NODES_ON_HOST = 'QUORATE_NODES_ON_HOST';

/** Returns undefined if the process has no memory limit. */
export function containerBudget(nodeCount: number): number | undefined {
  const limits = { limitBytes: process.constrainedMemory(), machineBytes: os.totalmem() };
  return budgetWithin(limits, nodeCount);
}

/**
 * Derives the memory budget from the container's limit unless `--memory` is set. The limit may change, so it is read at
 * every start and never saved.
 */
export function withContainerBudget(config: NodeConfig): NodeConfig {
  if (config.settings.memoryBytes !== undefined) return config;
  const nodeCount = Number(process.env[NODES_ON_HOST]);
  const containerBytes = containerBudget(nodeCount >= 1 ? nodeCount : 1);
  if (containerBytes === undefined) return config;
  const settings = { ...config.settings, ...sharesOf(containerBytes), containerBytes };
  return { ...config, settings };
}
