/**
 * How the one ordered key space is laid out. First byte: 0x01 system (the directory of ranges, node registry), 0x02
 * catalog rows, 0x03 names that sessions hold, 0x04 notifications, 0x10 tables; everything below 0xff.
 *
 *   0x10 <table id> <index id> <order-preserving columns> 0x01      a row or index entry
 *
 * Ids are a length byte and that many big-endian bytes, so they order numerically and few bytes are zero. Every row
 * key ends in ROW_END, which split keys lack: so the start of a range is never a row's key, and the schema fence of
 * the table that the range begins in can live exactly there (see `fenceKey`).
 */
import type { Key, Span } from '../base/span.ts';
import { prefixSpan } from '../base/span.ts';

export const SYSTEM_SPAN: Span = { start: '\x01' as Key, end: '\x02' as Key };
export const CATALOG_SPAN: Span = { start: '\x02' as Key, end: '\x03' as Key };
export const HOLDS_SPAN: Span = { start: '\x03' as Key, end: '\x04' as Key };
export const NOTIFICATIONS_SPAN: Span = { start: '\x04' as Key, end: '\x05' as Key };
export const TABLES_SPAN: Span = { start: '\x10' as Key, end: '\x11' as Key };
export const ROW_END = '\x01';

/** A length byte and minimal big-endian bytes: orders like the number. */
export function encodeId(id: number): string {
  let text = '';
  for (let rest = id; rest > 0; rest = Math.floor(rest / 256)) {
    text = String.fromCharCode(rest % 256) + text;
  }
  return String.fromCharCode(text.length) + text;
}

export function tablePrefix(tableId: number): Key {
  return tableSpan(tableId).start;
}

/** The table that a key within `TABLES_SPAN` belongs to. */
export function tableIdOf(key: Key): number | undefined {
  if (key < TABLES_SPAN.start || key >= TABLES_SPAN.end) return undefined;
  let id = 0;
  for (let i = 2; i < 2 + key.charCodeAt(1); i++) id = id * 256 + key.charCodeAt(i);
  return id;
}

/** Every request asks for it: the spans of so many tables are kept. */
const SPANS_MAX = 4096;
const spans = new Map<number, Span>();

export function tableSpan(tableId: number): Span {
  let span = spans.get(tableId);
  if (span === undefined) {
    span = prefixSpan(('\x10' + encodeId(tableId)) as Key);
    if (spans.size >= SPANS_MAX) spans.clear();
    spans.set(tableId, span);
  }
  return span;
}

export function indexPrefix(tableId: number, indexId: number): Key {
  return (tablePrefix(tableId) + encodeId(indexId)) as Key;
}

/** Of a key within `TABLES_SPAN`, what it has in common with all of its index. */
export function indexPrefixOf(key: Key): Key | undefined {
  if (key < TABLES_SPAN.start || key >= TABLES_SPAN.end) return undefined;
  const indexAt = 2 + key.charCodeAt(1);
  return key.slice(0, indexAt + 1 + key.charCodeAt(indexAt)) as Key;
}

/** The part of a key that contains no user data: no column values, and no name of an advisory lock. */
export function withoutValues(key: Key): Key {
  if (key.startsWith(HOLDS_SPAN.start)) return HOLDS_SPAN.start;
  const hasIndex = key.length > 2 + key.charCodeAt(1);
  return (hasIndex ? indexPrefixOf(key) : undefined) ?? key;
}

/**
 * Where a range that begins at `rangeStart` keeps the schema fence of a table: at the table's start, or at the
 * range's own start when the table began in an earlier range. Never the key of a row.
 */
export function fenceKey(tableId: number, rangeStart: Key): Key {
  const prefix = tablePrefix(tableId);
  return rangeStart > prefix ? rangeStart : prefix;
}

/** Whether the key may be that of a schema fence in a range that begins at `rangeStart`; no row's key is. */
export function isFenceKey(key: Key, rangeStart: Key): boolean {
  // A table's prefix is 0x10 and the id, which says its own length; a row's key goes on.
  return key === rangeStart || key.length === 2 + key.charCodeAt(1);
}
