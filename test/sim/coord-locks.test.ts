/** Checks the queues of `coord.lock`: their order, their cost, and every way in which a wait can end. */
import { describe, expect, it } from 'vitest';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { must } from '../../base/assert.ts';
import { CoordSetting, SUPERUSER, type Asker } from './coord-setting.ts';

const QUEUE = 'SELECT lease FROM coord.lock_queue ORDER BY ticket';
const HOLDER = 'SELECT lease FROM coord.locks';
const UNLOCK = `SELECT coord.unlock('x')`;

type Waiter = Asker & { readonly call: { result?: string } };
type Wait = (lease: number, node?: number, settings?: string) => Promise<Waiter>;

function lock(lease: number): string {
  return `SELECT coord.lock('x', ${lease})`;
}

/** Grants the leases 1 to 9, of which the first holds the lock. */
async function start(): Promise<{ coord: CoordSetting; client: Asker; wait: Wait }> {
  const coord = await CoordSetting.start();
  const { world } = coord.setting;
  for (let id = 1n; id < 10n; id++) await world.settle(coord.leasesAt(1).grant(SUPERUSER, 1e6, id));
  const client = await coord.connect(1);
  await client.ask(lock(1));
  const wait: Wait = async (lease, node = 1 + (lease % 3), settings = 'SELECT') => {
    const waiter = await coord.connect(node);
    await waiter.ask(settings);
    const call = waiter.begin(lock(lease));
    await world.run(50);
    return { ...waiter, call };
  };
  return { coord, client, wait };
}

describe('coord.lock', () => {
  it('grants in order of arrival with rising tokens, by one transaction for each hand-over', async () => {
    const { coord, client, wait } = await start();
    const order = [5, 2, 9, 3, 7];
    const waiters = [];
    for (const lease of order) waiters.push(await wait(lease));
    expect(await client.ask(`SELECT coord.try_lock('x', 4) IS NULL`)).toBe('t');
    let last = 0;
    for (const [i, { call }] of waiters.entries()) {
      const before = coord.total('txnsBegun');
      await client.ask(UNLOCK);
      await coord.setting.world.run(20);
      expect(coord.total('txnsBegun') - before).toBe(1);
      expect(waiters.filter((each) => each.call.result !== undefined)).toHaveLength(i + 1);
      expect(await client.ask(`SELECT lease, token FROM coord.locks`)).toBe(
        `${order[i]} ${call.result}`,
      );
      expect(Number(call.result)).toBeGreaterThan(last);
      last = Number(call.result);
    }
  });

  it('excludes contending clients from each other, and serves all of them', async () => {
    const { coord, client } = await start();
    await client.ask(UNLOCK);
    const tokens: number[] = [];
    const contend = async (asker: Asker, lease: number): Promise<void> => {
      for (let i = 0; i < 12; i++) {
        const token = Number((await asker.run(lock(lease))).split(' ')[2]);
        tokens.push(token);
        expect(await asker.run(`SELECT coord.unlock('x', ${token})`)).toBe('SELECT 1 t');
      }
    };
    for (const leases of [
      [2, 3],
      [4, 5, 6, 7],
    ]) {
      const askers = [];
      for (const lease of leases) askers.push(await coord.connect(1 + (lease % 3)));
      await coord.setting.world.settle(
        Promise.all(askers.map((a, i) => contend(a, must(leases[i])))),
      );
    }
    expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b));
  });

  it('leaves the queue when a wait is cancelled, times out, or loses its client or its lease', async () => {
    const { coord, client, wait } = await start();
    const waiters = [
      await wait(2),
      await wait(3),
      await wait(4),
      await wait(5),
      await wait(6),
      await wait(7, 1, 'SET statement_timeout = 300'),
      await wait(8, 2, 'SET lock_timeout = 300'),
      await wait(9),
    ] as const;
    waiters[0].session.cancel();
    waiters[1].session.close();
    waiters[2].session.onInputEnd?.();
    await client.ask(`SELECT coord.revoke_lease(5), coord.unlock('x', lease => 6)`);
    await coord.setting.world.run(500);
    const results = waiters.map(({ call }) => call.result).join(' ');
    expect(results).toBe('57014 57P01 08006 55Q02 55P03 57014 55P03 ');
    expect(await client.ask(QUEUE)).toBe('9');
    await client.ask('DROP EXTENSION coord');
    await coord.setting.world.run(500);
    expect(waiters[7].call.result).toBe('42704');
  });

  it('passes on a lock that was granted while its wait was being cancelled', async () => {
    const { coord, client, wait } = await start();
    const { world, cluster, others } = coord.setting;
    const node = must(others.find((id) => id !== 1));
    const [first, second] = [await wait(2, node), await wait(3, 1)];
    cluster.at(node).process?.pause();
    await client.ask(UNLOCK);
    expect(await client.ask(HOLDER)).toBe('2');
    first.session.cancel();
    cluster.at(node).process?.resume();
    await world.run(500);
    expect([first.call.result, second.call.result]).toEqual([
      '57014',
      expect.stringMatching(/^\d{9}/),
    ]);
  });

  it('keeps the place of a repeated call, whatever becomes of the first one', async () => {
    const { coord, client, wait } = await start();
    const [lost, , repeated] = [await wait(2, 2), await wait(3), await wait(2, 3)];
    lost.session.close();
    await coord.setting.world.run(100);
    expect(await client.ask(QUEUE)).toBe('2 3');
    await client.ask(UNLOCK);
    await coord.setting.world.run(100);
    expect(await client.ask(lock(2))).toBe(repeated.call.result);
  });

  it('serves a waiter that arrived during the release, or whose holder was deleted directly', async () => {
    const { coord, client, wait } = await start();
    await client.ask(`SET transaction_replay = off; BEGIN; ${UNLOCK}`);
    const [first, second] = [await wait(2), await wait(3)];
    expect(await client.ask('COMMIT')).toBe('COMMIT');
    await coord.setting.world.run(100);
    expect(await client.ask('SELECT token FROM coord.locks')).toBe(first.call.result);
    await client.ask('SELECT coord.renew_lease(2)');
    await client.ask('DELETE FROM coord.leases WHERE id = 2');
    await coord.setting.world.run(200);
    expect(await client.ask('SELECT token FROM coord.locks')).toBe(second.call.result);
    expect(await client.ask('SELECT * FROM coord.lease_renewals')).toBe('');
  });

  it('waits for the waiter of a dead node only until its lease ends', async () => {
    const { coord, client, wait } = await start();
    const { world, cluster, others } = coord.setting;
    const node = must(others.find((id) => id !== 1));
    await world.settle(coord.leasesAt(1).grant(SUPERUSER, 2000, 10n));
    await wait(10, node);
    const next = await wait(3, 1);
    cluster.crash(node);
    await client.ask(UNLOCK);
    expect(await client.ask(HOLDER)).toBe('10');
    await world.run(2600);
    expect(await client.ask('SELECT token FROM coord.locks')).toBe(next.call.result);
  });

  it('never grants to a lease that ends at the same time (COORD-2)', async () => {
    const race = async (): Promise<string> => {
      const { coord, client } = await start();
      const other = await coord.connect(2);
      for (let lease = 2; lease < 10; lease++) {
        other.begin(`SELECT coord.revoke_lease(${lease})`);
        await coord.setting.world.run((lease - 2) * 0.7);
        await client.ask(`SELECT coord.try_lock('${lease}', ${lease})`);
        await coord.setting.world.run(100);
      }
      return client.ask(HOLDER);
    };
    expect(await race()).toBe('1');
    expect(await withBroken('COORD-2', race)).not.toBe('1');
  });
});
