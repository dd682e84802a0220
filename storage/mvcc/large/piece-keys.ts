/**
 * The keys under which large values (base/kv/value-references.ts) are stored. A value consists of *pieces*, because the
 * engine decompresses a whole entry to pass it. Each piece is an ordinary MVCC key, whose versions are its content and
 * later a tombstone:
 *
 *   0xff, the escaped row key, 0x00 0x01, column id (4 bytes), commit timestamp (7 bytes), piece number (2 bytes)
 *
 * These keys lie above `KEY_MAX`, so no scan of rows meets them. They sort like their rows, so the pieces of a span of
 * rows form a span too. A range owns both.
 */
import { TABLES_SPAN } from '../../../base/kv/keyspace.ts';
import type { LargeValue } from '../../../base/kv/value-references.ts';
import type { Key, Span } from '../../../base/span.ts';
import { KEY_MAX, intersectSpans, keyAfter } from '../../../base/span.ts';
import { TERMINATOR, escape, timestampBytes, keyOfEscaped } from '../mvcc-key.ts';

export const PIECE_BYTES = 64 << 10;

export function pieceKeysOf({ key, columnId, ts, size }: LargeValue): Key[] {
  const column = String.fromCharCode(
    columnId >>> 24,
    (columnId >>> 16) & 255,
    (columnId >>> 8) & 255,
    columnId & 255,
  );
  const prefix = KEY_MAX + escape(key) + TERMINATOR + column + timestampBytes(ts);
  const keys: Key[] = [];
  for (let piece = 0; piece * PIECE_BYTES < size; piece++)
    keys.push((prefix + String.fromCharCode(piece >>> 8, piece & 255)) as Key);
  return keys;
}

export function isPieceKey(key: Key): boolean {
  return key > KEY_MAX;
}

/** Returns the key of a piece's row. Any other key stays as it is. */
export function rowKeyOf(key: Key): Key {
  return isPieceKey(key) ? keyOfEscaped(key) : key;
}

/** Returns the span of the rows that the keys in a span are, or belong to. */
export function rowSpanOf(span: Span): Span {
  return isPieceKey(span.start)
    ? { start: rowKeyOf(span.start), end: keyAfter(rowKeyOf(span.end)) }
    : span;
}

/** Returns the span of the pieces of all rows in a span, or undefined if it has no rows of tables. */
export function pieceSpanOf(span: Span): Span | undefined {
  const rows = intersectSpans(span, TABLES_SPAN);
  return (
    rows && {
      start: (KEY_MAX + escape(rows.start)) as Key,
      end: (KEY_MAX + escape(rows.end)) as Key,
    }
  );
}

/** Returns a span and that of its pieces, in key order. */
export function withPieces(span: Span): readonly Span[] {
  const pieces = pieceSpanOf(span);
  return pieces === undefined ? [span] : [span, pieces];
}
