/**
 * Drops, renames and alters every object of random catalog graphs, and compares Quorate with PostgreSQL 15.
 *
 * `GRAPH_SEEDS=3,10..20` selects the graphs, and `GRAPH_EXAMPLES` how many differences are printed. `GRAPH_POSTGRES`
 * names an existing server, on which the test creates and drops the database `object_graphs` and two roles.
 */
import process from 'node:process';
import { expect, it, onTestFinished } from 'vitest';
import { startPostgres, whyNoPostgres } from '../../bench/peers/postgres.ts';
import { freePort } from '../support/free-ports.ts';
import { startLocalServer } from '../support/local-server.ts';
import type { Difference } from './object-graphs-comparison.ts';
import { GraphComparison, summarize } from './object-graphs-comparison.ts';
import { Observer } from './object-graphs-observer.ts';
import { IS_FULL_SIZE, shiftedSeed } from '../support/property-runs.ts';

const VERSION = '15';
const DATABASE = 'object_graphs';
const SEED_TIMEOUT_MS = 120_000;
/** Seeds that once found a difference. They run at full size, beside the one that rotates. */
const KNOWN_SEEDS = IS_FULL_SIZE ? [4, 8_200_019] : [];
const DEFAULT_SEEDS = [shiftedSeed(505), ...KNOWN_SEEDS].join();
const { GRAPH_SEEDS = DEFAULT_SEEDS, GRAPH_EXAMPLES = '10', GRAPH_POSTGRES } = process.env;

const seeds = GRAPH_SEEDS.split(',').flatMap((range) => {
  const [first = 0, last = first] = range.split('..').map(Number);
  if (!(first <= last)) throw new Error('GRAPH_SEEDS must look like 3,10..20');
  return Array.from({ length: last - first + 1 }, (_, i) => first + i);
});

/** Returns whether the test should run. In CI it always runs, and fails if PostgreSQL is missing. */
function wantsPostgres(): boolean {
  const reason = GRAPH_POSTGRES === undefined ? whyNoPostgres(VERSION) : undefined;
  if (reason === undefined || process.env.CI === 'true') return true;
  process.stderr.write(`skipped: the object graph test, because ${reason}\n`);
  return false;
}

async function postgresUrl(): Promise<string> {
  if (GRAPH_POSTGRES !== undefined) return GRAPH_POSTGRES;
  const postgres = await startPostgres({ port: await freePort(), standbys: 0, version: VERSION });
  onTestFinished(() => postgres.stop());
  return `postgres://bench@127.0.0.1:${postgres.port}/postgres`;
}

async function compare(seed: number, admin: Observer, url: string): Promise<readonly Difference[]> {
  const scratch = new URL(url);
  scratch.pathname = DATABASE;
  await admin.rows(`create database ${DATABASE} template template0`);
  const server = await startLocalServer();
  const postgres = new Observer(scratch.href);
  const quorate = new Observer(`postgres://quorate@127.0.0.1:${server.port}/postgres`);
  try {
    await Promise.all([postgres.connect(), quorate.connect()]);
    await postgres.rows('set jit = off');
    return await new GraphComparison(seed, [postgres, quorate]).run();
  } finally {
    // A subscription would keep the database from being dropped.
    await postgres.attempt('rollback');
    const { lines } = await postgres.attempt(
      'select subname from pg_subscription join pg_database d on d.oid = subdbid where datname = current_database()',
    );
    for (const name of lines) await postgres.attempt(`drop subscription ${name}`);
    await Promise.all([postgres.close(), quorate.close()]);
    await server.close();
    await admin.rows(`drop database ${DATABASE}`);
    await admin.rows('drop role if exists graphrole_1, graphrole_2');
  }
}

it.runIf(wantsPostgres())(
  'operations on interdependent objects have the same effects as in PostgreSQL',
  async () => {
    const url = await postgresUrl();
    const admin = await new Observer(url).connect();
    const differences: Difference[] = [];
    try {
      expect((await admin.rows('show server_version'))[0]).toMatch(new RegExp(`^${VERSION}\\.`));
      for (const seed of seeds) differences.push(...(await compare(seed, admin, url)));
    } finally {
      await admin.close();
    }
    if (differences.length > 0)
      expect.fail(`Quorate differs:\n${summarize(differences, Number(GRAPH_EXAMPLES))}`);
  },
  seeds.length * SEED_TIMEOUT_MS,
);
