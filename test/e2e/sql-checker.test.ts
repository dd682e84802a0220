/** Runs the SQL checker against real nodes, with PostgreSQL as the oracle. */
import { describe, expect, it } from 'vitest';
import { whyNoPostgres } from '../../bench/peers/postgres.ts';
import { Coverage } from '../sql-checker/coverage.ts';
import { checkProcesses } from '../sql-checker/processes.ts';
import { wantsProgram } from '../support/real-postgres.ts';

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
    expect(await checkProcesses({ seed: 1, rounds: 80, shrinksMax: 20 }, coverage)).toBeUndefined();
    expect(coverage.missing(USED)).toEqual([]);
  });
});
