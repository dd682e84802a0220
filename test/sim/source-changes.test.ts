/** TXN-54: which changes of a table or view conflict with a block that has read it, and has a schema change of its own. */
import { describe, expect, it } from 'vitest';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { Stage, read } from './mutants/stage.ts';

const SCHEMA = `CREATE ROLE reader; CREATE INDEX old ON t (n); GRANT SELECT, UPDATE (n) ON t TO reader;
  CREATE VIEW v AS TABLE t; GRANT SELECT ON v TO reader; CREATE TABLE own (id int, k int); INSERT INTO own VALUES (1, 0);
  CREATE TABLE p (id int, n int) PARTITION BY LIST (id); CREATE TABLE p1 PARTITION OF p FOR VALUES IN (1);
  INSERT INTO p VALUES (1, 0)`;

/** Each block also changes an older table, so it cannot be ordered at its snapshot (TXN-48). */
const blocksOn = (source: string, n: number): string[][] => [
  [`CREATE TABLE copy${n} AS TABLE ${source}`, 'UPDATE own SET k = k + 1'],
  [
    `ALTER TABLE own ADD c${n} int`,
    `UPDATE own SET c${n} = (SELECT n FROM ${source} s WHERE s.id = own.id)`,
  ],
];

const HARMLESS: readonly (readonly [source: string, change: string])[] = [
  ['t', 'ANALYZE t'],
  ['t', 'GRANT SELECT ON t TO PUBLIC'],
  ['t', 'GRANT INSERT (n) ON t TO reader'],
  ['t', "COMMENT ON TABLE t IS 'all'; COMMENT ON COLUMN t.n IS 'n'; COMMENT ON INDEX old IS 'n'"],
  ['t', 'CREATE INDEX ON t (n, id)'],
  ['t', 'CREATE UNIQUE INDEX CONCURRENTLY ON t (id, n)'],
  ['t', 'ALTER INDEX old RENAME TO new; ALTER INDEX new RENAME TO old'],
  ['v', 'ANALYZE t'],
  ['v', "GRANT SELECT ON v TO PUBLIC; COMMENT ON VIEW v IS 'all'"],
  ['p', 'ANALYZE p'],
  ['p', 'GRANT SELECT ON p, p1 TO PUBLIC'],
  ['p', 'CREATE INDEX ON p (n)'],
];

const CONFLICTING: readonly (readonly [source: string, change: string])[] = [
  ['t', 'REVOKE SELECT ON t FROM reader'],
  ['t', 'REVOKE UPDATE (n) ON t FROM reader'],
  ['t', 'ALTER TABLE t OWNER TO reader'],
  ['t', 'ALTER TABLE t ADD extra int'],
  ['t', 'ALTER TABLE t ENABLE ROW LEVEL SECURITY'],
  ['t', 'CREATE POLICY none ON t USING (false)'],
  ['t', 'DROP INDEX old'],
  ['t', 'TRUNCATE t'],
  ['t', 'ANALYZE t; REVOKE SELECT ON t FROM reader; GRANT SELECT ON t TO PUBLIC'],
  ['v', 'REVOKE SELECT ON v FROM reader'],
  ['v', 'REVOKE SELECT ON t FROM reader'],
  ['v', 'CREATE OR REPLACE VIEW v AS SELECT * FROM t WHERE false'],
  ['p', 'CREATE TABLE p2 PARTITION OF p DEFAULT'],
  ['p', 'DROP TABLE p1'],
];

async function start(): Promise<Stage> {
  const stage = await Stage.startUnsealed(3);
  await stage.sql(1, SCHEMA);
  return stage;
}

/** Commits the change between the statements of the block and `rest`. Returns the block's last result. */
async function beside(
  stage: Stage,
  block: readonly string[],
  change: string,
  rest = ['COMMIT'],
): Promise<string> {
  const job = await stage.connect(2, 'BEGIN', ...block);
  await stage.sql(3, change);
  const result = await job.run(...rest);
  await job.run('ROLLBACK');
  return result;
}

describe('a block with a schema change', () => {
  it('commits beside the changes that cannot alter what it has read', async () => {
    const stage = await start();
    for (const [n, [source, change]] of HARMLESS.entries())
      for (const block of blocksOn(source, n))
        expect(await beside(stage, block, change), `${block[0]}, ${change}`).toBe('COMMIT');
  });

  it.each(CONFLICTING)('that has read %s conflicts with %s', async (source, change) => {
    const [copy = []] = blocksOn(source, 0);
    expect(await beside(await start(), copy, change)).toBe('40001');
  });

  it('waits for the outcome of a harmless change that is still committing', async () => {
    const stage = await start();
    const job = await stage.connect(2, 'BEGIN', 'ALTER TABLE own ADD c int', read(1), read(101));
    stage.holdCommitDecisions();
    const analyzing = (await stage.connect(3)).send('ANALYZE t');
    await stage.untilBlocked();
    const outcomes = await stage.finish(Promise.all([job.send('COMMIT'), analyzing]));
    expect(outcomes).toEqual(['COMMIT', 'ANALYZE']);
  });

  it('would overlook a REVOKE without the change marker', async () => {
    const [stage, [copy = []]] = [await start(), blocksOn('t', 0)];
    const revoke = 'REVOKE SELECT ON t FROM reader';
    expect(await withBroken('TXN-54', () => beside(stage, copy, revoke))).toBe('COMMIT');
  });

  it('conflicts with the change of a table from which it has read no row', async () => {
    const block = ['ALTER TABLE own ADD c int', 'CREATE TABLE c AS TABLE t WITH NO DATA'];
    expect(await beside(await start(), block, 'ALTER TABLE t RENAME pad TO text')).toBe('40001');
  });

  it('conflicts with a new index of a table whose definition it has copied', async () => {
    const block = ['ALTER TABLE own ADD c int', read(1), 'CREATE TABLE c (LIKE t INCLUDING ALL)'];
    expect(await beside(await start(), block, 'CREATE INDEX ON t (pad)')).toBe('40001');
  });

  it('goes on with a new index of its source, and keeps it in a change of its own', async () => {
    const stage = await start();
    const block = ['ALTER TABLE own ADD c int', read(1)];
    const rest = [
      read(101),
      "INSERT INTO t VALUES (3, 0, 'y')",
      'ALTER TABLE t ADD c int',
      'COMMIT',
    ];
    expect(
      await beside(stage, block, 'CREATE UNIQUE INDEX ON t (pad) WHERE id > 2 AND id < 9', rest),
    ).toBe('COMMIT');
    expect(await (await stage.connect(1)).run("INSERT INTO t VALUES (4, 0, 'y')")).toBe('23505');
  });
});

it.each([['SELECT'], ['ALTER TABLE own ADD c int']])(
  'a row that is written after %s does not miss a new index, if its block then alters the table',
  async (first) => {
    const stage = await start();
    // The table has no key, so the insert takes no lock for which CREATE INDEX would wait.
    await stage.sql(1, 'CREATE TABLE log (n int)');
    const block = [first, 'INSERT INTO log VALUES (1)'];
    const rest = ["COMMENT ON TABLE log IS 'all'", 'COMMIT'];
    const outcome = await beside(stage, block, 'CREATE UNIQUE INDEX ON log (n)', rest);
    const second = await (await stage.connect(1)).run('INSERT INTO log VALUES (1)');
    expect([outcome, second]).toEqual(['40001', 'INSERT 0 1']);
  },
);
