/**
 * Follows an encrypted continuous backup to MinIO through the loss of its node, a dropped table and the loss of the
 * whole cluster, with the commands that an operator would use. Each test continues from the one before.
 */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { WireClient } from '../../src/app/client/wire-client.ts';
import { Command } from '../support/command.ts';
import { Minio, wantsMinio } from '../support/minio.ts';
import { ProcessCluster } from '../support/process-cluster.ts';
import { findProgram } from '../support/psql.ts';

const LOCATION = 's3://backups/prod';
const SCHEMA = fs.readFileSync(new URL('backup-schema.sql', import.meta.url), 'utf8');
const ROLES = `
  CREATE ROLE keeper; CREATE ROLE readers; CREATE ROLE ann LOGIN PASSWORD 'x' IN ROLE readers;
  ALTER ROLE ann SET search_path = app`;
const LEDGER = `
  CREATE TABLE ledger (id serial PRIMARY KEY, amount int NOT NULL);
  CREATE INDEX ON ledger (amount);
  ALTER TABLE ledger SPLIT AT VALUES (20)`;
/** One transaction on several tables and ranges, with inserts, an update and a delete. */
const WORK = `
  INSERT INTO ledger (amount) SELECT random() * 100 FROM generate_series(1, 2);
  UPDATE ledger SET amount = amount + 1 WHERE id = 1;
  DELETE FROM ledger WHERE id = currval('ledger_id_seq');
  CALL app.place(7)`;
const WORK_PAUSE_MS = 100;

let dir = '';
let minio: Minio;
let storeFlags: readonly string[];
let cluster: ProcessCluster;
let stopLoad: () => Promise<unknown> = () => Promise.resolve();

async function rows(sql: string, database?: string, nodeId = runningNode()) {
  const client = await cluster.connect(nodeId, undefined, database);
  const results = await client.query(sql).finally(() => client.close());
  return results.at(-1)?.rows ?? [];
}

async function value(sql: string, database?: string): Promise<string> {
  return (await rows(sql, database))[0]?.[0] ?? '';
}

function runningNode(): number {
  return cluster.nodes.find(({ id }) => cluster.isRunning(id))?.id ?? 0;
}

function url(): string {
  return `postgres://quorate@127.0.0.1:${cluster.node(runningNode()).sqlPort}/postgres`;
}

async function quorate(...args: string[]): Promise<[code: number | null, output: string]> {
  const command = new Command(args);
  await new Promise((resolve) => command.child.once('close', resolve));
  return [await command.exit, command.output];
}

function restore(...args: string[]): ReturnType<typeof quorate> {
  return quorate('restore', ...args, '--from', LOCATION, '--url', url());
}

async function job(): Promise<{ nodeId: number; restorableMs: number }> {
  const [[, , , nodeId, restorableTo] = []] = await rows('SHOW BACKUP JOBS');
  return { nodeId: Number(nodeId), restorableMs: Date.parse(restorableTo ?? '') };
}

function untilRestorable(time: string): Promise<unknown> {
  return cluster.until(
    `a backup of ${time}`,
    async () => (await job()).restorableMs > Date.parse(time),
  );
}

/** Dumps roles, definitions and rows. Sequences are left out, because a restore may skip their reserved values. */
async function dumpAll(): Promise<string[]> {
  const { stdout } = await promisify(execFile)('pg_dumpall', ['-d', url()], { maxBuffer: 1 << 26 });
  return stdout.split('\n').filter((line) => !/^\\(un)?restrict |pg_catalog\.setval\(/.test(line));
}

/** Runs `WORK` until the returned function is called. After an error, it continues on the next node. */
function startLoad(): () => Promise<void> {
  const stopped = new AbortController();
  const run = async (): Promise<void> => {
    let client: WireClient | undefined;
    for (let connections = 0; !stopped.signal.aborted;) {
      await pause(WORK_PAUSE_MS);
      try {
        client ??= await cluster.connect((connections++ % 3) + 1);
        await client.query(WORK);
      } catch {
        client?.destroy();
        client = undefined;
      }
    }
  };
  const running = run();
  return () => (stopped.abort(), running);
}

describe.skipIf(!wantsMinio() || !findProgram('psql'))('a continuous backup', () => {
  let dumpBeforeLoss: readonly string[];

  beforeAll(async () => {
    dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-backup-keys-'));
    minio = await Minio.start();
    const keyFlags = ['k1', 'other'].flatMap((name) => {
      fs.writeFileSync(path.join(dir, name), randomBytes(32).toString('hex'), { mode: 0o600 });
      return ['--backup-key', `${name}=${path.join(dir, name)}`];
    });
    storeFlags = [...minio.flags, ...keyFlags];
    cluster = await ProcessCluster.start({ flags: storeFlags });
    for (const sql of [ROLES, SCHEMA, LEDGER]) await rows(sql);
    stopLoad = startLoad();
  });

  afterAll(async () => {
    await stopLoad();
    await Promise.all([cluster.stop(), minio.stop()]);
    fs.rmSync(dir, { recursive: true });
  });

  it('continues on another node after kill -9', async () => {
    const flags = ['--continuous', '--key', 'k1', '--quiet', '--url', url()];
    expect(await quorate('backup', LOCATION, ...flags)).toEqual([0, '']);
    // This database is in no full backup.
    await rows('CREATE DATABASE shop OWNER keeper');
    await rows(SCHEMA, 'shop');
    const { nodeId: killed } = await job();
    await cluster.kill(killed);
    await cluster.until('the job to move', async () => ![0, killed].includes((await job()).nodeId));
  });

  it('restores a dropped table as of a second before', async () => {
    const before = await value("SELECT now() - interval '1 s'");
    await rows('DROP TABLE ledger');
    await stopLoad();
    const history = await rows(`SELECT * FROM ledger AS OF SYSTEM TIME '${before}' ORDER BY id`);
    expect(history.length).toBeGreaterThan(1);

    expect(await restore('table', 'ledger', '--as-of', before)).toEqual([0, expect.any(String)]);
    expect(await rows('SELECT * FROM ledger ORDER BY id')).toEqual(history);
    await rows(WORK);
  });

  it('is reported by the metrics and the doctor', async () => {
    const { httpPort } = cluster.node(runningNode());
    const metrics = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text();
    expect(metrics).toContain(`quorate_backup_restorable_age_seconds{location="${LOCATION}"} `);
    const [, report] = await quorate('doctor', '--http', `127.0.0.1:${httpPort}`);
    expect(report).toContain(`note: the newest restorable point in ${LOCATION} is `);
  });

  it('can be listed and verified after the cluster is destroyed', async () => {
    const now = await value('SELECT now()');
    [dumpBeforeLoss] = await Promise.all([dumpAll(), untilRestorable(now)]);
    await Promise.all(cluster.nodes.map(({ id }) => cluster.kill(id)));
    await cluster.stop();
    const [listed, verified] = await Promise.all([
      quorate('backup', 'list', LOCATION, ...storeFlags),
      quorate('backup', 'verify', LOCATION, '--deep', ...storeFlags),
      ProcessCluster.start({ nodes: 1, flags: storeFlags }).then((started) => (cluster = started)),
    ]);
    expect(listed).toEqual([0, expect.stringMatching(/restorable_from[^]*\(1 row\)/)]);
    expect(verified).toEqual([0, expect.stringContaining('segments')]);
  });

  it('changes nothing with a wrong key or a newer format', async () => {
    const empty = await dumpAll();
    expect(await restore('cluster', '--key', 'other')).toEqual([
      1,
      expect.stringContaining('key "other" does not decrypt the backup'),
    ]);
    await minio.request('PUT', 'backups/prod/manifests/format-999');
    expect(await restore('cluster')).toEqual([1, expect.stringContaining('has format 999')]);
    await minio.request('DELETE', 'backups/prod/manifests/format-999');
    expect(await dumpAll()).toEqual(empty);
  });

  it('restores everything into a cluster of another size', async () => {
    expect(await restore('cluster')).toEqual([0, expect.any(String)]);
    expect(await dumpAll()).toEqual(dumpBeforeLoss);
    for (const database of ['postgres', 'shop']) {
      expect(await rows('SELECT * FROM quorate_check_catalog()', database)).toEqual([]);
      const isAhead = "SELECT nextval('app.tickets') > max(ticket) FROM app.customers";
      expect(await value(isAhead, database)).toBe('t');
      await rows('CALL app.place(7)', database);
      expect(await value('SET ROLE ann; SELECT count(*) FROM app.customers', database)).toBe('10');
      await expectIndexed(database, 'app.customers', `tags @> '{"group": 3}'`);
      await expectIndexed(database, 'app.customers', "email = 'C7@example.test'::app.citext");
      await expectIndexed(database, 'app.notes', "to_tsvector('app.words', body) @@ 'order'");
    }
    await expectIndexed('postgres', 'ledger', 'amount BETWEEN 0 AND 10000');
    await rows(WORK);
  });

  it('names a missing segment, and restores nothing across the gap', async () => {
    const { text } = await minio.request('GET', 'backups?list-type=2&prefix=prod/manifests/');
    const [, segment = ''] = /<Key>prod\/([^<]*segment-0*1-\d+)</.exec(text) ?? [];
    await minio.request('DELETE', `backups/prod/${segment}`);
    const missing = [1, expect.stringContaining(`"${segment}" in "${LOCATION}" is missing`)];
    expect(await restore('database', 'shop', '--as', 'copy')).toEqual(missing);
    expect(await rows("SELECT 1 FROM pg_database WHERE datname = 'copy'")).toEqual([]);
    expect(await quorate('backup', 'verify', LOCATION, '--url', url())).toEqual(missing);
    expect(await quorate('backup', 'verify', LOCATION, ...storeFlags)).toEqual(missing);
  });
});

/** Checks that an index finds the same rows as a scan of the table. */
async function expectIndexed(database: string, table: string, condition: string): Promise<void> {
  const settings = 'SET search_path = app, public; SET enable_seqscan = off';
  const byIndex = `SELECT t::text FROM ${table} t WHERE ${condition} ORDER BY 1`;
  const byScan = `SELECT t::text FROM ${table} t WHERE CASE WHEN ${condition} THEN true END ORDER BY 1`;
  expect((await rows(`${settings}; EXPLAIN ${byIndex}`, database)).join()).toMatch(/_idx|_key/);
  const scanned = await rows(`${settings}; ${byScan}`, database);
  expect(scanned).not.toEqual([]);
  expect(await rows(`${settings}; ${byIndex}`, database)).toEqual(scanned);
}
