/** Runs the SQL and JavaScript examples of every page, in page order, in an empty database of a new cluster. */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { promisify } from 'node:util';
import pg from 'pg';
import { expect, it } from 'vitest';
import { createCluster } from '../../src/testing/index.ts';
import { startLocalServer } from '../support/local-server.ts';
import { ROOT } from '../support/project-root.ts';
import type { Example } from './examples.ts';
import { cellsOf, examplesOf, statementsOf } from './examples.ts';

const DEMO_URL = 'postgres://quorate@127.0.0.1:7432/postgres';
const AS_TEXT = { getTypeParser: () => (text: string) => text };

const FIRST_PAGES = [
  'README.md',
  'docs/guide/getting-started.md',
  'docs/guide/tracing.md',
  'docs/guide/transactions-and-retries.md',
];

interface Page {
  readonly file: string;
  readonly examples: readonly Example[];
}

function readPage(file: string): Page {
  return { file, examples: examplesOf(fs.readFileSync(path.join(ROOT, file), 'utf8')) };
}

const pages = fs
  .readdirSync(path.join(ROOT, 'docs'), { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.md'))
  .map((name) => path.join('docs', name))
  .concat('README.md')
  .sort()
  .map(readPage)
  .filter(({ examples }) => examples.length > 0);

async function runSql(client: pg.Client, { code, output }: Example, place: string): Promise<void> {
  let cells: string[][] = [];
  for (const { text, expectedError } of statementsOf(code)) {
    let failure: pg.DatabaseError | undefined;
    try {
      const results = await client.query<(string | null)[]>({ text, rowMode: 'array' });
      const { fields, rows } = [results].flat().at(-1) ?? results;
      const values = rows.map((row) => row.map((cell) => cell?.trim() ?? ''));
      cells = [fields.map(({ name }) => name), ...values];
    } catch (error) {
      if (!(error instanceof pg.DatabaseError)) throw error;
      failure = error;
    }
    expect.soft(failure?.code, `${place}: ${text}${failure?.message ?? ''}`).toBe(expectedError);
  }
  if (output !== undefined) expect.soft(cells, place).toEqual(cellsOf(output));
}

async function runProgram(url: string, { code, output }: Example, place: string): Promise<void> {
  const args = ['--input-type=module', '--eval', code.replaceAll(DEMO_URL, url)];
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: ROOT });
  if (output !== undefined) expect.soft(stdout, place).toBe(output);
}

function usesBackups({ code }: Example): boolean {
  return /^BACKUP /m.test(code);
}

/** The clusters of `quorate/testing` have no store for backups. */
async function startWithBackups(): Promise<{ url: string; close(): Promise<void> }> {
  const server = await startLocalServer();
  return { url: DEMO_URL.replace('7432', String(server.port)), close: () => server.close() };
}

it('finds examples in the README and in every part of the manual', () => {
  const parts = new Set(pages.map(({ file }) => path.dirname(file)));
  expect([...parts]).toEqual([
    '.',
    'docs/guide',
    'docs/internals',
    'docs/operate',
    'docs/reference',
  ]);
});

/** Runs the examples of the pages, one page after the other, in one new database. */
async function runPages(chosen: readonly Page[]): Promise<void> {
  const hasBackups = chosen.some(({ examples }) => examples.some(usesBackups));
  const cluster = await (hasBackups ? startWithBackups() : createCluster());
  const client = new pg.Client({ connectionString: cluster.url, types: AS_TEXT });
  try {
    await client.connect();
    for (const { file, examples } of chosen) {
      for (const example of examples) {
        const place = `${file}:${example.line}`;
        if (example.language === 'sql') await runSql(client, example, place);
        else await runProgram(cluster.url, example, place);
      }
    }
  } finally {
    await client.end();
    await cluster.close();
  }
}

it.each(pages)('runs the examples of $file', (page) => runPages([page]));

it('runs the first pages of a new user in one database', () => runPages(FIRST_PAGES.map(readPage)));
