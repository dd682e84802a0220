/** The operations that `quorate bench capacity` measures beside the steady workload, in the order in which they run. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { LocalCluster } from '../driver/cluster.ts';
import { sqlOf } from '../driver/database.ts';
import { withSession } from '../driver/measure.ts';
import { loseDisk, restartNode, untilHealthy } from '../driver/node-faults.ts';
import { runSql } from '../driver/queries.ts';
import { timeMs, waitFor } from '../driver/wait.ts';
import type { RangePlace } from '../layouts/layouts.ts';
import { rangesOf } from '../layouts/layouts.ts';
import type { Documents } from './documents.ts';

const QUIET_MS = 20_000;
export const REBUILT_NODE = 3;
const ADDED_NODE = 4;
/** A new node counts as filled with this share of the ranges. Its even share is three quarters. */
const FILLED_SHARE = 0.6;
const RANGES_POLL_MS = 2000;

/** Resolves to a remark for the report, which may be empty. */
export type Step = (cluster: LocalCluster, documents: Documents) => Promise<string>;

export const STEPS: Readonly<Record<string, Step>> = {
  quiet: () => sleep(QUIET_MS, ''),
  restart: (cluster) => restartLeader(cluster, 'SIGTERM'),
  kill: (cluster) => restartLeader(cluster, 'SIGKILL'),
  index: async (cluster, documents) => {
    await runSql(cluster.target, 'CREATE INDEX ON documents (title)');
    const id = documents.rows - 1;
    const lookup = `SELECT id FROM documents WHERE title = 'Document ${id}'`;
    if ((await runSql(cluster.target, lookup)).join() !== String(id))
      throw new Error('the new index lacks a row');
    return '';
  },
  backup: async (cluster) => {
    const [row] = await runSql(cluster.target, "BACKUP TO 'file:capacity' WITH (standalone)");
    return `${(Number(row?.[3]) / 1e9).toFixed(1)} GB`;
  },
  rebuild: async (cluster) => {
    await loseDisk(cluster, REBUILT_NODE);
    await untilHealthy(cluster, REBUILT_NODE);
    return '';
  },
  add: async (cluster) => {
    await cluster.addNode();
    let remark = '';
    await waitFor('the new node to be filled', async () => {
      await sleep(RANGES_POLL_MS);
      const ranges = await rangesIn(cluster);
      const own = ranges.filter(({ replicas }) => replicas.includes(ADDED_NODE));
      remark = `${own.length} of ${ranges.length} ranges`;
      return own.length >= Math.floor(ranges.length * FILLED_SHARE);
    });
    return remark;
  },
};

/** Returns a step that checks all rows through one node. */
export function checkSums(nodeId: number): Step {
  return async (cluster, documents) => {
    await withSession(cluster.target, (session) => documents.check(session), nodeId - 1);
    return `${(await rangesIn(cluster)).length} ranges`;
  };
}

function rangesIn({ target }: LocalCluster): Promise<readonly RangePlace[]> {
  return withSession(target, (session) => rangesOf(sqlOf(session)));
}

/** Restarts the node that leads the most ranges. */
async function restartLeader(cluster: LocalCluster, signal: 'SIGTERM' | 'SIGKILL') {
  const ranges = await rangesIn(cluster);
  const ledBy = (id: number): number => ranges.filter(({ leader }) => leader === id).length;
  const counts = cluster.target.nodes.map((_, i) => ledBy(i + 1));
  const most = Math.max(...counts);
  const nodeId = counts.indexOf(most) + 1;
  await restartNode(cluster, nodeId, signal);
  const seconds = (await timeMs(() => untilHealthy(cluster, nodeId))) / 1000;
  return `led ${most} ranges; healthy ${seconds.toFixed(0)} s after its start`;
}
