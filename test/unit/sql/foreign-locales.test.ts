/** Checks that CREATE DATABASE either applies a locale or refuses it. */
import { expect, it } from 'vitest';
import { VirtualTime, linesOf, sessionWith, virtualEnv } from '../../support/sql-harness.ts';

it.each([
  ['English_United States.1252', 'en_US.UTF-8'],
  ['German_Switzerland.1252', 'de_CH.UTF-8'],
  ['Chinese (Traditional)_Taiwan.950', 'zh_TW.UTF-8'],
  ['Norwegian Bokmål_Norway.1252', 'nb_NO.UTF-8'],
  ['Swedish', 'sv_SE.UTF-8'],
  ['UTF-8', 'C.UTF-8'],
  ['en', 'en_US.UTF-8'],
  ['en_gb.utf8', 'en_GB.UTF-8'],
  ['en-US-x-icu', 'en_US.UTF-8'],
  ['tl_PH', 'fil_PH.UTF-8'],
  ['de_DE@euro', 'de_DE@euro'],
])('translates the locale name %s', async (name, expected) => {
  const session = await sessionWith(virtualEnv(new VirtualTime()), {});
  await linesOf(session, `CREATE DATABASE d LOCALE '${name}'`);
  const query = "SELECT datcollate FROM pg_database WHERE datname = 'd'";
  expect(await linesOf(session, query)).toEqual([expected]);
});

it.each(['xx_XX', 'Klingon_Kronos.1252', 'not a locale'])('refuses the name %s', async (name) => {
  const session = await sessionWith(virtualEnv(new VirtualTime()), {});
  await expect(linesOf(session, `CREATE DATABASE d LOCALE '${name}'`)).rejects.toThrow(
    'invalid locale',
  );
});

it('accepts a libc name for the provider icu', async () => {
  const session = await sessionWith(virtualEnv(new VirtualTime()), {});
  await linesOf(session, `CREATE DATABASE d LOCALE_PROVIDER icu LOCALE 'C.UTF-8'`);
  const query = "SELECT datlocprovider FROM pg_database WHERE datname = 'd'";
  expect(await linesOf(session, query)).toEqual(['i']);
});

it("refuses another locale than that of a template's tables", async () => {
  const session = await sessionWith(virtualEnv(new VirtualTime()), {});
  await linesOf(session, 'CREATE TABLE t (name text)');
  await expect(
    linesOf(session, "CREATE DATABASE d TEMPLATE postgres LOCALE 'en_US.UTF-8'"),
  ).rejects.toThrow('is incompatible with the collation of the template');
});
