/** The text forms of `ltree`, `lquery` and `ltxtquery`. */
import { SqlError, syntaxError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { BooleanQuery } from '../boolean-query.ts';
import { parseBooleanQuery } from '../boolean-query.ts';

export const LEVELS_MAX = 65_535;
const LABEL_MAX = 1000;
const LABEL = /[\p{Alphabetic}\p{Nd}_-]{0,100000}/uy;
const MODIFIERS = /[%@*]*/y;
const DIGITS = /\d*/y;

/** A label with modifiers: `%` compares words, `@` ignores case, and `*` accepts any suffix. */
export interface LabelPattern {
  readonly label: string;
  readonly modifiers: string;
}

/** An item of an `lquery`, which matches from `low` to `high` consecutive labels. `*` has no variants. */
export interface QueryItem {
  readonly variants: readonly LabelPattern[];
  readonly isNegated: boolean;
  readonly hasCount: boolean;
  readonly low: number;
  readonly high: number;
}

class Reader {
  at = 0;
  readonly #text: string;
  readonly #type: string;

  constructor(text: string, type: string) {
    this.#text = text;
    this.#type = type;
  }

  take(pattern: RegExp): string {
    pattern.lastIndex = this.at;
    const found = pattern.exec(this.#text)?.[0] ?? '';
    this.at += found.length;
    return found;
  }

  skip(char: string): boolean {
    const isNext = this.#text[this.at] === char;
    if (isNext) this.at++;
    return isNext;
  }

  label(): string {
    const label = this.take(LABEL);
    if (label === '') throw this.error();
    const length = label.length > LABEL_MAX ? Array.from(label).length : 0;
    if (length <= LABEL_MAX) return label;
    throw new SqlError('42622', 'label string is too long', {
      detail: `Label length is ${length}, must be at most ${LABEL_MAX}, at character ${this.position()}.`,
    });
  }

  pattern(): LabelPattern {
    const label = this.label();
    const written = this.take(MODIFIERS);
    return { label, modifiers: ['%', '@', '*'].filter((each) => written.includes(each)).join('') };
  }

  /** Reads the whole text as a list that is separated by dots. */
  levels<T>(what: string, read: () => T): T[] {
    let count = 1;
    for (let at = 0; (at = this.#text.indexOf('.', at) + 1) > 0;) count++;
    if (count > LEVELS_MAX) throw tooMany(`number of ${this.#type} ${what}`, count);
    const levels = [read()];
    while (this.skip('.')) levels.push(read());
    if (this.at < this.#text.length) throw this.error();
    return levels;
  }

  error(): SqlError {
    const message = `${this.#type} syntax error`;
    return this.at < this.#text.length
      ? syntaxError(`${message} at character ${this.position()}`)
      : syntaxError(message).with({ detail: 'Unexpected end of input.' });
  }

  position(at = this.at): number {
    return this.#text.slice(0, at).replaceAll(/[\udc00-\udfff]/g, '').length + 1;
  }
}

export function tooMany(what: string, count: number): SqlError {
  const message = `${what} (${count}) exceeds the maximum allowed (${LEVELS_MAX})`;
  return new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message);
}

export function parseLabels(text: string): string[] {
  const reader = new Reader(text, 'ltree');
  return text === '' ? [] : reader.levels('labels', () => reader.label());
}

export function parseLquery(text: string): QueryItem[] {
  const reader = new Reader(text, 'lquery');
  let total = 0;
  return reader.levels('items', () => {
    const isStar = reader.skip('*');
    const isNegated = !isStar && reader.skip('!');
    const variants: LabelPattern[] = [];
    for (let hasMore = !isStar; hasMore; hasMore = reader.skip('|')) {
      if (++total > LEVELS_MAX) throw tooMany('number of lquery variants', total);
      variants.push(reader.pattern());
    }
    const hasCount = reader.skip('{');
    const [low, high] = hasCount ? readCount(reader) : isStar ? [0, LEVELS_MAX] : [1, 1];
    return { variants, isNegated, hasCount, low, high };
  });
}

function readCount(reader: Reader): [number, number] {
  const lowAt = reader.at;
  const first = reader.take(DIGITS);
  const isRange = reader.skip(',');
  const highAt = reader.at;
  const low = Number(first);
  const high = isRange ? Number(reader.take(DIGITS) || LEVELS_MAX) : low;
  if (Math.max(low, high) > LEVELS_MAX) {
    const limit = low > LEVELS_MAX ? `Low limit (${low})` : `High limit (${high})`;
    throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, 'lquery syntax error', {
      detail: `${limit} exceeds the maximum allowed (${LEVELS_MAX}), at character ${reader.position(low > LEVELS_MAX ? lowAt : highAt)}.`,
    });
  }
  if (low > high) {
    const detail = `Low limit (${low}) is greater than high limit (${high}), at character ${reader.position(highAt)}.`;
    throw syntaxError('lquery syntax error').with({ detail });
  }
  if ((first === '' && !isRange) || !reader.skip('}')) throw reader.error();
  return [low, high];
}

export function printPattern({ label, modifiers }: LabelPattern): string {
  return label + modifiers;
}

export function printItem({ variants, isNegated, hasCount, low, high }: QueryItem): string {
  const count = low === high ? `{${low}}` : `{${low || ''},${high === LEVELS_MAX ? '' : high}}`;
  if (variants.length === 0) return count === '{,}' ? '*' : `*${count}`;
  return (isNegated ? '!' : '') + variants.map(printPattern).join('|') + (hasCount ? count : '');
}

export function parseLtxtquery(text: string): BooleanQuery<LabelPattern> {
  const reader = new Reader(text, 'ltxtquery');
  return parseBooleanQuery(text, (at) => {
    reader.at = at;
    if (reader.take(LABEL) === '') throw syntaxError('operand syntax error');
    reader.at = at;
    const pattern = reader.pattern();
    if (reader.take(LABEL) !== '') throw syntaxError('modifiers syntax error');
    return [pattern, reader.at];
  });
}
