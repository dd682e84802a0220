/**
 * `npm run fuzz:plans` searches for wrong answers and for cliffs: queries for which Quorate reads ten times the rows that
 * PostgreSQL reads. Each query runs with two sets of values, with rewrites turned off, and for even seeds with shrunk
 * thresholds. Findings are shrunk, and printed unless they repeat an earlier one. The exit code is 1 after a wrong
 * answer or an error, or if no query ran.
 *
 *   --postgres URL  default postgres://postgres@127.0.0.1:5432/postgres. The database must sort by code point.
 *                   Its schema plan_fuzzer is replaced, and the role plan_fuzzer_reader is created.
 *   --seed N        seed of the first query (default 1). Each further query takes the next seed.
 *   --seconds N     time limit (default 60). With 0, one query runs.
 *   --rows N        rows of the large tables (default 1000). With 200, wrong answers are found faster.
 *   --cliffs N      number of cliffs to shrink (default 1000). Further ones are only counted.
 *   --match REGEX   run only the queries that match
 *   --cluster       use six simulated nodes with split tables, instead of sessions on an in-memory store
 *   --explain       print both plans of each finding
 *   --sql TEXT      check these queries instead, one on each line, in the form in which findings are printed
 */
import process from 'node:process';
import { parseArgs } from 'node:util';
import { numbersIn } from '../../../bench/chosen.ts';
import type { Sql } from '../../../bench/driver/database.ts';
import { sqlStateOf } from '../../../bench/driver/database.ts';
import type { Observed, Query } from '../../../bench/plans/execution.ts';
import { answerOf, differenceOf, observe } from '../../../bench/plans/execution.ts';
import { NODES, startSplitCluster } from '../../../bench/plans/split-cluster.ts';
import { print } from '../../../bench/table.ts';
import type { Rewrite } from '../../../sql/optimize/rewrites.ts';
import { REWRITES, withoutRewrites } from '../../../sql/optimize/rewrites.ts';
import type { ThresholdValues } from '../../../src/app/sim/shrunk-thresholds.ts';
import {
  drawThresholds,
  minimizeThresholds,
  valuesOf,
  withThresholds,
} from '../../../src/app/sim/shrunk-thresholds.ts';
import { seededRandom } from '../../../src/app/sim/world.ts';
import { connect } from '../answer.ts';
import type { Tree } from '../generator.ts';
import { InternalErrors } from '../internal-errors.ts';
import { startQuorate } from '../quorate.ts';
import { featuresOf, queryOf, randomScript, shrink, withOtherValues } from './queries.ts';
import { SESSION_SET_UP, SPLITS, schemaOf } from './schema.ts';

const { values: flags } = parseArgs({
  options: {
    postgres: { type: 'string', default: 'postgres://postgres@127.0.0.1:5432/postgres' },
    seed: { type: 'string', default: '1' },
    seconds: { type: 'string', default: '60' },
    rows: { type: 'string', default: '1000' },
    cliffs: { type: 'string', default: '1000' },
    match: { type: 'string', default: '' },
    cluster: { type: 'boolean', default: false },
    explain: { type: 'boolean', default: false },
    sql: { type: 'string' },
  },
});

function integerFlag(name: 'seed' | 'seconds' | 'rows' | 'cliffs', min = 0): number {
  return numbersIn(`--${name}`, flags[name], min, 2 ** 30)[0]!;
}

const FIRST_SEED = integerFlag('seed');
const SECONDS = integerFlag('seconds');
const ROWS = integerFlag('rows', 100);
const CLIFF_RATIO = 10;
/** Scans read ahead, so a smaller count need not grow with the table. */
const CLIFF_ROWS_MIN = Math.max(500, ROWS * 0.75);
/** A query that takes PostgreSQL longer, or reads more rows there, is skipped. */
const POSTGRES_MAX_MS = Math.ceil(25 + ROWS / 200);
const POSTGRES_ROWS_MAX = 10 * ROWS;
const QUORATE_MAX_MS = 30 * POSTGRES_MAX_MS;
const TIMED_OUT = '57014';

interface Finding {
  readonly kind: 'wrong answer' | 'error' | 'cliff' | 'timeout';
  readonly detail: string;
}

/** How a run departs from the usual planning and execution. */
interface Switches {
  readonly off: readonly Rewrite[];
  readonly thresholds?: ThresholdValues;
}

const USUAL: Switches = { off: [] };

interface Trial extends Switches {
  readonly seed: number;
  readonly script: Tree;
  readonly hasParameters: boolean;
}

async function load(url: string, timeoutMs: number): Promise<Sql> {
  const client = await connect(url);
  await client.query(
    'set statement_timeout = 0; set jit = off; set max_parallel_workers_per_gather = 0',
  );
  for (const text of schemaOf(ROWS)) await client.query(text);
  await client.query(`set statement_timeout = ${timeoutMs}`);
  return async (text, ...values) => {
    if (values.length === 0) return (await client.query(text)).at(-1)?.rows ?? [];
    const fields = values.map((value) => value?.toString() ?? null);
    return (await client.execute(text, fields)).rows;
  };
}

async function loadCluster(): Promise<Sql> {
  const simulated = await startSplitCluster([...schemaOf(ROWS), ...SPLITS]);
  const { sql } = await simulated.run(simulated.connect(FIRST_SEED % NODES));
  await simulated.run(sql(SESSION_SET_UP));
  return (text, ...values) => simulated.run(sql(text, ...values));
}

const postgres = await load(flags.postgres, POSTGRES_MAX_MS);
const internalErrors = new InternalErrors(print);
const quorate = internalErrors.watchSql(
  flags.cluster ? await loadCluster() : await load((await startQuorate(0)).url, QUORATE_MAX_MS),
);
const counts = new Map<string, number>();
const reported = new Set<string>();
let cliffsLeft = integerFlag('cliffs');

function isFailure(kind: string): boolean {
  return kind === 'wrong answer' || kind === 'error';
}

function count(what: string): void {
  counts.set(what, (counts.get(what) ?? 0) + 1);
}

/** Returns the SQLSTATE if PostgreSQL fails. For example, it rejects a full join without an equality. */
function expectedOf(query: Query): Promise<Observed | string> {
  return observe(postgres, 'postgres', query).catch((error: unknown) => {
    const state = sqlStateOf(error);
    if (state?.length !== 5) throw error;
    return state;
  });
}

/** Runs a query that PostgreSQL has rejected with `state`. Only an internal error matters. */
async function runUncompared(query: Query, state: string): Promise<void> {
  if (state !== TIMED_OUT) await answerOf(quorate, query).catch(() => undefined);
}

function isUsual({ off, thresholds }: Switches): boolean {
  return off.length === 0 && thresholds === undefined;
}

/** `withoutRewrites` invalidates the cached plans, even if it turns nothing off. */
function answerWith({ off, thresholds }: Switches, sql: Sql, query: Query): Promise<string[]> {
  return withThresholds(
    ({ name }) => thresholds?.[name],
    () => withoutRewrites(off, () => answerOf(sql, query)),
  );
}

/** With rewrites off or shrunk thresholds, only the answer matters. */
async function check(
  query: Query,
  expected: Observed,
  switches: Switches,
): Promise<Finding | undefined> {
  try {
    const { answer, rowsRead } = isUsual(switches)
      ? await observe(quorate, 'quorate', query)
      : { answer: await answerWith(switches, quorate, query), rowsRead: 0 };
    const detail = differenceOf(answer, expected.answer);
    if (detail !== undefined) return { kind: 'wrong answer', detail };
    if (rowsRead < Math.max(CLIFF_ROWS_MIN, CLIFF_RATIO * expected.rowsRead)) return undefined;
    return { kind: 'cliff', detail: `${rowsRead} rows read instead of ${expected.rowsRead}` };
  } catch (error) {
    if (sqlStateOf(error) !== TIMED_OUT) return { kind: 'error', detail: String(error) };
    return { kind: 'timeout', detail: `over ${QUORATE_MAX_MS} ms` };
  }
}

async function printPlans(query: Query, switches: Switches): Promise<void> {
  // The comment keeps the lines from being sorted.
  const explain = { ...query, text: `explain ${query.text} -- order by` };
  for (const sql of [quorate, postgres]) {
    const lines = await answerWith(switches, sql, explain).catch((error: unknown) => [
      String(error),
    ]);
    print(lines.map((line) => `    ${line}\n`).join(''));
  }
}

/** Returns the smallest trial with the same kind of finding, and with the fewest switches. */
async function reduce(trial: Trial, finding: Finding): Promise<Trial & Finding> {
  let least = { ...trial, ...finding };
  const fails = async (change: Partial<Trial>): Promise<boolean> => {
    const next = { ...least, ...change };
    const query = queryOf(next.script, next.hasParameters);
    const expected = await expectedOf(query);
    const found = typeof expected === 'string' ? undefined : await check(query, expected, next);
    if (found?.kind === finding.kind) least = { ...next, ...found };
    return found?.kind === finding.kind;
  };
  if (trial.hasParameters) await fails({ hasParameters: false });
  await shrink(trial.script, (script) => fails({ script }));
  for (const name of trial.off) await fails({ off: least.off.filter((each) => each !== name) });
  if (trial.thresholds !== undefined)
    await minimizeThresholds(trial.thresholds, (thresholds) => fails({ thresholds }));
  return least;
}

async function report(trial: Trial, finding: Finding): Promise<void> {
  const { kind } = finding;
  const isExpected = kind === 'timeout' && !isUsual(trial);
  count(isExpected ? 'not compared after a timeout with rewrites off or shrunk thresholds' : kind);
  if (isExpected || (kind === 'cliff' && cliffsLeft-- <= 0)) return;
  const least = kind === 'timeout' ? { ...trial, ...finding } : await reduce(trial, finding);
  const { script, hasParameters, off, thresholds, detail } = least;
  // Only shrunk queries are compared. A large one often contains an earlier finding's features by chance.
  const key = JSON.stringify([kind, off, thresholds, featuresOf(script)]);
  if (reported.has(key)) return;
  reported.add(key);
  const query = queryOf(script, hasParameters);
  print(
    `-- ${kind}, seed ${trial.seed}${off.map((name) => `, without "${name}"`).join('')}: ${detail}`,
  );
  if (thresholds !== undefined) print(`--   with the thresholds ${JSON.stringify(thresholds)}`);
  print(
    `${query.before ?? ''}${query.text};${hasParameters ? ` -- ${JSON.stringify(query.values)}` : ''}`,
  );
  if (isFailure(kind)) await printSuspects(query, least);
  if (flags.explain) await printPlans(query, least);
}

async function printSuspects(query: Query, switches: Switches): Promise<void> {
  const expected = await expectedOf(query);
  if (typeof expected === 'string') return;
  for (const name of REWRITES) {
    if ((await check(query, expected, { ...switches, off: [...switches.off, name] })) === undefined)
      print(`--   right without "${name}"`);
  }
}

async function fuzz(seed: number): Promise<void> {
  const random = seededRandom(seed);
  const first = randomScript(random);
  const hasParameters = random.next() < 0.5;
  if (!new RegExp(flags.match).test(queryOf(first, false).text)) return;
  const one = [REWRITES[seed % REWRITES.length]!];
  const several = random.next() < 0.2 ? REWRITES : REWRITES.filter(() => random.next() < 0.3);
  const shrunk = seed % 2 === 0 ? [{ off: [], thresholds: valuesOf(drawThresholds(seed)) }] : [];
  const runs: { script: Tree; ways: Switches[] }[] = [
    { script: first, ways: [USUAL, ...shrunk] },
    {
      script: withOtherValues(first, random),
      ways: [USUAL, { off: random.next() < 0.5 ? one : several }],
    },
  ];
  let isSlow = false;
  for (const { script, ways } of runs) {
    const query = queryOf(script, hasParameters);
    const expected = await expectedOf(query);
    if (typeof expected === 'string') {
      count(`skipped after ${expected} in PostgreSQL`);
      await runUncompared(query, expected);
      return;
    }
    if (expected.rowsRead > POSTGRES_ROWS_MAX) {
      count('skipped as too large');
      return;
    }
    count('queries');
    for (const switches of ways) {
      let finding = await check(query, expected, switches);
      // Cold code or a busy machine can cause a single timeout.
      if (finding?.kind === 'timeout' && isUsual(switches))
        finding = await check(query, expected, switches);
      if (finding === undefined || (isSlow && finding.kind === 'cliff')) continue;
      await report({ seed, script, hasParameters, ...switches }, finding);
      if (finding.kind !== 'cliff') return;
      isSlow = true;
    }
  }
}

/** The line has the form in which findings are printed: statements, and optionally a comment with the values. */
async function checkLine(line: string): Promise<void> {
  const [, before, text = '', values = '[]'] = /^(.*; (?!--))?(.*?);?(?: -- (.*))?$/.exec(line)!;
  const query = { before, text, values: JSON.parse(values) };
  const expected = await expectedOf(query);
  if (typeof expected === 'string') {
    print(`-- ${expected} in PostgreSQL\n${line}`);
    await runUncompared(query, expected);
    return;
  }
  const finding = await check(query, expected, USUAL);
  count('queries');
  if (finding !== undefined) count(finding.kind);
  print(`-- ${finding?.detail ?? 'right'}\n${line}`);
  if (flags.explain) await printPlans(query, USUAL);
}

if (flags.sql === undefined) {
  const endMs = performance.now() + 1000 * SECONDS;
  let seed = FIRST_SEED;
  do await fuzz(seed++);
  while (performance.now() < endMs);
  print(`seeds ${FIRST_SEED} to ${seed - 1}`);
} else {
  for (const line of flags.sql.split('\n')) await checkLine(line);
}
print([...counts].map(([what, n]) => `${what}: ${n}`).join(', '));
process.stdout.write('', () =>
  process.exit(
    internalErrors.count > 0 || [...counts.keys()].some(isFailure) || !counts.has('queries')
      ? 1
      : 0,
  ),
);
