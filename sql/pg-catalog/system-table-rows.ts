/**
 * Builds the rows of one system table incrementally. For a new version of the schema, only the rows of changed objects
 * are rebuilt. Large rebuilds yield to the event loop.
 */
import { assert, must } from '../../base/assert.ts';
import type { Counters } from '../../base/counters.ts';
import type { Key } from '../../base/span.ts';
import type { Steps } from '../../base/steps.ts';
import type { LongWork } from '../../base/long-work.ts';
import type { KvRow } from '../../base/kv/kv-txn.ts';
import type { TableCodec } from '../exec/tables/table-codec.ts';
import { codecOf, keyColumnsOf } from '../exec/tables/table-codec.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { SchemaSnapshot } from './schema-snapshot.ts';
import { LayeredMap } from './layered-map.ts';
import type { ChangedRow } from './sorted-rows.ts';
import { ChangeRuns, SortedRows } from './sorted-rows.ts';
import type { RowMaker, SystemRow } from '../catalog/system/system-row.ts';
import type { TablePart } from './row-sources.ts';
import { changedParts, partOfObject } from './table-contents.ts';
import { versionedRowMaker } from './versioned-rows.ts';
import { requireHeap } from '../errors/out-of-memory.ts';
import { isSystemRelation } from '../catalog/system/system-table.ts';
import { compileKeyEncoder } from '../rowcodec/row-key.ts';
import { threshold } from '../../base/thresholds.ts';

/** Number of changes to sort in one step, without yielding. */
const RUN_ROWS = threshold('system-table-rows.RUN_ROWS', 1000, 4);
/** Upper bound on the rows of one part. Each part gets a block of this many row ids. */
const PART_ROWS_MAX = 1 << 20;
/** Number of changes that are collected before they are packed into pages. */
const CHANGES_MAX = threshold('system-table-rows.CHANGES_MAX', 8000, 16);
/** Estimated sizes, without keys and values. */
const PART_BYTES = 200;
const CHANGE_BYTES = 300;

type PartSources = Pick<TablePart, 'origin' | 'inputs'>;

/** What a table remembers of a `TablePart`. */
interface EncodedPart extends PartSources {
  /** The keys of its rows and index entries. Each follows two characters with its length. */
  readonly keys: string;
  readonly bytes: number;
}

type Changes = Map<Key, Uint8Array | undefined>;

/** The contents of a system table in one snapshot. */
export interface BuiltTable {
  readonly bytes: number;
  readonly schema: SchemaSnapshot;
  readonly rows: SortedRows;
  readonly parts: LayeredMap<number, EncodedPart>;
}

export class SystemTableRows {
  readonly #table: TableDescriptor;
  readonly #work: LongWork;
  readonly #counters: Counters;
  readonly #codec: TableCodec;
  readonly #make: RowMaker;
  readonly #encodeFirstColumn: (row: readonly number[]) => string;
  /** Index of the hidden row id column, or -1 if the table has a primary key of its own. */
  readonly #rowIdAt: number;
  /** The parts of the system relations, which all databases share, by their origin. */
  readonly #builtIn = new WeakMap<object, PartSources & { readonly rows: KvRow[] }>();

  constructor(table: TableDescriptor, work: LongWork, counters: Counters) {
    this.#counters = counters;
    this.#table = table;
    this.#work = work;
    this.#codec = codecOf(table);
    this.#encodeFirstColumn = compileKeyEncoder(
      keyColumnsOf(table, table.primary).slice(0, 1),
      [0],
    );
    this.#make = versionedRowMaker(table);
    this.#rowIdAt = table.columns.findIndex((column) => column.isHidden);
  }

  /** Builds the table for `schema` by changing `from`, its contents in any other snapshot with the same `firstId`. */
  *in(schema: SchemaSnapshot, from: BuiltTable | undefined, firstId: number): Steps<BuiltTable> {
    const parts = from?.parts ?? new LayeredMap<number, EncodedPart>();
    let { rows = new SortedRows(), bytes = 0 } = from ?? {};
    const changed = new Map<number, EncodedPart | undefined>();
    const added = new Map<number, TablePart>();
    const changes: Changes = new Map();
    // All deletions come first, because a key can move between parts, for example when two tables swap names.
    for (const [id, part] of changedParts(this.#table.name, schema, from?.schema, firstId)) {
      yield* this.#work.yieldNow();
      this.#counters.catalogPartsChecked++;
      const before = parts.get(id);
      if (before && part && isSamePart(before, part)) continue;
      requireHeap(PART_BYTES);
      if (part !== undefined) added.set(id, part);
      if (before === undefined) continue;
      changed.set(id, undefined);
      bytes -= before.bytes;
      for (const key of keysOf(before)) changes.set(key, undefined);
      if (changes.size >= CHANGES_MAX.value) rows = yield* this.#apply(rows, changes);
    }
    for (const [id, part] of added) {
      yield* this.#work.yieldNow();
      const encoded = this.#rowsOf(schema, id, part);
      // A part without rows is as cheap to build again as to check.
      if (encoded.length === 0) continue;
      const after = encodedPart(part, encoded);
      requireHeap(after.bytes + encoded.length * CHANGE_BYTES);
      changed.set(id, after);
      bytes += after.bytes;
      for (const { key, value } of encoded) changes.set(key, value);
      if (changes.size >= CHANGES_MAX.value) rows = yield* this.#apply(rows, changes);
    }
    return { bytes, schema, rows: yield* this.#apply(rows, changes), parts: parts.with(changed) };
  }

  /** Builds the table from rows that do not follow from the schema. */
  withRows(rows: Iterable<SystemRow>): Steps<SortedRows> {
    const encoded = this.#encode(0, rows);
    return this.#apply(new SortedRows(), new Map(encoded.map((row) => [row.key, row.value])));
  }

  /** Returns the rows and index entries of one object, without caching them. */
  ofObject(schema: SchemaSnapshot, id: number): KvRow[] {
    return this.#encode(id, partOfObject(this.#table.name, schema, id)?.rows() ?? []);
  }

  /** Includes the primary index, which has the number 0. */
  get indexCount(): number {
    return 1 + this.#codec.indexes.length;
  }

  /** Returns the prefix of the keys that begin with `oid`, in an index that begins like the primary key. */
  keyPrefix(index: number, oid: number): Key {
    const { prefix } = index === 0 ? this.#codec : must(this.#codec.indexes[index - 1]);
    return (prefix + this.#encodeFirstColumn([oid])) as Key;
  }

  #rowsOf(schema: SchemaSnapshot, id: number, part: TablePart): KvRow[] {
    const { origin, inputs } = part;
    const known = this.#builtIn.get(origin);
    if (known !== undefined && isSamePart(known, part)) return known.rows;
    assert(id >= -1 || this.#rowIdAt < 0, 'two shared parts would use the same row ids');
    const rows = this.#encode(Math.max(0, id), part.rows());
    const relation = schema.relation(id);
    if (relation && isSystemRelation(relation)) this.#builtIn.set(origin, { origin, inputs, rows });
    return rows;
  }

  /** Empties `changes`. */
  *#apply(from: SortedRows, changes: Changes): Steps<SortedRows> {
    if (changes.size === 0) return from;
    const runs = new ChangeRuns(this.#work);
    let run: ChangedRow[] = [];
    for (const [key, value] of changes) {
      run.push({ key, value });
      if (run.length < RUN_ROWS.value) continue;
      yield* runs.add(run);
      run = [];
    }
    yield* runs.add(run);
    changes.clear();
    return from.with(yield* runs.all());
  }

  #encode(id: number, rows: Iterable<SystemRow>): KvRow[] {
    const codec = this.#codec;
    const encoded: KvRow[] = [];
    let rowId = BigInt(id * PART_ROWS_MAX);
    for (const each of rows) {
      const row = [...this.#make(each)];
      if (this.#rowIdAt >= 0) row[this.#rowIdAt] = rowId++;
      const pieces = codec.primaryPieces(row);
      encoded.push({ key: codec.keyOfPieces(pieces), value: codec.encodeValue(row, Infinity) });
      for (const index of codec.indexes) encoded.push(must(index.entry(row, pieces)));
    }
    return encoded;
  }
}

function isSamePart(known: PartSources, { origin, inputs }: PartSources): boolean {
  return known.origin === origin && known.inputs.every((input, i) => input === inputs[i]);
}

function encodedPart({ origin, inputs }: TablePart, rows: readonly KvRow[]): EncodedPart {
  const keys = rows
    .flatMap(({ key }) => [String.fromCharCode(key.length >> 8, key.length & 0xff), key])
    .join('');
  const bytes = rows.reduce((sum, { value }) => sum + value.length, PART_BYTES + 2 * keys.length);
  return { origin, inputs, keys, bytes };
}

function* keysOf({ keys }: EncodedPart): Iterable<Key> {
  for (let at = 0; at < keys.length;) {
    const end = at + 2 + (keys.charCodeAt(at) << 8) + keys.charCodeAt(at + 1);
    yield keys.slice(at + 2, end) as Key;
    at = end;
  }
}
