/**
 * SKIP LOCKED: locks the input rows that no other transaction has locked, and drops the rest.
 *
 * The rows that the scan finds are only candidates. What counts is the version of a row at the time it is locked. If it
 * has changed since it was read, `refresh` evaluates the conditions again. The scans of the locked tables stay in
 * the read set. Below SERIALIZABLE, the skipped rows and the scans of a queue claim are exempt (TXN-23,
 * candidate-reads.ts).
 *
 * Each request offers extra candidates, because some may be locked already. It locks no more rows than the statement
 * consumes.
 *
 * Locking a changed row advances the snapshot, and the scan continues at the new one. It can then find that row again
 * at its new position in an index, so the operator drops candidates that it has already returned.
 */
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { CandidateOutcome, CandidateReads } from '../../../base/kv/candidate-reads.ts';
import type {
  SkipLockedOptions,
  SkipLockedResult,
  LockOptions,
  KvTxn,
} from '../../../base/kv/kv-txn.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { Row } from '../../types/datum.ts';
import { evaluating } from '../evaluation-wait.ts';
import type { Batch, Operator } from '../operator.ts';
import { RowKeySet } from '../spill/row-key-set.ts';
import type { CodecAt, LockPorts } from './lock-operators.ts';
import { endOfTable, lockRowsAt, unwrittenRows } from './lock-operators.ts';
import { must } from '../../../base/assert.ts';
import type { TableFence } from '../../../base/kv/kv-txn.ts';
import type { TableCodec } from '../tables/table-codec.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A table whose rows are locked. */
export interface SkipLockedTarget {
  /** Position of this table's row key in the input rows. */
  readonly slot: number;
  readonly codecAt: CodecAt;
  /** Returns the fence that fetches the large values which the input rows have. */
  readonly fenceOf: (codec: TableCodec) => TableFence;
  /**
   * Set if this table is locked without SKIP LOCKED, so that its rows are never skipped. Undefined if locked rows are
   * skipped.
   */
  readonly lock: LockOptions | undefined;
  readonly strength: LockOptions['strength'];
  /**
   * Rechecks a row against the newest `value` of this table's row. Returns the updated row, `gone` if it no longer
   * qualifies, or `unknown` if that cannot be decided and the statement must restart.
   */
  readonly refresh: ((row: Row, value: Uint8Array) => Row | 'gone' | 'unknown') | undefined;
}

export interface SkipOptions extends LockPorts {
  readonly txn: KvTxn;
  /** The number of rows that the statement will consume. */
  readonly limit: () => number;
  /** Receives the reads of the scans whose rows may be skipped. */
  readonly reads: CandidateReads;
  /** Whether the scan is a queue claim if it has a limit and finds a row. */
  readonly mayBeClaim: boolean;
  /** Whether the filters of the scans exclude the rows after the limit. */
  readonly hasCutoff: boolean;
  readonly contention: Contention;
  /** Positions of the row keys that together identify an input row. Empty if changed rows cannot be rechecked. */
  readonly keySlots: readonly number[];
}

/**
 * The number of candidates that recent executions of a plan had to skip. It is shared between executions, and
 * determines only how many candidates are read at first.
 */
export interface Contention {
  skipped: number;
}

/** The weight that `Contention.skipped` keeps from one execution to the next. */
const CONTENTION_DECAY = 0.9;

/**
 * Extra candidates in the first request, beyond the rows wanted. Each further request is four times as large, up to
 * `REQUEST_ROWS_MAX`.
 */
const FIRST_REQUEST_ROWS = threshold('skip-locked-operator.FIRST_REQUEST_ROWS', 32, 0);
const REQUEST_ROWS_MAX = threshold('skip-locked-operator.REQUEST_ROWS_MAX', 500, 1);

export class SkipLockedOperator implements Operator {
  readonly #input: Operator;
  readonly #targets: readonly SkipLockedTarget[];
  readonly #options: SkipOptions;
  #left: number | undefined;
  #requestRows = 0;
  #skipped = 0;
  #batch: readonly Row[] = [];
  /** Position in `#batch` of the next candidate. */
  #at = 0;
  /** The rows that were returned after the snapshot had advanced. */
  #returned: RowKeySet | undefined;

  constructor(input: Operator, targets: readonly SkipLockedTarget[], options: SkipOptions) {
    this.#input = input;
    this.#targets = targets;
    this.#options = options;
    options.contention.skipped *= CONTENTION_DECAY;
  }

  *next(): Steps<Batch | undefined> {
    const { reads, mayBeClaim, hasCutoff, limit } = this.#options;
    let left = this.#left ?? (yield* evaluating(limit));
    if (this.#left === undefined) reads.isClaim = mayBeClaim && left < Infinity;
    this.#left = left;
    while (left > 0) {
      if (this.#at >= this.#batch.length) {
        const batch = yield* this.#readCandidates();
        if (batch === undefined) {
          this.#finish();
          return undefined;
        }
        this.#batch = batch;
        this.#at = 0;
      }
      this.#requestRows = Math.min(
        REQUEST_ROWS_MAX.value,
        this.#requestRows === 0 ? FIRST_REQUEST_ROWS.value + left : this.#requestRows * 4,
      );
      const rows = yield* this.#take(left);
      this.#noteReturned(rows);
      left -= rows.length;
      this.#left = left;
      reads.staysClaim = left === 0 && !hasCutoff;
      if (rows.length > 0) return rows;
    }
    return undefined;
  }

  close(): void {
    this.#input.close();
    this.#batch = [];
    this.#returned?.close();
  }

  /** A claim that finds nothing is an ordinary read, which must be valid at the current snapshot. */
  #finish(): void {
    const { txn, reads } = this.#options;
    if (!reads.isClaim || reads.hasTaken) return;
    if (txn.snapshotTs !== reads.firstTs) throw rowChanged();
    reads.isClaim = false;
  }

  #noteReturned(rows: Batch): void {
    const { txn, keySlots, reads } = this.#options;
    if (txn.snapshotTs === reads.firstTs || keySlots.length === 0) return;
    this.#returned ??= new RowKeySet(txn);
    for (const row of rows) this.#returned.add(this.#identityOf(row));
  }

  #identityOf(row: Row): Key {
    return this.#options.keySlots.map((slot) => row[slot] as Key).join('') as Key;
  }

  *#readCandidates(): Steps<Batch | undefined> {
    const { txn, reads, written } = this.#options;
    reads.firstTs ??= txn.snapshotTs;
    const found = yield* this.#input.next();
    const batch = found && unwrittenRows(found, this.#targets, written);
    reads.firstTs ??= txn.snapshotTs;
    const returned = this.#returned;
    if (returned === undefined) return batch;
    return batch?.filter((row) => !returned.has(this.#identityOf(row)));
  }

  /** Tries the next candidates, and locks at most `limit` of them. */
  *#take(limit: number): Steps<Batch> {
    const [first, ...others] = this.#targets;
    if (first === undefined) return [];
    const asked = this.#batch.slice(this.#at, this.#at + this.#requestRows);
    const { rows, tried } = yield* this.#lock(asked, first, limit);
    this.#at += tried;
    this.#skipped += tried - rows.length;
    const { contention } = this.#options;
    contention.skipped = Math.max(contention.skipped, this.#skipped);
    let taken = rows;
    for (const target of others) taken = (yield* this.#lock(taken, target, Infinity)).rows;
    return taken;
  }

  *#lock(
    rows: readonly Row[],
    { slot, codecAt, fenceOf, lock, strength, refresh }: SkipLockedTarget,
    limit: number,
  ): Steps<{ readonly rows: Batch; readonly tried: number }> {
    const { txn, reads } = this.#options;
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
      // The snapshot of a claim moves without validating the candidates, and these cannot be rechecked.
      if (refresh === undefined && reads.isClaim && txn.snapshotTs !== reads.firstTs)
        throw rowChanged();
      const from = tried;
      const asked = keys.slice(from, endOfTable(keys, codecAt, from));
      const options: SkipLockedOptions = {
        strength,
        limit: limit - locked.length,
        accepts: refresh && ((i, value) => accepts(from + i, value)),
        skippedFilter: reads.skippedFilter,
      };
      let free: SkipLockedResult;
      try {
        if (refresh !== undefined) reads.asked = asked;
        free = yield* wait(txn.lockSkipLocked(asked, fenceOf(codecAt(must(asked[0]))), options));
      } finally {
        reads.asked = [];
      }
      if (unknown.length > 0) throw rowChanged();
      noteOutcomes(reads, asked, free);
      for (const i of free.taken) locked.push(must(newest[from + i]));
      tried += free.tried;
      if (free.tried < asked.length) break;
    }
    return { rows: locked, tried };
  }
}

function noteOutcomes(
  reads: CandidateReads,
  keys: readonly Key[],
  { taken, skipped, tried }: SkipLockedResult,
): void {
  const outcomes = new Array<CandidateOutcome>(tried).fill('changed');
  for (const i of taken) outcomes[i] = 'taken';
  for (const i of skipped) outcomes[i] = 'skipped';
  for (const [i, outcome] of outcomes.entries()) reads.noteOutcome(must(keys[i]), outcome);
}

function rowChanged(): KvError {
  return new KvError(
    'snapshot_moved',
    'another transaction changed a row that SKIP LOCKED selected',
  );
}
