/**
 * `npm run clients` runs a small application for each real driver or ORM against a three-node cluster. By default it
 * runs the Node.js clients, and `--all` adds those of other languages. The results are written to the manual's table of
 * clients. The exit code is 1 if a client failed, or with `CI=true` if one could not be installed.
 *
 * `--applications` drives complete applications with concurrent users instead, `--count` times per operation. With
 * `--only TEXT`, an operation whose title lacks that text runs once per client, to create what later ones need. Each
 * database has the default `concurrency_mode`, unless `--mode` names another.
 *
 * `--suites` runs the test suites of Python libraries on PostgreSQL and on Quorate, and compares the outcomes. With
 * `--failed`, only the tests that differed in the previous run are repeated.
 *
 * `--url` runs the applications against another server, which shows whether a failure is the fault of the application
 * or of Quorate.
 *
 * `--migration` only moves Redmine from PostgreSQL to Quorate and back, with `--count` writes around each move.
 */
import { spawn } from 'node:child_process';
import process from 'node:process';
import { parseArgs } from 'node:util';
import pg from 'pg';
import { freePorts } from '../../support/free-ports.ts';
import { ProcessCluster } from '../../support/process-cluster.ts';
import { APPLICATIONS, driveApplication } from '../applications/applications.ts';
import type { Application } from '../applications/harness.ts';
import { CLIENT_COUNT } from '../applications/harness.ts';
import { migrateRedmine } from '../applications/redmine-migration.ts';
import { redmine } from '../applications/redmine.ts';
import type { Client } from './clients.ts';
import { CLIENTS, NODE_CLIENTS } from './clients.ts';
import type { Requirements } from './packages.ts';
import { FOLDER, installPackages, installedVersion } from './packages.ts';
import type { Result } from './results.ts';
import { writeResults } from './results.ts';
import { compareSuite } from '../suites/compare.ts';
import { DEBIAN_TOOLS, PYTHON, SUITES } from '../suites/suites.ts';

const POSTGRES_PORT = 5432;
const NODE_COUNT = 3;

const { values: options, positionals: names } = parseArgs({
  allowPositionals: true,
  options: {
    all: { type: 'boolean' },
    applications: { type: 'boolean' },
    count: { type: 'string', default: '100' },
    failed: { type: 'boolean' },
    migration: { type: 'boolean' },
    mode: { type: 'string' },
    only: { type: 'string', default: '' },
    suites: { type: 'boolean' },
    url: { type: 'string' },
  },
});

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}

function choose(): { clients: readonly Client[]; applications: readonly Application[] } {
  const known = [...CLIENTS, ...APPLICATIONS, ...SUITES].map(({ name }) => name);
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined) {
    throw new Error(`there is no client "${unknown}"; there are ${known.join(', ')}`);
  }
  const { all = false, applications = false } = options;
  if (names.length === 0 && !all && !applications && options.suites !== true)
    return { clients: NODE_CLIENTS, applications: [] };
  return {
    clients: CLIENTS.filter(({ name }) => all || names.includes(name)).filter(
      ({ usesEtcd }) => usesEtcd !== true || options.url === undefined,
    ),
    applications: APPLICATIONS.filter(({ name }) => applications || names.includes(name)),
  };
}

function requirementsOf(application: Application): Requirements[] {
  return application.alsoNeeds === undefined ? [application] : [application, application.alsoNeeds];
}

/** Recreates the `public` schema, so that each client starts with an empty one. */
async function emptySchema(url: string): Promise<void> {
  const client = new pg.Client({ connectionString: url });
  await client.connect();
  await client.query('DROP SCHEMA IF EXISTS public CASCADE; CREATE SCHEMA public');
  await client.end();
}

/** Runs the client's application. Returns its output if it fails, and undefined if it succeeds. */
function runApplication({ command }: Client, url: string): Promise<string | undefined> {
  const [program = '', ...args] = command;
  const child = spawn(program, [...args, url], { cwd: FOLDER, stdio: ['ignore', 'pipe', 'pipe'] });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk: Buffer) => (output += chunk.toString()));
  }
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code) => resolve(code === 0 ? undefined : output.trim()));
  });
}

/** Clients of etcd's API get a cluster of their own, because its port adds an extension that the others would see. */
async function runOnEtcdPorts(client: Client): Promise<string | undefined> {
  const ports = await freePorts(NODE_COUNT);
  const cluster = await ProcessCluster.start({
    nodes: NODE_COUNT,
    prepare: ({ id }) =>
      Promise.resolve({ prefix: [], flags: ['--etcd-port', String(ports[id - 1])] }),
  });
  try {
    const urls = cluster.nodes.map(({ id, host }) => `http://${host}:${ports[id - 1]}`);
    return await runApplication(client, urls.join(','));
  } finally {
    await cluster.stop();
  }
}

async function runClients(clients: readonly Client[], url: string): Promise<Result[]> {
  const results: Result[] = [];
  for (const client of clients) {
    const version = (await installedVersion(client, client.packages[0] ?? '')) ?? '';
    await emptySchema(url);
    const output = await (client.usesEtcd === true
      ? runOnEtcdPorts(client)
      : runApplication(client, url));
    const isPassed = output === undefined;
    print(`${client.name} ${version}: ${isPassed ? 'passes' : `fails\n${output}\n`}`);
    results.push({ client, version, isPassed });
  }
  return results;
}

const count = Number(options.count);
if (!Number.isInteger(count) || count < CLIENT_COUNT)
  throw new Error(`--count must be an integer of at least ${CLIENT_COUNT}`);
if (options.migration === true) {
  const needs = { ...redmine, packages: [...redmine.packages, 'pgbouncer', 'postgresql-15'] };
  const absent = (await installPackages([needs])).get(needs);
  if (absent !== undefined) throw new Error(`Debian's ${absent.join(', ')} must be installed`);
  const isPassed = await migrateRedmine(count);
  print(`migration: ${isPassed ? 'passes' : 'fails'}`);
  process.exit(isPassed ? 0 : 1);
}
const chosen = choose();
const suites = SUITES.filter(({ name }) => options.suites === true || names.includes(name));
if (suites.length > 0) {
  const [absent] = await installPackages([DEBIAN_TOOLS, PYTHON]);
  if (absent !== undefined)
    throw new Error(`the suites need ${absent[1].join(', ')} from ${absent[0].from}`);
}
const missing = await installPackages([
  ...chosen.clients,
  ...chosen.applications.flatMap(requirementsOf),
]);
for (const [{ name, from }, packages] of missing) {
  const source = from === 'debian' ? 'Debian' : from;
  print(`${name}: left out, because ${source}'s ${packages.join(', ')} must be installed`);
}
if (missing.size > 0 && process.env['CI'] === 'true') process.exit(1);
const clients = chosen.clients.filter((client) => !missing.has(client));
const applications = chosen.applications.filter(
  (application) => !requirementsOf(application).some((each) => missing.has(each)),
);
const cluster = options.url === undefined ? await ProcessCluster.start() : undefined;
try {
  const node = cluster?.node(2);
  const url = options.url ?? `postgres://postgres@${node?.host}:${node?.sqlPort}/postgres`;
  const results = await runClients(clients, url);
  if (cluster !== undefined && results.length > 0) writeResults(results);
  process.exitCode = results.every(({ isPassed }) => isPassed) ? 0 : 1;
  const { hostname, port } = new URL(url);
  const nodes = cluster?.nodes.map(({ host, sqlPort }) => ({ host, port: sqlPort })) ?? [
    { host: hostname, port: Number(port || POSTGRES_PORT) },
  ];
  for (const application of applications) {
    print(
      `${application.name} ${(await installedVersion(application, application.packages[0] ?? '')) ?? ''}`,
    );
    const isPassed = await driveApplication(
      { ...application, mode: options.mode },
      {
        serverUrl: url,
        nodes,
        count,
        only: options.only,
      },
    );
    print(`${application.name}: ${isPassed ? 'passes' : 'fails'}`);
    if (!isPassed) process.exitCode = 1;
  }
  for (const suite of suites) {
    const isPassed = await compareSuite(suite, url, options.failed === true);
    print(`${suite.name}: ${isPassed ? 'passes' : 'fails'}`);
    if (!isPassed) process.exitCode = 1;
  }
} finally {
  await cluster?.stop();
}
