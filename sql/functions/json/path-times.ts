/** Datetime items in SQL/JSON paths: parsing by `.datetime()`, comparison, and formatting. */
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
import { DATE, TIME, TIMESTAMP, TIMESTAMPTZ, TIMETZ } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { DEFAULT_FORMAT } from '../../types/format-context.ts';
import { encodeText } from '../../types/text-format.ts';
import { formatOffset } from '../../types/zones/time-zone.ts';
import { packTimetz } from '../../types/datetime/time-tz.ts';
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
  readonly #parts: Parts;

  constructor(type: SqlType, parts: Parts) {
    this.type = type;
    this.#parts = parts;
    this.datum = datumOf(type, parts);
  }

  /** The value as ISO 8601 text, with the zone offset that it was written with. */
  get text(): string {
    if (this.type !== TIMESTAMPTZ)
      return isoText(encodeText(this.type, this.datum, DEFAULT_FORMAT));
    const local = encodeText(TIMESTAMP, this.#parts.micros, DEFAULT_FORMAT);
    return isoText(local + formatOffset(this.#parts.offset));
  }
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
  /^\s*(?:(\d{1,4})-(\d{1,2})-(\d{1,2})(?:(?<=\d)[ T]|$))?(?:(\d{1,2}):(\d{1,2}):(\d{1,2})(?:\.(\d{1,6}))?(?:\s*([+-])(\d{1,2})(?::(\d{1,2}))?)?)?$/;

function readIso(text: string): PathTime {
  const found = ISO.exec(text);
  const number = (i: number): number => Number(found?.[i] ?? 0);
  const hasDate = found?.[1] !== undefined;
  const hasTime = found?.[4] !== undefined;
  const hasZone = found?.[8] !== undefined;
  const isDate =
    !hasDate ||
    (number(2) >= 1 &&
      number(2) <= 12 &&
      number(3) >= 1 &&
      number(3) <= daysInMonth(number(1), number(2)));
  const isTime = number(4) < 24 && number(5) < 60 && number(6) < 60;
  const isZone = number(9) < 16 && number(10) < 60;
  if (!(hasDate || hasTime) || /[ T]$/.test(text) || !isDate || !isTime || !isZone) {
    throw new SqlError(
      SQLSTATE.INVALID_ARGUMENT_FOR_SQL_JSON_DATETIME_FUNCTION,
      `datetime format is not recognized: "${text}"`,
      {
        hint: 'Use a datetime template argument to specify the input data format.',
      },
    );
  }
  const days = hasDate ? daysFromCivil(number(1), number(2), number(3)) : 0;
  const seconds = (number(4) * 60 + number(5)) * 60 + number(6);
  const fraction = BigInt((found[7] ?? '').padEnd(6, '0'));
  const micros = BigInt(days) * MICROS_PER_DAY + BigInt(seconds) * MICROS_PER_SECOND + fraction;
  const offset = (number(9) * 60 + number(10)) * 60 * (found[8] === '-' ? -1 : 1);
  return new PathTime(typeOf(hasDate, hasTime, hasZone), { micros, offset });
}

function typeOf(hasDate: boolean, hasTime: boolean, hasZone: boolean): SqlType {
  if (!hasTime) return DATE;
  if (hasDate) return hasZone ? TIMESTAMPTZ : TIMESTAMP;
  return hasZone ? TIMETZ : TIME;
}

const ZONE_PATTERN = /^(TZ|TZH|TZM|OF)$/;
const TIME_PATTERN = /^(HH24|HH12|HH|MI|SS|MS|US|FF\d|SSSS|[AP]\.?M\.?)$/;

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
  return new PathTime(typeOf(hasDate, hasTime, hasZone), { micros, offset: offset ?? 0 });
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
  const [x, y] = [a, b].map((each): Datum => {
    if (each.type === type) return each.datum;
    if (!usesZone && (type === TIMESTAMPTZ || type === TIMETZ)) {
      throw notSupported(
        `cannot convert value from ${each.type.name} to ${type.name} without time zone usage`,
        'Use *_tz() function for time zone support.',
      );
    }
    return mustFindCast(each.type, type, 'explicit').apply(each.datum, ctx);
  });
  return comparatorFor(type)(x ?? null, y ?? null);
}
