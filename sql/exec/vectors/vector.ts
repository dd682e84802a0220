/**
 * A decoded, immutable column of a row page. It is stored as numbers (numbers.ts) if they represent all its values
 * exactly, and dictionary-encoded if it has few distinct values. Other strings are stored as texts (texts.ts), and
 * other decimals as limbs (wide-decimals.ts).
 */
import type { PackedRows } from '../../../base/packed-rows.ts';
import type { ValueColumn } from '../../rowcodec/row-value.ts';
import type { Datum } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { datumBytes } from '../memory-budget.ts';
import type { NumberForm } from '../../functions/math/exact-floats.ts';
import type { ColumnNumbers } from './numbers.ts';
import { formOf, numberOf, scaleOf } from '../../functions/math/exact-floats.ts';
import type { WideDecimals } from '../../functions/math/wide-decimals.ts';
import { wideDecimalAt } from '../../functions/math/wide-decimals.ts';
import { numberAt, packNumbers } from './numbers.ts';
import { storedDecimals, storedNumbers, storedTexts } from './stored-columns.ts';
import type { ColumnTexts } from './texts.ts';
import { compareTextRows, hashBytes, isPlainText, textAt, textsOf } from './texts.ts';
import { threshold } from '../../../base/thresholds.ts';

export interface ColumnCodes {
  /** For each row, the index of its value in `dictionary`. */
  readonly codes: Uint8Array;
  readonly dictionary: readonly Datum[];
}

export const CODES_MAX = threshold('vector.CODES_MAX', 256, 2);
/** A dictionary pays off only if each value occurs about this many times on average. */
const ROWS_PER_CODE = threshold('vector.ROWS_PER_CODE', 8, 1);
const CODED_TEXT_MAX = threshold('vector.CODED_TEXT_MAX', 100, 1);
/** Memory overhead of a typed array and the objects that wrap it. */
const ARRAY_BYTES = 250;

type Encodings = Partial<Pick<Vector, 'numbers' | 'coded' | 'texts' | 'decimals'>>;

export class Vector {
  readonly numbers: ColumnNumbers | undefined;
  readonly coded: ColumnCodes | undefined;
  readonly texts: ColumnTexts | undefined;
  readonly decimals: WideDecimals | undefined;
  readonly bytes: number;

  private constructor({ numbers, coded, texts, decimals }: Encodings) {
    this.numbers = numbers;
    this.coded = coded;
    this.texts = texts;
    this.decimals = decimals;
    this.bytes = this.#measure();
  }

  /** Builds a vector from the values of a column. Returns undefined if no encoding suits them. */
  static of(type: SqlType, datums: readonly Datum[]): Vector | undefined {
    const form = formOf(type);
    const numbers = form && numbersOf(form, datums);
    if (numbers !== undefined) return Vector.#ofNumbers(numbers);
    const texts = isPlainText(type) ? textsOf(datums) : undefined;
    if (texts !== undefined) return Vector.#ofTexts(texts);
    const coded = form === 'float' ? undefined : codesOfDatums(datums);
    return coded && new Vector({ coded });
  }

  /**
   * Builds a vector from the stored bytes of a column, which is much faster than `of`. Returns undefined if the column
   * has neither numbers nor texts.
   */
  static ofStored(rows: PackedRows, column: ValueColumn): Vector | undefined {
    const form = formOf(column.type);
    const numbers = form && storedNumbers(rows, column, form);
    if (numbers !== undefined) return Vector.#ofNumbers(numbers);
    const decimals = form === 'decimal' ? storedDecimals(rows, column) : undefined;
    if (decimals !== undefined) return new Vector({ decimals });
    const texts = isPlainText(column.type) ? storedTexts(rows, column) : undefined;
    return texts && Vector.#ofTexts(texts);
  }

  static #ofNumbers(numbers: ColumnNumbers): Vector {
    const { values, form, scales } = numbers;
    // Different datums must have different keys. That is not so for 0 and -0 in a `Map`, nor for 1.5 and 1.50.
    if (form === 'float' || scales !== undefined) return new Vector({ numbers });
    const coding = codesOf(values.length, (row) => values[row] ?? NaN);
    const dictionary = coding?.firsts.map((row) => numberAt(numbers, row)) ?? [];
    return new Vector({ numbers, coded: coding && { codes: coding.codes, dictionary } });
  }

  static #ofTexts(texts: ColumnTexts): Vector {
    const coded = codesOfTexts(texts);
    return new Vector(coded === undefined ? { texts } : { coded });
  }

  #measure(): number {
    const { numbers, coded, texts, decimals } = this;
    const arrays = [
      numbers?.values,
      numbers?.scales,
      coded?.codes,
      decimals?.limbs,
      decimals?.scales,
    ];
    let bytes = 0;
    for (const array of [...arrays, texts?.bytes, texts?.starts, texts?.nulls]) {
      if (array !== undefined) bytes += ARRAY_BYTES + array.byteLength;
    }
    for (const datum of coded?.dictionary ?? []) bytes += datumBytes(datum);
    return bytes;
  }

  at(row: number): Datum {
    const { numbers, coded, texts, decimals } = this;
    if (coded !== undefined) return coded.dictionary[coded.codes[row] ?? 0] ?? null;
    if (numbers !== undefined) return numberAt(numbers, row);
    if (decimals !== undefined) return wideDecimalAt(decimals, row);
    return texts === undefined ? null : textAt(texts, row);
  }
}

function numbersOf(form: NumberForm, datums: readonly Datum[]): ColumnNumbers | undefined {
  const values = new Float64Array(datums.length);
  const scales = new Uint8Array(form === 'decimal' ? datums.length : 0);
  for (let row = 0; row < datums.length; row++) {
    const datum = datums[row] ?? null;
    const number = numberOf(form, datum);
    if (number === undefined) return undefined;
    values[row] = number;
    if (form !== 'decimal') continue;
    scales[row] = scaleOf(form, datum);
    if (scales[row] !== scaleOf(form, datum)) return undefined;
  }
  return packNumbers(form, values, scales);
}

function codesOfDatums(datums: readonly Datum[]): ColumnCodes | undefined {
  const isKey = (datum: Datum): boolean => {
    if (typeof datum === 'string') return datum.length <= CODED_TEXT_MAX.value;
    return datum === null || typeof datum !== 'object';
  };
  if (!datums.every(isKey)) return undefined;
  const coding = codesOf(datums.length, (row) => datums[row] ?? null);
  const dictionary = coding?.firsts.map((row) => datums[row] ?? null) ?? [];
  return coding && { codes: coding.codes, dictionary };
}

/** Encodes the strings by their hashes. If two different ones collide, the page gets no dictionary. */
function codesOfTexts(texts: ColumnTexts): ColumnCodes | undefined {
  const { bytes, starts, nulls } = texts;
  const coding = codesOf(starts.length - 1, (row) => {
    return nulls?.[row] === 1 ? null : hashBytes(bytes, starts[row] ?? 0, starts[row + 1] ?? 0);
  });
  if (coding === undefined) return undefined;
  const { codes, firsts } = coding;
  for (let row = 0; row < codes.length; row++) {
    if (compareTextRows(texts, row, firsts[codes[row] ?? 0] ?? 0) !== 0) return undefined;
  }
  const dictionary = firsts.map((row) => textAt(texts, row));
  const areShort = dictionary.every((text) => (text?.length ?? 0) <= CODED_TEXT_MAX.value);
  return areShort ? { codes, dictionary } : undefined;
}

/**
 * Numbers the distinct `Map` keys of `count` rows. Returns the code of each row and the first row of each code, or
 * undefined if a dictionary does not pay.
 */
function codesOf(
  count: number,
  keyAt: (row: number) => Datum,
): { readonly codes: Uint8Array; readonly firsts: readonly number[] } | undefined {
  const most = Math.min(CODES_MAX.value, 2 + count / ROWS_PER_CODE.value);
  const known = new Map<Datum, number>();
  const firsts: number[] = [];
  // The array is allocated only after a repeated value, which a column of distinct values never has.
  let codes: Uint8Array | undefined;
  for (let row = 0; row < count; row++) {
    const key = keyAt(row);
    let code = known.get(key);
    if (code === undefined) {
      if (firsts.length >= most) return undefined;
      code = firsts.push(row) - 1;
      known.set(key, code);
    } else codes ??= ascending(count, row);
    if (codes !== undefined) codes[row] = code;
  }
  return { codes: codes ?? ascending(count, count), firsts };
}

/** Returns `count` codes, of which the first `distinct` are 0, 1, 2 and so on. */
function ascending(count: number, distinct: number): Uint8Array {
  const codes = new Uint8Array(count);
  for (let row = 0; row < distinct; row++) codes[row] = row;
  return codes;
}
