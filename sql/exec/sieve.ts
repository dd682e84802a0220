/**
 * Sieves: tests that look at few columns, and drop a packed row before its others are decoded. They only spare work: what
 * passes is tested as it would have been. One that lets most rows through is left aside for a while.
 */
import type { PackedRows } from '../../src/base/packed-rows.ts';
import type { Datum } from '../types/datum.ts';
import type { Predicate } from './operator.ts';
import type { RowReader, TableCodec } from './table-codec.ts';

export interface Sieve {
  /** All that it looks at. */
  readonly slots: readonly number[];
  /** Neither fails nor does anything. */
  readonly passes: Predicate;
}

/** A sieve is judged by so many rows, and rests for so many if more than half of them have passed. */
const TRIAL_ROWS = 256;
const REST_ROWS = 16 * TRIAL_ROWS;

export class PackedSieve {
  readonly #read: RowReader['readPacked'];
  readonly #passes: Predicate;
  #tried = 0;
  #passed = 0;
  #resting = 0;

  /** `ordinals`: of the columns of the scan's rows. */
  constructor(codec: TableCodec, ordinals: readonly number[], { slots, passes }: Sieve) {
    const own = ordinals.map((ordinal, slot) => (slots.includes(slot) ? ordinal : -1));
    this.#read = codec.narrowReaderOf(own).readPacked;
    this.#passes = passes;
  }

  /** Decodes into `row` what it needs. */
  drops(rows: PackedRows, at: number, row: Datum[]): boolean {
    if (this.#resting > 0) {
      this.#resting--;
      return false;
    }
    this.#read(rows, at, row);
    const passes = this.#passes(row);
    if (passes) this.#passed++;
    if (++this.#tried === TRIAL_ROWS) {
      if (this.#passed * 2 > TRIAL_ROWS) this.#resting = REST_ROWS;
      this.#tried = 0;
      this.#passed = 0;
    }
    return !passes;
  }
}

export function isDropped(
  sieves: readonly PackedSieve[],
  rows: PackedRows,
  at: number,
  row: Datum[],
): boolean {
  for (const sieve of sieves) if (sieve.drops(rows, at, row)) return true;
  return false;
}
