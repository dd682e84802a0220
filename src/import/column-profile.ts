/** What all rows of a file say about one of its columns: enough to choose a type, and how its texts are to be read. */
import type { Cell } from './cell.ts';
import { textOf } from './cell.ts';
import type { DateOrder } from './dates.ts';
import { hasShortYear, readMoment } from './dates.ts';
import { Evidence } from './evidence.ts';
import type { Place } from './import-error.ts';
import { LookAlikes } from './look-alikes.ts';
import type { DecimalMark } from './numbers.ts';
import { currencyOf, fitsDouble, fitsNumeric, isCode, isWhole, readNumber } from './numbers.ts';
import { isMissing, readBoolean } from './words.ts';

/** What the user has said of all columns. */
export interface Notation {
  readonly decimal?: DecimalMark | undefined;
  readonly dates?: DateOrder | undefined;
}

/** Whole numbers of more digits may not fit into a `bigint`. */
const BIGINT_DIGITS_MAX = 18;
/** Different words for nothing that are named. */
const MISSING_NAMED_MAX = 5;

/** `1 234`, with spaces as in a text: a number only if others of the column have decimals. */
const SPACED = /^\d{1,3}(?: \d{3})+$/;

export class ColumnProfile {
  readonly numbers: Evidence<DecimalMark>;
  readonly moments: Evidence<DateOrder>;
  /** Undefined if a flag says how numbers, or dates, are written. */
  readonly numberLookAlikes: LookAlikes | undefined;
  readonly momentLookAlikes: LookAlikes | undefined;
  hasShortYears = false;
  /** Numbers that the format says to be some. */
  knownNumberCount = 0;
  booleanCount = 0;
  /** Objects and lists of JSON. */
  structureCount = 0;
  filledCount = 0;
  /** Of the first that is filled. */
  firstLine: number | undefined;
  /** Words that mean nothing in any type but text. */
  missingCount = 0;
  readonly missingWords = new Set<string>();
  example: string | undefined;
  /** The first number that would lose something as one: a leading zero, or a space. */
  firstCode: Place | undefined;
  firstSpaced: Place | undefined;
  /** The sign of the first value that has one, and where another is first. */
  currency: string | undefined;
  otherCurrency: Place | undefined;
  /** The first that is filled is a word for nothing. */
  isFirstMissing = false;

  /** `separator`: see `RowSource`. */
  constructor(name: string, { decimal, dates }: Notation, separator: string | undefined) {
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
    const currency = currencyOf(text);
    this.currency ??= currency;
    if (currency !== undefined && currency !== this.currency)
      this.otherCurrency ??= { line, value: text };
    this.numbers.add(text, line);
    this.moments.add(text, line);
    if (this.numbers.missCount === 0) this.numberLookAlikes?.add(text, line);
    if (this.moments.missCount === 0) {
      this.momentLookAlikes?.add(text, line);
      this.hasShortYears ||= hasShortYear(text);
    }
  }

  /** Values that are more than a word for nothing. */
  get valueCount(): number {
    return this.filledCount - this.missingCount;
  }
}

/** `long` numbers have digits or an exponent that `double precision` would lose. */
function shapeOfNumber(value: string): string {
  if (/^(?:NaN|-?Infinity)$/.test(value)) return 'no finite';
  if (!fitsNumeric(value)) return 'out of range';
  const length = fitsDouble(value) ? '' : 'long ';
  if (value.includes('e')) return `${length}exponent`;
  // Programs write whole numbers as `12.0`, but `12.00` is an amount, and the next one may have cents.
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
