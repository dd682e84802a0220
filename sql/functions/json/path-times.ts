/** Datetime items in SQL/JSON paths: parsing by `.datetime()` and the typed methods, comparison, and formatting. */
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import {
  MICROS_PER_DAY,
  MICROS_PER_SECOND,
  daysFromCivil,
  daysInMonth,
  floorDiv,
} from '../../types/datetime/calendar.ts';
import { mustFindCast } from '../../types/casts/casts.ts';
import { comparatorFor } from '../../types/compare.ts';
import type { Datum } from '../../types/datum.ts';
import { DATE, TIME, TIMESTAMP, TIMESTAMPTZ, TIMETZ, withModifier } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { DEFAULT_FORMAT } from '../../types/format-context.ts';
import { must } from '../../../base/assert.ts';
import { zoneByAbbreviation } from '../../types/zones/zone-names.ts';
import { encodeText } from '../../types/text-format.ts';
import { formatOffset } from '../../types/zones/time-zone.ts';
import { packTimetz, unpackTimetz } from '../../types/datetime/time-tz.ts';
import { readByTemplate } from '../formatting/datetime-from-char.ts';
import { parseTemplate } from '../formatting/datetime-template.ts';
import { isoText } from './json-encode.ts';
import type { ReadContext } from '../../types/format-context.ts';

interface Parts {
  /** Local time in microseconds since 2000-01-01. */
  readonly micros: bigint;
  /** Zone offset in seconds east of UTC. */
  readonly offset: number;
}

export class PathTime {
  readonly type: SqlType;
  readonly datum: Datum;
  /** The zone offset that a `timestamptz` was written with, in seconds east of UTC. */
  readonly offset: number;

  constructor(type: SqlType, datum: Datum, offset = 0) {
    this.type = type;
    this.datum = datum;
    this.offset = offset;
  }

  /** The value as ISO 8601 text, with the zone offset that it was written with. */
  get text(): string {
    if (this.type !== TIMESTAMPTZ || this.offset === 0)
      return isoText(encodeText(this.type, this.datum, DEFAULT_FORMAT));
    const micros = (this.datum as bigint) + BigInt(this.offset) * MICROS_PER_SECOND;
    return isoText(encodeText(TIMESTAMP, micros, DEFAULT_FORMAT) + formatOffset(this.offset));
  }
}

/** The result type of each typed method, followed by the other types that it accepts. */
const METHOD_TYPES = {
  date: [DATE, TIMESTAMP, TIMESTAMPTZ],
  time: [TIME, TIMETZ, TIMESTAMP, TIMESTAMPTZ],
  time_tz: [TIMETZ, TIME, TIMESTAMPTZ],
  timestamp: [TIMESTAMP, DATE, TIMESTAMPTZ],
  timestamp_tz: [TIMESTAMPTZ, DATE, TIMESTAMP],
} as const;

export function pathTimeOfDatum({ oid }: SqlType, datum: Datum): PathTime {
  const [type] = must(Object.values(METHOD_TYPES).find(([each]) => each.oid === oid));
  return new PathTime(type, datum);
}

/** Implements `.date()`, `.time()`, `.timestamp()` and their forms with a time zone. */
export function typedPathTime(
  method: keyof typeof METHOD_TYPES,
  text: string,
  precision: string | undefined,
  { usesZone, ctx }: { readonly usesZone: boolean; readonly ctx: ReadContext },
): PathTime {
  if (Number(precision) >= 2 ** 31) {
    const message = `time precision of jsonpath item method .${method}() is out of range for type integer`;
    throw new SqlError(SQLSTATE.INVALID_ARGUMENT_FOR_SQL_JSON_DATETIME_FUNCTION, message);
  }
  const given = readIso(text, method);
  const type: SqlType = METHOD_TYPES[method][0];
  if (!METHOD_TYPES[method].some((each) => each === given.type)) throw notRecognized(method, text);
  // A function without `_tz` is immutable, so it converts a timestamptz to timetz in UTC.
  const datum = castPathTime(
    given,
    type,
    usesZone,
    usesZone ? ctx : (DEFAULT_FORMAT as ReadContext),
  );
  const cast = (to: SqlType): Datum => mustFindCast(type, to, 'explicit').apply(datum, ctx);
  const { offset } =
    type === TIMESTAMPTZ && given.type !== type ? unpackTimetz(cast(TIMETZ) as bigint) : given;
  return new PathTime(
    type,
    Number(precision) < 6 ? cast(withModifier(type, Number(precision))) : datum,
    offset,
  );
}

function castPathTime(
  { type, datum }: PathTime,
  to: SqlType,
  usesZone: boolean,
  ctx: ReadContext,
): Datum {
  if (type === to) return datum;
  if (!usesZone && type.name.endsWith('tz') !== to.name.endsWith('tz')) {
    throw notSupported(
      `cannot convert value from ${type.name} to ${to.name} without time zone usage`,
      'Use *_tz() function for time zone support.',
    );
  }
  return mustFindCast(type, to, 'explicit').apply(datum, ctx);
}

function notRecognized(method: string, text: string): SqlError {
  const hint =
    method === 'datetime'
      ? 'Use a datetime template argument to specify the input data format.'
      : undefined;
  return new SqlError(
    SQLSTATE.INVALID_ARGUMENT_FOR_SQL_JSON_DATETIME_FUNCTION,
    `${method} format is not recognized: "${text}"`,
    { hint },
  );
}

function fromParts(type: SqlType, parts: Parts): PathTime {
  return new PathTime(type, datumOf(type, parts), parts.offset);
}

function datumOf(type: SqlType, { micros, offset }: Parts): Datum {
  const time = micros - floorDiv(micros, MICROS_PER_DAY) * MICROS_PER_DAY;
  switch (type) {
    case DATE:
      return Number(floorDiv(micros, MICROS_PER_DAY));
    case TIME:
      return time;
    case TIMETZ:
      return packTimetz({ micros: time, offset });
    case TIMESTAMP:
      return micros;
    default:
      return micros - BigInt(offset) * MICROS_PER_SECOND;
  }
}

export function pathTimeOf(text: string, template: string | undefined): PathTime {
  return template === undefined ? readIso(text) : readTemplate(text, template);
}

const ISO =
  /^\s*(?:(\d{1,4})-(\d{1,2})-(\d{1,2})(?:(?<=\d)[ T]|$))?(?:(\d{1,2}):(\d{1,2}):(\d{1,2})(?:\.(\d{1,6}))?(?:\s*([+-])(\d{1,2})(?::(\d{1,2}))?|([A-Za-z]{1,6}))?)?$/;

function readIso(text: string, method = 'datetime'): PathTime {
  const found = ISO.exec(text);
  const number = (i: number): number => Number(found?.[i] ?? 0);
  const hasDate = found?.[1] !== undefined;
  const hasTime = found?.[4] !== undefined;
  const abbreviation = found?.[11];
  const zone = abbreviation === undefined ? undefined : zoneByAbbreviation(abbreviation);
  const hasZone = (found?.[8] ?? zone) !== undefined;
  const isDate =
    !hasDate ||
    (number(2) >= 1 &&
      number(2) <= 12 &&
      number(3) >= 1 &&
      number(3) <= daysInMonth(number(1), number(2)));
  const isTime = number(4) < 24 && number(5) < 60 && number(6) < 60;
  const isZone = abbreviation === undefined ? number(9) < 16 && number(10) < 60 : hasZone;
  if (!(hasTime || (hasDate && !/[ T]$/.test(text))) || !isDate || !isTime || !isZone)
    throw notRecognized(method, text);
  const days = hasDate ? daysFromCivil(number(1), number(2), number(3)) : 0;
  const seconds = (number(4) * 60 + number(5)) * 60 + number(6);
  const fraction = BigInt((found[7] ?? '').padEnd(6, '0'));
  const micros = BigInt(days) * MICROS_PER_DAY + BigInt(seconds) * MICROS_PER_SECOND + fraction;
  const offset =
    zone?.offsetAt(days * 86_400 + seconds) ??
    (number(9) * 60 + number(10)) * 60 * (found[8] === '-' ? -1 : 1);
  return fromParts(typeOf(hasDate, hasTime, hasZone), { micros, offset });
}

function typeOf(hasDate: boolean, hasTime: boolean, hasZone: boolean): SqlType {
  if (!hasTime) return DATE;
  if (hasDate) return hasZone ? TIMESTAMPTZ : TIMESTAMP;
  return hasZone ? TIMETZ : TIME;
}

const ZONE_PATTERN = /^(TZ|TZH|TZM|OF)$/;
const TIME_PATTERN = /^(HH24|HH12|HH|MI|SS|MS|US|FF\d|SSSS|[AP]\.?M\.?)$/;

export function hasZoneField(template: string): boolean {
  return parseTemplate(template).some(
    (part) => part.kind === 'field' && ZONE_PATTERN.test(part.name),
  );
}

/**
 * Parses a datetime with a template. The template's fields determine the result type, and the text must match the whole
 * template with nothing left over.
 */
function readTemplate(text: string, template: string): PathTime {
  const names = parseTemplate(template).flatMap((part) =>
    part.kind === 'field' && part.name !== 'FX' ? [part.name] : [],
  );
  const hasZone = names.some((name) => ZONE_PATTERN.test(name));
  const hasTime = names.some((name) => TIME_PATTERN.test(name));
  const hasDate = names.some((name) => !ZONE_PATTERN.test(name) && !TIME_PATTERN.test(name));
  if (!hasDate && !hasTime) throw badTime('datetime format is not dated and not timed');
  if (hasZone && !hasTime) throw badTime('datetime format is zoned but not timed');
  const { micros, offset, isShort, isLong } = readByTemplate(text, template);
  if (isShort) throw badTime('input string is too short for datetime format');
  if (isLong) throw badTime('trailing characters remain in input string after datetime format');
  return fromParts(typeOf(hasDate, hasTime, hasZone), { micros, offset: offset ?? 0 });
}

function badTime(message: string): SqlError {
  return new SqlError('22007', message);
}

/**
 * Compares two datetime items after casting both to their common type. Returns undefined if they have none, as for a
 * date and a time of day.
 */
export function comparePathTimes(
  a: PathTime,
  b: PathTime,
  usesZone: boolean,
  ctx: ReadContext,
): number | undefined {
  const order: readonly SqlType[] = [DATE, TIMESTAMP, TIMESTAMPTZ];
  const kinds = [order, [TIME, TIMETZ]].find((types: readonly SqlType[]) => types.includes(a.type));
  if (kinds?.includes(b.type) !== true) return undefined;
  const type = kinds.indexOf(a.type) > kinds.indexOf(b.type) ? a.type : b.type;
  const [x, y] = [a, b].map((each) => castPathTime(each, type, usesZone, ctx));
  return comparatorFor(type)(x ?? null, y ?? null);
}
