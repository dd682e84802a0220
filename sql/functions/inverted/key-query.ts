/**
 * What an inverted index knows of a type: the keys of a value, and which of them a value must have to fulfil a condition.
 * That may be said of too many values, never of too few: rows are asked the condition again.
 *
 * Keys are binary strings, of which none begins with another. They are stored: how they are made must not change.
 */
import { encodeKeyText } from '../../rowcodec/key-texts.ts';
import type { Datum } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { EvalContext } from '../eval-context.ts';

export type KeyQuery =
  /** Keys tell nothing. */
  | { readonly kind: 'any' }
  | { readonly kind: 'key' | 'prefix'; readonly key: string }
  | { readonly kind: 'all'; readonly operands: readonly KeyQuery[] }
  | { readonly kind: 'some'; readonly least: number; readonly operands: readonly KeyQuery[] };

/** Of the other operand of a condition, which is not NULL. */
export type QueryMaker = (other: Datum, ctx: EvalContext) => KeyQuery;

export interface KeyRules {
  /** A key may come several times. */
  keysFor(type: SqlType): (value: Datum) => Iterable<string>;
  /** For `column <symbol> other`; undefined: keys do not help. */
  queryFor(symbol: string, type: SqlType, other: SqlType): QueryMaker | undefined;
}

export const ANY_VALUE: KeyQuery = { kind: 'any' };

export function hasKey(key: string): KeyQuery {
  return { kind: 'key', key };
}

export function allOf(operands: readonly KeyQuery[]): KeyQuery {
  const telling = operands.flatMap((each) => {
    if (each.kind === 'any') return [];
    return each.kind === 'all' ? each.operands : [each];
  });
  return telling.length > 1 ? { kind: 'all', operands: telling } : (telling[0] ?? ANY_VALUE);
}

/** Each is read, and keeps some entries. */
const ALTERNATIVES_MAX = 10_000;

export function anyOf(operands: readonly KeyQuery[]): KeyQuery {
  return someOf(operands, 1);
}

export function someOf(operands: readonly KeyQuery[], least: number): KeyQuery {
  const tellsNothing = least < 1 || operands.some(({ kind }) => kind === 'any');
  if (tellsNothing || operands.length > ALTERNATIVES_MAX) return ANY_VALUE;
  return least === operands.length ? allOf(operands) : { kind: 'some', least, operands };
}

export function hasAllKeys(keys: Iterable<string>): KeyQuery {
  return allOf([...new Set(keys)].map(hasKey));
}

export function hasAnyKey(keys: Iterable<string>): KeyQuery {
  return anyOf([...new Set(keys)].map(hasKey));
}

/** Of longer texts only so many characters count. */
const TEXT_KEY_MAX = 100;

export function textKey(text: string): string {
  const isLong = text.length > TEXT_KEY_MAX;
  return encodeKeyText(
    isLong
      ? Array.from(text.slice(0, 2 * TEXT_KEY_MAX))
          .slice(0, TEXT_KEY_MAX)
          .join('')
      : text,
  );
}

/** Has a `textKey` of a text that begins so. */
export function hasPrefix(text: string): KeyQuery {
  return { kind: 'prefix', key: textKey(text).slice(0, -1) };
}

/** Texts one behind the other, as a key of eight bytes. */
export class KeyHash {
  static readonly START = new KeyHash(0x811c9dc5, 0x2545f491);
  readonly #a: number;
  readonly #b: number;

  private constructor(a: number, b: number) {
    this.#a = a;
    this.#b = b;
  }

  with(text: string): KeyHash {
    let [a, b] = [this.#a, this.#b];
    for (let i = 0; i <= text.length; i++) {
      const code = i < text.length ? text.charCodeAt(i) : 0x10000;
      a = Math.imul(a ^ code, 0x01000193);
      b = Math.imul(b ^ code, 0x5bd1e995);
      a ^= a >>> 13;
      b ^= b >>> 15;
    }
    return new KeyHash(a, b);
  }

  get key(): string {
    const [a, b] = [this.#a, this.#b];
    return String.fromCharCode(
      HASHED,
      sevenBits(a),
      sevenBits(a >>> 7),
      sevenBits(a >>> 14),
      sevenBits(a >>> 21),
      sevenBits(b),
      sevenBits(b >>> 7),
      sevenBits(b >>> 14),
    );
  }
}

/** No piece of a key begins with these. */
const HASHED = 0xf9;
export const EMPTY_KEY = '\xfa';

function sevenBits(bits: number): number {
  return 0x20 + (bits & 0x7f);
}
