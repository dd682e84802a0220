/**
 * Remembers whether each decided attempt committed or aborted, until the outcome horizon passes it (TXN-12). Storing
 * only aborts would not be enough, because recovery must distinguish a commit from a forgotten attempt.
 *
 * At thousands of commits per second there are hundreds of thousands of outcomes. Nearly all consist of just a
 * timestamp. These *plain* outcomes are stored in typed arrays, one table per second of attempt time. The JavaScript
 * garbage collector need not scan them, a checkpoint copies their bytes, and a whole second is dropped at once.
 *
 * Outcomes that list participants, or must be kept until the participants confirm, are *held* as objects.
 *
 * Invariants: an attempt is either plain or held, never both, and its commit timestamp never changes. The order of
 * outcomes is the same on every replica, and survives encoding and decoding.
 */
import { InvariantViolation, assert } from '../../base/assert.ts';
import { type ByteReader, type ByteWriter, ByteDecodeError } from '../../base/bytes.ts';
import type { AttemptId } from '../../base/ids.ts';
import { attemptSuffix, attemptTime, makeAttemptId, nodeId } from '../../base/ids.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { Span } from '../../base/span.ts';
import { type Timestamp, TICKS_PER_MS } from '../../base/timestamp.ts';
import { writeSpans, readSpans } from '../../base/kv/field-codec.ts';
import { threshold } from '../../base/thresholds.ts';

export interface Outcome {
  /** The commit timestamp, or 0 if the attempt aborted. */
  readonly commitTs: Timestamp;
  /** True if the outcome may be forgotten once it is below the outcome horizon. */
  readonly isFree: boolean;
  /** The spans of all participants. Set only in the anchor range. */
  readonly participants: readonly Span[] | undefined;
}

const SECOND_TICKS = 1000 * TICKS_PER_MS;
/** Maximum number of outcomes that one `forgetBelow` call skips because they may not be forgotten yet. */
const KEPT_SCAN_MAX = 4096;

const ALREADY_DECIDED = 'the attempt already has an outcome';

export class OutcomeTable {
  #detailed = new Map<AttemptId, Outcome>();
  /** The outcomes that consist of just a timestamp, grouped by the second in which the attempt started. */
  #seconds = new Map<number, PlainOutcomes>();

  has(attemptId: AttemptId): boolean {
    return this.get(attemptId) !== undefined;
  }

  get(attemptId: AttemptId): Outcome | undefined {
    const time = attemptTime(attemptId);
    const commitTs = this.#seconds.get(secondOf(time))?.get(time, attemptId);
    if (commitTs === undefined) return this.#detailed.get(attemptId);
    return { commitTs, isFree: true, participants: undefined };
  }

  decide(attemptId: AttemptId, outcome: Outcome): void {
    // `PlainOutcomes.add` looks for the attempt in its own table.
    const isPlain = outcome.isFree && outcome.participants === undefined;
    assert(!(isPlain ? this.#detailed.has(attemptId) : this.has(attemptId)), ALREADY_DECIDED);
    this.#put(attemptId, outcome);
  }

  /** Allows the outcome to be forgotten, after all participants have confirmed it. Their spans are no longer needed. */
  free(attemptId: AttemptId): void {
    const outcome = this.#detailed.get(attemptId);
    if (outcome === undefined || outcome.isFree) return;
    this.#detailed.delete(attemptId);
    this.#put(attemptId, { commitTs: outcome.commitTs, isFree: true, participants: undefined });
  }

  #put(attemptId: AttemptId, outcome: Outcome): void {
    if (!outcome.isFree || outcome.participants !== undefined) {
      this.#detailed.set(attemptId, outcome);
      return;
    }
    const time = attemptTime(attemptId);
    const second = secondOf(time);
    let plain = this.#seconds.get(second);
    if (plain?.isShared !== false) {
      // A second usually has about as many commits as the previous one, which saves most of the rehashing.
      plain = plain?.copy() ?? new PlainOutcomes(this.#seconds.get(second - 1)?.count);
      this.#seconds.set(second, plain);
    }
    plain.add(time, attemptId, outcome.commitTs);
  }

  /**
   * Forgets the free outcomes below `horizon`, and returns their number. Plain outcomes are dropped by whole seconds,
   * and held ones oldest first.
   */
  forgetBelow(horizon: Timestamp): number {
    let count = 0;
    for (const [second, plain] of this.#seconds) {
      if (second >= secondOf(horizon)) continue;
      count += plain.count;
      this.#seconds.delete(second);
    }
    const kept: [AttemptId, Outcome][] = [];
    for (const [attemptId, outcome] of this.#detailed) {
      if (attemptTime(attemptId) >= horizon || kept.length === KEPT_SCAN_MAX) break;
      this.#detailed.delete(attemptId);
      if (outcome.isFree || isBroken('TXN-12')) count++;
      else kept.push([attemptId, outcome]);
    }
    // Move the kept outcomes to the end. Some are never freed, and would otherwise block the scan from reaching the
    // rest.
    for (const [attemptId, outcome] of kept) this.#detailed.set(attemptId, outcome);
    return count;
  }

  /** Replaces this table's contents with a copy of `other`. The plain tables are shared, copy-on-write. */
  copyFrom(other: OutcomeTable): void {
    this.#detailed = new Map(other.#detailed);
    this.#seconds = new Map(other.#seconds);
    for (const plain of this.#seconds.values()) plain.isShared = true;
  }

  /**
   * Adds the outcomes of a merged range. If both ranges hold an outcome for an attempt, the longer retention applies.
   */
  addAll(other: OutcomeTable): void {
    for (const [attemptId, outcome] of other.#detailed) {
      const own = this.#detailed.get(attemptId);
      if (own !== undefined) this.#detailed.set(attemptId, withLongerRetention(own, outcome));
      else if (!this.has(attemptId)) this.#detailed.set(attemptId, outcome);
    }
    for (const plain of other.#seconds.values()) {
      for (const [attemptId, commitTs] of plain.entries()) {
        if (this.has(attemptId)) continue;
        this.#put(attemptId, { commitTs, isFree: true, participants: undefined });
      }
    }
  }

  get encodedBytes(): number {
    let bytes = 64 * this.#detailed.size;
    for (const plain of this.#seconds.values()) bytes += plain.encodedBytes;
    return bytes;
  }

  encodeDetailed(out: ByteWriter): void {
    out.varint(this.#detailed.size);
    for (const [attemptId, outcome] of this.#detailed) {
      out.key(attemptId);
      out.f64(outcome.commitTs);
      out.u8((outcome.isFree ? 1 : 0) + (outcome.participants === undefined ? 0 : 2));
      if (outcome.participants !== undefined) writeSpans(out, outcome.participants);
    }
  }

  decodeDetailed(reader: ByteReader): void {
    for (let count = reader.varint(); count > 0; count--) {
      const attemptId = reader.key() as string as AttemptId;
      const commitTs = reader.f64() as Timestamp;
      const flags = reader.u8();
      const participants = (flags & 2) === 0 ? undefined : readSpans(reader);
      this.#put(attemptId, { commitTs, isFree: (flags & 1) !== 0, participants });
    }
  }

  encodePlain(out: ByteWriter): void {
    out.varint(this.#seconds.size);
    for (const [second, plain] of this.#seconds) {
      out.varint(second);
      plain.encode(out);
    }
  }

  decodePlain(reader: ByteReader): void {
    for (let count = reader.varint(); count > 0; count--) {
      this.#seconds.set(reader.varint(), PlainOutcomes.decode(reader));
    }
  }
}

function withLongerRetention(one: Outcome, other: Outcome): Outcome {
  const participants = one.participants ?? other.participants;
  return { commitTs: one.commitTs, isFree: one.isFree && other.isFree, participants };
}

function secondOf(time: Timestamp): number {
  return Math.floor(time / SECOND_TICKS);
}

/** Each row has three numbers: the attempt's time, the rest of its id, and its commit timestamp. */
const COLUMNS = 3;
const ROW_BYTES = COLUMNS * 8;
const ROWS_MIN = threshold('outcome-table.ROWS_MIN', 8, 1);
/** The factor of the node id in `attemptSuffix`. */
const COUNTERS = 2 ** 32;

/** A hash table from attempt id to commit timestamp, stored in typed arrays in insertion order. */
class PlainOutcomes {
  #rows: Float64Array;
  /** Hash index with linear probing. Each slot holds a row number plus one, or 0 if empty. It is at most half full. */
  #index: Int32Array;
  /** The latest attempt time in the table. Most lookups are for a newer attempt, and need no search. */
  #timeMax = 0;
  /** True if several ranges share this table, so that it must be copied before adding to it. */
  isShared = false;
  count = 0;

  constructor(rowsMin = ROWS_MIN.value) {
    let capacity = ROWS_MIN.value;
    while (capacity < rowsMin) capacity *= 2;
    this.#rows = new Float64Array(capacity * COLUMNS);
    this.#index = new Int32Array(capacity * 2);
  }

  get(time: Timestamp, attemptId: AttemptId): Timestamp | undefined {
    if (time > this.#timeMax) return undefined;
    const row = (this.#index[this.#slotOf(time, attemptSuffix(attemptId))] ?? 0) - 1;
    return row < 0 ? undefined : (this.#rows[row * COLUMNS + 2] as Timestamp);
  }

  add(time: Timestamp, attemptId: AttemptId, commitTs: Timestamp): void {
    if (this.count * COLUMNS === this.#rows.length) this.#grow();
    const rest = attemptSuffix(attemptId);
    const slot = this.#slotOf(time, rest);
    if (this.#index[slot] !== 0) throw new InvariantViolation(ALREADY_DECIDED);
    const start = this.count * COLUMNS;
    this.#rows[start] = time;
    this.#rows[start + 1] = rest;
    this.#rows[start + 2] = commitTs;
    this.#index[slot] = ++this.count;
    if (time > this.#timeMax) this.#timeMax = time;
  }

  /** Returns the attempt's slot in the index, or the empty slot where it belongs. */
  #slotOf(time: number, rest: number): number {
    // Mix the bits, because consecutive counters would otherwise fill consecutive slots and make linear probing slow.
    const node = Math.imul(Math.floor(rest / COUNTERS), 0x9e3779b1);
    const mixed = Math.imul((rest >>> 0) ^ node, 0x85ebca6b);
    const rows = this.#rows;
    const mask = this.#index.length - 1;
    for (let at = (mixed ^ (mixed >>> 15)) & mask; ; at = (at + 1) & mask) {
      const start = ((this.#index[at] ?? 0) - 1) * COLUMNS;
      if (start < 0 || (rows[start] === time && rows[start + 1] === rest)) return at;
    }
  }

  *entries(): Generator<[AttemptId, Timestamp]> {
    for (let start = 0; start < this.count * COLUMNS; start += COLUMNS) {
      const [time = 0, rest = 0, commitTs = 0] = this.#rows.subarray(start, start + COLUMNS);
      const node = nodeId(Math.floor(rest / COUNTERS));
      yield [makeAttemptId(time as Timestamp, node, rest % COUNTERS), commitTs as Timestamp];
    }
  }

  #indexRow(row: number): void {
    const time = this.#rows[row * COLUMNS] ?? 0;
    this.#timeMax = Math.max(this.#timeMax, time);
    this.#index[this.#slotOf(time, this.#rows[row * COLUMNS + 1] ?? 0)] = row + 1;
  }

  #grow(): void {
    const rows = new Float64Array(this.#rows.length * 2);
    rows.set(this.#rows);
    this.#rows = rows;
    this.#index = new Int32Array(this.#index.length * 2);
    for (let row = 0; row < this.count; row++) this.#indexRow(row);
  }

  copy(): PlainOutcomes {
    const copy = new PlainOutcomes(0);
    copy.#rows = this.#rows.slice();
    copy.#index = this.#index.slice();
    copy.#timeMax = this.#timeMax;
    copy.count = this.count;
    return copy;
  }

  get encodedBytes(): number {
    return this.count * ROW_BYTES + 32;
  }

  /** Writes the rows in their in-memory layout. This assumes a little-endian machine. */
  encode(out: ByteWriter): void {
    out.varint(this.count);
    out.raw(new Uint8Array(this.#rows.buffer, 0, this.count * ROW_BYTES));
  }

  static decode(reader: ByteReader): PlainOutcomes {
    const count = reader.varint();
    const bytes = reader.raw(count * ROW_BYTES);
    const plain = new PlainOutcomes(count);
    new Uint8Array(plain.#rows.buffer).set(bytes);
    for (let at = 0; at < count * COLUMNS; at++) {
      if (!Number.isSafeInteger(plain.#rows[at]))
        throw new ByteDecodeError('invalid outcome record');
    }
    for (let row = 0; row < count; row++) plain.#indexRow(row);
    plain.count = count;
    return plain;
  }
}
