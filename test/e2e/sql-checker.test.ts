/** Runs the SQL checker against real nodes, with PostgreSQL as the oracle. */
import { describe, expect, it } from 'vitest';
import { whyNoPostgres } from '../../bench/peers/postgres.ts';
import { ANOMALIES, levelsThatPermit } from '../sql-checker/anomalies.ts';
import { Coverage } from '../sql-checker/coverage.ts';
import { checkProcesses, endpointOf } from '../sql-checker/processes.ts';
import {
  type PostgresVersion,
  RealPostgres,
  SUPERUSER,
  wantsProgram,
} from '../support/real-postgres.ts';
import { Connection } from '../sql-checker/connection.ts';
import { PATTERNS } from '../sql-checker/patterns/patterns.ts';
import { type Server, playSchedule } from '../sql-checker/patterns/schedule.ts';
import { PROPERTY_SEED, scaledRuns, scaledSeeds } from '../support/property-runs.ts';

/** These do not depend on timing, or occur many times in such a run. */
const USED = [
  'routeLatestRow',
  'routeRowAtLeader',
  'routeRowInBlock',
  'routeBlock',
  'txnsTwoPhase',
  'txnRetries',
  'txnsReplayed',
  'lockWaits',
  'reservationWaits',
];

describe.runIf(wantsProgram('the SQL checker', whyNoPostgres('15')))('the SQL checker', () => {
  it('finds a serial order of every round in PostgreSQL', { timeout: 600_000 }, async () => {
    const coverage = new Coverage();
    const options = {
      seed: PROPERTY_SEED,
      rounds: scaledRuns(80),
      shrinksMax: 20,
      untilUsed: USED,
    };
    expect(await checkProcesses(options, coverage)).toBeUndefined();
    expect(coverage.missing(USED)).toEqual([]);
  });

  it('has only patterns whose invariants PostgreSQL keeps', () =>
    withPostgres('15', async (server) => {
      for (const pattern of PATTERNS) {
        for (const seed of scaledSeeds(8))
          expect((await playSchedule(server, pattern, seed)).failure).toBeUndefined();
      }
    }));
});

// PostgreSQL 15 permits write skew with a concurrent refresh even at SERIALIZABLE.
describe.runIf(wantsProgram('the anomalies', whyNoPostgres('18')))('PostgreSQL 18', () => {
  it('permits the anomaly of each exception at the stated isolation levels', () =>
    withPostgres('18', async (server) => {
      for (const anomaly of ANOMALIES) {
        const { levels, log } = await levelsThatPermit(server, anomaly);
        expect.soft(levels, `${anomaly.name}\n${log}`).toEqual(anomaly.inPostgres);
      }
    }));
});

async function withPostgres(
  version: PostgresVersion,
  use: (server: Server) => Promise<void>,
): Promise<void> {
  const postgres = await RealPostgres.start(version, 'host all all 127.0.0.1/32 trust\n');
  const endpoint = () => endpointOf(postgres.port, SUPERUSER, 'postgres');
  const observer = await Connection.open(endpoint(), 'public');
  const blocked = `SELECT FROM pg_stat_activity WHERE pg_blocking_pids(pid) <> '{}'`;
  try {
    await use({
      endpoint,
      async untilBlocked(unanswered) {
        while (unanswered() !== (await observer.query(blocked)).responses[0]?.rows.length);
      },
      sessionTuning: [],
      tableTuning: () => [],
    });
  } finally {
    observer.close();
    await postgres.stop();
  }
}
