/**
 * Defines how an inverted (GIN) index handles a type: which keys a value has, and which keys it must have to satisfy a
 * condition. A key query may match too many values but never too few, because the condition is rechecked on each row.
 *
 * Keys are binary strings, and no key is a prefix of another. They are stored on disk, so their encoding must not
 * change.
 */
import { encodeKeyText } from '../../rowcodec/key-texts.ts';
import type { Datum } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { SettingsContext } from '../eval-context.ts';
import { threshold } from '../../../base/thresholds.ts';

export type KeyQuery =
  /** Matches every value: the index cannot narrow the search. */
  | { readonly kind: 'any' }
  | { readonly kind: 'key' | 'prefix'; readonly key: string }
  | { readonly kind: 'all'; readonly operands: readonly KeyQuery[] }
  | { readonly kind: 'some'; readonly least: number; readonly operands: readonly KeyQuery[] };

/** Builds a key query from the non-NULL operand that the indexed column is compared with. */
export type QueryMaker = (other: Datum, ctx: SettingsContext) => KeyQuery;

export interface KeyRules {
  /** Returns a function that extracts a value's index keys, possibly with duplicates. */
  keysFor(type: SqlType): (value: Datum) => Iterable<string>;
  /** Returns the query builder for `column <symbol> other`, or undefined if the index does not support the operator. */
  queryFor(symbol: string, type: SqlType, other: SqlType): QueryMaker | undefined;
}

export const ANY_VALUE: KeyQuery = { kind: 'any' };

export function hasKey(key: string): KeyQuery {
  return { kind: 'key', key };
}

export function allOf(operands: readonly KeyQuery[]): KeyQuery {
  const restrictive = operands.flatMap((each) => {
    if (each.kind === 'any') return [];
    return each.kind === 'all' ? each.operands : [each];
  });
  return restrictive.length > 1
    ? { kind: 'all', operands: restrictive }
    : (restrictive[0] ?? ANY_VALUE);
}

/** Limit on the alternatives of one query. The index scan reads each alternative and buffers some of its entries. */
const ALTERNATIVES_MAX = threshold('key-query.ALTERNATIVES_MAX', 10_000, 1);

export function anyOf(operands: readonly KeyQuery[]): KeyQuery {
  return someOf(operands, 1);
}

export function someOf(operands: readonly KeyQuery[], least: number): KeyQuery {
  const matchesAnything = least < 1 || operands.some(({ kind }) => kind === 'any');
  if (matchesAnything || operands.length > ALTERNATIVES_MAX.value) return ANY_VALUE;
  return least === operands.length ? allOf(operands) : { kind: 'some', least, operands };
}

export function hasAllKeys(keys: Iterable<string>): KeyQuery {
  return allOf([...new Set(keys)].map(hasKey));
}

export function hasAnyKey(keys: Iterable<string>): KeyQuery {
  return anyOf([...new Set(keys)].map(hasKey));
}

/** Text keys are truncated to this many characters. */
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

/** Matches values that have the `textKey` of any text that starts with `text`. */
export function hasPrefix(text: string): KeyQuery {
  return { kind: 'prefix', key: textKey(text).slice(0, -1) };
}

/** Immutable incremental hash of a sequence of strings, which yields an eight-byte index key. */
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

/** First bytes of hashed keys and of `EMPTY_KEY`. No encoded column value starts with either byte. */
const HASHED = 0xf9;
export const EMPTY_KEY = '\xfa';

function sevenBits(bits: number): number {
  return 0x20 + (bits & 0x7f);
}

/** Maps each operator to its commutator, which gives the same result with swapped operands. */
// prettier-ignore
export const COMMUTATORS: Readonly<Record<string, string>> = {
  '=': '=', '&&': '&&', '@@': '@@', '@@@': '@@@', '%': '%', '@>': '<@', '<@': '@>',
  '<%': '%>', '%>': '<%', '<<%': '%>>', '%>>': '<<%',
};
