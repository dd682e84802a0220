/** Tests schema changes that commit although their gateway never sends the cache invalidation. */
import { afterEach, describe, expect, it, vi } from 'vitest';
import { SchemaInvalidations } from '../../cluster/gateway/schema-invalidations.ts';
import { Transport } from '../../cluster/transport/transport.ts';
import { CatalogCache } from '../../sql/catalog/store/catalog-cache.ts';
import { Stage } from './mutants/stage.ts';
import { SYSTEM } from './reshaping.ts';
import { Setting } from './setting.ts';

const CREATE = 'CREATE ROLE ann; CREATE DOMAIN d int';
const DROP = 'DROP ROLE ann; DROP DOMAIN d';
const USES = ['SELECT 1::d', 'SET ROLE ann; RESET ROLE'];
const DROPPED = ['42704', '22023'];

afterEach(() => void vi.restoreAllMocks());

/** Node 1 is about to drop a domain. It locks nothing in the catalog's range, so a late prepare there can succeed. */
async function start() {
  const stage = await Stage.start(3);
  await stage.sql(1, CREATE);
  const user = await stage.connect(2, ...USES);
  const changer = await stage.connect(1, 'BEGIN', 'DROP DOMAIN d');
  return { stage, changer, use: () => user.run('SELECT 1::d') };
}

describe('a dropped object becomes unusable', () => {
  it('on nodes that are no neighbors of the dead gateway', async () => {
    const at = await Setting.start(1, { gossipNeighbors: 2 }, 7);
    const connect = (id: number) => at.world.settle(at.connect(id));
    const changer = await connect(7);
    await at.all(changer, [CREATE]);
    await at.world.run(5000);
    const users = [];
    for (let id = 1; id < 7; id++) users.push(await connect(id));
    for (const user of users) await at.all(user, USES);
    vi.spyOn(SchemaInvalidations.prototype, 'broadcast').mockResolvedValueOnce();
    await at.all(changer, [DROP]);
    // The machine vanishes without closing its connections.
    for (let id = 1; id < 7; id++) at.cluster.net.hold(at.cluster.at(7).id, at.cluster.at(id).id);
    await at.world.run(5000);
    for (const user of users) expect(await at.all(user, USES)).toEqual(DROPPED);
  });

  it('if the invalidation is lost between nodes that stay connected', async () => {
    const { stage, changer, use } = await start();
    const askAll = Reflect.get(Transport.prototype, 'askAll');
    let losses = 2;
    vi.spyOn(Transport.prototype, 'askAll').mockImplementation(function (
      this: Transport,
      nodes,
      message,
      body,
    ) {
      if (message.name !== 'schema.changed' || losses-- <= 0)
        return askAll.call(this, nodes, message, body);
      return Promise.resolve(nodes.map(() => undefined));
    });
    await changer.run('COMMIT');
    await stage.world.run(1000);
    expect(await use()).toBe('42704');
  });

  it.each([0, 5000, 40_000])('if recovery commits a prepare that is %i ms late', async (lateMs) => {
    const { stage, changer, use } = await start();
    const release = stage.holdPrepares(SYSTEM);
    // A vote would abort the attempt before its prepare arrives.
    stage.holdRequests(({ kind }) => kind === 'vote');
    void changer.send('COMMIT');
    await stage.untilBlocked();
    stage.cluster.crash(1);
    await stage.world.run(lateMs);
    if (lateMs > 0) expect(await use()).toBe('1');
    release();
    await stage.untilBlocked();
    stage.heal();
    await stage.world.run(lateMs + 5000);
    expect(await use()).toBe('42704');
  });

  it('if the gateway lives, but does not learn the outcome', async () => {
    const { stage, changer, use } = await start();
    const release = stage.holdPrepares(SYSTEM);
    stage.holdRequests(({ kind }) => kind === 'vote');
    expect(await changer.run('COMMIT')).toBe('40003');
    release();
    await stage.untilBlocked();
    stage.heal();
    await stage.world.run(12_000);
    expect(await use()).toBe('42704');
  });
});

it('a node without a majority keeps its catalog cache', async () => {
  const { stage } = await start();
  const clear = vi.spyOn(CatalogCache.prototype, 'clear');
  for (const id of [1, 3]) stage.cluster.crash(id);
  await stage.world.run(30_000);
  expect(clear).not.toHaveBeenCalled();
});
