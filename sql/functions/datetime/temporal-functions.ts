/**
 * Date, time and interval functions. Those that depend on the session's time zone are stable, not immutable. `now()`
 * and related functions read the transaction, statement or clock time from the evaluation context.
 */
import { SqlError } from '../../errors/sql-error.ts';
import {
  END_DATE_DAYS,
  END_TIMESTAMP,
  MICROS_PER_DAY,
  MICROS_PER_HOUR,
  MICROS_PER_MINUTE,
  MICROS_PER_SECOND,
  MIN_DATE_DAYS,
  UNIX_EPOCH_DAYS,
  floorDiv,
} from '../../types/datetime/calendar.ts';
import { timetzOfTimestamptz } from '../../types/casts/conversions.ts';
import type { Interval, Value } from '../../types/datum.ts';
import { decimalToNumber } from '../../types/numeric/decimal.ts';
import type { Decimal } from '../../types/numeric/decimal.ts';
import { formatInterval } from '../../types/intervals/interval-format.ts';
import {
  justifyDays,
  justifyHours,
  justifyInterval,
  makeInterval,
  infiniteSign,
} from '../../types/intervals/interval.ts';
import { roundHalfEven, roundMicros } from '../../types/numeric/rounding.ts';
import {
  BOOL,
  DATE,
  FLOAT8,
  INT4,
  INTERVAL,
  NUMERIC,
  TEXT,
  TIME,
  TIMESTAMP,
  TIMESTAMPTZ,
  TIMETZ,
} from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import {
  dateOutOfRange,
  intervalOutOfRange,
  unknownZone,
} from '../../types/datetime/temporal-errors.ts';
import {
  extractFromDate,
  extractFromInterval,
  extractFromTime,
  extractFromTimestamp,
  isClockField,
  makeDate,
  truncateInterval,
  truncateTimestamp,
} from '../../types/datetime/temporal-fields.ts';
import {
  ageBetween,
  checkTimestamp,
  dateOfTimestamp,
  isInfiniteTimestamp,
  roundTimestamp,
  timeOfTimestamp,
  timestampOfDate,
  timestampOfTimestamptz,
  timestamptzOfTimestamp,
} from '../../types/datetime/temporal.ts';
import { timetzAt, unpackTimetz } from '../../types/datetime/time-tz.ts';
import { fixedZone } from '../../types/zones/time-zone.ts';
import type { TimeZone } from '../../types/zones/time-zone.ts';
import { zoneByAbbreviation, zoneByName } from '../../types/zones/zone-names.ts';
import { readByTemplate } from '../formatting/datetime-from-char.ts';
import { intervalToChar, timestampToChar } from '../formatting/datetime-to-char.ts';
import type { CharTime } from '../formatting/datetime-to-char.ts';
import type { ClockContext } from '../eval-context.ts';
import { entry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { optional } from '../signature.ts';
import type { Implementation } from '../signature.ts';
import type { ReadContext } from '../../types/format-context.ts';

const STABLE = { volatility: 'stable' } as const;

/** Looks up a time zone by abbreviation first, then by name or POSIX specification. */
export function zoneNamed(name: string): TimeZone {
  const zone = zoneByAbbreviation(name) ?? zoneByName(name);
  if (zone === undefined) throw unknownZone(name);
  return zone;
}

function zoneOfInterval(value: Interval): TimeZone {
  if (value.months !== 0 || value.days !== 0) {
    const shown = formatInterval(value, 'postgres');
    const rule = infiniteSign(value) === 0 ? 'not include months or days' : 'be finite';
    throw new SqlError('22023', `interval time zone "${shown}" must ${rule}`);
  }
  return fixedZone('', Number(value.micros / MICROS_PER_SECOND));
}

function localNow(ctx: ReadContext): bigint {
  return timestampOfTimestamptz(ctx.transactionMicros, ctx.timeZone);
}

function zonedNow(ctx: ReadContext, precision = -1): bigint | null {
  return timetzOfTimestamptz(ctx.transactionMicros, ctx.timeZone, precision);
}

const CLOCKS: readonly FunctionEntry[] = [
  ...['now', 'transaction_timestamp', 'current_timestamp'].map((name) =>
    entry(name, [], TIMESTAMPTZ, (ctx) => ctx.transactionMicros, STABLE),
  ),
  entry('statement_timestamp', [], TIMESTAMPTZ, (ctx) => ctx.statementMicros, STABLE),
  entry('clock_timestamp', [], TIMESTAMPTZ, (ctx) => ctx.clockMicros(), {
    volatility: 'volatile',
  }),
  // Returns a timestamp old enough for follower reads. The name comes from CockroachDB.
  entry('follower_read_timestamp', [], TIMESTAMPTZ, (ctx) => ctx.followerReadMicros(), STABLE),
  entry('quorate_timestamp', [], TIMESTAMPTZ, (ctx) => ctx.clusterMicros(), {
    volatility: 'volatile',
  }),
  entry('current_date', [], DATE, (ctx) => dateOfTimestamp(localNow(ctx)), STABLE),
  entry('current_time', [], TIMETZ, (ctx) => zonedNow(ctx), STABLE),
  entry('current_time', [INT4], TIMETZ, (digits, ctx) => zonedNow(ctx, digits), STABLE),
  entry('localtime', [], TIME, (ctx) => timeOfTimestamp(localNow(ctx)), STABLE),
  entry('localtimestamp', [], TIMESTAMP, (ctx) => localNow(ctx), STABLE),
  // Overloads that take a precision, such as `CURRENT_TIMESTAMP(3)`.
  entry(
    'current_timestamp',
    [INT4],
    TIMESTAMPTZ,
    (precision, ctx) => roundTimestamp(ctx.transactionMicros, precision),
    STABLE,
  ),
  entry(
    'localtimestamp',
    [INT4],
    TIMESTAMP,
    (precision, ctx) => roundTimestamp(localNow(ctx), precision),
    STABLE,
  ),
  entry(
    'localtime',
    [INT4],
    TIME,
    (precision, ctx) => roundMicros(timeOfTimestamp(localNow(ctx)), precision),
    STABLE,
  ),
  entry('timeofday', [], TEXT, (ctx) => timeOfDay(ctx), { volatility: 'volatile' }),
];

function timeOfDay(ctx: ClockContext & ReadContext): string {
  const micros = ctx.clockMicros();
  return timestampToChar(charTime(micros, ctx), 'Dy Mon DD HH24:MI:SS.US YYYY TZ');
}

export function offsetAt(micros: bigint, zone: TimeZone): number {
  return isInfiniteTimestamp(micros)
    ? 0
    : zone.offsetAt(Number(floorDiv(micros, MICROS_PER_SECOND)));
}

type Extract<T> = (field: string, value: T, ctx: ReadContext) => Decimal | null;

/** Declares `extract` and `date_part` for a type. `partOf` replaces `extract` in `date_part`. */
function fieldFunctions<T extends Value>(
  type: SqlType<T>,
  extract: Extract<T>,
  partOf = extract,
): FunctionEntry[] {
  const volatility = type === TIMESTAMPTZ ? 'stable' : 'immutable';
  return [
    entry('extract', [TEXT, type], NUMERIC, extract, { volatility }),
    entry(
      'date_part',
      [TEXT, type],
      FLOAT8,
      (field, value, ctx) => {
        const part = partOf(field, value, ctx);
        return part === null ? null : decimalToNumber(part);
      },
      { volatility },
    ),
  ];
}

/** `extract(field FROM x)` returns `numeric`, and `date_part(field, x)` returns `double precision`. */
const FIELDS: readonly FunctionEntry[] = [
  // As in PostgreSQL, `date_part` treats a date as a timestamp, so it also accepts the fields of a time of day.
  ...fieldFunctions(
    DATE,
    (field, days) => extractFromDate(field, days),
    (field, days) =>
      extractFromTimestamp(field, timestampOfDate(days), 'timestamp without time zone'),
  ),
  ...fieldFunctions(TIME, (field, micros) => extractFromTime(field, micros)),
  ...fieldFunctions(TIMESTAMP, (field, micros) =>
    extractFromTimestamp(field, micros, 'timestamp without time zone'),
  ),
  ...fieldFunctions(TIMESTAMPTZ, (field, micros, { timeZone }) => {
    const local = timestampOfTimestamptz(micros, timeZone);
    return extractFromTimestamp(
      field,
      local,
      'timestamp with time zone',
      offsetAt(micros, timeZone),
    );
  }),
  ...fieldFunctions(TIMETZ, (field, value) => {
    const { micros, offset } = unpackTimetz(value);
    return extractFromTime(field, micros, offset);
  }),
  ...fieldFunctions(INTERVAL, (field, interval) => extractFromInterval(field, interval)),
];

/**
 * Truncates a `timestamptz` in local time. For days and larger units, the zone offset is looked up again for the
 * result. Hours and smaller units keep the offset, even in an hour that repeats when daylight saving time ends.
 */
function truncateTz(field: string, micros: bigint, zone: TimeZone): bigint {
  const local = timestampOfTimestamptz(micros, zone);
  const truncated = truncateTimestamp(field, local, 'timestamp with time zone');
  if (truncated === local) return micros;
  return isClockField(field)
    ? checkTimestamp(micros - (local - truncated))
    : timestamptzOfTimestamp(truncated, zone);
}

const TRUNCATIONS: readonly FunctionEntry[] = [
  entry('date_trunc', [TEXT, TIMESTAMP], TIMESTAMP, (text, micros) =>
    truncateTimestamp(text, micros, 'timestamp without time zone'),
  ),
  entry(
    'date_trunc',
    [TEXT, TIMESTAMPTZ],
    TIMESTAMPTZ,
    (field, micros, ctx) => truncateTz(field, micros, ctx.timeZone),
    STABLE,
  ),
  entry(
    'date_trunc',
    [TEXT, TIMESTAMPTZ, TEXT],
    TIMESTAMPTZ,
    (field, micros, zone) =>
      isInfiniteTimestamp(micros) ? micros : truncateTz(field, micros, zoneNamed(zone)),
    STABLE,
  ),
  entry('date_trunc', [TEXT, INTERVAL], INTERVAL, (text, value) => truncateInterval(text, value)),
  entry('date_bin', [INTERVAL, TIMESTAMP, TIMESTAMP], TIMESTAMP, dateBin),
  entry('date_bin', [INTERVAL, TIMESTAMPTZ, TIMESTAMPTZ], TIMESTAMPTZ, dateBin),
];

function dateBin(stride: Interval, source: bigint, origin: bigint): bigint {
  if (isInfiniteTimestamp(source)) return source;
  if (isInfiniteTimestamp(origin)) throw new SqlError('22008', 'origin out of range');
  if (infiniteSign(stride) !== 0)
    throw new SqlError('22008', 'timestamps cannot be binned into infinite intervals');
  if (stride.months !== 0) {
    throw new SqlError(
      '0A000',
      'timestamps cannot be binned into intervals containing months or years',
    );
  }
  const width = BigInt(stride.days) * MICROS_PER_DAY + stride.micros;
  if (width <= 0n) throw new SqlError('22008', 'stride must be greater than zero');
  if (BigInt.asIntN(64, width) !== width) throw intervalOutOfRange();
  return checkTimestamp(origin + floorDiv(source - origin, width) * width);
}

function today(ctx: ReadContext): bigint {
  return timestampOfDate(dateOfTimestamp(localNow(ctx)));
}

const AGES: readonly FunctionEntry[] = [
  entry('age', [TIMESTAMP, TIMESTAMP], INTERVAL, (a, b) => ageBetween(a, b)),
  entry(
    'age',
    [TIMESTAMPTZ, TIMESTAMPTZ],
    INTERVAL,
    (end, start, ctx) =>
      ageBetween(
        timestampOfTimestamptz(end, ctx.timeZone),
        timestampOfTimestamptz(start, ctx.timeZone),
      ),
    STABLE,
  ),
  entry('age', [TIMESTAMP], INTERVAL, (b, ctx) => ageBetween(today(ctx), b), STABLE),
  entry(
    'age',
    [TIMESTAMPTZ],
    INTERVAL,
    (micros, ctx) => ageBetween(today(ctx), timestampOfTimestamptz(micros, ctx.timeZone)),
    STABLE,
  ),
];

/** Overloads for `x AT TIME ZONE zone`, which the parser rewrites to `timezone(zone, x)`. */
const ZONES: readonly FunctionEntry[] = [
  ...([TEXT, INTERVAL] as const).flatMap((type) => [
    entry('timezone', [type, TIMESTAMPTZ], TIMESTAMP, (zone, time) =>
      inZone(zone, time, timestampOfTimestamptz),
    ),
    entry('timezone', [type, TIMESTAMP], TIMESTAMPTZ, (zone, time) =>
      inZone(zone, time, timestamptzOfTimestamp),
    ),
  ]),
  // A `timetz` has no date, so use the offset that the zone has at the start of the transaction.
  entry(
    'timezone',
    [TEXT, TIMETZ],
    TIMETZ,
    (name, time, ctx) => timetzAt(time, offsetAt(ctx.transactionMicros, zoneNamed(name))),
    STABLE,
  ),
  entry('timezone', [INTERVAL, TIMETZ], TIMETZ, (by, time) =>
    timetzAt(time, zoneOfInterval(by).offsetAt(0)),
  ),
];

/** Converts a timestamp to or from a zone. An infinite timestamp is returned unchanged, without validating the zone. */
function inZone(
  zone: string | Interval,
  time: bigint,
  convert: (time: bigint, zone: TimeZone) => bigint,
): bigint {
  if (isInfiniteTimestamp(time)) return time;
  const rules = typeof zone === 'string' ? zoneNamed(zone) : zoneOfInterval(zone);
  return checkTimestamp(convert(time, rules));
}

function timeOfParts(hour: number, minute: number, second: number): bigint {
  const isPossible = hour >= 0 && minute >= 0 && minute < 60 && second >= 0 && second <= 60;
  const micros =
    BigInt(hour) * MICROS_PER_HOUR +
    BigInt(minute) * MICROS_PER_MINUTE +
    BigInt(isPossible ? roundHalfEven(second * 1e6) : 0);
  if (!isPossible || micros > MICROS_PER_DAY) {
    const parts = [minute, Number(second.toPrecision(6))].map((n) => String(n).padStart(2, '0'));
    throw new SqlError('22008', `time field value out of range: ${[hour, ...parts].join(':')}`);
  }
  return micros;
}

type DateParts = [year: number, month: number, day: number];
type TimeParts = [hour: number, minute: number, second: number];

function timestampOfParts(date: DateParts, time: TimeParts): bigint {
  return timestampOfDate(makeDate(...date)) + timeOfParts(...time);
}

const INTERVAL_PARTS = [
  optional(INT4),
  optional(INT4),
  optional(INT4),
  optional(INT4),
  optional(INT4),
  optional(INT4),
  optional(FLOAT8),
] as const;

const intervalOfParts: Implementation<typeof INTERVAL_PARTS, Interval> = (...parts) => {
  const [years = 0, months = 0, weeks = 0, days = 0, hours = 0, mins = 0, secs = 0] = parts;
  if (!Number.isFinite(secs)) throw intervalOutOfRange();
  if (!Number.isFinite(secs * 1e6)) throw new SqlError('22003', 'value out of range: overflow');
  const micros = BigInt(hours) * MICROS_PER_HOUR + BigInt(mins) * MICROS_PER_MINUTE;
  const seconds = BigInt(roundHalfEven(secs * 1e6));
  return makeInterval(years * 12 + months, weeks * 7 + days, micros + seconds);
};

/** Parses a numeric offset such as `+02`, where positive means east of UTC, or looks up a zone by name. */
function offsetOrZone(text: string): TimeZone {
  if (!/^[+-]?\d/.test(text)) return zoneNamed(text);
  const match = /^([+-])(\d{1,2})(?::?(\d\d))?(?::(\d\d))?$/.exec(text);
  if (match === null) {
    throw new SqlError('22023', `invalid input syntax for type numeric time zone: "${text}"`, {
      hint: 'Numeric time zones must have "-" or "+" as first character.',
    });
  }
  const [hours = 0, minutes = 0, seconds = 0] = match.slice(2).map((digits) => Number(digits || 0));
  if (hours > 15 || minutes > 59 || seconds > 59) {
    throw new SqlError('22023', `numeric time zone "${text}" out of range`);
  }
  const offset = (hours * 60 + minutes) * 60 + seconds;
  return fixedZone(text, match[1] === '-' ? -offset : offset);
}

const PARTS = [INT4, INT4, INT4, INT4, INT4, FLOAT8] as const;

const MAKERS: readonly FunctionEntry[] = [
  entry('make_date', [INT4, INT4, INT4], DATE, (year, month, day) => makeDate(year, month, day)),
  entry('make_time', [INT4, INT4, FLOAT8], TIME, (hour, minute, second) =>
    timeOfParts(hour, minute, second),
  ),
  entry('make_timestamp', PARTS, TIMESTAMP, (y, m, d, h, min, s) =>
    timestampOfParts([y, m, d], [h, min, s]),
  ),
  entry(
    'make_timestamptz',
    PARTS,
    TIMESTAMPTZ,
    (y, m, d, h, min, s, ctx) =>
      timestamptzOfTimestamp(timestampOfParts([y, m, d], [h, min, s]), ctx.timeZone),
    STABLE,
  ),
  entry(
    'make_timestamptz',
    [...PARTS, TEXT],
    TIMESTAMPTZ,
    (y, m, d, h, min, s, zone) =>
      timestamptzOfTimestamp(timestampOfParts([y, m, d], [h, min, s]), offsetOrZone(zone)),
    STABLE,
  ),
  entry('make_interval', INTERVAL_PARTS, INTERVAL, intervalOfParts),
  entry('to_timestamp', [FLOAT8], TIMESTAMPTZ, (seconds) => timestampOfUnix(seconds)),
  entry('justify_days', [INTERVAL], INTERVAL, (value) => justifyDays(value)),
  entry('justify_hours', [INTERVAL], INTERVAL, (value) => justifyHours(value)),
  entry('justify_interval', [INTERVAL], INTERVAL, (value) => justifyInterval(value)),
  entry('isfinite', [DATE], BOOL, (date) => Number.isFinite(date)),
  entry('isfinite', [TIMESTAMP], BOOL, (micros) => !isInfiniteTimestamp(micros)),
  entry('isfinite', [TIMESTAMPTZ], BOOL, (micros) => !isInfiniteTimestamp(micros)),
  entry('isfinite', [INTERVAL], BOOL, (value) => infiniteSign(value) === 0),
];

function timestampOfUnix(seconds: number): bigint {
  if (Number.isNaN(seconds)) throw new SqlError('22008', 'timestamp cannot be NaN');
  if (!Number.isFinite(seconds)) {
    return seconds > 0 ? 9223372036854775807n : -9223372036854775808n;
  }
  // Subtract before scaling, as PostgreSQL does. The order affects rounding in the last digit.
  const micros = roundHalfEven((seconds - UNIX_EPOCH_DAYS * 86400) * 1e6);
  const shown = seconds.toExponential(5).replace(/\.?0*e/, 'e');
  return checkTimestamp(Number.isFinite(micros) ? BigInt(micros) : END_TIMESTAMP, shown);
}

function charTime(micros: bigint, ctx: ReadContext): CharTime {
  const seconds = Number(floorDiv(micros, MICROS_PER_SECOND));
  return {
    micros: timestampOfTimestamptz(micros, ctx.timeZone),
    zoneName: ctx.timeZone.abbreviationAt(seconds),
    zoneOffset: ctx.timeZone.offsetAt(seconds),
  };
}

/** Runs `print`, or returns NULL for an infinite timestamp or an empty template. */
function templated(
  print: (template: string) => string,
  template: string,
  micros = 0n,
): string | null {
  return template === '' || isInfiniteTimestamp(micros) ? null : print(template);
}

function dateByTemplate(text: string, template: string): number {
  const days = dateOfTimestamp(readByTemplate(text, template).micros);
  if (days < MIN_DATE_DAYS || days >= END_DATE_DAYS) throw dateOutOfRange(text);
  return days;
}

function timestampByTemplate(text: string, template: string, ctx: ReadContext): bigint {
  const { micros, offset, precision } = readByTemplate(text, template);
  const utc =
    offset === undefined
      ? timestamptzOfTimestamp(micros, ctx.timeZone)
      : checkTimestamp(micros - BigInt(offset) * MICROS_PER_SECOND);
  return roundTimestamp(utc, precision);
}

const TEMPLATES: readonly FunctionEntry[] = [
  entry(
    'to_char',
    [TIMESTAMP, TEXT],
    TEXT,
    (micros, template) => {
      const time = { micros, zoneName: '', zoneOffset: 0 };
      return templated((text) => timestampToChar(time, text), template, micros);
    },
    STABLE,
  ),
  entry(
    'to_char',
    [TIMESTAMPTZ, TEXT],
    TEXT,
    (micros, template, ctx) => {
      const print = (text: string): string => timestampToChar(charTime(micros, ctx), text);
      return templated(print, template, micros);
    },
    STABLE,
  ),
  entry(
    'to_char',
    [INTERVAL, TEXT],
    TEXT,
    (value, template) =>
      infiniteSign(value) === 0 ? templated((text) => intervalToChar(value, text), template) : null,
    STABLE,
  ),
  entry('to_date', [TEXT, TEXT], DATE, (text, template) => dateByTemplate(text, template), STABLE),
  entry(
    'to_timestamp',
    [TEXT, TEXT],
    TIMESTAMPTZ,
    (text, template, ctx) => timestampByTemplate(text, template, ctx),
    STABLE,
  ),
];

export const TEMPORAL_FUNCTIONS: readonly FunctionEntry[] = [
  ...CLOCKS,
  ...FIELDS,
  ...TRUNCATIONS,
  ...AGES,
  ...ZONES,
  ...MAKERS,
  ...TEMPLATES,
];
