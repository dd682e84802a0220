/**
 * Fetches the large values that rows have as `UnfetchedValue`s: in advance for known columns, or on demand for whatever
 * a computation turns out to use.
 */
import { must } from '../../../base/assert.ts';
import { asBuffer } from '../../../base/bytes.ts';
import type { LargeValue } from '../../../base/kv/value-references.ts';
import type { LargeValueReader } from '../../../base/kv/whole-rows.ts';
import { FETCHED_BYTES } from '../../../base/kv/whole-rows.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { contentReaderFor } from '../../rowcodec/row-value-read.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { NeedsLargeValues, UnfetchedValue } from '../../types/unfetched-value.ts';
import { evaluating, suspend } from '../evaluation-wait.ts';

/** A position in a row that may have an `UnfetchedValue`. */
export interface LargeSlot {
  readonly slot: number;
  readonly type: SqlType;
}

export function slotsOf(
  columns: readonly { readonly type: SqlType }[],
  ordinals: Iterable<number> = columns.keys(),
): LargeSlot[] {
  return Array.from(ordinals, (slot) => ({ slot, type: must(columns[slot]).type }));
}

/** Replaces the `UnfetchedValue`s at these slots by their values, in place. The rows still mean the same. */
export function* fetchInto(
  reader: LargeValueReader,
  rows: readonly Row[],
  slots: readonly LargeSlot[],
): Steps<void> {
  const types = new Map<LargeValue, SqlType>();
  for (const row of rows) {
    for (const { slot, type } of slots) {
      const datum: unknown = row[slot];
      if (datum instanceof UnfetchedValue) types.set(datum.reference, type);
    }
  }
  if (types.size === 0) return;
  const contents = yield* wait(reader.largeValues([...types.keys()]));
  const datums = new Map<LargeValue, Datum>();
  for (const [reference, type] of types) {
    const content = asBuffer(must(contents[datums.size]));
    datums.set(reference, contentReaderFor(type)(content, reference.kind));
  }
  for (const row of rows as readonly Datum[][]) {
    for (const { slot } of slots) {
      const datum = row[slot];
      if (datum instanceof UnfetchedValue) row[slot] = must(datums.get(datum.reference));
    }
  }
}

/** Rows of one layout that may have unfetched values, and the transaction that can fetch them. */
export interface OwnedRows {
  readonly txn: LargeValueReader;
  readonly columns: readonly { readonly type: SqlType }[];
  readonly rows: readonly Row[];
}

/**
 * Runs `compute`, and again after fetching each large value of the rows that it turns out to use. So the caller need
 * not know which columns a constraint, an index or an error message reads. `compute` must not change any state.
 */
export function fetchingOnDemand<T>(owned: OwnedRows, compute: () => T): Steps<T> {
  return evaluating(() => computedOrFetching(owned, compute));
}

/** Like `fetchingOnDemand`, for a caller that already runs within `evaluating`. */
export function computedOrFetching<T>(owned: OwnedRows, compute: () => T): T {
  try {
    return compute();
  } catch (error) {
    return fetchAfter(error, owned);
  }
}

/** Suspends the running evaluation to fetch the values that `error` asks for. Any other error is thrown again. */
export function fetchAfter(error: unknown, { txn, columns, rows }: OwnedRows): never {
  if (!(error instanceof NeedsLargeValues)) throw error;
  const isNeeded = (datum: unknown): boolean =>
    datum instanceof UnfetchedValue && error.references.some((r) => r.isSame(datum.reference));
  const slots = slotsOf(columns).filter(({ slot }) => rows.some((row) => isNeeded(row[slot])));
  if (slots.length === 0) throw error;
  return suspend(() => fetchInto(txn, rows, slots));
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
    for (let bytes = 0; !this.isEmpty;) {
      const row = must(this.#rows[this.#next]);
      for (const { slot } of this.#slots) {
        const datum: unknown = row[slot];
        if (datum instanceof UnfetchedValue) bytes += datum.reference.size;
      }
      if (bytes > FETCHED_BYTES.value && taken.length > 0) break;
      this.#rows[this.#next++] = undefined;
      taken.push(row.slice());
    }
    if (this.isEmpty) [this.#rows, this.#next] = [[], 0];
    yield* fetchInto(this.#reader, taken, this.#slots);
    return taken;
  }
}
