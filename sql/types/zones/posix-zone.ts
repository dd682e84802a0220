/**
 * POSIX time zone specifications, such as `EST5`, `<+02>-2`, `EST5EDT` and `CET-1CEST,M3.5.0,M10.5.0/3`. Their offsets
 * are positive west of UTC. Daylight saving time without explicit rules follows the United States rules.
 */
import {
  civilFromDays,
  dayOfWeek,
  daysFromCivil,
  daysInMonth,
  isLeapYear,
} from '../datetime/calendar.ts';
import type { TimeZone } from './time-zone.ts';

/** Returns the time of a daylight saving transition, in local seconds since the start of the year. */
type Rule = (year: number) => number;

const HOUR = 3600;
const DAY = 86400;
const HOURS_MAX = 167;
const DEFAULT_RULES = ',M3.2.0,M11.1.0';
const DEFAULT_TRANSITION_TIME = 2 * HOUR;

const ZONE =
  /^(?:<([^>]*)>|([^\d,+-]*))([+-]?[\d:]+)(?:(?:<([^>]*)>|([^\d,+-]+))([+-]?[\d:]+)?(,.*)?)?$/;

/** Parses an upper-case POSIX zone specification, or returns undefined if it is invalid. */
export function parsePosixZone(text: string): TimeZone | undefined {
  const match = ZONE.exec(text);
  const west = clockSeconds(match?.[3]);
  if (match === null || west === undefined) return undefined;
  const standard = { offset: -west + 0, name: match[1] ?? match[2] ?? '' };
  const summerName = match[4] ?? match[5];
  if (summerName === undefined) {
    return {
      name: text,
      offsetAt: () => standard.offset,
      abbreviationAt: () => standard.name,
      isFixed: true,
    };
  }
  const summerWest = match[6] === undefined ? west - HOUR : clockSeconds(match[6]);
  const [, start, end, ...rest] = (match[7] ?? DEFAULT_RULES).split(',').map(parseRule);
  if (summerWest === undefined || start === undefined || end === undefined || rest.length > 0) {
    return undefined;
  }
  const summer = { offset: -summerWest + 0, name: summerName };
  const at = (utcSeconds: number): typeof summer =>
    isDaylightSaving(utcSeconds, { start, end, standard: standard.offset, summer: summer.offset })
      ? summer
      : standard;
  return {
    name: text,
    offsetAt: (utcSeconds) => at(utcSeconds).offset,
    abbreviationAt: (utcSeconds) => at(utcSeconds).name,
    isFixed: false,
  };
}

function isDaylightSaving(
  utcSeconds: number,
  zone: { readonly start: Rule; readonly end: Rule; standard: number; summer: number },
): boolean {
  const { year } = civilFromDays(Math.floor((utcSeconds + zone.standard) / DAY));
  const inYear = utcSeconds - daysFromCivil(year, 1, 1) * DAY;
  const start = zone.start(year) - zone.standard;
  const end = zone.end(year) - zone.summer;
  return start < end ? inYear >= start && inYear < end : inYear >= start || inYear < end;
}

/** Parses a time such as `5`, `5:30` or `-2:30:15` into signed seconds. */
function clockSeconds(text: string | undefined): number | undefined {
  const match = /^([+-]?)(\d{1,3})(?::(\d{1,2}))?(?::(\d{1,2}))?$/.exec(text ?? '');
  const [hours, minutes, seconds] = [match?.[2], match?.[3], match?.[4]].map((n) => Number(n ?? 0));
  if (match === null || hours === undefined || minutes === undefined || seconds === undefined) {
    return undefined;
  }
  if (hours > HOURS_MAX || minutes > 59 || seconds > 60) return undefined;
  const total = hours * HOUR + minutes * 60 + seconds;
  return match[1] === '-' ? -total : total;
}

/**
 * Parses a transition rule with an optional time. The forms are `M3.5.0/3` (month, week, weekday), `J60` (day of the
 * year, ignoring leap days) and `59` (zero-based day of the year).
 */
function parseRule(text: string): Rule | undefined {
  const match = /^(?:M(\d+)\.(\d)\.(\d)|(J?)(\d+))(?:\/([+-]?[\d:]+))?$/.exec(text);
  if (match === null) return undefined;
  const [, month, week, weekday, isJulian, day, clock] = match;
  const time = clock === undefined ? DEFAULT_TRANSITION_TIME : clockSeconds(clock);
  if (time === undefined) return undefined;
  if (month !== undefined) {
    const place = { month: Number(month), week: Number(week), weekday: Number(weekday) };
    const isPossible = place.month >= 1 && place.month <= 12 && place.week >= 1 && place.week <= 5;
    return isPossible && place.weekday <= 6
      ? (year) => weekdayOf(year, place) * DAY + time
      : undefined;
  }
  const number = Number(day);
  if (isJulian === '') return number > 365 ? undefined : () => number * DAY + time;
  if (number < 1 || number > 365) return undefined;
  return (year) => (number - 1 + (isLeapYear(year) && number >= 60 ? 1 : 0)) * DAY + time;
}

/** Returns the zero-based day of the year for the n-th weekday of a month. Week 5 means the last one. */
function weekdayOf(
  year: number,
  place: { readonly month: number; readonly week: number; readonly weekday: number },
): number {
  const first = daysFromCivil(year, place.month, 1);
  let day = ((place.weekday - dayOfWeek(first) + 7) % 7) + (place.week - 1) * 7;
  if (day >= daysInMonth(year, place.month)) day -= 7;
  return first + day - daysFromCivil(year, 1, 1);
}
