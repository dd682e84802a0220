/** Tests rebuilds of a vector index beside other schema changes and failures, in a database other than the first. */
import { afterEach, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { assert, must } from '../../base/assert.ts';
import { overrideBulkSizes } from '../../src/app/sim/small-bulk.ts';
import { SqlSessionFactory } from '../../sql/node/session-factory.ts';
import { GarbageSweeper } from '../../sql/objects/table/indexes/garbage-sweeper.ts';
import { BuildLock } from '../../sql/objects/table/indexes/index-build.ts';
import { CopyJob } from '../../sql/objects/table/online/copy-job.ts';
import { type Client, Setting } from './setting.ts';

/** Time for three maintenance rounds. */
const UPKEEP_MS = 46_000;
const ROWS =
  'SELECT g AS id, ARRAY[g % 40, g / 40]::vector(2) AS v FROM generate_series(1, 1000) g';
const TABLE = `CREATE TABLE t (id int PRIMARY KEY, v vector(2), n int); CREATE INDEX i ON t USING ivfflat (v);
  INSERT INTO t ${ROWS}`;
const PARENT =
  'CREATE TABLE p (LIKE t) PARTITION BY RANGE (id); CREATE INDEX ON p USING ivfflat (v)';
const ATTACH = `${PARENT}; ALTER TABLE p ATTACH PARTITION t DEFAULT`;
const REWRITE = 'ALTER TABLE t ALTER n TYPE text';

let setting: Setting;
let client: Client;
const errors: unknown[] = [];

const run = (text: string) => setting.world.settle(client.run(text));
const connect = (id: number) => setting.world.settle(setting.connect(id, 'other'));

beforeAll(async () => {
  setting = await Setting.start(1);
  for (const { sessions } of setting.cluster.machines) {
    assert(sessions instanceof SqlSessionFactory, 'sessions of SQL');
    sessions.autoAnalyze({ isAnalyzing: true, onError: (error) => errors.push(error) }).start();
  }
  await setting.all(await setting.world.settle(setting.connect(1)), ['CREATE DATABASE other']);
  client = await connect(setting.others[0]);
  await run('CREATE EXTENSION vector');
});

afterEach(async () => {
  vi.restoreAllMocks();
  await run('DROP MATERIALIZED VIEW t');
  await run('DROP TABLE IF EXISTS p, t');
});

/** Creates the table, and holds its rebuild before the backfill. Returns a function that resumes it. */
async function startRebuild(): Promise<() => void> {
  let resume: (() => void) | undefined;
  vi.spyOn(BuildLock.prototype, 'renew').mockImplementationOnce(async function (this: BuildLock) {
    await this.renew();
    await new Promise<void>((resolve) => (resume = resolve));
  });
  await run(TABLE);
  await setting.world.run(UPKEEP_MS);
  return must(resume);
}

async function expectTrained() {
  await setting.world.run(UPKEEP_MS);
  // With the bound, a missing entry does not lead to a table scan.
  const search = `SELECT count(*) FROM t a, LATERAL (SELECT FROM t WHERE v <-> a.v < 1 ORDER BY v <-> a.v LIMIT 1) b
    WHERE id % 99 = 0`;
  expect(errors.splice(0)).toEqual([]);
  expect(await run(search)).toBe('SELECT 1 10');
  expect(await run(`EXPLAIN ${search}`)).toContain('Lists: 10');
  expect(
    await run(`SELECT count(*) FROM pg_index
      WHERE indrelid = 't'::regclass AND pg_get_indexdef(indexrelid) ~ 'ivfflat'`),
  ).toBe('SELECT 1 1');
  expect(await run('SELECT * FROM quorate_check_catalog()')).toBe('SELECT 0');
}

it.each([
  'DROP INDEX i; ALTER TABLE t ALTER v TYPE halfvec(2); CREATE INDEX ON t USING ivfflat (v halfvec_l2_ops)',
  `TRUNCATE t; INSERT INTO t ${ROWS}`,
  `BEGIN; ${REWRITE}; COMMIT`,
  REWRITE,
  'REINDEX TABLE t',
  ATTACH,
  `${ATTACH}; DROP INDEX p_v_idx; CREATE INDEX ON p USING ivfflat (v)`,
])('a rebuild does not disturb %s', async (text) => {
  const resume = await startRebuild();
  onTestFinished(overrideBulkSizes({ onlineRowsMin: 50 }));
  expect(await run(text).finally(resume)).toMatch(/^[A-Z]{4}/);
  await expectTrained();
});

it.each([
  `CREATE MATERIALIZED VIEW t AS ${ROWS} WITH NO DATA; CREATE INDEX ON t USING ivfflat (v); REFRESH MATERIALIZED VIEW t`,
  `CREATE TABLE t AS ${ROWS} WITH NO DATA; ${ATTACH}; INSERT INTO p ${ROWS}`,
])('the index is trained after %s', async (text) => {
  await run(text);
  await expectTrained();
});

it.each([REWRITE, 'REINDEX TABLE t'])(
  '%s copies the table once, despite writes and a due rebuild',
  async (text) => {
    const writer = await connect(setting.others[1]);
    await run(TABLE);
    onTestFinished(overrideBulkSizes({ onlineRowsMin: 50 }));
    const begin = vi.spyOn(CopyJob.prototype, 'begin');
    vi.spyOn(CopyJob.prototype, 'copy').mockImplementationOnce(function* (this: CopyJob, own) {
      yield writer.run(`INSERT INTO t VALUES (1001, '[1,25]')`);
      yield writer.run(`SELECT pg_sleep(${UPKEEP_MS / 1000})`);
      yield* this.copy(own);
    });
    const result = client.run(text);
    await setting.world.run(UPKEEP_MS);
    expect(await setting.world.settle(result)).toMatch(/^[A-Z]{4}/);
    expect(begin).toHaveBeenCalledOnce();
    await expectTrained();
  },
);

it('another node starts over after a crash', async () => {
  await startRebuild();
  const { cluster, world, leader, others } = setting;
  // The next leader has the unfinished index in its cache.
  for (const id of others) await setting.all(await connect(id), ['TABLE t LIMIT 1']);
  cluster.crash(leader);
  await world.run(10_000);
  const sweeper = new GarbageSweeper(must(cluster.kv(setting.leader)), {
    scheduler: { after: () => expect.unreachable() },
  });
  for (let i = 0; i < 2; i++) await world.settle(sweeper.sweep());
  await expectTrained();
});
