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
import { must } from '../../base/assert.ts';
import type { Random, Session, Statement, Workload } from '../workload.ts';
import type { Parameters } from './definition.ts';
import { define } from './definition.ts';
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
} from './support.ts';

const TABLE = 'bench_kv';

const READ: Statement = { name: 'kv_read', text: `SELECT value FROM ${TABLE} WHERE id = $1` };
const WRITE: Statement = {
  name: 'kv_write',
  text:
    `INSERT INTO ${TABLE} (id, value) VALUES ($1, $2) ` +
    'ON CONFLICT (id) DO UPDATE SET value = excluded.value',
};
/** Unlike the upsert `WRITE`, this statement reads an existing row and replaces it. */
const UPDATE: Statement = {
  name: 'kv_update',
  text: `UPDATE ${TABLE} SET value = $2 WHERE id = $1`,
};
const SCAN: Statement = {
  name: 'kv_scan',
  text: `SELECT id, value FROM ${TABLE} WHERE id >= $1 ORDER BY id LIMIT $2`,
};

const ROWS = {
  default: 100_000,
  min: 1,
  max: 100_000_000,
  meaning: 'number of rows in the table',
} as const;
const BYTES = { default: 256, min: 24, max: 1_000_000, meaning: 'bytes per value' } as const;
const PIPELINE = {
  default: 1,
  min: 1,
  max: 1000,
  meaning: 'statements per Sync message; they share one round trip and one transaction',
} as const;
const LOCAL = { rows: ROWS, bytes: BYTES, pipeline: PIPELINE } as const satisfies Parameters;

export const pointRead = define({
  name: 'point-read',
  summary: 'SELECT of one row by its primary key, autocommit.',
  parameters: LOCAL,
  make: (values) => keyValue('point-read', values, read),
  units: ({ pipeline }) => statements(pipeline),
});

export const pointWrite = define({
  name: 'point-write',
  summary: 'Upsert of one row by its primary key (INSERT ... ON CONFLICT DO UPDATE), autocommit.',
  parameters: {
    ...LOCAL,
    by: { default: 'upsert', choices: ['upsert', 'update'], meaning: 'kind of write statement' },
  },
  make: (values) => keyValue('point-write', values, write),
  units: ({ pipeline }) => statements(pipeline),
});

export const rangeScan = define({
  name: 'range-scan',
  summary: 'SELECT of consecutive rows in the order of the primary key.',
  parameters: {
    rows: ROWS,
    bytes: BYTES,
    length: { default: 100, min: 1, max: 1_000_000, meaning: 'rows per scan' },
  },
  make: (values) => keyValue('range-scan', values, scan),
  units: ({ length, rows }) => ({ name: 'rows', perOperation: Math.min(length, rows) }),
});

function statements(pipeline: number): { name: string; perOperation: number } | undefined {
  return pipeline === 1 ? undefined : { name: 'statements', perOperation: pipeline };
}

interface Shape {
  readonly rows: number;
  readonly bytes: number;
  readonly pipeline?: number;
  readonly by?: string;
  readonly length?: number;
}

interface Table extends Shape {
  readonly writes: LastWrites;
  readonly violations: Violations;
  lastVersion: number;
}

type Operation = (table: Table, session: Session, random: Random) => Promise<string>;

function keyValue(name: string, shape: Shape, operation: Operation): Workload {
  const table = {
    ...shape,
    writes: new LastWrites(),
    violations: new Violations(),
    lastVersion: 0,
  };
  return {
    name,
    summary: 'One table with integer keys and text values.',
    load: (session) => {
      table.writes.clear();
      const lines = numbered(0, shape.rows, (id) => `${id}\t${valueOf(id, FIRST, shape.bytes)}`);
      return recreateTable(session, TABLE, 'id bigint PRIMARY KEY, value text NOT NULL', lines);
    },
    client: clientsRunning((session, random) => operation(table, session, random)),
    check: (session) => check(table, session),
  };
}

async function check(table: Table, session: Session): Promise<readonly string[]> {
  const { rows, bytes, writes, violations } = table;
  const found = new Violations();
  let expected = 0;
  for await (const [id, value] of allRows(session, TABLE, ['id', 'value'])) {
    const version = /^\d+:(\d+):/.exec(value ?? '')?.[1] ?? '';
    const isWhole = value === valueOf(expected, version, bytes);
    if (id !== String(expected)) found.add(`row ${expected} is missing or out of order`);
    else if (!isWhole) found.add(`row ${id} contains a value that was never written`);
    else if (!writes.isPossibleValue(id, version)) {
      const may = writes.describe(id);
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

const read: Operation = async ({ rows, bytes, pipeline = 1, violations }, session, random) => {
  const ids: string[] = [];
  while (ids.length < pipeline) ids.push(String(random.between(0, rows - 1)));
  const results = await session.pipeline(ids.map((id) => [READ, [id]]));
  for (const [i, id] of ids.entries()) {
    const found = results[i]?.rows ?? [];
    const value = found[0]?.[0] ?? '';
    if (found.length !== 1 || !value.startsWith(`${id}:`) || value.length < bytes)
      violations.add(`a read of row ${id} returned "${value.slice(0, 40)}"`);
  }
  return 'read';
};

const write: Operation = async (table, session, random) => {
  const { rows, bytes, pipeline = 1, writes } = table;
  const statement = table.by === 'update' ? UPDATE : WRITE;
  const ids = new Set<number>();
  while (ids.size < Math.min(pipeline, rows)) ids.add(random.between(0, rows - 1));
  // Write keys in sorted order, so that transactions with several writes cannot deadlock.
  const sorted = [...ids].sort((a, b) => a - b);
  const begun = sorted.map((id) => writes.begin(String(id), String(++table.lastVersion)));
  try {
    await session.pipeline(
      begun.map(({ key, value }) => [statement, [key, valueOf(Number(key), value, bytes)]]),
    );
    for (const each of begun) writes.acknowledged(each);
    return 'write';
  } catch (error) {
    if (!isOutcomeUnknown(error)) for (const each of begun) writes.failed(each);
    throw error;
  }
};

const scan: Operation = async (table, session, random) => {
  const length = Math.min(must(table.length), table.rows);
  const first = random.between(0, table.rows - length);
  const { rows } = await session.execute(SCAN, [String(first), String(length)]);
  const isRight =
    rows.length === length &&
    rows.every(([id, value], i) => id === String(first + i) && value?.startsWith(`${id}:`));
  if (!isRight)
    table.violations.add(`a scan of ${length} rows from ${first} returned the wrong rows`);
  return 'scan';
};
