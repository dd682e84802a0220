/** The parts of the `coord` extension that a node keeps for each database. `CoordService` implements them. */
import type { CoordDatabase } from './coord-tables.ts';
import type { DatabaseLeases } from './leases/database-leases.ts';
import type { DatabaseLocks } from './locks/database-locks.ts';

export interface CoordServices {
  database(databaseOid: number): CoordDatabase;
  leasesOf(databaseOid: number): DatabaseLeases;
  locksOf(databaseOid: number): DatabaseLocks;
  /** Schedules a sweep of `coord.outcomes`. */
  noteOutcomeWrite(databaseOid: number): void;
}
