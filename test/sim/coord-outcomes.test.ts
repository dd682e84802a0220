/** Tests counters and named transactions in a cluster: under contention, with lost replies and with a dead gateway. */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import type { NodeId } from '../../base/ids.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

interface Started {
  readonly at: Setting;
  readonly gateway: NodeId;
  readonly leader: NodeId;
  /** Clients at `gateway` and at the third node. */
  readonly client: Client;
  readonly other: Client;
}

const ASK = "SELECT coord.transaction_outcome('pay')";

/** Starts a cluster in which `t` has a range of its own, so that a named transaction has two participants. */
async function start(seed: number): Promise<Started> {
  const at = await Setting.start(seed);
  const [gateway, third] = at.others as [NodeId, NodeId];
  const leader = at.leader as NodeId;
  const client = await at.world.settle(at.connect(gateway));
  const other = await at.world.settle(at.connect(third));
  await at.all(client, [
    'CREATE TABLE t (k bigint PRIMARY KEY)',
    'CREATE EXTENSION coord',
    'ALTER TABLE t SPLIT AT VALUES (1000000)',
  ]);
  return { at, gateway, leader, client, other };
}

function beginPayment({ at, client }: Started): Promise<string[]> {
  return at.all(client, [
    'BEGIN',
    "SELECT coord.name_transaction('pay')",
    'INSERT INTO t VALUES (1)',
  ]);
}

/** Runs COMMIT until the gateway has sent its first prepare request. */
async function beginCommit({ at, gateway, client }: Started): Promise<{ output: Promise<string> }> {
  const prepares = (): number => {
    const { counters } = must(at.cluster.at(gateway).node).status();
    return counters['rangePreparesRemote'] ?? 0;
  };
  const before = prepares();
  const output = client.run('COMMIT');
  await at.world.run(1000, () => prepares() > before);
  return { output };
}

describe('the outcome of a named transaction', () => {
  it('is known after 40003', async () => {
    const started = await start(1);
    const { at, gateway, other } = started;
    await beginPayment(started);
    const { output } = await beginCommit(started);
    for (const id of [1, 2, 3] as NodeId[]) if (id !== gateway) at.cluster.net.cut(id, gateway);
    expect(await at.world.settle(output)).toBe('40003');
    expect(await at.all(other, [ASK, 'TABLE t'])).toEqual(['SELECT 1 committed', 'SELECT 1 1']);
    at.cluster.net.heal();
    await at.world.run(3000);
    expect(await beginPayment(started)).toEqual(['BEGIN', '25Q01', '25P02']);
  });

  it('agrees with the data, whenever the gateway dies during COMMIT', async () => {
    const answers = new Set<string>();
    for (const delayMs of [undefined, 0, 0.3, 2]) {
      const started = await start(2);
      const { at, gateway, client, other } = started;
      await beginPayment(started);
      if (delayMs === undefined) void client.run('COMMIT');
      else await beginCommit(started).then(() => at.world.run(delayMs));
      at.cluster.crash(gateway);
      const [answer = ''] = await at.all(other, [ASK]);
      await at.world.run(5000);
      const rows = answer === 'SELECT 1 committed' ? 'SELECT 1 1' : 'SELECT 0';
      expect(await at.all(other, [ASK, 'TABLE t'])).toEqual([answer, rows]);
      answers.add(answer);
    }
    expect([...answers].sort()).toEqual(['SELECT 1 aborted', 'SELECT 1 committed']);
  });

  it('is final if the gateway was only paused', async () => {
    const started = await start(3);
    const { at, gateway, client, other } = started;
    await beginPayment(started);
    const { process } = at.cluster.at(gateway);
    process?.pause();
    const commit = client.run('COMMIT');
    expect(await at.all(other, [ASK])).toEqual(['SELECT 1 aborted']);
    process?.resume();
    expect(await at.world.settle(commit)).toBe('25Q02');
    expect(await at.all(other, ['TABLE t'])).toEqual(['SELECT 0']);
  });
});

describe('a counter', () => {
  it('has no gaps and causes no conflicts when clients on all nodes use it', async () => {
    const { at, other } = await start(4);
    const insert = "INSERT INTO t VALUES (coord.next('t'))";
    const work = async (id: number): Promise<string[]> => {
      const client = await at.connect(1 + (id % 3), 'quorate', 'u', 10 + id);
      const output: string[] = [];
      for (let i = 0; i < 4; i++)
        for (const text of [insert, 'BEGIN', insert, i % 2 === 0 ? 'COMMIT' : 'ROLLBACK'])
          output.push(await client.run(text));
      return output;
    };
    const output = await at.world.settle(Promise.all([0, 1, 2, 3, 4, 5].map(work)));
    expect(new Set(output.flat())).toEqual(new Set(['INSERT 0 1', 'BEGIN', 'COMMIT', 'ROLLBACK']));
    expect(await at.all(other, ['SELECT count(*), max(k) FROM t'])).toEqual(['SELECT 1 36 36']);
  });

  it('takes one request in autocommit mode, and survives a lost reply', async () => {
    const { at, gateway, leader, client } = await start(5);
    const next = "SELECT coord.next('a')";
    await at.all(client, Array(6).fill(next));
    expect(await at.counted(gateway, () => client.run(next))).toMatchObject({
      routeRowAtLeader: 1,
      rangeLocksRemote: 0,
      rangeReadsRemote: 0,
    });
    at.cluster.net.cut(leader, gateway);
    const running = client.run(next);
    await at.world.run(50);
    at.cluster.net.heal();
    expect(await at.world.settle(running)).toBe('SELECT 1 8');
    expect(await at.all(client, [next])).toEqual(['SELECT 1 9']);
  });
});
