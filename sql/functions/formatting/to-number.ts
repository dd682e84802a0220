/**
 * Implements `to_number` by walking the template and the input together. A digit position consumes a digit if there is
 * one. A group separator consumes a comma if there is one. Literal text skips as many input characters as it has.
 * Patterns such as `L` and `TH` also skip characters, but never those that could belong to a number.
 */
import { SqlError } from '../../errors/sql-error.ts';
import type { Decimal } from '../../types/numeric/decimal.ts';
import {
  applyNumericModifier,
  makeDecimal,
  multiplyDecimals,
  parseDecimal,
  rescale,
} from '../../types/numeric/decimal.ts';
import { numericOf } from '../../types/sql-type.ts';
import { romanValue } from './number-words.ts';
import type { NumberTemplate, Pattern, Unit } from './number-template.ts';
import { numberTemplate } from './number-template.ts';

/** Decimal scale of the factor 10^-shift that the `V` pattern applies. A smaller factor rounds to 0, as in PostgreSQL 15. */
const SHIFT_SCALE = 16;

/** Parses a number with a template. Returns null if the template is empty. */
export function numberFromTemplate(text: string, templateText: string): Decimal | null {
  if (templateText === '') return null;
  const template = numberTemplate(templateText);
  if (template.isScientific) throw new SqlError('0A000', '"EEEE" not supported for input');
  if (template.isRoman) checkRomanTemplate(template);
  const { digits, fractionPlaces } = new NumberReader(text, template).read();
  if (template.isRoman) return parseDecimal(digits);
  const { wholePlaces, shift, hasShift } = template;
  const type = numericOf(wholePlaces + shift + fractionPlaces, fractionPlaces);
  const value = applyNumericModifier(parseDecimal(digits), type.modifier);
  return !hasShift ? value : multiplyDecimals(value, rescale(makeDecimal(1n, shift), SHIFT_SCALE));
}

function checkRomanTemplate({ units }: NumberTemplate): void {
  const patterns = units.flatMap((unit) => ('text' in unit ? [] : unit.pattern.toUpperCase()));
  if (patterns.indexOf('RN') !== patterns.lastIndexOf('RN'))
    throw new SqlError('42601', 'cannot use "RN" twice');
  if (patterns.every((pattern) => /^(RN|FM|TH|[9,GL])$/.test(pattern))) return;
  throw new SqlError('42601', '"RN" is incompatible with other formats', {
    detail: '"RN" may only be used together with "FM".',
  });
}

class NumberReader {
  readonly #text: readonly string[];
  readonly #template: NumberTemplate;
  #at = 0;
  #sign = ' ';
  #digits = '';
  #wholeCount = 0;
  #fractionCount = 0;
  #hasPoint = false;

  constructor(text: string, template: NumberTemplate) {
    this.#text = Array.from(text);
    this.#template = template;
  }

  read(): { readonly digits: string; readonly fractionPlaces: number } {
    for (const unit of this.#template.units) {
      if (this.#isAtEnd) break;
      this.#unit(unit);
    }
    const digits = this.#sign + this.#digits.replace(/\.$/, '');
    return { digits, fractionPlaces: this.#fractionCount };
  }

  get #isAtEnd(): boolean {
    return this.#at >= this.#text.length;
  }

  get #next(): string {
    return this.#text[this.#at] ?? '';
  }

  #unit(unit: Unit): void {
    if ('text' in unit) this.#at += Array.from(unit.text).length;
    else this.#pattern(unit.pattern);
  }

  #pattern(pattern: Pattern): void {
    switch (pattern) {
      case '9':
      case '0':
      case '.':
      case 'D':
        this.#place(pattern);
        return;
      case ',':
      case 'G':
        if (!this.#template.isTight && this.#next === ',') this.#at++;
        return;
      case 'RN':
      case 'rn': {
        const [numeral = ''] =
          /^[ \t-\r]*[IVXLCDM]{0,15}/i.exec(this.#text.slice(this.#at).join('')) ?? [];
        this.#digits += String(romanValue(numeral.trim().toUpperCase()));
        this.#at += numeral.length;
        return;
      }
      case 'L':
        this.#skip(1);
        return;
      case 'TH':
      case 'th':
        if (!this.#template.hasPoint) this.#skip(2);
        return;
      case 'MI':
        this.#signOr('-');
        return;
      case 'PL':
        this.#signOr('+');
        return;
      case 'SG':
        this.#signOr('+-');
        return;
      default:
    }
  }

  #signOr(signs: string): void {
    if (!signs.includes(this.#next)) this.#skip(1);
    else this.#sign = this.#text[this.#at++] ?? '';
  }

  /** Skips up to `count` characters, stopping at a digit, separator or sign. */
  #skip(count: number): void {
    for (let i = 0; i < count && !this.#isAtEnd && !/[\d.,+-]/.test(this.#next); i++) this.#at++;
  }

  #place(pattern: Pattern): void {
    if (this.#next === ' ') this.#at++;
    const isDigitPlace = pattern === '9' || pattern === '0';
    if (this.#sign === ' ' && isDigitPlace && !this.#hasDigits) this.#signBefore();
    if (!this.#isAtEnd) this.#character();
    this.#at++;
  }

  get #hasDigits(): boolean {
    return this.#wholeCount + this.#fractionCount > 0;
  }

  #signBefore(): void {
    const sign = this.#next;
    const isMinus = sign === '-' || (this.#template.hasBrackets && sign === '<');
    if (!isMinus && sign !== '+') return;
    this.#sign = isMinus ? '-' : '+';
    this.#at++;
  }

  #character(): void {
    const unit = this.#next;
    const { hasPoint, fractionPlaces, anchoredSign, hasPlus, hasMinus } = this.#template;
    const isDigit = /\d/.test(unit);
    if (isDigit && this.#hasPoint && this.#fractionCount === fractionPlaces) return;
    const isPoint = unit === '.' && hasPoint && !this.#hasPoint;
    if (isDigit && this.#hasPoint) this.#fractionCount++;
    else if (isDigit) this.#wholeCount++;
    if (isPoint) this.#hasPoint = true;
    if (isDigit || isPoint) this.#digits += unit;
    if (this.#sign !== ' ' || !this.#hasDigits) return;
    // With `S`, a trailing sign must directly follow the last digit. With `MI`, `PL` or `SG`, the sign comes early if
    // the input has fewer digits than the template, so accept it at a digit position too.
    if (anchoredSign !== undefined) {
      const behind = this.#text[this.#at + 1] ?? '';
      if ((isDigit || isPoint) && /^[+-]$/.test(behind)) {
        this.#sign = behind;
        this.#at++;
      }
    } else if (!isDigit && !isPoint && (hasPlus || hasMinus) && /^[+-]$/.test(unit)) {
      this.#sign = unit;
    }
  }
}
