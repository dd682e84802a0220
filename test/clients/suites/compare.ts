/**
 * Runs a library's test suite on PostgreSQL 15 and on the server under test, and compares the outcomes. The suite's
 * folder keeps its sources, and the log and outcomes of each server. PostgreSQL's outcomes are reused until the suite's
 * definition changes.
 */
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import pg from 'pg';
import { RealPostgres, SUPERUSER } from '../../support/real-postgres.ts';
import { FOLDER, prefixOf } from '../run/packages.ts';
import { unpackSource } from './debian-source.ts';
import type { Suite } from './suites.ts';
import { PYTHON } from './suites.ts';

/** The required share of the tests that pass on PostgreSQL. */
const REQUIRED_PERCENT = 99.5;

/** Maps the name of a test to `passed`, `failed` or `skipped`. */
type Outcomes = Readonly<Record<string, string>>;

/**
 * Prints the share of passed tests and the tests that differ, and returns whether the share is high enough. With
 * `isRerun`, the tests that passed in the previous run keep their outcome, and only the others run.
 */
export async function compareSuite(suite: Suite, url: string, isRerun: boolean): Promise<boolean> {
  fs.mkdirSync(fileOf(suite, '.'), { recursive: true });
  const version = await unpackSource(suite.source, fileOf(suite, 'source'));
  const expected = await passedOnPostgres(suite, version);
  const differing = (outcomes: Outcomes): string[] =>
    expected.filter((test) => outcomes[test] !== 'passed');
  const file = fileOf(suite, 'quorate.json');
  const previous = isRerun && fs.existsSync(file) ? (readJson(file) as Outcomes) : undefined;
  const selection = previous && differing(previous);
  const outcomes =
    selection?.length === 0
      ? { ...previous }
      : { ...previous, ...(await runSuite(suite, 'quorate', url, selection)) };
  fs.writeFileSync(file, JSON.stringify(outcomes));
  const failed = differing(outcomes);
  const passed = expected.length - failed.length;
  const percent = (100 * passed) / expected.length;
  const lines = [
    `${suite.name} ${version}: ${passed} of the ${expected.length} tests that pass on PostgreSQL (${percent.toFixed(2)} %)`,
    ...(selection === undefined
      ? []
      : [`  only ${selection.length} tests were repeated; the others passed in earlier runs`]),
    ...failed.map((test) => `  ${outcomes[test] ?? 'not run'}: ${test}`),
    `  log: ${fileOf(suite, 'quorate.log')}`,
  ];
  process.stdout.write(`${lines.join('\n')}\n`);
  return percent >= REQUIRED_PERCENT;
}

async function passedOnPostgres(suite: Suite, version: string): Promise<readonly string[]> {
  const definition = JSON.stringify([version, suite.setup, suite.args('')]);
  const hash = createHash('sha256').update(definition).digest('hex').slice(0, 8);
  const file = fileOf(suite, `postgres-${hash}.json`);
  if (fs.existsSync(file)) return readJson(file) as string[];
  const postgres = await RealPostgres.start('15', 'host all all 127.0.0.1/32 trust');
  try {
    const url = `postgres://${SUPERUSER}@127.0.0.1:${postgres.port}/postgres`;
    const outcomes = await runSuite(suite, 'postgres', url);
    const passed = Object.keys(outcomes).filter((test) => outcomes[test] === 'passed');
    if (passed.length === 0)
      throw new Error(`no test passed on PostgreSQL; see ${fileOf(suite, 'postgres.log')}`);
    fs.writeFileSync(file, JSON.stringify(passed));
    return passed;
  } finally {
    await postgres.stop();
  }
}

async function runSuite(
  suite: Suite,
  server: 'postgres' | 'quorate',
  serverUrl: string,
  selection?: readonly string[],
): Promise<Outcomes> {
  const database = `clients_${suite.name.replace('-', '_')}`;
  const url = new URL(serverUrl);
  url.pathname = database;
  await execute(serverUrl, [`DROP DATABASE IF EXISTS ${database}`, `CREATE DATABASE ${database}`]);
  await execute(url.href, [suite.setup]);
  const cwd = fileOf(suite, 'source');
  const env = {
    ...process.env,
    PGHOST: url.hostname,
    PGPORT: url.port,
    PGUSER: decodeURIComponent(url.username),
    PGPASSWORD: decodeURIComponent(url.password),
    PGDATABASE: database,
    PYTHONPATH: [path.join(cwd, suite.library), path.join(FOLDER, 'suites')].join(path.delimiter),
    // Some test names depend on the order of a set.
    PYTHONHASHSEED: '0',
    SUITE_OUTCOMES: fileOf(suite, `${server}.jsonl`),
    SUITE_SELECTION: selection === undefined ? '' : fileOf(suite, 'selection.json'),
  };
  if (selection !== undefined) fs.writeFileSync(env.SUITE_SELECTION, JSON.stringify(selection));
  fs.writeFileSync(env.SUITE_OUTCOMES, '');
  const logFile = fileOf(suite, `${server}.log`);
  const log = fs.openSync(logFile, 'w');
  const python = path.join(prefixOf(PYTHON), 'bin/python');
  const child = spawn(python, suite.args(url.href), { cwd, env, stdio: ['ignore', log, log] });
  fs.closeSync(log);
  await once(child, 'close');
  const lines = fs.readFileSync(env.SUITE_OUTCOMES, 'utf8').split('\n').slice(0, -1);
  // Exit code 1 means that some tests failed.
  if (lines.length === 0 || (child.exitCode !== 0 && child.exitCode !== 1))
    throw new Error(`${suite.name} did not run to its end; see ${logFile}`);
  // A failed teardown is recorded after the test's own outcome, and replaces it.
  return Object.fromEntries(lines.map((line) => JSON.parse(line) as [string, string]));
}

async function execute(url: string, statements: readonly string[]): Promise<void> {
  const client = new pg.Client({ connectionString: url });
  await client.connect();
  try {
    for (const statement of statements) await client.query(statement);
  } finally {
    await client.end();
  }
}

function fileOf({ name }: Suite, file: string): string {
  return path.join(prefixOf({ ...PYTHON, name }), file);
}

function readJson(file: string): unknown {
  return JSON.parse(fs.readFileSync(file, 'utf8'));
}
