/** Checks that PostgreSQL runs every example of unsupported SQL, so that the list has no invalid statement. */
import { expect, it } from 'vitest';
import { findInstallation } from '../../bench/peers/postgres.ts';
import { RealPostgres, wantsProgram } from '../support/real-postgres.ts';
import { ENTRIES, failuresOf, withClient } from './unsupported-sql.ts';

for (const version of ['15', '18'] as const) {
  const name = `PostgreSQL ${version} runs the SQL that Quorate refuses`;
  const found = findInstallation(version);

  it.runIf(wantsProgram(name, typeof found === 'string' ? found : undefined))(name, async () => {
    const postgres = await RealPostgres.start(version, 'host all all 127.0.0.1/32 trust');
    try {
      await withClient(postgres.port, 'postgres', (client) =>
        client.query('ALTER SYSTEM SET max_prepared_transactions = 1'),
      );
      await postgres.kill();
      await postgres.restart();
      const failures = await failuresOf(
        postgres.port,
        ENTRIES.filter((entry) => entry.version === version),
      );
      expect(
        [...failures].map(([{ feature }, { error }]) => `${feature}: ${error.message}`),
      ).toEqual([]);
    } finally {
      await postgres.stop();
    }
  });
}
