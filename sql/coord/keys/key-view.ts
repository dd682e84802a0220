/** Reads etcd's keys through a transaction. */
import { assert, must } from '../../../base/assert.ts';
import type { KvCursor, KvRow, KvTxn, TableFence } from '../../../base/kv/kv-txn.ts';
import type { LongWork } from '../../../base/long-work.ts';
import type { Key, Span } from '../../../base/span.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import type { KeyMemory } from './key-memory.ts';
import type { KeyValue } from './key-requests.ts';
import type { KeyTables } from './key-tables.ts';
import type { RowTxn } from '../../../base/kv/row-programs.ts';

/** A batch of a scan, and the second read that decodes it. */
const SCAN_BYTES = 2 ** 20;

/** Absent in a row program, which cannot yield or wait for memory. */
export interface ViewHost {
  readonly work: LongWork;
  readonly memory: KeyMemory;
}

export class KeyView<Txn extends RowTxn = KvTxn> {
  readonly txn: Txn;
  readonly tables: KeyTables;
  readonly #host: ViewHost | undefined;
  /** A historical read checks no schema version. The columns never change, but each GRANT makes a new version. */
  readonly #isPast: boolean;
  /** Set while a read is in progress, and while the caller has a batch of a scan. */
  #readBytes: number | undefined;

  constructor(txn: Txn, tables: KeyTables, host?: ViewHost, isPast = false) {
    this.txn = txn;
    this.tables = tables;
    this.#host = host;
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
    const [value] = yield* wait(this.txn.getMany([compactedKey], this.#fence(state.fence)));
    return this.tables.decodeCompacted(value);
  }

  /** It must not be called during a scan. */
  *get(key: Key): Steps<KeyValue | undefined> {
    const memory = this.#host?.memory;
    if (memory !== undefined) this.#readBytes = yield* wait(memory.beginRead(memory.keyReadBytes));
    try {
      const [row] = yield* wait(this.txn.getVersions([key], this.#fence(this.tables.keys.fence)));
      memory?.noteValue(row?.value.length ?? 0);
      return row && this.tables.decode(key, row);
    } finally {
      this.#endRead();
    }
  }

  /** Returns the view for a request with ranges. Such a request never runs as a row program, which cannot scan. */
  forRanges(): KeyView {
    assert('scan' in this.txn, 'a row program cannot read a range of keys');
    return this as KeyView<RowTxn> as KeyView;
  }

  /** The caller must end the scan with `close`. */
  scan(this: KeyView, span: Span, reverse = false): KvCursor {
    return this.txn.scan(span, this.#fence(this.tables.keys.fence), { reverse });
  }

  /**
   * Concurrent scans take turns after each batch. The caller should handle a batch in a function of its own, so that no
   * variable keeps the rows alive during the next wait.
   */
  *nextBatch(cursor: KvCursor): Steps<readonly KvRow[] | undefined> {
    this.#endRead();
    if (this.#host !== undefined) {
      yield* this.#host.work.yieldNow();
      this.#readBytes = yield* wait(this.#host.memory.beginRead(SCAN_BYTES));
    }
    return yield* wait(cursor.next());
  }

  close(cursor: KvCursor): void {
    cursor.close();
    this.#endRead();
  }

  /** Decodes scanned rows. That takes a second read, because a scan returns no timestamps. */
  *decode(this: KeyView, rows: readonly KvRow[]): Steps<KeyValue[]> {
    if (rows.length === 0) return [];
    const keys = rows.map(({ key }) => key);
    const { readCount } = this.txn;
    const versions = yield* wait(this.txn.getVersions(keys, this.#fence(this.tables.keys.fence)));
    // The span of the scan covers these keys. In the read set, they would take memory that is not charged.
    this.txn.forgetReads({ readCount });
    return keys.map((key, i) => this.tables.decode(key, must(versions[i])));
  }

  #endRead(): void {
    const bytes = this.#readBytes;
    this.#readBytes = undefined;
    if (bytes !== undefined) this.#host?.memory.endRead(bytes);
  }

  #fence(fence: TableFence): TableFence | undefined {
    return this.#isPast ? undefined : fence;
  }
}
