/**
 * Tests logical replication with real PostgreSQL servers and real consumers. The tests are in the modules of
 * `replication/`, and share one cluster and one server of each PostgreSQL version.
 */
import { afterAll, beforeAll, describe } from 'vitest';
import { whyNoPostgres } from '../../bench/peers/postgres.ts';
import type { PostgresVersion } from '../support/real-postgres.ts';
import { wantsProgram } from '../support/real-postgres.ts';
import { testColumnTypes } from './replication/column-types.ts';
import { testConsumers } from './replication/consumers.ts';
import { testCrashes } from './replication/crashes.ts';
import { testMigrationCheck } from './replication/migration-check.ts';
import { testMigrationFailures } from './replication/migration-failures.ts';
import { testMigration } from './replication/migration.ts';
import { testPluginOutput } from './replication/plugin-output.ts';
import { testPublishedTables } from './replication/published-tables.ts';
import { testRowChanges } from './replication/row-changes.ts';
import { Servers } from './replication/servers.ts';
import { testSubscriptionSecrets } from './replication/subscription-secrets.ts';
import { testVersion18 } from './replication/version-18.ts';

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
    testConsumers(shared, versions);
    testPluginOutput(shared);
    testColumnTypes(shared, versions);
    testRowChanges(shared, versions);
    testPublishedTables(shared, versions);
    testSubscriptionSecrets(shared);
  });

  // A migration changes roles in a long transaction, which would hold up the other tests' schema changes.
  describe('alone', () => {
    testMigration(shared, versions);
    describe('quorate migrate --check', () => testMigrationCheck(shared, versions));
    describe('quorate migrate', () => testMigrationFailures(shared));
    describe.runIf(versions.includes('18'))('version 18', () => testVersion18(shared));
  });

  // These tests run one after the other, and restart what they kill.
  describe('with kill -9', () => {
    testCrashes(shared, versions);
  });
});
