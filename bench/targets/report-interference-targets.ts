/**
 * Measures how an analytical report affects point reads on the same node, by comparing their p99 latency with and
 * without the report.
 *
 * Caveat: a read on an idle node is so fast that the ratio is always large. Look at the absolute latency instead.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { withSession } from '../driver/measure.ts';
import { percentileOf, runBeside } from '../driver/scheduled-latency.ts';
import type { Target } from '../driver/target.ts';
import { meanTimeUs } from '../driver/wait.ts';
import type { Data } from '../runner.ts';
import type { Session } from '../workload.ts';
import type { Cell, Group } from './benchmark-target.ts';
import { loadFacts } from './facts.ts';

const EVERY_MS = 10;
const KEYS = 100_000;

/** A report query with a join, grouping, sorting and a window function. */
const REPORT = `select name, rank() over (order by sum(amount)) from facts join items on item = items.id
  group by name order by name limit 10`;

const FACTS: Data = {
  name: 'facts',
  load: (session) => loadFacts(session).then(() => session.query(`analyze; ${REPORT}`)),
};

function read(session: Session, _client: number, i: number): Promise<unknown> {
  return session.query(`select name from items where id = ${((i * 7919) % KEYS) + 1}`);
}

function readsBeside(name: string, work: (target: Target, ms: number) => Promise<unknown>): Cell {
  const measure: Cell['measure'] = async (runner, { warmUpSeconds, seconds }) => {
    const target = await runner.load(await runner.quorate(), FACTS);
    const reader = { target, nodes: [0], everyMs: EVERY_MS };
    await runBeside(() => sleep(warmUpSeconds * 1000), reader, read);
    const { times, failures } = await runBeside(() => work(target, seconds * 1000), reader, read);
    // A read that fails at once would lower the percentile.
    const violations = [...new Set(failures)].map((state) => `a point read failed with ${state}`);
    return { value: percentileOf(times, 99), failed: failures.length, violations };
  };
  return { name, measure };
}

export const REPORT_INTERFERENCE_GROUP: Group = [
  {
    name: 'analytics-beside-report',
    title: 'p99 of point reads during an analytical query',
    peer: 'point reads alone',
    ours: readsBeside('point reads beside a report', (target, ms) =>
      withSession(target, (session) => meanTimeUs(ms, () => session.query(REPORT))),
    ),
    theirs: readsBeside('point reads alone', (_, ms) => sleep(ms)),
    unit: 'microseconds',
  },
];
