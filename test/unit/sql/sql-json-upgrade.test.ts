/** Checks that no definition stores SQL/JSON while a node of the previous release may have to parse it. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { SINCE } from '../../../base/version.ts';
import { LocalKv } from '../../support/local-kv.ts';
import { VirtualTime, linesOf, sessionWith, virtualEnv } from '../../support/sql-harness.ts';

it('refuses SQL/JSON in definitions, but not in queries, during an upgrade', async () => {
  const spy = vi.spyOn(LocalKv.prototype, 'clusterVersion').mockReturnValue(SINCE.newerSql - 1);
  onTestFinished(() => spy.mockRestore());
  const session = await sessionWith(virtualEnv(new VirtualTime()), {});
  for (const sql of [
    `CREATE TABLE t (a text CHECK (a IS JSON))`,
    `CREATE VIEW v AS SELECT json_object('a': 1)`,
    `CREATE VIEW v AS SELECT json_array(1)`,
  ])
    await expect(linesOf(session, sql)).rejects.toThrow('older release');
  const allowed = `CREATE FUNCTION json_array(int) RETURNS int RETURN 7;
    CREATE VIEW v AS SELECT json_array(1), json('2'); SELECT *, '1' IS JSON FROM v`;
  expect(await linesOf(session, allowed)).toEqual(['7|2|t']);
});
