/**
 * Measures bulk loading on Quorate and on PostgreSQL with two standbys: COPY of a million rows, CREATE INDEX on them,
 * the import of a CSV file, and `pgbench -i`. Each task runs once per repetition and is undone outside the timed section.
 */
import fs from 'node:fs';
import path from 'node:path';
import { must } from '../../base/assert.ts';
import { programPath } from '../../src/app/host/package.ts';
import { urlOf } from '../libraries/library.ts';
import { runClient } from '../peers/client-programs.ts';
import { runProgram, temporaryDirectory } from '../peers/programs.ts';
import { withSession } from '../driver/measure.ts';
import { runSql } from '../driver/queries.ts';
import type { Target } from '../driver/target.ts';
import { timeMs } from '../driver/wait.ts';
import { loadPgbench } from '../peers/pgbench.ts';
import type { Session } from '../workload.ts';
import type { BenchmarkTarget, Group, Heading } from './benchmark-target.ts';
import { copyFacts, createFacts, factsAsCsv } from './facts.ts';
import { type SqlSystem, againstPostgres, serverOf } from './postgres-comparison.ts';

const JUDGED = { limits: { bar: 2, aim: 1 }, unit: 'microseconds' } as const;
const PGBENCH_SCALE = 10;
const IMPORTED_ROWS = 200_000;

const DROP_TABLES = `drop table if exists loaded,
  pgbench_accounts, pgbench_branches, pgbench_tellers, pgbench_history`;

/** Returns the milliseconds of its timed section. */
type Work = (session: Session, target: Target, system: SqlSystem) => Promise<number>;

function task(heading: Omit<Heading, 'unit'>, work: Work): BenchmarkTarget {
  return againstPostgres({ ...heading, ...JUDGED }, async (runner, system) => {
    const target = await serverOf(runner, system);
    const ms = await withSession(target, (session) => work(session, target, system));
    await runSql(target, DROP_TABLES);
    return { value: ms * 1000 };
  });
}

async function timeCopy(session: Session): Promise<number> {
  await createFacts(session, 'loaded');
  return timeMs(() => copyFacts(session, 'loaded'));
}

/** `quorate import` also infers the table, which psql needs to be given. */
async function timeImport(session: Session, target: Target, system: SqlSystem): Promise<number> {
  const { dir, remove } = temporaryDirectory('quorate-bench-import-');
  const [file, endpoint] = [path.join(dir, 'loaded.csv'), must(target.endpoints[0])];
  fs.writeFileSync(file, factsAsCsv(IMPORTED_ROWS));
  const load = async (): Promise<unknown> => {
    if (system === 'quorate')
      return runProgram(process.execPath, [
        programPath(),
        'import',
        file,
        '--url',
        urlOf(endpoint),
      ]);
    await createFacts(session, 'loaded');
    return runClient('psql', endpoint, ['-c', `\\copy loaded FROM '${file}' CSV HEADER`]);
  };
  return timeMs(load).finally(remove);
}

export const LOADING_GROUP: Group = [
  task({ name: 'loading-copy', title: 'COPY of 1 M rows' }, timeCopy),
  task({ name: 'loading-index', title: 'CREATE INDEX on 1 M rows' }, async (session) => {
    await timeCopy(session);
    return timeMs(() => session.query('create index on loaded (amount)'));
  }),
  {
    ...task(
      { name: 'loading-import', title: 'import of a CSV file of 200,000 rows', needs: ['psql'] },
      timeImport,
    ),
    peer: "psql's `\\copy`, PostgreSQL ANY 1",
  },
  task(
    { name: 'loading-pgbench', title: `pgbench -i -s ${PGBENCH_SCALE}`, needs: ['pgbench'] },
    (_, target) => timeMs(() => loadPgbench(target, PGBENCH_SCALE)),
  ),
];
