/**
 * Kills, pauses and stops nodes of a real cluster while clients at every node transfer money and append to lists. No
 * acknowledged transfer may be lost, no failed one may appear, and none may be applied twice. The history of the lists
 * must be strictly serializable. The remaining nodes must keep serving.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { explain } from '../../src/app/check/check-history.ts';
import type { WireClient } from '../../src/app/client/wire-client.ts';
import { ProcessCluster, withDeadline } from '../support/process-cluster.ts';
import { scaledSample } from '../support/property-runs.ts';
import { BankWorkload, sqlStateOf } from './bank-workload.ts';
import { ListWorkload } from './list-workload.ts';

describe('a cluster whose nodes crash', () => {
  let cluster: ProcessCluster;
  let bank: BankWorkload;
  let lists: ListWorkload;
  const ALL = [1, 2, 3];
  const others = (id: number): number[] => ALL.filter((each) => each !== id);

  beforeAll(async () => {
    cluster = await ProcessCluster.start();
    bank = new BankWorkload(cluster);
    await bank.setUp();
    bank.start();
    lists = new ListWorkload(cluster, 7);
    await lists.start();
  });

  afterAll(() => cluster.stop());

  const progress = async (count: number, ...ids: number[]): Promise<void> => {
    await Promise.all([bank.progress(count, ...ids), lists.progress(count, ...ids)]);
  };

  /** Returns the node ids, ordered by how many of the bank's ranges each node leads, most first. */
  const leaders = async (): Promise<number[]> => {
    const client = await cluster.connect(1);
    const ranges = await bank.ranges(client);
    client.close();
    const count = (id: number): number => ranges.filter((range) => range.leader === id).length;
    return [...ALL].sort((a, b) => count(b) - count(a));
  };

  it('makes progress on every node', async () => {
    await progress(12, ...ALL);
    expect(bank.violations).toEqual([]);
  });

  it('continues when a leader is killed, and after it rejoins', async () => {
    const [leader = 1] = await leaders();
    await cluster.kill(leader);
    await progress(12, ...others(leader));
    cluster.startNode(leader);
    await progress(12, ...ALL);
    expect(bank.violations).toEqual([]);
  });

  it('continues when the node leading the fewest ranges is killed, and after it rejoins', async () => {
    const follower = (await leaders())[2] ?? 3;
    await cluster.kill(follower);
    await progress(12, ...others(follower));
    cluster.startNode(follower);
    await progress(12, ...ALL);
    expect(bank.violations).toEqual([]);
  });

  it('continues when a leader is paused, which serves no stale reads after it resumes', async () => {
    const [leader = 1] = await leaders();
    cluster.signal(leader, 'SIGSTOP');
    await progress(12, ...others(leader));
    cluster.signal(leader, 'SIGCONT');
    await progress(12, ...ALL);
    expect(bank.violations).toEqual([]);
  });

  it('continues through a graceful rolling restart', async () => {
    for (const id of scaledSample(ALL)) {
      await cluster.kill(id, 'SIGTERM');
      await progress(5, ...others(id));
      cluster.startNode(id);
      await progress(5, ...ALL);
    }
    expect(bank.violations).toEqual([]);
  });

  it('recovers after all nodes are killed at once', async () => {
    await Promise.all(ALL.map((id) => cluster.kill(id)));
    for (const id of ALL) cluster.startNode(id);
    await progress(12, ...ALL);
    expect(bank.violations).toEqual([]);
  });

  it('returns errors while two of three nodes are down, and recovers when they restart', async () => {
    const client = await cluster.connect(3);
    const statements = [
      'UPDATE account SET balance = balance WHERE id = 1',
      'SELECT sum(balance) FROM account',
      'INSERT INTO history VALUES (-1, 1, 1, 1, 0)',
    ];
    await Promise.all([cluster.kill(1), cluster.kill(2)]);
    for (const text of statements) {
      // The first tries may still succeed under a lease that has not expired.
      await cluster.until(`an error from ${text}`, () => failsIn(client, text));
    }
    cluster.startNode(2);
    await cluster.until('an answer', async () => !(await failsIn(client, statements[0] ?? '')));
    await progress(8, 2, 3);
    cluster.startNode(1);
    await progress(8, ...ALL);
    await client.query('DELETE FROM history WHERE id = -1');
    client.close();
    expect(bank.violations).toEqual([]);
  });

  it('has every acknowledged transfer once, no failed one, and the right balances', async () => {
    await bank.stop();
    expect(bank.violations).toEqual([]);
    for (const id of ALL) {
      expect(await bank.verify(id)).toEqual({
        lost: [],
        doubled: [],
        uncommitted: [],
        wrongAccounts: [],
      });
    }
    // Check that the test was meaningful: many transfers committed, and the faults interrupted some.
    expect(bank.counts.acknowledged).toBeGreaterThan(300);
    expect(bank.counts.failed + bank.counts.unknown).toBeGreaterThan(0);
  });

  it('has a strictly serializable history of the lists', async () => {
    const verdict = await lists.verdict();
    expect(explain(verdict)).toContain('\nstrictly serializable\n');
    expect(verdict.counts.ok).toBeGreaterThan(300);
    expect(verdict.counts.fail + verdict.counts.info).toBeGreaterThan(0);
  });

  async function failsIn(client: WireClient, text: string): Promise<boolean> {
    try {
      await withDeadline(text, client.query(text));
      return false;
    } catch (error) {
      expect(['58000', '40003', '40001']).toContain(sqlStateOf(error));
      return true;
    }
  }
});
