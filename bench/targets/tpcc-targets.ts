/**
 * Runs TPC-C with Quorate's load driver, on Quorate and on PostgreSQL with two standbys at READ COMMITTED. The
 * transactions stay consistent at that level, because they lock every row from which they compute a write: Delivery
 * with `FOR UPDATE`, and the others with `UPDATE ... RETURNING`. Each side is loaded once, and checked at the end.
 */
import { runSql } from '../driver/queries.ts';
import { tpcc } from '../workloads/tpcc/tpcc.ts';
import { driverSample } from './benchmark-target.ts';
import { againstPostgres, serverOf } from './postgres-comparison.ts';

const PARAMETERS = { warehouses: 4, size: 'full', pipeline: 'on', split: 'off' };
const CLIENTS = 15;
const TITLE = `TPC-C, ${PARAMETERS.warehouses} warehouses, c${CLIENTS}`;

export const TPCC_TARGET = againstPostgres(
  { name: 'tpcc', title: TITLE, limits: { bar: 0.8, aim: 1.5 }, unit: 'per second' },
  async (runner, system, run) => {
    const workload = tpcc.make(PARAMETERS);
    const target = await runner.load(await serverOf(runner, system), workload);
    // Autovacuum would otherwise process the new rows during a measurement.
    if (system === 'postgres') await runner.once('vacuum', () => runSql(target, 'vacuum'));
    return driverSample(await runner.measure(target, workload, { ...run, clients: CLIENTS }));
  },
);
