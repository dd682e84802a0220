/** Waits for a supervisor's nodes to become ready, and prints what they are waiting for. */
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { queryNode } from '../../admin/query-node.ts';
import { DATA_DIR, WAITS_FOR_HEADER } from '../../node/wait-reason.ts';
import type { HostNode } from '../directory/host-nodes.ts';
import { nodeDirOf } from '../directory/host-nodes.ts';
import type { HostOptions } from './host-options.ts';
import { print } from './output.ts';

const READY_MAX_MS = 60_000;
/** After this long, the supervisor prints what each node that is not ready is waiting for. */
const REASONS_AFTER_MS = 10_000;

/**
 * Waits until all of `nodes` are ready. After the timeout, one ready node is enough. Returns
 * false if the supervisor gives up or is stopping.
 */
export async function whenReady(
  { isGivingUp, dataDir }: HostOptions,
  nodes: () => readonly HostNode[],
  stopping: AbortSignal,
): Promise<boolean> {
  const begun = performance.now();
  const deadline = begun + READY_MAX_MS;
  const printed = new Set<string>();
  let hasPrintedLogs = false;
  while (!stopping.aborted) {
    const pending = nodes();
    const descriptions = await Promise.all(
      pending.map((node) => healthOf(node, nodeDirOf(dataDir, node.id))),
    );
    const waiting = descriptions.filter((each) => each !== 'ready');
    if (pending.length > 0 && waiting.length === 0) return true;
    const reasons = waiting.filter((each) => each !== undefined);
    if (performance.now() > begun + REASONS_AFTER_MS) {
      for (const reason of reasons) if (!printed.has(reason)) print(reason);
      for (const reason of reasons) printed.add(reason);
    }
    if (performance.now() > deadline) {
      if (waiting.length < pending.length) return true;
      // Keep waiting if a node reports what it is waiting for, because stopping it would not help.
      if (isGivingUp && reasons.length === 0) return false;
      if (!hasPrintedLogs)
        print(`still waiting; the logs are in ${path.join(dataDir, 'node*', 'log')}`);
      hasPrintedLogs = true;
    }
    await sleep(50);
  }
  return false;
}

/** Returns 'ready', or what the node is waiting for, or undefined if it does not report a reason. */
async function healthOf(node: HostNode, dir: string): Promise<string | undefined> {
  if ((await queryNode(node, '/ready')).isOk) return 'ready';
  const reason = (await queryNode(node, '/health')).response?.headers[WAITS_FOR_HEADER];
  if (typeof reason !== 'string') return undefined;
  return `node ${node.id}: ${reason.replace(DATA_DIR, () => dir)}`;
}
