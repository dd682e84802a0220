/**
 * Layout of the single ordered key space. All keys are below 0xff, and the first byte selects the area:
 * - 0x01: system keys, such as the membership record and the next range id
 * - 0x02: catalog rows
 * - 0x03: advisory locks
 * - 0x04: notifications
 * - 0x06: logical decoding messages
 * - 0x10: tables
 *
 * The key of a row or index entry is:
 *
 *   0x10 <table id> <index id> <order-preserving columns> 0x01
 *
 * Here and in the whole key-value layer, a table id is the table's storage id, which can differ from its OID.
 *
 * An id is a length byte followed by that many big-endian bytes, so ids sort numerically and contain few zero bytes.
 *
 * The start of a range is never a row key, and can therefore store the schema fence of the table in which the range
 * begins (see `fenceKey`). Within an index, no encoding of the columns is a prefix of another. A split key ends at or
 * before the end of the columns, or continues after `ROW_END`, so it differs from every row key. Its last byte can
 * still equal `ROW_END`, as for the integer 1, so that byte does not prove that a key is a row's.
 */
import type { Key, Span } from '../span.ts';
import { prefixSpan } from '../span.ts';
import { threshold } from '../thresholds.ts';

export const SYSTEM_SPAN: Span = { start: '\x01' as Key, end: '\x02' as Key };
export const CATALOG_SPAN: Span = { start: '\x02' as Key, end: '\x03' as Key };
export const ADVISORY_LOCKS_SPAN: Span = { start: '\x03' as Key, end: '\x04' as Key };
export const NOTIFICATIONS_SPAN: Span = { start: '\x04' as Key, end: '\x05' as Key };
export const MESSAGES_SPAN: Span = { start: '\x06' as Key, end: '\x07' as Key };
export const TABLES_SPAN: Span = { start: '\x10' as Key, end: '\x11' as Key };
/** `quorate recover` sets this key to a new value. Whatever has recorded another value may have seen lost commits. */
export const RECOVERY_KEY = `${SYSTEM_SPAN.start}recovery` as Key;

export const ROW_END = '\x01';

const CONSTRAINT_LOCK_END = '\xffconstraint';

/** Returns the key of the constraint lock on a unique key (TXN-18). It sorts next to that key, and is never stored. */
export function constraintLockKey(key: Key): Key {
  return (key + CONSTRAINT_LOCK_END) as Key;
}

export function isConstraintLockKey(key: Key): boolean {
  return key.endsWith(CONSTRAINT_LOCK_END);
}

/** Encodes an id as a length byte and the fewest big-endian bytes, so that byte order matches numeric order. */
export function encodeId(id: number): string {
  let text = '';
  for (let rest = id; rest > 0; rest = Math.floor(rest / 256)) {
    text = String.fromCharCode(rest % 256) + text;
  }
  return String.fromCharCode(text.length) + text;
}

export const AUTO_SPLIT_MARK = Uint8Array.of(1);

/** Returns the key of the marker row that exists if the range may be merged into its left neighbor. */
export function autoSplitMarkerKey(range: number): Key {
  return `${SYSTEM_SPAN.start}automatic/${encodeId(range)}` as Key;
}

/** Returns the key that is written whenever the node has not acknowledged a cache invalidation (SCHEMA-2). */
export function missedInvalidationKey(node: number): Key {
  return `${SYSTEM_SPAN.start}missed/${encodeId(node)}` as Key;
}

export function tablePrefix(tableId: number): Key {
  return tableSpan(tableId).start;
}

/** Returns the id of the table that a key belongs to, or undefined if the key is outside `TABLES_SPAN`. */
export function tableIdOf(key: Key): number | undefined {
  if (key < TABLES_SPAN.start || key >= TABLES_SPAN.end) return undefined;
  let id = 0;
  for (let i = 2; i < 2 + key.charCodeAt(1); i++) id = id * 256 + key.charCodeAt(i);
  return id;
}

/** Capacity of the cache of table spans. They are cached because every request needs its table's span. */
const SPANS_MAX = threshold('keyspace.SPANS_MAX', 4096, 2);
const spans = new Map<number, Span>();

export function tableSpan(tableId: number): Span {
  let span = spans.get(tableId);
  if (span === undefined) {
    span = prefixSpan(('\x10' + encodeId(tableId)) as Key);
    if (spans.size >= SPANS_MAX.value) spans.clear();
    spans.set(tableId, span);
  }
  return span;
}

/**
 * The table ids of partition groups. Each group has `perGroup` consecutive ids, so the rows, indexes and schema fences
 * of its tables are adjacent keys.
 */
export const GROUP_IDS = { first: 0x2000_0000, end: 0x3000_0000, perGroup: 2048 } as const;

export function isGroupId(id: number): boolean {
  return id >= GROUP_IDS.first && id < GROUP_IDS.end;
}

/** Lower ids belong to built-in objects. */
export const FIRST_USER_ID = 16384;

/** Returns the first key of the partition group that contains `key`, or undefined if no group does. */
export function groupStartOf(key: Key): Key | undefined {
  const id = tableIdOf(key) ?? 0;
  return isGroupId(id) ? tablePrefix(id - (id % GROUP_IDS.perGroup)) : undefined;
}

export function indexPrefix(tableId: number, indexId: number): Key {
  return (tablePrefix(tableId) + encodeId(indexId)) as Key;
}

/**
 * Returns the prefix that a key outside the tables shares with all keys of its kind, such as the sequence states of one
 * database (catalog-keys.ts).
 */
export function sectionPrefixOf(key: Key): Key {
  if (!key.startsWith(CATALOG_SPAN.start)) return key.slice(0, 1) as Key;
  return key.slice(0, key[1] === 'D' && key.length > 2 ? 4 + key.charCodeAt(2) : 2) as Key;
}

/**
 * Returns the prefix that a key shares with all keys of its index, or undefined if the key is outside `TABLES_SPAN`.
 */
export function indexPrefixOf(key: Key): Key | undefined {
  if (key < TABLES_SPAN.start || key >= TABLES_SPAN.end) return undefined;
  const indexAt = 2 + key.charCodeAt(1);
  return key.slice(0, indexAt + 1 + key.charCodeAt(indexAt)) as Key;
}

/** Returns the prefix of a key that contains no user data: no column values and no advisory lock name. */
export function withoutValues(key: Key): Key {
  if (key.startsWith(ADVISORY_LOCKS_SPAN.start)) return ADVISORY_LOCKS_SPAN.start;
  const hasIndex = key.length > 2 + key.charCodeAt(1);
  return (hasIndex ? indexPrefixOf(key) : undefined) ?? key;
}

/**
 * Returns the key of a table's schema fence in the range that begins at `rangeStart`. That is the table's prefix, or
 * `rangeStart` if the table began in an earlier range. It is never a row key.
 */
export function fenceKey(tableId: number, rangeStart: Key): Key {
  const prefix = tablePrefix(tableId);
  return rangeStart > prefix ? rangeStart : prefix;
}

/**
 * Checks whether a key could be a schema fence in the range that begins at `rangeStart`. Returns false for every row
 * key.
 */
export function isFenceKey(key: Key, rangeStart: Key): boolean {
  return key === rangeStart || isTablePrefix(key);
}

/** A table prefix is exactly 0x10, a length byte and the id. The other keys of the table are longer. */
export function isTablePrefix(key: Key): boolean {
  return key.length === 2 + key.charCodeAt(1);
}
