/**
 * Reads the collation tables in collation-weights.json, which also describes their notation. Index keys are made of
 * these weights, so neither the file nor its interpretation may ever change (ADR 0025).
 */
import { createRequire } from 'node:module';
import type * as Fflate from 'fflate';
import { must } from '../../../base/assert.ts';
import { asBuffer } from '../../../base/bytes.ts';
import { lazy } from '../../../base/lazy.ts';
import WEIGHTS from './data/collation-weights.json' with { type: 'json' };

/** A collation element. A weight of 0 is ignored at its level. */
export type Weights = readonly [
  primary: number,
  /** The distance from `primary` of a weight that a language inserts next to it. It can be negative. */
  offset: number,
  secondary: number,
  tertiary: number,
  /** 0 for lower case or none, 1 for mixed case, 2 for upper case. */
  letterCase: number,
];

/** The secondary weight of a letter without an accent, and the tertiary weight of a plain lower-case letter. */
export const COMMON = 200;
/** Characters that are not in the tables have primary weights from here on. */
export const FIRST_IMPLICIT = 0x10000;
const CODE_POINTS = 0x110000;

export const TAILORINGS: Readonly<
  Record<string, { readonly attributes: string; readonly table: string } | null | undefined>
> = WEIGHTS.data.tailorings;

/** A table in parts, because reading all of it would stall the node. */
type Pages = Readonly<Record<string, string>>;

export class WeightTable {
  /** The proper prefixes of the contractions, which are strings of several characters that have their own weights. */
  readonly prefixes = new Set<string>();
  /** The characters that follow another one in a contraction. */
  readonly followers = new Set<string>();
  readonly #entries = new Map<string, string>();

  readonly #load: (text: string) => void;

  constructor(pages: Pages) {
    this.#load = pageLoader(pages, ([text = '', weights = '', run]) => {
      if (run === undefined) this.#add(text, weights);
      else this.#addRun(text, weights.split('.'), Number(run));
    });
  }

  /** `text` must be in normalization form D. */
  get(text: string): readonly Weights[] | undefined {
    this.#load(text);
    return this.#entries.get(text)?.split(' ').map(parseWeights);
  }

  #add(text: string, weights: string): void {
    this.#entries.set(text, weights);
    let prefix = '';
    for (const char of text) {
      if (prefix !== '') {
        this.prefixes.add(prefix);
        this.followers.add(char);
      }
      prefix += char;
    }
  }

  #addRun(chars: string, fields: readonly string[], counted: number): void {
    const [before, after] = [fields.slice(0, counted), fields.slice(counted + 1)];
    const [head, tail] = [[...before, ''].join('.'), ['', ...after].join('.')];
    let weight = Number(fields[counted]);
    for (const char of chars) this.#entries.set(char, `${head}${weight++}${tail}`);
  }
}

function parseWeights(text: string): Weights {
  const [primary = 0, offset = 0, secondary = COMMON, tertiary = COMMON, letterCase = 0] = text
    .split('.')
    .map(Number);
  return [primary, offset, secondary, tertiary, letterCase];
}

/** Reads the page `all`, and returns a function that reads the page of a string's first character. */
function pageLoader(pages: Pages, addLine: (fields: string[]) => void): (text: string) => void {
  const unread = new Map(Object.entries(pages));
  const load = (page: string): void => {
    const packed = unread.get(page) ?? '';
    if (packed === '') return;
    unread.delete(page);
    const { inflateSync } = createRequire(import.meta.url)('fflate') as typeof Fflate;
    const text = asBuffer(inflateSync(Buffer.from(packed, 'base64'))).toString();
    for (const line of text.split('\x01')) addLine(line.split('\x02'));
  };
  load('all');
  return (text) => load(pageOf(text));
}

export function pageOf(text: string): string {
  return String((text.codePointAt(0) ?? 0) >> 10);
}

export const rootTable = lazy(() => new WeightTable(WEIGHTS.data.root));

const tailoredTables = new Map<string, WeightTable>();

/** Returns the entries that replace those of the root table in a tailoring. */
export function tailoredTable(name: string): WeightTable {
  let table = tailoredTables.get(name);
  if (table === undefined)
    tailoredTables.set(name, (table = new WeightTable({ all: must(TAILORINGS[name]).table })));
  return table;
}

/** Orders common ideographs, then rare ideographs, then all other characters, each by code point. */
export function implicitPrimary(code: number): number {
  const isCommon = (code >= 0x4e00 && code <= 0x9fff) || (code >= 0xfa0e && code <= 0xfa29);
  const isRare = (code >= 0x3400 && code <= 0x4dbf) || (code >= 0x20000 && code < 0x40000);
  return FIRST_IMPLICIT + (isCommon ? 0 : isRare ? 1 : 2) * CODE_POINTS + code;
}

/** The first and last primary weight of each script, and of `space`, `punct`, `symbol`, `currency` and `digit`. */
export const primaryGroups = lazy(() => {
  const groups = WEIGHTS.data.groups.split(' ').map((group) => group.split(':'));
  return new Map(
    groups.map(([name, first, last]) => [name, { first: Number(first), last: Number(last) }]),
  );
});

const characters = lazy(() => {
  const known = new Map<string, { decomposed: string; combining: number; digit: string }>();
  const load = pageLoader(
    WEIGHTS.data.characters,
    ([char = '', decomposed = '', combining, digit = '']) =>
      known.set(char, { decomposed, combining: Number(combining), digit }),
  );
  return {
    get(char = '') {
      const found = known.get(char);
      if (found !== undefined) return found;
      load(char);
      return known.get(char);
    },
  };
});

export function combiningClassOf(char: string | undefined): number {
  return characters().get(char)?.combining ?? 0;
}

/** Returns the ASCII form of a decimal digit of any script, or an empty string for another character. */
export function digitOf(char: string | undefined): string {
  return characters().get(char)?.digit ?? '';
}

/** Returns the characters of normalization form D. `String.normalize` would change with Node's Unicode version. */
export function decompose(text: string): string[] {
  const chars: string[] = [];
  // The pending marks, by combining class.
  const marks = new Map<number, string[]>();
  const endMarks = (): void => {
    for (const [, same] of [...marks].sort(([a], [b]) => a - b))
      for (const mark of same) chars.push(mark);
    marks.clear();
  };
  for (const composed of text) {
    for (const char of characters().get(composed)?.decomposed ?? decomposeHangul(composed)) {
      const combining = combiningClassOf(char);
      if (combining === 0 && marks.size > 0) endMarks();
      const list = combining === 0 ? chars : marks.get(combining);
      if (list === undefined) marks.set(combining, [char]);
      else list.push(char);
    }
  }
  endMarks();
  return chars;
}

/** See the Unicode Standard, section 3.12. */
function decomposeHangul(char: string): string {
  const index = char.charCodeAt(0) - 0xac00;
  if (index < 0 || index >= 11_172) return char;
  const start = String.fromCharCode(
    0x1100 + Math.floor(index / 588),
    0x1161 + Math.floor((index % 588) / 28),
  );
  return index % 28 === 0 ? start : start + String.fromCharCode(0x11a7 + (index % 28));
}
