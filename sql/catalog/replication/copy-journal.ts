/**
 * The keys of the rows that an unfinished initial copy has committed (SUB-2). The publisher's snapshot does not survive
 * the connection, so an interrupted copy must start again. The journal lets it delete its own rows first, and no
 * others. There is one entry for each batch. A key takes a few bytes, because it shares its prefix with the one before.
 */
import { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import type { KvRow, KvTxn } from '../../../base/kv/kv-txn.ts';
import { encodeId } from '../../../base/kv/keyspace.ts';
import type { Key } from '../../../base/span.ts';
import { prefixSpan } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';

/** A worker can commit more entries while the transaction that removes its table runs. This many are deleted too. */
const LATE_ENTRIES = 16;

export class JournalEntry {
  readonly number: number;
  readonly #bytes = new ByteWriter();
  #last = '';

  constructor(number: number) {
    this.number = number;
    this.#bytes.u32(number);
  }

  add(key: Key): void {
    const last = this.#last;
    let shared = 0;
    while (shared < key.length && key.charCodeAt(shared) === last.charCodeAt(shared)) shared++;
    this.#bytes.varint(shared);
    this.#bytes.key(key.slice(shared));
    this.#last = key;
  }

  encode(): Uint8Array {
    return this.#bytes.copy();
  }
}

/** The journal of one table. Its entries are numbered from 0. */
export class CopyJournal {
  readonly #prefix: Key;

  constructor(prefix: Key) {
    this.#prefix = prefix;
  }

  write(txn: KvTxn, entry: JournalEntry): Steps<void> {
    return wait(txn.put(this.#key(entry.number), entry.encode(), undefined));
  }

  /** Deletes the entries of a finished copy, which has written `count` of them. */
  *clear(txn: KvTxn, count: number): Steps<void> {
    for (let number = 0; number < count; number++)
      yield* wait(txn.delete(this.#key(number), undefined));
  }

  /** Deletes the entries of a copy that will not continue. Its rows stay. */
  *discard(txn: KvTxn): Steps<void> {
    const last = yield* this.#firstEntry(txn, true);
    const count = last === undefined ? 0 : new ByteReader(last.value).u32() + 1;
    yield* this.clear(txn, count + LATE_ENTRIES);
  }

  /** Deletes one entry and returns its keys. Returns undefined if the journal is empty. */
  *pop(txn: KvTxn): Steps<Key[] | undefined> {
    const entry = yield* this.#firstEntry(txn);
    if (entry === undefined) return undefined;
    yield* wait(txn.delete(entry.key, undefined));
    const reader = new ByteReader(entry.value, 4);
    const keys: Key[] = [];
    for (let last = ''; reader.remaining > 0;) {
      last = last.slice(0, reader.varint()) + reader.key();
      keys.push(last as Key);
    }
    return keys;
  }

  *isEmpty(txn: KvTxn): Steps<boolean> {
    return (yield* this.#firstEntry(txn)) === undefined;
  }

  *#firstEntry(txn: KvTxn, reverse = false): Steps<KvRow | undefined> {
    const cursor = txn.scan(prefixSpan(this.#prefix), undefined, { reverse, limit: 1 });
    const [entry] = (yield* wait(cursor.next())) ?? [];
    cursor.close();
    return entry;
  }

  #key(number: number): Key {
    return (this.#prefix + encodeId(number)) as Key;
  }
}
