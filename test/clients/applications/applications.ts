/** The applications that `npm run clients -- --applications` tests, and how one of them is run. */
import { once } from 'node:events';
import net from 'node:net';
import pg from 'pg';
import { freePort } from '../../support/free-ports.ts';
import type { ClusterNode } from '../../support/process-cluster.ts';
import { directus } from './directus.ts';
import type { Application, Runs } from './harness.ts';
import { Harness } from './harness.ts';
import { prefect } from './prefect.ts';
import { redmine } from './redmine.ts';
import { tryton } from './tryton.ts';
import { vendure } from './vendure.ts';

export const APPLICATIONS: readonly Application[] = [directus, prefect, redmine, tryton, vendure];

/** Runs the application in a new database of the server at `serverUrl`, and returns whether it passed. */
export async function driveApplication(
  { name, drive }: Application,
  { serverUrl, ...runs }: Runs & { serverUrl: string },
): Promise<boolean> {
  const database = `clients_${name}`;
  await query(serverUrl, `DROP DATABASE IF EXISTS ${database}`);
  await query(serverUrl, `CREATE DATABASE ${database}`);
  const url = new URL(serverUrl);
  url.pathname = database;
  const harness = new Harness(url.href, runs);
  try {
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

/** Starts a load balancer that spreads connections over the nodes, and returns its URL. It ends with this process. */
export async function startBalancer(nodes: readonly ClusterNode[]): Promise<string> {
  let accepted = 0;
  const server = net.createServer({ noDelay: true }, (client) => {
    const { host, sqlPort } = nodes[accepted++ % nodes.length]!;
    const node = net.connect({ host, port: sqlPort, noDelay: true });
    client.on('error', () => node.destroy()).pipe(node);
    node.on('error', () => client.destroy()).pipe(client);
  });
  const port = await freePort();
  await once(server.listen(port, '127.0.0.1').unref(), 'listening');
  return `postgres://postgres@127.0.0.1:${port}/postgres`;
}
