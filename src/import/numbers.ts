/**
 * Numbers as people write them: with a decimal point or comma, thousands apart, a minus sign at either end or brackets
 * for it, the sign of a currency. What a text means depends on the decimal mark; who calls knows it, or asks for both.
 */

export type DecimalMark = '.' | ',';

const DIGITS_ONLY = /^-?\d+$/;
const NO_FINITE = /^(?:nan|([-+]?)inf(?:inity)?)$/i;
/** Spaces between thousands that no line is broken at, and the apostrophes of Switzerland. */
const GAPS = ['\u00a0', '\u2007', '\u2009', '\u202f', ' ', "'", '\u2019'];

const FULL_WIDTH = /[\uff08-\uff19]/g;
const CURRENCY_AT_AN_END = /(?<=^[-\u2212(]?)\p{Sc}\s*|\s?\p{Sc}(?=\)?$)/u;

/** Of each decimal mark: sign, whole part, fraction, exponent, sign again. */
const PATTERNS: Readonly<Record<DecimalMark, RegExp>> = {
  '.': numberPattern('\\.', ','),
  ',': numberPattern(',', '\\.'),
};

function numberPattern(mark: string, thousands: string): RegExp {
  const groups = [thousands, ...GAPS].map((gap) => `[1-9]\\d{0,2}(?:${gap}\\d{3})+`).join('|');
  return new RegExp(`^([-+\u2212]?)(${groups}|\\d*)(?:${mark}(\\d*))?(?:[eE]([-+]?\\d+))?(-?)$`);
}

/** As SQL has it, `-1234.5`; undefined: it is no number if this is the decimal mark. */
export function readNumber(text: string, mark: DecimalMark): string | undefined {
  if (DIGITS_ONLY.test(text)) return text;
  const match = PATTERNS[mark].exec(text) ?? PATTERNS[mark].exec(undressed(text));
  if (match === null) return readInfinite(text);
  const [, sign = '', whole = '', fraction = '', exponent, signBehind] = match;
  const digits = whole.replace(/\D/g, '');
  if (digits + fraction === '' || (sign !== '' && signBehind !== '')) return undefined;
  const isNegative = (sign !== '' && sign !== '+') || signBehind !== '';
  return (
    (isNegative ? '-' : '') +
    (digits === '' ? '0' : digits) +
    (fraction === '' ? '' : `.${fraction}`) +
    (exponent === undefined ? '' : `e${exponent}`)
  );
}

/** `($１２.50)` is `-12.50`. */
function undressed(text: string): string {
  return text
    .replace(FULL_WIDTH, (character) => character.normalize('NFKC'))
    .replace(CURRENCY_AT_AN_END, '')
    .replace(/^\((.*)\)$/, '-$1');
}

export function currencyOf(text: string): string | undefined {
  return /\p{Sc}/u.exec(text)?.[0];
}

function readInfinite(text: string): string | undefined {
  const match = NO_FINITE.exec(text);
  if (match === null) return undefined;
  if (match[1] === undefined) return 'NaN';
  return match[1] === '-' ? '-Infinity' : 'Infinity';
}

/**
 * Is this a name made of digits? Postal codes and phone numbers lose their meaning as numbers: what begins with a zero or
 * a plus. So does an exponent that no program writes: `1E5` may be a part, `1E+05` is a number. And `(3)`
 * may be a footnote.
 */
export function isCode(text: string): boolean {
  return /^[-\u2212]?0\d|^\+|^\d+[eE]\d+$|^\(\d+\)$|^０[０-９]|^＋/.test(text);
}

/** Without fraction, whatever is written behind the point: `12.0` is. */
export function isWhole(number: string): boolean {
  return /^-?\d+(?:\.0*)?$/.test(number);
}

/** A `double precision` keeps any number with this many digits. */
const DOUBLE_DIGITS = 15;
const NUMERIC_WHOLE_DIGITS_MAX = 131_072;
const NUMERIC_SCALE_MAX = 16_383;

/** Whether a finite number, written as in SQL, has the same value after a round trip through `double precision`. */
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

/** The digits without zeros at either end: `-0.0120e5` has `12`. */
export function significantDigits(number: string): string {
  const digits = number.replace(/e.*|\D/g, '');
  return /[1-9](?:\d*[1-9])?/.exec(digits)?.[0] ?? '';
}
