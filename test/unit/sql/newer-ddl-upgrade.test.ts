/** Checks that no definition which the previous release would misread is stored during an upgrade. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { SINCE } from '../../../base/version.ts';
import { LocalKv } from '../../support/local-kv.ts';
import { VirtualTime, linesOf, sessionWith, virtualEnv } from '../../support/sql-harness.ts';

it('refuses the DDL of PostgreSQL 16 to 18 during an upgrade', async () => {
  const spy = vi.spyOn(LocalKv.prototype, 'clusterVersion').mockReturnValue(SINCE.newerSql - 1);
  onTestFinished(() => spy.mockRestore());
  const session = await sessionWith(virtualEnv(new VirtualTime()), {});
  await linesOf(
    session,
    `CREATE ROLE ann; CREATE TABLE t (a int CONSTRAINT has_a NOT NULL UNIQUE, b int REFERENCES t (a),
       k int4range, r int4range, g int GENERATED ALWAYS AS (a) STORED)`,
  );
  for (const sql of [
    'ALTER TABLE t ADD v int GENERATED ALWAYS AS (a)',
    'ALTER TABLE t ADD UNIQUE (k, r WITHOUT OVERLAPS)',
    'ALTER TABLE t ADD NOT NULL b NOT VALID',
    'ALTER TABLE t ADD CHECK (a > 0) NOT ENFORCED',
    'ALTER TABLE t ALTER CONSTRAINT t_b_fkey NOT ENFORCED',
    'CREATE TABLE p (a int, EXCLUDE (a WITH =)) PARTITION BY LIST (a)',
    'CREATE PUBLICATION p FOR TABLE t (a, g)',
    'CREATE PUBLICATION p WITH (publish_generated_columns = stored)',
    'GRANT pg_monitor TO ann WITH SET FALSE',
  ])
    await expect(linesOf(session, sql), sql).rejects.toThrow('older release');
});
