/**
 * A lease-based failure detector for sessions that hold advisory locks (`KvAdvisoryLock`). While a session's node is reachable,
 * that node reports whether the session still exists. A node with advisory locks also sends heartbeats to the
 * acceptors. It is presumed dead once a majority of them has not heard from it for `SILENT_MS`. Before that can happen,
 * the node ends those sessions itself: it does so when no majority has acknowledged a heartbeat for `LEASE_MS`.
 *
 *   owner's node   heartbeat ─── heartbeat ✕ partition ─── after LEASE_MS: ends its sessions
 *   a majority     received ──── received ──────────────────────────── after SILENT_MS: presumes it dead
 *
 * Any two majorities intersect. So the majority that presumes the node dead includes an acceptor that received the last
 * heartbeat on which the node relies. So a session normally ends before its lock is granted again. That assumes that the
 * node's clock keeps running. Commits do not rely on it, because they verify their locks (advisory-lock-holder.ts).
 *
 * A machine that was suspended learns from the first heartbeat replies that it was presumed dead. After a change of
 * acceptors, no node is presumed dead for `SILENT_MS`, because the new acceptors may have missed heartbeats that the
 * old ones acknowledged.
 */
import type { NodeId, TxnId } from '../../../base/ids.ts';
import { txnNode } from '../../../base/ids.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Env } from '../../../base/env/env.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { Acceptors } from '../../clock/acceptors.ts';
import { allAcceptors, isQuorum } from '../../clock/acceptors.ts';
import type { QuorumClock } from '../../clock/quorum-clock.ts';
import type { Transport } from '../../transport/transport.ts';
import { MESSAGES } from '../../protocol/peer-messages.ts';

const HEARTBEAT_MS = 1000;
const LEASE_MS = 6000;
const SILENT_MS = 9000;
const ROUND_RETRY_MS = 500;
/**
 * A new advisory lock requires a heartbeat this recent to be acknowledged, so that the lease lasts until the next one.
 * Heartbeats stop while the node has neither advisory locks nor a registration.
 */
const FRESH_MS = 2 * HEARTBEAT_MS;
/** How many heartbeat rounds are tried before a request for an advisory lock fails as `unavailable`. */
const ROUNDS_MAX = 5;

export interface MonitoredLock {
  /** Set for the node's registration (advisory-lock-announcer.ts), which belongs to no session. */
  readonly isRegistration?: true;
  /** Called when this node can no longer guarantee the lock. The session must end. */
  onLost(): void;
  /** Called when another session has found the lock, but no entry for it in the lock table. */
  onMissed(): void;
}

interface Suspicion {
  /** Identifies the acceptor's process. Each process counts from 0. */
  readonly epoch: number | undefined;
  /** How many times that process has presumed this node dead. */
  readonly count: number;
  /** The monotonic time at which a count was last seen to rise. */
  readonly sinceMs: number;
}

export class AdvisoryLockMonitor {
  readonly #env: Env;
  readonly #self: NodeId;
  readonly #clock: QuorumClock;
  /** The acceptor set that was last observed, and the monotonic time when it was first observed. */
  #known: { readonly acceptors: Acceptors; readonly sinceMs: number };
  readonly #transport: Transport;
  readonly #locks = new Map<TxnId, MonitoredLock>();
  /** The send time of the last heartbeat that a majority acknowledged. The node's lease runs from this time. */
  #leaseStartMs = Number.NEGATIVE_INFINITY;
  #isHeartbeatScheduled = false;
  readonly #suspicions = new Map<NodeId, Suspicion>();
  /**
   * State for the acceptor role: when this process started, when each peer's last heartbeat arrived, and how often each
   * peer was presumed dead.
   */
  readonly #startMs: number;
  readonly #lastContactMs = new Map<NodeId, number>();
  readonly #presumedDeadCounts = new Map<NodeId, number>();

  constructor(ports: { env: Env; self: NodeId; clock: QuorumClock; transport: Transport }) {
    const { env, self, clock, transport } = ports;
    this.#env = env;
    this.#self = self;
    this.#clock = clock;
    // The acceptors may have changed just before this process started. Treat them as new unless they have never
    // changed.
    const sinceMs = clock.acceptors.generation === 0 ? -Infinity : env.clock.monotonicMs();
    this.#known = { acceptors: clock.acceptors, sinceMs };
    this.#transport = transport;
    this.#startMs = env.clock.monotonicMs();
    transport.register(MESSAGES.holdBeat, (_, { from }) => {
      this.#lastContactMs.set(from, env.clock.monotonicMs());
      return this.#presumedDeadCounts.get(from) ?? 0;
    });
    transport.register(MESSAGES.holdThere, (body) => this.#confirmHeld(body));
    transport.register(MESSAGES.holdSilent, (body) => this.#presumeDeadIfSilent(body));
  }

  /**
   * Registers an advisory lock, which this node's heartbeats keep alive from now on. Throws `unavailable` if no
   * majority acknowledges a heartbeat.
   */
  async enter(txnId: TxnId, hold: MonitoredLock): Promise<void> {
    for (let rounds = 0; !this.tryEnter(txnId, hold); rounds++) {
      if (rounds === ROUNDS_MAX) throw partitionedError();
      if (rounds > 0) await this.#env.scheduler.sleep(ROUND_RETRY_MS);
      await this.#round();
    }
  }

  /** Like `enter`, but returns false if that needs a heartbeat. */
  tryEnter(txnId: TxnId, hold: MonitoredLock): boolean {
    if (!this.#hasLease(FRESH_MS)) return false;
    this.#locks.set(txnId, hold);
    this.#scheduleHeartbeat();
    return true;
  }

  has(txnId: TxnId): boolean {
    return this.#locks.has(txnId);
  }

  /** Whether a session holds, acquires or releases a lock. */
  get hasSessions(): boolean {
    return this.#sessionCount > 0;
  }

  get #sessionCount(): number {
    return [...this.#locks.values()].filter(({ isRegistration }) => isRegistration !== true).length;
  }

  leave(txnId: TxnId): void {
    this.#locks.delete(txnId);
  }

  /** Ends all sessions that hold advisory locks if this node's lease has expired. */
  check(): void {
    // If this node is the only acceptor, no majority can presume it dead.
    if (this.#clock.hasAcceptors([this.#self])) this.#leaseStartMs = this.#env.clock.monotonicMs();
    if (this.#locks.size > 0 && !this.#hasLease()) this.#endSessions();
  }

  /** Ends all sessions that hold advisory locks, because other nodes have taken one of these away. */
  noteRevoked(txnIds: readonly TxnId[]): void {
    if (txnIds.some((txnId) => this.#locks.has(txnId))) this.#endSessions();
  }

  /** Returns true only if the session that owned this lock has certainly ended. Never rejects. */
  async isGone(txnId: TxnId): Promise<boolean> {
    const node = txnNode(txnId);
    if (node === this.#self) return !this.#confirmHeld(txnId);
    const isHeld = await this.#transport.ask(node, MESSAGES.holdThere, txnId);
    if (isHeld !== undefined) return !isHeld;
    const { acceptors } = this.#clock;
    if (!this.#areAcceptorsStable(acceptors)) return false;
    const others = this.#peers().filter((peer) => peer !== node);
    const votes = await this.#transport.askAll(others, MESSAGES.holdSilent, node);
    const silent = new Set(others.filter((_, i) => votes[i] === true));
    if (this.#presumeDeadIfSilent(node)) silent.add(this.#self);
    if (!this.#isQuorum(acceptors, silent)) return false;
    reached('advisory lock: the node of the owner was presumed dead');
    return true;
  }

  #peers(): readonly NodeId[] {
    return allAcceptors(this.#clock.acceptors).filter((id) => id !== this.#self);
  }

  /** Returns whether `nodes` are a quorum of `acceptors`, and that acceptor set is still the newest. */
  #isQuorum(acceptors: Acceptors, nodes: ReadonlySet<NodeId>): boolean {
    const isCurrent = this.#clock.isCurrent && acceptors === this.#clock.acceptors;
    return isCurrent && isQuorum(acceptors, (node) => nodes.has(node));
  }

  #areAcceptorsStable(acceptors: Acceptors): boolean {
    const now = this.#env.clock.monotonicMs();
    if (acceptors !== this.#known.acceptors) this.#known = { acceptors, sinceMs: now };
    return now - this.#known.sinceMs > SILENT_MS;
  }

  #hasLease(withinMs = LEASE_MS): boolean {
    return this.#env.clock.monotonicMs() - this.#leaseStartMs <= withinMs;
  }

  #scheduleHeartbeat(): void {
    if (this.#isHeartbeatScheduled) return;
    this.#isHeartbeatScheduled = true;
    this.#env.scheduler.after(HEARTBEAT_MS, () => {
      this.#isHeartbeatScheduled = false;
      this.check();
      if (this.#locks.size === 0) return;
      void this.#round();
      this.#scheduleHeartbeat();
    });
  }

  /**
   * Sends a heartbeat to the acceptors. Resolves when a majority has acknowledged it, or when every call has finished.
   */
  #round(): Promise<void> {
    const sentMs = this.#env.clock.monotonicMs();
    const { acceptors } = this.#clock;
    const answered = new Set<NodeId>();
    return new Promise((resolve) => {
      const note = (node: NodeId): void => {
        if (!this.#isQuorum(acceptors, answered.add(node))) return;
        // Check for expiry first, so that a late acknowledgement cannot revive an expired lease.
        this.check();
        this.#leaseStartMs = Math.max(this.#leaseStartMs, sentMs);
        resolve();
      };
      note(this.#self);
      const asked = this.#peers().map(async (peer) => {
        const count = await this.#transport.ask(peer, MESSAGES.holdBeat, null);
        if (count === undefined) return;
        this.#noteSuspicion(peer, count);
        note(peer);
      });
      void Promise.all(asked).then(() => resolve());
    });
  }

  #noteSuspicion(peer: NodeId, count: number): void {
    const now = this.#env.clock.monotonicMs();
    const known = this.#suspicions.get(peer);
    const epoch = this.#transport.senders.of(peer)?.epoch;
    if (known === undefined || this.#locks.size === 0) {
      this.#suspicions.set(peer, { epoch, count, sinceMs: Number.NEGATIVE_INFINITY });
      return;
    }
    const before = known.epoch === epoch ? known : { epoch, count: 0, sinceMs: known.sinceMs };
    const hasRisen = count > before.count;
    this.#suspicions.set(peer, hasRisen ? { epoch, count, sinceMs: now } : before);
    if (!hasRisen) return;
    const isFresh = (node: NodeId): boolean =>
      now - (this.#suspicions.get(node)?.sinceMs ?? -Infinity) < SILENT_MS;
    if (isQuorum(this.#clock.acceptors, isFresh)) this.#endSessions();
  }

  #endSessions(): void {
    reached('advisory lock: the node of the owner lost the quorum');
    const lost = [...this.#locks.values()];
    const count = this.#sessionCount;
    if (count > 0)
      this.#env.log.warn({ count }, 'txn: lost quorum; closing sessions that hold advisory locks');
    this.#locks.clear();
    for (const hold of lost) hold.onLost();
  }

  /**
   * Returns whether this node still holds the lock that another session has found. If so, prompts the owner to
   * restore its lock table entry.
   */
  #confirmHeld(txnId: TxnId): boolean {
    const hold = this.#locks.get(txnId);
    hold?.onMissed();
    return hold !== undefined;
  }

  /**
   * Returns whether `node` has been silent for `SILENT_MS`. If so, counts it as presumed dead, which it learns from its
   * next heartbeat reply.
   */
  #presumeDeadIfSilent(node: NodeId): boolean {
    const heardMs = this.#lastContactMs.get(node) ?? this.#startMs;
    if (this.#env.clock.monotonicMs() - heardMs <= SILENT_MS) return false;
    this.#presumedDeadCounts.set(node, (this.#presumedDeadCounts.get(node) ?? 0) + 1);
    return true;
  }
}

export function partitionedError(): KvError {
  return new KvError('unavailable', 'this node cannot reach a majority of the cluster');
}
