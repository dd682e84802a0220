/**
 * Encodes table rows as key-value pairs, and decodes them. There is one codec per table descriptor.
 *
 * Every key starts with the table id and the index id, and ends with an end marker. A "piece" is one encoded key
 * column.
 *
 * - Primary index: the key holds the primary key pieces. The value holds the other columns, and any key column whose
 *   key encoding is lossy.
 * - Unique index: the key holds the index columns. The value holds the primary key pieces.
 * - Non-unique index, or a unique index entry with a NULL: the key holds the index columns followed by the primary key
 *   pieces. The value holds the primary key pieces.
 *
 * Primary key pieces are copied between keys unchanged, so going from an index entry to its row needs no decoding.
 * INCLUDE columns are also stored in the value: see entry-values.ts.
 */
import type { PackedPart, PackedRows, PackedValues } from '../../../base/packed-rows.ts';
import { allOf, keyedValues } from '../../../base/packed-rows.ts';
import type { Key, Span } from '../../../base/span.ts';
import { prefixEnd, prefixSpan } from '../../../base/span.ts';
import type { KvRow, TableFence } from '../../../base/kv/kv-txn.ts';
import { ROW_END, indexPrefix } from '../../../base/kv/keyspace.ts';
import type {
  ColumnDescriptor,
  IndexDescriptor,
  TableDescriptor,
} from '../../catalog/descriptors.ts';
import { isPlainIndex, storageIdOf } from '../../catalog/descriptors.ts';
import { includedColumns, usedOrdinals } from '../../catalog/tables/index-parts.ts';
import { conditionOfRow, valueOfRow } from '../../compile/row-expressions.ts';
import type { KeyColumn, KeyEncoder } from '../../rowcodec/row-key.ts';
import {
  compileKeyDecoder,
  compileKeyEncoder,
  encodeKeyPiece,
  keyKeepsValue,
} from '../../rowcodec/row-key.ts';
import type { RowEncoder, ValueColumn } from '../../rowcodec/row-value.ts';
import { compileRowDecoder, compileRowEncoder } from '../../rowcodec/row-value.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { invertedKeysOf } from '../indexes/inverted-keys.ts';
import { generatorOf, generatedValue } from '../../compile/generated-values.ts';
import { asBuffer } from '../../../base/bytes.ts';
import { entryValueEncoder, piecesIn, rowKeyIn, entryValueWith } from '../indexes/entry-values.ts';
import { LARGE_ROW_BYTES, admitRow, admitRows, checkRowSize } from './row-size.ts';
import { isVectorIndex } from '../../catalog/tables/vector-indexes.ts';
import { VectorLists } from '../nearest/vector-lists.ts';
import { keyTypeOf } from '../../catalog/tables/key-collations.ts';
import { intervalSectionsOf } from '../../catalog/tables/interval-sections.ts';
import { IntervalKeys } from '../indexes/interval-keys.ts';
import {
  longValueBytes,
  totalSize,
  WITH_REFERENCES,
  withReferences,
} from '../../../base/kv/value-references.ts';
import { mayBeLarge } from '../../rowcodec/row-value-read.ts';
import {
  NeedsLargeValues,
  UnfetchedValue,
  fetched,
  hasUnfetched,
  referencesIn,
} from '../../types/unfetched-value.ts';
import { threshold } from '../../../base/thresholds.ts';

export interface IndexEntry {
  readonly key: Key;
  readonly value: Uint8Array;
}

/** Decodes a stored row into its column values. */
export interface RowReader {
  (row: KvRow): Datum[];
  /** Decodes a row and appends its key. A `push` would allocate the array again, with spare room. */
  readonly readWithKey?: (row: KvRow) => Datum[];
  /** Decodes a row into `out`, and returns it. Only the requested columns of `out` are written. */
  readonly readInto?: (row: KvRow, out: Datum[]) => Datum[];
  /** The number of columns in a decoded row. */
  readonly width: number;
  /** Decodes row number `row` of `rows` into `out`. Only the requested columns of `out` are written. */
  readonly readPacked: (rows: PackedRows, row: number, out: Datum[]) => void;
}

/** The most cached readers per table. Each distinct set of columns needs its own reader. */
const READERS_MAX = threshold('table-codec.READERS_MAX', 1024, 1);

function fetchedPart(row: Row): Row {
  return row.map((datum) => (datum instanceof UnfetchedValue ? null : datum));
}

const codecs = new WeakMap<TableDescriptor, TableCodec>();

/** Returns the codec for a table descriptor, which is created once and cached. */
export function codecOf(table: TableDescriptor): TableCodec {
  let codec = codecs.get(table);
  if (codec === undefined) {
    codec = new TableCodec(table);
    codecs.set(table, codec);
  }
  return codec;
}

export class TableCodec {
  readonly table: TableDescriptor;
  /** A read with this fence returns whole rows. One with `keyFence` fetches no large value. */
  readonly fence: TableFence;
  readonly keyFence: TableFence;
  /** Key prefix of the primary (clustered) index. */
  readonly prefix: Key;
  readonly span: Span;
  readonly primaryOrdinals: readonly number[];
  readonly indexes: readonly IndexCodec[];
  /** Encodes the primary key columns of a row, without the index prefix and the end marker. */
  readonly primaryPieces: KeyEncoder;
  /** Decodes all columns of a row. */
  readonly readRow: RowReader;
  readonly #primaryColumns: readonly KeyColumn[];
  readonly #encodeValue: RowEncoder;
  readonly #valueOrdinals: readonly number[];
  readonly #readers = new Map<string, RowReader>();
  readonly #virtualValues: (((row: Row) => Datum) | undefined)[] = [];
  #generator: { readonly generate: ReturnType<typeof generatorOf> } | undefined;

  constructor(table: TableDescriptor) {
    this.table = table;
    this.fence = { tableId: storageIdOf(table), version: table.version };
    this.keyFence = this.fenceFor([]);
    this.prefix = indexPrefix(storageIdOf(table), table.primary.id);
    this.span = prefixSpan(this.prefix);
    this.#primaryColumns = keyColumnsOf(table, table.primary);
    this.primaryOrdinals = ordinalsOf(table, table.primary);
    this.primaryPieces = compileKeyEncoder(this.#primaryColumns, this.primaryOrdinals);
    this.#valueOrdinals = table.columns.flatMap((column, ordinal) => {
      const isInKey = this.primaryOrdinals.includes(ordinal) && keyKeepsValue(column.type);
      return isInKey ? [] : [ordinal];
    });
    this.#encodeValue = compileRowEncoder(this.#valueColumns(), this.#valueOrdinals);
    this.indexes = table.indexes.map((index) => new IndexCodec(table, index));
    this.readRow = this.#makeReader(
      table.columns.map((_, ordinal) => ordinal),
      table.columns.length,
    );
  }

  /** Returns the fence for a read that needs the large values of only these columns. */
  fenceFor(ordinals: Iterable<number>): TableFence {
    const columns = Array.from(new Set(ordinals), (ordinal) => columnAt(this.table, ordinal));
    const largeColumns = columns.filter(({ type }) => mayBeLarge(type)).map(({ id }) => id);
    return { tableId: this.fence.tableId, version: this.fence.version, largeColumns };
  }

  /** Returns the row with its generated columns computed, or `row` itself if the table has none. */
  withGenerated(row: Row, before?: Row): Row {
    const { generate } = (this.#generator ??= { generate: generatorOf(this.table) });
    return generate === undefined ? row : generate(row, before);
  }

  /** Computes a virtual generated column, for which the row itself holds NULL. */
  virtualValue(row: Row, ordinal: number): Datum {
    const { table } = this;
    return (this.#virtualValues[ordinal] ??= generatedValue(table, columnAt(table, ordinal)))(row);
  }

  /** Returns the key of the row whose primary key columns have these values. */
  keyOfValues(values: Row): Key {
    const row = new Array<Datum>(this.table.columns.length).fill(null);
    for (const [i, ordinal] of this.primaryOrdinals.entries()) row[ordinal] = values[i] ?? null;
    return this.primaryKey(row);
  }

  primaryKey(row: Row): Key {
    return (this.prefix + this.primaryPieces(row) + ROW_END) as Key;
  }

  keyOfPieces(pieces: string): Key {
    return (this.prefix + pieces + ROW_END) as Key;
  }

  /** Returns the key of the row that a secondary index entry points to. */
  keyOfEntry({ value }: Pick<KvRow, 'value'>): Key {
    return rowKeyIn(this.prefix, asBuffer(value), 0, value.length);
  }

  /** Like `keyOfEntry`, for each of the packed entries. */
  keysOfEntries(parts: readonly PackedPart[]): Key[] {
    const keys: Key[] = [];
    for (const { rows, from, to } of parts) {
      const { values, valueStarts } = rows;
      for (let at = from; at < to; at++)
        keys.push(rowKeyIn(this.prefix, values, valueStarts[at] ?? 0, valueStarts[at + 1] ?? 0));
    }
    return keys;
  }

  /** Extracts the encoded primary key columns from a key of the primary index. */
  piecesOfKey(key: Key): string {
    return key.slice(this.prefix.length, -ROW_END.length);
  }

  piecesOfPacked({ keys, keyStarts }: PackedRows, row: number): string {
    return keys.slice(
      (keyStarts[row] ?? 0) + this.prefix.length,
      (keyStarts[row + 1] ?? 0) - ROW_END.length,
    );
  }

  /**
   * Whether this codec can read row values that `other` has encoded: `other` stores every column that this one does, in
   * the same form.
   */
  readsValuesOf(other: TableCodec): boolean {
    const theirs = other.#valueColumns();
    return this.#valueColumns().every(({ id, type, missing }) =>
      theirs.some(
        (column) => column.id === id && column.type === type && column.missing === missing,
      ),
    );
  }

  /** `storedBytes` is the size of the stored row, if `row` is its rewritten form. */
  encodeValue(row: Row, storedBytes = 0): Uint8Array {
    const value = this.#encodeValue(row);
    if (value.length > LARGE_ROW_BYTES.value) admitRow(this.table, value, () => storedBytes);
    return value;
  }

  /**
   * Like `encodeValue`, for a row that may have references to the large values that are stored under `key`. `before` is
   * the row that it replaces, or that row's size.
   */
  encodeUpdated(key: Key, row: Row, before: Row | number): Uint8Array {
    if (hasUnfetched(row)) return this.#encodeWithReferences(key, row, before);
    const value = this.#encodeValue(row);
    if (value.length > LARGE_ROW_BYTES.value)
      admitRow(this.table, value, () => this.#sizeOf(before));
    return value;
  }

  #encodeWithReferences(key: Key, row: Row, before: Row | number): Uint8Array {
    const references = referencesIn(row);
    const isForeign = (datum: Datum, i: number): boolean =>
      datum instanceof UnfetchedValue &&
      (datum.reference.key !== key || datum.reference.columnId !== columnAt(this.table, i).id);
    // A large value cannot follow its row to another key.
    if (row.some(isForeign)) throw new NeedsLargeValues(referencesIn(row.filter(isForeign)));
    const value = this.encodeValue(fetchedPart(row), Infinity);
    checkRowSize(this.table, longValueBytes(value) + totalSize(references), () =>
      this.#sizeOf(before),
    );
    return withReferences(value, references);
  }

  #sizeOf(row: Row | number): number {
    if (typeof row === 'number') return row;
    return longValueBytes(this.#encodeValue(fetchedPart(row))) + totalSize(referencesIn(row));
  }

  /**
   * Encodes rows in packed form. Returns undefined unless their primary keys `pieces` are strictly increasing. `stored`
   * may have their values in encoded form.
   */
  tryPack(
    rows: readonly Row[],
    pieces: readonly string[],
    stored?: PackedValues,
    storedBytes = 0,
  ): PackedPart | undefined {
    const areRising = pieces.every((each, i) => i === 0 || (pieces[i - 1] ?? '') < each);
    if (!areRising) return undefined;
    const all = stored ?? this.#encodeValue.all(rows);
    if (all.values.length > LARGE_ROW_BYTES.value) admitRows(this.table, all, storedBytes);
    return this.packed(pieces, all);
  }

  /** Builds packed rows from encoded values and their encoded primary keys, which must be strictly increasing. */
  packed(pieces: readonly string[], values: PackedValues): PackedPart {
    return allOf(keyedValues(values, pieces, { before: this.prefix, behind: ROW_END }));
  }

  /**
   * Returns a reader that decodes only the columns `ordinals`. Its rows have the table's full width, with null in the
   * other columns.
   */
  readerOf(ordinals: readonly number[]): RowReader {
    return this.#readerFor(`some ${ordinals.join()}`, () => {
      const slots = this.table.columns.map((_, i) => (ordinals.includes(i) ? i : -1));
      return this.#makeReader(slots, slots.length);
    });
  }

  /** Returns a reader whose rows consist of only the columns `ordinals`, in that order. */
  narrowReaderOf(ordinals: readonly number[]): RowReader {
    return this.#readerFor(`only ${ordinals.join()}`, () => {
      const slots = this.table.columns.map((_, i) => ordinals.indexOf(i));
      return this.#makeReader(slots, ordinals.length);
    });
  }

  #readerFor(id: string, make: () => RowReader): RowReader {
    let reader = this.#readers.get(id);
    if (reader === undefined) {
      if (this.#readers.size >= READERS_MAX.value) this.#readers.clear();
      this.#readers.set(id, (reader = make()));
    }
    return reader;
  }

  /** Compiles a reader. `slots` has the output position of each table column, or -1 to skip it. */
  #makeReader(slots: readonly number[], width: number): RowReader {
    const slotOf = (ordinal: number): number => slots[ordinal] ?? -1;
    const keySlots = this.primaryOrdinals.map(slotOf);
    const decodeKey = compileKeyDecoder(this.#primaryColumns, keySlots);
    const isKeyWanted = keySlots.some((slot) => slot >= 0);
    const valueSlots = this.#valueOrdinals.map(slotOf);
    const decodeValue = compileRowDecoder(this.#valueColumns(), valueSlots);
    const isValueWanted = valueSlots.some((slot) => slot >= 0);
    const start = this.prefix.length;
    const blank = new Array<Datum>(width).fill(null);
    const blankWithKey = new Array<Datum>(width + 1).fill(null);
    const readInto = (row: KvRow, out: Datum[]): Datum[] => {
      if (isKeyWanted) decodeKey(row.key, start, out);
      // Decode the value after the key, so that its exact copy of a column overwrites a lossy key encoding.
      if (isValueWanted) decodeValue(row.value, out, 0, row.value.length, row.key);
      return out;
    };
    const read = (row: KvRow): Datum[] => readInto(row, blank.slice());
    const readWithKey = (row: KvRow): Datum[] => {
      const out = blankWithKey.slice();
      out[width] = row.key;
      return readInto(row, out);
    };
    const readPacked: RowReader['readPacked'] = (rows, row, out) => {
      if (isKeyWanted) decodeKey(rows.keys, (rows.keyStarts[row] ?? 0) + start, out);
      if (!isValueWanted) return;
      const { values, valueStarts } = rows;
      const from = valueStarts[row] ?? 0;
      const key = values[from] === WITH_REFERENCES ? rows.key(row) : undefined;
      decodeValue(values, out, from, valueStarts[row + 1], key);
    };
    return Object.assign(read, { readWithKey, readInto, readPacked, width });
  }

  /** Describes how a column is stored in the row's value. Returns undefined if it is stored only in the key. */
  valueColumn(ordinal: number): ValueColumn | undefined {
    return this.#valueOrdinals.includes(ordinal) ? valueColumnAt(this.table, ordinal) : undefined;
  }

  #valueColumns(): ValueColumn[] {
    return this.#valueOrdinals.map((ordinal) => valueColumnAt(this.table, ordinal));
  }
}

export class IndexCodec {
  readonly table: TableDescriptor;
  readonly index: IndexDescriptor;
  readonly prefix: Key;
  /** Ordinals of the table columns that an index entry depends on. */
  readonly ordinals: readonly number[];
  readonly columns: readonly KeyColumn[];
  /** Encodes the value of a row's index entries, as a binary string. */
  readonly entryValue: (row: Row, primaryPieces: string) => string;
  /** Whether the entries store INCLUDE columns. */
  readonly holdsColumns: boolean;
  /** Set for a vector index. */
  readonly lists: VectorLists | undefined;
  readonly intervals: readonly IntervalKeys[];
  /** True if a row can have several entries, of which `entry` returns at most the ordered one. */
  readonly hasManyEntries: boolean;
  readonly #encode: KeyEncoder;
  /** Positions of the index column values: in the table row, or for an expression index in the result of `#keyOf`. */
  readonly #places: readonly number[];
  readonly #keyOf: ((row: Row) => Row) | undefined;
  readonly #has: ((row: Row) => boolean) | undefined;
  readonly #invertedKeys: ((values: Row) => Iterable<string>) | undefined;

  constructor(table: TableDescriptor, index: IndexDescriptor) {
    this.table = table;
    this.index = index;
    this.prefix = indexPrefix(storageIdOf(table), index.id);
    const isOverColumns = index.columns.every(({ expression }) => expression === undefined);
    this.#places = isOverColumns ? ordinalsOf(table, index) : index.columns.map((_, i) => i);
    this.#keyOf = isOverColumns ? undefined : keyMaker(table, index);
    this.#has = index.where === undefined ? undefined : conditionOfRow(table, index.where);
    const held = includedColumns(table, index);
    const heldOrdinals = held.map(({ id }) => ordinalOf(table, id));
    const lists = (this.lists = isVectorIndex(index) ? new VectorLists(table, index) : undefined);
    this.entryValue = lists
      ? (row, pieces) => entryValueWith(pieces, this.has(row) ? lists.codeOf(this.values(row)) : '')
      : entryValueEncoder(held, heldOrdinals);
    this.holdsColumns = held.length > 0;
    const ofKey = isPlainIndex(index) ? this.#places : usedOrdinals(table, index);
    this.ordinals = [...ofKey, ...heldOrdinals];
    this.#invertedKeys = lists
      ? (values) => lists.keysOf(values)
      : index.isInverted && invertedKeysOf(table, index);
    this.columns = index.isInverted ? [] : keyColumnsOf(table, index);
    this.#encode = compileKeyEncoder(this.columns, this.#places);
    this.intervals = intervalSectionsOf(table, index).map(
      (each) => new IntervalKeys(each, this.columns),
    );
    this.hasManyEntries = this.#invertedKeys !== undefined || this.intervals.length > 0;
  }

  /** Whether the row's index key must be unique: the index is unique, includes the row, and `mayRepeat` is false. */
  isExclusive(row: Row): boolean {
    if (!this.index.isUnique || this.#has?.(row) === false) return false;
    return this.#isKey(this.#keyOf === undefined ? row : this.#keyOf(row));
  }

  /** Whether the index includes the row. Only a partial index can exclude one. */
  has(row: Row): boolean {
    return this.#has?.(row) !== false;
  }

  /** Returns all entries of the row in this index, which may be ordered or inverted. */
  entries(row: Row, primaryPieces: string): IndexEntry[] {
    const value = Buffer.from(this.entryValue(row, primaryPieces), 'latin1');
    const rests = this.keySuffixes(row, primaryPieces);
    return rests.map((rest) => ({ key: (this.prefix + rest) as Key, value }));
  }

  /** Returns the keys of the row's entries, without the index prefix. */
  keySuffixes(row: Row, primaryPieces: string): string[] {
    if (this.#invertedKeys === undefined) {
      const rest = this.keySuffix(row, primaryPieces);
      if (rest === undefined) return [];
      const rests = [rest];
      for (const section of this.intervals) {
        const key = section.keyOf(this.values(row));
        if (key !== undefined) rests.push(key + primaryPieces + ROW_END);
      }
      return rests;
    }
    if (this.#has?.(row) === false) return [];
    return Array.from(this.#invertedKeys(this.values(row)), (key) => key + primaryPieces + ROW_END);
  }

  /** Returns the row's entry in an ordered index, or undefined if a partial index excludes the row. */
  entry(row: Row, primaryPieces: string): IndexEntry | undefined {
    const key = this.entryKey(row, primaryPieces);
    if (key === undefined) return undefined;
    return { key, value: Buffer.from(this.entryValue(row, primaryPieces), 'latin1') };
  }

  /** Returns only the key of `entry`. */
  entryKey(row: Row, primaryPieces: string): Key | undefined {
    const rest = this.keySuffix(row, primaryPieces);
    return rest === undefined ? undefined : ((this.prefix + rest) as Key);
  }

  /**
   * Returns the key of the row's entry in an ordered index, without the index prefix. Undefined if a partial index
   * excludes the row.
   */
  keySuffix(row: Row, primaryPieces: string): string | undefined {
    if (this.#has?.(row) === false) return undefined;
    const key = this.#keyOf === undefined ? row : this.#keyOf(row);
    const pieces = this.#encode(key);
    const suffix = this.index.isUnique && this.#isKey(key) ? '' : primaryPieces;
    return pieces + suffix + ROW_END;
  }

  /** Returns the values of the index columns for a row. */
  values(row: Row): readonly Datum[] {
    const key = this.#keyOf === undefined ? row : this.#keyOf(row);
    return this.#places.map((place) => fetched(key[place] ?? null));
  }

  /**
   * Whether other rows may have the same key in a unique index: it contains a NULL, and the index is not NULLS NOT
   * DISTINCT.
   */
  mayRepeat(row: Row): boolean {
    return !this.#isKey(this.#keyOf === undefined ? row : this.#keyOf(row));
  }

  #isKey(key: Row): boolean {
    if (this.index.areNullsEqual === true) return true;
    for (const place of this.#places) if ((key[place] ?? null) === null) return false;
    return true;
  }

  /** Returns the encoded primary key columns of the row that a secondary index entry points to. */
  static primaryPieces(entry: KvRow): string {
    return piecesIn(asBuffer(entry.value));
  }
}

function keyMaker(table: TableDescriptor, index: IndexDescriptor): (row: Row) => Row {
  const values = index.columns.map(({ columnId, expression }): ((row: Row) => Datum) => {
    if (expression !== undefined) return valueOfRow(table, expression.sql);
    const ordinal = ordinalOf(table, columnId);
    return (row) => row[ordinal] ?? null;
  });
  return (row) => values.map((value) => value(row));
}

/** Describes the columns of an index in the form that the key encoder and decoder take. */
export function keyColumnsOf(table: TableDescriptor, index: IndexDescriptor): KeyColumn[] {
  return index.columns.map((column) => ({
    type: keyTypeOf(column.expression?.type ?? columnById(table, column.columnId).type, column),
    isDescending: column.isDescending,
    isNullsFirst: column.isNullsFirst,
  }));
}

export function ordinalsOf(table: TableDescriptor, index: IndexDescriptor): number[] {
  return index.columns.map((column) => ordinalOf(table, column.columnId));
}

export function ordinalOf(table: TableDescriptor, columnId: number): number {
  const ordinal = table.columns.findIndex((column) => column.id === columnId);
  if (ordinal < 0) throw new Error(`table ${table.id} has no column ${columnId}`);
  return ordinal;
}

export function columnById(table: TableDescriptor, columnId: number): ColumnDescriptor {
  return columnAt(table, ordinalOf(table, columnId));
}

function valueColumnAt(table: TableDescriptor, ordinal: number): ValueColumn {
  const { id, type, missing } = columnAt(table, ordinal);
  return { id, type, missing };
}

function columnAt(table: TableDescriptor, ordinal: number): ColumnDescriptor {
  const column = table.columns[ordinal];
  if (column === undefined)
    throw new Error(`table ${table.id} has no column at position ${ordinal}`);
  return column;
}

/** One bound of an index range: values for the leading columns of the index. */
interface IndexBound {
  readonly values: readonly Datum[];
  readonly isInclusive: boolean;
}

/**
 * Returns the key span of the index entries between two bounds. `low` is the bound that comes first in index order, so
 * for a descending column it has the greater value.
 */
export function indexSpan(
  prefix: Key,
  columns: readonly KeyColumn[],
  low: IndexBound | undefined,
  high: IndexBound | undefined,
): Span {
  const from = keyAtBound(prefix, columns, low);
  const to = high === low ? from : keyAtBound(prefix, columns, high);
  const start = low?.isInclusive === false ? prefixEnd(from) : from;
  const end = high?.isInclusive === false ? to : prefixEnd(to);
  return { start, end: end < start ? start : end };
}

function keyAtBound(
  prefix: Key,
  columns: readonly KeyColumn[],
  bound: IndexBound | undefined,
): Key {
  if (bound === undefined) return prefix;
  let text: string = prefix;
  for (let i = 0; i < bound.values.length && i < columns.length; i++)
    text += encodeKeyPiece(columns[i] as KeyColumn, bound.values[i] ?? null);
  return text as Key;
}
