/** Checks that a locale whose formats Quorate lacks is refused, wherever it is set. */
import { expect, it } from 'vitest';
import { VirtualTime, linesOf, sessionWith, virtualEnv } from '../../support/sql-harness.ts';

it.each([
  "SET lc_monetary = 'de_DE.UTF-8'",
  "SET lc_monetary = 'en_GB'",
  "SET lc_numeric = 'en_DK.UTF-8'",
  "SELECT set_config('lc_time', 'fr_FR', false)",
  "ALTER DATABASE postgres SET lc_monetary = 'ja_JP.UTF-8'",
  "CREATE FUNCTION f() RETURNS int SET lc_time = 'de_DE' RETURN 1",
])('refuses %s', async (statement) => {
  const session = await sessionWith(virtualEnv(new VirtualTime()), {});
  await expect(linesOf(session, statement)).rejects.toThrow(/lc_\w+ = .+ is not supported/);
});

it.each([
  ['lc_monetary', 'C'],
  ['lc_monetary', 'en_US.UTF-8'],
  ['lc_numeric', 'C.utf8'],
  ['lc_numeric', 'en_GB.UTF-8'],
  ['lc_time', 'POSIX'],
  ['lc_time', 'en_DK'],
])('accepts %s = %s', async (name, value) => {
  const session = await sessionWith(virtualEnv(new VirtualTime()), {});
  expect(await linesOf(session, `SELECT set_config('${name}', '${value}', false)`)).toEqual([
    value,
  ]);
});

it.each([
  ['C', ' '],
  ['en_US.UTF-8', '$'],
])('prints the currency symbol of %s for the pattern L', async (locale, symbol) => {
  const session = await sessionWith(virtualEnv(new VirtualTime()), {});
  await linesOf(session, `SET lc_monetary = '${locale}'`);
  for (const type of ['int4', 'int8', 'numeric', 'float4', 'float8']) {
    const query = `SELECT to_char(12::${type}, '"L"FML99l')`;
    expect(await linesOf(session, query)).toEqual([`L${symbol}12${symbol}`]);
  }
});
