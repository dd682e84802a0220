/**
 * `npm run bench -- vectors` compares the vector index with both of pgvector's. Each index gets the lowest search
 * setting that reaches the wanted recall, starting from the default. One client sends the queries, to each node in
 * turn.
 */
import { must } from '../../base/assert.ts';
import { QuorateError } from '../../base/errors.ts';
import { meanTimeUs, timeMs } from '../driver/wait.ts';
import type { VectorBenchFlags } from '../flags/workload-flags.ts';
import { withRunner } from '../runner.ts';
import { spreadOf } from '../statistics.ts';
import { startTable } from '../table.ts';
import type { Session, Statement } from '../workload.ts';
import { clusteredVectors, wordVectors } from './vectors.ts';

const RECALL_MIN = 0.95;
const NEAREST = 10;
const TIMED_QUERIES = 1000;
const CHECKED_QUERIES = 100;
const COPY_ROWS = 2000;
const OPERATORS = new Map(Object.entries({ l2: '<->', cosine: '<=>', ip: '<#>' }));
const COLUMNS = ['build s', 'setting', 'recall', 'query ms', 'filtered recall', 'filtered ms'];
const POSTGRES = { version: '18', configuration: "maintenance_work_mem = '1GB'" } as const;

const METHODS = {
  hnsw: { setting: 'hnsw.ef_search', values: [40, 60, 80, 120, 160, 240, 400, 1000] },
  ivfflat: { setting: 'ivfflat.probes', values: [1, 2, 3, 4, 6, 8, 12, 16, 32, 64, 128] },
};

type Answers = readonly (readonly unknown[])[];

export async function runVectorsCommand(flags: VectorBenchFlags): Promise<number> {
  const { distance = 'l2', embeddings, rows, warmup } = flags;
  const operator = OPERATORS.get(distance);
  if (operator === undefined)
    throw new QuorateError('config', `--distance must be l2, cosine or ip, not "${distance}"`);
  const draw = embeddings === undefined ? clusteredVectors(flags) : wordVectors(embeddings, rows);
  const drawMany = (length: number): string[] => Array.from({ length }, draw);
  const order = `ORDER BY v ${operator} $1 LIMIT ${NEAREST}`;
  const plain = { name: 'plain', text: `SELECT id FROM items ${order}` };
  const filtered = { name: 'filtered', text: `SELECT id FROM items WHERE id % 20 = 0 ${order}` };
  return withRunner(flags, async (runner) => {
    const theirs = await runner.sessions(await runner.postgres('', POSTGRES));
    const ours = await runner.sessions(await runner.quorate({ nodes: flags.nodes }));
    await load([must(ours[0]), must(theirs[0])], rows, drawMany);
    const checked = drawMany(CHECKED_QUERIES);
    const exact = (await search(theirs, plain, checked)).answers;
    const exactFiltered = (await search(theirs, filtered, checked)).answers;
    const printRow = startTable(['system and index', ...COLUMNS]);
    const indexes = [
      ['Quorate', ours, 'hnsw'],
      ['pgvector ivfflat', theirs, 'ivfflat'],
      ['pgvector hnsw', theirs, 'hnsw'],
    ] as const;
    for (const [name, sessions, method] of indexes) {
      const first = must(sessions[0]);
      // pgvector's manual recommends this number of lists.
      const options = method === 'ivfflat' ? `WITH (lists = ${Math.ceil(rows / 1000)})` : '';
      await first.query('DROP INDEX IF EXISTS nearest');
      const create = `CREATE INDEX nearest ON items USING ${method} (v vector_${distance}_ops) ${options}`;
      const buildMs = await timeMs(() => first.query(create));
      let [value, recall] = [0, 0];
      for (value of METHODS[method].values) {
        for (const each of sessions) await each.query(`SET ${METHODS[method].setting} = ${value}`);
        recall = recallOf((await search(sessions, plain, checked)).answers, exact);
        if (recall >= RECALL_MIN) break;
      }
      const searchNew = (count: number) => search(sessions, plain, drawMany(count));
      if (warmup > 0) await meanTimeUs(warmup * 1000, () => searchNew(CHECKED_QUERIES));
      const timed = await searchNew(TIMED_QUERIES);
      const { answers, medianMs } = await search(sessions, filtered, checked);
      const ofPlain = [recall.toFixed(3), timed.medianMs.toFixed(2)];
      const ofFiltered = [recallOf(answers, exactFiltered).toFixed(3), medianMs.toFixed(2)];
      printRow([name, (buildMs / 1000).toFixed(1), String(value), ...ofPlain, ...ofFiltered]);
    }
    return 0;
  });
}

/** Loads the same vectors through each session. */
async function load(sessions: Session[], rows: number, drawMany: (count: number) => string[]) {
  const query = (text: string) => Promise.all(sessions.map((each) => each.query(text)));
  for (let from = 0; from < rows; from += COPY_ROWS) {
    const vectors = drawMany(Math.min(COPY_ROWS, rows - from));
    const columns = `id int PRIMARY KEY, v vector(${must(vectors[0]).split(',').length})`;
    if (from === 0) await query(`CREATE EXTENSION vector; CREATE TABLE items (${columns})`);
    const lines = vectors.map((vector, i) => `${from + i}\t${vector}\n`);
    await Promise.all(sessions.map((each) => each.copyIn('COPY items FROM STDIN', lines)));
  }
  await query('ANALYZE items');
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
  const hits = exact.flatMap((ids, i) => ids.filter((id) => answers[i]?.includes(id)));
  return hits.length / exact.flat().length;
}
