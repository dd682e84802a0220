/**
 * Checks that any node can list and terminate the sessions of all nodes, without waiting for a node that is partitioned
 * from the cluster.
 */
import { expect, it } from 'vitest';
import { WRITE_BATCH } from '../../sql/exec/batch-meter.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import { Setting } from './setting.ts';

const COUNT = 'SELECT count(*), count(DISTINCT pid) FROM pg_stat_activity';

it('shows the sessions of all nodes, and signals them', async () => {
  const setting = await Setting.start(12);
  const { world, cluster } = setting;
  const [one, two, three] = [1, 2, 3].map((id) => world.settle(setting.connect(id)));
  const here = await one;
  const there = await two;
  await three;
  const ask = (text: string): Promise<string> => world.settle(here?.run(text) ?? fail());
  expect(await ask(COUNT)).toBe('SELECT 1 3 3');
  const running = there?.run('SELECT pg_sleep(1000)');
  await world.run(100);
  const busy =
    "SELECT pid FROM pg_stat_activity WHERE query LIKE '%sleep(1000)' AND pid <> pg_backend_pid()";
  expect(await ask(`SELECT pg_cancel_backend((${busy}))`)).toBe('SELECT 1 t');
  expect(await world.settle(running ?? fail())).toBe('57014');
  expect(await ask('SELECT pg_cancel_backend(7)')).toBe('SELECT 1 f');
  cluster.net.cut(cluster.at(1).id, cluster.at(3).id);
  expect(await ask(COUNT)).toBe('SELECT 1 2 2');
});

it('shows the progress of COPY on all nodes, with details only for roles that may see the session', async () => {
  const setting = await Setting.start(12);
  const { world } = setting;
  const copier = await world.settle(setting.connect(1));
  const watcher = await world.settle(setting.connect(2));
  const { session } = copier;
  await setting.all(watcher, ['CREATE TABLE t (n int, s text); CREATE ROLE stranger']);
  const progress = `SELECT pid, datname, relid::regclass, command, type, bytes_processed, bytes_total,
    tuples_processed, tuples_excluded FROM pg_stat_progress_copy`;
  /** Returns the output of `query` while the client stalls, after its input or at the first row of the output. */
  const during = async (text: string, input: string, query = progress): Promise<string> => {
    const { promise: stall, resolve: proceed }: PromiseWithResolvers<void> =
      Promise.withResolvers();
    const sink = Object.assign(new CollectingSink(() => session.format()), {
      async *copyIn(): AsyncIterable<Uint8Array> {
        yield Buffer.from(input);
        await stall;
      },
      copyData: () => stall,
    });
    const copying = Promise.resolve(session.simpleQuery(text, sink)).catch(String);
    await world.run(100);
    const output = await world.settle(watcher.run(query));
    proceed();
    await world.settle(copying);
    expect(await world.settle(watcher.run(progress))).toBe('SELECT 0');
    return output;
  };
  expect(await during('COPY t FROM STDIN', '1\té\n2\té\n')).toBe(
    'SELECT 1 1 postgres t COPY FROM PIPE 10 0 2 0',
  );
  expect(await during('COPY t TO STDOUT', '')).toBe('SELECT 1 1 postgres t COPY TO PIPE 5 0 1 0');
  expect(await during('COPY (SELECT 1) TO STDOUT', '')).toBe(
    'SELECT 1 1 postgres - COPY TO PIPE 2 0 1 0',
  );
  // The last line is invalid, so this statement fails.
  expect(await during('COPY t FROM STDIN', '1\ta\nx', `SET LOCAL ROLE stranger; ${progress}`)).toBe(
    `SET; SELECT 1 1 postgres${' '.repeat(7)}`,
  );
  const filtered = await during(
    'COPY t (n) FROM STDIN (ON_ERROR ignore) WHERE n > 0',
    `x\n0\n0\n${'1\n'.repeat(WRITE_BATCH.rows.usual - 3)}`,
    `SET quorate.server_version = 18;
     SELECT tuples_processed, tuples_excluded, tuples_skipped FROM pg_stat_progress_copy`,
  );
  expect(filtered).toBe(`SET; SELECT 1 ${WRITE_BATCH.rows.usual - 3} 2 1`);
});

it('warns of a leadership transfer to a node that is down', async () => {
  const setting = await Setting.start(12);
  const { world, cluster, leader, others } = setting;
  const { session } = await world.settle(setting.connect(leader));
  cluster.crash(others[0]);
  await world.run(5000);
  const sink = new CollectingSink(() => session.format());
  await world.settle(
    Promise.resolve(session.simpleQuery(`ALTER RANGE 1 TRANSFER LEADER TO ${others[0]}`, sink)),
  );
  expect(sink.notices.map(({ message }) => message)).toEqual([
    `node ${others[0]} does not answer, so it may not become the leader`,
  ]);
});

function fail(): never {
  throw new Error('no client');
}
