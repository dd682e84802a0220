/**
 * An unbounded set of row keys, for the rows that a statement has visited or written. The first keys are kept in a
 * `Set`. Later ones go to a key set of the transaction, which spills to a scratch file.
 */
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { Key } from '../../../base/span.ts';
import type { KvKeySet, KvTxn } from '../../../base/kv/kv-txn.ts';

/** Memory overhead of one key in a `Set`, in addition to its characters. */
const ENTRY_BYTES = 60;

export class RowKeySet {
  readonly #txn: Pick<KvTxn, 'newKeySet'>;
  #first: Set<Key> | undefined;
  #firstBytes = 0;
  #rest: KvKeySet | undefined;

  constructor(txn: Pick<KvTxn, 'newKeySet'>) {
    this.#txn = txn;
  }

  get isEmpty(): boolean {
    return this.#first === undefined;
  }

  has(key: Key): boolean {
    return this.#first?.has(key) === true || this.#rest?.has(key) === true;
  }

  add(key: Key): this {
    if (this.#firstBytes > bulkSizes.runBytes.value) this.#rest ??= this.#txn.newKeySet();
    if (this.#rest !== undefined) this.#rest.add(key);
    else {
      (this.#first ??= new Set()).add(key);
      this.#firstBytes += key.length + ENTRY_BYTES;
    }
    return this;
  }

  /** Frees the scratch file. Otherwise it is freed when the transaction ends. */
  close(): void {
    this.#rest?.close();
  }
}
