/**
 * A read filter that matches a list of keys (TXN-20). One span with this filter stands for the point reads of those keys,
 * in a few bytes for each. Unlike a merged span, it does not conflict with writes between them.
 */
import { ByteReader, ByteWriter } from '../bytes.ts';
import { lazy } from '../lazy.ts';
import type { Key } from '../span.ts';
import type { FilterBudget, RowMatcher } from './read-filter.ts';

/** No filter of a scan begins with this byte. A release that does not know it validates the whole span. */
const KEY_LIST = 0xff;

/** Each key is stored as the length of the prefix that it shares with the previous one, and its remainder. */
export function encodeKeyList(keys: readonly Key[]): Uint8Array {
  const out = new ByteWriter();
  out.u8(KEY_LIST);
  let previous = '';
  for (const key of keys) {
    const shared = commonLength(previous, key);
    out.varint(shared);
    out.key(key.slice(shared));
    previous = key;
  }
  return out.copy();
}

/** Returns undefined for any other kind of filter. */
export function decodeKeyList(bytes: Uint8Array, budget: FilterBudget): RowMatcher | undefined {
  if (bytes[0] !== KEY_LIST) return undefined;
  const listed = lazy(() => {
    const keys = new Set<string>();
    const reader = new ByteReader(bytes, 1);
    for (let key = ''; reader.remaining > 0; keys.add(key))
      key = key.slice(0, reader.varint()) + reader.key();
    budget.stepsLeft -= keys.size;
    return keys;
  });
  return {
    rowKeyOf: (key) => key,
    matches: (key) => (budget.stepsLeft-- > 0 ? listed().has(key) : undefined),
    hasSameColumns: () => false,
  };
}

export function commonLength(a: string, b: string): number {
  let length = 0;
  while (length < a.length && a.charCodeAt(length) === b.charCodeAt(length)) length++;
  return length;
}
