/**
 * The replicated state of a range, apart from its MVCC versions. It is the same on all replicas that have applied the
 * same log prefix, and is carried by checkpoints, snapshots and splits. Commands change it in `apply.ts`, which also
 * writes the versions to the `MvccStore`. Nothing here reads a clock or makes decisions.
 *
 * Invariants:
 * - An attempt is in at most one of `prepared` and `outcomes`. Once decided, its outcome never changes.
 * - `maxTs` is at or above the timestamp of every applied entry, except `ceiling` entries.
 * - The read ceiling (`ceiling`) is lowered only by a `handover` command.
 * - TXN-12: an outcome is forgotten once it is free and its attempt's time is below `horizon`. The horizon trails the
 *   entries' timestamps at a fixed distance, so all replicas forget an outcome at the same entry.
 */
import { ChurnMap } from '../../base/collections/churn-map.ts';
import { assert } from '../../base/assert.ts';
import { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { type AttemptId, type RangeId, rangeId, attemptTime } from '../../base/ids.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { reached } from '../../base/sim-hooks/probe.ts';
import type { Key, Span } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TICKS_PER_MS, TS_ZERO, addMs, maxTimestamp } from '../../base/timestamp.ts';
import { stagedKey } from '../../storage/mvcc/mvcc-key.ts';
import type { VersionRecord } from '../../storage/mvcc/mvcc-types.ts';
import type { RangeDescriptor } from '../protocol/range-descriptor.ts';
import { readReplicaSet, writeReplicaSet } from '../protocol/range-descriptor.ts';
import type { LogPosition } from '../protocol/replies.ts';
import { ClosedTimestamp } from './closed-timestamp.ts';
import { type PrepareCommand, decodePrepare, encodePrepare } from './command.ts';
import { type TransferredLocks, NO_LOCKS } from './transferred-locks.ts';
import { NO_MERGES, hasMergeMarks, readMergeMarks, writeMergeMarks } from './merge-marks.ts';
import { type Outcome, OutcomeTable } from './outcome-table.ts';
import { writeSpans, readSpans } from '../../base/kv/field-codec.ts';

/**
 * How far the outcome horizon trails the newest entry. This is longer than any coordinator keeps asking for an outcome.
 */
export const HORIZON_MS = 60_000;
/**
 * Returns the outcome horizon's lag for an entry at `ts`. Safety does not depend on its length, and the simulator
 * substitutes a shorter one (`short-horizon.ts`).
 */
export const horizonLag: { msAt: (ts: Timestamp) => number } = { msAt: () => HORIZON_MS };

/**
 * Old outcomes are dropped each time the horizon enters a new second. That depends only on the horizon, so it happens
 * at the same entry on every replica.
 */
const FORGET_TICKS = 1000 * TICKS_PER_MS;
/** The outcome horizon's lag when the simulator deliberately breaks TXN-12. */
const FORGET_EARLY_MS = 2000;

/** Returns the outcome horizon that results from applying an entry with timestamp `ts`. */
export function horizonAt(ts: Timestamp): Timestamp {
  return addMs(ts, isBroken('TXN-12') ? -FORGET_EARLY_MS : -horizonLag.msAt(ts));
}

/**
 * Describes the staged parts of a large transaction that has not committed yet. They are dropped if it aborts, or falls
 * below the outcome horizon without a prepare record. The data itself is in the `MvccStore` under `stagedKey`.
 */
export interface StagedParts {
  readonly spans: Span[];
  sizeBytes: number;
}

export interface DroppedParts {
  readonly attemptId: AttemptId;
  readonly count: number;
}

/** All versions of the schema fence at `key`, oldest first. */
export interface SplitFence {
  readonly key: Key;
  readonly versions: readonly VersionRecord[];
}

export class RangeState {
  descriptor: RangeDescriptor;
  appliedIndex = 0;
  appliedTerm = 0;
  ceiling: Timestamp = TS_ZERO;
  maxTs: Timestamp = TS_ZERO;
  /**
   * No version in the range is above this timestamp, so a feed can skip the range. It is not stored: a decoded state
   * begins with `maxTs`.
   */
  lastWriteTs: Timestamp = TS_ZERO;
  horizon: Timestamp = TS_ZERO;
  /** The GC threshold. Reads and validation below it are rejected, because the versions they need may be gone. */
  threshold: Timestamp = TS_ZERO;
  /** The closed timestamp (TXN-19). It is not replicated through the log: each replica learns it from announcements. */
  closed = new ClosedTimestamp();
  readonly prepared = new ChurnMap<AttemptId, PrepareCommand>();
  readonly outcomes = new OutcomeTable();
  readonly staged = new Map<AttemptId, StagedParts>();
  stagedBytes = 0;
  merges = NO_MERGES;
  /**
   * Row locks passed on by the last applied entry, for the next leader. They are not checkpointed. Like a leader's own
   * locks, they can be lost in a crash.
   */
  handedLocks: TransferredLocks = NO_LOCKS;
  /** Staged parts that the current entry made obsolete. `apply.ts` deletes them and clears this list. */
  dropped: DroppedParts[] = [];
  /**
   * Caches the schema fence that the last split read, until the fence may have been written. A table is often split
   * many times in a row.
   */
  splitFence: SplitFence | undefined;
  #origin: LogPosition | undefined;

  constructor(descriptor: RangeDescriptor) {
    this.descriptor = descriptor;
  }

  get rangeId(): RangeId {
    return this.descriptor.rangeId;
  }

  /**
   * RANGE-6: the position of the split entry that created this range, in the left half's log. Undefined once this range
   * has applied an entry of its own.
   */
  get origin(): LogPosition | undefined {
    return this.appliedIndex === 0 ? this.#origin : undefined;
  }

  set origin(entry: LogPosition | undefined) {
    this.#origin = entry;
  }

  /** Advances `maxTs` and the outcome horizon for an applied entry, and forgets old outcomes when that is due. */
  noteEntry(ts: Timestamp): void {
    this.maxTs = maxTimestamp(this.maxTs, ts);
    const horizon = horizonAt(ts);
    if (horizon <= this.horizon) return;
    const isDue = Math.floor(horizon / FORGET_TICKS) > Math.floor(this.horizon / FORGET_TICKS);
    this.horizon = horizon;
    if (isDue) this.#forget();
  }

  decide(attemptId: AttemptId, outcome: Outcome): void {
    if (this.prepared.size > 0) this.prepared.delete(attemptId);
    this.outcomes.decide(attemptId, outcome);
    this.lastWriteTs = maxTimestamp(this.lastWriteTs, outcome.commitTs);
    if (this.staged.size > 0) this.dropStaged(attemptId);
  }

  /**
   * Records a staged part. Returns false and changes nothing if the part is a duplicate or an earlier part is missing.
   */
  stage(attemptId: AttemptId, part: number, what: { span: Span; sizeBytes: number }): boolean {
    const staged = this.staged.get(attemptId) ?? { spans: [], sizeBytes: 0 };
    if (part !== staged.spans.length) return false;
    staged.spans.push(what.span);
    staged.sizeBytes += what.sizeBytes;
    this.stagedBytes += what.sizeBytes;
    this.staged.set(attemptId, staged);
    return true;
  }

  dropStaged(attemptId: AttemptId): void {
    const staged = this.staged.get(attemptId);
    if (staged === undefined) return;
    this.stagedBytes -= staged.sizeBytes;
    this.staged.delete(attemptId);
    this.dropped.push({ attemptId, count: staged.spans.length });
  }

  /**
   * Splits this state at `at`, keeps the left half, and returns the right half. RANGE-2: both halves get all prepare
   * records, outcomes and timestamp bounds, whichever keys they concern. The leader never proposes a split while parts
   * are staged.
   */
  splitOff(at: Key, rightId: RangeId): RangeState {
    const { descriptor } = this;
    assert(this.staged.size === 0, 'cannot split a range that has staged writes');
    assert(descriptor.start < at && at < descriptor.end, 'split key outside the range');
    const generation = descriptor.generation + 1;
    const right = new RangeState({ ...descriptor, rangeId: rightId, start: at, generation });
    this.descriptor = { ...descriptor, end: at, generation };
    right.lastWriteTs = this.lastWriteTs;
    if (isBroken('RANGE-2')) return right;
    right.closed = new ClosedTimestamp(this.closed.at(this.appliedIndex));
    right.ceiling = this.ceiling;
    right.maxTs = this.maxTs;
    right.horizon = this.horizon;
    right.threshold = this.threshold;
    for (const [attemptId, record] of this.prepared) right.prepared.set(attemptId, record);
    right.outcomes.copyFrom(this.outcomes);
    return right;
  }

  /**
   * RANGE-3: absorbs the right neighbor. The result has the outcomes of both ranges, and the higher of each timestamp
   * bound.
   */
  merge(right: RangeState): void {
    const { descriptor } = this;
    assert(descriptor.end === right.descriptor.start, 'cannot merge ranges that are not adjacent');
    const generation = Math.max(descriptor.generation, right.descriptor.generation) + 1;
    this.descriptor = { ...descriptor, end: right.descriptor.end, generation };
    this.merges = { ...this.merges, begun: TS_ZERO };
    this.ceiling = maxTimestamp(this.ceiling, right.ceiling);
    this.maxTs = maxTimestamp(this.maxTs, right.maxTs);
    this.lastWriteTs = maxTimestamp(this.lastWriteTs, right.lastWriteTs);
    this.horizon = maxTimestamp(this.horizon, right.horizon);
    this.threshold = maxTimestamp(this.threshold, right.threshold);
    this.outcomes.addAll(right.outcomes);
  }

  /** Replaces this state with the state from an installed snapshot. */
  replaceBy(other: RangeState): void {
    this.descriptor = other.descriptor;
    this.appliedIndex = other.appliedIndex;
    this.appliedTerm = other.appliedTerm;
    this.ceiling = other.ceiling;
    this.maxTs = other.maxTs;
    this.lastWriteTs = other.lastWriteTs;
    this.horizon = other.horizon;
    this.threshold = other.threshold;
    this.stagedBytes = other.stagedBytes;
    this.merges = other.merges;
    this.origin = other.origin;
    this.dropped = [];
    this.splitFence = undefined;
    this.handedLocks = NO_LOCKS;
    this.outcomes.copyFrom(other.outcomes);
    for (const [mine, theirs] of [
      [this.prepared, other.prepared],
      [this.staged, other.staged],
    ] as const) {
      mine.clear();
      for (const [attemptId, value] of theirs)
        (mine as Pick<Map<AttemptId, unknown>, 'set'>).set(attemptId, value);
    }
  }

  encode(): Buffer {
    const out = new ByteWriter(1024 + this.outcomes.encodedBytes);
    encodeDescriptor(out, this.descriptor);
    out.varint(this.appliedIndex);
    out.varint(this.appliedTerm);
    for (const ts of [this.ceiling, this.maxTs, this.horizon, this.threshold]) out.f64(ts);
    out.varint(this.prepared.size);
    for (const record of this.prepared.values()) {
      out.f64(record.ts);
      encodePrepare(out, record);
    }
    this.outcomes.encodeDetailed(out);
    out.varint(this.staged.size);
    for (const [attemptId, staged] of this.staged) {
      out.key(attemptId);
      out.varint(staged.sizeBytes);
      writeSpans(out, staged.spans);
    }
    this.outcomes.encodePlain(out);
    // The remaining fields are omitted when empty.
    if (hasMergeMarks(this.merges) || this.origin !== undefined) writeMergeMarks(out, this.merges);
    if (this.origin !== undefined) {
      out.varint(this.origin.index);
      out.varint(this.origin.term);
    }
    return out.copy();
  }

  static decode(bytes: Uint8Array): RangeState {
    const reader = new ByteReader(bytes);
    const state = new RangeState(decodeDescriptor(reader));
    state.appliedIndex = reader.varint();
    state.appliedTerm = reader.varint();
    state.ceiling = reader.f64() as Timestamp;
    state.maxTs = reader.f64() as Timestamp;
    state.lastWriteTs = state.maxTs;
    state.horizon = reader.f64() as Timestamp;
    state.threshold = reader.f64() as Timestamp;
    for (let count = reader.varint(); count > 0; count--) {
      const ts = reader.f64() as Timestamp;
      const record = decodePrepare(reader, ts);
      state.prepared.set(record.attemptId, record);
    }
    state.outcomes.decodeDetailed(reader);
    for (let count = reader.varint(); count > 0; count--) {
      const attemptId = reader.key() as string as AttemptId;
      const sizeBytes = reader.varint();
      state.staged.set(attemptId, { sizeBytes, spans: readSpans(reader) });
      state.stagedBytes += sizeBytes;
    }
    state.outcomes.decodePlain(reader);
    if (reader.remaining > 0) state.merges = readMergeMarks(reader);
    if (reader.remaining > 0) state.origin = { index: reader.varint(), term: reader.varint() };
    return state;
  }

  #forget(): void {
    const forgotten = this.outcomes.forgetBelow(this.horizon);
    if (forgotten > 0) reached('outcome: forgotten');
    for (const attemptId of this.staged.keys()) {
      if (attemptTime(attemptId) < this.horizon && !this.prepared.has(attemptId))
        this.dropStaged(attemptId);
    }
  }
}

/** Returns the keys under which the range's staged parts are stored in the `MvccStore`. */
export function stagedNames({ rangeId: range, staged }: RangeState): Key[] {
  return [...staged].flatMap(([attemptId, { spans }]) =>
    spans.map((_, part) => stagedKey(range, attemptId, part)),
  );
}

export function encodeDescriptor(out: ByteWriter, descriptor: RangeDescriptor): void {
  out.varint(descriptor.rangeId);
  out.varint(descriptor.generation);
  writeSpans(out, [descriptor]);
  writeReplicaSet(out, descriptor);
}

export function decodeDescriptor(reader: ByteReader): RangeDescriptor {
  const id = rangeId(reader.varint());
  const generation = reader.varint();
  const span = readSpans(reader)[0];
  assert(span !== undefined, 'range descriptor has no span');
  return { rangeId: id, generation, start: span.start, end: span.end, ...readReplicaSet(reader) };
}
