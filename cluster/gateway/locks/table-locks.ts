/**
 * Takes the table locks of one transaction (TXN-49). A table lock is a lock on the table's schema fence in each of its
 * ranges. All waiting happens in the queue of the first range, so a table of many ranges behaves like a table of one.
 *
 * 1. Try the first range, and then all others at once. On an idle table, that is all.
 * 2. Otherwise release those locks, and announce the request to all gateways (parent-locks.ts). Their open writers get a
 *    shared lock in the first range, and later writers will queue there.
 * 3. Wait in the first range. Nothing is held meanwhile, so the open writers can use any range.
 * 4. Lock the other ranges, where only the releases of finished writers are outstanding.
 *
 * An announcement can miss a writer, for example at a gateway that does not reply. Step 4 then fails, and the request
 * returns to step 2. It keeps no part of the table during a long wait, so it cannot deadlock with that writer. But a
 * stream of missed writers would starve it, so it finally waits range by range, and leaves cycles to the detector.
 */
import { must } from '../../../base/assert.ts';
import { Cancellation } from '../../../base/cancellation.ts';
import { TABLES_SPAN, tableIdOf, tableSpan } from '../../../base/kv/keyspace.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { LockOptions } from '../../../base/kv/kv-txn.ts';
import { excludes } from '../../../base/kv/lock-strength.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key } from '../../../base/span.ts';
import { spanContains } from '../../../base/span.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { LockedReply } from '../../protocol/replies.ts';
import type { Footprint } from '../footprint.ts';
import type { TxnSnapshot } from '../reads/txn-snapshot.ts';
import { PARALLEL_RANGES_MAX, atKey, byRange, placeSpan } from '../routing/by-range.ts';
import type { TxnContext } from '../txn.ts';
import type { TxnLocks } from './txn-locks.ts';
import { threshold } from '../../../base/thresholds.ts';

type Txn = TxnContext<'env' | 'router' | 'parentLocks' | 'contention'> & {
  readonly snapshot: Pick<TxnSnapshot, 'ts' | 'read' | 'advance' | 'isPinned'>;
  readonly footprint: Pick<Footprint, 'reads' | 'grants' | 'fences' | 'mark'>;
  movedError(changedKey: Key): Error;
};

/** The timeout of step 1. NOWAIT would not do, because it waits for commits without a place in the queue. */
const TRY_MS = 1;
/** The timeout of step 4. It doubles after each failure, so that it comes to cover a slow network. */
const RELEASE_MS = 50;
/** After this many failures of step 4, the request waits range by range. */
const FAILURES_MAX = threshold('table-locks.FAILURES_MAX', 4, 1);

interface LockedFence {
  readonly range: RangeDescriptor;
  readonly reply: LockedReply;
}

export class TableLocks {
  readonly #txn: Txn;
  readonly #locks: TxnLocks;
  #giveUp: Cancellation | undefined;

  constructor(txn: Txn, locks: TxnLocks) {
    this.#txn = txn;
    this.#locks = locks;
  }

  /** Implements `KvTxn.lockTable`. */
  async lockTable(tableId: number, options: LockOptions): Promise<void> {
    const { snapshot, footprint } = this.#txn;
    await snapshot.read();
    await this.#locks.confirmBefore([]);
    const locked =
      options.wait === 'block'
        ? await this.#waitUnlessIdle(tableId, options)
        : await this.#lockOthers(tableId, await this.#lockFirst(tableId, options), options);
    if (locked === undefined)
      throw new KvError('lock_not_available', 'could not obtain lock on table');
    await this.#advance(locked, options);
    footprint.reads.addTable(tableId);
  }

  /** Moves the snapshot past the table's previous writers. */
  async #advance({ range, reply }: LockedFence, options: LockOptions): Promise<void> {
    const { snapshot, footprint } = this.#txn;
    if (options.strength === 'key share') {
      // A reader such as pg_dump can go on at its snapshot, where the table still has its older schema.
      if (!snapshot.isPinned && reply.newestTs > must(snapshot.ts))
        await snapshot.advance(reply.hlc);
    } else if (
      options.mayKeepSnapshot === true &&
      footprint.reads.spans().some(({ start }) => isOfTables(start))
    ) {
      const key = (await snapshot.advance(reply.hlc))?.key;
      // Only a restart can get past a change of the catalog.
      if (key !== undefined && !isOfTables(key)) throw this.#txn.movedError(key);
    } else await this.#locks.onLocked(range, reply);
  }

  /** Takes a shared lock in the table's queue. It changes neither the snapshot nor the read set. */
  async waitForTable(tableId: number, options: LockOptions): Promise<void> {
    await this.#locks.confirmBefore([]);
    const { reply } = await this.#lockFirst(tableId, options);
    // Only an ordinary lock request would notice what the previous holder has changed.
    if (reply.hasWaited) this.#locks.optimistic.stop();
  }

  /** Waits for the lock on a fence that has refused the commit. The shared lock stays, and protects the next attempt. */
  async waitAtCommit(fence: Key): Promise<void> {
    reached('prepare: waited for a schema change');
    const { footprint, services } = this.#txn;
    const tableId = must(tableIdOf(fence));
    const written = [...footprint.fences.planned(), ...footprint.fences.bumps()];
    const options = this.#countdown({
      strength: written.some((each) => each.tableId === tableId) ? 'share' : 'key share',
      wait: 'block',
      timeoutMs: this.#txn.options.lockTimeoutMs?.() ?? 0,
    });
    // The last statement cannot be restarted, so a change to what it read must be reported as a conflict.
    footprint.mark();
    await this.waitForTable(tableId, options());
    if (!spanContains(services.router.find(fence), tableSpan(tableId).start))
      await this.#lockAt(fence, tableId, options());
  }

  /** Implements `LockOptions.isIdleTimeout`. */
  async #waitUnlessIdle(tableId: number, options: LockOptions): Promise<LockedFence> {
    const { env } = this.#txn.services;
    const idleness = this.#txn.options.group?.idleness;
    if (options.isIdleTimeout !== true || idleness === undefined)
      return this.#waitForAll(tableId, options);
    const giveUp = (this.#giveUp = new Cancellation());
    const sinceMs = env.clock.monotonicMs();
    const listener = {
      checkIdle: (): boolean => {
        const waitedMs = env.clock.monotonicMs() - sinceMs;
        if (Math.min(waitedMs, idleness.blockerMs) >= options.timeoutMs) giveUp.cancel();
        return giveUp.isCancelled;
      },
    };
    idleness.listeners.add(listener);
    try {
      return await this.#waitForAll(tableId, { ...options, timeoutMs: 0 });
    } catch (error) {
      if (!giveUp.isCancelled) throw error;
      throw new KvError('lock_timeout', 'canceling statement due to lock timeout');
    } finally {
      idleness.listeners.delete(listener);
      this.#giveUp = undefined;
    }
  }

  async #waitForAll(tableId: number, asked: LockOptions): Promise<LockedFence> {
    const { txnId, services, footprint } = this.#txn;
    const { count } = footprint.grants;
    const options = this.#countdown(asked);
    const release = async (): Promise<void> => {
      footprint.grants.releaseSince(count);
      await footprint.grants.whenUnlocked();
    };
    const announces = excludes(asked.strength, 'share') && !isBroken('TXN-49');
    if (announces) {
      const brief = { ...asked, timeoutMs: TRY_MS };
      const first = await this.#lockFirst(tableId, brief).catch(ignoreRefusal);
      // Only their gateways know of deferred updates. A new table has no fence yet, and no writers.
      const isNew = first?.reply.rows[0]?.value === undefined;
      const seemsIdle =
        first !== undefined && (isNew || !services.contention.defersUpdates(tableId));
      const locked = seemsIdle ? await this.#lockOthers(tableId, first, brief) : undefined;
      if (locked !== undefined) return locked;
      if (first !== undefined) await release();
    }
    try {
      for (let failures = 0; ; failures++) {
        if (announces) await services.parentLocks.notify({ tableId, txnId, isGranted: false });
        const first = await this.#lockFirst(tableId, options());
        if (failures === FAILURES_MAX.value)
          return await this.#lockInOrder(tableId, first, options);
        const timeoutMs = RELEASE_MS * 2 ** failures;
        const busy: Key[] = [];
        const locked = await this.#lockOthers(tableId, first, { ...asked, timeoutMs }, busy);
        if (locked !== undefined) return locked;
        await release();
        if (failures === 0) continue;
        // Two announcements have missed the writer. This wait shows it to the deadlock detector.
        await this.#lockAt(must(busy[0]), tableId, options());
        await release();
      }
    } finally {
      if (announces) void services.parentLocks.notify({ tableId, txnId, isGranted: true });
    }
  }

  /** Returns a function that gives the options for the next of several waits, which share one `lock_timeout`. */
  #countdown(options: LockOptions): () => LockOptions {
    if (options.timeoutMs === 0) return () => options;
    const { clock } = this.#txn.services.env;
    const endMs = clock.monotonicMs() + options.timeoutMs;
    return () => ({ ...options, timeoutMs: Math.max(1, endMs - clock.monotonicMs()) });
  }

  /**
   * Locks the ranges after the first, and returns the reply with the highest clock. Returns undefined if some ranges
   * refuse, and adds their start keys to `busy`.
   */
  async #lockOthers(
    tableId: number,
    first: LockedFence,
    options: LockOptions,
    busy: Key[] = [],
  ): Promise<LockedFence | undefined> {
    const rest = { start: first.range.end, end: tableSpan(tableId).end };
    let newest = first;
    const visit = async (range: RangeDescriptor): Promise<boolean> => {
      if (busy.length > 0) return true;
      try {
        const locked = await this.#request(range, tableId, options, true);
        if (locked === undefined) return false;
        if (locked.reply.hlc > newest.reply.hlc) newest = locked;
      } catch (error) {
        ignoreRefusal(error);
        busy.push(range.start);
      }
      return true;
    };
    if (rest.start < rest.end)
      await byRange(this.#txn.services.router, [rest], placeSpan, visit, PARALLEL_RANGES_MAX.value);
    return busy.length === 0 ? newest : undefined;
  }

  /** Like `#lockOthers`, but waits in each range, and keeps the earlier ones meanwhile. */
  async #lockInOrder(
    tableId: number,
    first: LockedFence,
    options: () => LockOptions,
  ): Promise<LockedFence> {
    let newest = first;
    for (let last = first; last.range.end < tableSpan(tableId).end;) {
      last = await this.#lockAt(last.range.end, tableId, options());
      if (last.reply.hlc > newest.reply.hlc) newest = last;
    }
    return newest;
  }

  #lockFirst(tableId: number, options: LockOptions): Promise<LockedFence> {
    return this.#lockAt(tableSpan(tableId).start, tableId, options);
  }

  async #lockAt(key: Key, tableId: number, options: LockOptions): Promise<LockedFence> {
    return atKey(this.#txn.services.router, key, (range) => this.#request(range, tableId, options));
  }

  /** Returns undefined if the range has split or merged. */
  async #request(
    range: RangeDescriptor,
    tableId: number,
    options: LockOptions,
    isBrief = options.timeoutMs === TRY_MS,
  ): Promise<LockedFence | undefined> {
    const wanted = {
      keys: [],
      fences: [],
      fenceLocks: [tableId],
      options,
      isBrief,
      giveUp: this.#giveUp,
    };
    const reply = await this.#locks.request(range, wanted);
    if (reply !== undefined) this.#locks.keepGrant(reply.grant, range);
    return reply && { range, reply };
  }
}

function isOfTables(key: Key): boolean {
  return key >= TABLES_SPAN.start;
}

function ignoreRefusal(error: unknown): undefined {
  const code = error instanceof KvError ? error.code : undefined;
  if (code !== 'lock_timeout' && code !== 'lock_not_available') throw error;
}
