/**
 * Expires the leases of one database. Every node follows the leases and their renewals by a feed, and counts on its own
 * clock, so a new leader does not start again. The leader of the leases' range ends a lease when its time is up. The
 * other nodes step in a little later. A node that acts wrongly is harmless, because the transaction checks COORD-1.
 */
import type { FeedChange } from '../../../base/kv/kv-feed.ts';
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { Timer } from '../../../base/kv/shared-feed/change-source.ts';
import { nextSteadily } from '../../../base/kv/steady-feed.ts';
import { LongWork } from '../../../base/long-work.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { Slots } from '../../../base/slots.ts';
import { spanContains } from '../../../base/span.ts';
import { run, wait, type Steps } from '../../../base/steps.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import { COORD } from '../coord-schema.ts';
import { newestCoordTable } from '../coord-tables.ts';
import { NO_BYTES } from '../keys/key-tables.ts';
import { eachBatch } from '../native-rows.ts';
import { LeaseClock } from './lease-clock.ts';
import { LeaseDeadlines, type TrackedLease } from './lease-deadlines.ts';
import type { LeaseEnder, LeaseTarget } from './lease-ender.ts';
import { isLive, readLease } from './lease-rows.ts';
import { inOwnTransaction, type LeasePorts, type LeaseTables } from './lease-tables.ts';
import { LOADED_TABLE_ID } from './loaded-leases.ts';
import { threshold } from '../../../base/thresholds.ts';

const TICK_MS = 50;
/** Another node waits this long for the leader. It waits longer while leases keep ending, up to the maximum. */
const STEP_IN_MS = 300;
const STEP_IN_MAX_MS = 2000;
/** If more than a few leases are due, the leader gets more time. Other nodes would only repeat its work. */
const BACKLOG = { few: 10, msPerLease: 10, maxMs: 10_000 };
const EXPIRY_BATCH_MAX = threshold('lease-expiry.EXPIRY_BATCH_MAX', 250, 1);
const BATCHES_AT_ONCE = threshold('lease-expiry.BATCHES_AT_ONCE', 16, 1);
/**
 * How long due leases wait for the commits of earlier ones. Concurrent commits queue for etcd's revision row, so a busy
 * node does better with fewer and larger ones.
 */
const GROUP_WAIT_MS = 200;
const CLEANUPS_AT_ONCE = threshold('lease-expiry.CLEANUPS_AT_ONCE', 4, 1);
/** The pause after a failed attempt, which is also the time limit of a cleanup. It doubles up to the maximum. */
const RETRY_MS = 500;
const RETRY_MAX_MS = 60_000;

/** Follows one pair of tables, until the feed fails or the extension is created again. */
export class LeaseExpiry {
  readonly #ports: LeasePorts;
  readonly #ender: LeaseEnder;
  readonly #clock: LeaseClock;
  readonly #deadlines: LeaseDeadlines;
  readonly #work: LongWork;
  readonly #batches = new Slots(BATCHES_AT_ONCE.value);
  readonly #cleanups = new Slots(CLEANUPS_AT_ONCE.value);
  /** The leases that have a row in `coord.lease_renewals`. A direct DELETE of a lease leaves that row behind. */
  readonly #renewed = new Set<bigint>();
  #timer: Timer | undefined;
  #lastEndingMs = 0;
  /** The leases that were last found due, while their commits are running. */
  #group: { readonly startMs: number } | undefined;
  #isLookingUp = false;

  /** `ports.signal` stops the work. */
  constructor(ports: LeasePorts, ender: LeaseEnder) {
    this.#ports = ports;
    this.#ender = ender;
    this.#clock = new LeaseClock(ports.env.clock);
    this.#deadlines = new LeaseDeadlines(ports.env.counters);
    this.#work = new LongWork(ports.env);
  }

  get leaseCount(): number {
    return this.#deadlines.size;
  }

  /** Returns the counted time since the lease's last renewal. */
  ageMs(id: bigint): number {
    const lease = this.#deadlines.get(id);
    return lease === undefined ? 0 : Math.max(0, this.#clock.nowMs() - lease.seenMs);
  }

  /** Returns when the tables have been replaced. It can be called once. */
  async follow(): Promise<void> {
    const { database, signal } = this.#ports;
    try {
      const { tables, after } = await inOwnTransaction(database, signal, (txn, found) =>
        this.#load(txn, found),
      );
      await this.#followFeed(tables, after);
    } finally {
      this.#timer?.cancel();
      this.#deadlines.clear();
    }
  }

  // -- following ----------------------------------------------------------------------------------------------

  *#load(txn: SessionTxn, tables: LeaseTables): Steps<{ tables: LeaseTables; after: Timestamp }> {
    this.#deadlines.clear();
    this.#renewed.clear();
    const ts = yield* wait(txn.pinSnapshot());
    for (const table of [tables.leases, tables.renewals]) {
      yield* eachBatch(txn, table, table.span, (rows) =>
        this.#apply(
          tables,
          rows.map(({ key, value }) => ({ key, value, ts })),
        ),
      );
    }
    return { tables, after: ts };
  }

  async #followFeed(tables: LeaseTables, after: Timestamp): Promise<void> {
    const { database, signal } = this.#ports;
    const spans = [tables.leases.span, tables.renewals.span];
    spans.sort((a, b) => (a.start < b.start ? -1 : 1));
    const feed = database.kv.feed({
      spans,
      after,
      isPrompt: true,
      purpose: 'lease expiry',
      signal,
    });
    const ports = { kv: database.kv, scheduler: this.#ports.env.scheduler };
    try {
      for (let position = after; !this.#areReplaced(tables);) {
        this.#armTimer(tables);
        // No lease expires while the feed stands still.
        const next = this.#deadlines.size > 0 ? nextSteadily(ports, feed, position) : feed.next();
        const { changes, resolved } = await next;
        position = resolved;
        await run(this.#apply(tables, changes));
      }
    } finally {
      feed.close();
    }
  }

  /** Does not wait for the catalog, whose range may be unavailable while that of the leases is not. */
  #areReplaced({ leases }: LeaseTables): boolean {
    const { database, signal } = this.#ports;
    const cached = database.catalogCache.byName(COORD, 'leases');
    if (cached !== undefined)
      return cached.kind !== 'table' || codecOf(cached).prefix !== leases.prefix;
    if (this.#isLookingUp) return false;
    this.#isLookingUp = true;
    void (async () => run(newestCoordTable(database, 'leases', signal)))()
      .catch((error: unknown) => this.#onError(error))
      .finally(() => (this.#isLookingUp = false));
    return false;
  }

  *#apply(tables: LeaseTables, changes: readonly Omit<FeedChange, 'old'>[]): Steps<void> {
    yield* this.#work.yieldNow();
    this.#clock.noteProgress();
    const nowMs = this.#clock.nowMs();
    const { leases, renewals } = tables;
    for (const { key, value, ts } of changes) {
      const table = spanContains(leases.span, key) ? leases : renewals;
      const id = table.readerOf([0])({ key, value: NO_BYTES })[0] as bigint;
      const known = this.#deadlines.get(id);
      const gone = { id, ttlMs: undefined, isEnded: false, isLoaded: false };
      if (table === renewals && value !== undefined) {
        this.#renewed.add(id);
        this.#deadlines.track(known ?? gone, ts, nowMs);
      } else if (table === renewals) {
        this.#renewed.delete(id);
        if (known?.ttlMs === undefined && known?.isEnded !== true) this.#deadlines.forget(id);
      } else if (value !== undefined) {
        const lease = readLease(leases, { key, value });
        const ttlMs = isLive(leases, lease) ? lease.ttlMs : undefined;
        const isLoaded = lease.tableId === LOADED_TABLE_ID;
        this.#deadlines.track({ id, ttlMs, isEnded: lease.isEnded, isLoaded }, ts, nowMs);
      } else {
        this.#lastEndingMs = nowMs;
        if (this.#renewed.has(id)) this.#deadlines.track(gone, ts, nowMs);
        else this.#deadlines.forget(id);
      }
    }
  }

  // -- expiring -----------------------------------------------------------------------------------------------

  #armTimer(tables: LeaseTables): void {
    if (this.#timer !== undefined || this.#deadlines.size === 0) return;
    this.#timer = this.#ports.env.scheduler.after(TICK_MS, () => {
      this.#timer = undefined;
      if (this.#clock.isStalled) return;
      this.#tick(tables);
      this.#armTimer(tables);
    });
  }

  #tick({ leases }: LeaseTables): void {
    const { kv } = this.#ports.database;
    const nowMs = this.#clock.nowMs();
    if (this.#group !== undefined && nowMs < this.#group.startMs + GROUP_WAIT_MS) return;
    const due: TrackedLease[] = [];
    const overdue = this.#deadlines.takeDue(nowMs);
    const { few, msPerLease, maxMs } = BACKLOG;
    const backlogMs = Math.min(Math.max(0, overdue.length - few) * msPerLease, maxMs);
    for (const lease of overdue) {
      const isLeader = kv.leaderOf(leases.primaryKey([lease.id])) === kv.nodeId;
      if (nowMs < (isLeader ? lease.deadlineMs : this.#stepInMs(lease) + backlogMs)) {
        this.#deadlines.schedule(lease, nowMs + (lease.isEnded ? RETRY_MS : 0));
      } else if (lease.isEnded)
        void this.#attempt([lease], this.#cleanups, () => this.#cleanUp(lease));
      else due.push(lease);
    }
    if (due.length > 0) void this.#expireGroup(due, nowMs);
  }

  async #expireGroup(due: readonly TrackedLease[], startMs: number): Promise<void> {
    const group = (this.#group = { startMs });
    const attempts: Promise<void>[] = [];
    for (let at = 0; at < due.length; at += EXPIRY_BATCH_MAX.value) {
      const batch = due.slice(at, at + EXPIRY_BATCH_MAX.value);
      attempts.push(this.#attempt(batch, this.#batches, () => this.#expire(batch)));
    }
    await Promise.all(attempts);
    if (this.#group === group) this.#group = undefined;
  }

  #stepInMs({ deadlineMs, isEnded }: TrackedLease): number {
    if (isEnded) return deadlineMs + RETRY_MAX_MS;
    const quietMs = Math.max(deadlineMs, this.#lastEndingMs) + STEP_IN_MS;
    return Math.min(quietMs, deadlineMs + STEP_IN_MAX_MS);
  }

  /** After a successful attempt, the feed removes the leases before their retry is due. */
  async #attempt(
    leases: readonly TrackedLease[],
    slots: Slots,
    work: () => Promise<void>,
  ): Promise<void> {
    await slots.run(work).catch((error: unknown) => this.#onError(error));
    const nowMs = this.#clock.nowMs();
    for (const lease of leases) {
      this.#deadlines.schedule(lease, nowMs + retryMs(lease));
      if (lease.isEnded) lease.attempts++;
    }
  }

  async #cleanUp(lease: TrackedLease): Promise<void> {
    if (!this.#isDue(lease)) return;
    await this.#ender.cleanUp(this.#targetOf(lease), retryMs(lease), this.#ports.signal);
  }

  async #expire(batch: readonly TrackedLease[]): Promise<void> {
    const { signal, env } = this.#ports;
    const isLoading = batch.some(({ isLoaded }) => isLoaded) && (await this.#ports.isLoadRunning());
    const due = batch.filter((lease) => this.#isDue(lease) && !(isLoading && lease.isLoaded));
    if (due.length === 0) return;
    const targets = due.map((lease) => this.#targetOf(lease));
    const count = await this.#ender.end(targets, signal);
    env.counters.leasesExpired += count;
  }

  #targetOf(lease: TrackedLease): LeaseTarget {
    return {
      id: lease.id,
      shouldEnd: (_stored, writtenTs) => {
        if (isBroken('COORD-1')) return true;
        // COORD-1: a renewal or a new grant that this node has not counted from has a higher timestamp.
        if (writtenTs <= lease.seenTs) return this.#isDue(lease);
        return false;
      },
    };
  }

  /** A lease that was due is not any more if the feed has turned out to be stalled. */
  #isDue(lease: TrackedLease): boolean {
    return this.#deadlines.get(lease.id) === lease && this.#clock.nowMs() >= lease.deadlineMs;
  }

  #onError(error: unknown): void {
    if (!isTransient(error) && !this.#ports.signal.aborted)
      this.#ports.warn('could not expire leases', error);
  }
}

/** Whether background work failed only because a range is unavailable, or the extension has just been dropped. */
export function isTransient(error: unknown): boolean {
  if (error instanceof SqlError) return error.sqlState === SQLSTATE.UNDEFINED_OBJECT;
  return error instanceof KvError;
}

function retryMs({ attempts }: TrackedLease): number {
  return Math.min(RETRY_MS * 2 ** attempts, RETRY_MAX_MS);
}
