/**
 * What a report costs those who read single rows on the same node: their 99th percentile with one, and without. Reads are
 * due at fixed times, and one that is held up by those before it counts from when it was due: so a long pause of the node
 * is not just one slow read.
 *
 * How it can mislead: a read on an idle node is so quick that the ratio is large whatever is done. Look at the time itself.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { Session } from '../workload.ts';
import type { Cell, Group } from './bar.ts';
import { loadFacts } from './facts.ts';

const EVERY_MS = 10;
const KEYS = 100_000;

/** Joins, groups, sorts and ranks. */
const REPORT = `select name, rank() over (order by sum(amount)) from facts join items on item = items.id
  group by name order by name limit 10`;

/** Microseconds. */
async function p99OfReads(session: Session, seconds: number): Promise<number> {
  const times: number[] = [];
  const start = performance.now();
  for (let i = 0; i * EVERY_MS < seconds * 1000; i++) {
    let due = start + i * EVERY_MS;
    if (due > performance.now()) {
      await pause(due - performance.now());
      // A timer that is late is not the node's doing.
      due = performance.now();
    }
    await session.query(`select name from items where id = ${((i * 7919) % KEYS) + 1}`);
    times.push((performance.now() - due) * 1000);
  }
  return times.sort((a, b) => a - b)[Math.floor(times.length * 0.99)] ?? 0;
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

const BESIDE = cellOf('point reads beside a report', true);
const ALONE = cellOf('point reads alone', false);

export const BESIDE_REPORT_GROUP: Group = {
  cells: [BESIDE, ALONE],
  bars: [
    {
      name: 'analytics-beside-report',
      title: 'p99 of point reads beside a report',
      peer: 'without one',
      ours: BESIDE.name,
      theirs: ALONE.name,
      limits: undefined,
      unit: 'microseconds',
      missing: () => undefined,
    },
  ],
  check: () => Promise.resolve([]),
};
