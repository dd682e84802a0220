/** Tests REINDEX when index entries and rows disagree, as they may after a recovery. */
import { expect, it } from 'vitest';
import type { Key } from '../../../../base/span.ts';
import { TABLES_SPAN } from '../../../../base/kv/keyspace.ts';
import type { LocalKv } from '../../../support/local-kv.ts';
import { linesOf, makeHarness } from '../../../support/sql-harness.ts';

/** Deletes every key that contains `text`. Only secondary index entries match, because no primary key contains it. */
async function loseEntries(kv: LocalKv, text: string): Promise<void> {
  const txn = kv.begin({ txnMaxBytes: 1e6, signal: new AbortController().signal });
  const cursor = txn.scan(TABLES_SPAN, undefined);
  const keys: Key[] = [];
  for (let batch = await cursor.next(); batch; batch = await cursor.next()) {
    keys.push(...batch.map(({ key }) => key).filter((key) => key.includes(text)));
  }
  for (const key of keys) await txn.delete(key, undefined);
  await txn.commit();
}

const PLAIN = 'CREATE TABLE t (id int PRIMARY KEY, v text)';
const PARTITIONED = `${PLAIN} PARTITION BY RANGE (id);
  CREATE TABLE middle PARTITION OF t DEFAULT PARTITION BY RANGE (id);
  CREATE TABLE leaf PARTITION OF middle DEFAULT`;

it.each([
  ['INDEX t_v', PLAIN],
  ['TABLE t', PLAIN],
  ['INDEX t_v', PARTITIONED],
  ['TABLE t', PARTITIONED],
  ['SCHEMA public', PARTITIONED],
])('REINDEX %s restores missing index entries (%#)', async (target, create) => {
  const harness = makeHarness();
  const session = await harness.open();
  await linesOf(session, `${create}; CREATE INDEX t_v ON t (v); INSERT INTO t VALUES (1, 'lost')`);
  await loseEntries(harness.kv, 'lost');
  const byIndex = "SELECT id FROM t WHERE v = 'lost'";
  expect(await linesOf(session, byIndex)).toEqual([]);
  await linesOf(session, `REINDEX ${target}`);
  expect(await linesOf(session, byIndex)).toEqual(['1']);
});

it('REINDEX fails on a duplicate key that a corrupt unique index let in', async () => {
  const harness = makeHarness();
  const session = await harness.open();
  await linesOf(
    session,
    `${PLAIN}; ALTER TABLE t ADD UNIQUE (v); INSERT INTO t VALUES (1, 'lost')`,
  );
  await loseEntries(harness.kv, 'lost');
  await linesOf(session, "INSERT INTO t VALUES (2, 'lost')");
  await expect(linesOf(session, 'REINDEX TABLE t')).rejects.toThrow(
    'could not create unique index "t_v_key"',
  );
});
