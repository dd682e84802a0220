/**
 * A leader's read leases (TXN-38). A read lease is a promise that this range's part of a table has no version in an
 * interval of timestamps that ends in the near future. A transaction that only reads the table, and commits within that
 * interval, needs no vote from this range (`read-leases.ts`).
 *
 * A write never waits for a lease. It takes a timestamp above the lease's end, which moves the cluster's clock ahead of
 * real time for a moment. Leases are therefore granted only on tables that have not been written for a while, and that
 * while grows each time a write ends a lease early.
 *
 * No lease ends above the read ceiling, so later leaders keep the promise without knowing of it (RANGE-1).
 */
import { tableIdOf, tableSpan } from '../../../base/kv/keyspace.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Span } from '../../../base/span.ts';
import { spansOverlap } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_MAX, TS_ZERO, addMs, maxTimestamp, minTimestamp } from '../../../base/timestamp.ts';
import type { Write } from '../../protocol/requests.ts';
import type { ReadLeaseReply } from '../../protocol/replies.ts';
import { READ_LEASE_MS } from '../../protocol/requests.ts';
import type { Replica } from '../../replica/replica.ts';
import type { LeaderState } from '../leader-state.ts';
import { threshold } from '../../../base/thresholds.ts';

/** How long a table must be unwritten before its first lease, and the factor and limit by which that grows. */
const UNWRITTEN_MS = 5000;
const UNWRITTEN_FACTOR = 4;
const UNWRITTEN_MAX_MS = 3_600_000;
/** The most tables that a leader watches for read leases. Further tables get none. */
const WATCHED_TABLES_MAX = threshold('read-lease-table.WATCHED_TABLES_MAX', 1000, 1);

interface Watched {
  /** The table has no version above this timestamp, and no pending write. Undefined after a write. */
  since: Timestamp | undefined;
  /** The monotonic time at which `since` was set. */
  sinceMs: number;
  unwrittenMs: number;
  /** The end of the last lease, which outlasts `since`. */
  until: Timestamp;
}

export class ReadLeaseTable {
  readonly #tables = new Map<number, Watched>();

  /** Handles a request for a lease. The first one for a table starts to watch its writes. */
  grant(replica: Replica, leader: LeaderState, tableId: number): ReadLeaseReply {
    const { hlc, env, settings } = replica.host;
    const { readLeaseAfterMs = UNWRITTEN_MS } = settings;
    let table = this.#tables.get(tableId);
    if (table === undefined) {
      if (this.#tables.size >= WATCHED_TABLES_MAX.value) return refusal(UNWRITTEN_MAX_MS);
      table = { since: undefined, sinceMs: 0, unwrittenMs: readLeaseAfterMs, until: TS_ZERO };
      this.#tables.set(tableId, table);
    }
    const nowMs = env.clock.monotonicMs();
    if (table.since === undefined) {
      const isPending = leader.pending.writerOfSpan(tableSpan(tableId), TS_MAX) !== undefined;
      if (isPending) return refusal(table.unwrittenMs);
      table.since = maxTimestamp(hlc.read(), replica.state.maxTs);
      table.sinceMs = nowMs;
    }
    const waitMs = table.sinceMs + table.unwrittenMs - nowMs;
    if (waitMs > 0) return refusal(waitMs);
    // The wall clock, and not the HLC, so that writes cannot push the HLC ever further ahead.
    const wanted = addMs(hlc.wall(), READ_LEASE_MS);
    replica.admitSnapshot(leader, wanted);
    const until = minTimestamp(wanted, replica.state.ceiling);
    table.until = maxTimestamp(table.until, until);
    return { kind: 'readLease', since: table.since, until, retryMs: 0 };
  }

  /** Ends the leases on the tables that a commit writes. Returns the timestamp that the commit must exceed. */
  endFor(writes: readonly Write[], stagedSpans: readonly Span[], now: Timestamp): Timestamp {
    let floor = TS_ZERO;
    for (const table of this.#written(writes, stagedSpans)) {
      if (table.since !== undefined && table.until > now) {
        reached('read lease: ended by a write');
        table.unwrittenMs = Math.min(UNWRITTEN_FACTOR * table.unwrittenMs, UNWRITTEN_MAX_MS);
      }
      table.since = undefined;
      floor = maxTimestamp(floor, table.until);
    }
    return isBroken('TXN-38') ? TS_ZERO : floor;
  }

  /**
   * Ends all leases, because the range's keys or its leader are about to change. Returns the timestamp that the next
   * writes must exceed.
   */
  endAll(): Timestamp {
    let floor = TS_ZERO;
    for (const table of this.#tables.values()) {
      table.since = undefined;
      floor = maxTimestamp(floor, table.until);
    }
    return floor;
  }

  get isEmpty(): boolean {
    return this.#tables.size === 0;
  }

  #written(writes: readonly Write[], stagedSpans: readonly Span[]): Watched[] {
    const written: Watched[] = [];
    for (const { key } of writes) {
      const table = this.#tables.get(tableIdOf(key) ?? -1);
      if (table !== undefined && table !== written.at(-1)) written.push(table);
    }
    for (const [tableId, table] of stagedSpans.length > 0 ? this.#tables : []) {
      if (stagedSpans.some((span) => spansOverlap(span, tableSpan(tableId)))) written.push(table);
    }
    return written;
  }
}

function refusal(retryMs: number): ReadLeaseReply {
  return { kind: 'readLease', since: TS_MAX, until: TS_ZERO, retryMs };
}
