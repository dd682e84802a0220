/**
 * Parses numbers in human formats: with a decimal point or comma, thousands separators, a leading or trailing minus
 * sign, parentheses for negative amounts, or a currency symbol. The value depends on the decimal mark, so the caller
 * either knows the mark or tries both.
 */

export type DecimalMark = '.' | ',';

const DIGITS_ONLY = /^-?\d+$/;
const NON_FINITE = /^(?:nan|([-+]?)inf(?:inity)?)$/i;
/** Thousands separators other than point and comma: several kinds of space, and the apostrophes used in Switzerland. */
const THOUSANDS_SEPARATORS = ['\u00a0', '\u2007', '\u2009', '\u202f', ' ', "'", '\u2019'];

const FULL_WIDTH = /[\uff08-\uff19]/g;
const CURRENCY_AT_AN_END = /(?<=^[-\u2212(]?)\p{Sc}\s*|\s?\p{Sc}(?=\)?$)/u;

/** Number pattern for each decimal mark. The groups are sign, integer part, fraction, exponent and trailing sign. */
const PATTERNS: Readonly<Record<DecimalMark, RegExp>> = {
  '.': numberPattern('\\.', ','),
  ',': numberPattern(',', '\\.'),
};

function numberPattern(mark: string, thousands: string): RegExp {
  const groups = [thousands, ...THOUSANDS_SEPARATORS]
    .map((gap) => `[1-9]\\d{0,2}(?:${gap}\\d{3})+`)
    .join('|');
  return new RegExp(`^([-+\u2212]?)(${groups}|\\d*)(?:${mark}(\\d*))?(?:[eE]([-+]?\\d+))?(-?)$`);
}

/**
 * Returns the number in SQL syntax, such as `-1234.5`, or undefined if `text` is not a number with this decimal mark.
 */
export function readNumber(text: string, mark: DecimalMark): string | undefined {
  if (DIGITS_ONLY.test(text)) return text;
  const match = PATTERNS[mark].exec(text) ?? PATTERNS[mark].exec(normalizeNumberText(text));
  if (match === null) return readInfinite(text);
  const [, sign = '', whole = '', fraction = '', exponent, signBehind] = match;
  const digits = whole.replace(/\D/g, '');
  if (digits + fraction === '' || (sign !== '' && signBehind !== '')) return undefined;
  // `5,-` and `5.-` are prices without cents in several countries, and not negative.
  if (signBehind !== '' && match[3] === '') return undefined;
  const isNegative = (sign !== '' && sign !== '+') || signBehind !== '';
  return (
    (isNegative ? '-' : '') +
    (digits === '' ? '0' : digits) +
    (fraction === '' ? '' : `.${fraction}`) +
    (exponent === undefined ? '' : `e${exponent}`)
  );
}

/** Normalizes full-width digits, a currency symbol and accounting parentheses: `($１２.50)` becomes `-12.50`. */
function normalizeNumberText(text: string): string {
  return text
    .replace(FULL_WIDTH, (character) => character.normalize('NFKC'))
    .replace(CURRENCY_AT_AN_END, '')
    .replace(/^\((.*)\)$/, '-$1');
}

/** Returns how the text marks a negative number, unless that is by a leading minus sign or not at all. */
export function accountingSignOf(text: string): 'trailing minus' | 'parentheses' | undefined {
  if (/\d$/.test(text)) return undefined;
  if (/[)\uff09]$/.test(text)) return 'parentheses';
  return normalizeNumberText(text).endsWith('-') ? 'trailing minus' : undefined;
}

export function currencyOf(text: string): string | undefined {
  return /\p{Sc}/u.exec(text)?.[0];
}

function readInfinite(text: string): string | undefined {
  const match = NON_FINITE.exec(text);
  if (match === null) return undefined;
  if (match[1] === undefined) return 'NaN';
  return match[1] === '-' ? '-Infinity' : 'Infinity';
}

/**
 * Checks whether numeric-looking text may be a code that would lose its meaning as a number:
 * - A leading zero or plus sign suggests a postal code or phone number.
 * - `1E5` may be a part number, because programs write exponents as `1E+05`.
 * - `(3)` may be a footnote.
 */
export function isCode(text: string): boolean {
  return /^[-\u2212]?0\d|^\+|^\d+[eE]\d+$|^\(\d+\)$|^０[０-９]|^＋/.test(text);
}

/** Checks whether a number in SQL syntax is an integer. A zero fraction is allowed, as in `12.0`. */
export function isWhole(number: string): boolean {
  return /^-?\d+(?:\.0*)?$/.test(number);
}

/** Number of decimal digits that `double precision` always preserves. */
const DOUBLE_DIGITS = 15;
const NUMERIC_WHOLE_DIGITS_MAX = 131_072;
const NUMERIC_SCALE_MAX = 16_383;

/** Checks whether a finite number in SQL syntax keeps its value after a round trip through `double precision`. */
export function fitsDouble(number: string): boolean {
  if (number.length <= DOUBLE_DIGITS && !number.includes('e')) return true;
  const double = Number(number);
  return Number.isFinite(double) && significantDigits(String(double)) === significantDigits(number);
}

export function fitsNumeric(number: string): boolean {
  if (number.length < NUMERIC_SCALE_MAX && !number.includes('e')) return true;
  const [, whole = '', fraction = '', exponent = '0'] =
    /^-?(\d*)\.?(\d*)(?:e(.+))?$/.exec(number) ?? [];
  return (
    whole.length + Number(exponent) <= NUMERIC_WHOLE_DIGITS_MAX &&
    fraction.length - Number(exponent) <= NUMERIC_SCALE_MAX
  );
}

/** Returns the digits of the mantissa without leading and trailing zeros: `12` for `-0.0120e5`. */
export function significantDigits(number: string): string {
  const digits = number.replace(/e.*|\D/g, '');
  return /[1-9](?:\d*[1-9])?/.exec(digits)?.[0] ?? '';
}
