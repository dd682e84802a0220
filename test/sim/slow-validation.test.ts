/**
 * A transaction with a large read set takes a long time to validate on disk at COMMIT, and must not be aborted because
 * of that.
 */
import { expect, it, vi } from 'vitest';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { MvccStore } from '../../storage/mvcc/mvcc-store.ts';
import { LEFT, RIGHT, Reshaping } from './reshaping.ts';
import type { Client } from './setting.ts';

const VALIDATION_MS = 45_000;

/**
 * Delays each validation of the first multi-key span that node 2 validates by `VALIDATION_MS`. Returns a function that
 * counts the delayed validations.
 */
function slowDownValidation(test: Reshaping): () => number {
  const slow = test.replica(2, RIGHT)?.replica.host;
  const hasNewer = Reflect.get(MvccStore.prototype, 'hasNewer');
  let count = 0;
  let first: string | undefined;
  const spy = vi.spyOn(MvccStore.prototype, 'hasNewer');
  spy.mockImplementation(function (this: MvccStore, span, ts): MaybePromise<boolean> {
    const check = (): MaybePromise<boolean> => hasNewer.call(this, span, ts);
    if (this !== slow?.mvcc || span.end.startsWith(span.start)) return check();
    if (span.start !== (first ??= span.start)) return check();
    count++;
    return slow.env.scheduler.sleep(VALIDATION_MS).then(check);
  });
  return () => count;
}

it.each([
  ['one range', 'id >= 100', 'SELECT 1 301'],
  ['two ranges', 'true', 'SELECT 1 400'],
])(
  'a commit in %s succeeds when validation outlasts the recovery and wait timeouts',
  async (_, where, sum) => {
    const test = await Reshaping.start({ joining: 0 });
    await test.lead(LEFT, 1);
    await test.lead(RIGHT, 2);
    const client = await test.connect(3);
    await test.setting.all(client, ['begin', `update t set n = 2 where ${where}`]);
    // A latest read forces the commit to gather the quorum clock after its validation, and then to evaluate again.
    expect(await test.sql(2, 'select n from t where id = 150')).toBe('SELECT 1 1');
    const slowChecks = slowDownValidation(test);
    expect(await test.setting.all(client, ['commit'])).toEqual(['COMMIT']);
    expect(slowChecks()).toBe(1);
    expect(await test.sql(1, 'select sum(n) from t')).toBe(sum);
  },
);

it('a write that commits during the validation is still a conflict', async () => {
  const test = await Reshaping.start({ joining: 0 });
  await test.lead(RIGHT, 2);
  test.setting.unsealed();
  const client = await test.connect(3);
  await test.setting.all(client, ['begin', 'update t set n = 2 where id >= 100']);
  slowDownValidation(test);
  const committing = client.run('commit');
  await test.world.run(1000);
  expect(await test.sql(1, 'insert into t values (500, 1)')).toBe('INSERT 0 1');
  expect(await test.world.settle(committing)).toBe('40001');
});

it('readers and writers between the rows of a slow large commit wait, and then succeed', async () => {
  const test = await Reshaping.start({ joining: 0 });
  await test.lead(LEFT, 1);
  await test.lead(RIGHT, 2);
  await test.sql(1, 'create table other (id int primary key)');
  const begin = async (text: string): Promise<Client> => {
    const client = await test.connect(3);
    await test.setting.all(client, [
      'set transaction_replay = off',
      'set read_reservations = off',
      'begin',
      text,
    ]);
    return client;
  };
  const small = [
    await begin('update t set n = 5 where id = 3'),
    await begin('update t set n = 5 where id = 5; insert into other values (1)'),
    await begin('select from t where id = 7; insert into other values (2)'),
  ];
  const large = await begin(
    `update t set n = 2 where id >= 100; update t set pad = repeat('y', 300000) where id in (2, 10, 12, 14)`,
  );
  const [reader, writer] = [await test.connect(1), await test.connect(2)];
  const slowChecks = slowDownValidation(test);
  const answers = [large.run('commit')];
  await test.world.run(500);
  answers.push(...small.map((client) => client.run('commit')));
  answers.push(
    reader.run('select n from t where id = 9'),
    writer.run('update t set n = 5 where id = 10'),
  );
  expect((await test.world.settle(Promise.all(answers))).join()).toBe(
    'COMMIT,COMMIT,COMMIT,COMMIT,SELECT 1 1,UPDATE 1',
  );
  expect(slowChecks()).toBe(1);
});
