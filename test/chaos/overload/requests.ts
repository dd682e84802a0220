/** The tables of the overload scenario, and the kinds of requests that its clients choose from. */
import { setTimeout as pause } from 'node:timers/promises';
import { serialize } from 'pg-protocol';
import type { Random } from '../../../base/env/env.ts';
import { pick } from '../random-choice.ts';
import type { Answer, CountingClient } from './counting-client.ts';

export const USER = 'ann';
const ROWS = 20_000;
const MIB = 1 << 20;
/** The last one is the limit of a row at 512 MiB. */
const VALUE_BYTES = [100_000, 100_000, 500_000, MIB, MIB, 4 * MIB, 10 * MIB];
/** Most pauses are short. The longest one exceeds the silence that an upload is allowed. */
const PAUSES_MS = [0, 0, 0, 0, 100, 100, 1000, 1000, 3000, 8000];

export const SETUP = [
  `CREATE ROLE ${USER} LOGIN`,
  'CREATE TABLE wide (id int PRIMARY KEY, n int, body text)',
  `INSERT INTO wide SELECT i, i % 10, repeat(md5(i::text), 32) FROM generate_series(1, ${ROWS}) i`,
  'CREATE INDEX ON wide (n)',
  'CREATE TABLE documents (id int PRIMARY KEY, body text)',
  ...VALUE_BYTES.map(
    (bytes, i) => `INSERT INTO documents VALUES (${i}, repeat(md5('${i}'), ${bytes / 32}))`,
  ),
  'CREATE TABLE uploads (client int PRIMARY KEY, body text)',
  `CREATE TABLE loaded (client int DEFAULT current_setting('load.client')::int, id int, body text,
    PRIMARY KEY (client, id))`,
  `GRANT ALL ON wide, documents, uploads, loaded TO ${USER}`,
];

export interface Caller {
  readonly id: number;
  readonly client: CountingClient;
  readonly random: Random;
}

/** Resolves to the error of the request, or to undefined if it had the expected result. */
type Request = (caller: Caller) => Promise<string | undefined>;

export function pauseAtRandom(random: Random): Promise<void> {
  return pause(pick(random, PAUSES_MS));
}

/** Sends the parts, and pauses at random in the middle of sending, and before reading. */
async function exchange(
  { client, random }: Caller,
  parts: readonly Buffer[],
  ...tags: string[]
): Promise<string | undefined> {
  const { answer, socket } = client;
  const pausedAt = parts.length > 1 ? random.int(1, parts.length - 1) : -1;
  socket.pause();
  const reading = pauseAtRandom(random).then(() => socket.resume());
  for (const [i, part] of parts.entries()) {
    if (i === pausedAt) await pauseAtRandom(random);
    await client.send(part);
  }
  await reading;
  return errorOf(await answer, tags);
}

function errorOf({ error, tags }: Answer, expected: readonly string[]): string | undefined {
  const isRight = tags.join() === expected.join();
  return error ?? (isRight ? undefined : `WRONG ${tags.length} results, last "${tags.at(-1)}"`);
}

function query(caller: Caller, text: string, ...tags: string[]): Promise<string | undefined> {
  return exchange(caller, [serialize.query(text)], ...tags);
}

/** The clients share these messages, so that the load needs little memory. */
const BINDS = VALUE_BYTES.map((bytes) => serialize.bind({ values: ['u'.repeat(bytes)] }));
const EXECUTE = serialize.execute();
const SYNC = serialize.sync();

function upload(caller: Caller, text: string, tag: string): Promise<string | undefined> {
  const bind = pick(caller.random, BINDS);
  const cut = caller.random.int(1, bind.length - 1);
  const parts = [serialize.parse({ text }), bind.subarray(0, cut), bind.subarray(cut)];
  return exchange(caller, [...parts, Buffer.concat([EXECUTE, SYNC])], tag);
}

async function inBlock(
  caller: Caller,
  work: () => Promise<string | undefined>,
): Promise<string | undefined> {
  const { client } = caller;
  const error = (await client.request(serialize.query('BEGIN'))).error ?? (await work());
  const rolledBack = await client.request(serialize.query('ROLLBACK'));
  return error ?? rolledBack.error;
}

const COPIED_ROWS = 200;
const COPY_PARTS = Array.from({ length: 20 }, (_, part) => {
  const line = (_: unknown, i: number): string =>
    `${part * COPIED_ROWS + i}\t${'c'.repeat(1000)}\n`;
  return serialize.copyData(Buffer.from(Array.from({ length: COPIED_ROWS }, line).join('')));
});
const LOOKUPS = 200;
const PIPELINE_PART = Buffer.concat(
  Array.from({ length: LOOKUPS }, (_, i) => [
    serialize.bind({ values: [String(1 + i * 97)] }),
    EXECUTE,
  ]).flat(),
);

export const REQUESTS: Readonly<Record<string, Request>> = {
  scan: (caller) => {
    const rows = pick(caller.random, [200, 2000, ROWS]);
    return query(caller, `SELECT * FROM wide WHERE id <= ${rows}`, `SELECT ${rows}`);
  },
  'index scan': (caller) =>
    query(caller, `SELECT * FROM wide WHERE n = ${caller.id % 10}`, `SELECT ${ROWS / 10}`),
  sort: (caller) => {
    const rows = pick(caller.random, [200, 2000, ROWS]);
    return query(caller, `SELECT * FROM wide WHERE id <= ${rows} ORDER BY body`, `SELECT ${rows}`);
  },
  hash: (caller) => {
    const rows = pick(caller.random, [200, 2000, ROWS]);
    const text = `SELECT count(*) FROM wide WHERE id <= ${rows} GROUP BY body`;
    return query(caller, text, `SELECT ${rows}`);
  },
  cursor: (caller) =>
    inBlock(caller, async () => {
      const open = 'DECLARE c CURSOR FOR SELECT * FROM wide; FETCH 10 c';
      const error = await query(caller, open, 'DECLARE CURSOR', 'FETCH 10');
      return error ?? query(caller, 'FETCH 2000 c', 'FETCH 2000');
    }),
  'large value': (caller) => {
    const id = caller.random.int(0, VALUE_BYTES.length - 1);
    const output = pick(caller.random, ['body', 'md5(body)']);
    return query(caller, `SELECT ${output} FROM documents WHERE id = ${id}`, 'SELECT 1');
  },
  'large values': (caller) => query(caller, 'TABLE documents', `SELECT ${VALUE_BYTES.length}`),
  upload: (caller) => upload(caller, 'SELECT length($1::text)', 'SELECT 1'),
  'stored upload': async (caller) => {
    const text = `INSERT INTO uploads VALUES (${caller.id}, $1) ON CONFLICT (client) DO UPDATE SET body = excluded.body`;
    const error = await upload(caller, text, 'INSERT 0 1');
    return error ?? query(caller, `DELETE FROM uploads WHERE client = ${caller.id}`, 'DELETE 1');
  },
  'COPY out': (caller) => query(caller, 'COPY wide TO STDOUT', `COPY ${ROWS}`),
  'COPY in': (caller) =>
    inBlock(caller, () => {
      const parts = COPY_PARTS.slice(0, caller.random.int(1, COPY_PARTS.length));
      const copy = `SET LOCAL load.client = ${caller.id}; COPY loaded (id, body) FROM STDIN`;
      const messages = [serialize.query(copy), ...parts, serialize.copyDone()];
      return exchange(caller, messages, 'SET', `COPY ${parts.length * COPIED_ROWS}`);
    }),
  pipeline: (caller) => {
    const parts = Array.from({ length: caller.random.int(1, 5) }, () => PIPELINE_PART);
    const parse = serialize.parse({ text: 'SELECT * FROM wide WHERE id = $1' });
    const tags = Array.from({ length: parts.length * LOOKUPS }, () => 'SELECT 1');
    return exchange(caller, [parse, ...parts, SYNC], ...tags);
  },
};
