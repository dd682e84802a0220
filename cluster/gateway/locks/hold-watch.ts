/**
 * Whether the sessions that hold names (`KvHold`) are still there. Their node answers for them, as long as it lives. One
 * that is silent is taken for dead when a majority of the acceptors has not heard from it for `SILENT_MS`; and a node that
 * has holds and was not answered by a majority for `VOUCHED_MS` ends their sessions by itself, which is before.
 *
 *   holder's node      beat ───────────── beat ✕ (cut off) ─── VOUCHED_MS after the last answered beat: sessions end
 *   a majority         heard ──────────── heard ──────────────────── SILENT_MS after the last beat heard: "it is gone"
 *
 * Two majorities have a node in common, which has heard the last beat that counts for the one, and says for the other how
 * long ago that was. So nobody gets a name while a session elsewhere believes to have it. This rests on clock *rates*
 * that differ by less than ten percent, and on the timer of the beats. Of a machine that was suspended the members say
 * with their first answer that they have given it up. When the acceptors have changed, nobody is taken for dead for
 * `SILENT_MS`: the new ones may not have heard the beats that the old ones have answered.
 */
import type { NodeId, TxnId } from '../../../src/base/ids.ts';
import { txnNode } from '../../../src/base/ids.ts';
import { reached } from '../../../src/base/probe.ts';
import type { Env } from '../../../src/env/env.ts';
import { KvError } from '../../../src/kv/kv-errors.ts';
import type { Acceptors } from '../../clock/acceptors.ts';
import { allOf, isQuorum } from '../../clock/acceptors.ts';
import type { QuorumClock } from '../../clock/quorum-clock.ts';
import type { Transport } from '../../transport/transport.ts';

const BEAT_MS = 1000;
const VOUCHED_MS = 6000;
const SILENT_MS = 9000;
const ANSWER_MS = 1000;
/** Whoever enters has time until the next beats are answered, which may have stopped when nothing was held. */
const FRESH_MS = 2 * BEAT_MS;
/** How often the members are asked before a session is told that it cannot have a name now. */
const ROUNDS_MAX = 5;

export interface WatchedHold {
  /** Its session has to end. */
  onLost(): void;
  /** Somebody has met its record and not its place in the lock table. */
  onMissed(): void;
}

interface Suspicion {
  /** What the member has said last: how often it has given this node up. */
  count: number;
  /** When that had changed. */
  sinceMs: number;
}

export class HoldWatch {
  readonly #env: Env;
  readonly #self: NodeId;
  readonly #clock: QuorumClock;
  /** The acceptors as they were last looked at, and since when they are these. */
  #known: { readonly acceptors: Acceptors; readonly sinceMs: number };
  readonly #transport: Transport;
  readonly #holds = new Map<TxnId, WatchedHold>();
  /** When the last beat left that a majority has answered. */
  #vouchedMs = Number.NEGATIVE_INFINITY;
  #isBeating = false;
  readonly #suspicions = new Map<NodeId, Suspicion>();
  /** The member's side: when others were heard, and how often they were given up. */
  readonly #startMs: number;
  readonly #heardMs = new Map<NodeId, number>();
  readonly #givenUp = new Map<NodeId, number>();

  constructor(ports: { env: Env; self: NodeId; clock: QuorumClock; transport: Transport }) {
    const { env, self, clock, transport } = ports;
    this.#env = env;
    this.#self = self;
    this.#clock = clock;
    // An earlier process may have learnt of them a moment ago.
    const sinceMs = clock.acceptors.generation === 0 ? -Infinity : env.clock.monotonicMs();
    this.#known = { acceptors: clock.acceptors, sinceMs };
    this.#transport = transport;
    this.#startMs = env.clock.monotonicMs();
    transport.register('hold.beat', (_, { from }) => {
      this.#heardMs.set(from, env.clock.monotonicMs());
      return this.#givenUp.get(from) ?? 0;
    });
    transport.register('hold.there', (body) => this.#answerFor(body as TxnId));
    transport.register('hold.silent', (body) => this.#giveUpIfSilent(body as NodeId));
  }

  /** From now on this node answers for the hold. Throws `unavailable`. */
  async enter(txnId: TxnId, hold: WatchedHold): Promise<void> {
    for (let rounds = 0; !this.#isVouched(FRESH_MS); rounds++) {
      if (rounds === ROUNDS_MAX) throw cutOff();
      if (rounds > 0) await this.#env.scheduler.sleep(ANSWER_MS / 2);
      await this.#round();
    }
    this.#holds.set(txnId, hold);
    this.#beat();
  }

  has(txnId: TxnId): boolean {
    return this.#holds.has(txnId);
  }

  leave(txnId: TxnId): void {
    this.#holds.delete(txnId);
  }

  /** Ends the sessions that this node cannot answer for any more. */
  check(): void {
    // The only acceptor is taken for dead by nobody.
    if (this.#clock.hasAcceptors([this.#self])) this.#vouchedMs = this.#env.clock.monotonicMs();
    if (this.#holds.size > 0 && !this.#isVouched()) this.#lose();
  }

  /** Has the session that had this lock certainly ended? Never rejects. */
  async isGone(txnId: TxnId): Promise<boolean> {
    const node = txnNode(txnId);
    if (node === this.#self) return !this.#answerFor(txnId);
    const isThere = await this.#ask(node, 'hold.there', txnId);
    if (isThere !== undefined) return isThere === false;
    const { acceptors } = this.#clock;
    if (!this.#haveStayed(acceptors)) return false;
    const others = this.#peers().filter((peer) => peer !== node);
    const votes = await Promise.all(others.map((peer) => this.#ask(peer, 'hold.silent', node)));
    const silent = new Set(others.filter((_, i) => votes[i] === true));
    if (this.#giveUpIfSilent(node)) silent.add(this.#self);
    if (!this.#isQuorum(acceptors, silent)) return false;
    reached('hold: its node was taken for dead');
    return true;
  }

  #peers(): readonly NodeId[] {
    return allOf(this.#clock.acceptors).filter((id) => id !== this.#self);
  }

  /** Of these acceptors, which are still the newest. */
  #isQuorum(acceptors: Acceptors, nodes: ReadonlySet<NodeId>): boolean {
    const isCurrent = this.#clock.isCurrent && acceptors === this.#clock.acceptors;
    return isCurrent && isQuorum(acceptors, (node) => nodes.has(node));
  }

  #haveStayed(acceptors: Acceptors): boolean {
    const now = this.#env.clock.monotonicMs();
    if (acceptors !== this.#known.acceptors) this.#known = { acceptors, sinceMs: now };
    return now - this.#known.sinceMs > SILENT_MS;
  }

  #isVouched(withinMs = VOUCHED_MS): boolean {
    return this.#env.clock.monotonicMs() - this.#vouchedMs <= withinMs;
  }

  #beat(): void {
    if (this.#isBeating) return;
    this.#isBeating = true;
    this.#env.scheduler.after(BEAT_MS, () => {
      this.#isBeating = false;
      this.check();
      if (this.#holds.size === 0) return;
      void this.#round();
      this.#beat();
    });
  }

  /** Resolves when a majority has answered, or all have or will not. */
  #round(): Promise<void> {
    const sentMs = this.#env.clock.monotonicMs();
    const { acceptors } = this.#clock;
    const answered = new Set<NodeId>();
    return new Promise((resolve) => {
      const note = (node: NodeId): void => {
        if (!this.#isQuorum(acceptors, answered.add(node))) return;
        // NB: an answer that comes too late brings nothing back.
        this.check();
        this.#vouchedMs = Math.max(this.#vouchedMs, sentMs);
        resolve();
      };
      note(this.#self);
      const asked = this.#peers().map(async (peer) => {
        const count = await this.#ask(peer, 'hold.beat', null);
        if (typeof count !== 'number') return;
        this.#noteSuspicion(peer, count);
        note(peer);
      });
      void Promise.all(asked).then(() => resolve());
    });
  }

  #noteSuspicion(peer: NodeId, count: number): void {
    const now = this.#env.clock.monotonicMs();
    const known = this.#suspicions.get(peer);
    if (known === undefined || this.#holds.size === 0) {
      this.#suspicions.set(peer, { count, sinceMs: Number.NEGATIVE_INFINITY });
      return;
    }
    if (known.count === count) return;
    this.#suspicions.set(peer, { count, sinceMs: now });
    const isFresh = (node: NodeId): boolean =>
      now - (this.#suspicions.get(node)?.sinceMs ?? -Infinity) < SILENT_MS;
    if (isQuorum(this.#clock.acceptors, isFresh)) this.#lose();
  }

  #lose(): void {
    reached('hold: its node was cut off');
    this.#env.log.warn({ count: this.#holds.size }, 'txn: cut off, sessions with holds end');
    const lost = [...this.#holds.values()];
    this.#holds.clear();
    for (const hold of lost) hold.onLost();
  }

  /** Somebody has met its record: is it there? It is told that it was missed. */
  #answerFor(txnId: TxnId): boolean {
    const hold = this.#holds.get(txnId);
    hold?.onMissed();
    return hold !== undefined;
  }

  /** Counts that as well: the node will be told. */
  #giveUpIfSilent(node: NodeId): boolean {
    const heardMs = this.#heardMs.get(node) ?? this.#startMs;
    if (this.#env.clock.monotonicMs() - heardMs <= SILENT_MS) return false;
    this.#givenUp.set(node, (this.#givenUp.get(node) ?? 0) + 1);
    return true;
  }

  /** Undefined: no answer. */
  #ask(peer: NodeId, method: string, body: unknown): Promise<unknown> {
    return this.#transport
      .call(peer, method, body, { timeoutMs: ANSWER_MS })
      .catch(() => undefined);
  }
}

export function cutOff(): KvError {
  return new KvError('unavailable', 'this node is cut off from the majority of the cluster');
}
