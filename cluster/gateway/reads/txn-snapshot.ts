/**
 * The snapshot of one transaction: taken by a gather when something is first read or locked (TXN-1), unless the first
 * request for rows or locks brings it, and past the gate where the session has lost lately (contention-gate.ts).
 * Nothing that it sees is forgotten until it is closed.
 */
import type { Cancellation } from '../../../src/base/cancellation.ts';
import type { MaybePromise } from '../../../src/base/maybe-promise.ts';
import { isPromise, thenMaybe } from '../../../src/base/maybe-promise.ts';
import { isBroken } from '../../../src/base/mutant.ts';
import type { Timestamp } from '../../../src/base/timestamp.ts';
import type { Admission, TxnEnd } from '../contention-gate.ts';
import type { SnapshotPlace } from './open-snapshots.ts';
import type { TxnServices } from '../txn-services.ts';
import { meterOf } from '../../../src/kv/meter.ts';
import { meterRound } from '../metering.ts';

export interface SnapshotOwner {
  readonly isGated: boolean;
  /** Of the present call. */
  readonly cancellation: () => Cancellation;
  /** Throws when the transaction has ended. */
  readonly live: () => void;
}

export class TxnSnapshot {
  readonly #services: Pick<TxnServices, 'clock' | 'hlc' | 'snapshots' | 'gate'>;
  readonly #owner: SnapshotOwner;
  #ts: Timestamp | undefined;
  #place: SnapshotPlace | undefined;
  #gathering: Promise<Timestamp> | undefined;
  /** What the gate has given, once it has let the transaction in. */
  #admission: Admission | undefined;
  #isClosed = false;

  constructor(
    services: Pick<TxnServices, 'clock' | 'hlc' | 'snapshots' | 'gate'>,
    owner: SnapshotOwner,
  ) {
    this.#services = services;
    this.#owner = owner;
  }

  /** Undefined: there is none yet. */
  get ts(): Timestamp | undefined {
    return this.#ts;
  }

  get isGathering(): boolean {
    return this.#gathering !== undefined;
  }

  /** `byRead`: reads something first, whose answer may bring the snapshot. */
  read(byRead?: () => MaybePromise<Timestamp | undefined>): MaybePromise<Timestamp> {
    return this.#ts ?? this.#gathering ?? this.#gather(byRead);
  }

  /** TXN-1, when it is first needed. */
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
    this.expect();
    if (isBroken('TXN-1')) return hlc.read();
    const meter = meterOf(this.#owner.cancellation());
    return thenMaybe(byRead?.(), (ts) => ts ?? meterRound(meter, clock.tryGather()));
  }

  /** Passes the gate, if there is one to pass. */
  enter(): MaybePromise<void> {
    const { isGated, cancellation, live } = this.#owner;
    if (!isGated || this.#admission !== undefined) return undefined;
    return thenMaybe(this.#services.gate.enter(cancellation()), (admission) => {
      if (this.#isClosed) admission.end('abandoned');
      live();
      this.#admission = admission;
    });
  }

  /** Before a snapshot is asked for. */
  expect(): void {
    if (!this.#isClosed) this.#place ??= this.#services.snapshots.enter();
  }

  /** Without a gather: a time that the client has said. Not only from the first read on is it to be kept. */
  choose(ts: Timestamp): void {
    this.expect();
    this.open(ts);
  }

  open(ts: Timestamp): Timestamp {
    this.#place?.move(ts);
    return (this.#ts = ts);
  }

  /** To a later one (TXN-13): its place stays where it was. */
  move(ts: Timestamp): void {
    this.#ts = ts;
  }

  close(outcome: TxnEnd): void {
    this.#isClosed = true;
    this.#place?.close();
    this.#admission?.end(outcome);
  }
}
