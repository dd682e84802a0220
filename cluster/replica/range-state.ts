/**
 * The replicated state of one range besides its versions: what every replica has after applying the same prefix of
 * the log, and what a checkpoint, a snapshot and a split carry. Commands change it in `apply.ts`, which also takes the
 * versions to the `MvccStore`. Nothing here reads a clock or decides anything.
 *
 * Invariants:
 * - An attempt is in at most one of `prepared` and `outcomes`; once it has an outcome the outcome never changes.
 * - `maxTs` is at or above the timestamp of every entry applied but ceilings; `ceiling` only falls by a `handover`.
 * - TXN-12: an outcome goes once it is `free` and its attempt's time lies below `horizon`, which follows the entries'
 *   timestamps at a fixed distance, so that all replicas forget in the same entry.
 */
import { ChurnMap } from '../../src/base/churn-map.ts';
import { assert } from '../../src/base/assert.ts';
import { ByteReader, ByteWriter } from '../../src/base/bytes.ts';
import type { AttemptId, RangeId } from '../../src/base/ids.ts';
import { rangeId, attemptTime } from '../../src/base/ids.ts';
import { isBroken } from '../../src/base/mutant.ts';
import { reached } from '../../src/base/probe.ts';
import type { Key, Span } from '../../src/base/span.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';
import { TICKS_PER_MS, TS_ZERO, addMs, maxTimestamp } from '../../src/base/timestamp.ts';
import { stagedKey } from '../../storage/mvcc/mvcc-key.ts';
import type { VersionRecord } from '../../storage/mvcc/mvcc-types.ts';
import type { RangeDescriptor } from '../protocol/range-descriptor.ts';
import { readReplicaSet, writeReplicaSet } from '../protocol/range-descriptor.ts';
import type { LogPosition } from '../protocol/requests.ts';
import { ClosedTime } from './closed-time.ts';
import type { PrepareCommand } from './command.ts';
import { decodePrepare, decodeSpans, encodePrepare, encodeSpans } from './command.ts';
import type { HandedLocks } from './handed-locks.ts';
import { NO_LOCKS } from './handed-locks.ts';
import { NO_MERGES, hasMergeMarks, readMergeMarks, writeMergeMarks } from './merge-marks.ts';
import type { Outcome } from './outcome-table.ts';
import { OutcomeTable } from './outcome-table.ts';

/** How far the horizon lies behind the newest entry: longer than any coordinator goes on asking. */
export const HORIZON_MS = 60_000;
/** By the timestamp of that entry. Nothing safe rests on it, and the simulator has less (src/sim/near-horizon.ts). */
export const horizonLag: { msAt: (ts: Timestamp) => number } = { msAt: () => HORIZON_MS };

/** Old outcomes go a second's worth at a time: when, is a function of the horizon alone, and so the same everywhere. */
const FORGET_TICKS = 1000 * TICKS_PER_MS;
/** The horizon while TXN-12 is broken. */
const FORGET_EARLY_MS = 2000;

/** Where an entry at this timestamp takes the horizon. */
export function horizonAt(ts: Timestamp): Timestamp {
  return addMs(ts, isBroken('TXN-12') ? -FORGET_EARLY_MS : -horizonLag.msAt(ts));
}

/**
 * Parts of a large transaction, waiting for its commit; dropped with its abort marker or below the horizon. The parts
 * themselves lie in the `MvccStore`, by `stagedKey`.
 */
export interface StagedParts {
  readonly spans: Span[];
  sizeBytes: number;
}

export interface DroppedParts {
  readonly attemptId: AttemptId;
  readonly count: number;
}

/** Every version of the fence under a key, oldest first. */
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
  horizon: Timestamp = TS_ZERO;
  /** Nothing at a timestamp below this may be read or validated: its versions may be collected. */
  threshold: Timestamp = TS_ZERO;
  /** TXN-19: not replicated; each replica hears of it. */
  closed = new ClosedTime();
  readonly prepared = new ChurnMap<AttemptId, PrepareCommand>();
  readonly outcomes = new OutcomeTable();
  readonly staged = new Map<AttemptId, StagedParts>();
  stagedBytes = 0;
  merges = NO_MERGES;
  /**
   * Row locks that the entry before this one has handed over; what is nowhere but in memory may get lost, like the locks
   * of a leader.
   */
  handedLocks: HandedLocks = NO_LOCKS;
  /** Staged parts that this entry made garbage: apply.ts empties it. */
  dropped: DroppedParts[] = [];
  /** What the last split has read, as long as nothing was written since: a table is often cut into many ranges. */
  splitFence: SplitFence | undefined;
  #origin: LogPosition | undefined;

  constructor(descriptor: RangeDescriptor) {
    this.descriptor = descriptor;
  }

  get rangeId(): RangeId {
    return this.descriptor.rangeId;
  }

  /** RANGE-6: the entry of the left half that has made it, until it has applied one of its own. */
  get origin(): LogPosition | undefined {
    return this.appliedIndex === 0 ? this.#origin : undefined;
  }

  set origin(entry: LogPosition | undefined) {
    this.#origin = entry;
  }

  /** What every entry does that happened at a timestamp, whatever it says. */
  noteEntry(ts: Timestamp): void {
    this.maxTs = maxTimestamp(this.maxTs, ts);
    const horizon = horizonAt(ts);
    if (horizon <= this.horizon) return;
    const isDue = Math.floor(horizon / FORGET_TICKS) > Math.floor(this.horizon / FORGET_TICKS);
    this.horizon = horizon;
    if (isDue) this.#forget();
  }

  decide(attemptId: AttemptId, outcome: Outcome): void {
    this.prepared.delete(attemptId);
    this.outcomes.decide(attemptId, outcome);
    this.dropStaged(attemptId);
  }

  /** False when an earlier part is missing; a part that is there already changes nothing. */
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
   * RANGE-2: the right half gets everything, touched or not; this becomes the left half. A range is not split while
   * parts are staged in it: the leader waits.
   */
  splitOff(at: Key, rightId: RangeId): RangeState {
    const { descriptor } = this;
    assert(this.staged.size === 0, 'split while parts are staged');
    assert(descriptor.start < at && at < descriptor.end, 'split key outside the range');
    const generation = descriptor.generation + 1;
    const right = new RangeState({ ...descriptor, rangeId: rightId, start: at, generation });
    this.descriptor = { ...descriptor, end: at, generation };
    if (isBroken('RANGE-2')) return right;
    right.closed = new ClosedTime(this.closed.at(this.appliedIndex));
    right.ceiling = this.ceiling;
    right.maxTs = this.maxTs;
    right.horizon = this.horizon;
    right.threshold = this.threshold;
    for (const [attemptId, record] of this.prepared) right.prepared.set(attemptId, record);
    right.outcomes.copyFrom(this.outcomes);
    return right;
  }

  /** RANGE-3: this range takes in its right neighbour, with the outcomes and the higher bounds of both. */
  merge(right: RangeState): void {
    const { descriptor } = this;
    assert(descriptor.end === right.descriptor.start, 'merged ranges are neighbours');
    const generation = Math.max(descriptor.generation, right.descriptor.generation) + 1;
    this.descriptor = { ...descriptor, end: right.descriptor.end, generation };
    this.merges = { ...this.merges, begun: TS_ZERO };
    this.ceiling = maxTimestamp(this.ceiling, right.ceiling);
    this.maxTs = maxTimestamp(this.maxTs, right.maxTs);
    this.horizon = maxTimestamp(this.horizon, right.horizon);
    this.threshold = maxTimestamp(this.threshold, right.threshold);
    this.outcomes.addAll(right.outcomes);
  }

  /** A snapshot has been installed: this state becomes that one. */
  replaceBy(other: RangeState): void {
    this.descriptor = other.descriptor;
    this.appliedIndex = other.appliedIndex;
    this.appliedTerm = other.appliedTerm;
    this.ceiling = other.ceiling;
    this.maxTs = other.maxTs;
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
    this.outcomes.encodeHeld(out);
    out.varint(this.staged.size);
    for (const [attemptId, staged] of this.staged) {
      out.key(attemptId);
      out.varint(staged.sizeBytes);
      encodeSpans(out, staged.spans);
    }
    this.outcomes.encodePlain(out);
    // The rest is left out where it says nothing. Releases that do not know a part read up to it.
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
    state.horizon = reader.f64() as Timestamp;
    state.threshold = reader.f64() as Timestamp;
    for (let count = reader.varint(); count > 0; count--) {
      const ts = reader.f64() as Timestamp;
      const record = decodePrepare(reader, ts);
      state.prepared.set(record.attemptId, record);
    }
    state.outcomes.decodeHeld(reader);
    for (let count = reader.varint(); count > 0; count--) {
      const attemptId = reader.key() as string as AttemptId;
      const sizeBytes = reader.varint();
      state.staged.set(attemptId, { sizeBytes, spans: decodeSpans(reader) });
      state.stagedBytes += sizeBytes;
    }
    state.outcomes.decodePlain(reader);
    if (reader.remaining > 0) state.merges = readMergeMarks(reader);
    if (reader.remaining > 0) state.origin = { index: reader.varint(), term: reader.varint() };
    return state;
  }

  #forget(): void {
    const forgotten = this.outcomes.forgetBelow(this.horizon, isBroken('TXN-12'));
    if (forgotten > 0) reached('outcome: forgotten');
    for (const attemptId of this.staged.keys()) {
      if (attemptTime(attemptId) < this.horizon && !this.prepared.has(attemptId))
        this.dropStaged(attemptId);
    }
  }
}

/** Under which the parts that it has staged lie in the `MvccStore`. */
export function stagedNames({ rangeId: range, staged }: RangeState): Key[] {
  return [...staged].flatMap(([attemptId, { spans }]) =>
    spans.map((_, part) => stagedKey(range, attemptId, part)),
  );
}

export function encodeDescriptor(out: ByteWriter, descriptor: RangeDescriptor): void {
  out.varint(descriptor.rangeId);
  out.varint(descriptor.generation);
  encodeSpans(out, [descriptor]);
  writeReplicaSet(out, descriptor);
}

export function decodeDescriptor(reader: ByteReader): RangeDescriptor {
  const id = rangeId(reader.varint());
  const generation = reader.varint();
  const span = decodeSpans(reader)[0];
  assert(span !== undefined, 'descriptor without span');
  return { rangeId: id, generation, start: span.start, end: span.end, ...readReplicaSet(reader) };
}
