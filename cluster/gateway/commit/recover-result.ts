/**
 * Recovers the result of a row program that has committed at another node, after the reply was lost. The log does not
 * contain the result, so the gateway computes it again, without writing anything.
 *
 * The program read the newest state in the step that gave it its commit timestamp. That state is therefore the snapshot
 * just below the timestamp. A program that another node can run depends only on that state and on its encoded inputs,
 * so it gives the same result on that snapshot. As a check, each row that it reads and writes must equal the version
 * that was committed.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Key } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type {
  KvTxn,
  KvVersion,
  LockedRow,
  RowProgram,
  TableFence,
} from '../../../base/kv/kv-client.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { ProgramTxn, notInProgram } from '../../../base/kv/program-txn.ts';
import { ClusterTxn } from '../cluster-txn.ts';
import type { TxnServices } from '../txn-services.ts';

/** Makes the program's latest run one that has the committed result. Throws `ambiguous` if that is not possible. */
export async function recoverResult(
  services: TxnServices,
  program: RowProgram,
  commitTs: Timestamp,
): Promise<void> {
  if ((await program.repeat?.(new RepeatedRun(services, commitTs))) === true) return;
  throw new KvError(
    'ambiguous',
    'the statement has committed, but the row that it returned was lost and could not be read again',
  );
}

class RepeatedRun extends ProgramTxn implements KvTxn {
  readonly #services: TxnServices;
  readonly #commitTs: Timestamp;
  readonly #read = new Set<Key>();

  constructor(services: TxnServices, commitTs: Timestamp) {
    super();
    this.#services = services;
    this.#commitTs = commitTs;
  }

  async get(k: Key): Promise<Uint8Array | undefined> {
    return (await this.getMany([k]))[0];
  }

  getMany(keys: readonly Key[]): Promise<readonly (Uint8Array | undefined)[]> {
    for (const key of keys) this.#read.add(key);
    return this.#readAt(this.#commitTs - 1, (txn) => txn.getMany(keys, undefined));
  }

  override getVersions(
    keys: readonly Key[],
    table: TableFence,
  ): Promise<readonly (KvVersion | undefined)[]> {
    for (const key of keys) this.#read.add(key);
    return this.#readAt(this.#commitTs - 1, (txn) => txn.getVersions(keys, table));
  }

  async lock(keys: readonly Key[]): Promise<LockedRow[]> {
    const values = await this.getMany(keys);
    return keys.map((key, i) => ({ key, value: values[i] }));
  }

  put(k: Key, value: Uint8Array): Promise<void> {
    return this.#check(k, value);
  }

  delete(k: Key): Promise<void> {
    return this.#check(k, undefined);
  }

  async #check(key: Key, value: Uint8Array | undefined): Promise<void> {
    // A hidden row id is generated in each run, so keys that were not read may differ.
    if (!this.#read.has(key)) return;
    const [committed] = await this.#readAt(this.#commitTs, (txn) => txn.getMany([key], undefined));
    const isSame =
      committed === undefined || value === undefined
        ? committed === value
        : Buffer.compare(committed, value) === 0;
    if (!isSame) notInProgram();
  }

  async #readAt<T>(ts: number, read: (txn: KvTxn) => MaybePromise<T>): Promise<T> {
    const asOf = ts as Timestamp;
    // The statement has committed, so it can no longer be canceled.
    const { signal } = new AbortController();
    const txn = new ClusterTxn(this.#services, { txnMaxBytes: 0, signal, asOf });
    try {
      return await read(txn);
    } finally {
      txn.rollback();
    }
  }
}
