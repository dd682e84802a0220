/**
 * Transfers a node's range leaderships to a peer when the node is unfit to lead. That is the case if:
 * - Its wall clock is far ahead of the others (CLOCK-4). The node also logs a warning.
 * - Its disk is full (disk-monitor.ts).
 * - The peer can reach nodes that this node cannot. Clients of those nodes could not reach a leader here. This happens
 *   only where no relay works.
 */
import type { Logger } from '../../../base/env/env.ts';
import type { ClockGuard } from '../../../cluster/clock/clock-guard.ts';
import type { LeaderManager } from '../../../cluster/placement/leader-manager.ts';
import type { DiskMonitor } from '../../../cluster/space/disk-monitor.ts';
import type { Store } from '../../../cluster/store/store.ts';
import type { PeerEcho } from '../../../cluster/transport/peer-echo.ts';
import type { Transport } from '../../../cluster/transport/transport.ts';

interface FitnessPorts {
  readonly log: Logger;
  readonly guard: ClockGuard;
  readonly echo: PeerEcho;
  readonly maxAheadMs: number;
  readonly transport: Transport;
  readonly store: Store;
  readonly leaders: LeaderManager;
  readonly disks: Pick<DiskMonitor, 'isFull'>;
}

export class LeaderFitnessMonitor {
  readonly #ports: FitnessPorts;
  #wasAhead = false;

  constructor(ports: FitnessPorts) {
    this.#ports = ports;
  }

  check(): void {
    const { log, guard, transport, store, leaders, disks } = this.#ports;
    const aheadMs = guard.aheadMs();
    const isAhead = aheadMs > 0 && (this.#wasAhead || this.#confirmAhead());
    if (isAhead !== this.#wasAhead) {
      const what = isAhead
        ? 'far ahead of the others; transferring leaderships away from this node'
        : 'in sync with the others again';
      log.warn({ aheadMs: Math.round(aheadMs) }, `clock: the wall clock is ${what}`);
    }
    this.#wasAhead = isAhead;
    if (isAhead || disks.isFull) {
      store.transferLeaderships((peer) => !guard.isTooFarAhead(peer));
      return;
    }
    const better = transport.betterConnected();
    if (better.length === 0) leaders.poll();
    else store.transferLeaderships((peer) => better.includes(peer) && !guard.isTooFarAhead(peer));
  }

  /**
   * The guard cannot tell a slow clock from a delayed message, so after a stall all peers seem to be behind. A round
   * trip bounds that error. This starts a measurement, whose result the next check sees.
   */
  #confirmAhead(): boolean {
    const { echo, transport, maxAheadMs } = this.#ports;
    echo.measure();
    const measured = transport.peersUp().flatMap((peer) => echo.distanceTo(peer) ?? []);
    const behind = measured.filter(
      (each) => each.clockAheadMs + each.roundTripMs / 2 < -maxAheadMs,
    );
    return behind.length * 2 > measured.length;
  }
}
