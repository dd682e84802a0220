/**
 * The rows that record the state of a subscription. They are JSON values in the catalog span, so a backup has them as
 * of the same time as the replicated rows. Writing them is not a schema change.
 *
 * The claim names the one worker that may write. Each transaction of a worker reads it, and nothing writes it while the
 * worker is meant to run. ALTER and DROP SUBSCRIPTION delete it without reading the other rows, so they fence the
 * worker, and a busy worker cannot abort them.
 */
import { asBuffer } from '../../../src/base/bytes.ts';
import type { NodeId } from '../../../src/base/ids.ts';
import { encodeId } from '../../../src/base/kv/keyspace.ts';
import type { KvTxn } from '../../../src/base/kv/kv-client.ts';
import type { Key } from '../../../src/base/span.ts';
import { prefixSpan } from '../../../src/base/span.ts';
import type { Steps } from '../../../src/base/steps.ts';
import { wait } from '../../../src/base/steps.ts';
import { subscriptionKey } from '../../catalog/store/catalog-keys.ts';
import { rowsIn } from '../../catalog/store/txn-catalog.ts';

export interface Claim {
  readonly node: NodeId;
  /** Unique for each run of a worker. */
  readonly token: string;
}

export interface Progress {
  /** Every source transaction whose commit record lies below this position is committed here. 0 at first. */
  readonly appliedLsn: bigint;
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

const TAGS = { claim: 'c', progress: 'p', tables: 't' } as const;

/** Reads and writes the rows of one subscription, in the caller's transaction. */
export class SubscriptionRows {
  readonly #prefix: Key;

  constructor(oid: number) {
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
    return decode<Progress>(progress) ?? { appliedLsn: 0n };
  }

  /** Like `readAsWorker`, for a transaction that must not conflict with those that advance the progress. */
  *requireClaim(txn: KvTxn, token: string): Steps<void> {
    requireToken(yield* wait(txn.get(this.#key('claim'), undefined)), token);
  }

  writeProgress(txn: KvTxn, progress: Progress): Steps<void> {
    return wait(txn.put(this.#key('progress'), encode(progress), undefined));
  }

  /** A table that was dropped keeps its row until the next REFRESH PUBLICATION. */
  *tables(txn: KvTxn): Steps<SubscribedTable[]> {
    const rows = yield* rowsIn(txn, prefixSpan(this.#key('tables')));
    return rows.flatMap(({ value }) => decode<SubscribedTable>(value) ?? []);
  }

  writeTable(txn: KvTxn, table: SubscribedTable): Steps<void> {
    return wait(txn.put(this.#key('tables', encodeId(table.tableId)), encode(table), undefined));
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

// eslint-disable-next-line @typescript-eslint/no-unnecessary-type-parameters -- the key determines the type of its value
function decode<T>(bytes: Uint8Array | undefined): T | undefined {
  const revive = (_key: string, value: unknown): unknown =>
    typeof value === 'object' && value !== null && 'bigint' in value
      ? BigInt(String(value.bigint))
      : value;
  return bytes && (JSON.parse(asBuffer(bytes).toString(), revive) as T);
}
