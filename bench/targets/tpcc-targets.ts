/**
 * Runs TPC-C with Quorate's load driver, on Quorate and on PostgreSQL with two standbys at READ COMMITTED. The
 * transactions stay consistent at that level, because they lock every row from which they compute a write: Delivery
 * with `FOR UPDATE`, and the others with `UPDATE ... RETURNING`. Each side is loaded once, and checked at the end.
 */
import { measure, withSession } from '../driver/measure.ts';
import type { Workload } from '../workload.ts';
import { tpcc } from '../workloads/tpcc/definition.ts';
import type { Cell, Group } from './benchmark-target.ts';
import { sampleOf } from './driver-targets.ts';
import type { Side } from './postgres-comparison.ts';
import { SIDES, cellName, targetOf, throughputTargetOf } from './postgres-comparison.ts';

const NAME = 'tpcc';
const WAREHOUSES = 4;
const CLIENTS = 15;

/** Returns a new workload. Each one loads the same rows. */
function workload(): Workload {
  return tpcc.make({ warehouses: WAREHOUSES, size: 'full', pipeline: 'on', split: 'off' });
}

function loadStep(side: Side): string {
  return `${NAME} on ${side}`;
}

function cellOf(side: Side): Cell {
  return {
    name: cellName(NAME, side),
    measure: async (resources, run) => {
      const target = await targetOf(resources, side);
      await resources.once(loadStep(side), () =>
        withSession(target, async (session) => {
          await workload().load(session);
          // Autovacuum would otherwise process the new rows during a measurement.
          if (side === 'postgres') await session.query('vacuum');
        }),
      );
      const options = { ...run, clients: CLIENTS, isLoading: false, isChecking: false };
      return sampleOf(await measure(target, workload(), options));
    },
  };
}

export const TPCC_GROUP: Group = {
  cells: SIDES.map(cellOf),
  targets: [
    throughputTargetOf({
      name: NAME,
      title: `TPC-C, ${WAREHOUSES} warehouses, c${CLIENTS}`,
      limits: { bar: 0.8, aim: 1.5 },
    }),
  ],
  check: async (resources) => {
    const violations: string[] = [];
    for (const side of SIDES) {
      if (!resources.isDone(loadStep(side))) continue;
      const target = await targetOf(resources, side);
      const found = await withSession(target, (session) => workload().check(session));
      violations.push(...found.map((violation) => `${loadStep(side)}: ${violation}`));
    }
    return violations;
  },
};
