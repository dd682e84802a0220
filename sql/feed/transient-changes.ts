/**
 * Turns the copies of transient rows (transient-rows.ts) into inserts and deletes, which precede the other deletes of
 * their transaction. A consumer still has all older rows at that point. A copy is therefore left out if one of its
 * unique keys was in use before the commit, which leaves out the rows that were only updated and deleted. The
 * transaction has refused to delete any other such row that a slot could send (transient-recorder.ts).
 */
import { must } from '../../base/assert.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import { RANK, type FeedChange } from '../../base/kv/kv-feed.ts';
import type { Key } from '../../base/span.ts';
import { threshold } from '../../base/thresholds.ts';
import { justBefore, TS_ZERO, type Timestamp } from '../../base/timestamp.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import {
  columnIdsOf,
  decodeTransientRow,
  type TransientKeys,
  type TransientRow,
} from '../catalog/replication/transient-rows.ts';
import { codecOf } from '../exec/tables/table-codec.ts';
import type { RowOrder } from './row-order.ts';

/** The number of transactions whose keys are looked up at the same time. */
const PARALLEL_READS = threshold('transient-changes.PARALLEL_READS', 32, 1);

interface Copy extends TransientRow {
  readonly ts: Timestamp;
  readonly key: Key;
  readonly copyKey: Key;
}

interface TransientPorts {
  readonly kv: Pick<KvClient, 'begin'>;
  readonly keys: TransientKeys;
  readonly order: RowOrder;
  readonly signal: AbortSignal;
}

export class TransientChanges {
  /** The latest commit with a copy. Its order is not final until all of it has been received. */
  lastTs = TS_ZERO;
  readonly #ports: TransientPorts;
  readonly #copies: Copy[] = [];

  constructor(ports: TransientPorts) {
    this.#ports = ports;
  }

  /** Ignores the copy if its transaction then changed the table's storage or columns (unsent-changes.ts). */
  add(table: TableDescriptor, key: Key, { key: copyKey, ts, value }: FeedChange): void {
    const row = decodeTransientRow(must(value));
    if (!key.startsWith(codecOf(table).prefix) || row.columnIds !== columnIdsOf(table)) return;
    this.#copies.push({ ...row, ts, key, copyKey });
    this.lastTs = ts;
  }

  get isEmpty(): boolean {
    return this.#copies.length === 0;
  }

  /** Moves the added copies into the order. Their keys there sort before those of all tables. */
  async flush(): Promise<void> {
    const { keys, order } = this.#ports;
    const commits = [...Map.groupBy(this.#copies.splice(0), ({ ts }) => ts).values()];
    while (commits.length > 0) {
      const checking = commits.splice(0, PARALLEL_READS.value).map((each) => this.#newOnes(each));
      for (const copies of await Promise.all(checking)) {
        order.cut();
        for (const { copyKey, ts, value } of copies) {
          order.push({ key: copyKey, ts, value, old: undefined }, RANK.delete);
          if (keys.isEarlier(copyKey)) this.#pushDeletion(copyKey, ts, value);
        }
        order.cut();
        for (const { copyKey, ts, value } of copies)
          if (!keys.isEarlier(copyKey)) this.#pushDeletion(copyKey, ts, value);
      }
    }
  }

  #pushDeletion(copyKey: Key, ts: Timestamp, old: Uint8Array): void {
    const { keys, order } = this.#ports;
    order.push({ key: keys.deletionOf(copyKey), ts, value: undefined, old }, RANK.delete);
  }

  async #newOnes(copies: readonly Copy[]): Promise<Copy[]> {
    const { kv, signal } = this.#ports;
    const asOf = justBefore(must(copies[0]).ts);
    const keys = copies.flatMap(({ key, uniqueKeys }) => [key, ...uniqueKeys]);
    const txn = kv.begin({ txnMaxBytes: 1, signal, asOf, largeColumns: [] });
    try {
      const values = await txn.getMany(keys, undefined);
      const used = new Set(keys.filter((_, i) => values[i] !== undefined));
      return copies.filter(
        ({ key, uniqueKeys }) => !used.has(key) && !uniqueKeys.some((each) => used.has(each)),
      );
    } finally {
      txn.rollback();
    }
  }
}
