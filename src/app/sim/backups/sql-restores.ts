/**
 * Workloads that change one table, and restore it or its database under new names. The restored rows and index
 * entries must equal those in the commit log, and a restore that has failed must leave nothing.
 */
import { formatTime } from '../../../../storage/backup/archive.ts';
import { LOAD_SPAN } from '../../../../sql/catalog/store/catalog-keys.ts';
import { microsOfTimestamp, timestampOfMicros } from '../../../../sql/exec/session-env.ts';
import { BackupError } from '../../../../base/kv/backups.ts';
import { tablePrefix, tableSpan } from '../../../../base/kv/keyspace.ts';
import type { KvRow } from '../../../../base/kv/kv-txn.ts';
import { reached } from '../../../../base/sim-hooks/probe.ts';
import type { Key } from '../../../../base/span.ts';
import { TS_MAX, TS_ZERO, type Timestamp } from '../../../../base/timestamp.ts';
import type { ClientOutcome, SimClient } from '../client.ts';
import type { CommitLog } from '../feeds/commit-log.ts';
import { Violation, type Workload, type WorkloadContext } from '../workload.ts';
import type { Coverage } from './coverage.ts';
import { differenceOf, drawTime, isExcused } from './restore-points.ts';

const TABLE = 'backed_up';
const KEYS = 30;
const RESTORES_MAX = 6;
/** The errors of the store, those for an expired time, and that of a load which the sweeper has discarded. */
const EXPECTED_ERRORS = ['53100', '42501', '58030', '22023', 'XX001', '55000'];

interface Attempt {
  readonly name: string;
  readonly isDatabase: boolean;
  readonly ts: Timestamp;
  /** The tables that earlier restores had loaded. */
  readonly earlier: ReadonlySet<number>;
  outcome: ClientOutcome<unknown>['kind'];
}

/** Returns the ids of all tables that any restore has begun to load. */
export function loadedTables(log: CommitLog): Set<number> {
  const indexes = log
    .changesIn([LOAD_SPAN], TS_ZERO, (TS_MAX - 1) as Timestamp)
    .flatMap(({ value }) => JSON.parse(Buffer.from(value ?? '[]').toString()) as [number][]);
  return new Set(indexes.map(([tableId]) => tableId));
}

async function idOf(client: SimClient, table: string): Promise<number | undefined> {
  const [row] = await client.query(`SELECT oid FROM pg_class WHERE relname = '${table}'`);
  return row && Number(row[0]);
}

export const backedUpWrites: Workload = {
  name: 'backed-up writes',
  clients: 1,
  async setUp(client) {
    await client.query(`CREATE TABLE ${TABLE} (id integer PRIMARY KEY, n integer, pad text)`);
    await client.query(`CREATE INDEX ON ${TABLE} (n)`);
    await client.query(`INSERT INTO ${TABLE} SELECT i, i, 'x' FROM generate_series(1, ${KEYS}) i`);
  },
  async step(client, { random, pause }) {
    const [id, n] = [random.int(1, KEYS), random.int(0, 999)];
    const texts = [
      `INSERT INTO ${TABLE} SELECT i, ${n}, repeat('x', ${n % 200}) FROM generate_series(${id}, ${id + 4}) i ON CONFLICT DO NOTHING`,
      `UPDATE ${TABLE} SET n = ${n} WHERE id BETWEEN ${id} AND ${id + 2}`,
      `DELETE FROM ${TABLE} WHERE id IN (${id}, ${id + 7})`,
    ];
    await client.query(texts[random.int(0, texts.length - 1)] ?? '');
    await pause(random.int(1, 800));
  },
  splits: (random) => [`ALTER TABLE ${TABLE} SPLIT AT VALUES (${random.int(1, KEYS)})`],
};

export class SqlRestores implements Workload {
  readonly name = 'restores';
  readonly clients = 1;
  readonly #log: CommitLog;
  readonly #coverages: readonly Coverage[];
  readonly #attempts: Attempt[] = [];
  #sourceId = 0;
  /** Whether another workload reads a slot that a restored table would invalidate. */
  #hasSlots = false;

  constructor(log: CommitLog, coverages: readonly Coverage[]) {
    this.#log = log;
    this.#coverages = coverages;
  }

  async setUp(client: SimClient): Promise<void> {
    this.#sourceId = (await idOf(client, TABLE)) ?? 0;
    const slots = await client.query("SELECT FROM pg_replication_slots WHERE plugin <> 'pgoutput'");
    this.#hasSlots = slots.length > 0;
  }

  async step(client: SimClient, { random, pause }: WorkloadContext): Promise<void> {
    await pause(random.int(1, 8000));
    const coverage = this.#coverages[random.int(0, this.#coverages.length - 1)];
    const interval = coverage?.intervals.at(-1);
    const count = this.#attempts.length;
    if (coverage === undefined || interval === undefined || count >= RESTORES_MAX) return;
    // SQL can name only whole microseconds.
    const asked = timestampOfMicros(microsOfTimestamp(drawTime(random, this.#log, interval)));
    if (!coverage.covers(asked)) return;
    const wantsDatabase = random.next() < 0.2 || this.#hasSlots;
    const isDatabase = wantsDatabase && !this.#attempts.some((each) => each.isDatabase);
    if (this.#hasSlots && !isDatabase) return;
    const name = `restored_${count}`;
    const earlier = loadedTables(this.#log);
    const attempt: Attempt = { name, isDatabase, ts: asked, earlier, outcome: 'unknown' };
    this.#attempts.push(attempt);
    const what = isDatabase ? 'DATABASE quorate' : `TABLE ${TABLE}`;
    const text = `RESTORE ${what} AS ${name} FROM '${coverage.location}' AS OF SYSTEM TIME 'cluster ${timeText(asked)}'`;
    const outcome = await client.single(text, [...EXPECTED_ERRORS, '72000']);
    attempt.outcome = outcome.kind;
    if (outcome.kind === 'ok') return this.#check(client, attempt);
    if (loadedTables(this.#log).size > earlier.size) reached('backup: a restore failed midway');
    const cause = outcome.kind === 'fail' ? outcome.cause : undefined;
    if (cause instanceof BackupError && !(await isExcused(cause, coverage, asked)))
      throw new Violation(`${text} failed: ${cause.message}`);
  }

  async check(client: SimClient): Promise<void> {
    for (const attempt of this.#attempts) await this.#check(client, attempt);
  }

  async #check(client: SimClient, attempt: Attempt): Promise<void> {
    const { name, isDatabase, ts, earlier, outcome } = attempt;
    const [database] = await client.query(`SELECT 1 FROM pg_database WHERE datname = '${name}'`);
    const id = await idOf(client, name);
    const exists = database !== undefined || id !== undefined;
    if (outcome === (exists ? 'fail' : 'ok'))
      throw new Violation(
        `"${name}" ${exists ? 'exists after a failed' : 'is missing after its'} restore`,
      );
    if (!exists) return;
    reached(isDatabase ? 'backup: restored a database' : 'backup: restored a table');
    const truth = this.#contents(this.#sourceId, ts);
    // The tables of another database have no name here, so any of the loaded tables may be the copy.
    const ids =
      id === undefined ? [...loadedTables(this.#log)].filter((each) => !earlier.has(each)) : [id];
    const differences = ids.map((each) => differenceOf(this.#contents(each, TS_MAX), truth));
    if (!differences.includes(undefined))
      throw new Violation(`"${name}", restored as of ${ts}, ${differences[0] ?? 'has no tables'}`);
    if (isDatabase) return;
    const [[byKey, byIndex] = []] = await client.query(
      `SELECT (SELECT count(pad) FROM ${name}), (SELECT count(*) FROM ${name} WHERE n >= 0)`,
    );
    // Each row has one index entry.
    if (byKey !== byIndex || 2 * Number(byKey) !== truth.length)
      throw new Violation(`"${name}" shows ${byKey} and ${byIndex} of ${truth.length / 2} rows`);
  }

  /** Returns the rows and index entries of a table, without the table's prefix. */
  #contents(tableId: number, ts: Timestamp): KvRow[] {
    const { length } = tablePrefix(tableId);
    const rows = this.#log.rowsAt(tableSpan(tableId), ts);
    return rows.map(({ key, value }) => ({ key: key.slice(length) as Key, value }));
  }
}

/** `formatTime` rounds up to a microsecond, and `ts` is the first tick at or after one. */
function timeText(ts: Timestamp): string {
  return formatTime((ts - 1) as Timestamp);
}
