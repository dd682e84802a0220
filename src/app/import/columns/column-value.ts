/** Converts cells to the text input format of a column's SQL type, or reports why a value is invalid. */
import type { Cell } from '../cell.ts';
import { textOf } from '../cell.ts';
import type { DateOrder } from './dates.ts';
import { DATE_ORDERS, FIRST_PARTS, readMoment } from './dates.ts';
import type { DecimalMark } from './numbers.ts';
import { isWhole, readNumber } from './numbers.ts';
import { isMissing, readBooleanLenient } from './words.ts';

/** The notation with which a column's ambiguous numbers and dates are parsed. */
export interface Reading {
  readonly decimal: DecimalMark;
  readonly dates: DateOrder;
}

/** Converts a cell, and returns null for SQL NULL. Throws `ValueFault` for an invalid value. */
export type Converter = (cell: Cell) => string | null;

export class ValueFault extends Error {}

/** Converts a cell that is not NULL. `text` is its text without surrounding whitespace. */
type Conversion = (text: string, cell: Cell) => string;

/**
 * Matches a combining accent, as macOS writes them. Such text looks the same as its composed form but compares as
 * different, so it is normalized to NFC.
 */
const ACCENT = /[\u0300-\u036f]/;

const INTEGER_MAX: Readonly<Record<string, bigint>> = {
  smallint: 2n ** 15n - 1n,
  integer: 2n ** 31n - 1n,
  bigint: 2n ** 63n - 1n,
};

/** Returns the converter for a column type, spelled as `format_type` prints it. */
export function converterTo(type: string, reading: Reading): Converter {
  const [, name = type, modifier = '', ending = ''] =
    /^([^(]+)(?:\(([-\d,]+)\))?(.*)$/.exec(type) ?? [];
  const sizes = modifier.split(',').map(Number);
  switch (name + ending) {
    case 'text':
    case 'character varying':
    case 'character':
    case 'citext':
      return textConverter(modifier === '' ? undefined : sizes[0]);
    case 'smallint':
    case 'integer':
    case 'bigint':
      return valueConverter(integers(name, reading.decimal));
    case 'numeric':
      return valueConverter(numerics(reading.decimal, modifier === '' ? undefined : sizes));
    case 'real':
    case 'double precision':
      return valueConverter((text, cell) => numberIn(text, cell, reading.decimal));
    case 'boolean':
      return valueConverter(booleanIn);
    case 'date':
    case 'time':
    case 'timestamp':
    case 'timestamptz':
    case 'time without time zone':
    case 'time with time zone':
    case 'timestamp without time zone':
    case 'timestamp with time zone':
      return valueConverter(moments(name + ending, reading.dates));
    default:
      return otherConverter;
  }
}

function valueConverter(convert: Conversion): Converter {
  return (cell) => {
    const text = textOf(cell).trim();
    return isMissing(text) ? null : convert(text, cell);
  };
}

/** Passes values of other types, such as `uuid`, through for the database to validate. */
function otherConverter(cell: Cell): string | null {
  const text = textOf(cell).trim();
  return text === '' || cell === '\\N' ? null : text;
}

/** Returns a converter that keeps text as written, apart from Unicode normalization. `lengthMax` is in characters. */
function textConverter(lengthMax = Infinity): Converter {
  return (cell) => {
    if (cell === undefined || cell === '\\N') return null;
    const written = textOf(cell);
    const text = ACCENT.test(written) ? written.normalize('NFC') : written;
    if (text.length > lengthMax && Array.from(text.trimEnd()).length > lengthMax) {
      throw new ValueFault(
        `the value is longer than the column's limit of ${lengthMax} characters`,
      );
    }
    if (text.includes('\0')) throw new ValueFault('text cannot contain a NUL character');
    if (/\p{Surrogate}/u.test(text))
      throw new ValueFault('the text contains an unpaired Unicode surrogate');
    return text;
  };
}

function numberIn(text: string, cell: Cell, decimal: DecimalMark): string {
  const number =
    typeof cell === 'object' && cell.kind === 'number' ? text : readNumber(text, decimal);
  if (number !== undefined) return number;
  const other = decimal === '.' ? ',' : '.';
  throw new ValueFault(
    readNumber(text, other) === undefined
      ? 'the value is not a number'
      : `the value is not a number with the column's decimal mark "${decimal}"`,
  );
}

function integers(type: string, decimal: DecimalMark): Conversion {
  const max = INTEGER_MAX[type] ?? 0n;
  return (text, cell) => {
    const number = numberIn(text, cell, decimal);
    if (!isWhole(number)) throw new ValueFault(`the column accepts only integers (${type})`);
    const whole = number.replace(/\..*/, '');
    // A number of up to four digits fits every integer type, so it needs no conversion to `BigInt`.
    const value = whole.length < 5 ? 0n : BigInt(whole);
    if (value > max || value < -max - 1n)
      throw new ValueFault(`the number is too large for ${type}`);
    return whole;
  };
}

function numerics(decimal: DecimalMark, sizes?: readonly number[]): Conversion {
  const [precision = Infinity, scale = 0] = sizes ?? [];
  return (text, cell) => {
    const number = numberIn(text, cell, decimal);
    const digits = /^-?0*(\d*)/.exec(number)?.[1] ?? '';
    const isEndless = number.endsWith('Infinity') && sizes !== undefined;
    if (isEndless || (!number.includes('e') && digits.length > Math.max(0, precision - scale))) {
      throw new ValueFault(`the number is too large for numeric(${precision},${scale})`);
    }
    return number;
  };
}

function booleanIn(text: string): string {
  const value = readBooleanLenient(text);
  if (value === undefined) throw new ValueFault('the value is not a boolean');
  return String(value);
}

function moments(type: string, order: DateOrder): Conversion {
  const isTime = /^time\b/.test(type);
  const hasZone = /tz$|with time zone$/.test(type);
  return (text) => {
    const moment = readMoment(text, order);
    if (moment === undefined)
      throw new ValueFault(
        `the value is not a valid ${isTime ? 'time' : 'date'}${hintFor(text, order)}`,
      );
    const hasDate = /^\d{4,}-/.test(moment);
    if (hasDate === isTime)
      throw new ValueFault(`the column accepts only ${isTime ? 'times' : 'dates'}`);
    const [, zone] = /:\d\d(?:\.\d+)?([-+]\d\d:\d\d)$/.exec(moment) ?? [];
    if (type === 'date') {
      if (!/^\S+(?: 00:00:00(?:\.0+)?)?$/.test(moment)) {
        throw new ValueFault('the column accepts only dates without a time of day');
      }
      return moment.slice(0, moment.indexOf(' ') === -1 ? undefined : moment.indexOf(' '));
    }
    if (zone !== undefined && !hasZone && zone !== '+00:00') {
      throw new ValueFault(
        `the column cannot store a time zone; change its type to ${hasDate ? 'timestamptz' : 'timetz'}`,
      );
    }
    return moment;
  };
}

function hintFor(text: string, order: DateOrder): string {
  if (DATE_ORDERS.some((other) => readMoment(text, other) !== undefined)) {
    return ` with the ${FIRST_PARTS[order]} first, which is the column's date order`;
  }
  return /^\d{5}(\.\d+)?$/.test(text) ? '; a spreadsheet may have saved it as a number' : '';
}
