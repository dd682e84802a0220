/**
 * SKIP LOCKED: locks the rows that come by, as far as nobody else has them, and drops the others.
 *
 * What is found is no more than a proposal: a row counts as it is when it is locked. If it has changed since it was read,
 * it is looked at again (`refresh`), and the conditions with it. So what was read of the tables that are locked leaves the
 * read set again, but for the rows that were locked: that others take and change the rest is what SKIP LOCKED is for.
 *
 * As many rows are asked for at once as may well be locked by others, and no more are locked than the statement takes.
 */
import type { Key } from '../../../src/base/span.ts';
import type { Steps } from '../../../src/base/steps.ts';
import { wait } from '../../../src/base/steps.ts';
import { tableSpan } from '../../../src/kv/keyspace.ts';
import type { FreeRowOptions, KvTxn, LockOptions } from '../../../src/kv/kv-client.ts';
import { KvError } from '../../../src/kv/kv-errors.ts';
import type { Row } from '../../types/datum.ts';
import { evaluating } from '../evaluation-wait.ts';
import type { Batch, Operator } from '../operator.ts';
import type { CodecAt } from './scan-operators.ts';
import { endOfTable, lockRowsAt } from './scan-operators.ts';
import { must } from '../../../src/base/assert.ts';

/** A table whose rows are locked. */
export interface FreeSlot {
  /** Where the rows have its keys. */
  readonly slot: number;
  readonly codecAt: CodecAt;
  /** Undefined: its rows are not to be skipped. */
  readonly lock: LockOptions | undefined;
  readonly strength: LockOptions['strength'];
  /** The row with the newest value of this table's part, unless it is no longer one of the result, or nobody can say. */
  readonly refresh: ((row: Row, value: Uint8Array) => Row | 'gone' | 'unknown') | undefined;
}

export interface SkipOptions {
  readonly txn: KvTxn;
  /** How many rows the statement will take. */
  readonly limit: () => number;
  /** Tables whose rows are read for nothing else than to be locked. */
  readonly proposed: readonly number[];
}

/** Rows asked for at first, beyond those that are wanted; then four times as many, up to the most. */
const ASKED_AT_FIRST = 32;
const ASKED_MAX = 500;

export class SkipLockedOperator implements Operator {
  readonly #input: Operator;
  readonly #targets: readonly FreeSlot[];
  readonly #options: SkipOptions;
  #left: number | undefined;
  #asked = 0;
  #batch: readonly Row[] = [];
  /** The next of the batch. */
  #at = 0;

  constructor(input: Operator, targets: readonly FreeSlot[], options: SkipOptions) {
    this.#input = input;
    this.#targets = targets;
    this.#options = options;
  }

  *next(): Steps<Batch | undefined> {
    let left = this.#left ?? (yield* evaluating(this.#options.limit));
    while (left > 0) {
      if (this.#at >= this.#batch.length) {
        const batch = yield* this.#propose();
        if (batch === undefined) return undefined;
        this.#batch = batch;
        this.#at = 0;
      }
      this.#asked = Math.min(
        ASKED_MAX,
        this.#asked === 0 ? ASKED_AT_FIRST + left : this.#asked * 4,
      );
      const rows = yield* this.#take(left);
      left -= rows.length;
      this.#left = left;
      if (rows.length > 0) return rows;
    }
    return undefined;
  }

  close(): void {
    this.#input.close();
    this.#batch = [];
  }

  *#propose(): Steps<Batch | undefined> {
    const { txn, proposed } = this.#options;
    const before = { readCount: txn.readCount };
    const batch = yield* this.#input.next();
    for (const tableId of proposed) txn.forgetReads(before, tableSpan(tableId));
    return batch;
  }

  /** Goes through the next rows until `limit` are locked. */
  *#take(limit: number): Steps<Batch> {
    const [first, ...others] = this.#targets;
    if (first === undefined) return [];
    const asked = this.#batch.slice(this.#at, this.#at + this.#asked);
    const { rows, tried } = yield* this.#lock(asked, first, limit);
    this.#at += tried;
    let taken = rows;
    for (const target of others) taken = (yield* this.#lock(taken, target, Infinity)).rows;
    return taken;
  }

  *#lock(
    rows: readonly Row[],
    { slot, codecAt, lock, strength, refresh }: FreeSlot,
    limit: number,
  ): Steps<{ readonly rows: Batch; readonly tried: number }> {
    const { txn } = this.#options;
    const keys = rows.map((row) => row[slot] as Key);
    if (lock !== undefined) {
      yield* lockRowsAt(txn, [...new Set(keys)].sort(), codecAt, lock);
      return { rows: [...rows], tried: rows.length };
    }
    const newest = [...rows];
    const unknown: number[] = [];
    const accepts = (i: number, value: Uint8Array): boolean => {
      const fresh = must(refresh)(must(rows[i]), value);
      if (fresh === 'unknown') unknown.push(i);
      if (typeof fresh === 'string') return false;
      newest[i] = fresh;
      return true;
    };
    const locked: Batch = [];
    let tried = 0;
    while (tried < keys.length && locked.length < limit) {
      const from = tried;
      const asked = keys.slice(from, endOfTable(keys, codecAt, from));
      const options: FreeRowOptions = {
        strength,
        limit: limit - locked.length,
        accepts: refresh && ((i, value) => accepts(from + i, value)),
      };
      const free = yield* wait(txn.lockFree(asked, codecAt(must(asked[0])).fence, options));
      if (unknown.length > 0) throw new KvError('snapshot_moved', 'a free row has changed');
      for (const i of free.taken) locked.push(must(newest[from + i]));
      tried += free.tried;
      if (free.tried < asked.length) break;
    }
    return { rows: locked, tried };
  }
}
