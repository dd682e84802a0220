/**
 * Deadlock detection. While some of its transactions have waited for a moment, a gateway works in rounds:
 *
 * 1. It asks the leaders which transactions block its waiters, with one request for each range (lock-waiters.ts).
 * 2. It sends the answers to all other gateways, as one report.
 * 3. It looks for cycles in the newest reports of all gateways (wait-graph.ts). One search covers all reports that have
 *    arrived since the previous one.
 * 4. Reports are taken at different times, so a cycle in them may never have existed. The gateway of the youngest
 *    transaction sends one message around the cycle, and each edge is checked with its leader. If the message comes
 *    back, that transaction is aborted with 40P01.
 *
 * So the messages of a round do not depend on the number of waiters, and a deadlock costs three more messages for each
 * member of its cycle. They do depend on the number of gateways, so a larger cluster has fewer rounds.
 *
 * A cycle that includes a wait for a reservation is no deadlock, because the leader ends that wait (cycle-rule.ts). It is
 * checked too, since one of its members will probably fail at its commit. A cycle through a turn aborts
 * nothing: the waiter continues without the turn, whose holder is waiting for it (TXN-45).
 *
 * Nor does a cycle through a seal abort anything. A member that is inside a statement releases its seals (TXN-63).
 *
 * Each round also looks for waiters whose blockers are idle (idle-blockers.ts, idle-holders.ts).
 *
 * A workload that has formed one cycle usually forms more, and is blocked until each is found. After a cycle, rounds
 * are therefore frequent at first. They slow down while no further one appears, because their messages take CPU time
 * from all other transactions.
 */
import type { LockWaitGroup } from '../../../base/open-transactions.ts';
import type { Key } from '../../../base/span.ts';
import { must } from '../../../base/assert.ts';
import type { NodeId } from '../../../base/ids.ts';
import { txnNode } from '../../../base/ids.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { Waiter, WaitingTxn } from './lock-waiters.ts';
import { LockWaiters } from './lock-waiters.ts';
import type { Cycle } from './wait-graph.ts';
import type { WaitReport, Confirmation, SentReport } from '../../protocol/bodies/locks.ts';
import { countWaiters, findCycles, hasWaits } from './wait-graph.ts';
import { IdleBlockers } from './idle-blockers.ts';
import { MESSAGES } from '../../protocol/peer-messages.ts';
import type { IdSource } from '../id-source.ts';
import type { LockCensus } from './lock-census.ts';
import type { RangeRouter } from '../routing/range-router.ts';
import type { Transport } from '../../transport/transport.ts';
import type { Env } from '../../../base/env/env.ts';
import type { Trace } from '../../../base/trace.ts';
import type { Cancellation } from '../../../base/cancellation.ts';
import { IdleHolders } from '../seals/idle-holders.ts';
import { SEAL_WAIT } from '../../protocol/seals.ts';

/** The minimum interval between rounds. One round covers all waits. */
const SWEEP_MS = 50;
/**
 * With more peers, all intervals between rounds grow in proportion, up to `STRETCH_MAX` times. A gateway then sends and
 * receives as many reports in a second as with this many. Otherwise the reports would take the CPU time that the lock
 * holders need, and each long wait would cause further ones.
 */
const PEERS_AT_FULL_RATE = 5;
/** A cycle must still be broken within a second (TXN-45). */
const STRETCH_MAX = 5;
/** How long after an idle blocker was found new waiters are checked early. */
const EXPECTS_IDLE_MS = 3000;
/**
 * For `ALERT_MS` after a cycle, the interval is only `ALERT_SHARE` of the time since then. It is at least
 * `ALERT_SWEEP_MS`, plus an allowance for each waiter.
 */
const ALERT_MS = 1200;
const ALERT_SHARE = 1 / 12;
const ALERT_SWEEP_MS = 3;
const ALERT_WAITER_MS = 0.25;
/**
 * The pause after a search for cycles, for each waiter in the graph, up to `SWEEP_MS`. The graph has the waiters of all
 * gateways, so a search for each report would saturate those of a large cluster.
 */
const SEARCH_WAITER_MS = 0.1;
/** A gateway with waiters reports more than once a second. A report older than this is dropped. */
const REPORT_KEPT_MS = 5000;
/** A confirmation that does not return is retried after this time, plus an allowance for each member of the cycle. */
const CONFIRM_MS = 400;
const CONFIRM_MEMBER_MS = 20;

/** What a gateway needs to coordinate locks with the other gateways. */
export interface GatewayLockPorts {
  readonly env: Env;
  readonly self: NodeId;
  readonly router: RangeRouter;
  readonly transport: Transport;
  readonly census: LockCensus;
  readonly peers: () => readonly NodeId[];
  readonly ids: IdSource;
}

export class DeadlockDetector {
  readonly #ports: GatewayLockPorts;
  readonly #waiters: LockWaiters;
  /** The newest report of each gateway that has waiters, including this gateway. */
  readonly #reports = new Map<NodeId, { readonly report: WaitReport; readonly atMs: number }>();
  readonly #idleBlockers: IdleBlockers;
  readonly #idleHolders: IdleHolders;
  #isSweeping = false;
  /** Whether a leader has answered since the last report. */
  #hasNewReplies = false;
  #lastCycleMs = -Infinity;
  /** Until this time, a new waiter is likely to have an idle blocker, because an earlier one had. */
  #expectsIdleUntilMs = -Infinity;
  #hasEarlyRound = false;
  /** `overdue` means that a report has arrived during the pause after a search. */
  #search: 'ready' | 'paused' | 'overdue' = 'ready';

  constructor(ports: GatewayLockPorts) {
    this.#ports = ports;
    this.#waiters = new LockWaiters(ports.env.clock, ports.router, ports.census);
    this.#idleBlockers = new IdleBlockers(ports.transport, ports.census, this.#waiters);
    this.#idleHolders = new IdleHolders(ports.transport, ports.census, this.#waiters);
    ports.transport.register(MESSAGES.deadlockWaits, (body) => this.#onReport(body));
    ports.transport.register(MESSAGES.deadlockConfirm, (body) => void this.#confirm(body));
  }

  /**
   * Registers a transaction as waiting for a lock or a reservation. The detector calls `end` to interrupt the wait.
   * Returns a function that unregisters the waiter. `request` is the token of the waiting request.
   */
  watch(
    txn: WaitingTxn,
    descriptor: RangeDescriptor,
    end: Waiter['end'],
    request?: Cancellation,
    key?: Key,
  ): () => void {
    this.#sweepLater();
    if ((txn.group?.idleness?.listeners.size ?? 0) > 0) this.#checkEarly();
    const waiter = this.#waiters.add(txn, descriptor, end, key);
    const trace = request?.meter?.trace;
    const unansweredCount = trace?.unansweredCount;
    return () => {
      this.#waiters.remove(waiter);
      if (trace === undefined) return;
      if (request?.isCancelled === true) traceInterrupted(trace, waiter, 'canceled');
      else if (trace.unansweredCount !== unansweredCount)
        traceInterrupted(trace, waiter, 'no reply');
    };
  }

  blocked(): readonly LockWaitGroup[] {
    return this.#waiters.blocked();
  }

  /** Holders that block on an idle session one after another would otherwise each delay the queue until a round. */
  #checkEarly(): void {
    const { clock, scheduler } = this.#ports.env;
    if (this.#hasEarlyRound || clock.monotonicMs() >= this.#expectsIdleUntilMs) return;
    this.#hasEarlyRound = true;
    scheduler.after(this.#stretched(this.#shortSweepMs()), () => {
      this.#hasEarlyRound = false;
      this.#startRound();
    });
  }

  #sweepLater(): void {
    if (this.#isSweeping) return;
    this.#isSweeping = true;
    const ms = this.#stretched(Math.min(SWEEP_MS, this.#alertSweepMs()));
    this.#ports.env.scheduler.after(ms, () => this.#sweep());
  }

  #stretched(ms: number): number {
    const stretch = Math.min(STRETCH_MAX, this.#ports.peers().length / PEERS_AT_FULL_RATE);
    return Math.floor(ms * Math.max(1, stretch));
  }

  /** Returns Infinity if there was no recent cycle. */
  #alertSweepMs(): number {
    const calmMs = this.#ports.env.clock.monotonicMs() - this.#lastCycleMs;
    if (calmMs >= ALERT_MS) return Infinity;
    return Math.max(this.#shortSweepMs(), Math.floor(calmMs * ALERT_SHARE));
  }

  #shortSweepMs(): number {
    return ALERT_SWEEP_MS + Math.floor(this.#waiters.count * ALERT_WAITER_MS);
  }

  #sweep(): void {
    this.#isSweeping = false;
    const waiters = this.#waiters;
    // A slow leader does not delay the report of the other leaders' answers.
    if (this.#hasNewReplies || waiters.count === 0) this.#report();
    if (waiters.hasDue(this.#alertSweepMs())) this.#startRound();
    if (waiters.count > 0) this.#sweepLater();
  }

  #startRound(): void {
    this.#waiters.refresh(() => {
      this.#hasNewReplies = true;
      if (!this.#waiters.hasPendingRequests) this.#report();
    });
  }

  #report(): void {
    const { self, peers } = this.#ports;
    this.#hasNewReplies = false;
    if (this.#waiters.count === 0 && !this.#reports.has(self)) return;
    const report: SentReport = { ...this.#waiters.report(), from: self };
    if (!hasWaits(report) && !this.#reports.has(self)) return;
    for (const gateway of peers())
      this.#ports.transport.cast(gateway, MESSAGES.deadlockWaits, report);
    this.#onReport(report);
    void this.#idleHolders.check();
    void this.#idleBlockers.check(this.#newestReports()).then((hasGivenUp) => {
      if (hasGivenUp)
        this.#expectsIdleUntilMs = this.#ports.env.clock.monotonicMs() + EXPECTS_IDLE_MS;
    });
  }

  #newestReports(): WaitReport[] {
    return Array.from(this.#reports.values(), ({ report }) => report);
  }

  #onReport(report: SentReport): void {
    const { env, self } = this.#ports;
    const now = env.clock.monotonicMs();
    if (!hasWaits(report)) this.#reports.delete(report.from);
    else this.#reports.set(report.from, { report, atMs: now });
    for (const [gateway, { atMs }] of this.#reports) {
      if (gateway !== self && now - atMs > REPORT_KEPT_MS) this.#reports.delete(gateway);
    }
    if (this.#search === 'ready') this.#searchCycles();
    else this.#search = 'overdue';
  }

  #searchCycles(): void {
    const { env, self } = this.#ports;
    if (!this.#reports.has(self)) return;
    const now = env.clock.monotonicMs();
    const reports = this.#newestReports();
    this.#pauseSearch(Math.min(SWEEP_MS, Math.floor(countWaiters(reports) * SEARCH_WAITER_MS)));
    for (const cycle of findCycles(reports)) {
      this.#lastCycleMs = now;
      this.#break(cycle, now);
    }
  }

  #pauseSearch(ms: number): void {
    if (ms === 0) return;
    this.#search = 'paused';
    this.#ports.env.scheduler.after(ms, () => {
      const isOverdue = this.#search === 'overdue';
      this.#search = 'ready';
      if (isOverdue) this.#searchCycles();
    });
  }

  /** Starts to break a cycle if its victim waits at this gateway. So only one gateway handles each cycle. */
  #break({ members: cycle, remedy, hasSealWait }: Cycle, nowMs: number): void {
    const victim = must(cycle[0]);
    const waiter = this.#waiters.toward(victim, cycle[1] ?? victim);
    if (waiter?.holders === undefined) return;
    const { number: wait } = waiter;
    // The victim's wait has changed since its report.
    const mayPass = waiter.isForReservation && waiter.harm !== SEAL_WAIT;
    if (remedy !== 'unseal' && mayPass !== (remedy === 'pass')) return;
    const reservationCycle = remedy === 'abort' ? undefined : cycle;
    if (reservationCycle?.join() === waiter.reservationCycle?.join()) {
      if (waiter.confirmingUntilMs > nowMs) return;
      // The cycle has outlasted its check. A wait for a reservation ends without a further confirmation.
      if (remedy === 'pass' && !waiter.isForTurn) {
        this.#waiters.leaveCycle(waiter);
        return;
      }
    }
    waiter.reservationCycle = reservationCycle;
    waiter.remedy = remedy;
    waiter.confirmingUntilMs = nowMs + CONFIRM_MS + cycle.length * CONFIRM_MEMBER_MS;
    const isForReservation = remedy !== 'abort' || hasSealWait;
    void this.#confirm({ rest: [...cycle, victim], length: cycle.length, wait, isForReservation });
  }

  async #confirm({
    rest: [first, ...rest],
    length,
    wait,
    isForReservation = false,
  }: Confirmation): Promise<void> {
    if (first === undefined) return;
    const [next] = rest;
    const waiter =
      next === undefined
        ? this.#waiters.of(first).find(({ number }) => number === wait)
        : this.#waiters.toward(first, next);
    if (waiter === undefined) return;
    if (next === undefined) {
      if (waiter.reservationCycle !== undefined) this.#waiters.leaveCycle(waiter);
      else if (waiter.remedy === 'abort') this.#abort(waiter, length);
    } else if ((await this.#waiters.blockersOf(waiter, isForReservation)).includes(next)) {
      const confirmation: Confirmation = { rest, length, wait, isForReservation };
      if (txnNode(next) === this.#ports.self) void this.#confirm(confirmation);
      else this.#ports.transport.cast(txnNode(next), MESSAGES.deadlockConfirm, confirmation);
    }
  }

  #abort(victim: Waiter, length: number): void {
    this.#ports.env.log.info({ length }, 'txn: deadlock detected; aborting one transaction');
    reached('deadlock: a victim was chosen');
    this.#waiters.interrupt(victim);
  }
}

/** TXN-46: a leader reports a wait with its reply, which a request does not get if it is canceled or its leader changes. */
function traceInterrupted(trace: Trace, waiter: Waiter, cause: string): void {
  const { cycleHolders, isForReservation, isForTurn, harm } = waiter;
  const holders = waiter.holders ?? cycleHolders ?? waiter.lastHolders;
  if (holders === undefined) return;
  const event = trace.add({
    name:
      !isForReservation || isForTurn
        ? 'lock wait'
        : harm === SEAL_WAIT
          ? 'seal wait'
          : 'reservation wait',
    startMs: waiter.sinceMs,
    detail: cycleHolders === undefined ? cause : 'ended to break a cycle',
  });
  trace.finish(event);
  trace.nameBlockers(
    event,
    holders.filter((id) => id !== waiter.txnId),
  );
}
