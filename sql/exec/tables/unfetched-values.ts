/**
 * Rows in which a `LargeValue` stands for a value that the statement has not fetched. Such a datum may be copied,
 * spilled, tested for NULL, measured, and written back into its own row. Anything else needs `fetchInto` first.
 */
import { must } from '../../../base/assert.ts';
import { asBuffer } from '../../../base/bytes.ts';
import { LargeValue } from '../../../base/kv/value-references.ts';
import type { LargeValueReader } from '../../../base/kv/whole-rows.ts';
import { FETCHED_BYTES } from '../../../base/kv/whole-rows.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { contentReaderFor } from '../../rowcodec/row-value-read.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';

/** A position in a row that may have a `LargeValue`. */
export interface LargeSlot {
  readonly slot: number;
  readonly type: SqlType;
}

/** Thrown by synchronous code that needs a large value after all. Its caller fetches the values and tries again. */
export class NeedsLargeValues extends Error {
  override readonly name = 'NeedsLargeValues';
  /** The columns of the table that it needs. */
  readonly ordinals: readonly number[];

  constructor(ordinals: Iterable<number>) {
    super('a large value has not been fetched');
    this.ordinals = [...ordinals];
  }
}

export function hasUnfetched(row: Row | undefined): boolean {
  if (row !== undefined) for (const datum of row) if (datum instanceof LargeValue) return true;
  return false;
}

export function isUnfetchedAt(ordinals: Iterable<number>, row: Row): boolean {
  for (const ordinal of ordinals) if (row[ordinal] instanceof LargeValue) return true;
  return false;
}

export function slotsOf(
  columns: readonly { readonly type: SqlType }[],
  ordinals: Iterable<number> = columns.keys(),
): LargeSlot[] {
  return Array.from(ordinals, (slot) => ({ slot, type: must(columns[slot]).type }));
}

/** Replaces the `LargeValue`s at these slots by their values, in place. The rows still mean the same. */
export function* fetchInto(
  reader: Partial<LargeValueReader>,
  rows: readonly Row[],
  slots: readonly LargeSlot[],
): Steps<void> {
  const types = new Map<LargeValue, SqlType>();
  for (const row of rows) {
    for (const { slot, type } of slots) {
      const datum: unknown = row[slot];
      if (datum instanceof LargeValue) types.set(datum, type);
    }
  }
  if (types.size === 0) return;
  const contents = yield* wait(must(reader.largeValues?.([...types.keys()])));
  const datums = new Map<unknown, Datum>();
  for (const [reference, type] of types) {
    const content = asBuffer(must(contents[datums.size]));
    datums.set(reference, contentReaderFor(type)(content, reference.kind));
  }
  for (const row of rows as readonly Datum[][]) {
    for (const { slot } of slots)
      if (row[slot] instanceof LargeValue) row[slot] = datums.get(row[slot]) ?? null;
  }
}

/** Rows that wait for their large values. They are fetched for a few rows at a time, which bounds their memory. */
export class LateRows {
  readonly #reader: LargeValueReader;
  readonly #slots: readonly LargeSlot[];
  /** Rows that have been returned are removed, so that their values can be freed. */
  #rows: (Row | undefined)[] = [];
  #next = 0;

  constructor(reader: LargeValueReader, slots: readonly LargeSlot[]) {
    this.#reader = reader;
    this.#slots = slots;
  }

  get isEmpty(): boolean {
    return this.#next === this.#rows.length;
  }

  add(row: Row): void {
    this.#rows.push(row);
  }

  *take(): Steps<Row[]> {
    const taken: Row[] = [];
    for (let bytes = 0; bytes < FETCHED_BYTES && !this.isEmpty;) {
      const row = must(this.#rows[this.#next]).slice();
      this.#rows[this.#next++] = undefined;
      taken.push(row);
      for (const { slot } of this.#slots) {
        const datum: unknown = row[slot];
        if (datum instanceof LargeValue) bytes += datum.size;
      }
    }
    if (this.isEmpty) [this.#rows, this.#next] = [[], 0];
    yield* fetchInto(this.#reader, taken, this.#slots);
    return taken;
  }
}
