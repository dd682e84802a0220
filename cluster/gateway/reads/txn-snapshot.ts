/**
 * The snapshot of one transaction. `read` takes it on first use, by a gather (TXN-1). The transaction's first request
 * can double as that gather, or travel beside it. `advance` moves it to a later timestamp at which all reads are still
 * valid (TXN-13).
 *
 * The versions that the snapshot can see are protected from garbage collection until it is closed.
 */
import { must, assert } from '../../../base/assert.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { isPromise, thenMaybe } from '../../../base/maybe-promise.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { TS_ZERO, type Timestamp } from '../../../base/timestamp.ts';
import type { SnapshotRegistration } from './open-snapshots.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { Change, RevalidatingTxn } from './revalidation.ts';
import { revalidate, revalidateReads } from './revalidation.ts';
import { type Key, pointSpan } from '../../../base/span.ts';
import type { SnapshotTime } from '../../../base/kv/kv-txn.ts';
import { type GatherStart, type SnapshotReadings, isTimeBehind, timeOf } from './snapshot-time.ts';
import type { TxnContext } from '../txn.ts';
import type { AccessExecutor } from '../access/access-executor.ts';

type Txn = TxnContext<'env' | 'hlc' | 'snapshots'> &
  RevalidatingTxn & {
    readonly access: Pick<AccessExecutor, 'open' | 'gather'>;
    readonly waitCount: number;
  };

/**
 * How long an exported snapshot stays protected after its transaction has ended. That gives the node of a transaction
 * that has just imported it time to report its own protection (snapshot-floor.ts).
 */
const HANDOVER_MS = 5000;

/** Sends a transaction's first request. Returns a gather at which its reply is valid, or undefined if it has none. */
export type Opener = () => MaybePromise<Timestamp | undefined>;

export class TxnSnapshot {
  /** See `SessionTxn.holdSnapshot`. */
  isHeld = false;
  /** See `SessionTxn.guardSnapshot`. */
  guards: readonly Key[] | undefined;
  /** Undefined for a historical snapshot, and until there is a snapshot. */
  readings: SnapshotReadings | undefined;
  readonly #txn: Txn;
  /** The snapshot timestamp, or undefined if the snapshot has not been taken yet. Only `#set` assigns it. */
  ts: Timestamp | undefined;
  #registration: SnapshotRegistration | undefined;
  #gathering: Promise<Timestamp> | undefined;
  #isClosed = false;
  /** Why the snapshot cannot advance. */
  #pinnedBy: 'historical' | 'exported' | undefined;
  #wasExported = false;

  constructor(txn: Txn) {
    this.#txn = txn;
    const { asOf } = txn.options;
    if (asOf === undefined) return;
    this.#registration = txn.services.snapshots.enter();
    this.#set(asOf);
    this.#pinnedBy = 'historical';
  }

  get time(): SnapshotTime | undefined {
    return this.readings && timeOf(this.#txn.services.hlc, must(this.ts), this.readings);
  }

  get isTimeBehind(): boolean {
    const { services, waitCount } = this.#txn;
    const { readings } = this;
    return (
      readings !== undefined && isTimeBehind(services.hlc, this.ts ?? TS_ZERO, readings, waitCount)
    );
  }

  /** Reads the clocks. Call this before a gather to which the snapshot is to move. */
  readClocks(): GatherStart {
    const { env, hlc } = this.#txn.services;
    return { wallMs: env.clock.wallMs(), ts: hlc.read(), waitCount: this.#txn.waitCount };
  }

  /** Call this when a new timestamp for the snapshot has arrived. */
  readingsAfter(gather: GatherStart, hasMoved = false): SnapshotReadings {
    return { gather, hasMoved, learnedMs: this.#txn.services.env.clock.wallMs() };
  }

  /** Garbage collection stays held back at the first timestamp. */
  #set(ts: Timestamp, readings?: SnapshotReadings): Timestamp {
    this.readings = readings;
    if (this.ts === undefined) this.#registration?.move(ts);
    return (this.ts = ts);
  }

  /** Returns the snapshot, and takes it if there is none yet. Concurrent callers share the first one's result. */
  read(open?: Opener): MaybePromise<Timestamp> {
    return this.ts ?? this.#gathering ?? this.#take(open);
  }

  #take(open: Opener | undefined): MaybePromise<Timestamp> {
    this.#txn.checkActive();
    const gather = this.readClocks();
    const gathering = this.#gather(open);
    if (!isPromise(gathering))
      return this.#set(gathering, { gather, hasMoved: false, learnedMs: gather.wallMs });
    return (this.#gathering = gathering.then(
      (ts) => this.#set(ts, this.readingsAfter(gather)),
      (error: unknown) => {
        this.#gathering = undefined;
        throw error;
      },
    ));
  }

  #gather(open: Opener | undefined): MaybePromise<Timestamp> {
    const txn = this.#txn;
    const { hlc, snapshots } = txn.services;
    // Garbage collection must be held back before the gather begins.
    if (!this.#isClosed) this.#registration ??= snapshots.enter();
    if (isBroken('TXN-1')) return hlc.read();
    const opened = open === undefined ? txn.access.open() : open();
    return thenMaybe(opened, (ts) =>
      ts === undefined ? this.#gatherByClock() : this.#whenRightsChecked(ts),
    );
  }

  #gatherByClock(): MaybePromise<Timestamp> {
    const gathering = this.#txn.access.gather();
    if (this.#txn.options.rights === undefined) return gathering;
    return thenMaybe(gathering, (ts) => this.#whenRightsChecked(ts));
  }

  /** ACCESS-1: the gather has brought the mark of every revocation that was acknowledged before it began. */
  #whenRightsChecked(ts: Timestamp): MaybePromise<Timestamp> {
    return this.#txn.options.rights?.afterGather()?.then(() => ts) ?? ts;
  }

  /**
   * Moves the snapshot to `to`, or returns the change that prevents it. With `isValidated`, a leader has already checked
   * all reads. If `to` comes from a gather, `gather` is its start. Throws if the snapshot is pinned.
   */
  advance(
    to: Timestamp,
    isValidated = false,
    gather?: GatherStart,
  ): MaybePromise<Change | undefined> {
    this.requireMovable();
    // TXN-13: a result describes the present snapshot.
    if (this.isHeld) return { key: undefined };
    const from = must(this.ts);
    assert(to >= from, 'a snapshot cannot move backwards');
    const readings = this.readingsAfter(gather ?? must(this.readings).gather, gather === undefined);
    const guarded = this.guards && revalidate(this.#txn, this.guards.map(pointSpan), from, to);
    const checked = isValidated
      ? guarded
      : thenMaybe(guarded, (change) => change ?? revalidateReads(this.#txn, from, to));
    return thenMaybe(checked, (change) => {
      assert(this.ts === from, 'the snapshot moved while its reads were validated');
      if (change === undefined) this.#set(to, readings);
      return change;
    });
  }

  /** Only a replay may call this, because it replaces the reads too. */
  replace(
    ts: Timestamp,
    isHeld: boolean,
    guards: readonly Key[] | undefined,
    readings: SnapshotReadings | undefined,
  ): void {
    this.guards = guards;
    this.#set(ts, readings);
    this.isHeld = isHeld;
  }

  /** Takes the snapshot if there is none yet, and keeps it from advancing. */
  pin(): MaybePromise<Timestamp> {
    return thenMaybe(this.read(), (ts) => {
      this.#pinnedBy = 'exported';
      this.#wasExported = true;
      return ts;
    });
  }

  /** Call this after the last statement. No result depends on the snapshot any more, so it may advance again. */
  release(): void {
    this.isHeld = false;
    this.guards = undefined;
    if (this.#pinnedBy === 'exported') this.#pinnedBy = undefined;
  }

  get isPinned(): boolean {
    return this.#pinnedBy !== undefined;
  }

  requireMovable(): void {
    if (this.#pinnedBy === undefined) return;
    const subject =
      this.#pinnedBy === 'historical'
        ? 'a historical read'
        : 'a transaction that has exported its snapshot';
    throw new KvError('conflict', `${subject} cannot advance to a newer snapshot`);
  }

  close(): void {
    this.#isClosed = true;
    if (!this.#wasExported) this.#registration?.close();
    else this.#txn.services.env.scheduler.after(HANDOVER_MS, () => this.#registration?.close());
  }
}
