/** COPY cannot run again, so its commit must survive other loads, splits and leader changes. */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import { withBulkSizes } from '../../src/app/sim/small-bulk.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const TABLE = ['create table t (id int primary key, n int, body text)', 'create index on t (n)'];
const SMALL_PARTS = { partBytes: 600, runBytes: 2000, writePageBytes: 100 };

async function copy({ session }: Client, from: number, count: number): Promise<void> {
  const sink = new CollectingSink(() => session.format());
  const lines = Array.from({ length: count }, (_, i) => `${from + i}\t${i}\t${'x'.repeat(100)}\n`);
  sink.copyInput = [Buffer.from(lines.join(''))];
  await session.simpleQuery('copy t from stdin', sink);
}

function connectAll(at: Setting, nodes: readonly number[]): Promise<Client[]> {
  return at.world.settle(Promise.all(nodes.map((id, i) => at.connect(id, 'quorate', 'u', i + 1))));
}

it('does not conflict with writes below the loaded keys', async () => {
  const at = await Setting.start(1);
  const [loader, other] = await connectAll(at, [1, 2]);
  await at.all(loader!, [...TABLE, 'begin']);
  await at.world.settle(copy(loader!, 1_000_000, 6000));
  await at.all(other!, ['insert into t values (1)']);
  expect(await at.all(loader!, ['commit'])).toEqual(['COMMIT']);
});

it('commits loads across ranges whose index entries interleave', () =>
  withBulkSizes(SMALL_PARTS, async () => {
    const at = await Setting.start(1);
    const clients = await connectAll(at, [1, 2, 3, 1]);
    await at.all(clients[0]!, [...TABLE, 'alter table t split at values (100000)']);
    for (let round = 0; round < 4; round++)
      await at.world.settle(Promise.all(clients.map((c, i) => copy(c, round * 400 + i * 100, 40))));
    expect(await at.all(clients[0]!, ['select count(*) from t where n >= 0'])).toEqual([
      'SELECT 1 640',
    ]);
  }));

it('splits a range that always has staged parts', () =>
  withBulkSizes(SMALL_PARTS, async () => {
    const at = await Setting.start(1, { rangeBytes: 60_000, keepsTablesTogether: false });
    const clients = await connectAll(at, [1, 2, 3]);
    await at.all(clients[0]!, TABLE);
    const { store, env } = must(at.cluster.at(at.leader).node);
    const handle = store.handle.bind(store);
    // Each load then stages for seconds, and the loads overlap.
    store.handle = (request, ...rest) =>
      request.kind === 'stage'
        ? Promise.all([handle(request, ...rest), env.scheduler.sleep(400)]).then(([reply]) => reply)
        : handle(request, ...rest);
    let loaded = 0;
    const keepLoading = async (client: Client, i: number): Promise<void> => {
      await env.scheduler.sleep(1300 * i);
      while (env.counters.rangeSplits === 0 && loaded < 3000)
        await copy(client, (loaded += 100), 100);
    };
    await at.world.settle(Promise.all(clients.map(keepLoading)));
    expect(loaded).toBeLessThan(3000);
    expect(await at.all(clients[0]!, ['select count(*) from t'])).toEqual([`SELECT 1 ${loaded}`]);
  }));

it('commits a load whose leader dies with its prepare', () =>
  withBulkSizes(SMALL_PARTS, async () => {
    const at = await Setting.start(1);
    const [client] = await connectAll(at, [at.others[0]]);
    await at.all(client!, TABLE);
    const { leader } = at;
    const { store } = must(at.cluster.at(leader).node);
    const handle = store.handle.bind(store);
    const prepared = new Promise<void>((resolve) => {
      store.handle = (request, ...rest) =>
        request.kind === 'prepare' && request.stagedParts > 0
          ? new Promise(() => resolve())
          : handle(request, ...rest);
    });
    const loading = copy(client!, 0, 100);
    await at.world.settle(prepared);
    at.cluster.crash(leader);
    await at.world.settle(loading);
    expect(await at.all(client!, ['select count(*) from t'])).toEqual(['SELECT 1 100']);
  }));
