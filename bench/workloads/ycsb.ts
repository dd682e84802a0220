/**
 * YCSB's core workloads A to F (Cooper et al., SoCC 2010, table 2, and YCSB's `workloads/` files). A record has ten
 * fields of 100 bytes and a hashed key `user...`. Each operation is one autocommit statement, except F's
 * read-modify-write, which is two. Popularity follows a scrambled Zipfian distribution, except in D, where the newest
 * records are read most. A read fetches all fields and an update writes one, as in YCSB's defaults.
 *
 * Caveat: the paper's data sets were far larger than memory, while the default `rows` suits a quick run.
 *
 * The checks verify that each read matches its key, and that each field ends with a value that could be its last write.
 * Every acknowledged insert must be present, and no record may exist that was never inserted.
 */
import { must } from '../../base/assert.ts';
import { integer } from '../flags/common-flags.ts';
import type { Field, Session, Statement, Workload } from '../workload.ts';
import { define } from './definition.ts';
import { Zipfian, scatter, scrambled } from './distributions.ts';
import { FIRST, LastWrites } from './last-writes.ts';
import {
  Violations,
  allRows,
  clientsRunning,
  isOutcomeUnknown,
  numbered,
  padded,
  recreateTable,
  statements,
} from './support.ts';

const TABLE = 'usertable';
const FIELDS = 10;
const SCAN_MAX = 100;
const COLUMNS = Array.from({ length: FIELDS }, (_, i) => `field${i}`);
const ALL = ['ycsb_key', ...COLUMNS].join(', ');

type Kind = 'read' | 'update' | 'insert' | 'scan' | 'read-modify-write';

/** `percent` of the operations are of the kind `usual`, and the rest of the kind `other`. */
type Mix = readonly [usual: Kind, percent: number, other: Kind];

const MIXES: readonly [letter: string, summary: string, ...mix: Mix][] = [
  ['a', 'half reads, half updates', 'read', 50, 'update'],
  ['b', '95 % reads, 5 % updates', 'read', 95, 'update'],
  ['c', 'reads only', 'read', 100, 'read'],
  ['d', '95 % reads of the latest records, 5 % inserts', 'read', 95, 'insert'],
  ['e', '95 % scans of up to 100 records, 5 % inserts', 'scan', 95, 'insert'],
  ['f', 'half reads, half read-modify-writes', 'read', 50, 'read-modify-write'],
];

export const ycsbWorkloads = MIXES.map(([letter, summary, ...mix]) =>
  define({
    name: `ycsb-${letter}`,
    summary: `YCSB ${letter.toUpperCase()}: ${summary}.`,
    parameters: {
      rows: integer('number of records to load', 100_000, 2, 50_000_000),
      bytes: integer('bytes in each of the ten fields', 100, 30, 100_000),
    },
    make: ({ rows, bytes }) => ycsb(letter, mix, rows, bytes),
  }),
);

const SQL = statements('ycsb', {
  read: `SELECT ${ALL} FROM ${TABLE} WHERE ycsb_key = $1`,
  scan: `SELECT ${ALL} FROM ${TABLE} WHERE ycsb_key >= $1 ORDER BY ycsb_key LIMIT $2`,
  insert: `INSERT INTO ${TABLE} (${ALL}) VALUES ($1, ${COLUMNS.map((_, i) => `$${i + 2}`).join(', ')})`,
});
const UPDATES: readonly Statement[] = COLUMNS.map((column) => ({
  name: `ycsb_update_${column}`,
  text: `UPDATE ${TABLE} SET ${column} = $2 WHERE ycsb_key = $1`,
}));

function ycsb(letter: string, [usual, percent, other]: Mix, rows: number, bytes: number): Workload {
  const violations = new Violations();
  const writes = new LastWrites();
  const popularity = new Zipfian(rows);
  /** The records whose inserts are in progress, in rising order. */
  const pending = new Set<number>();
  const failedInserts = new Map<number, 'rejected' | 'unknown'>();
  /** The number of the next record to insert. No number is assigned twice. */
  let nextId = rows;
  let lastVersion = 0;

  const load = (session: Session): Promise<void> => {
    const columns = COLUMNS.map((column) => `${column} text NOT NULL`).join(', ');
    const lines = numbered(0, rows, (id) => recordOf(id, bytes).join('\t'));
    return recreateTable(session, TABLE, `ycsb_key text PRIMARY KEY, ${columns}`, lines);
  };

  const client = clientsRunning(async (session, random) => {
    const kind = random.between(1, 100) <= percent ? usual : other;
    if (kind === 'insert') return insert(session);
    // Only records whose inserts have finished are chosen.
    const [count = nextId] = pending;
    popularity.grow(count);
    const rank = popularity.next(random);
    // In the "latest" distribution, rank 0 is the newest record. Otherwise, ranks are scattered over all records.
    const id = letter === 'd' ? Math.max(0, count - 1 - rank) : scrambled(rank, count);
    if (kind === 'scan') return scan(session, keyOf(id), random.between(1, SCAN_MAX));
    if (kind !== 'update') await read(session, id);
    if (kind !== 'read') await update(session, id, random.between(0, FIELDS - 1));
    return kind;
  });

  async function read(session: Session, id: number): Promise<void> {
    const { rows: found } = await session.execute(SQL.read, [keyOf(id)]);
    if (found.length === 0 && failedInserts.has(id)) return;
    if (found.length !== 1 || !isIntact(must(found[0]), id, bytes))
      violations.add(`a read of record ${id} returned ${found.length} rows or a wrong value`);
  }

  async function scan(session: Session, first: string, length: number): Promise<Kind> {
    const { rows: found } = await session.execute(SQL.scan, [first, String(length)]);
    for (const [i, row] of found.entries()) {
      const [key, previous] = [row[0] ?? '', found[i - 1]?.[0] ?? ''];
      if (key < first || key <= previous || !isIntact(row, ownerOf(row), bytes))
        violations.add(`a scan from ${first} returned ${key} out of order or with a wrong value`);
    }
    if (found.length > length) violations.add(`a scan of ${length} returned ${found.length} rows`);
    return 'scan';
  }

  async function update(session: Session, id: number, field: number): Promise<void> {
    const write = writes.begin(`${id}.${field}`, String(++lastVersion));
    const value = fieldOf(id, field, write.value, bytes);
    try {
      const result = await session.execute(must(UPDATES[field]), [keyOf(id), value]);
      if (result.tag === 'UPDATE 1') writes.acknowledged(write);
      else writes.failed(write);
      if (!failedInserts.has(id)) violations.expectTag(result, 'UPDATE 1');
    } catch (error) {
      if (!isOutcomeUnknown(error)) writes.failed(write);
      throw error;
    }
  }

  async function insert(session: Session): Promise<Kind> {
    const id = nextId++;
    pending.add(id);
    try {
      await session.execute(SQL.insert, recordOf(id, bytes));
      return 'insert';
    } catch (error) {
      failedInserts.set(id, isOutcomeUnknown(error) ? 'unknown' : 'rejected');
      throw error;
    } finally {
      pending.delete(id);
    }
  }

  async function check(session: Session): Promise<readonly string[]> {
    const found = new Violations();
    const seen = new Set<number>();
    for await (const row of allRows(session, TABLE, ['ycsb_key', ...COLUMNS], '')) {
      const id = ownerOf(row);
      seen.add(id);
      if (id >= nextId || failedInserts.get(id) === 'rejected')
        found.add(`record ${id} exists but was never inserted`);
      if (!isIntact(row, id, bytes))
        found.add(`record ${row[0]} has a value that was never written`);
      for (let field = 0; field < FIELDS; field++) {
        const [key, version] = [`${id}.${field}`, versionOf(row[field + 1] ?? '')];
        if (!writes.isPossibleValue(key, version))
          found.add(`field ${key} contains write ${version} instead of ${writes.describe(key)}`);
      }
    }
    for (let id = 0; id < nextId; id++)
      if (!failedInserts.has(id) && !seen.has(id)) found.add(`record ${id} is missing`);
    return [...violations.list, ...found.list];
  }

  return { name: `ycsb-${letter}`, load, client, check };
}

function recordOf(id: number, bytes: number): string[] {
  return [keyOf(id), ...COLUMNS.map((_, i) => fieldOf(id, i, FIRST, bytes))];
}

function keyOf(id: number): string {
  return `user${String(scatter(id)).padStart(10, '0')}`;
}

/** Returns a field value that identifies its record, its field and the write that produced it. */
function fieldOf(id: number, field: number, version: string, bytes: number): string {
  return padded(`${id}.${field}:${version}:`, bytes);
}

function versionOf(value: string): string {
  const start = value.indexOf(':') + 1;
  return value.slice(start, value.indexOf(':', start));
}

/** Returns the record number in a row's first field, or NaN if the field has none. */
function ownerOf(row: readonly Field[]): number {
  return Number.parseInt(row[1] ?? '', 10);
}

function isIntact(row: readonly Field[], id: number, bytes: number): boolean {
  if (row.length !== FIELDS + 1 || row[0] !== keyOf(id)) return false;
  for (let field = 0; field < FIELDS; field++) {
    const value = row[field + 1] ?? '';
    if (value !== fieldOf(id, field, versionOf(value), bytes)) return false;
  }
  return true;
}
