/** Tests `pg_export_snapshot()` and SET TRANSACTION SNAPSHOT between sessions on different nodes. */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { nodeId } from '../../base/ids.ts';
import { Setting } from './setting.ts';

const BEGIN = 'BEGIN ISOLATION LEVEL REPEATABLE READ';

/** Starts a cluster in which `exporter` has exported a snapshot, and `writer` has changed the row since. */
async function start(seed: number) {
  const at = await Setting.start(seed, { historyMs: 1000, checkpointSpreadMs: 0 });
  const writer = await at.world.settle(at.connect(at.leader));
  const exporter = await at.world.settle(at.connect(at.others[0]));
  const importer = await at.world.settle(at.connect(at.others[1]));
  await at.all(writer, ['CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)']);
  const [, exported] = await at.all(exporter, [BEGIN, 'SELECT pg_export_snapshot()']);
  const set = `SET TRANSACTION SNAPSHOT '${must(exported).replace('SELECT 1 ', '')}'`;
  await at.all(writer, ['UPDATE t SET n = 1']);
  return { at, writer, exporter, importer, set };
}

describe('an exported snapshot', () => {
  it('shows the same data to both transactions, even after LOCK TABLE and a schema change', async () => {
    const { at, writer, exporter, importer, set } = await start(1);
    await at.all(writer, ['ALTER TABLE t ADD x int']);
    const read = ['LOCK TABLE t IN ACCESS SHARE MODE NOWAIT', 'SELECT * FROM t'];
    const expected = ['LOCK TABLE', 'SELECT 1 1 0'];
    expect(await at.all(exporter, read)).toEqual(expected);
    expect(await at.all(importer, [BEGIN, set, ...read])).toEqual(['BEGIN', 'SET', ...expected]);
  });

  it('does not advance, and is read-only for the importer', async () => {
    const { at, exporter, importer, set } = await start(2);
    const write = 'UPDATE t SET n = n + 1 WHERE id = 1';
    expect(await at.all(importer, [BEGIN, set, write])).toEqual(['BEGIN', 'SET', '25006']);
    expect(await at.all(exporter, [write])).toEqual(['40001']);
    expect(await at.all(importer, ['ROLLBACK', BEGIN, set])).toContain('22023');
  });

  it('outlives the exporter and the history period in a transaction that has imported it', async () => {
    const { at, writer, exporter, importer, set } = await start(3);
    await at.world.run(20_000);
    await at.all(importer, [BEGIN, set]);
    await at.all(exporter, ['COMMIT']);
    await at.world.run(30_000);
    expect(await at.all(importer, ['SELECT n FROM t'])).toEqual(['SELECT 1 0']);
    expect(await at.all(writer, [BEGIN, set])).toEqual(['BEGIN', '22023']);
  });

  it('rejects misuse', async () => {
    const { at, writer, importer, set } = await start(4);
    await at.all(writer, ['CREATE DATABASE other']);
    const other = await at.world.settle(at.connect(at.leader, 'other', 'u', 9));
    const outcome = async (texts: readonly string[], client = importer): Promise<unknown> =>
      (await at.all(client, [...texts, 'ROLLBACK'])).at(-2);
    expect(await outcome([BEGIN, 'SELECT 1', set])).toBe('25001');
    expect(await outcome([BEGIN, set, set])).toBe('25001');
    expect(await outcome([BEGIN, 'SAVEPOINT s', set])).toBe('25001');
    expect(await outcome([BEGIN, 'SAVEPOINT s', 'SELECT pg_export_snapshot()'])).toBe('25001');
    expect(await outcome(['BEGIN ISOLATION LEVEL READ COMMITTED', set])).toBe('0A000');
    expect(await outcome(['BEGIN ISOLATION LEVEL SERIALIZABLE', set])).toBe('0A000');
    expect(await outcome([BEGIN, set], other)).toBe('0A000');
    expect(await outcome([BEGIN, "SET TRANSACTION SNAPSHOT 'x'"])).toBe('22023');
    // The identifier of an open export, with another timestamp.
    expect(await outcome([BEGIN, set.replace(/-\w+-/, '-1-')])).toBe('22023');
    at.cluster.net.isolate(nodeId(at.others[0]));
    expect(await outcome([BEGIN, set])).toBe('58000');
  });
});
