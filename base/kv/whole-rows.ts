/**
 * Puts large values (value-references.ts) back into the rows that a read returns. A read gets all of them, unless its
 * `TableFence` names the columns that it needs. So a caller that knows nothing of large values sees whole rows.
 */
import { must } from '../assert.ts';
import type { MaybePromise } from '../maybe-promise.ts';
import { thenMaybe } from '../maybe-promise.ts';
import type { PackedPart } from '../packed-rows.ts';
import { allOf, packRows, singleRow, unpacked } from '../packed-rows.ts';
import type { Key } from '../span.ts';
import type { KvRow, TableFence } from './kv-txn.ts';
import type { LargeValue } from './value-references.ts';
import {
  WITH_REFERENCES,
  hasReferenceFor,
  referencesOf,
  totalSize,
  withContents,
} from './value-references.ts';
import { threshold } from '../thresholds.ts';

export interface LargeValueReader {
  /** Returns the contents. They never change, so this needs no snapshot. Throws `too_old` if one has been collected. */
  largeValues(references: readonly LargeValue[]): MaybePromise<readonly Uint8Array[]>;
}

/** A scan, or one request, fetches large values up to this size together, and at least those of one row. */
export const FETCHED_BYTES = threshold('whole-rows.FETCHED_BYTES', 1 << 20, 100);

/** Names the columns whose large values a read needs. The default is all. */
export type WantedValues = Pick<TableFence, 'largeColumns' | 'mayDeferValues'>;

const deferringFences = new WeakMap<TableFence, TableFence>();

/**
 * Returns the fence for a read by key whose caller passes the rows to `UnfetchedRows.ofDeferred`, with the original
 * fence.
 */
export function deferring(fence: TableFence): TableFence {
  if (fence.largeColumns?.length === 0) return fence;
  let found = deferringFences.get(fence);
  if (found === undefined) deferringFences.set(fence, (found = { ...fence, mayDeferValues: true }));
  return found;
}

type Value = Uint8Array | undefined;

/** Returns the references of a row whose values a read with this fence needs. */
export function wantedOf(
  key: Key,
  value: Value,
  table: WantedValues | undefined,
): readonly LargeValue[] {
  const references = referencesOf(key, value);
  const ids = table?.largeColumns;
  return ids === undefined || references.length === 0
    ? references
    : references.filter(({ columnId }) => ids.includes(columnId));
}

export function wholeValues(
  reader: LargeValueReader,
  keys: readonly Key[],
  values: readonly Value[],
  table: WantedValues | undefined,
): MaybePromise<readonly Value[]> {
  let at = 0;
  while (at < values.length && values[at]?.[0] !== WITH_REFERENCES) at++;
  if (at === values.length) return values;
  const wanted = values.map((value, i) => wantedOf(keys[i] as Key, value, table));
  const all = wanted.flat();
  if (all.length === 0) return values;
  if (table?.mayDeferValues === true && totalSize(all) > FETCHED_BYTES.value) return values;
  return thenMaybe(reader.largeValues(all), (contents) => {
    let next = 0;
    return wanted.map((references, i) => {
      const value = values[i];
      return (
        value && withContents(value, references, contents.slice(next, (next += references.length)))
      );
    });
  });
}

export function wholeRows<Row extends { readonly key: Key; readonly value: Value }>(
  reader: LargeValueReader,
  rows: readonly Row[],
  table: WantedValues | undefined,
): MaybePromise<Row[]> {
  return mayHaveReferences(rows) ? withWholeValues(reader, rows, table) : (rows as Row[]);
}

function withWholeValues<Row extends { readonly key: Key; readonly value: Value }>(
  reader: LargeValueReader,
  rows: readonly Row[],
  table: WantedValues | undefined,
): MaybePromise<Row[]> {
  const [keys, values] = [rows.map(({ key }) => key), rows.map(({ value }) => value)];
  return thenMaybe(wholeValues(reader, keys, values, table), (whole) =>
    rows.map((row, i) => (whole[i] === row.value ? row : { ...row, value: whole[i] })),
  );
}

export function mayHaveReferences(rows: readonly { readonly value: Value }[]): boolean {
  for (let i = 0; i < rows.length; i++) if (rows[i]?.value?.[0] === WITH_REFERENCES) return true;
  return false;
}

/** Returns the size of the large values that the rows still lack. */
export function unfetchedBytes(rows: readonly KvRow[], table: WantedValues): number {
  if (!mayHaveReferences(rows)) return 0;
  return totalSize(rows.flatMap(({ key, value }) => wantedOf(key, value, table)));
}

export type RowBatch = readonly KvRow[] | { readonly parts: readonly PackedPart[] };

/** A batch of a scan whose large values are still to be fetched. It returns its rows in pieces of bounded size. */
export class UnfetchedRows {
  readonly #table: WantedValues | undefined;
  readonly #isPacked: boolean;
  /** The rows to return next, from `#next` on. The parts follow them, last first. */
  #rows: readonly KvRow[];
  #next = 0;
  readonly #parts: PackedPart[];

  /** Returns undefined if the batch needs no large value. */
  static of(batch: RowBatch, table: WantedValues | undefined): UnfetchedRows | undefined {
    const isNeeded =
      'parts' in batch
        ? batch.parts.some((part) => needsValues(part, table))
        : table?.largeColumns?.length !== 0 && mayHaveReferences(batch);
    return isNeeded ? new UnfetchedRows(batch, table) : undefined;
  }

  /** Like `of`, for the rows of a read with a `deferring` fence. */
  static ofDeferred(rows: readonly KvRow[], table: WantedValues): UnfetchedRows | undefined {
    return unfetchedBytes(rows, table) === 0 ? undefined : new UnfetchedRows(rows, table);
  }

  private constructor(batch: RowBatch, table: WantedValues | undefined) {
    this.#table = table;
    this.#isPacked = 'parts' in batch;
    this.#rows = 'parts' in batch ? [] : batch;
    this.#parts = 'parts' in batch ? batch.parts.filter(({ from, to }) => from < to).reverse() : [];
  }

  get isDone(): boolean {
    return this.#next === this.#rows.length && this.#parts.length === 0;
  }

  /** Like `next`, for a batch that was not packed. */
  nextRows(reader: LargeValueReader): MaybePromise<readonly KvRow[]> {
    return this.next(reader) as MaybePromise<readonly KvRow[]>;
  }

  next(reader: LargeValueReader): MaybePromise<RowBatch> {
    if (this.#next === this.#rows.length) {
      const part = must(this.#parts.pop());
      if (!needsValues(part, this.#table)) return { parts: [part] };
      [this.#rows, this.#next] = [unpacked(part), 0];
    }
    let end = this.#next;
    for (let bytes = 0, row; (row = this.#rows[end]); end++) {
      bytes += totalSize(wantedOf(row.key, row.value, this.#table));
      if (bytes > FETCHED_BYTES.value && end > this.#next) break;
    }
    return thenMaybe(wholeRows(reader, this.#rows.slice(this.#next, end), this.#table), (rows) => {
      this.#next = end;
      if (!this.#isPacked) return rows;
      const { key, value } = must(rows[0]);
      return { parts: [allOf(rows.length === 1 ? singleRow(key, value) : packRows(rows))] };
    });
  }
}

function needsValues({ rows, from, to }: PackedPart, table: WantedValues | undefined): boolean {
  const ids = table?.largeColumns;
  if (ids?.length === 0 || !rows.hasReferences) return false;
  const { values, valueStarts } = rows;
  for (let row = from; row < to; row++) {
    const start = valueStarts[row] ?? 0;
    if (values[start] !== WITH_REFERENCES) continue;
    if (ids?.some((id) => hasReferenceFor(values, start, id)) !== false) return true;
  }
  return false;
}
