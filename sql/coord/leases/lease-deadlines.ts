/**
 * What a node knows of the leases of one database, with the time at which each may expire. The times are those of a
 * `LeaseClock`. A timing wheel finds the leases that are due without looking at the others.
 */
import type { Counters } from '../../../base/counters.ts';
import type { Timestamp } from '../../../base/timestamp.ts';

/** A holder may count on one TTL if no node's clock runs faster than the holder's by more than this ratio allows. */
const CLOCK_RATE_RATIO = 0.9;
const SLOT_MS = 10;

/** A lease since its last known write. Each write replaces the object. */
export interface TrackedLease {
  readonly id: bigint;
  /** Undefined if the lease is not live, and only has to be removed. */
  readonly ttlMs: number | undefined;
  readonly isEnded: boolean;
  /** True if a restore has inserted the lease (loaded-leases.ts). */
  readonly isLoaded: boolean;
  /** The node has seen every write of the lease up to this timestamp. */
  readonly seenTs: Timestamp;
  readonly seenMs: number;
  readonly deadlineMs: number;
  /** The number of attempts that have not removed the lease. */
  attempts: number;
  slot: number | undefined;
}

export class LeaseDeadlines {
  readonly #counters: Counters;
  readonly #leases = new Map<bigint, TrackedLease>();
  readonly #slots = new Map<number, Set<TrackedLease>>();
  /** All earlier slots are empty. */
  #nextSlot = 0;

  constructor(counters: Counters) {
    this.#counters = counters;
  }

  get size(): number {
    return this.#leases.size;
  }

  get(id: bigint): TrackedLease | undefined {
    return this.#leases.get(id);
  }

  /** Starts the count of a lease again. */
  track(
    { id, ttlMs, isEnded, isLoaded }: Pick<TrackedLease, 'id' | 'ttlMs' | 'isEnded' | 'isLoaded'>,
    seenTs: Timestamp,
    seenMs: number,
  ): void {
    this.forget(id);
    if (this.#slots.size === 0) this.#nextSlot = Math.floor(seenMs / SLOT_MS);
    const deadlineMs = seenMs + (ttlMs ?? 0) / CLOCK_RATE_RATIO;
    const lease = {
      id,
      ttlMs,
      isEnded,
      isLoaded,
      seenTs,
      seenMs,
      deadlineMs,
      attempts: 0,
      slot: undefined,
    };
    this.#leases.set(id, lease);
    this.#counters.leasesNow++;
    this.schedule(lease, deadlineMs);
  }

  forget(id: bigint): void {
    const lease = this.#leases.get(id);
    if (lease === undefined) return;
    this.#leases.delete(id);
    this.#counters.leasesNow--;
    if (lease.slot === undefined) return;
    const slot = this.#slots.get(lease.slot);
    if (slot?.delete(lease) === true && slot.size === 0) this.#slots.delete(lease.slot);
  }

  clear(): void {
    this.#counters.leasesNow -= this.#leases.size;
    this.#leases.clear();
    this.#slots.clear();
  }

  /** Makes `takeDue` return a lease again at `atMs`, unless it has been written or deleted by then. */
  schedule(lease: TrackedLease, atMs: number): void {
    if (this.#leases.get(lease.id) !== lease) return;
    lease.slot = Math.max(this.#nextSlot, Math.ceil(atMs / SLOT_MS));
    this.#slots.set(lease.slot, (this.#slots.get(lease.slot) ?? new Set()).add(lease));
  }

  takeDue(nowMs: number): TrackedLease[] {
    const due: TrackedLease[] = [];
    for (; this.#nextSlot * SLOT_MS <= nowMs; this.#nextSlot++) {
      for (const lease of this.#slots.get(this.#nextSlot) ?? []) {
        lease.slot = undefined;
        due.push(lease);
      }
      this.#slots.delete(this.#nextSlot);
    }
    return due;
  }
}
