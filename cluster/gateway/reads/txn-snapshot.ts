/**
 * The snapshot of one transaction. It is taken lazily, by a gather at the first read or lock (TXN-1). That first
 * request can often double as the gather. If the session has had a recent conflict, the transaction must pass admission
 * control first (contention-gate.ts). The versions that the snapshot can see are protected from garbage collection
 * until it is closed.
 */
import type { Cancellation } from '../../../base/cancellation.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { isPromise, thenMaybe } from '../../../base/maybe-promise.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { Admission, TxnEnd } from '../contention-gate.ts';
import type { SnapshotRegistration } from './open-snapshots.ts';
import type { TxnServices } from '../txn-services.ts';
import { meterOf } from '../../../base/kv/meter.ts';
import { meterRound } from '../routing/metering.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';

/**
 * How long an exported snapshot stays protected after its transaction has ended. That gives the node of a transaction
 * that has just imported it time to report its own protection (snapshot-floor.ts).
 */
const HANDOVER_MS = 5000;

export interface SnapshotOwner {
  readonly isGated: boolean;
  /** Returns the cancellation of the transaction's current call. */
  readonly cancellation: () => Cancellation;
  /** Tries to take the snapshot with an opening round, when there is no read to begin with. */
  readonly open: () => MaybePromise<Timestamp | undefined>;
  /** Throws if the transaction has ended. */
  readonly live: () => void;
}

export class TxnSnapshot {
  /** See `SessionTxn.holdSnapshot`. */
  isHeld = false;
  readonly #services: Pick<TxnServices, 'clock' | 'hlc' | 'snapshots' | 'gate' | 'env'>;
  readonly #owner: SnapshotOwner;
  #ts: Timestamp | undefined;
  #registration: SnapshotRegistration | undefined;
  #gathering: Promise<Timestamp> | undefined;
  /** The transaction's slot in the contention gate, once it has been admitted. */
  #admission: Admission | undefined;
  #isClosed = false;
  /** Why the snapshot cannot advance. */
  #pinnedBy: 'historical' | 'exported' | undefined;

  constructor(
    services: Pick<TxnServices, 'clock' | 'hlc' | 'snapshots' | 'gate' | 'env'>,
    owner: SnapshotOwner,
  ) {
    this.#services = services;
    this.#owner = owner;
  }

  /** The snapshot timestamp, or undefined if the snapshot has not been taken yet. */
  get ts(): Timestamp | undefined {
    return this.#ts;
  }

  get isGathering(): boolean {
    return this.#gathering !== undefined;
  }

  /**
   * Returns the snapshot timestamp, and takes the snapshot if there is none yet. `byRead` sends a first read whose
   * reply may supply the snapshot, which saves a clock round.
   */
  read(byRead?: () => MaybePromise<Timestamp | undefined>): MaybePromise<Timestamp> {
    return this.#ts ?? this.#gathering ?? this.#gather(byRead);
  }

  /** Takes the snapshot by a gather (TXN-1). Concurrent callers share the result. */
  #gather(byRead?: () => MaybePromise<Timestamp | undefined>): MaybePromise<Timestamp> {
    this.#owner.live();
    const gathering = thenMaybe(this.enter(), () => this.#take(byRead));
    if (!isPromise(gathering)) return this.open(gathering);
    this.#gathering = gathering.then(
      (ts) => {
        this.#gathering = undefined;
        return this.#ts ?? this.open(ts);
      },
      (error: unknown) => {
        this.#gathering = undefined;
        throw error;
      },
    );
    return this.#gathering;
  }

  #take(byRead?: () => MaybePromise<Timestamp | undefined>): MaybePromise<Timestamp> {
    const { clock, hlc } = this.#services;
    this.register();
    if (isBroken('TXN-1')) return hlc.read();
    const meter = meterOf(this.#owner.cancellation());
    return thenMaybe(
      (byRead ?? this.#owner.open)(),
      (ts) => ts ?? meterRound(meter, clock.tryGather()),
    );
  }

  /** Waits for admission by the contention gate, if the transaction is subject to it. */
  enter(): MaybePromise<void> {
    const { isGated, cancellation, live } = this.#owner;
    if (!isGated || this.#admission !== undefined) return undefined;
    return thenMaybe(this.#services.gate.enter(cancellation()), (admission) => {
      if (this.#isClosed) admission.end('abandoned');
      live();
      this.#admission = admission;
    });
  }

  /** Holds back garbage collection for the coming snapshot. Must be called before the gather begins. */
  register(): void {
    if (!this.#isClosed) this.#registration ??= this.#services.snapshots.enter();
  }

  /**
   * Sets the snapshot to a timestamp that the client chose, without a gather. It is protected from garbage collection
   * at once, and not just from the first read.
   */
  choose(ts: Timestamp): void {
    this.register();
    this.open(ts);
    this.#pinnedBy = 'historical';
  }

  /** Takes the snapshot if there is none yet, and keeps it from advancing. */
  pin(): MaybePromise<Timestamp> {
    return thenMaybe(this.read(), (ts) => {
      this.#pinnedBy = 'exported';
      return ts;
    });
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

  open(ts: Timestamp): Timestamp {
    this.#registration?.move(ts);
    return (this.#ts = ts);
  }

  /** Advances the snapshot (TXN-13). Garbage collection stays held back at the original timestamp. */
  move(ts: Timestamp): void {
    this.#ts = ts;
  }

  close(outcome: TxnEnd): void {
    this.#isClosed = true;
    if (this.#pinnedBy !== 'exported') this.#registration?.close();
    else this.#services.env.scheduler.after(HANDOVER_MS, () => this.#registration?.close());
    this.#admission?.end(outcome);
  }
}
