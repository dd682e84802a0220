/**
 * A gateway's read leases (TXN-38). Many transactions write one range and read a table in another that seldom changes,
 * such as a list of products. That range would have to vote on each of them, and would turn each commit into a
 * two-phase commit. Its leader therefore promises that the table has no version between two timestamps
 * (`read-lease-table.ts`). A transaction whose snapshot and commit both lie between them leaves the range out.
 *
 * A gateway without a replica of the range also caches the rows that it reads under a lease (`leased-rows.ts`).
 *
 * A gateway asks for a lease in the background when transactions keep reading a table, and renews it only while they
 * do.
 */
import type { Env } from '../../../base/env/env.ts';
import { tableIdOf, tableSpan } from '../../../base/kv/keyspace.ts';
import { LruCache } from '../../../base/lru-cache.ts';
import type { Key, Span } from '../../../base/span.ts';
import { spanCovers, spanHasAll } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_MAX, TS_ZERO, addMs, minTimestamp } from '../../../base/timestamp.ts';
import type { Hlc } from '../../clock/hlc.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import { READ_LEASE_MS } from '../../protocol/requests.ts';
import type { PrepareRequest } from '../../protocol/requests.ts';
import type { RangeRouter } from '../routing/range-router.ts';
import type { NodeId } from '../../../base/ids.ts';
import type { TableFence } from '../../../base/kv/kv-txn.ts';
import { type LeasedRead, LeasedRows } from './leased-rows.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A lease is renewed when this much of it is left, and no commit relies on it in its last moments. */
const RENEW_MS = 0.6 * READ_LEASE_MS;
const MARGIN_MS = 0.2 * READ_LEASE_MS;
/** The shortest time between two requests for one lease. */
const REQUEST_PAUSE_MS = 200;
/** The most pairs of a range and a table for which a gateway keeps a read lease, or waits for one. */
const READ_LEASES_MAX = threshold('read-leases.READ_LEASES_MAX', 10_000, 1);

/** The range's part of the table, with its schema fence, has no version above `since` and at or below `until`. */
interface ReadLease {
  since: Timestamp;
  until: Timestamp;
  lastUseMs: number;
  nextRequestMs: number;
}

interface LeasePorts {
  readonly self: NodeId;
  readonly env: Env;
  readonly hlc: Hlc;
  readonly router: RangeRouter;
  readonly isEnabled: boolean;
  /** The memory for cached rows. */
  readonly rowBytesMax: number;
}

export class ReadLeases {
  readonly rows: LeasedRows;
  readonly #ports: LeasePorts;
  readonly #leases = new LruCache<string, ReadLease>(READ_LEASES_MAX.value);

  constructor(ports: LeasePorts) {
    this.#ports = ports;
    this.rows = new LeasedRows(ports.rowBytesMax);
  }

  /** Returns a read of one table's keys as a read under a lease, or undefined if `rows` must not serve it. */
  leasedRead(
    descriptor: RangeDescriptor,
    keys: readonly Key[],
    { ts, fences }: { readonly ts: Timestamp; readonly fences: readonly TableFence[] },
  ): LeasedRead | undefined {
    const { self, isEnabled } = this.#ports;
    const fence = fences.length === 1 ? fences[0] : undefined;
    if (fence === undefined || descriptor.replicas.includes(self) || !isEnabled) return undefined;
    if (!spanHasAll(tableSpan(fence.tableId), keys)) return undefined;
    const { since, until } = this.#use(descriptor, fence.tableId);
    return since <= ts && ts <= until
      ? { keys, ts, version: fence.version, since, until }
      : undefined;
  }

  /**
   * Returns the timestamp up to which a prepare's reads are valid without its vote. Returns undefined if one of them
   * lies under no lease.
   */
  validUntil(
    range: RangeDescriptor,
    { reads, fences, readTs }: Pick<PrepareRequest, 'reads' | 'fences' | 'readTs'>,
  ): Timestamp | undefined {
    if (!this.#ports.isEnabled) return undefined;
    const tables = new Set(fences);
    for (const read of reads) {
      const tableId = onlyTableOf(read);
      if (tableId === undefined) return undefined;
      tables.add(tableId);
    }
    const leases = Array.from(tables, (tableId) => this.#use(range, tableId));
    const soon = addMs(this.#ports.hlc.read(), MARGIN_MS);
    if (leases.length === 0 || leases.some(({ since, until }) => since > readTs || until <= soon))
      return undefined;
    return leases.reduce((lowest, { until }) => minTimestamp(lowest, until), TS_MAX);
  }

  /** Returns whether leases show that the reads have no version between two timestamps. It requests none. */
  covers(range: RangeDescriptor, reads: readonly Span[], from: Timestamp, to: Timestamp): boolean {
    return reads.every((read) => {
      const tableId = onlyTableOf(read);
      const lease = tableId === undefined ? undefined : this.#leases.get(nameOf(range, tableId));
      return lease !== undefined && lease.since <= from && to <= lease.until;
    });
  }

  #use(descriptor: RangeDescriptor, tableId: number): ReadLease {
    const { env, hlc } = this.#ports;
    const nowMs = env.clock.monotonicMs();
    const name = nameOf(descriptor, tableId);
    let lease = this.#leases.get(name);
    if (lease === undefined) {
      lease = { since: TS_MAX, until: TS_ZERO, lastUseMs: -Infinity, nextRequestMs: 0 };
      this.#leases.set(name, lease);
    }
    const isBusy = nowMs - lease.lastUseMs < RENEW_MS;
    lease.lastUseMs = nowMs;
    const isDue = nowMs >= lease.nextRequestMs && lease.until < addMs(hlc.read(), RENEW_MS);
    // Generation 0 marks a guessed descriptor.
    if (isBusy && isDue && descriptor.generation > 0)
      void this.#request(descriptor, tableId, lease);
    return lease;
  }

  async #request(descriptor: RangeDescriptor, tableId: number, lease: ReadLease): Promise<void> {
    const { env, router } = this.#ports;
    lease.nextRequestMs = Infinity;
    const options = { timeoutMs: READ_LEASE_MS };
    const sent = await router.sendOnce(descriptor, { kind: 'readLease', tableId }, options);
    const reply = sent.kind === 'reply' && sent.reply.kind === 'readLease' ? sent.reply : undefined;
    const pauseMs = Math.max(reply?.retryMs ?? READ_LEASE_MS, REQUEST_PAUSE_MS);
    lease.nextRequestMs = env.clock.monotonicMs() + pauseMs;
    if (reply === undefined) return;
    lease.since = reply.since;
    lease.until = reply.until;
  }
}

function nameOf({ rangeId, generation }: RangeDescriptor, tableId: number): string {
  return `${rangeId}/${generation}/${tableId}`;
}

function onlyTableOf(read: Span): number | undefined {
  const tableId = tableIdOf(read.start);
  return tableId !== undefined && spanCovers(tableSpan(tableId), read) ? tableId : undefined;
}
