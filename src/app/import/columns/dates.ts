/**
 * Parses dates and times in the formats that people write. The meaning of `01/02/24` depends on the order of day, month
 * and year, so the caller either knows the order or tries each one.
 */

/** The values of `--dates`. */
export const DATE_ORDERS = ['dmy', 'mdy', 'ymd'] as const;

/**
 * The order of a date's parts. `american` is `mdy` for dates with slashes or dashes, but puts the day first in dates
 * with dots, as is usual.
 */
export type DateOrder = (typeof DATE_ORDERS)[number] | 'american';

export const FIRST_PARTS: Readonly<Record<DateOrder, string>> = {
  dmy: 'day',
  mdy: 'month',
  american: 'month',
  ymd: 'year',
};

/** The languages whose month and weekday names are recognized. */
const LANGUAGES = ['en', 'de', 'fr', 'es', 'it', 'pt', 'nl', 'sv', 'da', 'pl'];

const MONTHS: ReadonlyMap<string, number> = namesOfMonths();

function namesOfMonths(): ReadonlyMap<string, number> {
  const names = new Map<string, number>();
  for (const language of LANGUAGES) {
    for (const month of ['long', 'short'] as const) {
      // Some languages inflect the month's name when it appears with a day.
      for (const day of [{}, { day: 'numeric' }] as const) {
        const format = new Intl.DateTimeFormat(language, { month, ...day, timeZone: 'UTC' });
        for (let i = 0; i < 12; i++) {
          const parts = format.formatToParts(Date.UTC(2024, i, 1));
          const name = parts.find(({ type }) => type === 'month')?.value ?? '';
          names.set(plainName(name), i + 1);
        }
      }
    }
  }
  return names;
}

const WEEKDAYS: ReadonlySet<string> = new Set(
  LANGUAGES.flatMap((language) =>
    (['long', 'short'] as const).flatMap((weekday) => {
      const format = new Intl.DateTimeFormat(language, { weekday, timeZone: 'UTC' });
      return Array.from({ length: 7 }, (_, i) =>
        plainName(format.format(Date.UTC(2024, 0, i + 1))),
      );
    }),
  ).concat(['tues', 'thur', 'thurs']),
);

function plainName(name: string): string {
  return name.toLowerCase().replace(/\.$/, '');
}

const YEAR_FIRST = /^(\d{4})([-/.])(\d{1,2})\2(\d{1,2})$/;
const YEAR_LAST = /^(\d{1,2})([-/.])(\d{1,2})\2(\d{4}|\d{2})$/;
const FIRST_WORD = /^(\p{L}{2,}\.?),? +/u;
const DAY_NAMED_MONTH =
  /^(\d{1,2})(?:\.|st|nd|rd|th)?[ -]*(?:de )?(\p{L}{3,}\.?)(?: de)?[ ,-]*(\d{4}|\d{2})$/u;
const NAMED_MONTH_DAY = /^(\p{L}{3,}\.?) +(\d{1,2})(?:st|nd|rd|th)?,? +(\d{4})$/u;

const TIME =
  /^(\d{1,2}):(\d{2})(?::(\d{2})(?:[.,](\d+))?)?(?: ?([ap])\.?m\.?)?(?: ?(Z|UTC|GMT|[-+\u2212](?:0\d|1[0-5])(?::?[0-5]\d)?))?$/i;
/** Splits a value into its date and its time. */
const DATE_AND_TIME = /^(.*?\d)(?:T|,? +)(\d{1,2}:\d{2}.*)$/;

/**
 * Converts a date, a time or both to SQL format, such as `2024-01-31 10:30:00+05:30`. Returns undefined if the text is
 * not valid in the given order.
 */
export function readMoment(written: string, order: DateOrder): string | undefined {
  // Fast path: most texts are not dates.
  if (written.length > 60 || !/\d/.test(written)) return undefined;
  // Current locale data puts a narrow no-break space before AM and PM.
  const text = written.replace(/\p{Zs}/gu, ' ');
  const [, before, behind] = DATE_AND_TIME.exec(text) ?? [];
  if (before === undefined || behind === undefined) return readDate(text, order) ?? readTime(text);
  const date = readDate(before, order);
  const time = readTime(behind);
  return date === undefined || time === undefined ? undefined : `${date} ${time}`;
}

/** Returns true if a date's year has only two digits, so that its century has to be assumed. */
export function hasShortYear(text: string): boolean {
  return (
    /^[^:]*\d[-/. ]+(?:\d+|\p{L}+\.?)[-/. ]+\d\d(?:$|[ ,T])/u.test(text) && !/\d{4}/.test(text)
  );
}

function readDate(text: string, order: DateOrder): string | undefined {
  const [, year = '', , month = '', day = ''] = YEAR_FIRST.exec(text) ?? [];
  if (year !== '') return dateOf(year, Number(month), day);
  const last = YEAR_LAST.exec(text);
  if (last !== null) {
    const [, first = '', mark, second = '', lastYear = ''] = last;
    if (order === 'ymd') {
      const isShort = first.length === 2 && lastYear.length === 2;
      return isShort ? dateOf(first, Number(second), lastYear) : undefined;
    }
    const isDayFirst = order === 'dmy' || (order === 'american' && mark === '.');
    return isDayFirst
      ? dateOf(lastYear, Number(second), first)
      : dateOf(lastYear, Number(first), second);
  }
  // Try the whole text before removing a leading weekday, because some words, such as "mar", name both a weekday and a
  // month.
  const [start = '', word = ''] = FIRST_WORD.exec(text) ?? [];
  const isWeekday = WEEKDAYS.has(plainName(word));
  return readNamedMonth(text) ?? (isWeekday ? readNamedMonth(text.slice(start.length)) : undefined);
}

function readNamedMonth(text: string): string | undefined {
  const [, dayBefore = '', name = '', yearBehind = ''] = DAY_NAMED_MONTH.exec(text) ?? [];
  if (name !== '') return dateOf(yearBehind, MONTHS.get(plainName(name)), dayBefore);
  const [, nameFirst = '', dayBehind = '', yearLast = ''] = NAMED_MONTH_DAY.exec(text) ?? [];
  return dateOf(yearLast, MONTHS.get(plainName(nameFirst)), dayBehind);
}

function dateOf(year: string, month: number | undefined, day: string): string | undefined {
  const fullYear = year.length === 2 ? centuryOf(Number(year)) : Number(year);
  if (fullYear === undefined || month === undefined || month < 1 || month > 12) return undefined;
  const isValid = Number(day) >= 1 && Number(day) <= daysIn(fullYear, month);
  if (!isValid || fullYear < 1) return undefined;
  return `${String(fullYear).padStart(4, '0')}-${twoDigits(month)}-${twoDigits(Number(day))}`;
}

/**
 * Expands a two-digit year. Returns undefined for 30 to 68, where programs disagree: Excel switches centuries at 30,
 * and others at 69.
 */
function centuryOf(year: number): number | undefined {
  if (year < 30) return 2000 + year;
  return year < 69 ? undefined : 1900 + year;
}

function daysIn(year: number, month: number): number {
  return new Date(Date.UTC(year, month, 0)).getUTCDate();
}

function readTime(text: string): string | undefined {
  const match = TIME.exec(text);
  if (match === null) return undefined;
  const [, hourText = '', minute = '', second = '00', fraction, half, zone] = match;
  const hour = half === undefined ? Number(hourText) : hourOfDay(Number(hourText), half);
  if (hour === undefined || hour > 23 || Number(minute) > 59 || Number(second) > 59) {
    return undefined;
  }
  return (
    `${twoDigits(hour)}:${minute}:${second}` +
    (fraction === undefined ? '' : `.${fraction}`) +
    (zone === undefined ? '' : zoneOf(zone))
  );
}

function hourOfDay(hour: number, half: string): number | undefined {
  if (hour < 1 || hour > 12) return undefined;
  return (hour % 12) + (half.toLowerCase() === 'p' ? 12 : 0);
}

function zoneOf(text: string): string {
  if (/^[a-z]/i.test(text)) return '+00:00';
  const digits = text.slice(1).replace(':', '').padEnd(4, '0');
  return `${text.startsWith('+') ? '+' : '-'}${digits.slice(0, 2)}:${digits.slice(2)}`;
}

function twoDigits(value: number): string {
  return String(value).padStart(2, '0');
}
