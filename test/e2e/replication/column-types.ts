/** Replicates values of every column type between Quorate and PostgreSQL. replication.test.ts runs these tests. */
import { expect, it } from 'vitest';
import type { PostgresVersion } from '../../support/real-postgres.ts';
import { Link, allDirections, mainDirections } from './link.ts';
import type { Servers } from './servers.ts';
import { SECURED } from './servers.ts';
import {
  CREATE_SAMPLES,
  SAMPLED_TYPES,
  SAMPLE_ROWS,
  SYSTEM_TYPES,
  insertSamples,
  rotateSamples,
} from './type-samples.ts';
import { IS_FULL_SIZE } from '../../support/property-runs.ts';

/** Values that are printed with these settings are ambiguous or rounded. A subscriber must override them. */
const UNSAFE_SETTINGS = [
  "datestyle = 'SQL, DMY'",
  'intervalstyle = sql_standard',
  'extra_float_digits = -3',
];

export function testColumnTypes(shared: () => Servers, versions: readonly PostgresVersion[]): void {
  it("every type in Quorate's catalog and extensions has samples", async () => {
    const database = await shared().createDatabase('quorate', 'all_types');
    for (const [name] of await database.query('SELECT name FROM pg_available_extensions'))
      await database.query(`CREATE EXTENSION IF NOT EXISTS "${name}" CASCADE`);
    const types = await database.query(
      `SELECT typname FROM pg_type t
       WHERE typtype IN ('b', 'r', 'm') AND NOT EXISTS (SELECT FROM pg_type WHERE typarray = t.oid)`,
    );
    // `query_int` has no binary format, and the PostgreSQL 15 of these tests lacks pgvector.
    const omitted = ['query_int', 'vector', 'halfvec', 'sparsevec'];
    const known = new Set([...omitted, ...SAMPLED_TYPES, ...SYSTEM_TYPES]);
    expect(types.flat()).toEqual(expect.arrayContaining(['int4', 'hstore']));
    expect(types.flat().filter((name) => !known.has(String(name)))).toEqual([]);
    for (const type of SYSTEM_TYPES) {
      const created = database.query(`CREATE TABLE refused (value ${type})`);
      await expect(created, type).rejects.toThrow(type);
    }
  });

  it.for(IS_FULL_SIZE ? allDirections(versions) : mainDirections(versions))(
    'copies and streams every type from $from to $to as $format, with a password',
    async (direction) => {
      const link = await Link.create(shared(), 'types', direction, CREATE_SAMPLES);
      await link.commit(
        insertSamples(0),
        ...UNSAFE_SETTINGS.map((setting) => `ALTER DATABASE ${link.name} SET ${setting}`),
      );
      await link.subscribe({ conninfo: link.publisher.conninfo(SECURED) });
      await link.compare(['samples']);

      await link.commit(insertSamples(100), rotateSamples(0));
      await link.expectEqual('samples');
      expect(await link.subscriber.value('SELECT count(*) FROM samples')).toBe(
        `${2 * SAMPLE_ROWS}`,
      );
      await link.drop();
    },
  );
}
