/**
 * How many rows of a table to fetch by key in one request. A request cannot be cut short, so its size is chosen from the
 * widest row that recent requests returned. This is a guess about speed and memory; results do not depend on it.
 */
import type { KvRow } from '../../../base/kv/kv-txn.ts';
import type { TableCodec } from '../tables/table-codec.ts';
import { isVariableSize } from '../../types/datum-size.ts';
import { threshold } from '../../../base/thresholds.ts';

const REQUEST_BYTES = threshold('key-chunks.REQUEST_BYTES', 4 << 20, 64);
const KEYS_MAX = threshold('key-chunks.KEYS_MAX', 1000, 1);
/** Number of keys in the first request to a table whose rows may be wide. */
const FIRST_KEYS = threshold('key-chunks.FIRST_KEYS', 32, 1);

const rowWidths = new WeakMap<TableCodec, number>();

/** Returns the most keys to fetch in one request, at least 1. */
export function keysPerRequest(codec: TableCodec, wanted: number): number {
  if (wanted <= 1) return 1;
  const width = rowWidths.get(codec);
  if (width !== undefined) return Math.min(KEYS_MAX.value, Math.ceil(REQUEST_BYTES.value / width));
  return codec.table.columns.some(({ type }) => isVariableSize(type))
    ? FIRST_KEYS.value
    : KEYS_MAX.value;
}

export function noteFetchedRows(codec: TableCodec, rows: Iterable<Pick<KvRow, 'value'>>): void {
  // The previous maximum decays by half, so that one wide row does not keep requests small.
  let width = (rowWidths.get(codec) ?? 0) / 2;
  for (const { value } of rows) width = Math.max(width, value.length + 1);
  if (width > 0) rowWidths.set(codec, Math.max(1, width));
}
