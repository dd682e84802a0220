/**
 * Tests logical replication with real PostgreSQL servers and real consumers. The tests are in the modules of
 * `replication/`, and share one cluster and one server of each PostgreSQL version.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { whyNoPostgres } from '../../bench/peers/postgres.ts';
import type { PostgresVersion } from '../support/real-postgres.ts';
import { wantsProgram } from '../support/real-postgres.ts';
import { SECURED, Servers } from './replication/servers.ts';
import { testSubscriptionSecrets } from './replication/subscription-secrets.ts';

const versions = (['15', '18'] satisfies PostgresVersion[]).filter((version) =>
  wantsProgram(`replication with PostgreSQL ${version}`, whyNoPostgres(version)),
);

describe.runIf(versions.includes('15'))('logical replication', () => {
  let servers: Servers;
  const shared = (): Servers => servers;

  beforeAll(async () => {
    servers = await Servers.start(versions);
  });
  afterAll(() => servers.stop());

  // These tests run at the same time. They must take `onTestFinished` from their context.
  describe.concurrent('while all servers run', () => {
    testSubscriptionSecrets(shared);
    it('every server has the role that needs a password', async () => {
      for (const server of ['quorate', ...versions] as const) {
        const database = await shared().createDatabase(server, 'first');
        const secured = `SELECT rolsuper FROM pg_roles WHERE rolname = '${SECURED.user}'`;
        expect(await database.value(secured)).toBe('t');
      }
    });
  });

  // These tests run one after the other, and restart what they kill.
  describe('with kill -9', () => {
    it('PostgreSQL recovers', async () => {
      for (const version of versions) {
        await shared().postgres(version).kill();
        await shared().postgres(version).restart();
        expect(await shared().database(version, 'first').value('SHOW wal_level')).toBe('logical');
      }
    });
  });
});
