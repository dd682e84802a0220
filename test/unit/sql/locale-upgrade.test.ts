/** Checks that the statements of version 4, which had no locales, keep working. */
import { expect, it } from 'vitest';
import { VirtualTime, linesOf, sessionWith, virtualEnv } from '../../support/sql-harness.ts';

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
