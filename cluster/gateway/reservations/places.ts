/**
 * A *place* is the span that stands for a read, a lock or a whole table when cycles are compared (TXN-44). It is usually
 * the span of the rows. Two kinds of places are keys without a row, which sort before the indexes of their table.
 */
import { must } from '../../../base/assert.ts';
import { crc32Text } from '../../../base/checksum.ts';
import { indexPrefixOf, tableIdOf, tablePrefix } from '../../../base/kv/keyspace.ts';
import type { ReadFilter } from '../../../base/kv/read-filter.ts';
import type { Key, Span } from '../../../base/span.ts';
import { pointSpan, prefixSpan, spanCovers } from '../../../base/span.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Only this many keys of one read or lock request count as places. */
export const KEYS_MAX = threshold('places.KEYS_MAX', 16, 2);
/** Follows a table's prefix. It has the form of an index id that no index has. */
const SCAN_INFIX = '\x00\x03';

/** A place of a block that has failed. */
export interface Place extends Span {
  /** True if the block has waited there, or found a change. A row that it has only locked may be outside the cycle. */
  readonly isContended: boolean;
}

export function placesOfKeys(keys: readonly Key[]): Span[] {
  return keys.slice(0, KEYS_MAX.value).map(pointSpan);
}

/**
 * A scan with a condition, or of a whole index, may pass many rows that it does not depend on. Its place is therefore a
 * hash of its bounds and its filter. Any other scan's place is `span` itself.
 */
export function placeOfScan(tableId: number, span: Span, filter: ReadFilter | undefined): Span {
  const index = prefixSpan(indexOfPlace(span));
  if (filter?.rejectsRows !== true && !spanCovers(span, index)) return span;
  const hash = crc32Text(span.start + span.end + (filter?.forReservation()?.id ?? ''));
  return pointSpan(`${tablePrefix(tableId)}${SCAN_INFIX}${hash}` as Key);
}

/** Every change of the table uses this place before it draws a sequence number or a time. */
export function placeOfTable(tableId: number): Span {
  return pointSpan(tablePrefix(tableId));
}

/** Returns the prefix of the place's index. The place of a table has no index, and is its own prefix. */
export function indexOfPlace({ start }: Span): Key {
  return indexPrefixOf(start) || start;
}

export function tableOfPlace({ start }: Span): number {
  return must(tableIdOf(start));
}
