/**
 * The stored form of *transient rows*, which one transaction both inserts and deletes. They leave no version in their
 * table, so the transaction stores a copy among the messages (message-rows.ts), which is swept with them:
 *
 *   0x06 <database> 'u' 0x00 <number> 'a' <row key>    an earlier copy, which another row with that key has replaced
 *   0x06 <database> 'u' 0x00 <number> 'b' <row key>    never stored; the place of its deletion in a feed's order
 *   0x06 <database> 'u' <row key>       ->    <column ids> <unique keys> <row value>
 *   0x06 <database> 'v' <row key>             never stored; the place of the row's deletion in a feed's order
 *   0x06 <database> 'w' <unique key>          only deleted; marks a key that a copy of this transaction has
 */
import { must } from '../../../base/assert.ts';
import { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import { prefixSpan, type Key, type Span } from '../../../base/span.ts';
import type { TableDescriptor } from '../descriptors.ts';
import { messagesOf } from './message-rows.ts';

const EARLIER = '\0';
const NUMBER_DIGITS = 16;
/** The length of the part of an earlier copy's key that a last copy lacks. */
const EARLIER_LENGTH = EARLIER.length + NUMBER_DIGITS + 1;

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

  /** The numbers must ascend within a transaction, because they order the copies. */
  earlierCopy(rowKey: Key, number: bigint): Key {
    const digits = number.toString(16).padStart(NUMBER_DIGITS, '0');
    return `${this.span.start}${EARLIER}${digits}a${rowKey}` as Key;
  }

  /** Whether this is the key of an earlier copy or of its deletion. */
  isEarlier(key: Key): boolean {
    return key.startsWith(this.span.start + EARLIER);
  }

  /** An earlier copy is deleted at once. The last copies are deleted after all have been inserted. */
  deletionOf(copy: Key): Key {
    const rowKey = must(this.rowKeyOf(copy));
    const prefix = this.isEarlier(copy)
      ? `${copy.slice(0, -rowKey.length - 1)}b`
      : `${this.#root}v`;
    return (prefix + rowKey) as Key;
  }

  marker(uniqueKey: Key): Key {
    return `${this.#root}w${uniqueKey}` as Key;
  }

  /** Returns the row key of a copy or a deletion, and undefined for the key of a message. */
  rowKeyOf(key: Key): Key | undefined {
    if (key < this.span.start) return undefined;
    return key.slice(this.span.start.length + (this.isEarlier(key) ? EARLIER_LENGTH : 0)) as Key;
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
