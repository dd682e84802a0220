/**
 * Parses the number templates of `to_char` and `to_number`, such as `FM999.00`, into a list of patterns and a summary
 * of their effect. A pattern must be all uppercase or all lowercase. Anything else, and anything in double quotes, is
 * literal text.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { PatternCache } from '../text/pattern-cache.ts';

export interface NumberTemplate {
  readonly units: readonly Unit[];
  /**
   * Number of digit positions before the decimal point. `fractionPlaces` counts those after the point, and `shift`
   * those after `V`.
   */
  wholePlaces: number;
  fractionPlaces: number;
  readonly shift: number;
  readonly hasPoint: boolean;
  /** True if the template has `V`, which multiplies the value by ten for each digit position after the `V`. */
  readonly hasShift: boolean;
  /** True if the template has `FM` (fill mode), which suppresses padding blanks. */
  readonly isTight: boolean;
  /** Zero-based index of the first `0` pattern before the decimal point, or undefined if there is none. */
  readonly firstZero: number | undefined;
  /** Number of digit positions up to and including the last `0` pattern. */
  readonly zerosEnd: number;
  /**
   * Which side of the number the `S` pattern is on, or undefined without `S`. `placesBeforeSign` counts the integer
   * digit positions before the `S`.
   */
  readonly anchoredSign: 'before' | 'behind' | undefined;
  readonly placesBeforeSign: number;
  readonly hasMinus: boolean;
  readonly hasPlus: boolean;
  readonly hasBrackets: boolean;
  readonly isRoman: boolean;
  readonly isScientific: boolean;
}

export type Pattern =
  | ('9' | '0' | '.' | ',' | 'D' | 'G' | 'L' | 'S' | 'V' | 'B' | 'C')
  | ('FM' | 'MI' | 'PL' | 'SG' | 'PR' | 'RN' | 'rn' | 'TH' | 'th' | 'SP' | 'EEEE');

export type Unit = { readonly pattern: Pattern } | { readonly text: string };

const WORDS = ['EEEE', 'FM', 'MI', 'PL', 'PR', 'RN', 'SG', 'SP', 'TH'];
const LETTERS = ['B', 'C', 'D', 'G', 'L', 'S', 'V'];
const BOTH_CASES = [...WORDS, ...LETTERS].flatMap((word) => [word, word.toLowerCase()]);
const UNITS = new RegExp(
  String.raw`"((?:[^"\\]|\\[^]|\\$)*)(?:"|$)|(${BOTH_CASES.join('|')}|[90.,])|\\(")|([^])`,
  'gu',
);

const templateCache = new PatternCache<NumberTemplate>();

export function numberTemplate(text: string): NumberTemplate {
  return templateCache.get(text) ?? templateCache.add(text, () => parse(text));
}

/** Replaces each `L` pattern with the currency symbol. */
export function withCurrency(template: NumberTemplate, symbol: () => string): NumberTemplate {
  if (!template.units.some(isCurrency)) return template;
  const text = symbol();
  return { ...template, units: template.units.map((unit) => (isCurrency(unit) ? { text } : unit)) };
}

function isCurrency(unit: Unit): boolean {
  return 'pattern' in unit && unit.pattern === 'L';
}

function unitsOf(text: string): readonly Unit[] {
  return Array.from(text.matchAll(UNITS), ([, quoted, pattern, quote, other]): Unit => {
    if (pattern === undefined) {
      return { text: quoted?.replace(/\\([^])/gu, '$1') ?? quote ?? other ?? '' };
    }
    const isSmallKept = pattern === 'rn' || pattern === 'th';
    return { pattern: (isSmallKept ? pattern : pattern.toUpperCase()) as Pattern };
  });
}

function parse(text: string): NumberTemplate {
  const reader = new TemplateReader();
  const units = unitsOf(text);
  for (const unit of units) if ('pattern' in unit) reader.read(unit.pattern);
  return { ...reader.found, units };
}

/** Builds a template's summary from its patterns, and rejects invalid combinations of patterns. */
class TemplateReader {
  readonly found = {
    wholePlaces: 0,
    fractionPlaces: 0,
    shift: 0,
    hasPoint: false,
    hasShift: false,
    isTight: false,
    firstZero: undefined as number | undefined,
    zerosEnd: 0,
    anchoredSign: undefined as NumberTemplate['anchoredSign'],
    placesBeforeSign: 0,
    hasMinus: false,
    hasPlus: false,
    hasBrackets: false,
    isRoman: false,
    isScientific: false,
  };
  #hasBlank = false;

  read(pattern: Pattern): void {
    const { found } = this;
    refuseIf(found.isScientific && pattern === 'EEEE', 'cannot use "EEEE" twice');
    refuseIf(found.isScientific, '"EEEE" must be the last pattern used');
    switch (pattern) {
      case '9':
      case '0':
        this.#place(pattern);
        return;
      case 'B':
        this.#hasBlank ||= found.wholePlaces + found.fractionPlaces === 0;
        return;
      case 'D':
      case '.':
        refuseIf(found.hasPoint, 'multiple decimal points');
        refuseIf(found.hasShift, 'cannot use "V" and decimal point together');
        found.hasPoint = true;
        return;
      case 'V':
        refuseIf(found.hasPoint, 'cannot use "V" and decimal point together');
        found.hasShift = true;
        return;
      case 'FM':
        found.isTight = true;
        return;
      case 'RN':
      case 'rn':
        found.isRoman = true;
        return;
      case 'EEEE':
        this.#scientific();
        return;
      default:
        this.#sign(pattern);
    }
  }

  #place(pattern: '9' | '0'): void {
    const { found } = this;
    refuseIf(found.hasBrackets, `"${pattern}" must be ahead of "PR"`);
    if (pattern === '9' && found.hasShift) {
      found.shift++;
      return;
    }
    if (pattern === '0' && !found.hasPoint) found.firstZero ??= found.wholePlaces;
    if (found.hasPoint) found.fractionPlaces++;
    else found.wholePlaces++;
    if (pattern === '0') found.zerosEnd = found.wholePlaces + found.fractionPlaces;
  }

  #sign(pattern: Pattern): void {
    const { found } = this;
    const { anchoredSign, hasPlus, hasMinus, hasBrackets } = found;
    const isAnchored = anchoredSign !== undefined;
    switch (pattern) {
      case 'S':
        refuseIf(isAnchored, 'cannot use "S" twice');
        refuseIf(
          hasPlus || hasMinus || hasBrackets,
          'cannot use "S" and "PL"/"MI"/"SG"/"PR" together',
        );
        found.anchoredSign = found.hasPoint ? 'behind' : 'before';
        found.placesBeforeSign = found.wholePlaces;
        return;
      case 'MI':
      case 'PL':
      case 'SG':
        refuseIf(isAnchored, `cannot use "S" and "${pattern}" together`);
        found.hasMinus ||= pattern !== 'PL';
        found.hasPlus ||= pattern !== 'MI';
        return;
      case 'PR':
        refuseIf(
          isAnchored || hasPlus || hasMinus,
          'cannot use "PR" and "S"/"PL"/"MI"/"SG" together',
        );
        found.hasBrackets = true;
        return;
      default:
    }
  }

  #scientific(): void {
    const { found } = this;
    const isOther =
      this.#hasBlank ||
      found.isTight ||
      found.anchoredSign !== undefined ||
      found.hasBrackets ||
      found.hasMinus ||
      found.hasPlus ||
      found.isRoman ||
      found.hasShift;
    refuseIf(
      isOther,
      '"EEEE" is incompatible with other formats',
      '"EEEE" may only be used together with digit and decimal point patterns.',
    );
    found.isScientific = true;
  }
}

function refuseIf(isWrong: boolean, message: string, detail?: string): void {
  if (isWrong) throw new SqlError('42601', message, detail === undefined ? {} : { detail });
}
