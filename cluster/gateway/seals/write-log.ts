/**
 * Lists the keys that a block has written, in order, so that each seal finds the new ones (TXN-63). Beyond the limits,
 * and for bulk writes, it keeps only one span for each index.
 */
import { indexPrefixOf } from '../../../base/kv/keyspace.ts';
import { appended } from '../../../base/short-list.ts';
import { type Key, keyAfter } from '../../../base/span.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { WrittenSpan } from '../../protocol/seals.ts';

const KEYS_MAX = threshold('write-log.KEYS_MAX', 20_000, 4);
const BYTES_MAX = threshold('write-log.BYTES_MAX', 2 << 20, 500);
/** A seal leaves out a longer value. Its write then conflicts with every read of its row. */
export const VALUE_BYTES_MAX = threshold('write-log.VALUE_BYTES_MAX', 32 << 10, 20);

interface LoggedWrite {
  readonly key: Key;
  readonly seq: number;
  readonly bytes: number;
}

export class WriteLog {
  listed: LoggedWrite[] = [];
  /** By index prefix. A span that grows is replaced by a new object. */
  spans: Map<Key, WrittenSpan> | undefined;
  /** Counts the changes of `spans`. */
  spanChanges = 0;
  #bytes = 0;
  /** The sequence number of the first write in a span. */
  #spansSeq = 0;

  add(key: Key, value: Uint8Array | null, seq: number): void {
    const length = value?.length ?? 0;
    const bytes = key.length + (length > VALUE_BYTES_MAX.value ? 0 : length);
    const isFull = this.listed.length >= KEYS_MAX.value || this.#bytes + bytes > BYTES_MAX.value;
    if (isFull && this.addToSpan(key, value === null, seq)) return;
    this.listed = appended(this.listed, { key, seq, bytes });
    this.#bytes += bytes;
  }

  /** Returns false for a key outside the tables. A span there would delay unrelated schema changes. */
  addToSpan(key: Key, isDeletion: boolean, seq: number): boolean {
    const prefix = indexPrefixOf(key);
    if (prefix === undefined) return false;
    if (this.spans === undefined) this.#spansSeq = seq;
    const known = (this.spans ??= new Map<Key, WrittenSpan>()).get(prefix);
    const isInside = known !== undefined && known.start <= key && key < known.end;
    if (isInside && (known.hasDeletions || !isDeletion)) return true;
    this.spanChanges++;
    this.spans.set(prefix, {
      start: known !== undefined && known.start < key ? known.start : key,
      end: known !== undefined && known.end > key ? known.end : keyAfter(key),
      hasDeletions: isDeletion || known?.hasDeletions === true,
    });
    return true;
  }

  /** Like span locks, the spans end only with a rollback to a savepoint before the first of them. */
  rollbackTo(seq: number): void {
    const { listed } = this;
    for (let last = listed.at(-1); last !== undefined && last.seq > seq; last = listed.at(-1)) {
      this.#bytes -= last.bytes;
      listed.pop();
    }
    if (this.#spansSeq > seq) this.spans = undefined;
  }
}
