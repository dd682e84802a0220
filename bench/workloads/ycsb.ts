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
import type { Client, Field, Random, Session, Statement, Workload } from '../workload.ts';
import type { Definition } from './definition.ts';
import { define } from './definition.ts';
import { Zipfian, scatter, scrambled } from './distributions.ts';
import { FIRST, LastWrites } from './last-writes.ts';
import {
  Violations,
  allRows,
  isOutcomeUnknown,
  numbered,
  padded,
  recreateTable,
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

export const ycsbWorkloads: readonly Definition[] = MIXES.map(([letter, summary, ...mix]) =>
  define({
    name: `ycsb-${letter}`,
    summary: `YCSB ${letter.toUpperCase()}: ${summary}.`,
    parameters: {
      rows: { default: 100_000, min: 2, max: 50_000_000, meaning: 'number of records to load' },
      bytes: { default: 100, min: 30, max: 100_000, meaning: 'bytes in each of the ten fields' },
    },
    make: (shape) => new Ycsb(letter, mix, shape),
  }),
);

const READ: Statement = {
  name: 'ycsb_read',
  text: `SELECT ${ALL} FROM ${TABLE} WHERE ycsb_key = $1`,
};
const SCAN: Statement = {
  name: 'ycsb_scan',
  text: `SELECT ${ALL} FROM ${TABLE} WHERE ycsb_key >= $1 ORDER BY ycsb_key LIMIT $2`,
};
const INSERT: Statement = {
  name: 'ycsb_insert',
  text: `INSERT INTO ${TABLE} (${ALL}) VALUES ($1, ${COLUMNS.map((_, i) => `$${i + 2}`).join(', ')})`,
};
const UPDATES: readonly Statement[] = COLUMNS.map((column) => ({
  name: `ycsb_update_${column}`,
  text: `UPDATE ${TABLE} SET ${column} = $2 WHERE ycsb_key = $1`,
}));

export class Ycsb implements Workload {
  readonly name: string;
  readonly summary = 'Records with ten fields and a hashed key.';
  readonly #mix: Mix;
  readonly #shape: { readonly rows: number; readonly bytes: number };
  readonly #violations = new Violations();
  readonly #writes = new LastWrites();
  #popularity: Zipfian;
  /** The number of the next record to insert. No number is assigned twice. */
  #nextId: number;
  /** The records whose inserts are in progress, in rising order. */
  readonly #pending = new Set<number>();
  readonly #failedInserts = new Map<number, 'rejected' | 'unknown'>();
  #lastVersion = 0;

  constructor(letter: string, mix: Mix, shape: { readonly rows: number; readonly bytes: number }) {
    this.name = `ycsb-${letter}`;
    this.#mix = mix;
    this.#shape = shape;
    this.#popularity = new Zipfian(shape.rows);
    this.#nextId = shape.rows;
  }

  async load(session: Session): Promise<void> {
    const { rows, bytes } = this.#shape;
    this.#writes.clear();
    this.#popularity = new Zipfian(rows);
    this.#nextId = rows;
    this.#failedInserts.clear();
    const columns = COLUMNS.map((column) => `${column} text NOT NULL`).join(', ');
    const lines = numbered(0, rows, (id) => recordOf(id, bytes).join('\t'));
    await recreateTable(session, TABLE, `ycsb_key text PRIMARY KEY, ${columns}`, lines);
  }

  client(_index: number, _count: number, random: Random): Client {
    return { run: (session) => this.#run(session, random) };
  }

  async #run(session: Session, random: Random): Promise<string> {
    const [usual, percent, other] = this.#mix;
    const kind = random.between(1, 100) <= percent ? usual : other;
    if (kind === 'insert') return this.#insert(session);
    const id = this.#choose(random);
    if (kind === 'scan') return this.#scan(session, id, random.between(1, SCAN_MAX));
    if (kind !== 'update') await this.#read(session, id);
    if (kind !== 'read') await this.#update(session, id, random.between(0, FIELDS - 1));
    return kind;
  }

  /** Chooses a record whose insert has finished. */
  #choose(random: Random): number {
    const [count = this.#nextId] = this.#pending;
    this.#popularity.grow(count);
    const rank = this.#popularity.next(random);
    // In the "latest" distribution, rank 0 is the newest record. Otherwise, ranks are scattered over all records.
    return this.name === 'ycsb-d' ? Math.max(0, count - 1 - rank) : scrambled(rank, count);
  }

  async #read(session: Session, id: number): Promise<void> {
    const { rows } = await session.execute(READ, [keyOf(id)]);
    const [row] = rows;
    if (row === undefined && this.#failedInserts.has(id)) return;
    if (row === undefined || rows.length !== 1 || !isIntact(row, id, this.#shape.bytes)) {
      this.#violations.add(`a read of record ${id} returned ${rows.length} rows or a wrong value`);
    }
  }

  async #scan(session: Session, id: number, length: number): Promise<string> {
    const first = keyOf(id);
    const { rows } = await session.execute(SCAN, [first, String(length)]);
    let before = '';
    for (const row of rows) {
      const key = row[0] ?? '';
      const number = ownerOf(row);
      if (key < first || key <= before || !isIntact(row, number, this.#shape.bytes)) {
        this.#violations.add(
          `a scan from ${first} returned ${key} out of order (after "${before}") or with a wrong value`,
        );
      }
      before = key;
    }
    if (rows.length > length)
      this.#violations.add(`a scan of ${length} records returned ${rows.length} rows`);
    return 'scan';
  }

  async #update(session: Session, id: number, field: number): Promise<void> {
    const version = String(++this.#lastVersion);
    const write = this.#writes.begin(`${id}.${field}`, version);
    const value = fieldOf(id, field, version, this.#shape.bytes);
    const statement = UPDATES[field] ?? READ;
    try {
      const { tag } = await session.execute(statement, [keyOf(id), value]);
      if (tag === 'UPDATE 1') this.#writes.acknowledged(write);
      else this.#writes.failed(write);
      if (tag !== 'UPDATE 1' && !this.#failedInserts.has(id)) {
        this.#violations.add(`an update of record ${id} returned the command tag ${tag}`);
      }
    } catch (error) {
      if (!isOutcomeUnknown(error)) this.#writes.failed(write);
      throw error;
    }
  }

  async #insert(session: Session): Promise<string> {
    const id = this.#nextId++;
    this.#pending.add(id);
    try {
      await session.execute(INSERT, recordOf(id, this.#shape.bytes));
    } catch (error) {
      this.#failedInserts.set(id, isOutcomeUnknown(error) ? 'unknown' : 'rejected');
      throw error;
    } finally {
      this.#pending.delete(id);
    }
    return 'insert';
  }

  async check(session: Session): Promise<readonly string[]> {
    const found = new Violations();
    const seen = new Set<number>();
    for await (const row of allRows(session, TABLE, ['ycsb_key', ...COLUMNS], '')) {
      const id = ownerOf(row);
      seen.add(id);
      if (!isIntact(row, id, this.#shape.bytes)) {
        found.add(`record ${row[0] ?? ''} contains a value that was never written`);
        continue;
      }
      this.#checkFields(row, id, found);
    }
    for (let id = 0; id < this.#nextId; id++) {
      if (!this.#failedInserts.has(id) && !seen.has(id)) found.add(`record ${id} is missing`);
    }
    for (const id of seen) {
      if (id >= this.#nextId || this.#failedInserts.get(id) === 'rejected')
        found.add(`record ${id} exists but was never inserted`);
    }
    return [...this.#violations.list, ...found.list];
  }

  #checkFields(row: readonly Field[], id: number, found: Violations): void {
    for (let field = 0; field < FIELDS; field++) {
      const version = versionOf(row[field + 1] ?? '');
      const register = `${id}.${field}`;
      if (this.#writes.isPossibleValue(register, version)) continue;
      const may = this.#writes.describe(register);
      found.add(
        `field ${field} of record ${id} contains write ${version}, but the last write was ${may}`,
      );
    }
  }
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
