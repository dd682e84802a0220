/**
 * Creates the V8 bytecode caches for the bundled scripts (`cached-script.ts`) when the package is built or first used.
 * V8 compiles a function on its first call, so testing.cjs first runs some common statements on an in-memory cluster.
 */
import fs from 'node:fs';
import path from 'node:path';
import * as errors from '../../base/errors.ts';
import type * as Testing from '../testing/index.ts';
import { cacheFileOf, runScript } from './cached-script.ts';
import { packageRoot } from '../app/host/package.ts';

const TESTING = path.join(packageRoot(), 'dist/src/testing/testing.cjs');
const NODE = path.join(packageRoot(), 'dist/src/bin/node.cjs');

/** Each added statement makes every startup slightly slower, and its own first execution much faster. */
const STATEMENTS: readonly (readonly [text: string, ...parameters: unknown[]])[] = [
  ['SELECT 1'],
  ['CREATE TABLE a (id int PRIMARY KEY, name text NOT NULL UNIQUE, at timestamptz DEFAULT now())'],
  ['CREATE TABLE b (id serial PRIMARY KEY, a int REFERENCES a, n bigint CHECK (n > 0))'],
  ["INSERT INTO a VALUES (1, 'one'), (2, 'two')"],
  ['INSERT INTO b (a, n) VALUES ($1, $2) RETURNING id', 1, 2],
  // A repeated statement takes a shorter path.
  ['INSERT INTO b (a, n) VALUES ($1, $2) RETURNING id', 1, 3],
  ['INSERT INTO b (a, n) VALUES ($1, $2) RETURNING id', 1, 4],
  ['SELECT * FROM a WHERE id = $1', 1],
  ['BEGIN; UPDATE b SET n = n + 1 WHERE id = 1; DELETE FROM a WHERE id = 2; COMMIT'],
  ['SELECT name, count(*) FROM a JOIN b ON b.a = a.id GROUP BY name ORDER BY name LIMIT 1'],
];

export async function makeCaches(): Promise<void> {
  for (const file of [TESTING, NODE]) {
    if (!fs.existsSync(cacheFileOf(file))) await makeCache(file);
  }
}

export async function makeCache(file: string): Promise<void> {
  const shared = { 'quorate:errors': errors };
  const testing = runScript(TESTING, shared);
  if (path.basename(file) === path.basename(NODE)) {
    runScript(NODE, { ...shared, './testing.cjs': testing.exports }).saveCache();
    return;
  }
  await warmUp(testing.exports as typeof Testing);
  testing.saveCache();
}

async function warmUp({ createCluster }: typeof Testing): Promise<void> {
  const cluster = await createCluster();
  for (const [text, ...parameters] of STATEMENTS) await cluster.query(text, parameters);
  const fork = await cluster.fork();
  await fork.query('SELECT * FROM a');
  await fork.reset();
  await fork.close();
  await cluster.close();
}
