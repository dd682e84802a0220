/**
 * Saves the round trips of a multi-row INSERT ... ON CONFLICT. Its rows are resolved one after another, but their
 * unique keys are announced in advance. Optimistic locks then find the rows prefetched, and other locks share a request.
 */
import { must } from '../../../base/assert.ts';
import type { FencedKey, KvTxn, UpcomingLock } from '../../../base/kv/kv-txn.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import { attempt } from '../../../base/kv/read-filter.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { InsertChange } from '../../algebra/change.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import {
  hasSubquery,
  mayBeObserved,
  mayBeObservedRel,
  isSettingChange,
  scalarsOf,
  someScalar,
  waitsItself,
} from '../../algebra/walk.ts';
import { checksOf } from '../../compile/table-checks.ts';
import { prefetcherOf } from '../../exec/runahead.ts';
import { uniqueKeysOf } from '../../exec/tables/row-entries.ts';
import type { TableCodec } from '../../exec/tables/table-codec.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import type { Row } from '../../types/datum.ts';

/** A transaction keeps the rows of a prefetch only up to this many keys. */
const PREFETCHED_KEYS_MAX = 64;

/** Defaults such as `nextval` do not prevent batches, as long as no other expression draws values between them. */
export function mayBatchUpserts(change: InsertChange): boolean {
  const { onConflict, source, values, returning, policyChecks, table } = change;
  if (onConflict === undefined || policyChecks.length > 0) return false;
  if (source.kind === 'values' && source.rows.length === 1) return false;
  const { update } = onConflict;
  const later = [...(update?.set ?? []), ...(returning ?? [])].map(({ expr }) => expr);
  if (update?.where !== undefined) later.push(update.where);
  // A batch of VALUES is computed at once in any case.
  const isSourcePlain =
    source.kind === 'values' ? scalarsOf(source).every(isPlain) : !mayBeObservedRel(source);
  return (
    isRewriteOn('batched upserts') &&
    isSourcePlain &&
    values.every((value) => value === undefined || isPlain(value)) &&
    !later.some((each) => mayBeObserved(each) || hasSubquery(each)) &&
    !checksOf(table).some(({ needsSession }) => needsSession === true)
  );
}

/** Returns false if the expression could read the table or change a setting. */
function isPlain(value: Scalar): boolean {
  return !someScalar(value, (part) => {
    const isNextval =
      part.kind === 'call' && part.fn.name === 'nextval' && part.fn.routine === undefined;
    return (waitsItself(part) && !isNextval) || isSettingChange(part);
  });
}

export class UpsertKeys {
  readonly #codec: TableCodec;
  readonly #rows: readonly Row[];
  readonly #strength: LockStrength;
  /** The first row whose keys have not been prefetched. */
  #unfetched = 0;

  constructor(codec: TableCodec, rows: readonly Row[], strength: LockStrength) {
    this.#codec = codec;
    this.#rows = rows;
    this.#strength = strength;
  }

  /** Stops before a row whose keys cannot be computed. The upsert of that row reports the error. */
  *locksFrom(from: number): Iterable<UpcomingLock> {
    for (let i = from; i < this.#rows.length; i++) {
      const keys = attempt(() => uniqueKeysOf(this.#codec, must(this.#rows[i])));
      if (keys === undefined || keys.length === 0) return;
      yield { keys, table: this.#codec.fence, strength: this.#strength };
    }
  }

  /** Call this before the upsert of each row. */
  prefetch(txn: KvTxn, at: number): MaybePromise<void> {
    if (at < this.#unfetched || at + 1 >= this.#rows.length || prefetcherOf(txn) === undefined)
      return undefined;
    return txn.prefetch?.(() => {
      const wanted: FencedKey[] = [];
      this.#unfetched = at;
      for (const { keys, table } of this.locksFrom(at)) {
        if (wanted.length + keys.length > PREFETCHED_KEYS_MAX) break;
        for (const key of keys) wanted.push({ key, table });
        this.#unfetched++;
      }
      return wanted;
    });
  }
}
