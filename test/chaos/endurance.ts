/**
 * `npm run chaos -- --scenario endurance` adds schema changes and a continuous backup to the default scenario. The
 * nodes' memory and disk usage must level off, and the last backup must restore into a new cluster.
 */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import type pg from 'pg';
import { ProcessCluster } from '../support/process-cluster.ts';
import { EXPECTED, connect, sqlStateOf } from './clients.ts';
import type { SideWork } from './fault-scenario.ts';
import type { Machines } from './machines.ts';
import type { Stage } from './stage.ts';
import { UsageLog } from './usage-log.ts';

/** A restart begins `--history` again, so the nodes need this calm to collect old versions. */
const CALM_MS = 20_000;
const CHANGE_EVERY_MS = 5000;
const CHANGED_ROWS = 6000;
/** Four segments and two spares of 64 MiB, and 1 MiB for the file system's own blocks. */
const RAFT_LOG_KIB_MAX = (6 * 64 + 1) << 10;
const LOCATION = `'file:main'`;

/** Each may be repeated after an unknown outcome. `archive` has enough rows for online changes. */
const CHANGES = ['documents', 'archive'].flatMap((table) => [
  `ALTER TABLE ${table} ADD COLUMN IF NOT EXISTS extra text DEFAULT repeat(md5(random()::text), 40)`,
  `CREATE INDEX IF NOT EXISTS ${table}_extra ON ${table} (length(extra))`,
  `ALTER TABLE ${table} ALTER COLUMN extra TYPE varchar(2000) USING upper(extra)`,
  `ANALYZE ${table}`,
  `ALTER TABLE ${table} DROP COLUMN IF EXISTS extra`,
  `VACUUM FULL ${table}`,
]);

export function backupFlags(dir: string): string[] {
  const backups = path.join(dir, 'backups');
  fs.mkdirSync(backups, { recursive: true });
  return ['--backup-dir', backups];
}

export class Endurance implements SideWork {
  /**
   * This node runs from the beginning to the end, so that a slow leak would show. The others' memory also depends on
   * their last restart, so they may grow to its level.
   */
  readonly spared = 1;
  readonly #stage: Stage;
  readonly #machines: Machines;
  readonly #dir: string;
  readonly #usage = new UsageLog();
  readonly #problems = new Set<string>();
  #changing: Promise<number> | undefined;
  #isOver = false;

  constructor(stage: Stage, machines: Machines, dir: string) {
    this.#stage = stage;
    this.#machines = machines;
    this.#dir = dir;
  }

  async start(): Promise<void> {
    const client = await connect(this.#stage.cluster, this.spared);
    await client.query('CREATE TABLE archive (id int PRIMARY KEY, body text)');
    await client.query(
      `INSERT INTO archive SELECT i, repeat(md5(i::text), CASE i % 100 WHEN 0 THEN 2000 ELSE 1 END)
       FROM generate_series(1, ${CHANGED_ROWS}) i`,
    );
    // If both periods were equal, chance would decide whether two or three full backups remain.
    await client.query(
      `BACKUP TO ${LOCATION} WITH (continuous, full_every = '3 minutes', keep = '2 minutes')`,
    );
    this.#changing = this.#change(client).finally(() => client.end());
  }

  async betweenFaults(): Promise<void> {
    await pause(CALM_MS);
    const { cluster } = this.#stage;
    for (const node of cluster.nodes) {
      const memoryKib = await kibOf('ps', '-o', 'rss=', '-p', String(cluster.pidOf(node.id)));
      this.#usage.add(memoryOf(node.id), memoryKib);
      const dir = this.#machines.dirOf(node);
      const logKib = await kibOf('du', '-sk', path.join(dir, 'raft'));
      this.#usage.add(`Raft log of node ${node.id}`, logKib, RAFT_LOG_KIB_MAX);
      this.#usage.add(`other files of node ${node.id}`, (await kibOf('du', '-sk', dir)) - logKib);
    }
    this.#usage.add('backup', await kibOf('du', '-sk', path.join(this.#dir, 'backups')));
  }

  async finish(): Promise<readonly string[]> {
    const { print } = this.#stage;
    this.#isOver = true;
    print(`schema changes: ${await this.#changing}`);
    print(this.#usage.table());
    await this.#checkRestore();
    return [...this.#problems, ...this.#usage.problems(memoryOf(this.spared))];
  }

  /** Returns the number of changes made. */
  async #change(client: pg.Client): Promise<number> {
    let count = 0;
    while (!this.#isOver) {
      const text = CHANGES[count % CHANGES.length]!;
      try {
        await client.query(text);
        count++;
      } catch (error) {
        if (!EXPECTED.has(sqlStateOf(error) ?? '')) this.#problems.add(`${text}: ${String(error)}`);
      }
      await pause(CHANGE_EVERY_MS);
    }
    return count;
  }

  async #checkRestore(): Promise<void> {
    const client = await connect(this.#stage.cluster, this.spared);
    // The continuous job writes its latest changes.
    await client.query(`BACKUP TO ${LOCATION} WITH (incremental)`);
    await client.query(`CANCEL BACKUP ${LOCATION}`);
    const expected = await checksumsOf(client);
    await client.end();
    const fresh = await ProcessCluster.start({ nodes: 1, flags: backupFlags(this.#dir) });
    try {
      const restorer = await connect(fresh);
      await restorer.query(`RESTORE CLUSTER FROM ${LOCATION}`);
      await restorer.end();
      const reader = await connect(fresh);
      const restored = await checksumsOf(reader);
      await reader.end();
      if (restored === expected) this.#stage.print(`the last backup restored:\n${restored}`);
      else this.#problems.add(`the restore gave\n${restored}\ninstead of\n${expected}`);
    } finally {
      await fresh.stop();
    }
  }
}

function memoryOf(nodeId: number): string {
  return `memory of node ${nodeId}`;
}

/** Returns the number that a command prints first. `du` also fails if a file vanishes, but still prints its sum. */
async function kibOf(command: string, ...args: string[]): Promise<number> {
  const { stdout } = await promisify(execFile)(command, args).catch(
    (error: unknown) => error as { stdout: string },
  );
  return Number.parseInt(stdout, 10);
}

async function checksumsOf(client: pg.Client): Promise<string> {
  const { rows: tables } = await client.query<{ name: string }>(
    `SELECT tablename AS name FROM pg_tables WHERE schemaname = 'public' ORDER BY 1`,
  );
  const lines: string[] = [];
  for (const { name } of tables) {
    const { rows } = await client.query<{ line: string }>(
      `SELECT count(*) || ' rows, checksum ' || coalesce(sum(hashtext(t::text)), 0) AS line FROM ${name} t`,
    );
    lines.push(`  ${name}: ${rows[0]?.line}`);
  }
  return lines.join('\n');
}
