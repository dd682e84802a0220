/** The faults that end or pause a node's process. */
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { must } from '../../base/assert.ts';
import type { ClusterNode, ProcessCluster } from '../support/process-cluster.ts';
import { HOLD_MS } from './network-faults.ts';
import type { UnnamedInjection } from './rounds.ts';
import type { Stage } from './stage.ts';

/** A frozen node gets no packets for this long after it has resumed. It is more than a lease. */
const DEAF_MS = 1000;

/** Ends a node's process. The fault is over when `restart` has spawned the next one. */
export function killing(
  cluster: ProcessCluster,
  id: number,
  signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL',
  restart = (): void => cluster.startNode(id),
): UnnamedInjection {
  return {
    words: `node ${id} ${signal === 'SIGKILL' ? 'killed' : 'shut down'}`,
    kind: 'restart',
    lost: [id],
    holdMs: HOLD_MS,
    begin: () => cluster.kill(id, signal),
    end: restart,
  };
}

export function pausing(cluster: ProcessCluster, id: number): UnnamedInjection {
  return {
    words: `node ${id} paused`,
    kind: 'pause',
    lost: [id],
    holdMs: HOLD_MS,
    begin: () => cluster.signal(id, 'SIGSTOP'),
    end: () => cluster.signal(id, 'SIGCONT'),
  };
}

/** The reads wait in the node's sockets. When it resumes, it must not answer them with stale data. */
export async function pausingWithReads(
  { cluster, clients }: Stage,
  id: number,
): Promise<UnnamedInjection> {
  const fault = pausing(cluster, id);
  await clients.openProbes(id);
  const begin = async (): Promise<void> => {
    await fault.begin();
    void clients.probe(id);
  };
  return { ...fault, begin };
}

export function freezingEnvironment({ dir }: ClusterNode): Record<string, string> {
  const script = JSON.stringify(path.join(import.meta.dirname, 'freeze.cjs'));
  return { NODE_OPTIONS: `--require ${script}`, FREEZE_FILE: `${dir}.frozen` };
}

/** Like `pausingWithReads`, but the node's clocks stand still, and its peers' packets are lost. A lease is then unsafe. */
export async function freezingWithReads(
  { cluster, clients }: Stage,
  id: number,
): Promise<UnnamedInjection> {
  const { FREEZE_FILE: file = '' } = freezingEnvironment(cluster.node(id));
  const peers = cluster.nodes.filter((node) => node.id !== id);
  await clients.openProbes(id);
  return {
    words: `node ${id} frozen`,
    kind: 'pause',
    lost: [id],
    holdMs: HOLD_MS,
    begin() {
      fs.writeFileSync(file, '');
      cluster.signal(id, 'SIGUSR2');
      for (const peer of peers) {
        cluster.relays.cut(id, peer.id);
        cluster.relays.cut(peer.id, id);
      }
    },
    async end() {
      await clients.probeAfterWrites(id, must(peers[0]).id);
      fs.rmSync(file);
      await pause(DEAF_MS);
      cluster.relays.heal();
    },
  };
}
