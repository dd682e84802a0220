/**
 * Measures how an analytical report affects point reads on the same node, by comparing their p99 latency with and
 * without the report.
 *
 * Caveat: a read on an idle node is so fast that the ratio is always large. Look at the absolute latency instead.
 */
import { percentileOf, scheduledLatencies } from '../driver/scheduled-latency.ts';
import type { Session } from '../workload.ts';
import type { Cell, Group } from './benchmark-target.ts';
import { loadFacts } from './facts.ts';

const EVERY_MS = 10;
const KEYS = 100_000;

/** A report query with a join, grouping, sorting and a window function. */
const REPORT = `select name, rank() over (order by sum(amount)) from facts join items on item = items.id
  group by name order by name limit 10`;

/** Returns the p99 latency of scheduled point reads, in microseconds. */
async function p99OfReads(session: Session, seconds: number): Promise<number> {
  const endMs = performance.now() + seconds * 1000;
  const read = (i: number): Promise<unknown> =>
    session.query(`select name from items where id = ${((i * 7919) % KEYS) + 1}`);
  return percentileOf(await scheduledLatencies(EVERY_MS, (dueMs) => dueMs >= endMs, read), 99);
}

function cellOf(name: string, hasReport: boolean): Cell {
  return {
    name,
    measure: async (resources, { warmUpSeconds, seconds }) => {
      const target = await resources.quorate();
      const [reader, reporter] = [await target.connect(0, 1), await target.connect(0, 1)];
      let isReporting = hasReport;
      const report = async (): Promise<void> => {
        while (isReporting) await reporter.query(REPORT);
      };
      try {
        await resources.once('facts for a report', async () => {
          await loadFacts(reporter);
          await reporter.query(`analyze; ${REPORT}`);
        });
        await p99OfReads(reader, warmUpSeconds);
        const reads = p99OfReads(reader, seconds).finally(() => (isReporting = false));
        const [value] = await Promise.all([reads, report()]);
        return { value, failed: 0, violations: [] };
      } finally {
        reader.close();
        reporter.close();
      }
    },
  };
}

const WITH_REPORT = cellOf('point reads beside a report', true);
const WITHOUT_REPORT = cellOf('point reads alone', false);

export const REPORT_INTERFERENCE_GROUP: Group = {
  cells: [WITH_REPORT, WITHOUT_REPORT],
  targets: [
    {
      name: 'analytics-beside-report',
      title: 'p99 of point reads during an analytical query',
      peer: 'point reads alone',
      ours: WITH_REPORT.name,
      theirs: WITHOUT_REPORT.name,
      limits: undefined,
      unit: 'microseconds',
      missing: () => undefined,
    },
  ],
  check: () => Promise.resolve([]),
};
