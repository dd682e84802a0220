/**
 * Formats float4 and float8 as PostgreSQL does, with the shortest digits that round-trip. Decimal exponents from -4 to
 * 14 (to 5 for float4) use fixed notation. Other values use scientific notation with at least two exponent digits.
 */

const FLOAT8_DIGITS = 15;
const FLOAT4_DIGITS = 6;
const FLOAT4_NORMAL_MIN = 2 ** -126;
const HALFWAY_MIN = 2 ** 54;
const HALFWAY_MAX = 1e40;

/**
 * Formats a float8. `extraDigits` is `extra_float_digits`: a positive value selects the shortest form, and any other
 * gives 15 + `extraDigits` significant digits.
 */
export function formatFloat8(value: number, extraDigits = 1): string {
  const isWhole = Number.isInteger(value) && value > -1e15 && value < 1e15 && value !== 0;
  if (isWhole && extraDigits >= 0) return String(value);
  if (!Number.isFinite(value) || value === 0) return formatSpecial(value);
  if (extraDigits > 0) return layout(shortest(value), FLOAT8_DIGITS);
  const digits = Math.max(1, FLOAT8_DIGITS + extraDigits);
  return layout(value.toExponential(digits - 1), digits);
}

export function formatFloat4(value: number, extraDigits = 1): string {
  if (!Number.isFinite(value) || value === 0) return formatSpecial(value);
  if (extraDigits <= 0) {
    const digits = Math.max(1, FLOAT4_DIGITS + extraDigits);
    return layout(value.toExponential(digits - 1), digits);
  }
  // If fewer digits would do for a normal number, they are these digits without the trailing zeros.
  const first = Math.abs(value) < FLOAT4_NORMAL_MIN ? 0 : FLOAT4_DIGITS - 1;
  let text = value.toExponential(first);
  for (let digits = first + 1; digits < 9 && !roundTripsAsFloat4(text, value); digits++) {
    text = value.toExponential(digits);
  }
  return layout(evenTie(text, value), FLOAT4_DIGITS);
}

/**
 * Returns the shortest digits by PostgreSQL's rule. JavaScript accepts digits exactly halfway to the next float if they
 * round-trip, but PostgreSQL requires closer ones. This only affects integers between `HALFWAY_MIN` and `HALFWAY_MAX`.
 */
function shortest(value: number): string {
  let text = value.toExponential();
  const size = Math.abs(value);
  if (size < HALFWAY_MIN || size > HALFWAY_MAX) return text;
  for (let digits = 1; isHalfway(text, value); digits++) {
    const closer = value.toExponential(digits);
    if (Number(closer) === value) text = closer;
  }
  return text;
}

/**
 * Returns whether `text` is exactly halfway between `value` and a neighboring float. If it is, `2 * text - value` is
 * that neighbor.
 */
function isHalfway(text: string, value: number): boolean {
  const [mantissa = '', exponent] = text.split('e');
  const [whole = '', fraction = ''] = mantissa.split('.');
  const shown = BigInt(whole + fraction) * 10n ** BigInt(Number(exponent) - fraction.length);
  const other = 2n * shown - BigInt(value);
  return other !== BigInt(value) && BigInt(Number(other)) === other;
}

/** Returns whether `text` parses back to the float4 `value` without being exactly halfway to a neighboring float4. */
function roundTripsAsFloat4(text: string, value: number): boolean {
  const shown = Number(text);
  const other = 2 * shown - value;
  return Math.fround(shown) === value && (other === value || Math.fround(other) !== other);
}

/** Rounds a tie in the last digit to even, provided that the result round-trips. JavaScript rounds such ties up. */
function evenTie(text: string, value: number): string {
  const at = text.indexOf('e');
  // A tie has at most 10 digits. With more than 14 binary places, the exact value has more.
  if (!Number.isInteger(value * 2 ** 14)) return text;
  const exact = value.toExponential(60);
  if (at < 0 || !/^50*e/.test(exact.slice(at === 1 ? 2 : at))) return text;
  const lower = exact.slice(0, at) + exact.slice(exact.indexOf('e'));
  const isEven = Number(exact.charAt(at - 1)) % 2 === 0;
  return isEven && Math.fround(Number(lower)) === value ? lower : text;
}

function formatSpecial(value: number): string {
  if (value === 0) return Object.is(value, -0) ? '-0' : '0';
  return Number.isNaN(value) ? 'NaN' : value > 0 ? 'Infinity' : '-Infinity';
}

/**
 * Converts `d.ddde+x` to PostgreSQL's layout, without trailing zeros. An exponent in [-4, limit) uses fixed notation.
 */
function layout(exponential: string, limit: number): string {
  const at = exponential.indexOf('e');
  const exponent = Number(exponential.slice(at + 1));
  const isNegative = exponential.charCodeAt(0) === 45;
  let digits = exponential.slice(isNegative ? 1 : 0, at).replace('.', '');
  digits = digits.replace(/0+$/, '');
  const sign = isNegative ? '-' : '';
  if (exponent < -4 || exponent >= limit) {
    const mantissa = digits.length === 1 ? digits : `${digits.slice(0, 1)}.${digits.slice(1)}`;
    const shown = String(Math.abs(exponent)).padStart(2, '0');
    return `${sign}${mantissa}e${exponent < 0 ? '-' : '+'}${shown}`;
  }
  if (exponent < 0) return `${sign}0.${'0'.repeat(-exponent - 1)}${digits}`;
  if (digits.length <= exponent + 1) return sign + digits.padEnd(exponent + 1, '0');
  return `${sign}${digits.slice(0, exponent + 1)}.${digits.slice(exponent + 1)}`;
}
