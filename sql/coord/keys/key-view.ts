/** Reads etcd's keys through a transaction. */
import { must } from '../../../src/base/assert.ts';
import type { KvCursor, KvRow, KvTxn, TableFence } from '../../../src/base/kv/kv-client.ts';
import type { LongWork } from '../../../src/base/long-work.ts';
import type { Key, Span } from '../../../src/base/span.ts';
import { wait, type Steps } from '../../../src/base/steps.ts';
import { KeyError } from './key-errors.ts';
import type { KeyValue } from './key-requests.ts';
import type { KeyTables } from './key-tables.ts';

const RESPONSE_BYTES_MAX = 128 * 2 ** 20;
/** The memory that a decoded key takes, apart from its bytes. */
const KEY_VALUE_BYTES = 256;

type Sized = Pick<KeyValue, 'key' | 'value'>;

function sizeOfKeyValue({ key, value }: Sized): number {
  return KEY_VALUE_BYTES + key.length + value.length;
}

/** Bounds the memory of the keys and values of one response. */
export class ResponseSize {
  #bytes = 0;

  add(kv: Sized): void {
    this.#bytes += sizeOfKeyValue(kv);
    if (this.#bytes > RESPONSE_BYTES_MAX) throw new KeyError('response_too_large');
  }

  remove(kv: KeyValue): void {
    this.#bytes -= sizeOfKeyValue(kv);
  }
}

export class KeyView<Txn extends KvTxn = KvTxn> {
  readonly txn: Txn;
  readonly tables: KeyTables;
  /** Absent in a row program, which cannot yield. */
  readonly #work: LongWork | undefined;
  /** A historical read checks no schema version. The columns never change, but each GRANT makes a new version. */
  readonly #isPast: boolean;

  constructor(txn: Txn, tables: KeyTables, work?: LongWork, isPast = false) {
    this.txn = txn;
    this.tables = tables;
    this.#work = work;
    this.#isPast = isPast;
  }

  /** Returns the revision of the store, or 0 if there is no revision row. */
  *revision(): Steps<number> {
    const { revisionKey, state } = this.tables;
    const [row] = yield* wait(this.txn.getVersions([revisionKey], this.#fence(state.fence)));
    return row?.ts ?? 0;
  }

  *compacted(): Steps<number> {
    const { compactedKey, state } = this.tables;
    const value = yield* wait(this.txn.get(compactedKey, this.#fence(state.fence)));
    return this.tables.decodeCompacted(value);
  }

  *get(key: Key): Steps<KeyValue | undefined> {
    const [row] = yield* wait(this.txn.getVersions([key], this.#fence(this.tables.keys.fence)));
    return row && this.tables.decode(key, row);
  }

  /** The caller must close the cursor. */
  scan(span: Span, reverse = false): KvCursor {
    return this.txn.scan(span, this.#fence(this.tables.keys.fence), { reverse });
  }

  *nextBatch(cursor: KvCursor): Steps<readonly KvRow[] | undefined> {
    yield* this.yieldNow();
    return yield* wait(cursor.next());
  }

  *yieldNow(): Steps<void> {
    if (this.#work !== undefined) yield* this.#work.yieldNow();
  }

  /** Decodes scanned rows. That takes a second read, because a scan returns no timestamps. */
  *decode(rows: readonly KvRow[]): Steps<KeyValue[]> {
    if (rows.length === 0) return [];
    const keys = rows.map(({ key }) => key);
    const versions = yield* wait(this.txn.getVersions(keys, this.#fence(this.tables.keys.fence)));
    return keys.map((key, i) => this.tables.decode(key, must(versions[i])));
  }

  #fence(fence: TableFence): TableFence | undefined {
    return this.#isPast ? undefined : fence;
  }
}
