/** Runs the planner fuzzer's queries without PostgreSQL. The answers with all rewrites off are the reference. */
import { beforeAll, expect, it } from 'vitest';
import { SimulatedCluster } from '../../../bench/layouts/simulated-cluster.ts';
import { answerOf } from '../../../bench/plans/execution.ts';
import { type Sql, sqlStateOf } from '../../../bench/driver/database.ts';
import { REWRITES, withoutRewrites } from '../../../sql/optimize/rewrites.ts';
import { seededRandom } from '../../../src/app/sim/world.ts';
import { scaledRuns, scaledSeeds } from '../../support/property-runs.ts';
import { REFUSED } from '../answer.ts';
import { queryOf, randomScript } from './queries.ts';
import { schemaOf } from './schema.ts';

const ROWS = 120;

function ignoreRefusal(error: unknown): undefined {
  if (sqlStateOf(error) !== REFUSED) throw error;
}

let simulated: SimulatedCluster;
let sql: Sql;

beforeAll(async () => {
  simulated = await SimulatedCluster.start(1, 1, { autovacuum: false });
  ({ sql } = await simulated.run(simulated.connect(0)));
  for (const text of schemaOf(ROWS)) await simulated.run(sql(text));
});

it('no rewrite changes the answer of a random query', async () => {
  let refused = 0;
  for (const seed of scaledSeeds(200)) {
    const random = seededRandom(seed);
    const query = queryOf(randomScript(random), random.next() < 0.5);
    const answer = () => simulated.run(answerOf(sql, query));
    const expected = await withoutRewrites(REWRITES, answer).catch(ignoreRefusal);
    if (expected === undefined) {
      refused++;
      continue;
    }
    // A second plan would conceal that the first one has failed for a hidden row.
    for (const off of [[], [REWRITES[seed % REWRITES.length]!, 'defer errors']] as const)
      expect(await withoutRewrites(off, answer), JSON.stringify({ off, query })).toEqual(expected);
  }
  expect(refused).toBeLessThan(scaledRuns(200) / 4);
});

it('reused estimates change neither the plan of a random query nor its rows and costs', async () => {
  let compared = 0;
  for (const seed of scaledSeeds(200)) {
    const random = seededRandom(seed);
    const query = queryOf(randomScript(random), random.next() < 0.5);
    const explain = { ...query, text: `EXPLAIN ${query.text}` };
    const plan = () => simulated.run(answerOf(sql, explain)).catch(ignoreRefusal);
    const expected = await withoutRewrites(['reuse estimates'], plan);
    expect(await plan(), JSON.stringify(query)).toEqual(expected);
    if (expected?.some((line) => line.includes('rows=')) === true) compared++;
  }
  expect(compared).toBeGreaterThan(scaledRuns(200) / 2);
});
