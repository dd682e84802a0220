/** Checks that leases last as long as their holders were promised, that they end, and that nothing outlives them. */
import { reached } from '../../../../../base/sim-hooks/probe.ts';
import type { SimClient } from '../../client.ts';
import { requireThat, shown, type CoordRun } from './coord-run.ts';
import type { TableHistory } from './table-history.ts';

/** The slowest lawful clock of a holder runs at this fraction of the fastest node's rate. */
const LAWFUL_RATE_RATIO = 0.9;
/** The time in which a healed cluster must remove all leases. */
const EXPIRY_MAX_MS = 30_000;
const POLL_MS = 1000;

interface LeaseRow {
  readonly id: bigint;
  readonly ended: boolean;
}

/** What clients know of a lease. The times are virtual. */
export interface HeldLease {
  readonly id: bigint;
  readonly ttlMs: number;
  /** When the last successful grant or renewal was sent. */
  renewedMs: number;
  /** When a client was first told that the lease has ended. */
  refusedMs?: number;
  /** When a revocation was first sent. */
  revokedMs?: number;
}

export class LeaseChecker {
  readonly #run: CoordRun;
  readonly #leases: TableHistory<LeaseRow>;

  constructor(run: CoordRun) {
    this.#run = run;
    this.#leases = run.table('coord.leases');
  }

  granted(id: bigint, ttlMs: number, sentMs: number): HeldLease {
    const lease = { id, ttlMs, renewedMs: sentMs };
    this.#run.defer(() => this.#checkDuration(lease));
    return lease;
  }

  /** Pauses until about the time of the expiry, so that the holder's next call races with it. */
  oversleep({ renewedMs, ttlMs }: HeldLease, extraMs = 0): Promise<void> {
    const { context, random, nowMs } = this.#run;
    const lateMs = extraMs + random.int(-20, this.#run.pick([80, 800]));
    return context.pause(renewedMs + ttlMs / LAWFUL_RATE_RATIO + lateMs - nowMs);
  }

  /** Requires that the leases of a table's rows are live after every commit. */
  checkOwned(table: TableHistory<{ lease: bigint | null }>): void {
    this.#run.defer(() => {
      for (const { ts } of [...table.changes, ...this.#leases.changes]) {
        const leases = this.#leases.rowsAt(ts).filter(({ ended }) => !ended);
        const orphan = table
          .rowsAt(ts)
          .find(({ lease }) => lease !== null && !leases.some(({ id }) => id === lease));
        const problem = `${table.name} has a row of an ended lease at ${ts}: ${shown(orphan)}`;
        requireThat(orphan === undefined, problem);
      }
    });
  }

  async awaitExpiry(client: SimClient): Promise<void> {
    const query = 'SELECT id FROM coord.leases UNION SELECT lease FROM coord.lease_renewals';
    for (let waitedMs = 0; ; waitedMs += POLL_MS) {
      const left = await client.query(query);
      if (left.length === 0) return;
      const problem = `the abandoned leases ${left.join(', ')} remain after all faults have ended`;
      requireThat(waitedMs < EXPIRY_MAX_MS, problem);
      await this.#run.context.pause(POLL_MS);
    }
  }

  #checkDuration({ id, ttlMs, renewedMs, refusedMs, revokedMs }: HeldLease): void {
    const end = this.#leases.changes.find(({ old }) => old?.id === id);
    requireThat(end !== undefined, `lease ${id} was granted, but its grant has not committed`);
    const endedMs = Math.min(end?.appliedMs ?? 0, refusedMs ?? Infinity);
    if (endedMs >= (revokedMs ?? Infinity)) return;
    reached('coord: a lease expired');
    const rates = this.#run.context.cluster.machines.map(({ clock }) => clock.rate);
    const promisedMs = ttlMs / (LAWFUL_RATE_RATIO * Math.max(...rates));
    requireThat(
      endedMs >= renewedMs + promisedMs,
      `lease ${id} ended at ${endedMs.toFixed(0)} ms, but a renewal or grant that was sent at ` +
        `${renewedMs.toFixed(0)} ms had promised ${promisedMs.toFixed(0)} ms more`,
    );
  }
}
