/**
 * `to_char` for numbers. This file rounds a value to the digit positions of the template, and number-writer.ts lays out
 * the digits. Ties round away from zero, except that floats round half to even.
 */
import {
  decimalOfFloat,
  decimalOfInteger,
  decimalToBigint,
  formatDecimal,
  isZero,
  leadingExponent,
  makeDecimal,
  multiplyDecimals,
  pow10,
  roundDecimal,
} from '../../types/numeric/decimal.ts';
import type { Decimal } from '../../types/numeric/decimal.ts';
import { roundHalfEven } from '../../types/numeric/rounding.ts';
import { checkInt4, checkInt8 } from '../math/arithmetic.ts';
import type { NumberTemplate } from './number-template.ts';
import { romanNumber } from './number-words.ts';
import { writeNumber } from './number-writer.ts';

type Round = (value: Decimal, places: number) => Decimal;

export function integerToChar(value: number, template: NumberTemplate): string {
  if (template.isRoman) return roman(value, template);
  if (template.isScientific) return scientific(decimalOfInteger(value), template, roundToEven);
  return plain(decimalOfInteger(value), template);
}

export function bigintToChar(value: bigint, template: NumberTemplate): string {
  checkInt8(value * pow10(template.shift));
  return decimalToChar(makeDecimal(value, 0), template);
}

export function decimalToChar(value: Decimal, template: NumberTemplate): string {
  if (template.isRoman) {
    const whole = decimalToBigint(roundDecimal(value, 0), 'integer');
    return roman(checkInt4(Number(whole)), template);
  }
  return template.isScientific ? scientific(value, template, roundDecimal) : plain(value, template);
}

/**
 * Formats a float. Fractional digits are limited to the type's reliable precision of `digitCount` significant digits.
 */
export function floatToChar(value: number, digitCount: 15 | 6, template: NumberTemplate): string {
  if (template.isRoman) return roman(roundHalfEven(value), template);
  const exact = exactDecimal(template.hasShift ? value * 10 ** template.shift : value);
  if (template.isScientific) return scientific(exact, template, roundToEven);
  const wholeDigits = formatDecimal(roundToEven(exact, 0)).replace('-', '').length;
  const fractionPlaces = Math.min(template.fractionPlaces, Math.max(0, digitCount - wholeDigits));
  if (exact.kind !== 'finite') return plain(exact, { ...template, fractionPlaces });
  const isNegative = value < 0 || Object.is(value, -0);
  const shown = {
    ...template,
    fractionPlaces,
    shift: 0,
    wholePlaces: template.wholePlaces + template.shift,
  };
  return digitsToChar(roundToEven(exact, fractionPlaces), isNegative, shown);
}

function plain(value: Decimal, template: NumberTemplate): string {
  const { shift, fractionPlaces } = template;
  const shifted = shift === 0 ? value : multiplyDecimals(value, makeDecimal(pow10(shift), 0));
  const rounded = roundDecimal(shifted, fractionPlaces);
  const isNegative = rounded.kind === '-infinity' || rounded.unscaled < 0n;
  return digitsToChar(rounded, isNegative, {
    ...template,
    wholePlaces: template.wholePlaces + shift,
  });
}

function digitsToChar(value: Decimal, isNegative: boolean, template: NumberTemplate): string {
  const { wholePlaces, fractionPlaces } = template;
  const text = formatDecimal(value).replace('-', '');
  const length = text.split('.', 1)[0]?.length ?? 0;
  const isFitting = length <= wholePlaces;
  return writeNumber(template, {
    text: isFitting ? text : `${'#'.repeat(wholePlaces)}.${'#'.repeat(fractionPlaces)}`,
    sign: isNegative ? '-' : '+',
    freePlaces: isFitting ? wholePlaces - length : 0,
  });
}

function roman(value: number, template: NumberTemplate): string {
  return writeNumber(template, { text: romanNumber(value), sign: '', freePlaces: 0 });
}

/**
 * Converts a float to its exact decimal value. Every finite float is an integer divided by 2^n, so it has at most n
 * decimal places.
 */
function exactDecimal(value: number): Decimal {
  if (!Number.isFinite(value)) return decimalOfFloat(value);
  let scaled = value;
  let scale = 0;
  while (!Number.isInteger(scaled)) {
    scaled *= 2;
    scale++;
  }
  return makeDecimal(BigInt(scaled) * 5n ** BigInt(scale), scale);
}

function roundToEven(value: Decimal, places: number): Decimal {
  if (value.scale <= places) return roundDecimal(value, places);
  const unit = pow10(value.scale - places);
  const whole = value.unscaled / unit;
  const isTie = (value.unscaled % unit) * 2n === (value.unscaled < 0n ? -unit : unit);
  return isTie && whole % 2n === 0n ? makeDecimal(whole, places) : roundDecimal(value, places);
}

function scientific(value: Decimal, template: NumberTemplate, round: Round): string {
  const { wholePlaces, fractionPlaces } = template;
  if (value.kind !== 'finite') {
    // The four extra `#` characters take the place of the exponent.
    return ` ${'#'.repeat(wholePlaces)}.${'#'.repeat(fractionPlaces + 4)}`;
  }
  let exponent = isZero(value) ? 0 : leadingExponent(value);
  let mantissa = shifted(value, exponent, fractionPlaces, round);
  const limit = pow10(fractionPlaces + 1);
  if (mantissa.unscaled >= limit || mantissa.unscaled <= -limit) {
    exponent++;
    mantissa = shifted(value, exponent, fractionPlaces, round);
  }
  const shown = String(Math.abs(exponent)).padStart(2, '0');
  const text = `${formatDecimal(mantissa)}e${exponent < 0 ? '-' : '+'}${shown}`;
  return value.unscaled < 0n ? text : ` ${text}`;
}

/** Returns `value / 10^exponent`, rounded to `places` decimal places. */
function shifted(value: Decimal, exponent: number, places: number, round: Round): Decimal {
  const scale = value.scale + exponent;
  const exact =
    scale >= 0
      ? makeDecimal(value.unscaled, scale)
      : makeDecimal(value.unscaled * pow10(-scale), 0);
  return round(exact, places);
}
