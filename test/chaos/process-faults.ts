/** The faults that end or pause a node's process. */
import type { ProcessCluster } from '../support/process-cluster.ts';
import { HOLD_MS } from './network-faults.ts';
import type { UnnamedInjection } from './rounds.ts';
import type { Stage } from './stage.ts';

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
