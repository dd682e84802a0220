/**
 * Makes advisory locks exclusive without a log entry (ADVISORY-1). A node *announces* each lock to a majority of the
 * acceptors, which keep it in memory (advisory-lock-witness.ts). Two majorities intersect, so of two conflicting locks
 * at least one is told to ask the other's node. That node knows exactly which locks it has.
 *
 * Before its first announcement, a node stores a *registration*. That durable record tells a witness without memory
 * which nodes to suspect. It also makes every later lock on any node announce itself (ADVISORY-2). The registration
 * shares the lease of the node's locks (advisory-lock-monitor.ts), and ends when the node stops, or has needed none for
 * a while.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { NodeId, TxnId } from '../../../base/ids.ts';
import { txnNode } from '../../../base/ids.ts';
import type { AdvisoryLockStrength, HeldAdvisoryLock } from '../../../base/kv/kv-advisory-lock.ts';
import { ignoreKvError } from '../../../base/kv/kv-errors.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { allAcceptors, isQuorum } from '../../clock/acceptors.ts';
import type {
  AnnouncedLock,
  LockAnnouncement,
  LockWithdrawal,
} from '../../protocol/bodies/advisory-locks.ts';
import { MESSAGES } from '../../protocol/peer-messages.ts';
import { FIND_LEADER_MS } from '../routing/range-router.ts';
import type { TxnServices } from '../txn-services.ts';
import { partitionedError } from './advisory-lock-monitor.ts';
import type { AdvisoryLockRecords, Claim } from './advisory-lock-records.ts';
import { AdvisoryLockWitness } from './advisory-lock-witness.ts';
import { AnnouncedLocks, WITNESSED_MAX } from './announced-locks.ts';
import { type KeptLock, KeptLocks } from './kept-locks.ts';
import { threshold } from '../../../base/thresholds.ts';

type Services = Pick<
  TxnServices,
  | 'self'
  | 'env'
  | 'ids'
  | 'clock'
  | 'transport'
  | 'peers'
  | 'shortcuts'
  | 'advisoryLocks'
  | 'witnessStorage'
>;

const RENEW_MS = 1000;
/** A registration ends after this long without a lock. */
const REGISTRATION_IDLE_MS = 60_000;
/** While a node is down, the registrations of dead nodes are removed at every such renewal. */
const SWEEP_RENEWALS = 10;
/** How long a stopping node waits for its sessions' releases and for the registrations' range. */
const STOP_MS = 1000;
const STOP_POLL_MS = 5;
const ROUND_RETRY_MS = 50;
/** How long a waiter stays announced. If its node fails meanwhile, the lock is taken until that node is presumed dead. */
const EARLY_MS = 100;
/** How long a rival waits to learn whether an owner should have had its lock (TXN-64), before it counts as held. */
const DOUBT_MS = 1000;
const DOUBT_POLL_MS = 2;
/** If more locks have records when a node registers, all its locks get records. */
const RECORDED_NAMES_MAX = threshold('advisory-lock-announcer.RECORDED_NAMES_MAX', 1000, 0);

interface Registration {
  readonly id: TxnId;
  /** The names that had records after the registration was stored. Their owners may not have announced them. */
  readonly recordedNames: ReadonlySet<string> | 'all';
  readonly locks: AnnouncedLocks<Announcement>;
  readonly tokens: Map<NodeId, string>;
  lastNumber: number;
  idleMs: number;
}

export interface Announcement extends AnnouncedLock {
  /** The owner. A kept announcement passes to the next one. */
  txnId: TxnId;
  processId: number;
  readonly registration: Registration;
  /** It can only be weakened, so what the witnesses have stays sufficient. */
  strength: AdvisoryLockStrength;
  /**
   * An `early` one travels beside its lock table request, and a `kept` one outlasts its lock (kept-locks.ts). They exclude
   * nothing, and a conflicting lock withdraws them.
   */
  state: 'early' | 'checking' | 'held' | 'kept' | 'withdrawn';
  isInDoubt?: () => boolean;
  /** The suspects that a majority has named, or undefined if no majority has replied. */
  round: Promise<ReadonlySet<TxnId> | undefined> | undefined;
}

export class AdvisoryLockAnnouncer {
  readonly #services: Services;
  readonly #records: AdvisoryLockRecords;
  readonly witness: AdvisoryLockWitness;
  readonly kept: KeptLocks<Announcement>;
  #registration: Registration | undefined;
  #registering: Promise<void> | undefined;
  /** The ended registrations whose records are being removed. */
  readonly #removing = new Map<TxnId, Promise<boolean>>();

  constructor(services: Services, records: AdvisoryLockRecords) {
    this.#services = services;
    this.#records = records;
    this.witness = new AdvisoryLockWitness(services, records);
    this.kept = new KeptLocks(services.env, (announcement) => this.withdraw(announcement));
    services.transport.register(MESSAGES.holdRivals, (body) => this.#certainRivalsHere(body));
    services.transport.register(MESSAGES.holdList, (id) => this.#locksKnownHere(id));
    services.transport.register(MESSAGES.holdStopping, (_, { from }) => this.#onStopping(from));
  }

  /** Whether this node announces its locks even if no other node does. */
  get isPreferred(): boolean {
    return this.#services.shortcuts['announced-locks'];
  }

  get isRegistered(): boolean {
    return this.#registration !== undefined;
  }

  /** Announces a lock for which the lock table is still being asked, unless that is certain to wait. */
  announceEarly(claim: Claim): Announcement | undefined {
    const registration = this.#registration;
    if (registration === undefined || registration.locks.conflicting(claim).length > 0)
      return undefined;
    const announcement = this.#announce(registration, claim);
    const expire = (): void => {
      if (announcement.state === 'early') this.withdraw(announcement);
    };
    void announcement.round?.then(() => {
      if (announcement.state === 'early') this.#services.env.scheduler.after(EARLY_MS, expire);
    });
    return announcement;
  }

  /**
   * Returns the announcement of a lock that the lock table has granted, and the owners that conflict with it. If there
   * are any, it has been withdrawn. A registration stands for the owners on a node that does not reply.
   */
  async claim(
    claim: Claim,
    early: Announcement | undefined,
  ): Promise<{ readonly announcement: Announcement; readonly rivals: readonly TxnId[] }> {
    while (this.#registration === undefined) await (this.#registering ??= this.#register());
    const registration = this.#registration;
    const isUsable = early?.state === 'early' && early.registration === registration;
    const announcement = isUsable ? early : this.#announce(registration, claim);
    announcement.state = 'checking';
    let isHeld = false;
    try {
      const rivals = await this.#findRivals(announcement);
      isHeld = rivals.length === 0;
      return { announcement, rivals };
    } finally {
      if (isHeld) announcement.state = 'held';
      else this.withdraw(announcement);
    }
  }

  /** Returns whether a session on this node owns a conflicting lock. */
  isHeldHere(claim: Claim): boolean {
    const others = this.#registration?.locks.conflicting(claim);
    return others?.some((other) => other.state === 'held' && !isDoubtful(other)) === true;
  }

  /** ADVISORY-6: makes the claim the owner of a kept announcement. */
  retake(
    { name, strength, txnId, processId }: Claim,
    isInDoubt: () => boolean,
  ): KeptLock<Announcement> | undefined {
    const kept = this.kept.take(name);
    if (kept === undefined) return undefined;
    const { announcement } = kept;
    const isKept = announcement.state === 'kept' || isBroken('ADVISORY-6');
    const isCurrent = announcement.registration === this.#registration;
    if (!isKept || !isCurrent || announcement.strength !== strength) {
      this.withdraw(announcement);
      return undefined;
    }
    Object.assign(announcement, { state: 'held', txnId, processId, isInDoubt });
    announcement.registration.idleMs = 0;
    return kept;
  }

  /** ADVISORY-2: returns whether the lock needs a record too. */
  needsRecord({ name, registration: { recordedNames } }: Announcement): boolean {
    if (!this.#services.shortcuts['announced-locks']) return true;
    return (recordedNames === 'all' || recordedNames.has(name)) && !isBroken('ADVISORY-2');
  }

  withdraw(announcement: Announcement): void {
    if (announcement.state === 'withdrawn') return;
    const { registration, number } = announcement;
    announcement.state = 'withdrawn';
    registration.locks.delete(number);
    this.#castWithdrawal({ registration: registration.id, number });
  }

  /** Returns all advisory locks that are held in the cluster. Witnesses report those of a node that does not reply. */
  async list(): Promise<readonly HeldAdvisoryLock[]> {
    const { transport, clock } = this.#services;
    const { locks, registrations } = await this.#records.list();
    const announced = registrations.map(async (id) => {
      const own = await transport.ask(txnNode(id), MESSAGES.holdList, id);
      if (own !== undefined) return own;
      const known = await transport.askAll(allAcceptors(clock.acceptors), MESSAGES.holdList, id);
      return known.flatMap((each) => each ?? []);
    });
    const distinct = new Map<string, HeldAdvisoryLock>();
    for (const { txnId, name, strength, processId } of [
      ...locks,
      ...(await Promise.all(announced)).flat(),
    ])
      distinct.set(txnId + strength, { name, strength, processId });
    return [...distinct.values()].sort((a, b) => Number(a.name > b.name) - Number(a.name < b.name));
  }

  #locksKnownHere(id: TxnId): readonly AnnouncedLock[] {
    if (txnNode(id) !== this.#services.self) return this.witness.locksOf(id);
    const all = this.#registration?.id === id ? this.#registration.locks.all() : [];
    return all.filter(({ state }) => state === 'held').map(plain);
  }

  /* ---------- announcing ---------- */

  #announce(registration: Registration, { name, strength, txnId, processId }: Claim): Announcement {
    const announcement: Announcement = {
      registration,
      number: ++registration.lastNumber,
      name,
      strength,
      txnId,
      processId,
      state: 'early',
      round: undefined,
    };
    registration.idleMs = 0;
    registration.locks.add(announcement);
    announcement.round = this.#reachMajority(announcement);
    return announcement;
  }

  async #reachMajority(announcement: Announcement): Promise<ReadonlySet<TxnId> | undefined> {
    const { responsive, scheduler } = this.#services.env;
    const deadlineMs = responsive.nowMs() + FIND_LEADER_MS;
    const body = { registration: announcement.registration.id, lock: plain(announcement) };
    while (announcement.state !== 'withdrawn' && responsive.nowMs() <= deadlineMs) {
      const suspects = await this.#round(body);
      if (suspects !== undefined) return suspects;
      await scheduler.sleep(ROUND_RETRY_MS);
    }
    return undefined;
  }

  /** CLOCK-3: replies count only within one generation of acceptors, and only while it is the newest known. */
  #round(body: LockAnnouncement): Promise<ReadonlySet<TxnId> | undefined> {
    const { clock, transport } = this.#services;
    const { acceptors } = clock;
    const answered = new Set<NodeId>();
    const suspects = new Set<TxnId>();
    let isDone = false;
    return new Promise((resolve, reject) => {
      const asked = allAcceptors(acceptors).map(async (node) => {
        const reply = await transport.ask(node, MESSAGES.holdAnnounce, body);
        if (isDone || reply?.generation !== acceptors.generation) return;
        answered.add(node);
        for (const id of reply.suspects) suspects.add(id);
        const isCurrent = clock.isCurrent && clock.acceptors === acceptors;
        isDone = isCurrent && isQuorum(acceptors, (each) => answered.has(each));
        if (isDone) resolve(suspects);
      });
      Promise.all(asked).then(() => {
        if (!isDone) resolve(undefined);
      }, reject);
    });
  }

  async #findRivals(announcement: Announcement): Promise<readonly TxnId[]> {
    const lock = plain(announcement);
    const asking = this.#certainRivalsHere({ registration: announcement.registration.id, lock });
    const local = asking instanceof Promise ? await asking : asking;
    if (local === null) throw partitionedError();
    if (local.length > 0) return local;
    const suspects = await announcement.round;
    if (suspects === undefined) throw partitionedError();
    if (suspects.size === 0) return local;
    return (await Promise.all(Array.from(suspects, (id) => this.#rivalsOf(id, lock)))).flat();
  }

  async #rivalsOf(registration: TxnId, lock: AnnouncedLock): Promise<readonly TxnId[]> {
    const { transport } = this.#services;
    const question = { registration, lock };
    const rivals = await transport.ask(txnNode(registration), MESSAGES.holdRivals, question);
    if (rivals !== undefined && rivals !== null) return rivals;
    if (rivals === undefined && !(await this.#hasEnded(registration))) return [registration];
    // ADVISORY-4: the registration's sessions can commit until it is removed.
    if (!isBroken('ADVISORY-4 removal') && !(await this.#remove(registration)))
      throw partitionedError();
    return [];
  }

  /** For a node that does not reply. A witness that was down may have missed the end of its registration. */
  async #hasEnded(registration: TxnId): Promise<boolean> {
    if (await this.#services.advisoryLocks.isGone(registration)) return true;
    const stored = await this.#records.registrations().catch(ignoreKvError);
    return stored?.includes(registration) === false;
  }

  /** Returns the owners on this node that conflict with the lock, or null if the registration has ended. */
  #certainRivalsHere(asked: LockAnnouncement, waitedMs = 0): MaybePromise<readonly TxnId[] | null> {
    const others = this.#registration?.locks.conflicting(asked.lock);
    if (waitedMs >= DOUBT_MS || others?.some(isDoubtful) !== true) return this.#rivalsHere(asked);
    // The lock must not be kept and taken again between two polls.
    this.kept.noteContended(asked.lock.name);
    return this.#services.env.scheduler
      .sleep(DOUBT_POLL_MS)
      .then(() => this.#certainRivalsHere(asked, waitedMs + DOUBT_POLL_MS));
  }

  #rivalsHere({ registration: id, lock }: LockAnnouncement): readonly TxnId[] | null {
    // A registration that is still being stored has no locks, but has not ended.
    if (this.#registration?.id !== id) return this.#services.advisoryLocks.has(id) ? [] : null;
    const rivals: TxnId[] = [];
    for (const other of this.#registration.locks.conflicting(lock)) {
      if (other.state === 'kept' || other.state === 'held') this.kept.noteContended(lock.name);
      if (other.state === 'kept') this.withdraw(other);
      else if (other.state !== 'early') rivals.push(other.txnId);
      else if (!isBroken('ADVISORY-1 early')) this.withdraw(other);
    }
    return rivals;
  }

  #castWithdrawal(body: LockWithdrawal): void {
    const { self, clock, transport } = this.#services;
    for (const node of allAcceptors(clock.acceptors)) {
      if (node === self) this.witness.withdraw(body);
      else transport.cast(node, MESSAGES.holdWithdraw, body);
    }
  }

  /* ---------- the registration ---------- */

  async #register(): Promise<void> {
    const { ids, advisoryLocks } = this.#services;
    const id = ids.next() as string as TxnId;
    const onLost = (): void => {
      if (this.#registration?.id === id) this.#registration = undefined;
    };
    try {
      await advisoryLocks.enter(id, { onLost, onMissed: () => undefined, isRegistration: true });
      await this.#records.register(id);
      const { locks, registrations } = await this.#records.list();
      if (!advisoryLocks.has(id)) throw partitionedError();
      const names = new Set(locks.map(({ name }) => name));
      this.#registration = {
        id,
        recordedNames: names.size > RECORDED_NAMES_MAX.value ? 'all' : names,
        locks: new AnnouncedLocks(),
        tokens: new Map(),
        lastNumber: 0,
        idleMs: 0,
      };
      this.#renew(this.#registration, 0);
      void this.#removeDead(registrations);
    } catch (error) {
      advisoryLocks.leave(id);
      throw error;
    } finally {
      this.#registering = undefined;
    }
  }

  /** Ends the registration unless it has locks. Resolves when its record is removed, or cannot be. */
  async #endIfUnused(): Promise<void> {
    this.kept.dropAll();
    const registration = this.#registration;
    if (registration?.locks.size !== 0) return;
    this.#registration = undefined;
    this.#services.advisoryLocks.leave(registration.id);
    // It has no locks, so the witnesses need not wait for the removal, which may fail while the cluster stops.
    this.#castWithdrawal({ registration: registration.id, number: null });
    await this.#remove(registration.id);
  }

  /**
   * Ends the registration once the sessions have released their locks. A session that is still committing keeps them,
   * as after a crash. An acceptor may take the majority with it, so it asks the other nodes to end theirs too.
   */
  async stop(): Promise<void> {
    const { self, env, clock, transport, peers, advisoryLocks } = this.#services;
    const deadlineMs = env.clock.monotonicMs() + STOP_MS;
    const hasMajority = (): boolean =>
      isQuorum(clock.acceptors, (node) => node === self || transport.isUp(node));
    const waitWhile = async (isBusy: () => boolean): Promise<void> => {
      while (isBusy() && hasMajority() && env.clock.monotonicMs() < deadlineMs)
        await env.scheduler.sleep(STOP_POLL_MS);
    };
    const work: Promise<unknown>[] = [];
    if (hasMajority() && allAcceptors(clock.acceptors).includes(self))
      work.push(this.witness.load(), transport.askAll(peers(), MESSAGES.holdStopping, null));
    await waitWhile(() => advisoryLocks.hasSessions);
    let isDone = false;
    void Promise.all([...work, this.#endIfUnused()]).then(() => (isDone = true));
    await waitWhile(() => !isDone);
  }

  /** The acceptor is about to save its memory, which no later list will repair. */
  async #onStopping(acceptor: NodeId): Promise<null> {
    await this.#endIfUnused();
    if (this.#registration !== undefined) await this.#sendList(this.#registration, acceptor, true);
    return null;
  }

  /** Repairs what the witnesses have missed or forgotten. Safety does not depend on that. */
  #renew(registration: Registration, count: number): void {
    const { env, clock, transport, peers } = this.#services;
    if (registration !== this.#registration) return;
    if (registration.idleMs >= REGISTRATION_IDLE_MS && registration.locks.size === 0) {
      void this.#endIfUnused();
      return;
    }
    registration.idleMs = registration.locks.size > 0 ? 0 : registration.idleMs + RENEW_MS;
    for (const node of allAcceptors(clock.acceptors)) void this.#sendList(registration, node, true);
    if (count > 0 && count % SWEEP_RENEWALS === 0 && !peers().every((id) => transport.isUp(id)))
      this.#records.registrations().then((ids) => this.#removeDead(ids), ignoreKvError);
    env.scheduler.after(RENEW_MS, () => this.#renew(registration, count + 1));
  }

  async #sendList(registration: Registration, node: NodeId, mayRepeat: boolean): Promise<void> {
    const { id, locks, tokens, lastNumber } = registration;
    if (locks.size > WITNESSED_MAX.value || registration !== this.#registration) return;
    const token = tokens.get(node) ?? null;
    const list = { registration: id, token, lastNumber, locks: locks.all().map(plain) };
    const wanted = await this.#services.transport.ask(node, MESSAGES.holdRenew, list);
    if (wanted === undefined || wanted === token) return;
    tokens.set(node, wanted);
    if (mayRepeat) await this.#sendList(registration, node, false);
  }

  /** A witness that restarts would otherwise suspect these, and delay all locks until it presumes their nodes dead. */
  async #removeDead(registrations: readonly TxnId[]): Promise<void> {
    const { self, transport, advisoryLocks } = this.#services;
    for (const id of registrations) {
      const node = txnNode(id);
      if ((node === self || !transport.isUp(node)) && (await advisoryLocks.isGone(id)))
        void this.#remove(id);
    }
  }

  /**
   * The registration must have ended. Resolves to false if its record may remain. The witnesses then go on suspecting
   * it, so that the next conflicting lock tries again.
   */
  #remove(registration: TxnId): Promise<boolean> {
    return this.#removing.getOrInsertComputed(registration, () =>
      this.#unregister(registration).finally(() => this.#removing.delete(registration)),
    );
  }

  async #unregister(registration: TxnId): Promise<boolean> {
    try {
      await this.#records.unregister(registration);
    } catch (error) {
      ignoreKvError(error);
      return false;
    }
    this.#castWithdrawal({ registration, number: null });
    return true;
  }
}

function isDoubtful({ state, isInDoubt }: Announcement): boolean {
  return state === 'held' && isInDoubt?.() === true;
}

function plain({ number, name, strength, txnId, processId }: AnnouncedLock): AnnouncedLock {
  return { number, name, strength, txnId, processId };
}
