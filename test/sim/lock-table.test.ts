/** Tests LOCK TABLE across the nodes of a cluster. */
import { expect, it } from 'vitest';
import { Setting } from './setting.ts';

it('waits for transactions that have changed rows, and blocks new writers', async () => {
  const setting = await Setting.start(1);
  const { world, leader, others } = setting;
  const [writer, locker, late] = [
    await setting.world.settle(setting.connect(others[0])),
    await setting.world.settle(setting.connect(others[1])),
    await setting.world.settle(setting.connect(leader)),
  ];
  await world.settle(writer.run('CREATE TABLE t (id int PRIMARY KEY, v int)'));
  await world.settle(writer.run('INSERT INTO t VALUES (1, 1)'));
  await world.settle(writer.run('BEGIN; UPDATE t SET v = 2'));
  const order: string[] = [];
  const note = (name: string) => (): number => order.push(name);
  const locking = locker.run('BEGIN; LOCK TABLE t; SELECT v FROM t').then((output) => {
    order.push(output);
  });
  await world.run(1000);
  const changing = late.run('UPDATE t SET v = v + 10').then(note('changed'));
  await world.run(1000);
  expect(order).toEqual([]);
  await world.settle(writer.run('COMMIT').then(note('committed')));
  await world.settle(locking);
  await world.run(1000);
  expect(order).toEqual(['committed', 'BEGIN; LOCK TABLE; SELECT 1 2']);
  await world.settle(locker.run('COMMIT'));
  await world.settle(changing);
  expect(await world.settle(late.run('SELECT v FROM t'))).toBe('SELECT 1 12');
});
