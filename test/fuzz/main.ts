/**
 * `npm run fuzz:pg` is a differential fuzzer. It sends random schemas and statements to Quorate and to PostgreSQL 15,
 * and prints a minimal example of each difference. A feature that Quorate rejects with 0A000 does not count as a
 * difference. With PostgreSQL 18, it runs only the stories that use newer SQL and extensions. The exit code is 1 after
 * a difference or any XX000. Every second schema and story runs with shrunk thresholds.
 *
 *   --postgres URL        default postgres://postgres@127.0.0.1:5432/postgres
 *                         Its tables t, c, r and s and its schemas f, f2 and f3 are dropped, and the role story_user
 *                         is created. The database must sort by code point.
 *   --quorate URL         a running node (default: Quorate runs in this process)
 *   --nodes N             real nodes in this process (default: 1 for the story `combined`, else an in-memory store)
 *   --seed N              default 1
 *   --schemas N           number of random schemas (default 20)
 *   --queries N           queries per schema (default 200)
 *   --reports N           nested queries per schema (default 100)
 *   --scenes N            short series of statements per schema (default 30)
 *   --explained           list unsupported features and intended differences, with counts
 *   --record FILE         save statements on which the servers agree, for `npm run test:slow`
 *   --stories N           long scenarios per story generator (default 100, or no limit with --minutes)
 *   --minutes N           time limit for the stories
 *   --shrinks N           smaller variants to try of each failing story (default 150)
 *   --story NAME          run only the stories of this generator, and nothing else
 *   --record-stories DIR  save the stories on which the servers agree
 */
import fs from 'node:fs';
import process from 'node:process';
import { parseArgs } from 'node:util';
import { connect } from './answer.ts';
import type { Compared } from './comparison.ts';
import { Comparison, isSame, kindOf, refusalIn } from './comparison.ts';
import type { Statement, Tree } from './generator.ts';
import { Generator, SPLIT_REPORT_TABLE, render } from './generator.ts';
import { intendedDifference } from './intended.ts';
import { InternalErrors } from './internal-errors.ts';
import type { Quorate } from './quorate.ts';
import { shrunkIfEven, startQuorate } from './quorate.ts';
import type { Recorded } from './recorder.ts';
import { Recorder } from './recorder.ts';
import { nodesFor } from './stories/generators.ts';
import { chosenGenerators, runStories } from './stories/run-stories.ts';

const { values } = parseArgs({
  options: {
    postgres: { type: 'string', default: 'postgres://postgres@127.0.0.1:5432/postgres' },
    quorate: { type: 'string' },
    nodes: { type: 'string' },
    seed: { type: 'string', default: '1' },
    schemas: { type: 'string', default: '20' },
    queries: { type: 'string', default: '200' },
    reports: { type: 'string', default: '100' },
    scenes: { type: 'string', default: '30' },
    explained: { type: 'boolean', default: false },
    record: { type: 'string' },
    stories: { type: 'string' },
    shrinks: { type: 'string', default: '150' },
    story: { type: 'string' },
    minutes: { type: 'string' },
    'record-stories': { type: 'string' },
  },
});

const TEXT_MAX = 1600;
const theirs = await connect(values.postgres);
const [version] = await theirs.query('show server_version_num');
const isPostgres18 = Number(version?.rows[0]?.[0]) >= 180_000;
const generators = chosenGenerators(values.story, isPostgres18);
const server: Quorate =
  values.quorate === undefined
    ? await startQuorate(Number(values.nodes ?? nodesFor(Object.keys(generators))))
    : { url: values.quorate, close: () => Promise.resolve() };
const internalErrors = new InternalErrors((line) => process.stdout.write(`${line}\n`));
const ours = internalErrors.watchClient(await connect(server.url));
const comparison = new Comparison(ours, theirs);
const generator = new Generator(Number(values.seed));
const recorder = new Recorder();
const seen = new Set<string>();
let queryCount = 0;
const counts = { same: 0, refused: 0, intended: 0, evaluationOrder: 0, different: 0 };

const explained = new Map<string, number>();

/** Returns true if the difference is an unsupported feature or an intended difference, and counts it. */
function isExplained(compared: Compared): boolean {
  const refusal = refusalIn(compared);
  const why = refusal ?? intendedDifference(compared.ours, compared.theirs, compared.text);
  if (why === undefined) return false;
  counts[refusal === undefined ? 'intended' : 'refused']++;
  explained.set(why, (explained.get(why) ?? 0) + 1);
  return true;
}

function report(statements: readonly Statement[], compared: Compared): void {
  counts.different++;
  const last = statements.at(-1)?.text ?? '';
  const kind = `${kindOf(compared)} ${last.replace(/\d+/g, '')}`;
  if (seen.has(kind)) return;
  seen.add(kind);
  for (const { text, values: given, copy } of statements) {
    process.stdout.write(`${text}${given === undefined ? '' : `  ${JSON.stringify(given)}`}\n`);
    if (copy !== undefined) process.stdout.write(`${JSON.stringify(copy)}\n`);
  }
  process.stdout.write(
    `  PostgreSQL ${JSON.stringify(compared.theirs)}\n  Quorate    ${JSON.stringify(compared.ours)}\n`,
  );
}

/** Runs a statement on both servers. Returns their common answer, or undefined if they disagree. */
async function compare(statement: Statement): Promise<string | undefined> {
  const compared = await comparison.ask(statement);
  if (isSame(compared)) counts.same++;
  else if (!isExplained(compared)) report([statement], compared);
  return isSame(compared) ? compared.theirs : undefined;
}

/**
 * Creates and fills table `t` on both servers. A cell on which they disagree is reset, because it would affect every
 * later query.
 */
async function makeSchema(): Promise<void> {
  const { start, ids, cells } = generator.schema();
  const made: Recorded[] = [];
  for (const text of start) made.push({ text, answer: (await compare({ text })) ?? '' });
  await compare({ text: ids });
  for (const { id, column, value } of cells) {
    const text = `update t set ${column} = ${value} where id = ${id} returning ${column}`;
    if ((await compare({ text })) !== undefined) continue;
    await comparison.ask({ text: `update t set ${column} = default where id = ${id}` });
  }
  recorder.prepare([...made, await insertOfRows()]);
}

/** Returns one INSERT statement that recreates all rows of table `t`. */
async function insertOfRows(): Promise<Recorded> {
  const [table] = await theirs.query('select * from t order by id');
  const quoted = (value: string | null): string =>
    value === null ? 'null' : `'${value.replaceAll("'", "''")}'`;
  const rows = table?.rows.map((row) => `(${row.map(quoted).join(', ')})`) ?? [];
  return { text: `insert into t values ${rows.join(', ')}`, answer: `INSERT 0 ${rows.length}` };
}

async function compareQuery(tree: Tree): Promise<void> {
  const text = render(tree);
  if (text.length > TEXT_MAX) return;
  queryCount++;
  // Consume these random numbers regardless of the answers, so that a seed yields the same statements after a bug is
  // fixed.
  const withParameters = generator.withParameters(text);
  const compared = await comparison.ask({ text });
  if (isSame(compared)) {
    counts.same++;
    recorder.query(tree, { text }, compared.theirs);
    if (!compared.theirs.startsWith('ERROR 42601')) await compareParameters(tree, withParameters);
  } else if (isExplained(compared)) return;
  else if (await comparison.isDueToEvaluationOrder(tree, compared)) counts.evaluationOrder++;
  else {
    const least = await comparison.smallest(tree, compared);
    const statement = { text: render(least) };
    const shown = await comparison.ask(statement);
    if (kindOf(shown) !== 'answer answer' && isExplained(shown)) return;
    if (await comparison.isDueToEvaluationOrder(least, shown)) counts.evaluationOrder++;
    else report([statement], shown);
  }
}

async function compareParameters(tree: Tree, statement: Statement): Promise<void> {
  if (statement.values === undefined) return;
  const compared = await comparison.ask(statement);
  if (isSame(compared)) {
    counts.same++;
    recorder.query(tree, statement, compared.theirs);
  } else if (isExplained(compared)) return;
  else if (await comparison.isDueToEvaluationOrder(tree, compared)) counts.evaluationOrder++;
  else report([statement], compared);
}

async function compareScene(scene: readonly Tree[]): Promise<void> {
  const answers = await comparison.play(scene);
  const last = answers.at(-1);
  if (last === undefined) return;
  if (isSame(last)) {
    counts.same += answers.length;
    recorder.scene(
      scene,
      answers.map((each) => each.theirs),
    );
  } else if (isExplained(last)) return;
  else if (await comparison.isSceneDueToEvaluationOrder(scene.slice(0, answers.length), last)) {
    counts.evaluationOrder++;
  } else {
    const least = await comparison.smallestScene(scene.slice(0, answers.length), last);
    const shown = (await comparison.play(least)).at(-1) ?? last;
    if (await comparison.isSceneDueToEvaluationOrder(least, shown)) counts.evaluationOrder++;
    else
      report(
        least.map((tree) => ({ text: render(tree) })),
        shown,
      );
  }
}

async function compareReports(count: number, isSplit: boolean): Promise<void> {
  const { tables, tuning } = generator.reportSchema();
  const made: Recorded[] = [];
  for (const text of [...tables, ...tuning]) {
    made.push({ text, answer: (await compare({ text })) ?? '' });
  }
  recorder.prepare(made);
  if (isSplit) await ours.query(SPLIT_REPORT_TABLE);
  const before = counts.different;
  for (let i = 0; i < count; i++) await compareQuery(generator.report());
  if (counts.different > before) {
    process.stdout.write(`-- after: ${[...tables, ...tuning].join('; ')}\n`);
  }
}

async function compareCopies(count: number): Promise<void> {
  const statements: Statement[] = [
    { text: 'drop table if exists c' },
    { text: 'create table c (a int, b text)' },
  ];
  for (let i = 0; i < count; i++) {
    const look = [{ text: 'select * from c order by a, b' }, { text: 'delete from c' }];
    statements.push(generator.copy(), ...look);
  }
  for (const statement of statements) {
    const answer = await compare(statement);
    if (answer !== undefined) recorder.copy({ ...statement, answer });
  }
}

async function compareSchema(isSplit: boolean): Promise<void> {
  const queries = Number(values.queries);
  await makeSchema();
  for (let i = 0; i < queries; i++) await compareQuery(generator.query());
  await compareReports(Number(values.reports), isSplit);
  await compareCopies(queries / 10);
  for (let i = 0; i < Number(values.scenes); i++) await compareScene(generator.scene());
}

const schemas = values.story === undefined && !isPostgres18 ? Number(values.schemas) : 0;
for (let schema = 0; schema < schemas; schema++) {
  const seed = Number(values.seed) + schema;
  const before = counts.different;
  await shrunkIfEven(seed, () => compareSchema(schema % 4 >= 2));
  if (counts.different > before && seed % 2 === 0)
    process.stdout.write(`-- above: with the shrunk thresholds of seed ${seed}\n`);
}

if (values.explained) {
  for (const [what, count] of explained) process.stdout.write(`${count} times: ${what}\n`);
}
if (values.record !== undefined) fs.writeFileSync(values.record, recorder.text());
if (schemas > 0) {
  process.stdout.write(
    `seed ${values.seed}, ${queryCount} queries; statements: ${counts.same} same, ${counts.refused} refused, ${counts.intended} intended, ${counts.evaluationOrder} due to evaluation order, ${counts.different} different\n`,
  );
}
counts.different += await runStories(
  { ours, theirs },
  {
    seed: Number(values.seed),
    generators,
    shrinkPlaysMax: Number(values.shrinks),
    count: Number(values.stories ?? (values.minutes === undefined ? 100 : Infinity)),
    minutes: Number(values.minutes ?? Infinity),
    listsExplained: values.explained,
    recordDirectory: values['record-stories'],
  },
);
ours.close();
theirs.close();
await server.close();
process.exitCode = counts.different + internalErrors.count === 0 ? 0 : 1;
