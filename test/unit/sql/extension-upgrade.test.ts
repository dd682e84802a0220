/** Checks expressions that were stored before the functions and operators of their extensions became members. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { SINCE } from '../../../base/version.ts';
import { LocalKv } from '../../support/local-kv.ts';
import { VirtualTime, linesOf, sessionWith, virtualEnv } from '../../support/sql-harness.ts';

const COLUMNS = `id int, h hstore, s text, g text GENERATED ALWAYS AS (h -> 'a') STORED,
  CONSTRAINT c CHECK (h ? 'a' AND digest(s, 'md5') <> '')`;
const INDEX = `((h -> 'a'), digest(s, 'md5')) WHERE h ? 'b'`;

it('matches the expressions of an older release with new ones', async () => {
  const spy = vi.spyOn(LocalKv.prototype, 'clusterVersion').mockReturnValue(SINCE.newerSql - 1);
  onTestFinished(() => spy.mockRestore());
  const session = await sessionWith(virtualEnv(new VirtualTime()), {});
  const before = `CREATE EXTENSION hstore; CREATE EXTENSION pgcrypto;
    CREATE TABLE p (${COLUMNS}) PARTITION BY LIST (id); CREATE INDEX ON p ${INDEX};
    CREATE TABLE u (s text); CREATE UNIQUE INDEX ON u (digest(s, 'md5'))`;
  await linesOf(session, before);
  spy.mockRestore();
  const after = `ALTER EXTENSION hstore UPDATE; ALTER EXTENSION pgcrypto UPDATE;
    CREATE INDEX ON u (digest(s, 'sha1'));
    INSERT INTO u VALUES ('a'), ('a') ON CONFLICT (digest(s, 'md5')) DO NOTHING;
    CREATE EXTENSION pg_trgm; CREATE PUBLICATION alike FOR TABLE u WHERE (s <-> 'a' < 1);
    CREATE TABLE p1 (${COLUMNS}); CREATE INDEX i ON p1 ${INDEX};
    ALTER TABLE p ATTACH PARTITION p1 DEFAULT;
    SELECT indexdef FROM pg_indexes WHERE tablename = 'p1'`;
  expect(await linesOf(session, after)).toEqual([
    `CREATE INDEX i ON public.p1 USING btree (((h -> 'a'::text)), digest(s, 'md5'::text)) WHERE (h ? 'b'::text)`,
  ]);
});
