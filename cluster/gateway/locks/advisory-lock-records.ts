/**
 * The durable records of advisory locks. They are ordinary rows, so they survive a change of leader. An exclusive lock
 * has one row, and a shared lock has one row per owner:
 *
 *   0x03 <name> x         exclusive
 *   0x03 <name> s <id>    shared
 *
 * Each record is written and removed in a small serializable transaction of its own. These transactions alone guarantee
 * mutual exclusion. The lock table only orders the waiters (advisory-lock.ts).
 */
import type { TxnId } from '../../../base/ids.ts';
import { ATTEMPT_ID_LENGTH } from '../../../base/ids.ts';
import type { Key } from '../../../base/span.ts';
import { prefixSpan } from '../../../base/span.ts';
import type { HeldAdvisoryLock, AdvisoryLockStrength } from '../../../base/kv/kv-advisory-lock.ts';
import { advisoryLockNameLength } from '../../../base/kv/kv-advisory-lock.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { KvRow, KvTxn } from '../../../base/kv/kv-txn.ts';
import { ADVISORY_LOCKS_SPAN } from '../../../base/kv/keyspace.ts';
import { runTransaction } from '../../../base/kv/run-transaction.ts';

const TXN_BYTES = 1 << 16;
const TRIES_MAX = 20;

export interface AdvisoryLockRecord {
  readonly key: Key;
  readonly txnId: TxnId;
}

export interface Claim {
  readonly name: string;
  readonly txnId: TxnId;
  readonly strength: AdvisoryLockStrength;
  readonly processId: number;
}

/** Returns the key of an advisory lock in the leader's lock table. */
export function advisoryLockKey(name: string): Key {
  return (ADVISORY_LOCKS_SPAN.start + name) as Key;
}

function recordKey({ name, txnId, strength }: Omit<Claim, 'processId'>): Key {
  return (advisoryLockKey(name) + (strength === 'update' ? 'x' : `s${txnId}`)) as Key;
}

export class AdvisoryLockRecords {
  readonly #kv: KvClient;

  constructor(kv: KvClient) {
    this.#kv = kv;
  }

  /**
   * Writes the lock record unless other records conflict with it. Returns the conflicting records, so an empty result
   * means success.
   */
  claim(claim: Claim): Promise<readonly AdvisoryLockRecord[]> {
    return this.#inTransaction(async (txn) => {
      const rivals = await this.#conflictingRecords(txn, claim);
      if (rivals.length === 0) {
        const value = Buffer.from(`${claim.txnId}${claim.processId}`, 'latin1');
        await txn.put(recordKey(claim), value, undefined);
      }
      return rivals;
    });
  }

  /**
   * Removes each record only if it still has the same owner, because successive owners of an exclusive lock use the
   * same key.
   */
  remove(records: readonly AdvisoryLockRecord[]): Promise<void> {
    return this.#inTransaction(async (txn) => {
      for (const { key, txnId } of records) {
        const value = await txn.get(key, undefined);
        const isSame = value !== undefined && recordOf({ key, value }).txnId === txnId;
        if (isSame) await txn.delete(key, undefined);
      }
    });
  }

  removeOwn(claim: Omit<Claim, 'processId'>): Promise<void> {
    return this.remove([{ key: recordKey(claim), txnId: claim.txnId }]);
  }

  /** Returns all advisory locks that are held in the cluster. */
  list(): Promise<readonly HeldAdvisoryLock[]> {
    return this.#inTransaction(async (txn) => {
      const rows = await rowsOf(txn, ADVISORY_LOCKS_SPAN);
      return rows.map(({ key, value }) => ({
        name: key.slice(1, 1 + advisoryLockNameLength(key.charCodeAt(1))),
        strength: key.length > 2 + advisoryLockNameLength(key.charCodeAt(1)) ? 'share' : 'update',
        processId: Number(Buffer.from(value).toString('latin1', ATTEMPT_ID_LENGTH)),
      }));
    });
  }

  /**
   * Returns other owners' records that conflict with the claim. A shared claim reads only the key of the exclusive
   * record, so that concurrent shared claims do not abort each other.
   */
  async #conflictingRecords(
    txn: KvTxn,
    { name, txnId, strength }: Claim,
  ): Promise<readonly AdvisoryLockRecord[]> {
    const exclusive = recordKey({ name, txnId, strength: 'update' });
    if (strength === 'update') {
      const rows = await rowsOf(txn, prefixSpan(advisoryLockKey(name)));
      return rows.map(recordOf).filter((rival) => rival.txnId !== txnId);
    }
    const value = await txn.get(exclusive, undefined);
    const rival = value === undefined ? undefined : recordOf({ key: exclusive, value });
    return rival === undefined || rival.txnId === txnId ? [] : [rival];
  }

  /**
   * Runs `work` in a transaction, with retries. Retrying after an ambiguous commit is safe, because every record names
   * its owner.
   */
  #inTransaction<T>(work: (txn: KvTxn) => Promise<T>): Promise<T> {
    const { signal } = new AbortController();
    return runTransaction(
      this.#kv,
      { txnMaxBytes: TXN_BYTES, signal, retry: 'ambiguous', triesMax: TRIES_MAX },
      work,
    );
  }
}

function recordOf({ key, value }: KvRow): AdvisoryLockRecord {
  return { key, txnId: Buffer.from(value).toString('latin1', 0, ATTEMPT_ID_LENGTH) as TxnId };
}

async function rowsOf(txn: KvTxn, span: typeof ADVISORY_LOCKS_SPAN): Promise<readonly KvRow[]> {
  const found: KvRow[] = [];
  const cursor = txn.scan(span, undefined);
  for (let rows = await cursor.next(); rows !== undefined; rows = await cursor.next()) {
    found.push(...rows);
  }
  return found;
}
