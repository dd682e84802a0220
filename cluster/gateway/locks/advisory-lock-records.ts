/**
 * The durable records of advisory locks. They are ordinary rows, so they survive a change of leader. An exclusive lock
 * has one row, and a shared lock has one row per owner:
 *
 *   0x03 <name> x         exclusive
 *   0x03 <name> s <id>    shared
 *   0x03 <name> o <id>    the *owner key* of an unannounced lock, which the owner's commits verify (ADVISORY-4)
 *
 * Each record is written and removed in a small serializable transaction of its own. These transactions guarantee
 * mutual exclusion among the locks that have records. A node that announces its locks instead has a registration, which
 * is stored like a shared lock of a reserved name (ADVISORY-2).
 */
import type { TxnId } from '../../../base/ids.ts';
import { ATTEMPT_ID_LENGTH } from '../../../base/ids.ts';
import type { Key } from '../../../base/span.ts';
import { prefixSpan } from '../../../base/span.ts';
import type { AdvisoryLockStrength } from '../../../base/kv/kv-advisory-lock.ts';
import { advisoryLockNameLength } from '../../../base/kv/kv-advisory-lock.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { KvRow, KvTxn } from '../../../base/kv/kv-txn.ts';
import { ADVISORY_LOCKS_SPAN } from '../../../base/kv/keyspace.ts';
import { runTransaction } from '../../../base/kv/run-transaction.ts';

const TXN_BYTES = 1 << 16;
const TRIES_MAX = 20;
const REGISTRY = '\x7fregistry';
const REGISTRY_SPAN = prefixSpan(advisoryLockKey(REGISTRY));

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

/** Unlike the key of an exclusive record, no later owner uses it again, and a downgrade keeps it. */
export function ownerKey(name: string, txnId: TxnId): Key {
  return `${advisoryLockKey(name)}o${txnId}` as Key;
}

export function registrationKey(txnId: TxnId): Key {
  return recordKey({ name: REGISTRY, txnId, strength: 'share' });
}

function nameOf(key: Key): string {
  return key.slice(1, 1 + advisoryLockNameLength(key.charCodeAt(1)));
}

function isRecord({ key }: KvRow): boolean {
  return key[1 + nameOf(key).length] !== 'o';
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
    return this.#inTransaction((txn) => this.#claimIn(txn, claim));
  }

  /** Like `claim`, for a lock that is not announced. Does nothing and returns undefined if any node is registered. */
  claimUnannounced(
    claim: Claim,
    hasOwnerKey: boolean,
  ): Promise<readonly AdvisoryLockRecord[] | undefined> {
    return this.#inTransaction(async (txn) => {
      if ((await rowsOf(txn, REGISTRY_SPAN)).length > 0) return undefined;
      const rivals = await this.#claimIn(txn, claim);
      if (rivals.length === 0 && hasOwnerKey)
        await putRecord(txn, claim, ownerKey(claim.name, claim.txnId));
      return rivals;
    });
  }

  async exist(keys: readonly Key[]): Promise<readonly boolean[]> {
    const values = await this.#inTransaction(async (txn) => txn.getMany(keys, undefined));
    return values.map((value) => value !== undefined);
  }

  async #claimIn(txn: KvTxn, claim: Claim): Promise<readonly AdvisoryLockRecord[]> {
    const rivals = await this.#conflictingRecords(txn, claim);
    if (rivals.length === 0) await putRecord(txn, claim);
    return rivals;
  }

  register(txnId: TxnId): Promise<void> {
    return this.#inTransaction(async (txn) =>
      putRecord(txn, { name: REGISTRY, txnId, strength: 'share', processId: 0 }),
    );
  }

  unregister(txnId: TxnId): Promise<void> {
    return this.removeOwn({ name: REGISTRY, txnId, strength: 'share' });
  }

  async registrations(): Promise<readonly TxnId[]> {
    const rows = await this.#inTransaction((txn) => rowsOf(txn, REGISTRY_SPAN));
    return rows.map((row) => recordOf(row).txnId);
  }

  /**
   * Removes each record only if it still has the same owner, because successive owners of an exclusive lock use the
   * same key. The owner key ends with it, unless its lock `staysOwner`.
   */
  remove(records: readonly AdvisoryLockRecord[], staysOwner = false): Promise<void> {
    return this.#inTransaction(async (txn) => {
      for (const { key, txnId } of records) {
        const owner = ownerKey(nameOf(key), txnId);
        const [value, ofOwner] = await txn.getMany([key, owner], undefined);
        if (ofOwner !== undefined && !staysOwner) await txn.delete(owner, undefined);
        const isSame = value !== undefined && recordOf({ key, value }).txnId === txnId;
        if (isSame) await txn.delete(key, undefined);
      }
    });
  }

  removeOwn(claim: Omit<Claim, 'processId'>, staysOwner = false): Promise<void> {
    return this.remove([{ key: recordKey(claim), txnId: claim.txnId }], staysOwner);
  }

  async list(): Promise<{
    readonly locks: readonly Claim[];
    readonly registrations: readonly TxnId[];
  }> {
    const rows = await this.#inTransaction((txn) => rowsOf(txn, ADVISORY_LOCKS_SPAN));
    const all = rows.map(({ key, value }): Claim => ({
      name: nameOf(key),
      txnId: recordOf({ key, value }).txnId,
      strength: key.length > 2 + advisoryLockNameLength(key.charCodeAt(1)) ? 'share' : 'update',
      processId: Number(Buffer.from(value).toString('latin1', ATTEMPT_ID_LENGTH)),
    }));
    return {
      locks: all.filter(({ name }) => name !== REGISTRY),
      registrations: all.filter(({ name }) => name === REGISTRY).map(({ txnId }) => txnId),
    };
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

async function putRecord(txn: KvTxn, claim: Claim, key = recordKey(claim)): Promise<void> {
  const value = Buffer.from(`${claim.txnId}${claim.processId}`, 'latin1');
  await txn.put(key, value, undefined);
}

function recordOf({ key, value }: KvRow): AdvisoryLockRecord {
  return { key, txnId: Buffer.from(value).toString('latin1', 0, ATTEMPT_ID_LENGTH) as TxnId };
}

async function rowsOf(txn: KvTxn, span: typeof ADVISORY_LOCKS_SPAN): Promise<readonly KvRow[]> {
  const found: KvRow[] = [];
  const cursor = txn.scan(span, undefined);
  for (let rows = await cursor.next(); rows !== undefined; rows = await cursor.next()) {
    found.push(...rows.filter(isRecord));
  }
  return found;
}
