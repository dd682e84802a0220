/** Checks that the statements and indexes of the previous release, which has no locales, keep working. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { SINCE } from '../../../base/version.ts';
import { LocalKv } from '../../support/local-kv.ts';
import { VirtualTime, linesOf, sessionWith, virtualEnv } from '../../support/sql-harness.ts';

it('stores no locale and no sort key until an upgrade has finished', async () => {
  const spy = vi.spyOn(LocalKv.prototype, 'clusterVersion').mockReturnValue(SINCE.newerSql - 1);
  onTestFinished(() => spy.mockRestore());
  const session = await sessionWith(virtualEnv(new VirtualTime()), {});
  for (const sql of [
    `ALTER DATABASE postgres LOCALE 'en_US'`,
    `CREATE COLLATION c (provider = icu, locale = 'en', deterministic = false)`,
    `CREATE TABLE t (k text COLLATE "en_US")`,
    `CREATE TABLE t (k text COLLATE "en-x-icu") PARTITION BY RANGE (k)`,
  ])
    await expect(linesOf(session, sql)).rejects.toThrow('older release');
  await linesOf(session, `CREATE DATABASE d LOCALE 'en_US'`);
  expect(await linesOf(session, 'SELECT DISTINCT datcollate FROM pg_database')).toEqual([
    'C.UTF-8',
  ]);
  await linesOf(session, `CREATE TABLE t (k text COLLATE "en-x-icu" PRIMARY KEY)`);
  await linesOf(session, `INSERT INTO t VALUES ('a'), ('B'), ('c')`);

  spy.mockRestore();
  const query = `SELECT k FROM t WHERE k < 'C' ORDER BY k`;
  expect(await linesOf(session, query)).toEqual(['a', 'B', 'c']);
  expect((await linesOf(session, `EXPLAIN ${query}`)).join()).toContain('Sort');
});

it('accepts the locale names of other systems', async () => {
  const session = await sessionWith(virtualEnv(new VirtualTime()), {});
  const names =
    'English_United States.1252,English,UTF-8,en,en_us.utf8,en-US-x-icu,tl_PH,de_DE@euro,';
  for (const [i, name] of names.split(',').entries())
    await linesOf(session, `CREATE DATABASE d${i} LOCALE '${name}'`);
  await linesOf(session, `CREATE DATABASE c LOCALE_PROVIDER icu LOCALE 'C.UTF-8'`);
  await expect(linesOf(session, `CREATE DATABASE x LOCALE 'xx_XX'`)).rejects.toThrow(
    'invalid locale',
  );
});
