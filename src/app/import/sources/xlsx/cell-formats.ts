/**
 * Interprets Excel number formats, which determine whether a cell's number is a date, a time, or a code with leading
 * zeros. Excel stores a date as the number of days since the end of 1899 or the beginning of 1904.
 */

type Moment = 'date' | 'time' | 'duration' | 'date and time';

/** How a format displays a number. In a mask such as `00000-0000`, each zero stands for one digit. */
export type NumberDisplay = 'number' | Moment | { readonly mask: string };

/**
 * Excel's built-in formats, by range of format id. Ids 34, 35, 55 and 56 depend on the locale: they are times in
 * Chinese, and dates in Japanese and Korean.
 */
const BUILT_IN: readonly (readonly [from: number, to: number, shown: NumberDisplay])[] = [
  [14, 17, 'date'],
  [18, 21, 'time'],
  [22, 22, 'date and time'],
  [27, 31, 'date'],
  [32, 35, 'time'],
  [36, 36, 'date'],
  [45, 45, 'time'],
  [46, 46, 'duration'],
  [47, 47, 'time'],
  [50, 54, 'date'],
  [55, 56, 'time'],
  [57, 58, 'date'],
  [71, 74, 'date'],
  [75, 76, 'time'],
  [77, 77, 'date and time'],
  [78, 78, 'time'],
  [79, 79, 'duration'],
  [80, 80, 'time'],
  [81, 81, 'date'],
];

/** A time-formatted cell is read as a duration up to this many days. A larger value is read as a date. */
const DURATION_DAYS_MAX = 1000;
/** Excel's limit on the length of a format code. */
const CODE_CHARS_MAX = 255;
const DAY_MS = 24 * 60 * 60 * 1000;
const EPOCH_1900 = Date.UTC(1899, 11, 30);
const EPOCH_1904 = Date.UTC(1904, 0, 1);
/**
 * Serial number of February 29, 1900, a day that Excel counts although it never existed. Earlier dates need a
 * correction of one day.
 */
const PHANTOM_LEAP_DAY = 60;
/** Serial number of the first day after the year 9999. */
const DAYS_MAX = 2_958_466;

export function displayOfFormat(formatId: number, code: string | undefined): NumberDisplay {
  if (code !== undefined) return displayOfFormatCode(code);
  return BUILT_IN.find(([from, to]) => formatId >= from && formatId <= to)?.[2] ?? 'number';
}

/**
 * Classifies a format code such as `yyyy-mm-dd hh:mm`. Quoted text, escaped characters, and bracketed colors and
 * locales are ignored.
 */
function displayOfFormatCode(code: string): NumberDisplay {
  const first = /^(?:"[^"]*"|\\.|[^;])*/.exec(code.slice(0, CODE_CHARS_MAX))?.[0] ?? '';
  const bare = first.replace(/"[^"]*"|\\.|[_*].|\[(?!(?:h+|m+|s+)\])[^\]]*\]/gi, '').toLowerCase();
  if (/^[-() ]*0[-() ]*0[-() 0]*$/.test(bare)) return { mask: maskOf(first, bare) };
  if (/[0#?]|general|standard/.test(bare.replace(/s\]?[.,]0+/, 's'))) return 'number';
  if (bare.includes('[')) return 'duration';
  const hasTime = /[hs]|am\/pm|a\/p/.test(bare);
  const hasDate = /[yd]/.test(bare) || (bare.includes('m') && !hasTime);
  if (hasDate) return hasTime ? 'date and time' : 'date';
  return hasTime ? 'time' : 'number';
}

/**
 * Extracts the digit mask from a format code. Punctuation between the digits is kept. If the code contains words, such
 * as units, only the zeros are kept.
 */
function maskOf(code: string, bare: string): string {
  const shown = code.replace(/["\\]/g, '');
  const zeros = bare.replace(/[^0]/g, '');
  return /^[-()./ 0]+$/.test(shown) && shown.replace(/[^0]/g, '') === zeros ? shown.trim() : zeros;
}

/**
 * Formats a number with a digit mask. Returns undefined unless the number is a non-negative integer that fits the mask.
 */
export function maskedText(number: string, mask: string): string | undefined {
  const length = mask.replace(/[^0]/g, '').length;
  if (!/^\d+$/.test(number) || number.length > length) return undefined;
  const digits = number.padStart(length, '0');
  let next = 0;
  return mask.replace(/0/g, () => digits.charAt(next++));
}

/**
 * Converts an Excel serial date to SQL text, or returns undefined if it is out of range. The result keeps a time or
 * date part even if the cell's format hides it.
 */
export function momentOf(days: number, shown: Moment, is1904: boolean): string | undefined {
  if (!(days >= 0 && days < DAYS_MAX)) return undefined;
  const timeMs = Math.round(days * DAY_MS);
  if (shown === 'duration' || (shown === 'time' && days <= DURATION_DAYS_MAX))
    return timeText(timeMs);
  const isEarly = !is1904 && days >= 1 && days < PHANTOM_LEAP_DAY;
  const epochMs = (is1904 ? EPOCH_1904 : EPOCH_1900) + (isEarly ? DAY_MS : 0);
  const date = new Date(epochMs + timeMs).toISOString();
  const dayMs = timeMs % DAY_MS;
  const day = date.slice(0, date.indexOf('T'));
  return shown !== 'date and time' && dayMs === 0 ? day : `${day} ${timeText(dayMs)}`;
}

/** Formats a time of day or a duration. A duration may exceed 24 hours. */
function timeText(timeMs: number): string {
  const [hours, minutes, seconds] = [3_600_000, 60_000, 1000].map((unit, i) =>
    Math.floor(i === 0 ? timeMs / unit : (timeMs / unit) % 60),
  );
  const fraction = timeMs % 1000 === 0 ? '' : `.${zeroPad(timeMs % 1000, 3)}`;
  return `${zeroPad(hours)}:${zeroPad(minutes)}:${zeroPad(seconds)}${fraction}`;
}

function zeroPad(value = 0, digits = 2): string {
  return String(value).padStart(digits, '0');
}
