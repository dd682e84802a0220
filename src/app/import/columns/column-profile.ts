/**
 * Accumulates statistics over all values of one column of a file, from which its type and its number or date notation
 * are inferred.
 */
import type { Cell } from '../cell.ts';
import { textOf } from '../cell.ts';
import { AccountingSigns } from './accounting-signs.ts';
import type { DateOrder } from './dates.ts';
import { hasShortYear, readMoment } from './dates.ts';
import { Evidence } from './evidence.ts';
import type { FileLocation } from '../import-error.ts';
import { LookAlikes } from './look-alikes.ts';
import type { DecimalMark } from './numbers.ts';
import { currencyOf, fitsDouble, fitsNumeric, isCode, isWhole, readNumber } from './numbers.ts';
import { isMissing, readBoolean } from './words.ts';

/** The notation that the user specified for all columns. */
export interface Notation {
  readonly decimal?: DecimalMark | undefined;
  readonly dates?: DateOrder | undefined;
  /** True if `5-` means -5, even in a column that does not look like amounts. */
  readonly hasTrailingMinus?: boolean | undefined;
}

/** Integers with more digits may not fit in a `bigint`. */
const BIGINT_DIGITS_MAX = 18;
/** Maximum number of distinct NULL markers, such as `N/A`, that are recorded for the report. */
const MISSING_NAMED_MAX = 5;

/**
 * Matches digits grouped by ordinary spaces, such as `1 234`. They count as a number only if other values in the column
 * have decimals.
 */
const SPACED = /^\d{1,3}(?: \d{3})+$/;

const SHORT_TIME = /^\d+:\d\d$/;

export class ColumnProfile {
  readonly numbers: Evidence<DecimalMark>;
  readonly moments: Evidence<DateOrder>;
  /**
   * Detects values that only look like numbers. Undefined if `--decimal` is given, as is `momentLookAlikes` with
   * `--dates`.
   */
  readonly numberLookAlikes: LookAlikes | undefined;
  readonly momentLookAlikes: LookAlikes | undefined;
  readonly signs: AccountingSigns;
  hasShortYears = false;
  /** The first value, such as `3:45`, that could be hours and minutes, or minutes and seconds. */
  firstShortTime: FileLocation | undefined;
  /** The number of values that the file format itself marks as numbers. */
  knownNumberCount = 0;
  booleanCount = 0;
  /** The number of JSON objects and arrays. */
  structureCount = 0;
  filledCount = 0;
  /** The line of the column's first non-empty cell. */
  firstLine: number | undefined;
  /** The number of NULL markers, such as `N/A`. They mean NULL in a column of any type except text. */
  missingCount = 0;
  readonly missingWords = new Set<string>();
  example: string | undefined;
  /** The first value that looks like a code and would lose information as a number, for example a leading zero. */
  firstCode: FileLocation | undefined;
  firstSpaced: FileLocation | undefined;
  /** The first currency symbol seen in the column. `otherCurrency` is the first value with a different one. */
  currency: string | undefined;
  otherCurrency: FileLocation | undefined;
  /** True if the first non-empty cell is a NULL marker. */
  isFirstMissing = false;

  /** `separator` is the field separator of a delimited text file, and undefined for other formats. */
  constructor(name: string, notation: Notation, separator: string | undefined) {
    const { decimal, dates, hasTrailingMinus = false } = notation;
    this.signs = new AccountingSigns(hasTrailingMinus);
    this.numberLookAlikes =
      decimal === undefined ? LookAlikes.ofNumbers(name, separator) : undefined;
    this.momentLookAlikes = dates === undefined ? LookAlikes.ofMoments(name) : undefined;
    this.numbers = new Evidence(
      decimal === undefined ? ['.', ','] : [decimal],
      readNumber,
      shapeOfNumber,
    );
    this.moments = new Evidence(
      dates === undefined ? ['dmy', 'american', 'ymd'] : [dates],
      readMoment,
      shapeOfMoment,
    );
  }

  add(cell: Cell, line: number): void {
    if (cell === undefined || cell === '') return;
    this.filledCount++;
    this.firstLine ??= line;
    if (typeof cell === 'object' && cell.kind !== 'text') {
      this.example ??= cell.text;
      if (cell.kind === 'json') {
        this.structureCount++;
      } else {
        this.knownNumberCount++;
        this.numbers.addKnown(cell.text);
      }
      return;
    }
    const text = textOf(cell).trim();
    if (isMissing(text)) {
      this.missingCount++;
      this.isFirstMissing ||= line === this.firstLine;
      if (this.missingWords.size < MISSING_NAMED_MAX) this.missingWords.add(text);
      return;
    }
    this.example ??= textOf(cell);
    if (readBoolean(text) !== undefined) this.booleanCount++;
    if (isCode(text)) this.firstCode ??= { line, value: text };
    if (SPACED.test(text)) this.firstSpaced ??= { line, value: text };
    if (SHORT_TIME.test(text)) this.firstShortTime ??= { line, value: text };
    const currency = currencyOf(text);
    this.currency ??= currency;
    if (currency !== undefined && currency !== this.currency)
      this.otherCurrency ??= { line, value: text };
    this.numbers.add(text, line);
    this.moments.add(text, line);
    if (this.numbers.missCount === 0) {
      this.numberLookAlikes?.add(text, line);
      this.signs.add(text, line);
    }
    if (this.moments.missCount === 0) {
      this.momentLookAlikes?.add(text, line);
      this.hasShortYears ||= hasShortYear(text);
    }
  }

  /** The number of non-empty cells that are not NULL markers. */
  get valueCount(): number {
    return this.filledCount - this.missingCount;
  }
}

/**
 * Classifies a number for type inference. The prefix `long` means that `double precision` would lose its digits or
 * exponent.
 */
function shapeOfNumber(value: string): string {
  if (/^(?:NaN|-?Infinity)$/.test(value)) return 'no finite';
  if (!fitsNumeric(value)) return 'out of range';
  const length = fitsDouble(value) ? '' : 'long ';
  if (value.includes('e')) return `${length}exponent`;
  // `12.0` counts as an integer, because programs write integers that way. `12.00` counts as a fraction: it is probably
  // an amount of money, and later amounts may have cents.
  if (!isWhole(value) || value.includes('.00')) return `${length}fraction`;
  return length + (value.length > BIGINT_DIGITS_MAX ? 'big' : 'whole');
}

function shapeOfMoment(value: string): string {
  if (/\.\d{6}0*[1-9]/.test(value)) return 'nanoseconds';
  const hasDate = /^\d{4,}-/.test(value);
  const hasTime = value.includes(':');
  if (!hasDate) return /[-+]/.test(value) ? 'time with zone' : 'time';
  if (!hasTime) return 'date';
  return /[-+]\d\d:\d\d$/.test(value) ? 'timestamp with zone' : 'timestamp';
}
