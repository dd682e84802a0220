/**
 * Tells leaders whether a transaction that holds reservations is busy, idle or has ended (TXN-22, TXN-45).
 *
 * During a statement, the transaction reports progress, and in a longer pause its idle time. A leader cannot take
 * silence for idleness, because reservations must outlast a stall of this node.
 */
import type { Env, Timer } from '../../../base/env/env.ts';
import type { IdleListener, Idleness } from '../../../base/idleness.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import type { Grants } from '../locks/grants.ts';
import type { RangeRouter } from '../routing/range-router.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import { ignoreKvError } from '../../../base/kv/kv-errors.ts';
import { IDLE_MIN_MS, SILENCE_MS } from '../../protocol/reservations.ts';

/** Leaders are told that a holder makes progress after this part of its timeout. */
const PROGRESS_SHARE = 0.25;
/** The shortest interval between those reports during one statement. */
const REPORT_MIN_MS = 50;

/** The fields of a `reserve` request that gives up a transaction's reservations in one range. */
export const WITHDRAWAL = {
  claims: [],
  action: 'withdraw',
  timeoutMs: 0,
  waitMaxMs: 0,
  readTs: TS_MAX,
  reach: undefined,
} as const;

interface ReportPorts {
  readonly env: Env;
  readonly router: RangeRouter;
}

export class HolderReports implements IdleListener {
  /** True once the transaction has been idle for so long that a leader may have dropped its reservations. */
  hasTimedOut = false;
  readonly #ports: ReportPorts;
  readonly #grants: Grants;
  readonly #idleness: Idleness | undefined;
  /** The ranges that may have reservations of the transaction, each with the time when its leader last heard of it. */
  readonly #ranges = new Map<number, number>();
  /** Those ranges as they were at the request. Reservations outlast splits and merges (TXN-43). */
  readonly #asked = new Set<RangeDescriptor>();
  #timeoutMs = 0;
  #idleReportMs = -Infinity;
  #timer: Timer | undefined;

  constructor(ports: ReportPorts, grants: Grants) {
    this.#ports = ports;
    this.#grants = grants;
    this.#idleness = grants.group?.idleness;
    grants.reservations = this;
  }

  /** Records a request before it is sent, because the leader may grant it even if the reply is lost. */
  noteRequest(range: RangeDescriptor, timeoutMs: number): void {
    this.#timeoutMs = Math.min(timeoutMs, this.#timeoutMs || timeoutMs);
    this.#asked.add(range);
    this.#ranges.set(range.rangeId, this.#ports.env.clock.monotonicMs());
    // The deadlock detector finds a holder's session through the census.
    this.#grants.enterCensus();
    this.#idleness?.listeners.add(this);
    this.#reportLater();
  }

  /** Records that a range has inherited reservations of the transaction (lock-census.ts). */
  noteHeldAt(rangeId: number): void {
    if (!this.#ranges.has(rangeId)) this.#ranges.set(rangeId, -Infinity);
  }

  #followSplits(): void {
    for (const asked of this.#asked)
      for (const { rangeId } of this.#ports.router.covering(asked))
        if (rangeId !== asked.rangeId && !this.#ranges.has(rangeId))
          this.#ranges.set(rangeId, -Infinity);
  }

  /** Reports to the leaders that have not heard of the transaction for a while. Call it when a statement begins. */
  report(): void {
    if (this.#ranges.size === 0) return;
    this.#reportLater();
    this.#followSplits();
    if (this.checkIdle()) return;
    const { env, router } = this.#ports;
    const now = env.clock.monotonicMs();
    for (const [rangeId, contactMs] of this.#ranges) {
      if (now - contactMs < this.#intervalMs) continue;
      this.#ranges.set(rangeId, now);
      const generation = router.byId(rangeId)?.generation ?? 0;
      router.cast({ kind: 'progress', rangeId, generation, txnId: this.#grants.txnId });
      this.#locate(rangeId).catch(ignoreKvError);
    }
  }

  /** A report gets no reply, so it would not notice that the reservations have moved to another leader or range. */
  async #locate(rangeId: number): Promise<void> {
    const { router } = this.#ports;
    const range = router.byId(rangeId);
    const reply =
      range && (await router.send(range, { kind: 'describe' }, { timeoutMs: this.#timeoutMs }));
    if (reply?.kind === 'described') router.learn([reply.descriptor, ...reply.neighbours]);
  }

  checkIdle(): boolean {
    const idleMs = this.#timeoutMs;
    if ((this.#idleness?.ms ?? 0) < idleMs) return false;
    this.#reportIdle(idleMs);
    return true;
  }

  #reportIdle(idleMs: number): void {
    // The leader's count runs on between two reports.
    this.hasTimedOut ||= idleMs + this.#intervalMs >= this.#timeoutMs;
    const { env, router } = this.#ports;
    const now = env.clock.monotonicMs();
    // After a cycle, the deadlock detector asks every few milliseconds.
    if (now - this.#idleReportMs < REPORT_MIN_MS) return;
    this.#idleReportMs = now;
    for (const rangeId of this.#ranges.keys()) {
      this.#ranges.set(rangeId, -Infinity);
      const generation = router.byId(rangeId)?.generation ?? 0;
      router.cast({ kind: 'idle', rangeId, generation, txnId: this.#grants.txnId, idleMs });
    }
  }

  /** A waiter's timeout may be shorter than the holder's. */
  get #intervalMs(): number {
    return Math.min(this.#timeoutMs, IDLE_MIN_MS) * PROGRESS_SHARE;
  }

  #reportLater(): void {
    const pauseMs = Math.max(REPORT_MIN_MS, this.#intervalMs);
    this.#timer ??= this.#ports.env.scheduler.after(pauseMs, () => {
      this.#adoptLockRanges();
      this.#timer = undefined;
      const phase = this.#idleness?.phase();
      if (phase === 'running' || phase === 'paused') this.report();
      else this.#reportPause();
    });
  }

  /** The report is repeated, because it may be lost or its leader may change. */
  #reportPause(): void {
    const idleMs = Math.floor(this.#idleness?.ms ?? SILENCE_MS);
    this.#followSplits();
    this.#reportIdle(idleMs);
    if (idleMs < SILENCE_MS) this.#reportLater();
  }

  /** Records that a one-phase commit has released the reservations in its range. */
  noteReleased(rangeId: number): void {
    this.#ranges.delete(rangeId);
  }

  /** A leader that has only locks of the transaction would otherwise count its idle time from each reader's arrival. */
  #adoptLockRanges(): void {
    const { router } = this.#ports;
    if (this.#ranges.size === 0) return;
    const idleMs = Math.floor(this.#idleness?.ms ?? 0);
    for (const rangeId of this.#grants.rangeIds) {
      if (this.#ranges.has(rangeId)) continue;
      this.#ranges.set(rangeId, -Infinity);
      const generation = router.byId(rangeId)?.generation ?? 0;
      router.cast({ kind: 'idle', rangeId, generation, txnId: this.#grants.txnId, idleMs });
    }
  }

  /** Gives up the reservations, and leaves the transaction's locks alone. */
  withdraw(): void {
    const { router } = this.#ports;
    const { txnId } = this.#grants;
    for (const rangeId of this.#ranges.keys()) {
      const generation = router.byId(rangeId)?.generation ?? 0;
      router.cast({ kind: 'reserve', rangeId, generation, txnId, ...WITHDRAWAL });
    }
  }

  /** Releases the reservations. */
  end(): void {
    this.#followSplits();
    for (const rangeId of this.#ranges.keys())
      this.#ports.router.castRelease(rangeId, this.#grants.txnId);
    this.#ranges.clear();
    this.#idleness?.listeners.delete(this);
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}
