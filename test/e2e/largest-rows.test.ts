/** A node with 512 MiB accepts every row within its limit, and can then use it in every way. */
import { createHash, randomBytes } from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import pg from 'pg';
import { serialize } from 'pg-protocol';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { hasPrlimit, startCapped } from '../support/memory-cap.ts';
import type { ProcessCluster } from '../support/process-cluster.ts';
import { RawClient } from './raw-client.ts';

const LIMIT = 10 << 20;
const ROWS = 2;
const letters = (bytes: number): string => randomBytes(bytes).toString('base64').slice(0, bytes);

describe.skipIf(!hasPrlimit)('rows of 10 MiB at 512 MiB of memory', () => {
  let cluster: ProcessCluster;
  let db: pg.Client;
  let dir: string;

  beforeAll(async () => {
    dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-backups-'));
    cluster = await startCapped(1, ['--backup-dir', dir]);
    const { host, sqlPort: port } = cluster.first;
    db = new pg.Client({ host, port, user: 'quorate', database: 'quorate' });
    await db.connect();
  });

  afterAll(async () => {
    await db.end();
    await cluster.stop();
    fs.rmSync(dir, { recursive: true });
  });

  const hashesOf = async (table: string, type: string): Promise<unknown> =>
    (await db.query(`SELECT md5(${type === 'jsonb' ? 'v::text' : 'v'}) FROM ${table} ORDER BY id`))
      .rows;

  it.each<[name: string, type: string, make: () => string | Buffer]>([
    ['unicode', 'text', () => `€${letters(LIMIT - 3)}`],
    ['bytes', 'bytea', () => randomBytes(LIMIT)],
    [
      'document',
      'jsonb',
      () => `[${`{"id": 1, "name": "${letters(60)}"}, `.repeat(LIMIT / 110)}1]`,
    ],
  ])('reads, hashes, copies, streams and restores %s', async (name, type, make) => {
    onTestFinished(async () => {
      await db.query(`DROP TABLE IF EXISTS ${name}, copied, loaded, restored`);
    });
    await db.query(`CREATE TABLE ${name} (id int PRIMARY KEY, n int, v ${type})`);
    await db.query(`CREATE PUBLICATION ${name} FOR TABLE ${name}`);
    const plugins = ['test_decoding', 'wal2json', 'pgoutput'];
    for (const plugin of plugins)
      await db.query('SELECT pg_create_logical_replication_slot($1, $2)', [name + plugin, plugin]);
    const value = make();
    for (let id = 0; id < ROWS; id++)
      await db.query(`INSERT INTO ${name} VALUES ($1, 0, $2)`, [id, value]);
    const md5 = createHash('md5').update(value).digest('hex');
    const hashes = Array.from({ length: ROWS }, () => ({ md5 }));
    expect(await hashesOf(name, type)).toEqual(hashes);
    expect((await db.query(`TABLE ${name}`)).rowCount).toBe(ROWS);

    for (const plugin of plugins) {
      const changes =
        plugin === 'pgoutput'
          ? `binary_changes($1, NULL, 1, 'proto_version', '1', 'publication_names', '${name}')`
          : 'changes($1, NULL, 1)';
      for (let id = 0; id < ROWS; id++) {
        const text = `SELECT max(octet_length(data)) AS bytes FROM pg_logical_slot_get_${changes}`;
        expect((await db.query(text, [name + plugin])).rows[0].bytes, plugin).toBeGreaterThan(
          LIMIT / 2,
        );
      }
      await db.query('SELECT pg_drop_replication_slot($1)', [name + plugin]);
    }

    await db.query(`CREATE TABLE copied AS TABLE ${name}; CREATE TABLE loaded (LIKE ${name})`);
    const raw = await RawClient.connect(cluster.first);
    raw.send(serialize.query('COPY copied TO STDOUT'));
    const lines = (await raw.until('Z')).filter((message) => message.type === 'd');
    raw.send(serialize.query('COPY loaded FROM STDIN'));
    raw.send(...lines.map(({ body }) => serialize.copyData(body)), serialize.copyDone());
    expect((await raw.until('Z')).at(-2)?.body.toString()).toBe(`COPY ${ROWS}\0`);
    raw.destroy();
    await db.query(`DROP TABLE ${name}, copied`);
    await db.query('ALTER TABLE loaded ALTER n TYPE bigint');
    await db.query(`BACKUP TO 'file:${name}' WITH (standalone)`);
    await db.query(`RESTORE TABLE loaded AS restored FROM 'file:${name}'`);
    expect(await hashesOf('restored', type)).toEqual(hashes);
  });

  it('refuses a larger one', async () => {
    const insert = db.query('CREATE TABLE larger AS SELECT $1::text', [letters(LIMIT + 1)]);
    await expect(insert).rejects.toMatchObject({ code: '54000' });
  });
});
