/**
 * `npm run bench -- queue` runs a job queue on a new cluster and prints its throughput for each minute. The exit code
 * is 1 if a check fails, or if the last minute is more than 20 % slower than the first.
 */
import { totalCounters } from '../driver/observe.ts';
import { differences } from '../driver/queries.ts';
import type { QueueFlags } from '../flags/workload-flags.ts';
import { withRunner } from '../runner.ts';
import { sumBy } from '../statistics.ts';
import { formatErrors, reportViolations, startTable } from '../table.ts';
import type { Statement, Workload } from '../workload.ts';
import {
  ExpectedSum,
  Violations,
  clientsRunning,
  numbered,
  recreateTable,
  scalar,
} from '../workloads/support.ts';

const WARM_UP_SECONDS = 10;
const SHARE_MIN = 0.8;
const HEADER = ['jobs/s', 'of the first minute', 'CPU µs per job', 'deleted rows scanned per job'];

const TABLE = 'bench_jobs';
const OLDEST = 'ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED';

const ADD: Statement = { name: 'job_add', text: `INSERT INTO ${TABLE} (id) VALUES ($1)` };
const TAKE: Statement = {
  name: 'job_take',
  text: `DELETE FROM ${TABLE} WHERE id = (SELECT id FROM ${TABLE} ${OLDEST}) RETURNING id`,
};
const CLAIM: Statement = {
  name: 'job_claim',
  text: `UPDATE ${TABLE} SET state = 'running'
    WHERE id = (SELECT id FROM ${TABLE} WHERE state = 'new' ${OLDEST}) RETURNING id`,
};
const FINISH: Statement = { name: 'job_finish', text: `DELETE FROM ${TABLE} WHERE id = $1` };

const COLUMNS = `id bigint PRIMARY KEY, state text DEFAULT 'new', body text DEFAULT '${'x'.repeat(100)}'`;

export function runQueueCommand(flags: QueueFlags): Promise<number> {
  return withRunner(flags, async (runner) => {
    const target = await runner.quorate({ nodes: flags.nodes });
    const workload = jobQueue(flags.backlog, flags.steps > 1);
    const printRow = startTable(['minute', ...HEADER, 'errors']);
    let first: number | undefined;
    let share = 1;
    for (let minute = 1; minute <= flags.minutes; minute++) {
      const { throughput, operations, nodes, errors } = await runner.measure(target, workload, {
        clients: flags.clients,
        warmUpSeconds: minute === 1 ? WARM_UP_SECONDS : 0,
        seconds: 60,
        repetition: minute,
      });
      share = throughput / (first ??= throughput);
      printRow([
        String(minute),
        throughput.toFixed(0),
        `${Math.round(share * 100)} %`,
        ((sumBy(nodes, (node) => node.cpuSeconds ?? NaN) * 1e6) / operations).toFixed(0),
        ((totalCounters(nodes).deadKeysScanned ?? 0) / operations).toFixed(1),
        formatErrors(errors),
      ]);
    }
    return reportViolations(await runner.check()) === 0 && share >= SHARE_MIN ? 0 : 1;
  });
}

/**
 * A job queue with a constant backlog. Each operation adds one job and takes the oldest free job with SKIP LOCKED. With
 * `hasStates`, a job is found through a secondary index, marked as running, and deleted in a second transaction.
 *
 * The check verifies that no job is taken twice, and that the table contains the jobs that were added and not taken.
 */
function jobQueue(backlog: number, hasStates: boolean): Workload {
  const violations = new Violations();
  /** IDs of the jobs that may be in the table and have not been taken. */
  const waiting = new Set(numbered(1, backlog, String));
  const [added, removed] = [new ExpectedSum(), new ExpectedSum()];
  let lastId = backlog;
  return {
    name: 'queue',
    load: async (session) => {
      await recreateTable(session, TABLE, COLUMNS);
      if (hasStates) await session.query(`CREATE INDEX ON ${TABLE} (state, id)`);
      await session.query(`INSERT INTO ${TABLE} (id) SELECT generate_series(1, ${backlog})`);
    },
    client: clientsRunning(async (session) => {
      const newId = String(++lastId);
      waiting.add(newId);
      await added.add(1, () => session.execute(ADD, [newId]));
      const kind = await removed.add(1, async () => {
        const id = (await session.execute(hasStates ? CLAIM : TAKE, [])).rows[0]?.[0];
        if (typeof id !== 'string') return 'empty';
        if (!waiting.delete(id)) violations.add(`job ${id} was taken twice`);
        if (hasStates) await session.execute(FINISH, [id]);
        return 'job';
      });
      if (kind === 'empty') removed.acknowledged--;
      return kind;
    }),
    check: async (session) => {
      const found = Number(await scalar(session, `SELECT count(*) FROM ${TABLE}`));
      const expected = backlog + added.acknowledged - removed.acknowledged;
      const isRight = found >= expected - removed.unknown && found <= expected + added.unknown;
      return [...violations.list, ...(isRight ? [] : differences('jobs', found, expected))];
    },
  };
}
