/**
 * Parses date and time format templates, such as `FMDD Month YYYY HH24:MI:SS.US` (section 9.8 of the PostgreSQL
 * manual). A template consists of patterns with optional prefixes and suffixes, quoted text, and other literal
 * characters.
 */
import { PatternCache } from '../text/pattern-cache.ts';

/**
 * The first match wins, so a pattern must come before its own prefixes. Each pattern is also accepted in lower case.
 */
const PATTERNS = [
  'A.D.',
  'A.M.',
  'AD',
  'AM',
  'B.C.',
  'BC',
  'CC',
  'DAY',
  'DDD',
  'DD',
  'DY',
  'Day',
  'Dy',
  'D',
  'FF1',
  'FF2',
  'FF3',
  'FF4',
  'FF5',
  'FF6',
  'FX',
  'HH24',
  'HH12',
  'HH',
  'IDDD',
  'ID',
  'IW',
  'IYYY',
  'IYY',
  'IY',
  'I',
  'J',
  'MI',
  'MM',
  'MONTH',
  'MON',
  'MS',
  'Month',
  'Mon',
  'OF',
  'P.M.',
  'PM',
  'Q',
  'RM',
  'SSSSS',
  'SSSS',
  'SS',
  'TZH',
  'TZM',
  'TZ',
  'US',
  'WW',
  'W',
  'Y,YYY',
  'YYYY',
  'YYY',
  'YY',
  'Y',
];
const BY_FIRST_LETTER = new Map<string, string[]>();
for (const pattern of [...PATTERNS, ...PATTERNS.map((each) => each.toLowerCase())]) {
  const letter = pattern.charAt(0);
  BY_FIRST_LETTER.getOrInsert(letter, []).push(pattern);
}

/** The numeric patterns. When parsing, a number directly before one of these is read with a fixed width. */
const DIGITS = new Set(
  (
    'CC DDD DD D FF1 FF2 FF3 FF4 FF5 FF6 HH24 HH12 HH IDDD ID IW IYYY IYY IY I J MI MM MS Q SSSSS SSSS SS TZM US WW W ' +
    'Y,YYY YYYY YYY YY Y'
  ).split(' '),
);

export interface TemplateField {
  readonly kind: 'field';
  /** The pattern as written. Its letter case determines the case of month and day names in the output. */
  readonly pattern: string;
  /** The canonical upper-case name of the pattern, such as `HH` for `hh12` and `SSSS` for `sssss`. */
  readonly name: string;
  /** The FM prefix (fill mode), which suppresses padding blanks and leading zeros. */
  readonly isFill: boolean;
  /** The TM prefix, which asks for a localized name without padding. The language is always English. */
  readonly isTranslated: boolean;
  readonly ordinal: 'TH' | 'th' | undefined;
  readonly isDigits: boolean;
}

export interface TemplateText {
  readonly kind: 'text' | 'separator' | 'blank';
  /** A single literal character. */
  readonly text: string;
}

export type TemplatePart = TemplateField | TemplateText;

const cache = new PatternCache<readonly TemplatePart[]>();

export function parseTemplate(template: string): readonly TemplatePart[] {
  return cache.get(template) ?? cache.add(template, () => readTemplate(template));
}

function readTemplate(template: string): TemplatePart[] {
  const parts: TemplatePart[] = [];
  for (let at = 0; at < template.length;) {
    const prefix = /^(?:FM|fm|TM|tm)/.exec(template.slice(at, at + 2))?.[0] ?? '';
    at += prefix.length;
    const pattern = patternAt(template, at);
    if (pattern !== undefined) {
      at += pattern.length;
      const suffix = /^(?:TH|th|SP)/.exec(template.slice(at, at + 2))?.[0] ?? '';
      at += suffix.length;
      parts.push(fieldOf(pattern, prefix, suffix));
    } else if (template[at] === '"') {
      at = readQuoted(template, at + 1, parts);
    } else if (at < template.length) {
      if (template.startsWith('\\"', at)) at++;
      const text = characterAt(template, at);
      parts.push({ kind: kindOf(text), text });
      at += text.length;
    }
  }
  return parts;
}

function patternAt(template: string, at: number): string | undefined {
  return BY_FIRST_LETTER.get(template.charAt(at))?.find((each) => template.startsWith(each, at));
}

function fieldOf(pattern: string, prefix: string, suffix: string): TemplateField {
  const upper = pattern.toUpperCase();
  return {
    kind: 'field',
    pattern,
    name: upper === 'HH12' ? 'HH' : upper === 'SSSSS' ? 'SSSS' : upper,
    isFill: prefix.toUpperCase() === 'FM',
    isTranslated: prefix.toUpperCase() === 'TM',
    ordinal: suffix === 'TH' || suffix === 'th' ? suffix : undefined,
    isDigits: DIGITS.has(upper),
  };
}

/**
 * Reads quoted text into `parts`, and returns the position after the closing quote. A backslash escapes the next
 * character.
 */
function readQuoted(template: string, from: number, parts: TemplatePart[]): number {
  let at = from;
  while (at < template.length) {
    if (template[at] === '"') return at + 1;
    if (template[at] === '\\' && at + 1 < template.length) at++;
    const text = characterAt(template, at);
    parts.push({ kind: 'text', text });
    at += text.length;
  }
  return at;
}

function characterAt(text: string, at: number): string {
  return String.fromCodePoint(text.codePointAt(at) ?? 0);
}

function kindOf(character: string): TemplateText['kind'] {
  if (/^[ \t-\r]$/.test(character)) return 'blank';
  return isSeparator(character) ? 'separator' : 'text';
}

/** Whether the character is printable ASCII other than a letter, a digit or a space. */
export function isSeparator(character: string): boolean {
  return /^[!-/:-@[-`{-~]$/.test(character);
}
