/**
 * Announces the unique keys that a statement is going to claim row by row. Ordinary locks then share a request, and
 * optimistic locks find their values prefetched.
 */
import type { KvTxn, UpcomingLock } from '../../../base/kv/kv-txn.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import { attempt } from '../../../base/kv/read-filter.ts';
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { NO_STEPS, wait } from '../../../base/steps.ts';
import { BULK_STEPS, stepsDone } from '../../../base/work-budget.ts';
import { prefetcherOf } from '../../exec/runahead.ts';
import type { TableCodec } from '../../exec/tables/table-codec.ts';

/** A transaction keeps the rows of a prefetch only up to this many keys. */
const KEYS_MAX = 64;

interface Claims {
  readonly codec: TableCodec;
  readonly strength: LockStrength;
  readonly rowCount: number;
  /** Predicts the keys of a row, without any side effect. It may throw. */
  readonly keysAt: (row: number) => readonly Key[];
  /** For an upsert, returns the row that is updated if a row's keys have these values. */
  readonly ownerOf?:
    | ((keys: readonly Key[], values: readonly (Uint8Array | undefined)[]) => Key | undefined)
    | undefined;
}

export class UpcomingKeys {
  readonly #txn: KvTxn;
  readonly #claims: Claims;
  /** The results of `ownerOf` for the prefetched rows, by position. */
  readonly #owners = new Map<number, Key | undefined>();
  #current = 0;
  /** The first row whose keys have not been prefetched. */
  #unfetched = 0;

  constructor(txn: KvTxn, claims: Claims) {
    this.#txn = txn;
    this.#claims = claims;
  }

  /** Call this before each row is written. */
  before(at: number): Steps<void> {
    this.#current = at;
    const isDue = at >= this.#unfetched && at + 1 < this.#claims.rowCount;
    return isDue && prefetcherOf(this.#txn)?.isReady === true ? this.#fetch() : NO_STEPS;
  }

  /** Implements `LockOptions.upcoming` for the current row. */
  readonly locks = (): UpcomingLock[] => {
    const { codec, strength, ownerOf } = this.#claims;
    // A row with an unknown owner may have to wait for it, and must not hold the locks of later rows then.
    const isKnown = (keys: readonly Key[], at: number): boolean =>
      ownerOf === undefined ||
      this.#owners.has(at) ||
      keys.every((key) => key.startsWith(codec.prefix));
    return this.#predict(isKnown).map((keys, i) => {
      const owner = this.#owners.get(this.#current + i);
      return { keys: owner === undefined ? keys : [...keys, owner], table: codec.fence, strength };
    });
  };

  /** Returns the keys of the current and the next rows. A row that fails reports its error when it is written. */
  #predict(accepts?: (keys: readonly Key[], at: number) => boolean): (readonly Key[])[] {
    const { rowCount, keysAt } = this.#claims;
    const rows: (readonly Key[])[] = [];
    const endSteps = stepsDone() + BULK_STEPS;
    for (let at = this.#current, count = 0; at < rowCount && stepsDone() < endSteps; at++) {
      const keys = attempt(() => keysAt(at)) ?? [];
      count += keys.length;
      if (keys.length === 0 || count > KEYS_MAX || accepts?.(keys, at) === false) break;
      rows.push(keys);
    }
    return rows;
  }

  *#fetch(): Steps<void> {
    const { codec, ownerOf } = this.#claims;
    const rows = this.#predict();
    const all = rows.flat();
    // Most updates claim no key, so they try less and less often.
    this.#unfetched = this.#current + (rows.length > 0 ? rows.length : this.#current + 1);
    this.#owners.clear();
    yield* this.#prefetch(all);
    if (ownerOf === undefined || all.every((key) => key.startsWith(codec.prefix))) return;
    const values = (yield* wait(this.#txn.peek?.(all, codec.fence)))?.slice();
    if (values === undefined) return;
    rows.forEach((keys, i) => {
      const owner = ownerOf(keys, values.splice(0, keys.length));
      this.#owners.set(this.#current + i, owner);
    });
    yield* this.#prefetch([...this.#owners.values()].filter((key) => key !== undefined));
  }

  #prefetch(keys: readonly Key[]): Steps<void> {
    const table = this.#claims.codec.fence;
    return wait(this.#txn.prefetch?.(() => keys.map((key) => ({ key, table }))));
  }
}
