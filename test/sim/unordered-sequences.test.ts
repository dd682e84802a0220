/** Each node serves a sequence with NO ORDER from a stock of its own. */
import { beforeAll, expect, it } from 'vitest';
import { SequenceCluster, numbersFrom } from './sequence-cluster.ts';

let nodes: SequenceCluster;
beforeAll(async () => {
  nodes = await SequenceCluster.start(3);
});

it('needs no round trip once it has its lease, across refills and pauses', async () => {
  const [id] = nodes.at.others;
  await nodes.run(id, "CREATE SEQUENCE fast NO ORDER; COMMIT; SELECT nextval('fast')");
  // The first request for a lease is refused if the refill has not been applied yet.
  await nodes.at.world.run(300);
  for (let i = 0; i < 40; i++) {
    await nodes.at.world.run(i === 20 ? 10_000 : 20);
    const found = await nodes.timed(() => nodes.load('fast', 10, [id]));
    expect(found).toEqual([numbersFrom(2 + 10 * i, 10), 0]);
  }
});

it.each([
  ["SELECT setval('s', 7)", '8'],
  ['ALTER TABLE t ALTER id RESTART 9', '9'],
  ['TRUNCATE t RESTART IDENTITY', '1'],
  ['ALTER TABLE t ALTER id SET ORDER', '193'],
  ['DROP TABLE t', '42P01'],
])('ends the stocks of all nodes at once after %s', async (text, value) => {
  const identity = 'GENERATED ALWAYS AS IDENTITY (SEQUENCE NAME s NO ORDER)';
  await nodes.run(1, `DROP TABLE IF EXISTS t; CREATE TABLE t (id int ${identity})`);
  expect(await nodes.load('s', 2)).toEqual([1, 2, 65, 66, 129, 130]);
  await nodes.at.world.run(20);
  const [, ms] = await nodes.timed(() => nodes.run(2, text));
  expect([await nodes.next(3, 's'), ms < 100]).toEqual([value, true]);
});

it('hands out each value up to its bound once', async () => {
  await nodes.run(1, 'CREATE SEQUENCE short NO ORDER INCREMENT -1 MINVALUE -300');
  const values = await nodes.load('short', 40);
  for (const id of nodes.ids) {
    for (let value; (value = await nodes.next(id, 'short')) !== '2200H';)
      values.push(Number(value));
  }
  expect(values.sort((a, b) => a - b)).toEqual(numbersFrom(-300, 300));
});

it('is copied with its database, and continues after all stocks', async () => {
  const { at } = nodes;
  await nodes.run(1, 'CREATE DATABASE model');
  const model = await at.world.settle(at.connect(1, 'model', 'u', 11));
  await at.all(model, ['CREATE SEQUENCE s NO ORDER', "SELECT nextval('s')"]);
  model.session.close();
  await nodes.run(1, 'CREATE DATABASE copy TEMPLATE model');
  const copy = await at.world.settle(at.connect(1, 'copy', 'u', 12));
  const text = "SELECT nextval('s'), reloptions FROM pg_class WHERE relname = 's'";
  expect(await at.all(copy, [text])).toEqual(['SELECT 1 65 {order=false}']);
});

it('follows setval without leases too', async () => {
  const quorum = await SequenceCluster.start(3, { usesLeases: false });
  await quorum.run(1, 'CREATE SEQUENCE s NO ORDER');
  expect(await quorum.load('s', 2)).toEqual([1, 2, 65, 66, 129, 130]);
  await quorum.run(2, "SELECT setval('s', 1000)");
  expect(await quorum.load('s', 1)).toEqual([1001, 1065, 1129]);
});
