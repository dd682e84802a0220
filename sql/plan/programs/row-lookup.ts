/** The part of a row program that finds a row by its primary key, and locks it. */
import { must } from '../../../base/assert.ts';
import type {
  KvRow,
  KvTxn,
  LockedRow,
  TableFence,
  UpcomingLock,
  LockOptions,
} from '../../../base/kv/kv-txn.ts';
import { thenMaybe, type MaybePromise } from '../../../base/maybe-promise.ts';
import type { Key } from '../../../base/span.ts';
import { run } from '../../../base/steps.ts';
import type { LockTarget } from '../../algebra/rel.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import { rewriteScalar } from '../../algebra/walk.ts';
import { NO_ROW } from '../../compile/frame.ts';
import { keysToLockAfter } from '../../exec/operators/failed-locks.ts';
import { lockFailure } from '../../exec/operators/lock-operators.ts';
import { codecOf, type TableCodec } from '../../exec/tables/table-codec.ts';
import { BY_SLOT, SlotExpressions } from '../../programs/slot-expressions.ts';
import { lockOptionsOf, txnOf, type Frame } from '../frame.ts';
import { compileAccess, type Access } from '../scans/compile-access.ts';
import type { RowSource } from './row-source.ts';

/** Replaces the column ids of an expression with their slots. */
export function bySlot(scalar: Scalar, slots: ReadonlyMap<ColumnId, number>): Scalar {
  return rewriteScalar(scalar, (part) =>
    part.kind === 'column' ? { ...part, id: must(slots.get(part.id)) } : undefined,
  );
}

export class RowLookup {
  readonly codec: TableCodec;
  readonly fence: TableFence;
  /** Set if the row is locked before it is read. */
  readonly lock: LockTarget | undefined;
  /** True if the row must meet further conditions. Its lock then lasts only if the program writes or keeps it. */
  readonly isTentative: boolean;
  readonly #preconditions: SlotExpressions;
  readonly #keyIn: (frame: Frame) => Key | undefined;
  readonly #indexOid: number | undefined;
  /** The options of the last lock. Only their timeout differs between executions. */
  #options: LockOptions | undefined;

  /** `needed` are the columns whose large values the row must have. */
  constructor({ lookup, preconditions, conditions }: RowSource, needed: readonly number[]) {
    const { scan, node } = must(lookup);
    this.codec = codecOf(scan.table);
    this.fence = this.codec.fenceFor(needed);
    this.lock = node.byKey?.lock;
    this.isTentative = conditions.length > 0;
    this.#preconditions = new SlotExpressions(preconditions);
    const access = compileAccess(scan.table, node.path, BY_SLOT);
    this.#keyIn = access.onlyKey ?? ((frame) => firstKeyOf(access(frame)));
    this.#indexOid = node.path.index.oid;
  }

  /** Computes the key from the parameters, and counts a scan. Returns undefined if no row can qualify. */
  keyOf(frame: Frame): Key | undefined {
    if (!this.#preconditions.isEmpty && !this.#preconditions.test(NO_ROW, frame)) return undefined;
    if (this.#indexOid !== undefined)
      frame.execution.related.countScans(this.codec.table, this.#indexOid, 1);
    return this.#keyIn(frame);
  }

  /** Returns the lock that `lockRow` would request, or undefined if it would not wait for one. */
  upcomingLock(frame: Frame): UpcomingLock | undefined {
    if (this.lock?.wait !== 'block' || !this.#preconditions.test(NO_ROW, frame)) return undefined;
    const key = this.#keyIn(frame);
    const keys = key === undefined ? [] : [key];
    return { keys, table: this.fence, strength: this.lock.strength };
  }

  /**
   * Locks the row in the frame's transaction. A lock that is not available is an error only if the row exists and
   * `matches`, which is undefined if the statement has no further conditions.
   */
  lockRow(
    key: Key,
    frame: Frame,
    matches: RowTest | undefined,
  ): MaybePromise<LockedRow | undefined> {
    const txn = txnOf(frame);
    try {
      if (this.#options?.timeoutMs !== frame.execution.lock.timeoutMs)
        this.#options = lockOptionsOf(must(this.lock), frame, this.isTentative);
      const locked = txn.lock([key], this.fence, this.#options);
      if (!(locked instanceof Promise)) return locked[0];
      return locked.then(firstOf, this.#failed.bind(this, txn, key, matches));
    } catch (error) {
      return this.#failed(txn, key, matches, error);
    }
  }

  #failed(
    txn: KvTxn,
    key: Key,
    matches: RowTest | undefined,
    error: unknown,
  ): MaybePromise<undefined> {
    const lookup = { txn, fence: this.fence, keys: [key], matches };
    const failure = lockFailure(error, this.codec.table);
    return thenMaybe(run(keysToLockAfter(failure, lookup)), () => undefined);
  }
}

type RowTest = (row: KvRow) => boolean;

function firstOf(rows: readonly LockedRow[]): LockedRow | undefined {
  return rows[0];
}

function firstKeyOf(access: Access): Key | undefined {
  return access.kind === 'points' ? access.keys[0] : undefined;
}
