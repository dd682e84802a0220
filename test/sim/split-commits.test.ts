/** Tests commits that race with a range split. */
import { afterEach, expect, it, vi } from 'vitest';
import { RangeDirectory } from '../../cluster/gateway/routing/range-directory.ts';
import { must } from '../../base/assert.ts';
import { makeAttemptId, nodeId } from '../../base/ids.ts';
import type { Key } from '../../base/span.ts';
import { KEY_MAX } from '../../base/span.ts';
import { encodeChunk } from '../../storage/codec/write-chunk.ts';
import { Setting } from './setting.ts';

afterEach(() => vi.restoreAllMocks());

it.each([
  ['small', "'x'"],
  ['staged', "repeat('x', 2000000)"],
])(
  "a %s commit writes to its index's range, which its gateway has not cached yet",
  async (_, data) => {
    const setting = await Setting.startUnsealed(3);
    const { world, leader } = setting;
    const splitter = await world.settle(setting.connect(leader));
    const writer = await world.settle(setting.connect(setting.others[0]));
    await setting.all(splitter, [
      'CREATE TABLE t (id int PRIMARY KEY, n int, data text)',
      'CREATE INDEX ON t (n)',
      'ALTER TABLE t SPLIT AT VALUES (0)',
      'ALTER TABLE t SPLIT AT VALUES (100)',
    ]);
    const learn = Reflect.get(RangeDirectory.prototype, 'learn');
    const learning = vi.spyOn(RangeDirectory.prototype, 'learn');
    learning.mockImplementation(function (this: RangeDirectory, descriptors) {
      learn.call(
        this,
        descriptors.filter(({ end }) => end !== KEY_MAX),
      );
    });
    await setting.all(writer, ['BEGIN', `INSERT INTO t VALUES (-1, 6, ''), (1, 7, ${data})`]);
    learning.mockRestore();
    expect(await setting.all(writer, ['COMMIT', 'SELECT id FROM t WHERE n = 7'])).toEqual([
      'COMMIT',
      'SELECT 1 1',
    ]);
  },
);

it('a range is not split while a staged part is being appended to its log', async () => {
  const { world, cluster, leader } = await Setting.startUnsealed(3);
  const node = must(cluster.at(leader).node);
  const { replica, state } = must([...node.store.groups()][0]);
  const { rangeId, generation } = state.descriptor;
  const attemptId = makeAttemptId(node.hlc.read(), nodeId(leader), 1);
  const chunk = encodeChunk([{ key: '\x20a' as Key, value: Buffer.of(1) }]);
  const requests = [
    { kind: 'stage', rangeId, generation, attemptId, part: 0, chunk },
    { kind: 'split', rangeId, generation, at: '\x20' as Key, rightId: 9 },
  ] as const;
  const replies = Promise.all(requests.map(async (request) => replica.handle(request, undefined)));
  await world.run(1000);
  expect(cluster.fatal).toEqual([]);
  expect(await replies).toMatchObject([{ kind: 'done' }, { kind: 'unavailable' }]);
});
