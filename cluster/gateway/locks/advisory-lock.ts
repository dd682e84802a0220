/**
 * A cluster-wide advisory lock (`KvAdvisoryLock`). A session acquires it in two steps. First it takes the lock in the leader's
 * in-memory lock table, which orders the waiters and detects deadlocks. Then it *claims* the lock, which is what makes
 * it the owner. A claim is an announcement to a majority (advisory-lock-announcer.ts), a durable record
 * (advisory-lock-records.ts), or both (ADVISORY-2). An announcement is sent beside the first step.
 *
 * If the leader fails, the lock table is lost but the claims survive. Suppose that A owns the lock and B wants it:
 *
 * 1. B gets the lock in the lock table, and then finds A's claim.
 * 2. B gives back what it has just got, and asks A's node about A. If A has ended, B removes the claim and proceeds.
 * 3. Otherwise A *restores* its entry in the lock table, and B waits behind A as before.
 *
 * A also restores its entry without being asked (advisory-lock-restorer.ts), because B may be queued behind a third
 * session and never reach step 1. Restoring bypasses the queue, so it is not a wait (ADVISORY-3).
 *
 * A lock that its node has kept is taken again without either step (ADVISORY-6). Its owner has no entry in the lock
 * table, as if that had been lost, until another session wants the lock.
 *
 * An owner may not know that it has lost the lock, so its commits verify the claim (advisory-lock-holder.ts).
 */
import { cancellationOf } from '../../../base/cancellation.ts';
import type { TxnId } from '../../../base/ids.ts';
import type { Key } from '../../../base/span.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import { type Timestamp, TS_ZERO } from '../../../base/timestamp.ts';
import type {
  AdvisoryLockOptions,
  AdvisoryLockStrength,
  AdvisoryLockWait,
  KvAdvisoryLock,
} from '../../../base/kv/kv-advisory-lock.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { atKey } from '../routing/by-range.ts';
import { Grants } from './grants.ts';
import type { AdvisoryLockAnnouncer, Announcement } from './advisory-lock-announcer.ts';
import type { AdvisoryLockRecord, AdvisoryLockRecords, Claim } from './advisory-lock-records.ts';
import { advisoryLockKey, ownerKey, registrationKey } from './advisory-lock-records.ts';
import { AdvisoryLockHolder } from './advisory-lock-holder.ts';
import type { AdvisoryLockMonitor, MonitoredLock } from './advisory-lock-monitor.ts';
import { partitionedError } from './advisory-lock-monitor.ts';
import type { AdvisoryLockRestorer, HeldLock } from './advisory-lock-restorer.ts';
import type { NowaitRequest } from '../../protocol/request-traits.ts';
import type { LockGrant } from '../../protocol/requests.ts';
import { LockClient, lockedReplyOf } from './lock-client.ts';
import type { TxnServices } from '../txn-services.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import { SAFE_DEFAULTS_VERSION } from '../../../base/version.ts';
import { sessionWait } from '../../../base/waits.ts';

type Services = Pick<
  TxnServices,
  | 'env'
  | 'ids'
  | 'router'
  | 'replicas'
  | 'census'
  | 'deadlocks'
  | 'advisoryLocks'
  | 'hlc'
  | 'recovery'
  | 'version'
  | 'shortcuts'
>;

/** The owner of a conflicting claim. Only a record has a key. */
type Rival = AdvisoryLockRecord | { readonly txnId: TxnId };

/** The pause before all but the first retry, which gives the lock's owner time to restore its entry in the lock table. */
const RETRY_MS = 100;
const RESTORE_OPTIONS = { timeoutMs: 1000 };

export class ClusterAdvisoryLock implements KvAdvisoryLock, HeldLock {
  readonly #txnId: TxnId;
  readonly #name: string;
  readonly #key: Key;
  readonly #options: AdvisoryLockOptions;
  readonly #services: Services;
  readonly #records: AdvisoryLockRecords;
  readonly #announcer: AdvisoryLockAnnouncer;
  readonly #restorer: AdvisoryLockRestorer;
  readonly #monitor: AdvisoryLockMonitor;
  readonly #grants: Grants;
  /** The strengths for which a lock record exists, or may exist. */
  readonly #recorded = new Set<AdvisoryLockStrength>();
  readonly #announced = new Set<Announcement>();
  readonly #holder: AdvisoryLockHolder;
  readonly #proofs = new Set<Key>();
  /** The holder's `attemptCount` before this lock. */
  readonly #earlierAttempts: number;
  #acquiring: Promise<unknown> | undefined;
  /** The strength at which the session owns the lock. */
  #owned: AdvisoryLockStrength | undefined;
  /** The leader's last receipt for the entry in the lock table. */
  #grant: LockGrant | undefined;
  #restoring: Promise<boolean | undefined> | undefined;
  /** False until an entry in the lock table has been requested. */
  #hasEntry = false;
  #isReleased = false;

  constructor(
    services: Services,
    records: AdvisoryLockRecords,
    announcer: AdvisoryLockAnnouncer,
    restorer: AdvisoryLockRestorer,
    name: string,
    options: AdvisoryLockOptions,
  ) {
    this.#services = services;
    this.#records = records;
    this.#announcer = announcer;
    this.#restorer = restorer;
    this.#monitor = services.advisoryLocks;
    this.#txnId = services.ids.next() as string as TxnId;
    this.#name = name;
    this.#key = advisoryLockKey(name);
    this.#options = options;
    this.#grants = new Grants(services, this.#txnId, options.group);
    this.#holder = AdvisoryLockHolder.of(services, records, options.group);
    this.#earlierAttempts = this.#holder.attemptCount;
  }

  acquire(strength: AdvisoryLockStrength, how: AdvisoryLockWait): Promise<void> {
    const acquiring = this.#acquire(strength, how);
    this.#acquiring = acquiring.catch(() => undefined);
    return acquiring;
  }

  async #acquire(strength: AdvisoryLockStrength, how: AdvisoryLockWait): Promise<void> {
    const { clock, scheduler } = this.#services.env;
    const endMs = how.timeoutMs > 0 ? clock.monotonicMs() + how.timeoutMs : Infinity;
    if (how.wait === 'nowait' && this.#announcer.isHeldHere(this.#claimOf(strength)))
      throw notAvailable();
    this.#announcer.kept.drop(this.#name);
    if (!this.#monitor.has(this.#txnId)) await this.#monitor.enter(this.#txnId, this.#monitored());
    await this.#grants.whenUnlocked();
    for (let tries = 1; ; tries++) {
      const leftMs = endMs === Infinity ? 0 : Math.max(1, endMs - clock.monotonicMs());
      const rivals = await this.#queueAndClaim(strength, { ...how, timeoutMs: leftMs });
      if (rivals.length === 0) {
        if (this.#owned !== 'update') this.#owned = strength;
        if (!this.#isReleased) this.#restorer.add(this);
        return;
      }
      reached('advisory lock: found the record of an owner that had lost its lock table entry');
      const waitFor = <T>(work: Promise<T>): Promise<T> =>
        sessionWait(cancellationOf(how.signal), 'lock record wait', work, () =>
          rivals.map(({ txnId }) => txnId),
        );
      await this.#grants.whenUnlocked();
      const asked = rivals.map(({ txnId }) => this.#monitor.isGone(txnId));
      const areGone = await waitFor(Promise.all(asked));
      const gone = rivals.filter((_, i) => areGone[i] === true);
      const stale = gone.filter((rival) => 'key' in rival);
      if (stale.length > 0) await this.#records.remove(stale);
      if (gone.length === rivals.length) continue;
      if (how.wait === 'nowait') throw notAvailable();
      if (clock.monotonicMs() >= endMs) throw timedOut();
      if (tries > 1) await waitFor(scheduler.sleep(RETRY_MS));
      if (how.signal.aborted) throw new KvError('cancelled', 'cancelled');
    }
  }

  retake(strength: AdvisoryLockStrength, isInDoubt: () => boolean): Timestamp | undefined {
    if (this.#owned !== undefined) return undefined;
    const kept = this.#announcer.retake(this.#claimOf(strength), isInDoubt);
    if (kept === undefined) return undefined;
    if (!this.#monitor.tryEnter(this.#txnId, this.#monitored())) {
      this.#announcer.withdraw(kept.announcement);
      return undefined;
    }
    reached('advisory lock: a kept lock was taken again');
    const { id } = kept.announcement.registration;
    this.#announced.add(kept.announcement);
    this.#addProof(registrationKey(id), id);
    this.#owned = strength;
    this.#restorer.add(this);
    return kept.releasedTs;
  }

  #monitored(): MonitoredLock {
    return {
      onLost: () => this.#options.onLost(),
      onMissed: () => void this.#restorer.restore(this),
    };
  }

  /** Returns the owners of conflicting claims, so an empty result means success. */
  async #queueAndClaim(
    strength: AdvisoryLockStrength,
    how: AdvisoryLockWait,
  ): Promise<readonly Rival[]> {
    const queued = this.#queue(strength, how);
    const early = this.#announcer.announceEarly(this.#claimOf(strength));
    let isOwner = false;
    try {
      await queued;
      const rivals = await this.#claim(strength, early);
      if (!this.#monitor.has(this.#txnId)) throw partitionedError();
      isOwner = rivals.length === 0;
      return rivals;
    } finally {
      if (early?.state === 'early') this.#announcer.withdraw(early);
      if (!isOwner) this.#giveBack();
    }
  }

  /** Reduces the entry in the lock table to what the session owns. */
  #giveBack(): void {
    const grants = this.#grants;
    if (this.#owned === undefined) grants.release(true);
    else if (this.#owned === 'share')
      grants.noteUnlocking(grants.unlock({ weakened: [{ key: this.#key, strength: 'share' }] }));
  }

  async #claim(
    strength: AdvisoryLockStrength,
    early: Announcement | undefined,
  ): Promise<readonly Rival[]> {
    const announcer = this.#announcer;
    if (!announcer.isPreferred && !announcer.isRegistered) {
      const hasOwnerKey = this.#services.version.current >= SAFE_DEFAULTS_VERSION;
      const found = await this.#record(strength, (claim) =>
        this.#records.claimUnannounced(claim, hasOwnerKey),
      );
      if (found?.length === 0 && hasOwnerKey)
        this.#addProof(ownerKey(this.#name, this.#txnId), this.#txnId);
      if (found !== undefined) return found;
    }
    const { announcement, rivals } = await announcer.claim(this.#claimOf(strength), early);
    if (rivals.length > 0) return rivals.map((txnId) => ({ txnId }));
    this.#announced.add(announcement);
    let recorded: readonly Rival[] | undefined;
    try {
      return (recorded = announcer.needsRecord(announcement)
        ? await this.#record(strength, (claim) => this.#records.claim(claim))
        : []);
    } finally {
      const { id } = announcement.registration;
      if (recorded?.length === 0) this.#addProof(registrationKey(id), id);
      else this.#withdraw(announcement);
    }
  }

  /** ADVISORY-4: another session must delete `key` before it can take this lock away. */
  #addProof(key: Key, monitoredId: TxnId): void {
    if (this.#isReleased || this.#proofs.has(key)) return;
    this.#proofs.add(key);
    this.#holder.addProof(key, monitoredId);
  }

  async #record<Result extends readonly Rival[] | undefined>(
    strength: AdvisoryLockStrength,
    write: (claim: Claim) => Promise<Result>,
  ): Promise<Result> {
    const isNew = !this.#recorded.has(strength);
    // Note the strength before writing the record. If the reply is lost, the record may exist and must be removed on
    // release.
    this.#recorded.add(strength);
    const rivals = await write(this.#claimOf(strength));
    if (rivals?.length !== 0 && isNew) this.#recorded.delete(strength);
    return rivals;
  }

  #claimOf(strength: AdvisoryLockStrength): Claim {
    return { name: this.#name, txnId: this.#txnId, strength, processId: this.#options.processId };
  }

  /** Waits for the lock in the leader's lock table. */
  async #queue(
    strength: AdvisoryLockStrength,
    { wait, timeoutMs, signal }: AdvisoryLockWait,
  ): Promise<void> {
    const owner = {
      services: this.#services,
      cancellation: cancellationOf(signal),
      checkActive: () => {
        if (this.#isReleased) throw new KvError('cancelled', 'the lock was released');
      },
      noteAborted: () => undefined,
    };
    const client = new LockClient(owner, this.#grants);
    this.#hasEntry = true;
    const wanted = { keys: [this.#key], fences: [], options: { strength, wait, timeoutMs } };
    const { grant, hasWaited } = await atKey(this.#services.router, this.#key, (range) =>
      thenMaybe(client.send(range, wanted, TS_ZERO, []), lockedReplyOf),
    );
    if (hasWaited) this.#announcer.kept.noteContended(this.#name);
    // After an upgrade, the older receipt still shows whether the node's entries have been lost.
    if (this.#owned === undefined) this.#grant = grant;
  }

  restoreEntry(): Promise<boolean | undefined> {
    return (this.#restoring ??= this.#restore().finally(() => (this.#restoring = undefined)));
  }

  async #restore(mayRepeat = true): Promise<boolean | undefined> {
    const { router } = this.#services;
    const [txnId, strength] = [this.#txnId, this.#owned];
    if (strength === undefined || this.#isReleased || !this.#monitor.has(txnId)) return false;
    const range = router.find(this.#key);
    const request = restoreRequest(txnId, this.#key, strength);
    if (this.#hasEntry) this.#grants.noteHeldAt(range.rangeId);
    else this.#grants.recordRequest(range.rangeId, request);
    this.#hasEntry = true;
    const sent = await router.sendOnce(range, request, RESTORE_OPTIONS);
    if (sent.kind !== 'reply' || sent.reply.kind !== 'locked')
      return router.noteFailure(range, sent) && mayRepeat ? this.#restore(false) : undefined;
    const [before, { grant }] = [this.#grant, sent.reply];
    this.#grant = grant;
    return before?.term !== grant.term || before.epoch !== grant.epoch;
  }

  async downgrade(): Promise<void> {
    const deciding = this.#holder.whenDecided(this.#earlierAttempts);
    if (deciding !== undefined) await deciding;
    if (this.#isReleased) return;
    this.#owned = 'share';
    for (const announcement of this.#announced) announcement.strength = 'share';
    // An announcement stays valid as a shared one, so the first is enough.
    for (const spare of [...this.#announced].slice(1)) this.#withdraw(spare);
    if (this.#recorded.has('update')) {
      if (!this.#recorded.has('share'))
        await this.#record('share', (claim) => this.#records.claim(claim));
      await this.#removeRecord('update', true);
    }
    await this.#restoring;
    this.#giveBack();
    await this.#grants.whenUnlocked();
  }

  async release(mayKeep = false): Promise<void> {
    if (this.#isReleased) return;
    this.#isReleased = true;
    this.#restorer.delete(this);
    for (const key of this.#proofs) this.#holder.removeProof(key);
    // ADVISORY-5: the session goes on, because an unknown outcome can last as long as the failure of a range.
    const deciding = this.#holder.whenDecided(this.#earlierAttempts);
    if (deciding === undefined) await this.#giveUp(mayKeep);
    else void deciding.then(() => this.#giveUp(false));
  }

  async #giveUp(mayKeep: boolean): Promise<void> {
    await this.#acquiring;
    // A restoration that arrived after the release would leave an entry without an owner.
    if (this.#restoring !== undefined) await this.#restoring;
    const [first] = this.#announced;
    if (mayKeep && first !== undefined && this.#isWorthKeeping) return this.#keep(first);
    for (const announcement of this.#announced) this.#withdraw(announcement);
    if (this.#recorded.size > 0) await this.#holder.verifying;
    for (const strength of [...this.#recorded]) {
      // A record that cannot be removed is harmless. The next session that finds it learns that its owner has ended,
      // and removes it.
      await this.#removeRecord(strength).catch((error: unknown) => {
        this.#services.env.log.info(
          { error: String(error) },
          'txn: could not remove an advisory lock record; the next session that needs the lock will remove it',
        );
      });
    }
    this.#monitor.leave(this.#txnId);
    this.#grants.release(true);
    await this.#grants.whenUnlocked();
  }

  get #isWorthKeeping(): boolean {
    const { shortcuts, version } = this.#services;
    if (!shortcuts['kept-locks'] || version.current < SAFE_DEFAULTS_VERSION) return false;
    // A shared lock that is taken again would pass an exclusive waiter.
    if (this.#owned !== 'update') return false;
    const isOnlyAnnounced = this.#announced.size === 1 && this.#recorded.size === 0;
    return isOnlyAnnounced && !this.#announcer.kept.isContended(this.#name);
  }

  /** Releases the lock. Its announcement is kept unless a session waits in the lock table, which must get it next. */
  async #keep(announcement: Announcement): Promise<void> {
    const releasedTs = this.#services.hlc.read();
    let isUnwanted = !this.#hasEntry;
    this.#announced.delete(announcement);
    Object.assign(announcement, { state: 'kept', isInDoubt: undefined });
    this.#monitor.leave(this.#txnId);
    this.#grants.release(true, () => (isUnwanted = true));
    await this.#grants.whenUnlocked();
    if (isUnwanted) this.#announcer.kept.keep(announcement, releasedTs);
    else this.#announcer.withdraw(announcement);
  }

  async #removeRecord(strength: AdvisoryLockStrength, staysOwner = false): Promise<void> {
    await this.#records.removeOwn({ name: this.#name, txnId: this.#txnId, strength }, staysOwner);
    this.#recorded.delete(strength);
  }

  #withdraw(announcement: Announcement): void {
    this.#announced.delete(announcement);
    this.#announcer.withdraw(announcement);
  }
}

function restoreRequest(txnId: TxnId, key: Key, strength: AdvisoryLockStrength): NowaitRequest {
  return {
    kind: 'lock',
    txnId,
    keys: [key],
    strength,
    wait: 'nowait',
    limitRows: 0,
    timeoutMs: 0,
    readTs: TS_ZERO,
    isOpening: false,
    revalidate: [],
    fences: [],
    fenceLocks: [],
    alsoRead: [],
    isRestoring: true,
  };
}

function notAvailable(): KvError {
  return new KvError('lock_not_available', 'another session holds the advisory lock');
}

function timedOut(): KvError {
  return new KvError('lock_timeout', 'canceling statement due to lock timeout');
}
