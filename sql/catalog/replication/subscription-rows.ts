/**
 * The rows that record the state of a subscription. They are JSON values in the catalog span, so a backup has them as
 * of the same time as the replicated rows. Writing them is not a schema change.
 *
 * The claim names the one worker that may write. Each transaction of a worker reads it, and nothing writes it while the
 * worker is meant to run. ALTER and DROP SUBSCRIPTION delete it without reading the other rows, so they fence the
 * worker, and a busy worker cannot abort them.
 */
import { asBuffer } from '../../../base/bytes.ts';
import type { NodeId } from '../../../base/ids.ts';
import { encodeId } from '../../../base/kv/keyspace.ts';
import type { KvRow, KvTxn } from '../../../base/kv/kv-txn.ts';
import type { Key } from '../../../base/span.ts';
import { prefixSpan } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { copyJournalKey, subscriptionKey } from '../store/catalog-keys.ts';
import { rowsIn } from '../store/catalog-reads.ts';
import { CopyJournal } from './copy-journal.ts';

export interface Claim {
  readonly node: NodeId;
  /** Unique for each run of a worker. */
  readonly token: string;
  /** The error that has stopped the subscription. No worker has this claim's token, and no node takes the claim. */
  readonly stop?: WorkerError | undefined;
}

export interface WorkerError {
  readonly sqlState: string;
  /** The message with its detail and context. It and the hint can contain values of rows. */
  readonly text: string;
  readonly hint: string | undefined;
  readonly table: string | undefined;
  /** The commit record of the source transaction that has failed. */
  readonly lsn: bigint | undefined;
}

/** The number of errors while applying changes, and during initial copies. */
type ErrorCounts = Readonly<Record<'apply' | 'sync', number>>;

export interface Progress {
  /** Every source transaction whose commit record lies below this position is committed here. 0 at first. */
  readonly appliedLsn: bigint;
  /** The number of applied deletes whose row did not exist. */
  readonly deletesMissing?: number;
}

/** A table that the subscription replicates, as in `pg_subscription_rel`. */
export interface SubscribedTable {
  readonly tableId: number;
  /** The initial copy has not begun (`i`), has begun (`d`), or is complete or not wanted (`r`). */
  readonly state: 'i' | 'd' | 'r';
  /** The copy contains the source transactions whose commit record lies below this position. */
  readonly lsn: bigint | undefined;
  readonly rowsCopied: number;
}

/** Ends a worker whose subscription was dropped, disabled or altered, or was taken over by another worker. */
export class ClaimLost extends Error {
  override readonly name = 'ClaimLost';
}

const TAGS = { claim: 'c', progress: 'p', errors: 'e', tables: 't' } as const;
const NO_PROGRESS: Progress = { appliedLsn: 0n };

/** Reads and writes the rows of one subscription, in the caller's transaction. */
export class SubscriptionRows {
  readonly #oid: number;
  readonly #prefix: Key;

  constructor(oid: number) {
    this.#oid = oid;
    this.#prefix = subscriptionKey(oid);
  }

  /**
   * Returns the progress, or throws `ClaimLost` unless the claim has this token. Both rows join the read set, so the
   * transaction commits only if neither has changed by then (SUB-1). It costs one request.
   */
  *readAsWorker(txn: KvTxn, token: string): Steps<Progress> {
    const keys = [this.#key('claim'), this.#key('progress')];
    const [claim, progress] = yield* wait(txn.getMany(keys, undefined));
    requireToken(claim, token);
    return decode<Progress>(progress) ?? NO_PROGRESS;
  }

  /** Like `readAsWorker`, for a transaction that must not conflict with those that advance the progress. */
  *requireClaim(txn: KvTxn, token: string): Steps<void> {
    requireToken(yield* wait(txn.get(this.#key('claim'), undefined)), token);
  }

  /** Reads the claims of several subscriptions in one request. */
  static *claims(txn: KvTxn, oids: readonly number[]): Steps<(Claim | undefined)[]> {
    const keys = oids.map((oid) => new SubscriptionRows(oid).#key('claim'));
    return (yield* wait(txn.getMany(keys, undefined))).map(decode<Claim>);
  }

  *claim(txn: KvTxn): Steps<Claim | undefined> {
    return decode<Claim>(yield* wait(txn.get(this.#key('claim'), undefined)));
  }

  writeClaim(txn: KvTxn, claim: Claim | undefined): Steps<void> {
    const key = this.#key('claim');
    return wait(claim ? txn.put(key, encode(claim), undefined) : txn.delete(key, undefined));
  }

  *errorCounts(txn: KvTxn): Steps<ErrorCounts> {
    const stored = yield* wait(txn.get(this.#key('errors'), undefined));
    return decode<ErrorCounts>(stored) ?? { apply: 0, sync: 0 };
  }

  *countError(txn: KvTxn, kind: keyof ErrorCounts): Steps<void> {
    const before = yield* this.errorCounts(txn);
    const after = { ...before, [kind]: before[kind] + 1 };
    yield* wait(txn.put(this.#key('errors'), encode(after), undefined));
  }

  *progress(txn: KvTxn): Steps<Progress> {
    return decode<Progress>(yield* wait(txn.get(this.#key('progress'), undefined))) ?? NO_PROGRESS;
  }

  writeProgress(txn: KvTxn, progress: Progress): Steps<void> {
    return wait(txn.put(this.#key('progress'), encode(progress), undefined));
  }

  *table(txn: KvTxn, tableId: number): Steps<SubscribedTable | undefined> {
    return decode(yield* wait(txn.get(this.#key('tables', encodeId(tableId)), undefined)));
  }

  journalOf(tableId: number): CopyJournal {
    return new CopyJournal(copyJournalKey(this.#oid, tableId));
  }

  /** A table that was dropped keeps its row until the next REFRESH PUBLICATION. */
  *tables(txn: KvTxn): Steps<SubscribedTable[]> {
    const rows = yield* rowsIn(txn, prefixSpan(this.#key('tables')));
    return rows.flatMap(({ value }) => decode<SubscribedTable>(value) ?? []);
  }

  writeTable(txn: KvTxn, table: SubscribedTable): Steps<void> {
    return wait(txn.put(this.#key('tables', encodeId(table.tableId)), encode(table), undefined));
  }

  *removeTable(txn: KvTxn, tableId: number): Steps<void> {
    if ((yield* this.table(txn, tableId))?.state !== 'r')
      yield* this.journalOf(tableId).discard(txn);
    yield* wait(txn.delete(this.#key('tables', encodeId(tableId)), undefined));
  }

  *removeAll(txn: KvTxn): Steps<void> {
    for (const { tableId } of yield* this.tables(txn)) yield* this.removeTable(txn, tableId);
    for (const tag of ['claim', 'progress', 'errors'] as const)
      yield* wait(txn.delete(this.#key(tag), undefined));
  }

  /** Decodes this subscription's part of the rows of a backup. */
  foundIn(rows: readonly KvRow[]): { progress: Progress; tables: SubscribedTable[] } {
    const valuesOf = (tag: keyof typeof TAGS): Uint8Array[] =>
      rows.flatMap(({ key, value }) => (key.startsWith(this.#key(tag)) ? [value] : []));
    return {
      progress: decode<Progress>(valuesOf('progress')[0]) ?? NO_PROGRESS,
      tables: valuesOf('tables').flatMap((value) => decode<SubscribedTable>(value) ?? []),
    };
  }

  #key(tag: keyof typeof TAGS, rest = ''): Key {
    return (this.#prefix + TAGS[tag] + rest) as Key;
  }
}

function requireToken(claim: Uint8Array | undefined, token: string): void {
  if (decode<Claim>(claim)?.token !== token)
    throw new ClaimLost('the subscription has changed, or runs on another node');
}

function encode(row: object): Uint8Array {
  const replace = (_key: string, value: unknown): unknown =>
    typeof value === 'bigint' ? { bigint: String(value) } : value;
  return Buffer.from(JSON.stringify(row, replace));
}

// eslint-disable-next-line @typescript-eslint/no-unnecessary-type-parameters -- the key determines the type
function decode<T>(bytes: Uint8Array | undefined): T | undefined {
  const revive = (_key: string, value: unknown): unknown =>
    typeof value === 'object' && value !== null && 'bigint' in value
      ? BigInt(String(value.bigint))
      : value;
  return bytes && (JSON.parse(asBuffer(bytes).toString(), revive) as T);
}
