/**
 * Clients at every node of a real cluster append to and read lists in several ranges, while nodes are killed and
 * paused. The resulting history must be strictly serializable.
 */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { explain } from '../../src/app/check/check-history.ts';
import { ProcessCluster } from '../support/process-cluster.ts';
import { ListWorkload } from './list-workload.ts';

let cluster: ProcessCluster;

beforeAll(async () => {
  cluster = await ProcessCluster.start();
});
afterAll(() => cluster.stop());

it('is strictly serializable while nodes crash', async () => {
  const lists = new ListWorkload(cluster, 7);
  await lists.start();
  await lists.progress(30, 1, 2, 3);
  await cluster.kill(1);
  await lists.progress(30, 2, 3);
  cluster.startNode(1);
  await lists.progress(30, 1, 2, 3);
  cluster.signal(2, 'SIGSTOP');
  await lists.progress(30, 1, 3);
  cluster.signal(2, 'SIGCONT');
  await lists.progress(30, 1, 2, 3);
  await Promise.all([1, 2, 3].map((id) => cluster.kill(id)));
  for (const id of [1, 2, 3]) cluster.startNode(id);
  await lists.progress(30, 1, 2, 3);
  const verdict = await lists.verdict();
  expect(explain(verdict)).toContain('\nstrictly serializable\n');
  expect(verdict.counts.ok).toBeGreaterThan(300);
  expect(verdict.counts.fail + verdict.counts.info).toBeGreaterThan(0);
});
