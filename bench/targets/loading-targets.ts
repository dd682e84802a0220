/**
 * Measures bulk loading on Quorate and on PostgreSQL with two standbys: COPY of a million rows, CREATE INDEX on them,
 * and `pgbench -i`. Each task runs once per repetition and is undone outside the timed section.
 */
import { must } from '../../base/assert.ts';
import type { Target } from '../driver/target.ts';
import { loadPgbench, whyNoPgbench } from '../peers/pgbench.ts';
import type { Session } from '../workload.ts';
import type { Cell, Group } from './benchmark-target.ts';
import type { ComparedTask, Side } from './postgres-comparison.ts';
import { SIDES, benchmarkTargetOf, cellName, targetOf } from './postgres-comparison.ts';
import { copyFacts, createFacts } from './facts.ts';

const LIMITS = { bar: 2, aim: 1 };
const PGBENCH_SCALE = 10;

interface Work extends ComparedTask {
  readonly prepare: (session: Session) => Promise<void>;
  readonly run: (session: Session, target: Target) => Promise<unknown>;
  readonly undo: string;
}

const WORKS: readonly Work[] = [
  {
    name: 'loading-copy',
    title: 'COPY of 1 M rows',
    limits: LIMITS,
    prepare: (session) => createFacts(session, 'loaded'),
    run: (session) => copyFacts(session, 'loaded'),
    undo: 'drop table loaded',
  },
  {
    name: 'loading-index',
    title: 'CREATE INDEX on 1 M rows',
    limits: LIMITS,
    prepare: async (session) => {
      await createFacts(session, 'loaded');
      await copyFacts(session, 'loaded');
    },
    run: (session) => session.query('create index on loaded (amount)'),
    undo: 'drop table loaded',
  },
  {
    name: 'loading-pgbench',
    title: `pgbench -i -s ${PGBENCH_SCALE}`,
    limits: LIMITS,
    missing: whyNoPgbench,
    prepare: () => Promise.resolve(),
    run: (_, { endpoints }) => loadPgbench(must(endpoints[0]), PGBENCH_SCALE),
    undo: 'drop table pgbench_accounts, pgbench_branches, pgbench_tellers, pgbench_history',
  },
];

function cellOf({ name, prepare, run, undo }: Work, side: Side): Cell {
  return {
    name: cellName(name, side),
    measure: async (resources) => {
      const target = await targetOf(resources, side);
      const session = await target.connect(0, 1);
      try {
        await prepare(session);
        const start = performance.now();
        await run(session, target);
        const value = (performance.now() - start) * 1000;
        await session.query(undo);
        return { value, failed: 0, violations: [] };
      } finally {
        session.close();
      }
    },
  };
}

export const LOADING_GROUP: Group = {
  cells: WORKS.flatMap((work) => SIDES.map((side) => cellOf(work, side))),
  targets: WORKS.map(benchmarkTargetOf),
  check: () => Promise.resolve([]),
};
