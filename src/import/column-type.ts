/** The type that a new table's column gets: the narrowest that holds each of its values as it is written. */
import type { ColumnProfile } from './column-profile.ts';
import { ImportError } from './import-error.ts';
import type { Place } from './import-error.ts';
import { shown } from './printable.ts';

export interface FoundType {
  /** As `CREATE TABLE` has it. */
  readonly type: string;
  /** Why it is not what one might expect. */
  readonly note?: string | undefined;
}

const TEXT = 'text';

/** `tellsTexts`: the format does, so that numbers written as texts are some. */
export function findType(profile: ColumnProfile, column: string, tellsTexts: boolean): FoundType {
  const { valueCount, numbers, moments } = profile;
  if (valueCount === 0) return { type: TEXT, note: 'no values' };
  if (profile.structureCount === valueCount) return { type: 'jsonb' };
  if (profile.booleanCount === valueCount) return { type: 'boolean' };
  if (numbers.hitCount === valueCount) return numberType(profile, column, tellsTexts);
  if (moments.hitCount === valueCount) return momentType(profile, column);
  const missed = [numbers, moments].find(({ hitCount }) => hitCount * 2 > valueCount)?.firstMiss;
  return { type: TEXT, note: missed && `because of ${describe(missed)}` };
}

/** Throws where a text of a column of numbers or dates can be read in two ways and nothing decides. */
export function checkMeaning(profile: ColumnProfile, column: string): void {
  const { numbers, moments, currency, otherCurrency } = profile;
  if (otherCurrency !== undefined && numbers.missCount === 0) {
    throw new ImportError(`other amounts of the column are in ${currency}`, {
      ...otherCurrency,
      column,
    });
  }
  if (numbers.torn !== undefined && numbers.hitCount >= moments.hitCount) {
    throw new ImportError(
      'is the mark before the last three digits a decimal mark, or does it part thousands? ' +
        'Say which decimal mark the file has: --decimal . or --decimal ,',
      { ...numbers.torn, column },
    );
  }
  if (moments.torn !== undefined && moments.hitCount >= numbers.hitCount) {
    throw new ImportError(
      'does the day come first, or the month? Say it with --dates dmy or --dates mdy',
      { ...moments.torn, column },
    );
  }
}

function numberType(profile: ColumnProfile, column: string, tellsTexts: boolean): FoundType {
  const { numbers, firstSpaced, currency } = profile;
  const odd = profile.firstCode ?? profile.otherCurrency;
  if (odd !== undefined) return { type: TEXT, note: `because of ${describe(odd)}` };
  if (tellsTexts && profile.knownNumberCount < profile.valueCount) {
    return { type: TEXT, note: 'the file has numbers as texts' };
  }
  if (numbers.isContradictory) {
    return { type: TEXT, note: 'some numbers have a decimal point, and some a comma' };
  }
  checkMeaning(profile, column);
  const { shapes } = numbers;
  const isFinite = [...shapes].some((shape) => shape !== 'no finite');
  if (!isFinite) return { type: TEXT };
  if (currency !== undefined) return { type: 'numeric', note: `in ${currency}` };
  if (shapes.has('exponent') || shapes.has('no finite')) return { type: 'double precision' };
  if (shapes.has('fraction')) return { type: 'numeric' };
  if (firstSpaced !== undefined) return { type: TEXT, note: `because of ${describe(firstSpaced)}` };
  return { type: shapes.has('big') ? 'numeric' : 'bigint' };
}

function momentType(profile: ColumnProfile, column: string): FoundType {
  const { moments } = profile;
  if (moments.isContradictory) {
    return { type: TEXT, note: 'some dates have the day first, and some the month' };
  }
  checkMeaning(profile, column);
  const shapes = [...moments.shapes].sort().join(', ');
  switch (shapes) {
    case 'date':
    case 'time':
    case 'timestamp':
      return { type: shapes };
    case 'date, timestamp':
      return { type: 'timestamp' };
    case 'timestamp with zone':
      return { type: 'timestamptz' };
    default:
      return { type: TEXT, note: `it has ${shapes.replace(', ', ' and ')}` };
  }
}

function describe({ line, value = '' }: Place): string {
  return `${shown(value)} in line ${line}`;
}
