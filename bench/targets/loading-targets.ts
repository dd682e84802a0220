/**
 * Measures bulk loading on Quorate and on PostgreSQL with two standbys: COPY of a million rows, CREATE INDEX on them,
 * and `pgbench -i`. Each task runs once per repetition and is undone outside the timed section.
 */
import { withSession } from '../driver/measure.ts';
import { runSql } from '../driver/queries.ts';
import type { Target } from '../driver/target.ts';
import { timeMs } from '../driver/wait.ts';
import { loadPgbench } from '../peers/pgbench.ts';
import type { Session } from '../workload.ts';
import type { BenchmarkTarget, Group, Heading } from './benchmark-target.ts';
import { copyFacts, createFacts } from './facts.ts';
import { againstPostgres, serverOf } from './postgres-comparison.ts';

const JUDGED = { limits: { bar: 2, aim: 1 }, unit: 'microseconds' } as const;
const PGBENCH_SCALE = 10;

const DROP_TABLES = `drop table if exists loaded,
  pgbench_accounts, pgbench_branches, pgbench_tellers, pgbench_history`;

/** Returns the milliseconds of its timed section. */
type Work = (session: Session, target: Target) => Promise<number>;

function task(heading: Omit<Heading, 'unit'>, work: Work): BenchmarkTarget {
  return againstPostgres({ ...heading, ...JUDGED }, async (runner, system) => {
    const target = await serverOf(runner, system);
    const ms = await withSession(target, (session) => work(session, target));
    await runSql(target, DROP_TABLES);
    return { value: ms * 1000 };
  });
}

async function timeCopy(session: Session): Promise<number> {
  await createFacts(session, 'loaded');
  return timeMs(() => copyFacts(session, 'loaded'));
}

export const LOADING_GROUP: Group = [
  task({ name: 'loading-copy', title: 'COPY of 1 M rows' }, timeCopy),
  task({ name: 'loading-index', title: 'CREATE INDEX on 1 M rows' }, async (session) => {
    await timeCopy(session);
    return timeMs(() => session.query('create index on loaded (amount)'));
  }),
  task(
    { name: 'loading-pgbench', title: `pgbench -i -s ${PGBENCH_SCALE}`, needs: ['pgbench'] },
    (_, target) => timeMs(() => loadPgbench(target, PGBENCH_SCALE)),
  ),
];
