/**
 * `npm run bench -- plans` compares the answer, the rows read and the time of each statement with PostgreSQL's, at each
 * size. It also counts the round trips on six simulated nodes, at the smallest size.
 */
import { must } from '../../base/assert.ts';
import { chosen, numbersIn } from '../chosen.ts';
import type { PlansFlags } from '../flags/workload-flags.ts';
import { withRunner } from '../runner.ts';
import { aligned, print, reportViolations } from '../table.ts';
import type { Application } from './application.ts';
import type { Compared } from './comparison.ts';
import { APPLICATIONS, compare, geometricMeanMs, worstOf, wrongAnswer } from './comparison.ts';
import { countOnCluster } from './simulated-counts.ts';

/** In smaller tables, some statements would not find their rows. */
const ROWS_MIN = 2000;
const ROWS_MAX = 10_000_000;
const CLIFF = { ratio: 10, ms: 10 };
const MANY_TRIPS = 20;
const HEADER = ['statement', 'rows', 'rows read', 'by PostgreSQL', 'ms', 'PostgreSQL ms', 'ratio'];

export async function runPlansCommand(flags: PlansFlags): Promise<number> {
  const sizes = numbersIn('--rows', flags.rows, ROWS_MIN, ROWS_MAX);
  const applications = selected(flags);
  const violations: string[] = [];
  await withRunner(flags, async (runner) => {
    for (const rows of sizes) {
      const all: Compared[] = [];
      for (const application of applications) {
        // A new node is slow until V8 has compiled its code.
        if (rows === sizes[0]) await compare(runner, application, rows, flags.runs);
        const compared = await compare(runner, application, rows, flags.runs);
        const counts =
          rows === Math.min(...sizes) ? await countOnCluster(application, rows) : undefined;
        const table = [counts ? [...HEADER, 'round trips'] : HEADER];
        for (const each of compared) {
          const { name, quorate, postgres } = each;
          const counted = counts && must(counts.get(name));
          violations.push(...wrongAnswer(name, quorate, postgres));
          if (counted) violations.push(...wrongAnswer(`${name} on six nodes`, counted, postgres));
          table.push(counted ? [...cellsOf(each), String(counted.trips)] : cellsOf(each));
        }
        print(`${application.name}, ${rows} rows\n${aligned(table)}`);
        const slow = counts && [...counts.values()].filter(({ trips }) => trips > MANY_TRIPS);
        if (slow) print(`statements with over ${MANY_TRIPS} round trips: ${slow.length}\n`);
        all.push(...compared);
      }
      print(`${rows} rows: ${summaryOf(all)}\n`);
    }
  });
  return reportViolations(violations);
}

function selected({ schema, only }: PlansFlags): Application[] {
  const applications = chosen('--schema', schema, APPLICATIONS);
  const offered = applications.flatMap(({ statements }) =>
    Object.keys(statements).map((name) => ({ name })),
  );
  const wanted = new Set(chosen('--only', only, offered).map(({ name }) => name));
  return applications.flatMap((application) => {
    const entries = Object.entries(application.statements).filter(([name]) => wanted.has(name));
    return entries.length === 0 ? [] : { ...application, statements: Object.fromEntries(entries) };
  });
}

function cellsOf({ name, quorate, postgres, ratio }: Compared): string[] {
  const counts = [postgres.answer.length, quorate.rowsRead, postgres.rowsRead].map(String);
  return [name, ...counts, quorate.ms.toFixed(2), postgres.ms.toFixed(2), ratio.toFixed(1)];
}

function summaryOf(compared: readonly Compared[]): string {
  const mean = geometricMeanMs(compared, 'quorate') / geometricMeanMs(compared, 'postgres');
  const worst = worstOf(compared);
  const cliffs = compared.filter(
    ({ ratio, quorate, postgres }) => ratio > CLIFF.ratio && quorate.ms - postgres.ms > CLIFF.ms,
  );
  return (
    `geometric mean ${mean.toFixed(1)}x, worst ${worst.ratio.toFixed(1)}x (${worst.name}), ` +
    `${cliffs.length} of ${compared.length} statements over ${CLIFF.ratio}x and ${CLIFF.ms} ms`
  );
}
