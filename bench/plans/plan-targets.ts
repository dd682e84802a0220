/** The rows of the results page that summarize `npm run bench -- plans`. */
import { must } from '../../base/assert.ts';
import type { Runner } from '../runner.ts';
import { spreadOf } from '../statistics.ts';
import type { Group } from '../targets/benchmark-target.ts';
import { againstPostgres } from '../targets/postgres-comparison.ts';
import type { Compared } from './comparison.ts';
import { APPLICATIONS, compare, geometricMeanMs, worstOf, wrongAnswer } from './comparison.ts';

const ROWS = 200_000;
const RUNS = 15;
const HEADING = { peer: 'PostgreSQL, no standbys', unit: 'microseconds' } as const;

/** All cells of a repetition share one pass over the statements. An earlier pass warms the node up. */
function passOf(runner: Runner, repetition: number): Promise<Compared[]> {
  return runner.once(`pass ${repetition} over the statements`, async () => {
    if (repetition === 1) await passOf(runner, 0);
    const compared: Compared[] = [];
    for (const each of APPLICATIONS) compared.push(...(await compare(runner, each, ROWS, RUNS)));
    if (repetition > 0) measuredIn(runner).push(...compared);
    return compared;
  });
}

function measuredIn(runner: Runner): Compared[] {
  return runner.once('measured statements', (): Compared[] => []);
}

/** Judges each statement by its median over the passes so far, so that one pause does not decide. */
function worstName(runner: Runner): string {
  const medians = [...Map.groupBy(measuredIn(runner), ({ name }) => name).values()].map(
    (passes) => ({
      ...must(passes[0]),
      ratio: spreadOf(passes.map(({ ratio }) => ratio)).median,
    }),
  );
  return worstOf(medians).name;
}

export const PLAN_GROUP: Group = [
  againstPostgres(
    {
      ...HEADING,
      name: 'plans-mean',
      title: 'geometric mean of the statements',
      limits: { bar: 2.5 },
    },
    async (runner, system, { repetition }) => {
      const compared = await passOf(runner, repetition);
      const violations = compared.flatMap((each) =>
        wrongAnswer(each.name, each[system], each.postgres),
      );
      return { value: 1000 * geometricMeanMs(compared, system), violations };
    },
  ),
  againstPostgres(
    { ...HEADING, name: 'plans-worst', title: 'the statement with the worst ratio' },
    async (runner, system, { repetition }) => {
      const pass = await passOf(runner, repetition);
      // All samples must be of the same statement.
      const name = runner.once('worst statement', () => worstName(runner));
      const worst = must(pass.find((each) => each.name === name));
      const { ms, rowsRead } = worst[system];
      return { value: 1000 * ms, subject: name, details: { 'rows read': rowsRead } };
    },
  ),
];
