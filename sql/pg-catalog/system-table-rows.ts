/**
 * Builds the rows of one system table incrementally. For a new version of the schema, only the rows of changed objects
 * are rebuilt. Large rebuilds yield to the event loop.
 */
import { must } from '../../base/assert.ts';
import type { Counters } from '../../base/counters.ts';
import type { Key } from '../../base/span.ts';
import type { Steps } from '../../base/steps.ts';
import type { LongWork } from '../../base/long-work.ts';
import type { KvRow } from '../../base/kv/kv-txn.ts';
import type { TableCodec } from '../exec/tables/table-codec.ts';
import { codecOf } from '../exec/tables/table-codec.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { SchemaSnapshot } from './schema-snapshot.ts';
import { LayeredMap } from './layered-map.ts';
import type { ChangedRow } from './sorted-rows.ts';
import { ChangeRuns, SortedRows } from './sorted-rows.ts';
import type { RowMaker, SystemRow } from '../catalog/system/system-row.ts';
import type { TablePart } from './row-sources.ts';
import { changedParts } from './table-contents.ts';
import { versionedRowMaker } from './versioned-rows.ts';

/** Number of changes to sort in one step, without yielding. */
const RUN_ROWS = 1000;
/** Upper bound on the rows of one part. Each part gets a block of this many row ids. */
const PART_ROWS_MAX = 1 << 20;

/** The encoded rows and index entries of a `TablePart`. */
interface EncodedPart {
  readonly inputs: readonly unknown[];
  readonly rows: readonly KvRow[];
}

/** The contents of a system table in one snapshot. */
export interface BuiltTable {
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
  /** Index of the hidden row id column, or -1 if the table has a primary key of its own. */
  readonly #rowIdAt: number;
  /** Cache of encoded parts, keyed by the object that each was built from. */
  readonly #known = new WeakMap<object, EncodedPart>();

  constructor(table: TableDescriptor, work: LongWork, counters: Counters) {
    this.#counters = counters;
    this.#table = table;
    this.#work = work;
    this.#codec = codecOf(table);
    this.#make = versionedRowMaker(table);
    this.#rowIdAt = table.columns.findIndex((column) => column.isHidden);
  }

  /** Builds the table for `schema` by changing `from`, its contents in any other snapshot with the same `firstId`. */
  *in(schema: SchemaSnapshot, from: BuiltTable | undefined, firstId: number): Steps<BuiltTable> {
    const { rows = new SortedRows(), parts = new LayeredMap<number, EncodedPart>() } = from ?? {};
    const changed = new Map<number, EncodedPart | undefined>();
    const changes = new Map<Key, KvRow | undefined>();
    for (const [id, part] of changedParts(this.#table.name, schema, from?.schema, firstId)) {
      yield* this.#work.yieldNow();
      this.#counters.catalogPartsChecked++;
      const [before, after] = [parts.get(id), part && this.#encoded(id, part)];
      if (before === after) continue;
      changed.set(id, after);
      // A key can move between parts, for example when two tables swap names. The new row then takes precedence.
      for (const { key } of before?.rows ?? []) if (!changes.has(key)) changes.set(key, undefined);
      for (const row of after?.rows ?? []) changes.set(row.key, row);
    }
    return { schema, rows: yield* this.#changed(rows, changes), parts: parts.with(changed) };
  }

  /** Builds the table from rows that do not follow from the schema. */
  withRows(rows: Iterable<SystemRow>): Steps<SortedRows> {
    const encoded = this.#encode(0, rows);
    return this.#changed(new SortedRows(), new Map(encoded.map((row) => [row.key, row])));
  }

  #encoded(id: number, { origin, inputs, rows }: TablePart): EncodedPart {
    const known = this.#known.get(origin);
    if (known?.inputs.every((input, i) => input === inputs[i]) === true) return known;
    const part = { inputs, rows: this.#encode(Math.max(0, id), rows()) };
    this.#known.set(origin, part);
    return part;
  }

  *#changed(from: SortedRows, changes: ReadonlyMap<Key, KvRow | undefined>): Steps<SortedRows> {
    if (changes.size === 0) return from;
    const runs = new ChangeRuns(this.#work);
    let run: ChangedRow[] = [];
    for (const [key, row] of changes) {
      run.push({ key, row });
      if (run.length < RUN_ROWS) continue;
      yield* runs.add(run);
      run = [];
    }
    yield* runs.add(run);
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
      encoded.push({ key: codec.keyOfPieces(pieces), value: codec.encodeValue(row) });
      for (const index of codec.indexes) encoded.push(must(index.entry(row, pieces)));
    }
    return encoded;
  }
}
