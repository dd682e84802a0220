/**
 * The rows of the published results, and how they are measured. A row is a benchmark target. Each throughput row
 * restarts Quorate's nodes on the loaded data, so it does not depend on the code that earlier rows have warmed up.
 */
import { parseFlags } from '../../src/app/flags/flag-parser.ts';
import { speedTargets } from '../backup/speed-targets.ts';
import { embeddedTargets } from '../embedded/embedded-command.ts';
import { bulkTargets } from '../replication/bulk-targets.ts';
import { GROUPS } from '../compare-peers-command.ts';
import { keyTargets } from '../coord/coord-command.ts';
import { BACKUP_FLAGS, REPLICATION_FLAGS, type ResultsFlags } from '../flags/target-flags.ts';
import { PLAN_GROUP } from '../plans/plan-targets.ts';
import type { Cell, Group } from '../targets/benchmark-target.ts';

/** `warmUps` multiplies `--warmup`, because more code takes longer to compile. Queries have their own warm-up. */
type Row = readonly [target: string, title: string, warmUps?: number];

export const ROWS: readonly Row[] = [
  ['webapp-feed-c15', 'Web application: join with `LIMIT 20`', 1],
  ['webapp-comment-c15', 'Web application: transaction of four statements', 6],
  ['webapp-touch-c15', 'Web application: update of one row', 1],
  ['webapp-insert-c15', 'Web application: insert with a foreign key', 2],
  ['webapp-queue-c15', 'Web application: job queue', 2],
  ['webapp-mix-c15', 'Web application: a mix of all eight scripts', 6],
  ['shop-counted-page-c15', 'Shop: sorted page with `OFFSET` and a count', 1],
  ['shop-upsert-c15', 'Shop: upsert with two foreign keys', 3],
  ['shop-order-c15', 'Shop: order of three products', 6],
  ['libraries-call-follower', 'BullMQ: the call for a job, through a follower', 3],
  ['libraries-call-leader', 'BullMQ: the call for a job, at the leader', 3],
  ['libraries-bullmq', 'BullMQ: jobs of one queue', 4],
  ['libraries-pg-boss', 'pg-boss: jobs of one queue', 3],
  ['libraries-sequelize', 'Sequelize: a transaction and a page', 3],
  ['libraries-drizzle', 'Drizzle: a transaction and a page', 3],
  ['tpcc', 'TPC-C', 6],
  ['pgbench-S-c16', 'Point reads (`pgbench -S`)', 1],
  ['pgbench-S-extended-c16', 'Point reads with unnamed statements', 1],
  ['pgbench-S-simple-c16', 'Point reads in the simple protocol', 1],
  ['pgbench-N-c16', 'Small transactions (`pgbench -N`)', 3],
  ['pgbench-N-pipelined-c16', 'Small transactions, each in one pipeline', 2],
  ['pgbench-N-serializable-c16', 'Small transactions at `SERIALIZABLE`', 2],
  ['tpcb-rc-c16', 'Transactions with hot rows (pgbench TPC-B)', 3],
  ['tpcb-c16', 'Transactions with hot rows at `SERIALIZABLE`', 2],
  ['sysbench-uniform', 'sysbench `oltp_read_write` with uniform keys', 4],
  ['sysbench-16', 'sysbench `oltp_read_write`', 3],
  ['sysbench-read-only', 'sysbench `oltp_read_only`', 2],
  ['sysbench-points', 'sysbench `select_random_points`', 1],
  ['sysbench-ranges', 'sysbench `select_random_ranges`', 1],
  ['six-nodes', 'Transfers across 12 ranges, on six nodes', 3],
  ['raft-switches', 'Upserts of 256 bytes', 1],
  ['put-leader', "Puts through etcd's API", 1],
  ['analytics-filter', 'Sum over half of a million rows'],
  ['analytics-group', 'GROUP BY over a million rows'],
  ['analytics-join', 'Join of a million rows with 100,000'],
  ['analytics-index', '1,000 scattered rows by an index'],
  ['data-shapes-counter', 'Update of a counter beside a value of 3 MB'],
  ['data-shapes-next-task', 'First tasks of a queue, among 100,000 deleted ones'],
  ['data-shapes-latest', 'The latest 4,000 rows of a table with random keys'],
  ['routines-loop', 'A PL/pgSQL loop of a million steps'],
  ['routines-stamp', 'A `BEFORE` trigger that sets a column, on one row'],
  ['routines-stamps', 'A `BEFORE` trigger that sets a column, on 10,000 rows'],
  ['routines-note', 'An `AFTER` trigger that inserts, on one row'],
  ['routines-notes', 'An `AFTER` trigger that inserts, on 1,000 rows'],
  ['loading-copy', '`COPY` of a million rows'],
  ['loading-index', '`CREATE INDEX` on a million rows'],
  ['loading-import', '`quorate import` of 200,000 rows'],
  ['migration-step', 'Creating, inspecting and dropping one of 1,000 tables'],
  ['migration-block', 'A migration in one transaction, among 1,000 tables'],
  ['full', 'A full backup of a million rows'],
  ['restore', 'The restore of a million rows'],
  ['drain-small', "Rows of small transactions through a slot's backlog"],
  ['testing-start', '`quorate/testing`: start and first query'],
  ['testing-migration', '`quorate/testing`: migration of 60 tables'],
  ['testing-fork', '`quorate/testing`: fork and one query'],
  ['testing-insert', '`quorate/testing`: one insert'],
  ['plans-mean', '100 application statements on one node: geometric mean'],
  ['plans-worst', '100 application statements on one node: the worst'],
];

/** PostgreSQL and etcd compile nothing at run time, and only need to fill their caches. */
const PEER_WARM_UP_SECONDS = 2;
/** Later windows only need to open their connections. */
const LATER_WARM_UP_SECONDS = 0.5;

export function resultGroups(flags: ResultsFlags): Group[] {
  const backups = speedTargets({
    ...parseFlags('bench backup', BACKUP_FLAGS, []),
    ...flags,
    scale: 10,
  });
  const slots = bulkTargets({
    ...parseFlags('bench replication', REPLICATION_FLAGS, []),
    ...flags,
    rows: 200_000,
  });
  return [...GROUPS, PLAN_GROUP, keyTargets(flags), backups, slots, embeddedTargets()].map(
    (group) => {
      let phases = 0;
      return ROWS.flatMap(([name, title, warmUps]) => {
        const target = group.find((each) => each.name === name);
        if (target === undefined) return [];
        const phase = phases++;
        const measured = (cell: Cell, isPeer: boolean): Cell => {
          const inPhase = { ...cell, phase };
          if (warmUps === undefined) return inPhase;
          return isPeer ? asPeer(inPhase) : fromStart(inPhase, flags.cold, warmUps * flags.warmup);
        };
        const ours = measured(target.ours, false);
        const theirs = measured(target.theirs, target.theirs.variant === undefined);
        // The peer comes first, so that it loads its data before any window of Quorate.
        return [{ ...target, title, ours, theirs, isPeerFirst: true }];
      });
    },
  );
}

function asPeer(cell: Cell): Cell {
  const measure: Cell['measure'] = (runner, run) => {
    const warmUpSeconds = run.repetition === 1 ? PEER_WARM_UP_SECONDS : LATER_WARM_UP_SECONDS;
    return cell.measure(runner, { ...run, warmUpSeconds });
  };
  return { ...cell, measure };
}

/** Returns a cell that restarts the nodes, measures their first seconds and warms them up, before its first window. */
export function fromStart(cell: Cell, coldSeconds: number, warmUpSeconds: number): Cell {
  const measure: Cell['measure'] = async (runner, run) => {
    if (run.repetition > 1)
      return cell.measure(runner, { ...run, warmUpSeconds: LATER_WARM_UP_SECONDS });
    const violations: string[] = [];
    const take = async (warmUp: number, seconds: number) => {
      const sample = await cell.measure(runner, { ...run, warmUpSeconds: warmUp, seconds });
      violations.push(...(sample.violations ?? []));
      return sample;
    };
    // A cell loads its data when it first runs, and loading warms the nodes up.
    await runner.once('load before the restart', () => take(0, 1));
    await (await runner.cluster()).restart();
    const { value, failed = 0 } = await take(0, coldSeconds);
    return { ...(await take(warmUpSeconds, run.seconds)), violations, cold: { value, failed } };
  };
  return { ...cell, measure };
}
