/**
 * Point reads, point writes and range scans on a table with integer keys and text values.
 *
 * These workloads measure the cost of the simplest statements, sent singly or `pipeline` at a time. Keys are uniform,
 * so conflicts are rare. Use `hot-row` for contention and YCSB for skew. Caveat: with `pipeline` above 1, the
 * statements before a Sync form one transaction, so the writes share a commit.
 *
 * The checks verify that each read returns the right row with intact contents, and that each row ends with a value that
 * could be its last write.
 */
import { integer } from '../flags/common-flags.ts';
import type { Random, Session, Workload } from '../workload.ts';
import { choice, define } from './definition.ts';
import { FIRST, LastWrites } from './last-writes.ts';
import {
  Violations,
  allRows,
  clientsRunning,
  isOutcomeUnknown,
  numbered,
  padded,
  recreateTable,
  scalar,
  statements,
} from './support.ts';

const TABLE = 'bench_kv';

const SQL = statements('kv', {
  read: `SELECT value FROM ${TABLE} WHERE id = $1`,
  write: `INSERT INTO ${TABLE} (id, value) VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET value = excluded.value`,
  update: `UPDATE ${TABLE} SET value = $2 WHERE id = $1`,
  scan: `SELECT id, value FROM ${TABLE} WHERE id >= $1 ORDER BY id LIMIT $2`,
});

const SIZE = {
  rows: integer('number of rows in the table', 100_000, 1, 100_000_000),
  bytes: integer('bytes per value', 256, 24, 1_000_000),
};
const PIPELINE = integer('statements that share one round trip and one transaction', 1, 1, 1000);

const units = ({ pipeline }: { readonly pipeline: number }) =>
  pipeline === 1 ? undefined : { name: 'statements', perOperation: pipeline };

export const pointRead = define({
  name: 'point-read',
  summary: 'SELECT of one row by its primary key, autocommit.',
  parameters: { ...SIZE, pipeline: PIPELINE },
  make: (values) => keyValue('point-read', values, reads(values.pipeline)),
  units,
});

export const pointWrite = define({
  name: 'point-write',
  summary: 'Upsert of one row by its primary key (INSERT ... ON CONFLICT DO UPDATE), autocommit.',
  parameters: { ...SIZE, pipeline: PIPELINE, by: choice('kind of statement', 'upsert', 'update') },
  make: (values) => keyValue('point-write', values, writes(values.pipeline, values.by)),
  units,
});

export const rangeScan = define({
  name: 'range-scan',
  summary: 'SELECT of consecutive rows in the order of the primary key.',
  parameters: { ...SIZE, length: integer('rows per scan', 100, 1, 1_000_000) },
  make: (values) => keyValue('range-scan', values, scans(Math.min(values.length, values.rows))),
  units: ({ length, rows }) => ({ name: 'rows', perOperation: Math.min(length, rows) }),
});

interface Table {
  readonly rows: number;
  readonly bytes: number;
  readonly lastWrites: LastWrites;
  readonly violations: Violations;
}

type Operation = (table: Table, session: Session, random: Random) => Promise<string>;

function keyValue(name: string, size: Pick<Table, 'rows' | 'bytes'>, run: Operation): Workload {
  const table = { ...size, lastWrites: new LastWrites(), violations: new Violations() };
  return {
    name,
    load: (session) => {
      const lines = numbered(0, size.rows, (id) => `${id}\t${valueOf(id, FIRST, size.bytes)}`);
      return recreateTable(session, TABLE, 'id bigint PRIMARY KEY, value text NOT NULL', lines);
    },
    client: clientsRunning((session, random) => run(table, session, random)),
    check: (session) => check(table, session),
  };
}

async function check(table: Table, session: Session): Promise<readonly string[]> {
  const { rows, bytes, lastWrites, violations } = table;
  const found = new Violations();
  let expected = 0;
  for await (const [id, value] of allRows(session, TABLE, ['id', 'value'])) {
    const version = /^\d+:(\d+):/.exec(value ?? '')?.[1] ?? '';
    const isWhole = value === valueOf(expected, version, bytes);
    if (id !== String(expected)) found.add(`row ${expected} is missing or out of order`);
    else if (!isWhole) found.add(`row ${id} contains a value that was never written`);
    else if (!lastWrites.isPossibleValue(id, version)) {
      const may = lastWrites.describe(id);
      found.add(`row ${id} contains write ${version}, but the last write was ${may}`);
    }
    expected = Number(id) + 1;
  }
  const count = Number(await scalar(session, `SELECT count(*) FROM ${TABLE}`));
  if (count !== rows) found.add(`the table has ${count} rows instead of ${rows}`);
  return [...violations.list, ...found.list];
}

/** Returns a value that identifies its row and the write that produced it. */
function valueOf(id: number, version: string, bytes: number): string {
  return padded(`${id}:${version}:`, bytes);
}

function reads(pipeline: number): Operation {
  return async ({ rows, bytes, violations }, session, random) => {
    const ids: string[] = [];
    while (ids.length < pipeline) ids.push(String(random.between(0, rows - 1)));
    const results = await session.pipeline(ids.map((id) => [SQL.read, [id]]));
    for (const [i, id] of ids.entries()) {
      const found = results[i]?.rows ?? [];
      const value = found[0]?.[0] ?? '';
      if (found.length !== 1 || !value.startsWith(`${id}:`) || value.length < bytes)
        violations.add(`a read of row ${id} returned "${value.slice(0, 40)}"`);
    }
    return 'read';
  };
}

function writes(pipeline: number, by: string): Operation {
  const statement = by === 'update' ? SQL.update : SQL.write;
  let lastVersion = 0;
  return async ({ rows, bytes, lastWrites }, session, random) => {
    const ids = new Set<number>();
    while (ids.size < Math.min(pipeline, rows)) ids.add(random.between(0, rows - 1));
    // Write keys in sorted order, so that transactions with several writes cannot deadlock.
    const sorted = [...ids].sort((a, b) => a - b);
    const begun = sorted.map((id) => lastWrites.begin(String(id), String(++lastVersion)));
    try {
      await session.pipeline(
        begun.map(({ key, value }) => [statement, [key, valueOf(Number(key), value, bytes)]]),
      );
      for (const each of begun) lastWrites.acknowledged(each);
      return 'write';
    } catch (error) {
      if (!isOutcomeUnknown(error)) for (const each of begun) lastWrites.failed(each);
      throw error;
    }
  };
}

function scans(length: number): Operation {
  return async ({ rows: count, violations }, session, random) => {
    const first = random.between(0, count - length);
    const { rows } = await session.execute(SQL.scan, [String(first), String(length)]);
    const isRight =
      rows.length === length &&
      rows.every(([id, value], i) => id === String(first + i) && value?.startsWith(`${id}:`));
    if (!isRight) violations.add(`a scan of ${length} rows from ${first} returned the wrong rows`);
    return 'scan';
  };
}
