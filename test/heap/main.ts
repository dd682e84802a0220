/**
 * Creates, uses and drops objects and sessions on two nodes in this process, with virtual time. Prints as JSON by how
 * many bytes the heap has grown, and where. The argument is the number of measured rounds.
 */
import assert from 'node:assert';
import { once } from 'node:events';
import process from 'node:process';
import pg from 'pg';
import { createCluster } from '../../src/testing/index.ts';
import { type Census, takeCensus } from './heap-census.ts';
import { LIVES } from './object-lives.ts';
import { SESSIONS, type SessionLife } from './session-lives.ts';

const WARM_UP_ROUNDS = 3;
const IGNORED = new Set([
  // The simulated disks, and the storage layer, which keeps the history of dropped data within its own shares.
  'SimDisk',
  'MemEngine',
  'MvccStore',
  'RaftLog',
  'RaftLogStore',
  // Dropped tables that wait for `--history` to pass, and the marks that measure that time.
  'GarbageSweeper.#dropped',
  'DroppedSpans.#spans',
  'AgeMarks',
  // The outcomes of transactions, which a range keeps for a fixed time.
  'PlainOutcomes',
  // It keeps replaced entries until it merges its layers, so its size rises and falls.
  'LayeredMap',
  // Small entries for recent ids. They are bounded by count, but a short run does not reach the bounds.
  'spans',
  'sharedPaths',
  'SchemaInvalidations.#recent',
  'LeaderState.#lateLockers',
  'ParentLocks.#paths',
]);

const cluster = await createCluster({ nodes: 2, time: 'virtual' });

function clientOf(node: number, database: string, user?: string, isReplication = false): pg.Client {
  const url = new URL(cluster.node(node).url);
  url.pathname = database;
  url.username = user ?? url.username;
  if (isReplication) url.searchParams.set('replication', 'database');
  return new pg.Client(url.href).on('error', () => undefined);
}

async function runSession(node: number, database: string, life: SessionLife): Promise<void> {
  const client = clientOf(node, database, life.user, life.isReplication);
  let failure: pg.DatabaseError | undefined;
  try {
    await client.connect();
    for (const text of life.statements ?? []) await client.query(text);
  } catch (error) {
    if (!(error instanceof pg.DatabaseError)) throw error;
    failure = error;
  }
  assert.equal(failure?.code, life.failure, failure);
  if (life.unfinished !== undefined)
    await Promise.race([
      client.query(life.unfinished),
      once(client.connection, 'replicationStart'),
    ]);
  await client.end();
}

/** Node 2 runs the DDL. Node 1 leads the ranges, and also uses the objects. */
async function runRound(): Promise<void> {
  const home = 2;
  const run = (node: number, database: string, statements: readonly string[]): Promise<void> =>
    runSession(node, database, { statements });
  const lives = Object.values(LIVES);
  const uses = lives.map(({ use }) => use);
  await run(
    home,
    'lasting',
    lives.flatMap(({ create }) => create ?? []),
  );
  for (const node of cluster.nodes) await run(node, 'lasting', uses);
  await run(home, 'postgres', ['CREATE DATABASE brief TEMPLATE lasting']);
  await run(1, 'brief', uses);
  await run(home, 'postgres', ['DROP DATABASE brief']);
  for (const life of SESSIONS) await runSession(home, 'lasting', life);
  await run(home, 'lasting', lives.flatMap(({ drop }) => drop ?? []).reverse());
}

/** Waits first until the nodes have released their idle sequences. */
async function censusAtRest(): Promise<Census> {
  await cluster.query('SELECT pg_stat_statements_reset()');
  // A longer step would skip most timers.
  for (let i = 0; i < 8; i++) await cluster.advance('10s');
  return takeCensus(IGNORED);
}

const rounds = Number(process.argv[2]);
await cluster.query('CREATE ROLE barred NOLOGIN; CREATE EXTENSION pg_stat_statements');
await cluster.query('CREATE DATABASE lasting');
await runSession(1, 'lasting', { statements: ['CREATE EXTENSION coord'] });
for (let round = 0; round < WARM_UP_ROUNDS; round++) await runRound();
const before = await censusAtRest();
for (let round = 0; round < rounds; round++) await runRound();
const after = await censusAtRest();
await cluster.close();

const growth = [...new Set([...before.keys(), ...after.keys()])]
  .map((owner) => [owner, (after.get(owner) ?? 0) - (before.get(owner) ?? 0)] as const)
  .sort((a, b) => b[1] - a[1]);
const bytes = growth.reduce((sum, each) => sum + each[1], 0);
process.stdout.write(JSON.stringify({ bytes, largest: Object.fromEntries(growth.slice(0, 15)) }));
