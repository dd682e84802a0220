/** Infers the type of a new table's column: the narrowest type that holds all of its values as they are written. */
import type { ColumnProfile } from './column-profile.ts';
import { FIRST_PARTS } from './dates.ts';
import { ImportError } from '../import-error.ts';
import type { FileLocation } from '../import-error.ts';
import { quoteForMessage } from '../../terminal/printable.ts';

export interface FoundType {
  /** The type as written in `CREATE TABLE`. */
  readonly type: string;
  /** An explanation for the user, if the type may be surprising. */
  readonly note?: string | undefined;
}

const TEXT = 'text';

/**
 * Infers a column's type. If `hasExplicitStrings` is true, the format distinguishes strings from numbers, so numeric strings
 * stay text.
 */
export function findType(
  profile: ColumnProfile,
  column: string,
  hasExplicitStrings: boolean,
): FoundType {
  const { valueCount, numbers, moments } = profile;
  if (valueCount === 0) return { type: TEXT, note: 'no values' };
  if (profile.structureCount === profile.filledCount) return { type: 'jsonb' };
  if (profile.structureCount > 0)
    return { type: TEXT, note: 'only some values are objects or arrays' };
  if (profile.booleanCount === valueCount) return { type: 'boolean' };
  if (numbers.hitCount === valueCount) return numberType(profile, column, hasExplicitStrings);
  if (moments.hitCount === valueCount) return momentType(profile, column);
  const missed = [numbers, moments].find(({ hitCount }) => hitCount * 2 > valueCount)?.firstMiss;
  return { type: TEXT, note: missed && `because of ${describe(missed)}` };
}

/**
 * Throws if a column of numbers or dates is ambiguous: a value has two readings and no other value decides between
 * them, or amounts mix currencies.
 */
export function checkUnambiguous(profile: ColumnProfile, column: string): void {
  const { numbers, moments, currency, otherCurrency } = profile;
  if (otherCurrency !== undefined && numbers.missCount === 0) {
    throw new ImportError(
      `the column mixes currencies: other amounts are in ${currency}; convert them to one currency`,
      {
        ...otherCurrency,
        column,
      },
    );
  }
  if (numbers.ambiguousValue !== undefined && numbers.hitCount >= moments.hitCount) {
    throw new ImportError(
      'the mark before the last three digits could be a decimal mark or a thousands separator; ' +
        "use --decimal . or --decimal , to specify the file's decimal mark",
      { ...numbers.ambiguousValue, column },
    );
  }
  if (moments.ambiguousValue !== undefined && moments.hitCount >= numbers.hitCount) {
    const isDotted = /^\d+\./.test(moments.ambiguousValue.value ?? '');
    const orders = moments.possibleWays.filter((order) => order !== 'american' || !isDotted);
    const [first, ...others] = orders.map((order) => FIRST_PARTS[order]);
    const flags = orders.map((order) => `--dates ${order === 'american' ? 'mdy' : order}`);
    throw new ImportError(
      `the date could start with the ${first} or the ${others.join(' or the ')}; use ${flags.join(' or ')}`,
      { ...moments.ambiguousValue, column },
    );
  }
}

function numberType(
  profile: ColumnProfile,
  column: string,
  hasExplicitStrings: boolean,
): FoundType {
  const { numbers, firstSpaced, currency } = profile;
  // A number would lose a leading zero, or the difference between two currencies.
  const odd = profile.firstCode ?? profile.otherCurrency;
  if (odd !== undefined) return { type: TEXT, note: `because of ${describe(odd)}` };
  if (hasExplicitStrings && profile.knownNumberCount < profile.valueCount) {
    return { type: TEXT, note: 'the file stores these numbers as strings' };
  }
  const minus = profile.signs.doubt;
  if (minus !== undefined) {
    const note = `${describe(minus)} may not be a negative number; if it is, use --trailing-minus`;
    return { type: TEXT, note };
  }
  if (numbers.isContradictory) {
    return { type: TEXT, note: 'the column mixes decimal points and decimal commas' };
  }
  const doubt = profile.numberLookAlikes?.doubt;
  if (doubt !== undefined) {
    const flag = `--decimal ${numbers.way}`;
    return { type: TEXT, note: `${describe(doubt)} may not be a number; if it is, use ${flag}` };
  }
  checkUnambiguous(profile, column);
  const all = [...numbers.shapes];
  const shapes = new Set(all.map((shape) => shape.replace('long ', '')));
  if (all.every((shape) => shape === 'no finite')) return { type: TEXT };
  if (shapes.has('out of range'))
    return { type: TEXT, note: 'a number is out of range for numeric' };
  if (currency !== undefined) return { type: 'numeric', note: `in ${currency}` };
  if (shapes.has('exponent') || shapes.has('no finite')) {
    return { type: all.some((shape) => shape.startsWith('long')) ? 'numeric' : 'double precision' };
  }
  if (shapes.has('fraction')) return { type: 'numeric' };
  if (firstSpaced !== undefined) return { type: TEXT, note: `because of ${describe(firstSpaced)}` };
  return { type: shapes.has('big') ? 'numeric' : 'bigint' };
}

/** Tells the user which accounting notations a column of this type reads as negative numbers. */
export function signNote({ signs }: ColumnProfile, type: string): string | undefined {
  if (!/^(?:smallint|integer|bigint|numeric|real|double precision)(?:\(.*\))?$/.test(type))
    return undefined;
  const examples = [signs.firstTrailingMinus, signs.firstParentheses].flatMap((each) =>
    each === undefined ? [] : [describe(each)],
  );
  return examples.length === 0
    ? undefined
    : `values like ${examples.join(' and ')} read as negative`;
}

/** Tells the user that a column of this type reads `3:45` as hours and minutes, although a file can mean minutes. */
export function timeNote({ firstShortTime }: ColumnProfile, type: string): string | undefined {
  if (firstShortTime === undefined) return undefined;
  const example = `values like ${describe(firstShortTime)}`;
  if (/^time(?:\(\d\))?(?: with(?:out)? time zone)?$/.test(type))
    return `${example} read as a time of day, in hours and minutes`;
  const hasHours = /^interval(?:\(\d\)| (?:day|hour) to second(?:\(\d\))?)?$/.test(type);
  return hasHours ? `${example} read as hours and minutes` : undefined;
}

function momentType(profile: ColumnProfile, column: string): FoundType {
  const { moments } = profile;
  const doubt = profile.momentLookAlikes?.doubt;
  if (doubt !== undefined) {
    const note = `${describe(doubt)} may not be a date or time; if it is, use --dates dmy, mdy or ymd`;
    return { type: TEXT, note };
  }
  if (moments.isContradictory) {
    return { type: TEXT, note: 'the dates use different orders of day, month and year' };
  }
  if (moments.shapes.has('nanoseconds')) {
    return { type: TEXT, note: 'a timestamp would keep only six fractional digits of the seconds' };
  }
  const note = profile.hasShortYears ? 'two-digit years are read as 1969 to 2029' : undefined;
  checkUnambiguous(profile, column);
  const shapes = [...moments.shapes].sort().join(', ');
  switch (shapes) {
    case 'date':
    case 'time':
    case 'timestamp':
      return { type: shapes, note };
    case 'date, timestamp':
      return { type: 'timestamp', note };
    case 'timestamp with zone':
      return { type: 'timestamptz', note };
    default:
      return {
        type: TEXT,
        note: `the column mixes ${shapes.replace(/, (?!.*,)/, ' and ')} values`,
      };
  }
}

function describe({ line, value = '' }: FileLocation): string {
  return `${quoteForMessage(value)} in line ${line}`;
}
