/**
 * `quorate bench vectors` compares the vector index with both of pgvector's. Each index gets the lowest search setting
 * that reaches the wanted recall, starting from the default. One client sends the queries, to each node in turn.
 */
import { must } from '../../base/assert.ts';
import { QuorateError } from '../../base/errors.ts';
import { meanTimeUs, timeMs } from '../driver/wait.ts';
import type { VectorBenchFlags } from '../flags/workload-flags.ts';
import { withRunner } from '../runner.ts';
import { spreadOf } from '../statistics.ts';
import { startTable } from '../table.ts';
import type { Session, Statement } from '../workload.ts';
import { clusteredVectors } from './clustered-vectors.ts';
import { wordVectors } from './word-vectors.ts';

const RECALL_MIN = 0.95;
const NEAREST = 10;
const TIMED_QUERIES = 1000;
const CHECKED_QUERIES = 100;
const COPY_ROWS = 2000;
const OPERATORS = new Map([
  ['l2', '<->'],
  ['cosine', '<=>'],
  ['ip', '<#>'],
]);

const METHODS = {
  hnsw: { setting: 'hnsw.ef_search', values: [40, 60, 80, 120, 160, 240, 400, 1000] },
  ivfflat: { setting: 'ivfflat.probes', values: [1, 2, 3, 4, 6, 8, 12, 16, 32, 64, 128] },
};

type Answers = readonly (readonly unknown[])[];

interface Setup {
  readonly flags: VectorBenchFlags;
  readonly dimensions: number;
  readonly draw: () => string;
  readonly operatorClass: string;
  readonly statements: { readonly plain: Statement; readonly filtered: Statement };
}

interface Workload extends Setup {
  readonly checked: readonly string[];
  readonly exact: { readonly plain: Answers; readonly filtered: Answers };
}

export async function runVectorsCommand(flags: VectorBenchFlags): Promise<number> {
  const setup = setupOf(flags);
  const configuration = "maintenance_work_mem = '1GB'";
  return withRunner(flags, async (runner) => {
    const theirs = await runner.sessions(
      await runner.postgres('', { version: '18', configuration }),
    );
    const ours = await runner.sessions(await runner.quorate({ nodes: flags.nodes }));
    await compare(setup, ours, theirs);
    return 0;
  });
}

function setupOf(flags: VectorBenchFlags): Setup {
  const { distance = 'l2', embeddings, dimensions, rows } = flags;
  const operator = OPERATORS.get(distance);
  if (operator === undefined)
    throw new QuorateError('config', `--distance must be l2, cosine or ip, not "${distance}"`);
  const order = `ORDER BY v ${operator} $1 LIMIT ${NEAREST}`;
  return {
    flags,
    ...(embeddings === undefined
      ? { dimensions, draw: clusteredVectors(flags) }
      : wordVectors(embeddings, rows)),
    operatorClass: `vector_${distance}_ops`,
    statements: {
      plain: { name: 'plain', text: `SELECT id FROM items ${order}` },
      filtered: { name: 'filtered', text: `SELECT id FROM items WHERE id % 20 = 0 ${order}` },
    },
  };
}

async function compare(
  setup: Setup,
  ours: readonly Session[],
  theirs: readonly Session[],
): Promise<void> {
  const { flags, dimensions, draw, statements } = setup;
  const both = (run: (session: Session) => Promise<unknown>): Promise<unknown> =>
    Promise.all([ours, theirs].map(([first]) => run(must(first))));
  await both((each) =>
    each.query(
      `CREATE EXTENSION vector; CREATE TABLE items (id int PRIMARY KEY, v vector(${dimensions}))`,
    ),
  );
  for (let from = 0; from < flags.rows; from += COPY_ROWS) {
    const lines = Array.from(
      { length: Math.min(COPY_ROWS, flags.rows - from) },
      (_, i) => `${from + i}\t${draw()}\n`,
    );
    await both((each) => each.copyIn('COPY items FROM STDIN', lines));
  }
  await both((each) => each.query('ANALYZE items'));
  const checked = Array.from({ length: CHECKED_QUERIES }, draw);
  const plain = (await search(theirs, statements.plain, checked)).answers;
  const filtered = (await search(theirs, statements.filtered, checked)).answers;
  const workload = { ...setup, checked, exact: { plain, filtered } };
  const columns = ['build s', 'setting', 'recall', 'query ms', 'filtered recall', 'filtered ms'];
  const printRow = startTable(['system and index', ...columns]);
  printRow(['Quorate', ...(await measure(workload, ours, 'hnsw'))]);
  for (const method of ['ivfflat', 'hnsw'] as const)
    printRow([`pgvector ${method}`, ...(await measure(workload, theirs, method))]);
}

async function measure(
  { flags, draw, operatorClass, statements, checked, exact }: Workload,
  sessions: readonly Session[],
  method: keyof typeof METHODS,
): Promise<string[]> {
  const { setting, values } = METHODS[method];
  const first = must(sessions[0]);
  // pgvector's manual recommends this number of lists.
  const options = method === 'ivfflat' ? `WITH (lists = ${Math.ceil(flags.rows / 1000)})` : '';
  await first.query('DROP INDEX IF EXISTS nearest');
  const create = `CREATE INDEX nearest ON items USING ${method} (v ${operatorClass}) ${options}`;
  const buildSeconds = (await timeMs(() => first.query(create))) / 1000;
  let tuned = { value: 0, recall: 0 };
  for (const value of values) {
    for (const each of sessions) await each.query(`SET ${setting} = ${value}`);
    tuned = {
      value,
      recall: recallOf((await search(sessions, statements.plain, checked)).answers, exact.plain),
    };
    if (tuned.recall >= RECALL_MIN) break;
  }
  const searchNew = (length: number) =>
    search(sessions, statements.plain, Array.from({ length }, draw));
  if (flags.warmup > 0) await meanTimeUs(flags.warmup * 1000, () => searchNew(CHECKED_QUERIES));
  const timed = await searchNew(TIMED_QUERIES);
  const filtered = await search(sessions, statements.filtered, checked);
  return [
    buildSeconds.toFixed(1),
    String(tuned.value),
    tuned.recall.toFixed(3),
    timed.medianMs.toFixed(2),
    recallOf(filtered.answers, exact.filtered).toFixed(3),
    filtered.medianMs.toFixed(2),
  ];
}

async function search(
  sessions: readonly Session[],
  statement: Statement,
  queries: readonly string[],
): Promise<{ answers: Answers; medianMs: number }> {
  const answers: unknown[][] = [];
  const times: number[] = [];
  for (const [i, query] of queries.entries()) {
    const session = must(sessions[Math.floor((i * sessions.length) / queries.length)]);
    const startMs = performance.now();
    const { rows } = await session.execute(statement, [query]);
    times.push(performance.now() - startMs);
    answers.push(rows.map(([id]) => id));
  }
  return { answers, medianMs: spreadOf(times).median };
}

function recallOf(answers: Answers, exact: Answers): number {
  return (
    exact.flatMap((ids, i) => ids.filter((id) => answers[i]?.includes(id))).length /
    exact.flat().length
  );
}
