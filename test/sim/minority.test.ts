/** Checks that a cluster keeps serving as long as any majority of its members is up. */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import { Setting } from './setting.ts';

it.each([[[1, 2, 3]], [[5, 6, 7]], [[1, 4, 7]]])(
  'a cluster of seven commits without nodes %j',
  async (lost) => {
    const setting = await Setting.start(1, {}, 7);
    const { world, cluster } = setting;
    const first = await world.settle(setting.connect(4 + (lost.includes(4) ? 1 : 0)));
    await setting.all(first, ['create table t (id int primary key)']);
    for (const id of lost) cluster.crash(id);
    await world.run(5000);
    const [id = 0] = [2, 4, 5].filter((each) => !lost.includes(each));
    const client = await world.settle(setting.connect(id));
    expect(await setting.all(client, ['begin', 'insert into t values (1)', 'commit'])).toEqual([
      'BEGIN',
      'INSERT 0 1',
      'COMMIT',
    ]);
  },
);

it('a login fails with 57P03 when its authorization data cannot be read in time', async () => {
  const setting = await Setting.start(1);
  const { world, cluster } = setting;
  const [id] = setting.others;
  const kv = must(cluster.kv(id));
  const begin = kv.begin.bind(kv);
  // Make every read hang until it is canceled.
  kv.begin = (options) =>
    Object.assign(begin(options), {
      getVersions: () =>
        new Promise((_, reject) => {
          options.signal.addEventListener('abort', () =>
            reject(new KvError('cancelled', 'cancelled')),
          );
        }),
    });
  // A new revocation mark makes the cached roles stale.
  await world.settle(kv.revocations.publish(kv.now()));
  await expect(world.settle(setting.connect(id))).rejects.toMatchObject({ sqlState: '57P03' });
});
