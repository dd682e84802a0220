/**
 * Caches what a function derives from the last few long values, such as the parsed form of an `hstore`. A constant or a
 * parameter is passed again for every row, and so stays in the cache while the values of the rows pass through it.
 */
import { threshold } from '../../base/thresholds.ts';

const RECENT_VALUES_MAX = threshold('recent-values.RECENT_VALUES_MAX', 4, 1);
/** A shorter value is decoded as fast as it is looked up, and a longer one would keep too much memory. */
const LENGTH_MIN = threshold('recent-values.LENGTH_MIN', 48, 1);
const RECENT_BYTES_MAX = threshold('recent-values.RECENT_BYTES_MAX', 64 << 10, 16);

/** Strings are compared by value and byte arrays by identity. Callers must not modify a result. */
export function withRecentResults<Value extends string | Uint8Array, Result>(
  derive: (value: Value) => Result,
  lengthMin?: number,
): (value: Value) => Result {
  /** The most recently used entry comes first. */
  const entries: { readonly value: Value; readonly result: Result }[] = [];
  return (value) => {
    if (value.length < (lengthMin ?? LENGTH_MIN.value) || value.length > RECENT_BYTES_MAX.value)
      return derive(value);
    const at = entries.findIndex((each) => each.value === value);
    const [entry = { value, result: derive(value) }] = at < 0 ? [] : entries.splice(at, 1);
    if (entries.unshift(entry) > RECENT_VALUES_MAX.value) entries.length = RECENT_VALUES_MAX.value;
    return entry.result;
  };
}
