/** Compares Quorate's exceptions to its guarantee with PostgreSQL's. `e2e/sql-checker.test.ts` confirms the latter. */
import { beforeAll, expect, it } from 'vitest';
import { SimWorld } from '../../src/app/sim/world.ts';
import { ANOMALIES, levelsThatPermit } from '../sql-checker/anomalies.ts';
import type { Server } from '../sql-checker/patterns/schedule.ts';
import { startServer } from '../sql-checker/patterns/simulated.ts';

const SCRIPT_MAX_MS = 600_000;
const world = new SimWorld(1);
let server: Server;

beforeAll(async () => {
  // The reservations of new statements would hide some anomalies.
  server = await startServer(world, 3, ['new']);
});

it.each(ANOMALIES)('is no weaker than PostgreSQL, unless it says why: $name', async (anomaly) => {
  const { levels, log } = await world.settle(levelsThatPermit(server, anomaly), SCRIPT_MAX_MS);
  const isWeaker = levels.some((level) => !anomaly.inPostgres.includes(level));
  expect(isWeaker, log).toBe(anomaly.beyondPostgres !== undefined);
  // An anomaly that never occurs would show nothing about its exception.
  expect(levels.length === 0, log).toBe(anomaly.isOutside === true);
});
