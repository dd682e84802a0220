/**
 * Announces the unique keys that a statement is going to claim row by row. Ordinary locks then share a request, and
 * optimistic locks find their values prefetched. A wrong prediction costs only time, because each row still makes its
 * own checks.
 */
import type { FencedKey, KvTxn, UpcomingLock } from '../../../base/kv/kv-txn.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import { attempt } from '../../../base/kv/read-filter.ts';
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { NO_STEPS, wait } from '../../../base/steps.ts';
import { BULK_STEPS, stepsDone } from '../../../base/work-budget.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import type { Row } from '../../types/datum.ts';
import { prefetcherOf } from '../runahead.ts';
import { conflictAmong, uniqueKeysOf, updateWrites } from './row-entries.ts';
import type { TableCodec } from './table-codec.ts';
import type { Arbiters, RowWriter } from './table-writer.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The window is the run of rows whose keys are announced together. */
const WINDOW_KEYS_MAX = threshold('upcoming-keys.WINDOW_KEYS_MAX', 1024, 2);
/** An upsert starts with a smaller window, because it may find wide rows. */
const FIRST_UPSERT_KEYS = threshold('upcoming-keys.FIRST_UPSERT_KEYS', 128, 1);
/** The intended size of a window's stored rows. The transaction keeps twice as much (known-rows.ts). */
const WINDOW_BYTES = threshold('upcoming-keys.WINDOW_BYTES', 512 << 10, 64);
/** A window ends after this many consecutive rows without keys. */
const KEYLESS_ROWS_MAX = threshold('upcoming-keys.KEYLESS_ROWS_MAX', 16, 1);

/** The keys that one row needs in one table. */
export interface Claim {
  readonly codec: TableCodec;
  readonly keys: readonly Key[];
  readonly arbiters?: Arbiters;
}

export interface Claims {
  readonly strength: LockStrength;
  readonly rowCount: number;
  /** Predicts the claim of a row, without any side effect. It may throw. */
  readonly claimAt: (row: number) => Claim | undefined;
  /** What an upsert locks for a row that has a conflict. Absent in other statements. */
  readonly onConflict?: 'nothing' | 'keys' | 'keys and row';
}

export function claimOfInsert(writer: RowWriter, row: Row, arbiters?: Arbiters): Claim | undefined {
  const to = writer.placeOf(row, arbiters);
  return to && { codec: to.codec, keys: uniqueKeysOf(to.codec, to.row), arbiters: to.arbiters };
}

export function claimOfUpdate(
  writer: RowWriter,
  key: Key,
  before: Row,
  after: Row,
): Claim | undefined {
  const [from, to] = [writer.placeOf(before), writer.placeOf(after)];
  if (from?.codec !== writer.codecAt(key) || to === undefined) return undefined;
  if (to.codec !== from.codec) return claimOfInsert(writer, after);
  return { codec: to.codec, keys: updateWrites(to.codec, key, from.row, to.row).unused };
}

export class UpcomingKeys {
  readonly #txn: KvTxn;
  readonly #claims: Claims;
  /** What the rows from `#first` on will lock. */
  #window: (Claim | undefined)[] = [];
  #first = 0;
  #current = 0;
  /** The row at which the next window is fetched. */
  #next = 0;
  #keysMax: number;
  #hasRemoteLeader = false;

  constructor(txn: KvTxn, claims: Claims) {
    this.#txn = txn;
    this.#claims = claims;
    this.#keysMax =
      claims.onConflict === undefined ? WINDOW_KEYS_MAX.value : FIRST_UPSERT_KEYS.value;
  }

  /** Call this before each row is written. */
  before(at: number): Steps<void> {
    this.#current = at;
    if (at < this.#next || at + 1 >= this.#claims.rowCount) return NO_STEPS;
    const isRemote = this.#hasRemoteLeader || prefetcherOf(this.#txn)?.isReady === true;
    return isRemote ? this.#fetch() : NO_STEPS;
  }

  /** Implements `LockOptions.upcoming` for the current row. It is called only for a leader on another node. */
  readonly locks = (): UpcomingLock[] => {
    if (!isRewriteOn('runahead')) return [];
    this.#hasRemoteLeader = true;
    if (this.#current >= this.#first + this.#window.length) {
      const claims = this.#predict();
      if (!claims.some((claim) => this.#dependsOnValues(claim))) this.#setWindow(claims);
    }
    const { strength } = this.#claims;
    return this.#window
      .slice(this.#current - this.#first)
      .flatMap((claim) =>
        claim ? { keys: claim.keys, table: claim.codec.keyFence, strength } : [],
      );
  };

  #dependsOnValues(claim: Claim | undefined): boolean {
    const { onConflict } = this.#claims;
    if (claim === undefined || onConflict === undefined || onConflict === 'keys') return false;
    return (
      onConflict === 'nothing' || claim.keys.some((key) => !key.startsWith(claim.codec.prefix))
    );
  }

  /** Returns the claims of the current and the next rows. A row that fails reports its error when it is written. */
  #predict(): (Claim | undefined)[] {
    const { rowCount, claimAt } = this.#claims;
    const claims: (Claim | undefined)[] = [];
    const endSteps = stepsDone() + BULK_STEPS.value;
    let [count, keyless] = [0, 0];
    for (let at = this.#current; at < rowCount && stepsDone() < endSteps; at++) {
      const claim = attempt(() => claimAt(at));
      const length = claim?.keys.length ?? 0;
      count += length;
      keyless = length === 0 ? keyless + 1 : 0;
      if (count > this.#keysMax || keyless > KEYLESS_ROWS_MAX.value) break;
      claims.push(length === 0 ? undefined : claim);
    }
    return claims;
  }

  #setWindow(claims: (Claim | undefined)[]): void {
    this.#window = claims;
    this.#first = this.#current;
    // Most updates claim no key, so they try less and less often.
    const isEmpty = claims.every((claim) => claim === undefined);
    this.#next = this.#current + claims.length + (isEmpty ? this.#current : 0);
  }

  *#fetch(): Steps<void> {
    const claims = this.#predict();
    this.#setWindow(claims);
    const keys = claims.flatMap(
      (claim) => claim?.keys.map((key) => ({ key, table: claim.codec.keyFence })) ?? [],
    );
    if (keys.length === 0) return;
    const values = yield* peekAll(this.#txn, keys);
    const rows = yield* peekAll(this.#txn, this.#resolveConflicts(values));
    let bytes = 0;
    for (const { key } of keys) bytes += key.length;
    for (const value of values.concat(rows)) bytes += value?.length ?? 0;
    this.#keysMax = Math.min(WINDOW_KEYS_MAX.value, (keys.length * WINDOW_BYTES.value) / bytes);
  }

  /** Adjusts the window's locks to the values of its keys. Returns the further rows that will be updated. */
  #resolveConflicts(values: readonly (Uint8Array | undefined)[]): FencedKey[] {
    const rows: FencedKey[] = [];
    let at = 0;
    this.#window = this.#window.map((claim) => {
      if (claim === undefined) return undefined;
      const { codec, keys, arbiters } = claim;
      const own = values.slice(at, (at += keys.length));
      const found = this.#dependsOnValues(claim)
        ? conflictAmong(codec, keys, own, arbiters)
        : undefined;
      if (found === undefined) return claim;
      if (this.#claims.onConflict === 'nothing') return undefined;
      if (keys.includes(found.key)) return claim;
      rows.push({ key: found.key, table: codec.keyFence });
      return { codec, keys: [...keys, found.key] };
    });
    return rows;
  }
}

/** Fetches the keys of all tables in one round trip, and returns their values. */
function* peekAll(txn: KvTxn, keys: readonly FencedKey[]): Steps<(Uint8Array | undefined)[]> {
  txn.prefetch(() => keys);
  const found = new Map<Key, Uint8Array | undefined>();
  for (const [table, items] of Map.groupBy(keys, (each) => each.table)) {
    const here = [...new Set(items.map(({ key }) => key))];
    const values = yield* wait(txn.peek(here, table));
    here.forEach((key, i) => found.set(key, values[i]));
  }
  return keys.map(({ key }) => found.get(key));
}
