/** The applications that `npm run clients -- --applications` tests, and how one of them is run. */
import { randomUUID } from 'node:crypto';
import pg from 'pg';
import { airflow } from './airflow.ts';
import { dbos } from './dbos.ts';
import { directus } from './directus.ts';
import type { Application, Runs } from './harness.ts';
import { Harness } from './harness.ts';
import { medusa } from './medusa.ts';
import { payload } from './payload.ts';
import { prefect } from './prefect.ts';
import type { Address } from './proxy.ts';
import { redmine } from './redmine.ts';
import { strapi } from './strapi.ts';
import { tryton } from './tryton.ts';
import { unleash } from './unleash.ts';
import { vendure } from './vendure.ts';

export const APPLICATIONS: readonly Application[] = [
  airflow,
  dbos,
  directus,
  medusa,
  payload,
  prefect,
  redmine,
  strapi,
  tryton,
  unleash,
  vendure,
];

/**
 * Runs the application in a new database of the server at `serverUrl`, and returns whether it passed. The application's
 * connections are spread over `nodes`.
 */
export async function driveApplication(
  { name, drive, mode, isStrict = false }: Application,
  { serverUrl, nodes, ...runs }: Runs & { serverUrl: string; nodes: readonly Address[] },
): Promise<boolean> {
  const database = `clients_${name}`;
  const url = new URL(serverUrl);
  url.pathname = database;
  const login = new URL(url);
  await query(serverUrl, `DROP DATABASE IF EXISTS ${database}`);
  if (isStrict) {
    [login.username, login.password] = [database, randomUUID()];
    await query(serverUrl, `DROP ROLE IF EXISTS ${database}`);
    await query(serverUrl, `CREATE ROLE ${database} LOGIN CREATEDB PASSWORD '${login.password}'`);
  }
  await query(serverUrl, `CREATE DATABASE ${database} ${isStrict ? `OWNER ${database}` : ''}`);
  if (mode !== undefined) await setMode(serverUrl, database, mode);
  const harness = new Harness(runs, isStrict);
  try {
    await harness.connect(login.href, nodes);
    await drive(harness);
  } catch (error) {
    console.log(`  ${String(error)}`);
    harness.isPassed = false;
  } finally {
    await harness.stop();
  }
  await printConflicts(url.href);
  return harness.isPassed;
}

/** Does nothing on PostgreSQL, which has no concurrency modes. */
async function setMode(serverUrl: string, database: string, mode: string): Promise<void> {
  const [setting] = await query(
    serverUrl,
    "SELECT current_setting('concurrency_mode', true) AS mode",
  );
  if (setting?.mode === null) return;
  const statement = `ALTER DATABASE ${database} SET concurrency_mode = ${pg.escapeLiteral(mode)}`;
  await query(serverUrl, statement);
  console.log(`  ${statement}`);
}

/** Prints every `40001`, including those of background jobs and those that the application handled. */
export async function printConflicts(url: string): Promise<void> {
  const [view] = await query(url, "SELECT to_regclass('pg_stat_conflicts') AS name");
  if (view?.name === null) return;
  const rows = await query(
    url,
    `SELECT relname, query, failures FROM pg_stat_conflicts JOIN pg_database d ON d.oid = dbid
     WHERE datname = current_database() AND failures > 0 ORDER BY failures DESC`,
  );
  for (const { relname, query: text, failures } of rows) {
    const statement = String(text).replaceAll(/\s+/gu, ' ');
    const shortened = statement.replace(/^(.{60}).{4,}(.{200})$/u, '$1 … $2');
    console.log(`  40001 ${failures} times on ${relname ?? 'an unknown table'}: ${shortened}`);
  }
}

async function query(url: string, text: string): Promise<Record<string, string | null>[]> {
  const client = new pg.Client(url);
  await client.connect();
  try {
    return (await client.query(text)).rows;
  } finally {
    await client.end();
  }
}
