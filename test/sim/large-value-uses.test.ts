/** Whatever uses a large value gets its content, and never its reference. */
import path from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { withBulkSizes } from '../../src/app/sim/small-bulk.ts';
import { clusterHost } from '../support/cluster-host.ts';
import { SCRIPTS_DIR } from '../support/script-shards.ts';
import { runGolden } from '../support/sql-golden.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

it.each([
  ['leader', {}],
  ['other', { batchedRows: 1 }],
] as const)('writes rows with large values as PostgreSQL does, at the %s node', (at, sizes) =>
  withBulkSizes(sizes, async () =>
    runGolden(path.join(SCRIPTS_DIR, 'large-values.txt'), await clusterHost({ at })),
  ),
);

it('validates a constraint on a virtual column of a large value, online and in a transaction', async () => {
  const setting = await Setting.start(1);
  const client = await setting.world.settle(setting.connect(setting.others[0]));
  const texts = [
    `CREATE TABLE doc (id int PRIMARY KEY, body text, size int GENERATED ALWAYS AS (length(body)) VIRTUAL);
     INSERT INTO doc SELECT i, repeat('x', 3000 * i) FROM generate_series(1, 3) i`,
    'ALTER TABLE doc ADD CHECK (size < 9000)',
    'ALTER TABLE doc ADD CHECK (size <= 9000), ALTER size SET NOT NULL',
    "ALTER TABLE doc ALTER id TYPE bigint, ADD CHECK (body LIKE 'x%')",
    'DROP TABLE doc',
  ];
  for (const onlineRowsMin of [1, 100]) {
    const answers = await withBulkSizes({ onlineRowsMin }, () => setting.all(client, texts));
    expect(answers.slice(1)).toEqual(['23514', 'ALTER TABLE', 'ALTER TABLE', 'DROP TABLE']);
  }
});

/** Each makes a distinct value from the text `s`, which has digits. A long text gives a large value. */
const VALUES = {
  text: 's',
  citext: 's',
  hstore: "hstore('k', s)",
  bytea: 's::bytea',
  numeric: 's::numeric',
  jsonb: 'jsonb_build_array(s)',
  'text[]': 'ARRAY[s]',
  tsvector: 'array_to_tsvector(ARRAY[left(s, 2000), left(s, 1900), left(s, 1800)])',
};

describe('a long scan that fetches large values late', () => {
  let setting: Setting;
  let client: Client;
  const answer = async (text: string): Promise<string> =>
    must((await setting.all(client, [text]))[0]);
  const valuesRead = (): number =>
    must(setting.cluster.at(setting.leader).node?.status().counters['largeValuesRead']);

  beforeAll(async () => {
    setting = await Setting.start(1);
    client = await setting.world.settle(setting.connect(setting.leader));
    await answer('CREATE EXTENSION citext; CREATE EXTENSION hstore');
  });

  /** The rows 1200, 1201 and 2000 have large values. 1200 is not `live`, and 2000 has no match. */
  async function load(type: keyof typeof VALUES): Promise<void> {
    const loaded = await answer(`DROP TABLE IF EXISTS item, pick;
      CREATE TABLE item (id int PRIMARY KEY, state text, n int, v ${type});
      INSERT INTO item SELECT i, CASE i % 3 WHEN 0 THEN 'gone' ELSE 'live' END, i, ${VALUES[type]}
        FROM generate_series(1, 2400) i,
          concat(i, repeat('7', CASE WHEN i IN (1200, 1201, 2000) THEN 8000 ELSE 0 END)) s;
      CREATE TABLE pick AS SELECT n, v FROM item WHERE id IN (1, 3, 1200, 1201)`);
    expect([loaded, await answer('ANALYZE item, pick')]).toEqual([
      expect.stringMatching(/SELECT 4$/),
      'ANALYZE',
    ]);
  }

  it.each(Object.keys(VALUES) as (keyof typeof VALUES)[])(
    'compares those of type %s',
    async (type) => {
      await load(type);
      const live = "state = 'live'";
      const matches = 'EXISTS (SELECT FROM pick p WHERE p.v = i.v)';
      const expected = {
        [`SELECT sum(id) FROM item JOIN pick USING (v) WHERE ${live}`]: 'SELECT 1 1202',
        [`SELECT sum(id) FROM item JOIN pick USING (n, v) WHERE ${live}`]: 'SELECT 1 1202',
        [`SELECT sum(id) FROM item i WHERE ${live} AND ${matches}`]: 'SELECT 1 1202',
        [`SELECT sum(id) FROM item WHERE ${live} AND v IN (SELECT v FROM pick)`]: 'SELECT 1 1202',
        [`SELECT count(*) FROM item i WHERE ${live} AND NOT ${matches}`]: 'SELECT 1 1598',
        [`SELECT count(*) FROM item WHERE ${live} AND v NOT IN (SELECT v FROM pick)`]:
          'SELECT 1 1598',
        [`SELECT sum(id) FROM pick p LEFT JOIN item i ON p.v = i.v AND ${live}`]: 'SELECT 1 1202',
        [`SELECT count(p.n) FROM item i LEFT JOIN pick p USING (v) WHERE ${live}`]: 'SELECT 1 2',
        [`SELECT count(*) FROM (SELECT v FROM item WHERE ${live}) i FULL JOIN pick USING (v)`]:
          'SELECT 1 1602',
        [`SELECT sum(m) FROM (SELECT v, n + 1 AS m FROM item WHERE ${live} OFFSET 0) i JOIN pick USING (v)`]:
          'SELECT 1 1204',
        [`SELECT count(*) FROM (SELECT FROM item WHERE ${live} GROUP BY v) s`]: 'SELECT 1 1600',
        [`SELECT count(*) FROM (SELECT v FROM item WHERE ${live} INTERSECT SELECT v FROM pick) s`]:
          'SELECT 1 2',
        [`SELECT id FROM item WHERE ${live} ORDER BY length(v::text) DESC, v DESC LIMIT 1`]:
          'SELECT 1 2000',
        [`SELECT id FROM item WHERE ${live} AND n + 0 IN (1201, 2000) ORDER BY v LIMIT 1`]:
          'SELECT 1 1201',
        [`BEGIN; UPDATE item i SET n = 0 FROM pick p WHERE p.v = i.v AND ${live}; ROLLBACK`]:
          'BEGIN; UPDATE 2; ROLLBACK',
        [`BEGIN; DELETE FROM item i USING pick p WHERE p.v = i.v AND ${live}; ROLLBACK`]:
          'BEGIN; DELETE 2; ROLLBACK',
        [`DELETE FROM pick p WHERE NOT EXISTS (SELECT FROM item i WHERE i.v = p.v AND ${live})`]:
          'DELETE 2',
      };
      const actual: Record<string, string> = {};
      for (const text of Object.keys(expected)) actual[text] = await answer(text);
      expect(actual).toEqual(expected);
    },
  );

  it('applies the runtime filter of a join on another column before it fetches them', async () => {
    await load('text');
    const before = valuesRead();
    const query = "SELECT max(length(i.v)) FROM item i JOIN pick USING (n) WHERE state = 'live'";
    expect([await answer(query), valuesRead() - before]).toEqual(['SELECT 1 8004', 1]);
  });
});
