/**
 * Creates the V8 bytecode caches for the bundled scripts (`cached-script.ts`) when the package is built or first used.
 * V8 compiles a function on its first call, so database.cjs first runs some common statements on an in-memory cluster.
 */
import fs from 'node:fs';
import path from 'node:path';
import * as errors from '../../base/errors.ts';
import type * as Testing from '../testing/index.ts';
import { readCache } from './bytecode-cache.ts';
import { runScript, warmUpMarkerOf } from './cached-script.ts';
import { packageRoot } from '../app/host/package.ts';

const DATABASE = path.join(packageRoot(), 'dist/src/bin/database.cjs');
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

/** What migration tools generate. Nearly every test process starts with a migration. */
const MIGRATION: readonly string[] = [
  'CREATE SCHEMA IF NOT EXISTS tool',
  'BEGIN',
  `CREATE TYPE "public"."state" AS ENUM('old', 'new')`,
  `CREATE TABLE IF NOT EXISTS "c" (
    "id" uuid DEFAULT gen_random_uuid() NOT NULL, "n" integer GENERATED ALWAYS AS IDENTITY, "a" integer DEFAULT 0,
    "state" "state" DEFAULT 'new', "name" varchar(9) DEFAULT '', "data" jsonb DEFAULT '{}'::jsonb, "tags" text[],
    "price" numeric(9, 2), "done" boolean DEFAULT false, "at" timestamp(3) with time zone DEFAULT CURRENT_TIMESTAMP,
    CONSTRAINT "c_pk" PRIMARY KEY("id"), CONSTRAINT "c_name" UNIQUE("name", "a"))`,
  `DO $$ BEGIN
    ALTER TABLE "c" ADD CONSTRAINT "c_a" FOREIGN KEY ("a") REFERENCES "public"."a"("id")
      ON DELETE cascade ON UPDATE no action;
  EXCEPTION WHEN duplicate_object THEN null; END $$`,
  'CREATE INDEX IF NOT EXISTS "c_at" ON "c" USING btree ("a", "at" DESC NULLS LAST)',
  `ALTER TABLE c ADD COLUMN note text NOT NULL DEFAULT 'none', ADD CHECK (a >= 0)`,
  'ALTER TABLE c ALTER COLUMN a SET NOT NULL, ALTER COLUMN price TYPE bigint, DROP COLUMN tags',
  'ALTER TABLE c RENAME COLUMN note TO remark',
  `INSERT INTO c (a, name) VALUES (1, 'one')`,
  `UPDATE c SET remark = name WHERE price IS NULL`,
  'COMMIT',
  '-- A comment\nCREATE UNIQUE INDEX c_n ON c (n) WHERE done; DROP INDEX c_at',
  'CREATE INDEX ON c (state)',
  'TRUNCATE c',
];

export async function makeCaches(): Promise<void> {
  for (const file of [DATABASE, NODE]) {
    if (readCache(file, fs.readFileSync(file)) !== undefined) continue;
    await makeCache(file);
    fs.rmSync(warmUpMarkerOf(file), { force: true });
  }
}

export async function makeCache(file: string): Promise<void> {
  const shared = { 'quorate:errors': errors };
  const database = runScript(DATABASE, shared);
  if (path.basename(file) === path.basename(NODE)) {
    runScript(NODE, { ...shared, './database.cjs': database.exports }).saveCache();
    return;
  }
  await warmUp(database.exports as typeof Testing);
  database.saveCache();
}

async function warmUp({ createCluster }: typeof Testing): Promise<void> {
  const cluster = await createCluster();
  for (const [text, ...parameters] of STATEMENTS) await cluster.query(text, parameters);
  for (const text of MIGRATION) await cluster.query(text);
  const fork = await cluster.fork();
  await fork.query('SELECT * FROM a');
  await fork.reset();
  await fork.close();
  await cluster.close();
}
