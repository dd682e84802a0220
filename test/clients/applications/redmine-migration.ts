/**
 * Follows docs/guide/migrating.md with Redmine: under load it moves from PostgreSQL to Quorate, keeps working, and
 * moves back. Every acknowledged write must exist afterwards, and each write pause must be under ten seconds.
 */
import fs from 'node:fs';
import path from 'node:path';
import { WireClient } from '../../../src/app/client/wire-client.ts';
import { Command } from '../../support/command.ts';
import { ProcessCluster, until, withDeadline } from '../../support/process-cluster.ts';
import { RealPostgres, SUPERUSER } from '../../support/real-postgres.ts';
import { printConflicts } from './applications.ts';
import type { Api } from './harness.ts';
import { CLIENT_COUNT, Harness, reasonOf } from './harness.ts';
import { startPgBouncer } from './pgbouncer.ts';
import { startRedmine } from './redmine.ts';

const HOST = '127.0.0.1';
const NAME = 'redmine';
const PASSWORD = 'only-for-this-test';
/** The application needs its password on both servers, which shows that the migration has copied it. */
const HBA = `host all ${NAME} ${HOST}/32 scram-sha-256\nhost all all ${HOST}/32 trust\n`;
const PAUSE_MAX_MS = 10_000;
/** A pause that is too long is then measured, and not undone. */
const LONG_TIMEOUT = '--timeout=120';
const FAILED_SHARE_MAX = 0.01;

/** Returns whether the trial has passed. Redmine makes `count` writes before, between and after the moves. */
export async function migrateRedmine(count: number): Promise<boolean> {
  const postgres = await RealPostgres.start('15', HBA);
  const cluster = await ProcessCluster.start({
    prepare: ({ dir }) => {
      const file = path.join(dir, '..', 'hba.conf');
      fs.writeFileSync(file, HBA);
      return Promise.resolve({ prefix: [], flags: ['--hba', file] });
    },
  });
  const ports = { postgres: postgres.port, quorate: cluster.node(2).sqlPort };
  const harness = new Harness({ count, only: '' });
  try {
    await query(ports.postgres, 'postgres', `CREATE ROLE ${NAME} LOGIN PASSWORD '${PASSWORD}'`);
    await query(ports.postgres, 'postgres', `CREATE DATABASE ${NAME} OWNER ${NAME}`);
    await query(ports.quorate, 'postgres', `CREATE DATABASE ${NAME}`);
    const nodes = cluster.nodes.map(({ sqlPort }) => `${HOST}:${sqlPort}`).join();
    await moveThereAndBack(harness, ports, nodes, count);
    await printConflicts(`postgres://${SUPERUSER}@${HOST}:${ports.quorate}/${NAME}`);
  } catch (error) {
    console.log(`  ${String(error)}`);
    harness.isPassed = false;
  } finally {
    await harness.stop();
    await Promise.all([cluster.stop(), postgres.stop()]);
  }
  return harness.isPassed;
}

async function moveThereAndBack(
  harness: Harness,
  ports: Record<'postgres' | 'quorate', number>,
  nodes: string,
  count: number,
): Promise<void> {
  const pooler = await startPgBouncer(harness, { name: NAME, password: PASSWORD, ports });
  const api = await startRedmine(
    harness,
    `${pooler.url}?prepared_statements=false&advisory_locks=false`,
  );
  const migrate = async (step: string, ...flags: string[]): Promise<string> => {
    const [old, target] = [`${HOST}:${ports.postgres}`, nodes].map(
      (address) => `postgres://${SUPERUSER}@${address}/${NAME}`,
    );
    const command = new Command(['migrate', step, `${old}`, `--url=${target}`, ...flags]);
    const code = await command.exit;
    const output = command.output.replaceAll(/^Copied table .*\n/gm, '');
    console.log(`$ quorate migrate ${step}\n${output.replaceAll(/^(?=.)/gm, '    ')}`);
    if (code !== 0 && !flags.includes('--check')) throw new Error(`migrate ${step} failed`);
    return output;
  };
  const load = await Load.start(api);
  const move = async (to: keyof typeof ports, step: string, ...flags: string[]): Promise<void> => {
    load.longestGapMs = 0;
    const output = await migrate(step, ...flags, LONG_TIMEOUT, ...pooler.flagsToReach(to));
    await load.awaitWrites(count);
    const pause = /write pause took ([\d.]+) s/.exec(output)?.[1];
    const gap = (load.longestGapMs / 1000).toFixed(2);
    console.log(`  to ${to}: paused for ${pause} s; at most ${gap} s between acknowledged writes`);
    harness.check(
      'the pause is under 10 s',
      Math.max(load.longestGapMs, Number(pause) * 1000) < PAUSE_MAX_MS,
      true,
    );
    harness.check('the checksums are equal', output.includes('checksums are equal'), true);
    harness.check(`every acknowledged write is in ${to}`, await load.missingAt(ports[to]), []);
  };
  try {
    await load.awaitWrites(count);
    // Rails creates its join tables without primary keys.
    const fixes = (await migrate('start', '--check')).match(/ALTER TABLE .*;/g) ?? [];
    await query(ports.postgres, NAME, fixes.join(''));
    await migrate('start');
    await migrate('status');
    await move('quorate', 'cutover', '--replicate-back');
    await migrate('status');
    await move('postgres', 'back');
    await migrate('finish');
  } finally {
    await load.stop();
    pooler.removeFiles();
  }
  const failed = [...load.failures.values()].reduce((sum, times) => sum + times, 0);
  console.log(`  ${load.acknowledged.length} writes were acknowledged, and ${failed} failed`);
  for (const [reason, times] of load.failures) console.log(`    ${times} times: ${reason}`);
  harness.check(
    'at most 1 % of the writes failed',
    failed <= load.acknowledged.length * FAILED_SHARE_MAX,
    true,
  );
  harness.check('no acknowledged write is lost', await load.missingAt(ports.postgres), []);
}

/** Clients that write without pauses or retries. Each write stores a unique text. */
class Load {
  readonly acknowledged: string[] = [];
  readonly failures = new Map<string, number>();
  longestGapMs = 0;
  #lastMs = performance.now();
  #isStopped = false;
  #next = 0;
  readonly #clients: Promise<void>[];

  static async start(api: Api): Promise<Load> {
    const project = { name: 'main', identifier: 'main' };
    await api('POST', 'projects.json', { project });
    return new Load(api);
  }

  private constructor(api: Api) {
    this.#clients = Array.from({ length: CLIENT_COUNT }, () => this.#runClient(api));
  }

  async #runClient(api: Api): Promise<void> {
    while (!this.#isStopped) {
      const created = await this.#write((subject) =>
        api<{ issue: { id: number } }>('POST', 'issues.json', {
          issue: { project_id: 'main', subject },
        }),
      );
      if (created === undefined) continue;
      const { id } = created.issue;
      await this.#write((notes) =>
        api('PUT', `issues/${id}.json`, { issue: { notes, done_ratio: 50 } }),
      );
      await this.#write((text) =>
        api('PUT', `projects/main/wiki/Page${id}.json`, { wiki_page: { text } }),
      );
    }
  }

  async #write<T>(send: (text: string) => Promise<T>): Promise<T | undefined> {
    const text = `write ${this.#next++}`;
    try {
      const answer = await send(text);
      this.acknowledged.push(text);
      this.longestGapMs = Math.max(this.longestGapMs, performance.now() - this.#lastMs);
      this.#lastMs = performance.now();
      return answer;
    } catch (error) {
      const reason = reasonOf(error);
      this.failures.set(reason, (this.failures.get(reason) ?? 0) + 1);
      return undefined;
    }
  }

  async awaitWrites(count: number): Promise<void> {
    for (const goal = this.acknowledged.length + count; this.acknowledged.length < goal;) {
      const before = this.acknowledged.length;
      await until('an acknowledged write', () => this.acknowledged.length > before);
    }
  }

  async missingAt(port: number): Promise<string[]> {
    const expected = [...this.acknowledged];
    const stored = await query(
      port,
      NAME,
      'SELECT subject FROM issues UNION SELECT notes FROM journals UNION SELECT text FROM wiki_contents',
    );
    const isStored = new Set(stored);
    return expected.filter((text) => !isStored.has(text));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await withDeadline("Redmine's last requests", Promise.all(this.#clients));
  }
}

async function query(port: number, database: string, sql: string): Promise<(string | null)[]> {
  const client = await WireClient.connect({ host: HOST, port, user: SUPERUSER, database });
  try {
    return (await client.query(sql)).flatMap(({ rows }) => rows.flat());
  } finally {
    client.close();
  }
}
