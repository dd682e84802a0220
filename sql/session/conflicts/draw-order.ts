/**
 * Keeps the sequence numbers and clock readings of a transaction in order with the rows that it reads (TXN-27), and
 * likewise its id (XID-4).
 *
 * Such a value is *drawn* at one moment, but the snapshot can be taken or moved later. It may then contain rows with
 * later values, which no serial execution would show. A transaction can notice that if it scans a column in which it
 * also stores the value, as in a ledger that reads its newest entry. Those scans must be unchanged since the value was
 * drawn. Readers of an outbox order whole transactions by their ids, so the id must be in order with every read.
 */
import { must } from '../../../base/assert.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import { ReadConflict } from '../../../base/kv/kv-errors.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_MAX, minTimestamp } from '../../../base/timestamp.ts';
import type { SequenceDescriptor } from '../../catalog/descriptors.ts';
import { microsOf } from '../../exec/session-env.ts';
import type { MessageTime, Moment } from '../state/message-time.ts';
import type { Draws } from './draws.ts';
import { noDraws } from './draws.ts';
import { UsedColumns } from './used-columns.ts';
import type { ReadSelection } from '../../../base/kv/selected-reads.ts';

/** A conflict that only new values can resolve. */
export class OutdatedDraws extends ReadConflict {}

export class OutdatedId extends OutdatedDraws {}

interface CheckedBlock {
  readonly txn: SessionTxn;
  readonly isExplicit: boolean;
  readonly catalog: { readonly hasChanged: boolean };
  readonly versions: { hasHighestId(ts: Timestamp): Promise<boolean> } | undefined;
}

type Snapshot = Pick<SessionTxn, 'snapshotTime'>;

const EVERY_READ: ReadSelection = { includes: () => true };

export class DrawOrder {
  /** It is immutable, so it also serves as a mark. A rerun that draws new values replaces it. */
  draws: Draws;
  readonly uses = new UsedColumns();
  /** Counts the readings of any clock, including `now()`. */
  timeUses = 0;
  #now: { readonly start: Moment; readonly micros: bigint } | undefined;

  constructor(start: Moment) {
    this.draws = noDraws(start);
  }

  get hasDrawn(): boolean {
    return this.draws.firstTs !== TS_MAX || this.hasId;
  }

  get hasTime(): boolean {
    return this.draws.nowTs !== TS_MAX;
  }

  get hasId(): boolean {
    return this.draws.idTs !== TS_MAX;
  }

  /**
   * Returns `now()`. Its first use fixes it at the start of the transaction, or at the time of `snapshot` if that is
   * later. So it is never later than the snapshot (TXN-52).
   */
  now(snapshot: Snapshot | undefined, clock: Pick<MessageTime, 'read'>): bigint {
    this.timeUses++;
    if (this.draws.nowTs === TS_MAX) this.#fixNow(snapshot, clock);
    const { start } = this.draws;
    if (this.#now?.start !== start) this.#now = { start, micros: microsOf(start.ms) };
    return this.#now.micros;
  }

  #fixNow(snapshot: Snapshot | undefined, clock: Pick<MessageTime, 'read'>): void {
    const { clockTs, sequences, firstTs, idTs } = this.draws;
    let { start } = this.draws;
    const time = snapshot?.snapshotTime;
    if (time !== undefined && time.ts > start.ts) {
      // The wall clock may have been set back, and `now()` must not be later than the readings that follow it.
      const { ms: presentMs, dateOffsetMs } = clock.read();
      const snapshotMs = isBroken('TXN-52') ? presentMs : time.ms + dateOffsetMs;
      const ms = Math.max(Math.min(snapshotMs, presentMs), start.ms);
      start = { ms, ts: time.ts, dateOffsetMs };
    }
    const nowTs = start.ts;
    this.draws = { start, nowTs, clockTs, sequences, firstTs: minTimestamp(firstTs, nowTs), idTs };
  }

  noteClock(ts: Timestamp): void {
    const { draws } = this;
    if (ts >= draws.clockTs) return;
    this.draws = { ...draws, clockTs: ts, firstTs: minTimestamp(draws.firstTs, ts) };
  }

  /** `ts` is the node's clock before it asks for the values. Any later value is then committed above `ts`. */
  noteSequence(sequence: SequenceDescriptor, ts: Timestamp, values: readonly bigint[]): void {
    const { start, nowTs, clockTs, sequences: known, firstTs, idTs } = this.draws;
    const [first = 0n, last = 0n] = [values[0], values.at(-1)];
    const earlier = known.find((each) => each.sequence.id === sequence.id);
    const sequences =
      earlier === undefined
        ? [...known, { sequence, ts, first, last }]
        : known.map((each) => (each === earlier ? { ...each, last } : each));
    this.draws = { start, nowTs, clockTs, sequences, firstTs: minTimestamp(firstTs, ts), idTs };
  }

  noteId(idTs: Timestamp): void {
    this.draws = { ...this.draws, idTs };
  }

  forgetId(): void {
    this.noteId(TS_MAX);
  }

  /**
   * Forgets the sequence numbers and clock readings. Only a transaction without a snapshot starts again at the present.
   * Any other gets its new time from its snapshot (TXN-52).
   */
  forgetValues(
    time: Pick<MessageTime, 'renew'>,
    { snapshotTs }: Pick<SessionTxn, 'snapshotTs'>,
  ): void {
    const start = snapshotTs === undefined ? time.renew() : this.draws.start;
    this.draws = { ...noDraws(start), idTs: this.draws.idTs };
  }

  /** Returns false if `check` has nothing to do, which is the common case. */
  mayBeOutdated(txn: Pick<SessionTxn, 'snapshotTs'>): boolean {
    return this.hasId || this.#scansAfterDraw(txn);
  }

  #scansAfterDraw({ snapshotTs }: Pick<SessionTxn, 'snapshotTs'>): boolean {
    return this.uses.hasReads && snapshotTs !== undefined && snapshotTs > this.draws.firstTs;
  }

  /** Throws `OutdatedDraws` if the transaction has read rows that are too new for its id, or for a value that it stores. */
  *check(block: CheckedBlock): Steps<void> {
    const { txn } = block;
    if (isBroken('TXN-27')) return;
    if (this.hasId) yield* this.#checkId(block);
    if (!this.#scansAfterDraw(txn)) return;
    for (const [ts, selection] of yield* this.uses.scansToCheck(this.draws, txn)) {
      const conflict = yield* wait(txn.findChangedRead(selection, ts));
      if (conflict === undefined) continue;
      reached('draws: a scan was newer than a drawn value');
      txn.reservations.noteOutdatedDraws(conflict.key);
      throw new OutdatedDraws(conflict.key, conflict.statement, conflict.read, conflict.tableIds);
    }
  }

  *#checkId({ txn, isExplicit, catalog, versions }: CheckedBlock): Steps<void> {
    // An online schema change consists of several transactions, and catches up with later ones by design.
    if (!txn.hasWrites || (catalog.hasChanged && !isExplicit)) return;
    // This runs the deferred updates, which would otherwise read the newest rows during the commit.
    yield* wait(txn.view());
    const conflict = yield* wait(txn.findChangedRead(EVERY_READ, this.draws.idTs));
    if (conflict === undefined) return;
    if (yield* wait(versions?.hasHighestId(must(txn.snapshotTs)))) return;
    throw new OutdatedId(conflict.key, conflict.statement, conflict.read, conflict.tableIds);
  }
}
