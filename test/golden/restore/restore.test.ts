/** Runs the golden scripts for RESTORE, which need a store that has backups. */
import { fileURLToPath } from 'node:url';
import { it } from 'vitest';
import { restoringHarness } from '../../support/local-backups.ts';
import { hostOf } from '../../support/script-host.ts';
import { runGolden } from '../../support/sql-golden.ts';

it.each(['tables.txt', 'live-types.txt', 'live-sequences.txt', 'table-parts.txt', 'databases.txt', 'fenced-tables.txt', 'extensions.txt', 'locales.txt', 'newer-tables.txt', 'object-literals.txt'])('%s', async (name) => {
  const file = fileURLToPath(new URL(name, import.meta.url));
  await runGolden(file, hostOf(restoringHarness({}, { isAsync: true })));
});
