/** Measures a cluster's single-row updates per second, with clients on all nodes and rows in many ranges. */
import { setTimeout as pause } from 'node:timers/promises';
import type { ProcessCluster } from '../support/process-cluster.ts';
import { connect } from './clients.ts';

const ROWS = 3000;
const RANGES = 15;
const CLIENTS = 30;
/** Time for the JIT compiler to warm up and for replicas and leaders to settle. */
const WARM_UP_MS = 12_000;
const MEASURE_MS = 8000;
const UPDATE = { name: 'update', text: 'UPDATE single SET n = n + 1 WHERE id = $1' };

export async function setUpSingleRows(cluster: ProcessCluster): Promise<void> {
  const client = await connect(cluster);
  await client.query('CREATE TABLE single (id integer PRIMARY KEY, n integer NOT NULL)');
  await client.query(`INSERT INTO single SELECT i, 0 FROM generate_series(0, ${ROWS - 1}) AS i`);
  const bounds = Array.from({ length: RANGES - 1 }, (_, i) => `(${((i + 1) * ROWS) / RANGES})`);
  await client.query(`ALTER TABLE single SPLIT AT VALUES ${bounds.join(', ')}`);
  await client.end();
}

export async function measureSingleRows(cluster: ProcessCluster): Promise<number> {
  const run = { isOver: false, count: 0 };
  const work = async (first: number): Promise<void> => {
    const client = await connect(cluster, cluster.nodes[first % cluster.nodes.length]?.id);
    // With this stride, clients never share a row, and each client visits all ranges.
    for (let id = first; !run.isOver; id = (id + 7 * CLIENTS) % ROWS) {
      await client.query({ ...UPDATE, values: [id] });
      run.count++;
    }
    await client.end();
  };
  const measure = async (): Promise<number> => {
    await pause(WARM_UP_MS);
    const before = run.count;
    await pause(MEASURE_MS);
    run.isOver = true;
    return Math.round(((run.count - before) * 1000) / MEASURE_MS);
  };
  const [rate] = await Promise.all([
    measure(),
    ...Array.from({ length: CLIENTS }, (_, i) => work(i)),
  ]);
  return rate;
}
