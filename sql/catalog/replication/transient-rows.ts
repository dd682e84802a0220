/**
 * The stored form of *transient rows*, which one transaction both inserts and deletes. They leave no version in their
 * table, so the transaction stores a copy among the messages (message-rows.ts), which is swept with them:
 *
 *   0x06 <database> 'u' <row key>       ->    <column ids> <unique keys> <row value>
 *   0x06 <database> 'v' <row key>             never stored; the place of the row's deletion in a feed's order
 *   0x06 <database> 'w' <unique key>          only deleted; marks a key that a copy of this transaction has
 */
import { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import { prefixSpan, type Key, type Span } from '../../../base/span.ts';
import type { TableDescriptor } from '../descriptors.ts';
import { messagesOf } from './message-rows.ts';

export interface TransientRow {
  /** The result of `columnIdsOf` when the row was deleted. */
  readonly columnIds: string;
  /** The row's entries in unique indexes other than the primary one. */
  readonly uniqueKeys: readonly Key[];
  readonly value: Uint8Array;
}

export class TransientKeys {
  /** The span of the copies. */
  readonly span: Span;
  readonly #root: Key;

  constructor(database: number) {
    this.#root = messagesOf(database).start;
    this.span = prefixSpan(this.copy('' as Key));
  }

  copy(rowKey: Key): Key {
    return `${this.#root}u${rowKey}` as Key;
  }

  deletion(rowKey: Key): Key {
    return `${this.#root}v${rowKey}` as Key;
  }

  marker(uniqueKey: Key): Key {
    return `${this.#root}w${uniqueKey}` as Key;
  }

  /** Returns the row key of a copy or a deletion, and undefined for the key of a message. */
  rowKeyOf(key: Key): Key | undefined {
    return key < this.span.start ? undefined : (key.slice(this.span.start.length) as Key);
  }
}

export function columnIdsOf({ columns }: TableDescriptor): string {
  return columns.map(({ id }) => id).join();
}

export function encodeTransientRow({ columnIds, uniqueKeys, value }: TransientRow): Uint8Array {
  const out = new ByteWriter();
  out.text(columnIds);
  out.varint(uniqueKeys.length);
  for (const key of uniqueKeys) out.key(key);
  out.bytes(value);
  return out.copy();
}

export function decodeTransientRow(stored: Uint8Array): TransientRow {
  const reader = new ByteReader(stored);
  const columnIds = reader.text();
  const uniqueKeys = Array.from({ length: reader.count() }, () => reader.key());
  return { columnIds, uniqueKeys, value: reader.bytes() };
}
