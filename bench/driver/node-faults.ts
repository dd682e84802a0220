/** Stops and rebuilds the nodes of a local cluster whose supervisor restarts them. */
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { must } from '../../base/assert.ts';
import { programPath } from '../../src/app/host/package.ts';
import { runProgram } from '../peers/programs.ts';
import type { ClusterNode } from './cluster.ts';
import { clusterIn } from './cluster.ts';
import { cpuSecondsOf } from './observe.ts';
import { waitFor } from './wait.ts';

/** The flags of the cluster. The delay leaves time to move the data of a stopped node away. */
export const RESTART_FLAGS = ['--restart-after', '5'];
const HEALTH_POLL_MS = 200;

function nodeIn(dir: string, nodeId: number): ClusterNode {
  return must(clusterIn(dir).nodes[nodeId - 1]);
}

/** Ends a node's process, calls `whileDown`, and resolves when the supervisor has started a new process. */
export async function restartNode(
  dir: string,
  nodeId: number,
  signal: 'SIGTERM' | 'SIGKILL',
  whileDown?: () => Promise<unknown>,
): Promise<void> {
  const pid = must(nodeIn(dir, nodeId).pid);
  process.kill(pid, signal);
  await waitFor('the node to end', () => Promise.resolve(cpuSecondsOf(pid) === undefined));
  await whileDown?.();
  await waitFor('the node to start', () =>
    Promise.resolve((nodeIn(dir, nodeId).pid ?? pid) !== pid),
  );
}

/** Kills a node, and resolves when it has been started again without its data. */
export function loseDisk(dir: string, nodeId: number): Promise<void> {
  const data = path.join(dir, `node${nodeId}`);
  return restartNode(dir, nodeId, 'SIGKILL', async () => {
    await runProgram(process.execPath, [programPath(), 'rebuild', '--data', data]);
    for (const name of fs.readdirSync(data).filter((each) => each.startsWith('before-rebuild')))
      await fs.promises.rm(path.join(data, name), { recursive: true });
  });
}

/** Resolves when the node serves clients and has all its replicas. */
export async function untilHealthy(dir: string, nodeId: number): Promise<void> {
  const { host, httpPort } = nodeIn(dir, nodeId);
  for (const page of ['ready', 'health']) {
    await waitFor(`node ${nodeId} to be healthy`, async () => {
      await sleep(HEALTH_POLL_MS);
      // After a semicolon, `/health` says what the node still waits for.
      return fetch(`http://${host}:${httpPort}/${page}`).then(
        async (response) => !(await response.text()).includes(';') && response.ok,
        () => false,
      );
    });
  }
}
