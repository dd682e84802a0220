/** Inverted index keys for `ltree` and `ltree[]`. Each path has one key, so a subtree is a range of keys. */
import type { KeyQuery, KeyRules } from '../../functions/inverted/key-query.ts';
import { ANY_VALUE, anyOf, hasAnyKey, hasKey } from '../../functions/inverted/key-query.ts';
import { encodeKeyText } from '../../rowcodec/key-texts.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import { parseLquery } from './syntax.ts';
import { LQUERY, LQUERY_ARRAY, LTREE } from './types.ts';

/** Keys are truncated to this many UTF-16 units. */
const KEY_MAX = 400;

function keyOf(path: string): string {
  return encodeKeyText(path.slice(0, KEY_MAX).replace(/[\ud800-\udbff]$/, ''));
}

function descendantsOf(path: string): KeyQuery {
  return path === '' ? ANY_VALUE : { kind: 'prefix', key: keyOf(path).slice(0, -1) };
}

function ancestorsOf(path: string): KeyQuery {
  const ends = Array.from(path.slice(0, KEY_MAX).matchAll(/ /g), ({ index }) => index + 1);
  return hasAnyKey([0, ...ends, path.length].map((end) => keyOf(path.slice(0, end))));
}

/** Only the plain labels at the start of a query narrow the search. */
function matchesOf(query: string): KeyQuery {
  let path = '';
  for (const { variants, isNegated, hasCount } of parseLquery(query)) {
    const [only, other] = variants;
    if (only?.modifiers !== '' || other !== undefined || isNegated || hasCount)
      return descendantsOf(path);
    path += `${only.label} `;
  }
  return hasKey(keyOf(path));
}

function textsOf(value: Datum): string[] {
  if (typeof value === 'string') return [value];
  return (value as ArrayValue<string | null>).elements.filter((each) => each !== null);
}

const SEARCHES = [
  ['=', LTREE, (path: string) => hasKey(keyOf(path))],
  ['<@', LTREE, descendantsOf],
  ['@>', LTREE, ancestorsOf],
  ['~', LQUERY, matchesOf],
  ['?', LQUERY_ARRAY, matchesOf],
] as const;

export const PATH_KEYS: KeyRules = {
  keysFor: () => (value) => textsOf(value).map(keyOf),
  queryFor(symbol, _type, other) {
    const search = SEARCHES.find(([own, { oid }]) => own === symbol && oid === other.oid)?.[2];
    return search && ((value) => anyOf(textsOf(value).map(search)));
  },
};
