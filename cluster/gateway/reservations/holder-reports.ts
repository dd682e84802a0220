/**
 * Tells leaders whether a transaction that holds reservations is busy, idle or has ended (TXN-22, TXN-45).
 *
 * A leader takes silence for idleness, so nothing is sent between statements. During a statement, the transaction
 * reports progress. If it turns out to have been idle for its timeout, it says so, and leaders do not wait once more.
 */
import type { Env, Timer } from '../../../base/env/env.ts';
import type { IdleListener, Idleness } from '../../../base/kv/idleness.ts';
import { SINCE } from '../../../base/version.ts';
import type { Grants } from '../locks/grants.ts';
import type { RangeRouter } from '../routing/range-router.ts';

/** Leaders are told that a holder makes progress after this part of its timeout. */
const PROGRESS_SHARE = 0.25;
/** The shortest interval between those reports during one statement. */
const REPORT_MIN_MS = 50;

interface ReportPorts {
  readonly env: Env;
  readonly router: RangeRouter;
  readonly version: { readonly current: number };
}

export class HolderReports implements IdleListener {
  readonly #ports: ReportPorts;
  readonly #grants: Grants;
  readonly #idleness: Idleness | undefined;
  /** The ranges that may have reservations of the transaction, each with the time when its leader last heard of it. */
  readonly #ranges = new Map<number, number>();
  #timeoutMs = 0;
  #timer: Timer | undefined;

  constructor(ports: ReportPorts, grants: Grants) {
    this.#ports = ports;
    this.#grants = grants;
    this.#idleness = grants.group?.idleness;
  }

  /** Records a request before it is sent, because the leader may grant it even if the reply is lost. */
  noteRequest(rangeId: number, timeoutMs: number): void {
    this.#timeoutMs = timeoutMs;
    this.#ranges.set(rangeId, this.#ports.env.clock.monotonicMs());
    // The deadlock detector finds a holder's session through the census.
    this.#grants.enterCensus();
    this.#idleness?.listeners.add(this);
    this.#reportLater();
  }

  /** Reports to the leaders that have not heard of the transaction for a while. Call it when a statement begins. */
  report(): void {
    if (this.#ranges.size === 0) return;
    this.#reportLater();
    if (this.checkIdle()) return;
    const { env, router } = this.#ports;
    const now = env.clock.monotonicMs();
    for (const [rangeId, contactMs] of this.#ranges) {
      if (now - contactMs < this.#timeoutMs * PROGRESS_SHARE) continue;
      this.#ranges.set(rangeId, now);
      const generation = router.byId(rangeId)?.generation ?? 0;
      router.cast({ kind: 'progress', rangeId, generation, txnId: this.#grants.txnId });
    }
  }

  checkIdle(): boolean {
    const idleMs = this.#timeoutMs;
    if ((this.#idleness?.ms ?? 0) < idleMs) return false;
    const { router, version } = this.#ports;
    if (version.current < SINCE.idleHolders) return true;
    for (const rangeId of this.#ranges.keys()) {
      this.#ranges.set(rangeId, -Infinity);
      const generation = router.byId(rangeId)?.generation ?? 0;
      router.cast({ kind: 'idle', rangeId, generation, txnId: this.#grants.txnId, idleMs });
    }
    return true;
  }

  #reportLater(): void {
    const pauseMs = Math.max(REPORT_MIN_MS, this.#timeoutMs * PROGRESS_SHARE);
    this.#timer ??= this.#ports.env.scheduler.after(pauseMs, () => {
      this.#timer = undefined;
      const phase = this.#idleness?.phase();
      if (phase === 'running' || phase === 'paused') this.report();
    });
  }

  /** Records that a one-phase commit has released the reservations in its range. */
  noteReleased(rangeId: number): void {
    this.#ranges.delete(rangeId);
  }

  /** Releases the reservations. */
  end(): void {
    for (const rangeId of this.#ranges.keys())
      this.#ports.router.castRelease(rangeId, this.#grants.txnId);
    this.#ranges.clear();
    this.#idleness?.listeners.delete(this);
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}
