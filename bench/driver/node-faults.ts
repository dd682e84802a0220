/** Stops and rebuilds the nodes of a local cluster whose supervisor restarts them. */
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { must } from '../../base/assert.ts';
import { programPath } from '../../src/app/host/package.ts';
import { runProgram } from '../peers/programs.ts';
import type { Variant } from '../runner.ts';
import type { ClusterNode, LocalCluster } from './cluster.ts';
import { cpuSecondsOf } from './observe.ts';
import { waitFor } from './wait.ts';

/** The delay of a restart leaves time to move the data of a stopped node away. */
export function restartingCluster(memoryMib: number, backupDir: string): Variant {
  return { flags: [`--memory=${memoryMib}MiB`, `--backup-dir=${backupDir}`, '--restart-after=5'] };
}

const HEALTH_POLL_MS = 200;

function nodeIn({ target }: LocalCluster, nodeId: number): ClusterNode {
  return must(target.nodes[nodeId - 1]);
}

/** Ends a node's process, calls `whileDown`, and resolves when the supervisor has started a new process. */
export async function restartNode(
  cluster: LocalCluster,
  nodeId: number,
  signal: 'SIGTERM' | 'SIGKILL',
  whileDown?: () => Promise<unknown>,
): Promise<void> {
  const pid = must(nodeIn(cluster, nodeId).pid);
  process.kill(pid, signal);
  await waitFor('the node to end', () => cpuSecondsOf(pid) === undefined);
  await whileDown?.();
  await waitFor('the node to start', () => (nodeIn(cluster, nodeId).pid ?? pid) !== pid);
}

/** Kills a node, and resolves when it has been started again without its data. */
export function loseDisk(cluster: LocalCluster, nodeId: number): Promise<void> {
  const data = path.join(cluster.dir, `node${nodeId}`);
  return restartNode(cluster, nodeId, 'SIGKILL', async () => {
    await runProgram(process.execPath, [programPath(), 'rebuild', '--data', data]);
    for (const name of fs.readdirSync(data).filter((each) => each.startsWith('before-rebuild')))
      await fs.promises.rm(path.join(data, name), { recursive: true });
  });
}

/** Resolves when the node serves clients and has all its replicas. */
export async function untilHealthy(cluster: LocalCluster, nodeId: number): Promise<void> {
  const { host, httpPort } = nodeIn(cluster, nodeId);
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
