/** Tests how updates, deletes and truncations find and change rows on a subscriber. replication.test.ts runs them. */
import { createHash } from 'node:crypto';
import { expect, it } from 'vitest';
import { must } from '../../../base/assert.ts';
import type { PostgresVersion } from '../../support/real-postgres.ts';
import { Link, sampledDirections } from './link.ts';
import type { Servers } from './servers.ts';

/** A literal of 16 kB that does not compress, so PostgreSQL stores it out of line. */
const LARGE = `'${createHash('shake256', { outputLength: 12_000 }).digest('base64')}'`;

export function testRowChanges(shared: () => Servers, versions: readonly PostgresVersion[]): void {
  it.for(sampledDirections(versions, '15'))(
    'follows every replica identity and keeps TOAST values from $from to $to as $format',
    async (direction) => {
      const link = await Link.create(
        shared(),
        'identity',
        direction,
        `CREATE TABLE by_key (b text, n int, a int, large text, PRIMARY KEY (a, b));
         CREATE TABLE by_index (code text NOT NULL UNIQUE, n int, large text);
         ALTER TABLE by_index REPLICA IDENTITY USING INDEX by_index_code_key;
         CREATE TABLE by_row (n int, f float8, large text);
         ALTER TABLE by_row REPLICA IDENTITY FULL;
         CREATE TABLE by_nothing (n int);
         ALTER TABLE by_nothing REPLICA IDENTITY NOTHING`,
      );
      const fill = (n: number): string =>
        `INSERT INTO by_key VALUES ('x', ${n}, ${n}, ${LARGE}), ('y', ${n}, ${n}, NULL);
         INSERT INTO by_index VALUES ('x${n}', ${n}, ${LARGE}), ('y${n}', ${n}, '');
         INSERT INTO by_row VALUES (${n}, 'NaN', ${LARGE}), (${n}, NULL, NULL), (${n}, NULL, NULL);
         INSERT INTO by_nothing VALUES (${n}), (${n})`;
      const tables = ['by_key', 'by_index', 'by_row', 'by_nothing'];
      await link.commit(fill(1));
      await link.subscribe();

      await link.commit(
        fill(2),
        'UPDATE by_key SET n = n + 10; UPDATE by_index SET n = n + 10; UPDATE by_row SET n = n + 10',
        "UPDATE by_key SET a = a + 10 WHERE b = 'x'; UPDATE by_index SET code = code || '!'",
        // The large value is inserted and then left unchanged, all in one transaction.
        `${fill(3)}; UPDATE by_key SET n = 0 WHERE a = 3; UPDATE by_key SET a = 4 WHERE a = 3`,
      );
      await link.expectEqual(...tables);

      await link.commit(
        "DELETE FROM by_key WHERE a = 11; DELETE FROM by_index WHERE code = 'x1!'",
        'DELETE FROM by_row WHERE n = 11',
        // Only one of two equal rows changes.
        'DELETE FROM by_row WHERE ctid IN (SELECT ctid FROM by_row WHERE n = 3 AND f IS NULL LIMIT 1)',
        "UPDATE by_key SET large = NULL WHERE a = 12; UPDATE by_index SET large = large || '.'",
      );
      await expect(link.commit('DELETE FROM by_nothing')).rejects.toMatchObject({ code: '55000' });
      await link.expectEqual(...tables);
      await link.drop();
    },
  );

  it.for(sampledDirections(versions, '15'))(
    'applies key changes, swaps, cascades and TRUNCATE from $from to $to',
    async (direction) => {
      const link = await Link.create(
        shared(),
        'keys',
        direction,
        `CREATE TABLE seats (id int PRIMARY KEY, place int UNIQUE, guest text);
         CREATE UNIQUE INDEX ON seats (lower(guest));
         CREATE TABLE orders (
           id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
           seat int REFERENCES seats ON UPDATE CASCADE ON DELETE CASCADE,
           price int,
           doubled int GENERATED ALWAYS AS (price * 2) STORED)`,
      );
      const fill = `INSERT INTO seats SELECT n, n, 'guest ' || n FROM generate_series(1, 6) n;
                    INSERT INTO orders (seat, price) SELECT id, id FROM seats`;
      const swap = (column: string, a: string, b: string, spare: string): string =>
        [
          [spare, a],
          [a, b],
          [b, spare],
        ]
          .map(([to, from]) => `UPDATE seats SET ${column} = ${to} WHERE ${column} = ${from}`)
          .join(';');
      await link.commit(fill);
      // An ordinary trigger does not fire for replicated rows.
      await link.subscriber.query(
        `CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'fired'; END $$;
         CREATE TRIGGER refuse BEFORE INSERT OR UPDATE OR DELETE ON seats
           FOR EACH ROW EXECUTE FUNCTION refuse()`,
      );
      await link.subscribe();

      await link.commit(
        swap('place', '1', '2', '0'),
        swap('guest', "'guest 3'", "'guest 4'", "''"),
        swap('id', '5', '6', '0'),
        'UPDATE seats SET id = id + 100 WHERE id < 3',
        // A unique value moves from a deleted row to an updated one, and from there to an inserted one.
        `DELETE FROM seats WHERE id = 3; UPDATE seats SET place = 3 WHERE id = 4;
         INSERT INTO seats VALUES (0, 4, 'new')`,
        "DELETE FROM seats WHERE id = 0; INSERT INTO seats VALUES (0, 9, 'again')",
        "INSERT INTO seats VALUES (7, 7, 'brief'); DELETE FROM seats WHERE id = 7",
        `BEGIN; UPDATE orders SET price = price + 1; SAVEPOINT s; DELETE FROM seats; ROLLBACK TO s; COMMIT`,
        'BEGIN; DELETE FROM seats; ROLLBACK',
      );
      await link.expectEqual('seats', 'orders');

      await link.commit('TRUNCATE orders');
      await link.expectEqual('seats', 'orders');
      const change =
        direction.from === 'quorate'
          ? "UPDATE seats SET guest = 'gone' WHERE id = 4"
          : "INSERT INTO seats VALUES (8, 8, 'gone')";
      await link.commit(`${change}; TRUNCATE seats RESTART IDENTITY CASCADE; ${fill}`);
      await link.expectEqual('seats', 'orders');
      expect(await link.subscriber.value('SELECT sum(doubled) FROM orders')).toBe('42');
      await link.drop();
    },
  );

  it.for(sampledDirections(versions, '15'))(
    'stops at a conflict, and skips its whole transaction, from $from to $to',
    async (direction) => {
      const schema = 'CREATE TABLE items (id int PRIMARY KEY, origin text)';
      const link = await Link.create(shared(), 'conflict', direction, schema);
      const { subscriber, name } = link;
      await link.subscribe({ options: ['disable_on_error = true'] });
      await subscriber.query("INSERT INTO items VALUES (42, 'local')");
      await link.commit(
        "INSERT INTO items VALUES (1, 'before')",
        "INSERT INTO items VALUES (2, 'skipped'), (42, 'skipped'), (43, 'skipped')",
        "INSERT INTO items VALUES (3, 'after')",
      );
      await subscriber.until(
        `SELECT NOT subenabled FROM pg_subscription WHERE subname = '${name}'`,
      );
      const origins = 'SELECT origin FROM items ORDER BY id';
      expect((await subscriber.query(origins)).flat()).toEqual(['before', 'local']);

      await subscriber.query(
        `ALTER SUBSCRIPTION ${name} SKIP (lsn = '${await conflictLsn(link)}')`,
      );
      await subscriber.query(`ALTER SUBSCRIPTION ${name} ENABLE`);
      await link.catchUp({ allowsErrors: true });
      expect((await subscriber.query(origins)).flat()).toEqual(['before', 'after', 'local']);
      await link.drop();
    },
  );
}

/** Finds the LSN to skip where a user would: in Quorate's view, or in PostgreSQL's log. */
async function conflictLsn({ subscriber, name }: Link): Promise<string> {
  if (subscriber.server === 'quorate') {
    const [[error, hint, lsn] = []] = await subscriber.query(
      `SELECT error, error_hint, error_lsn FROM quorate_subscriptions WHERE name = '${name}'`,
    );
    expect(error).toContain('(id)=(42)');
    expect(hint).toContain(`SKIP (lsn = '${lsn}')`);
    return String(lsn);
  }
  const oid = await subscriber.value(`SELECT oid FROM pg_subscription WHERE subname = '${name}'`);
  const { log } = subscriber.servers.postgres(subscriber.server);
  return must(new RegExp(`origin "pg_${oid}" .* finished at (\\w+/\\w+)`).exec(log)?.[1], log);
}
