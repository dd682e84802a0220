/**
 * Formats the digits of a number with a `to_char` template, in one pass over the template. Each digit position takes
 * the next digit. Positions before the first digit get a blank or a zero.
 *
 * The output ends at the first position that has no digit left, as happens for a float with fewer significant digits
 * than the template has positions.
 */
import type { NumberTemplate, Pattern, Unit } from './number-template.ts';
import { ordinalOf } from './number-words.ts';

export interface Digits {
  /**
   * The digits, with a decimal point if the template has fractional positions. Contains `#` characters if the number
   * does not fit, or the numeral itself for a Roman template.
   */
  readonly text: string;
  readonly sign: '+' | '-' | '';
  /** Number of leading digit positions that the number does not fill. */
  readonly freePlaces: number;
}

const END = '\0';

export function writeNumber(template: NumberTemplate, digits: Digits): string {
  const text = new NumberWriter(template, digits).write();
  const end = text.indexOf(END);
  return end < 0 ? text : text.slice(0, end);
}

class NumberWriter {
  readonly #template: NumberTemplate;
  readonly #digits: Digits;
  /** Whether the `S` pattern puts the sign before the first digit or after the last. */
  readonly #anchor: NumberTemplate['anchoredSign'];
  readonly #hasBrackets: boolean;
  /** In fill mode (`FM`), the index of the last character of `digits.text` to print. Undefined if all are printed. */
  readonly #lastShown: number | undefined;
  /** Number of positions to write before a trailing sign. */
  readonly #placesBeforeEnd: number;
  #out = '';
  #place = 0;
  /** Index of the next character of `digits.text`. */
  #digitIndex = 0;
  #isSigned: boolean;
  /** True if the previous position printed a digit. Group separators are printed only then. */
  #isInNumber = false;

  constructor(template: NumberTemplate, digits: Digits) {
    const { wholePlaces, fractionPlaces, hasPlus, hasMinus, anchoredSign, isTight } = template;
    this.#template = template;
    this.#digits = digits;
    const hasOwnSign = hasPlus || hasMinus;
    this.#hasBrackets = template.hasBrackets && (hasOwnSign || !isTight || digits.sign === '-');
    // `MI` and `SG` print the sign themselves, so no sign is written next to the digits.
    this.#isSigned = hasMinus || (!hasPlus && isTight && digits.sign === '+' && !anchoredSign);
    const isBehindAll = template.placesBeforeSign === wholePlaces;
    this.#anchor = anchoredSign === 'before' && isBehindAll ? 'behind' : anchoredSign;
    this.#lastShown = isTight && template.hasPoint ? this.#lastRelevant() : undefined;
    const hasRoom = digits.freePlaces > 0 || !this.#isSigned;
    this.#placesBeforeEnd =
      wholePlaces + fractionPlaces - 1 + (hasRoom ? 1 : 0) + (template.hasPoint ? 1 : 0);
  }

  write(): string {
    for (const unit of this.#template.units) this.#unit(unit);
    return this.#out;
  }

  /**
   * Returns the index of the last character to print in fill mode. Trailing zeros are dropped, except at `0` patterns.
   */
  #lastRelevant(): number | undefined {
    const { text, freePlaces } = this.#digits;
    const point = text.indexOf('.');
    if (point < 0) return undefined;
    const last = point + text.slice(point + 1).replace(/(?<!0)0+$/, '').length;
    const { zerosEnd } = this.#template;
    if (zerosEnd <= freePlaces) return last;
    return Math.max(last, Math.min(text.length - 1, zerosEnd - freePlaces));
  }

  #unit(unit: Unit): void {
    if ('text' in unit) this.#out += unit.text;
    else this.#pattern(unit.pattern);
  }

  #pattern(pattern: Pattern): void {
    const { text, sign } = this.#digits;
    const { isRoman, isTight, hasPoint } = this.#template;
    const blank = isTight ? '' : ' ';
    switch (pattern) {
      case '9':
      case '0':
      case '.':
      case 'D':
        if (!isRoman) this.#takePlace(pattern);
        return;
      case ',':
      case 'G':
        this.#out += this.#isInNumber ? ',' : blank;
        return;
      case 'RN':
      case 'rn': {
        const roman = pattern === 'RN' ? text : text.toLowerCase();
        this.#out += isTight ? roman : roman.padStart(15);
        return;
      }
      case 'TH':
      case 'th':
        if (isRoman || text.startsWith('#') || sign === '-' || hasPoint) return;
        this.#out += pattern === 'TH' ? ordinalOf(text).toUpperCase() : ordinalOf(text);
        return;
      case 'MI':
        this.#out += sign === '-' ? '-' : blank;
        return;
      case 'PL':
        this.#out += sign === '+' ? '+' : blank;
        return;
      case 'SG':
        this.#out += sign || END;
        return;
      default:
    }
  }

  #takePlace(pattern: Pattern): void {
    const { freePlaces } = this.#digits;
    const { firstZero = Infinity, isTight } = this.#template;
    this.#isInNumber = false;
    if (!this.#isSigned && this.#isSignDue()) this.#writeSign();
    if (this.#place >= freePlaces) this.#takeDigit(pattern);
    else if (firstZero <= this.#place) this.#show('0');
    else if (!isTight) this.#out += ' ';
    this.#place++;
    if (this.#lastShown !== this.#digitIndex && this.#place === this.#placesBeforeEnd)
      this.#writeEndSign();
  }

  #isSignDue(): boolean {
    const isBegun =
      this.#place >= this.#digits.freePlaces || this.#template.firstZero === this.#place;
    return isBegun && (!this.#isHiddenZero() || this.#isPointLast());
  }

  /**
   * Returns true at the leading zero of a number such as 0.5, which is omitted unless the template has a `0` before the
   * point.
   */
  #isHiddenZero(): boolean {
    const { firstZero, fractionPlaces } = this.#template;
    const isFirst = this.#digitIndex === 0 && this.#digits.text.startsWith('0');
    return isFirst && firstZero === undefined && fractionPlaces > 0;
  }

  #isPointLast(): boolean {
    return this.#lastShown !== undefined && this.#digits.text[this.#lastShown] === '.';
  }

  #writeSign(): void {
    const { sign } = this.#digits;
    if (this.#anchor === 'behind') return;
    if (this.#anchor === 'before') this.#out += sign;
    else if (this.#hasBrackets) this.#out += sign === '+' ? ' ' : '<';
    else if (sign === '-') this.#out += '-';
    else if (!this.#template.isTight) this.#out += ' ';
    this.#isSigned = true;
  }

  #writeEndSign(): void {
    const { sign } = this.#digits;
    if (this.#isSigned && this.#hasBrackets) this.#out += sign === '+' ? ' ' : '>';
    else if (this.#anchor === 'behind') this.#out += sign;
  }

  #takeDigit(pattern: Pattern): void {
    const { text } = this.#digits;
    const { isTight } = this.#template;
    const digit = text[this.#digitIndex];
    if (digit === '.') this.#out += '.';
    else if (
      this.#lastShown !== undefined &&
      this.#digitIndex > this.#lastShown &&
      pattern !== '0'
    ) {
      // Fill mode drops this trailing zero.
    } else if (this.#isHiddenZero()) {
      if (!isTight) this.#out += ' ';
      else if (this.#isPointLast()) this.#out += '0';
    } else this.#show(digit ?? END);
    if (digit !== undefined) this.#digitIndex++;
  }

  #show(digit: string): void {
    this.#out += digit;
    this.#isInNumber = true;
  }
}
