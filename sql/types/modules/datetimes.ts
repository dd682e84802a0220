/** The date, time, timestamp and interval types. Their parsers and printers are in the folders for these types. */
import { SqlError } from '../../errors/sql-error.ts';
import type { BinaryInput } from '../binary-input.ts';
import { END_DATE_DAYS, MICROS_PER_DAY, MIN_DATE_DAYS } from '../datetime/calendar.ts';
import { dateOutOfRange } from '../datetime/temporal-errors.ts';
import {
  formatClock,
  formatDate,
  formatTimestamp,
  formatTimestamptz,
} from '../datetime/temporal-format.ts';
import {
  parseDate,
  parseTime,
  parseTimestamp,
  parseTimestamptz,
  parseTimetz,
} from '../datetime/temporal-parse.ts';
import { checkTimestamp, isInfiniteTimestamp, roundTimestamp } from '../datetime/temporal.ts';
import { packTimetz, unpackTimetz } from '../datetime/time-tz.ts';
import type { Interval } from '../datum.ts';
import {
  applyIntervalModifier,
  deparseIntervalModifier,
  intervalModifier,
} from '../intervals/interval-fields.ts';
import { formatInterval } from '../intervals/interval-format.ts';
import { parseInterval } from '../intervals/interval-parse.ts';
import { roundMicros } from '../numeric/rounding.ts';
import { DATE, INTERVAL, TIME, TIMESTAMP, TIMESTAMPTZ, TIMETZ } from '../sql-type.ts';
import type { SqlType } from '../sql-type.ts';
import { formatOffset } from '../zones/time-zone.ts';
import { onlyNumber, sendInt8 } from './type-module.ts';
import type { TypeModule } from './type-module.ts';

const MAX_TIME_PRECISION = 6;
const MAX_ZONE_SECONDS = 16 * 3600;
/** The integers that represent infinite dates in the binary format, in keys and in rows. */
const DATE_INFINITY = 2147483647;
const DATE_MINUS_INFINITY = -2147483648;

export function dateToInteger(days: number): number {
  return days === Infinity ? DATE_INFINITY : days === -Infinity ? DATE_MINUS_INFINITY : days;
}

export function integerToDate(days: number): number {
  return days === DATE_INFINITY ? Infinity : days === DATE_MINUS_INFINITY ? -Infinity : days;
}

/** Validates a precision and caps it at 6, as PostgreSQL does. Unlike PostgreSQL, it raises no warning. */
function parsePrecision({ name }: SqlType, numbers: readonly number[]): number {
  const precision = onlyNumber(numbers);
  if (precision >= 0) return Math.min(precision, MAX_TIME_PRECISION);
  throw new SqlError('22023', `${name.toUpperCase()}(${precision}) precision must not be negative`);
}

function receiveTime(input: BinaryInput): bigint {
  const micros = input.i64();
  if (micros < 0n || micros > MICROS_PER_DAY) throw new SqlError('22008', 'time out of range');
  return micros;
}

function receiveTimestamp(input: BinaryInput): bigint {
  const micros = input.i64();
  return isInfiniteTimestamp(micros) ? micros : checkTimestamp(micros);
}

/** Returns what the time and timestamp types have in common. `round` rounds a datum to a precision. */
function clockType(
  type: SqlType<bigint>,
  [noun, zone]: readonly [string, 'with' | 'without'],
  round: (datum: bigint, precision: number) => bigint,
): Omit<TypeModule<bigint>, 'read' | 'print' | 'receive'> {
  const display = `${noun} ${zone} time zone`;
  return {
    type,
    name: type.name,
    display,
    aliases: [display],
    category: 'D',
    length: 8,
    representation: 'int8',
    order: 'natural',
    dependsOnSession: 'both',
    modifier: {
      parse: (numbers) => parsePrecision(type, numbers),
      format: (precision) => `${noun}(${precision}) ${zone} time zone`,
      fit: round,
    },
    send: sendInt8,
  };
}

const DATE_TYPE: TypeModule<number> = {
  type: DATE,
  arrayOid: 1182,
  operatorClassOid: 3122,
  name: 'date',
  category: 'D',
  length: 4,
  representation: 'date',
  order: 'natural',
  dependsOnSession: 'both',
  position: (days) => days * 86_400,
  read: parseDate,
  print: formatDate,
  receive(input) {
    const days = integerToDate(input.i32());
    if (Number.isFinite(days) && (days < MIN_DATE_DAYS || days >= END_DATE_DAYS))
      throw dateOutOfRange();
    return days;
  },
  send: (days, writer) => writer.u32(dateToInteger(days) >>> 0),
};

const TIME_TYPE: TypeModule<bigint> = {
  ...clockType(TIME, ['time', 'without'], roundMicros),
  arrayOid: 1183,
  operatorClassOid: 10038,
  read: parseTime,
  print: (micros) => formatClock(micros),
  receive: receiveTime,
};

const TIMETZ_TYPE: TypeModule<bigint> = {
  ...clockType(TIMETZ, ['time', 'with'], (datum, precision) => {
    const { micros, offset } = unpackTimetz(datum);
    return packTimetz({ micros: roundMicros(micros, precision), offset });
  }),
  arrayOid: 1270,
  operatorClassOid: 10041,
  length: 12,
  alignment: 'd',
  read: (text, ctx) => packTimetz(parseTimetz(text, ctx)),
  print(datum) {
    const { micros, offset } = unpackTimetz(datum);
    return formatClock(micros) + formatOffset(offset);
  },
  receive(input) {
    const micros = receiveTime(input);
    const west = input.i32();
    if (Math.abs(west) < MAX_ZONE_SECONDS) return packTimetz({ micros, offset: -west + 0 });
    throw new SqlError('22009', 'time zone displacement out of range');
  },
  send(datum, writer) {
    const { micros, offset } = unpackTimetz(datum);
    sendInt8(micros, writer);
    writer.u32(-offset >>> 0);
  },
};

const TIMESTAMP_TYPE: TypeModule<bigint> = {
  ...clockType(TIMESTAMP, ['timestamp', 'without'], roundTimestamp),
  arrayOid: 1115,
  operatorClassOid: 3128,
  position: (micros) => Number(micros) / 1e6,
  read: parseTimestamp,
  print: formatTimestamp,
  receive: receiveTimestamp,
};

const TIMESTAMPTZ_TYPE: TypeModule<bigint> = {
  ...clockType(TIMESTAMPTZ, ['timestamp', 'with'], roundTimestamp),
  arrayOid: 1185,
  operatorClassOid: 3127,
  isPreferred: true,
  position: (micros) => Number(micros) / 1e6,
  read: parseTimestamptz,
  print: formatTimestamptz,
  receive: receiveTimestamp,
};

const INTERVAL_TYPE: TypeModule<Interval> = {
  type: INTERVAL,
  arrayOid: 1187,
  operatorClassOid: 10022,
  name: 'interval',
  category: 'T',
  isPreferred: true,
  length: 16,
  alignment: 'd',
  representation: 'interval',
  order: 'natural',
  dependsOnSession: 'both',
  modifier: {
    parse: (numbers) => intervalModifier(undefined, parsePrecision(INTERVAL, numbers)),
    format: (modifier) => `interval${deparseIntervalModifier(modifier)}`,
    fit: applyIntervalModifier,
  },
  // The modifier also determines the unit of a bare number.
  read: (text, ctx, { modifier }) => parseInterval(text, ctx.intervalStyle, modifier),
  print: (interval, ctx) => formatInterval(interval, ctx.intervalStyle),
  receive: (input) => ({ micros: input.i64(), days: input.i32(), months: input.i32() }),
  send({ micros, days, months }, writer) {
    sendInt8(micros, writer);
    writer.u32(days >>> 0);
    writer.u32(months >>> 0);
  },
};

export const DATETIME_TYPES = [
  DATE_TYPE,
  TIME_TYPE,
  TIMESTAMP_TYPE,
  TIMESTAMPTZ_TYPE,
  TIMETZ_TYPE,
  INTERVAL_TYPE,
];
