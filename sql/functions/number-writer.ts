/**
 * Lays the digits of a number out by a template of to_char(): goes through the template once, and each place takes the
 * next digit, or a blank or zero while the number has not begun.
 *
 * The output ends where a place finds no digit left, as for a float with fewer digits than places.
 */
import type { NumberTemplate, Pattern, Unit } from './number-template.ts';
import { ordinalOf } from './number-words.ts';

export interface Digits {
  /** With its point if places follow that; `#` where the number does not fit; a Roman number as it is. */
  readonly text: string;
  readonly sign: '+' | '-' | '';
  /** Places in front that the number leaves free. */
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
  /** Where S stands: before the first digit, or behind the last. */
  readonly #anchor: NumberTemplate['anchoredSign'];
  readonly #hasBrackets: boolean;
  /** With FM, the last character of the digits that is shown; undefined: all are. */
  readonly #lastShown: number | undefined;
  /** After how many places a sign behind the number comes. */
  readonly #placesBeforeEnd: number;
  #out = '';
  #place = 0;
  /** The next digit. */
  #at = 0;
  #isSigned: boolean;
  /** The place before has shown a digit: then separators are shown. */
  #isInNumber = false;

  constructor(template: NumberTemplate, digits: Digits) {
    const { wholePlaces, fractionPlaces, hasPlus, hasMinus, anchoredSign, isTight } = template;
    this.#template = template;
    this.#digits = digits;
    const hasOwnSign = hasPlus || hasMinus;
    this.#hasBrackets = template.hasBrackets && (hasOwnSign || !isTight || digits.sign === '-');
    // A sign with a pattern of its own is not part of the number.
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

  /** Zeros at the end are left out, but for those of places that show zeros. */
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
      case 'L':
        this.#out += ' ';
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
    if (this.#lastShown !== this.#at && this.#place === this.#placesBeforeEnd) this.#writeEndSign();
  }

  #isSignDue(): boolean {
    const isBegun =
      this.#place >= this.#digits.freePlaces || this.#template.firstZero === this.#place;
    return isBegun && (!this.#isHiddenZero() || this.#isPointLast());
  }

  /** The zero before the point, where no place asks for zeros. */
  #isHiddenZero(): boolean {
    const { firstZero, fractionPlaces } = this.#template;
    const isFirst = this.#at === 0 && this.#digits.text.startsWith('0');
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
    const digit = text[this.#at];
    if (digit === '.') this.#out += '.';
    else if (this.#lastShown !== undefined && this.#at > this.#lastShown && pattern !== '0') {
      // Left out.
    } else if (this.#isHiddenZero()) {
      if (!isTight) this.#out += ' ';
      else if (this.#isPointLast()) this.#out += '0';
    } else this.#show(digit ?? END);
    if (digit !== undefined) this.#at++;
  }

  #show(digit: string): void {
    this.#out += digit;
    this.#isInNumber = true;
  }
}
