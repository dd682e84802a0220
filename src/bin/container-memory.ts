/** The default of `--memory` in a container: its memory limit, shared by the nodes that one supervisor runs. */
import os from 'node:os';
import process from 'node:process';
import type { NodeConfig } from '../node/config.ts';
import { budgetWithin, sharesOf } from '../node/memory-shares.ts';

/** The environment variable in which a supervisor tells its nodes how many they are. */
export const NODES_ON_HOST = 'QUORATE_NODES_ON_HOST';

/** Returns undefined if the process has no memory limit. */
export function containerBudget(nodeCount: number): number | undefined {
  const limits = { limitBytes: process.constrainedMemory(), machineBytes: os.totalmem() };
  return budgetWithin(limits, nodeCount);
}

/** The limit is read at every start and never saved, because it may change. */
export function withContainerBudget(config: NodeConfig): NodeConfig {
  if (config.settings.memoryBytes !== undefined) return config;
  const nodeCount = Number(process.env[NODES_ON_HOST]);
  const containerBytes = containerBudget(nodeCount >= 1 ? nodeCount : 1);
  if (containerBytes === undefined) return config;
  const settings = { ...config.settings, ...sharesOf(containerBytes), containerBytes };
  return { ...config, settings };
}
