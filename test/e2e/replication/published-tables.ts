/**
 * Tests which tables, rows and columns reach a subscriber, also while the schema changes. replication.test.ts runs
 * these tests.
 */
import { expect, it } from 'vitest';
import type { PostgresVersion } from '../../support/real-postgres.ts';
import { Link, sampledDirections } from './link.ts';
import type { Servers } from './servers.ts';

/** One partition is partitioned again, and another has its columns in a different order. */
function partitioned(name: string): string {
  return `CREATE TABLE ${name} (id int PRIMARY KEY, note text) PARTITION BY RANGE (id);
          CREATE TABLE ${name}_low (note text, id int NOT NULL);
          ALTER TABLE ${name} ATTACH PARTITION ${name}_low FOR VALUES FROM (0) TO (100);
          CREATE TABLE ${name}_high PARTITION OF ${name} DEFAULT PARTITION BY RANGE (id);
          CREATE TABLE ${name}_top PARTITION OF ${name}_high DEFAULT;`;
}

export function testPublishedTables(
  shared: () => Servers,
  versions: readonly PostgresVersion[],
): void {
  const directions = sampledDirections(versions, '18');

  it.for(directions)(
    'sends partitions as themselves or as their root from $from to $to',
    async (direction) => {
      const link = await Link.create(shared(), 'partitions', direction, partitioned('leaves'));
      await link.commit(partitioned('root'));
      await link.subscriber.query(
        `CREATE TABLE root (id int PRIMARY KEY, note text) PARTITION BY HASH (id);
         CREATE TABLE root_0 PARTITION OF root FOR VALUES WITH (MODULUS 2, REMAINDER 0);
         CREATE TABLE root_1 PARTITION OF root FOR VALUES WITH (MODULUS 2, REMAINDER 1)`,
      );
      const inBoth = (...transactions: string[]): Promise<void> =>
        link.commit(
          ...transactions.flatMap((sql) => ['leaves', 'root'].map((t) => sql.replaceAll('$t', t))),
        );
      const tables = ['leaves_low', 'leaves_top', 'root'];
      await inBoth("INSERT INTO $t SELECT n, 'copied' FROM generate_series(96, 103) n");
      await link.subscribe({
        publications: [
          'FOR TABLE marks, leaves',
          'FOR TABLE root WITH (publish_via_partition_root = true)',
        ],
      });
      await link.compare(tables);

      await inBoth(
        "INSERT INTO $t VALUES (1, 'routed'), (200, 'routed')",
        "INSERT INTO $t_low VALUES ('direct', 2)",
        "UPDATE $t SET note = 'updated' WHERE id IN (96, 100)",
        'UPDATE $t SET id = id + 1000 WHERE id IN (97, 101)',
        'DELETE FROM $t WHERE id IN (98, 102)',
      );
      await link.expectEqual(...tables);

      await link.commit(
        'CREATE TABLE root_new PARTITION OF root_high FOR VALUES FROM (500) TO (600)',
        "INSERT INTO root VALUES (500, 'in a new partition')",
        'TRUNCATE leaves_low',
      );
      await link.expectEqual(...tables);
      await inBoth("TRUNCATE $t; INSERT INTO $t VALUES (5, 'last')");
      await link.expectEqual(...tables);
      await link.drop();
    },
  );

  it.for(directions)(
    'sends only the published rows, columns and operations from $from to $to',
    async (direction) => {
      const link = await Link.create(
        shared(),
        'filters',
        direction,
        `CREATE TABLE visits (id int, region text, n int, PRIMARY KEY (id, region));
         CREATE SCHEMA "Audit Log"; CREATE TABLE "Audit Log"."it's" ("the ""id""" int PRIMARY KEY)`,
      );
      const log = `"Audit Log"."it's"`;
      await link.commit('CREATE TABLE users (id int PRIMARY KEY, secret text, age int, name text)');
      await link.subscriber.query(
        "CREATE TABLE users (name text, secret text DEFAULT 'local', id int PRIMARY KEY, age int)",
      );
      const fill = (from: number): string =>
        `INSERT INTO visits SELECT n, region, 0
         FROM generate_series(${from}, ${from + 3}) n, unnest('{eu,us,asia}'::text[]) region;
         INSERT INTO users VALUES (${from}, 'hidden', 30, 'user ${from}');
         INSERT INTO ${log} VALUES (${from})`;
      await link.commit(fill(0));
      await link.subscribe({
        publications: [
          "FOR TABLE marks, visits WHERE (region = 'eu'), users (id, age, name)",
          "FOR TABLE visits WHERE (region LIKE 'u%' AND id % 2 = 0)",
          `FOR TABLES IN SCHEMA "Audit Log" WITH (publish = 'insert')`,
        ],
      });

      await link.commit(
        fill(10),
        'UPDATE visits SET n = n + 1',
        // These rows leave the filters, enter them, and move from one to the other.
        "UPDATE visits SET region = 'mars' WHERE id = 0 AND region = 'eu'",
        "UPDATE visits SET id = 20 WHERE id = 1 AND region = 'us'",
        "UPDATE visits SET region = 'uk' WHERE id = 2 AND region = 'eu'",
        'DELETE FROM visits WHERE id IN (3, 10)',
        "UPDATE users SET secret = 'changed', age = 31",
        `DELETE FROM ${log}`,
        `TRUNCATE ${log}`,
      );
      await link.catchUp();
      await link.compare(
        ['visits', 'users', log],
        [
          "visits WHERE region = 'eu' OR (region LIKE 'u%' AND id % 2 = 0)",
          "(SELECT name, 'local' AS secret, id, age FROM users) users",
          `(VALUES (0), (10)) log ("the ""id""")`,
        ],
      );
      await link.drop();
    },
  );

  it.for(directions)(
    'follows schema changes and new tables from $from to $to',
    async (direction) => {
      const schema = `CREATE TYPE size AS ENUM ('small');
                      CREATE TABLE items (id int PRIMARY KEY, old text, size size, n int)`;
      const link = await Link.create(shared(), 'schema', direction, schema);
      const { subscriber, name } = link;
      await link.commit("INSERT INTO items VALUES (1, 'a', 'small', 1)");
      await link.subscribe({ publications: ['FOR TABLE marks, items'] });

      // The publisher decodes these transactions later, each with the schema of its own time.
      await subscriber.query(`ALTER SUBSCRIPTION ${name} DISABLE`);
      await subscriber.query('ALTER TABLE items ADD added int DEFAULT 7');
      await link.onBoth("ALTER TYPE size ADD VALUE 'large'");
      await link.commit(
        "INSERT INTO items VALUES (2, 'b', 'large', 2)",
        `INSERT INTO items VALUES (3, 'c', 'small', 3); ALTER TABLE items ADD added int DEFAULT 7;
         INSERT INTO items VALUES (4, 'd', 'small', 4, 8)`,
        'UPDATE items SET n = 10 WHERE id = 1',
        'CREATE INDEX ON items (n)',
        'ALTER TABLE items DROP old',
        "INSERT INTO items VALUES (5, 'large', 5, 9)",
      );
      await subscriber.query(`ALTER SUBSCRIPTION ${name} ENABLE`);
      await link.expectEqual('(SELECT id, size, n, added FROM items) items');
      expect(await subscriber.value("SELECT string_agg(old, '' ORDER BY id) FROM items")).toBe(
        'abcd',
      );

      await subscriber.query('ALTER TABLE items DROP old');
      await link.onBoth('ALTER TABLE items RENAME n TO amount; ALTER TABLE items RENAME TO goods');
      await link.commit('UPDATE goods SET amount = amount + 1');
      await link.expectEqual('goods');
      await link.onBoth('ALTER TABLE goods ALTER amount TYPE bigint');
      await link.commit('UPDATE goods SET amount = 1e15 WHERE id = 2');
      await link.expectEqual('goods');

      await link.onBoth('CREATE TABLE later (id int PRIMARY KEY)');
      await link.commit(
        'INSERT INTO later VALUES (1)',
        'ALTER PUBLICATION p0 ADD TABLE later',
        'INSERT INTO later VALUES (2)',
      );
      await link.catchUp();
      expect(await subscriber.value('SELECT count(*) FROM later')).toBe('0');
      await subscriber.query(`ALTER SUBSCRIPTION ${name} REFRESH PUBLICATION`);
      await link.commit('INSERT INTO later VALUES (3)', 'UPDATE goods SET amount = 0');
      await link.whenCopied();
      await link.commit('ALTER PUBLICATION p0 DROP TABLE goods', 'DELETE FROM goods');
      await link.commit('DELETE FROM later WHERE id = 1');
      await link.expectEqual('later');
      expect(await subscriber.value('SELECT count(*) FROM goods WHERE amount = 0')).toBe('5');
      await link.drop();
    },
  );
}
