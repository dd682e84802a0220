/**
 * Ties the commits of a session to its advisory locks, without relying on a clock.
 *
 * - ADVISORY-4: each lock has a *proof*, a stored key that another session must delete before it takes the lock away.
 *   Every commit of the session checks that its proofs exist. All announced locks of a node share one proof, the node's
 *   registration, and existence checks do not conflict with each other (TXN-18).
 * - ADVISORY-5: a lock is released only after the commits that were sent under it have been decided.
 */
import { must } from '../../../base/assert.ts';
import { type AttemptId, type TxnId, attemptTime } from '../../../base/ids.ts';
import { KvError, ignoreKvError } from '../../../base/kv/kv-errors.ts';
import type { LockGroup } from '../../../base/lock-group.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import type { Key } from '../../../base/span.ts';
import { horizonAt } from '../../replica/range-state.ts';
import type { TxnServices } from '../txn-services.ts';
import type { AdvisoryLockRecords } from './advisory-lock-records.ts';

type Services = Pick<TxnServices, 'env' | 'hlc' | 'recovery' | 'advisoryLocks'>;

const RECOVERY_RETRY_MS = 500;

const holders = new WeakMap<LockGroup, AdvisoryLockHolder>();

/** Returns undefined unless the session holds or requests an advisory lock. */
export function holderOf(group: LockGroup | undefined): AdvisoryLockHolder | undefined {
  return group?.hasAdvisoryLocks === true ? holders.get(group) : undefined;
}

export class AdvisoryLockHolder {
  /** The number of commit attempts that the session has sent. */
  attemptCount = 0;
  /** Set while `verify` reads the proofs. It never rejects. */
  verifying: Promise<unknown> | undefined;
  readonly #services: Services;
  readonly #records: AdvisoryLockRecords;
  readonly #proofs = new Map<Key, { readonly monitoredId: TxnId; lockCount: number }>();
  /** By the attempt's number. The promises never reject. */
  readonly #undecided = new Map<number, Promise<unknown>>();

  private constructor(services: Services, records: AdvisoryLockRecords) {
    this.#services = services;
    this.#records = records;
  }

  static of(
    services: Services,
    records: AdvisoryLockRecords,
    group: LockGroup,
  ): AdvisoryLockHolder {
    return holders.getOrInsertComputed(group, () => new AdvisoryLockHolder(services, records));
  }

  /** The keys that must exist at the session's commits. */
  get proofs(): readonly Key[] {
    return isBroken('ADVISORY-4') ? [] : [...this.#proofs.keys()];
  }

  /** `monitoredId` is that of the lock or registration whose proof it is. */
  addProof(key: Key, monitoredId: TxnId): void {
    this.#proofs.getOrInsert(key, { monitoredId, lockCount: 0 }).lockCount++;
  }

  removeProof(key: Key): void {
    if (--must(this.#proofs.get(key)).lockCount === 0) this.#proofs.delete(key);
  }

  hasProof(key: Key | undefined): boolean {
    return key !== undefined && this.#proofs.has(key);
  }

  /** Reads the proofs, and ends the session if one is gone. Resolves to the error for its commit, if there is one. */
  verify(): Promise<KvError | undefined> {
    const verifying = this.#verify();
    this.verifying = Promise.allSettled([verifying]);
    return verifying;
  }

  async #verify(): Promise<KvError | undefined> {
    const { proofs } = this;
    // The session may release its locks before the reply.
    const ids = proofs.map((key) => must(this.#proofs.get(key)).monitoredId);
    try {
      const exist = await this.#records.exist(proofs);
      if (!exist.includes(false)) return undefined;
      this.#services.advisoryLocks.noteRevoked(ids.filter((_, i) => exist[i] === false));
      return new KvError(
        'unavailable',
        'the session has lost its advisory locks; nothing was committed',
      );
    } catch (error) {
      if (error instanceof KvError) return error;
      throw error;
    }
  }

  /** Counts the attempt as undecided until `voting` settles, or until its outcome is known if that leaves it open. */
  watch<T>(voting: Promise<T>, attemptId: AttemptId, anchor: Key): Promise<T> {
    const number = ++this.attemptCount;
    const end = (): unknown => this.#undecided.delete(number);
    const decided = voting.then(end, (error: unknown) => {
      const isUnknown = error instanceof KvError && error.code === 'ambiguous';
      return isUnknown ? this.#recover(attemptId, anchor).finally(end) : end();
    });
    this.#undecided.set(number, decided);
    return voting;
  }

  /** Leaders reject an attempt below the outcome horizon (TXN-12), and readers wait for one that is prepared. */
  async #recover(attemptId: AttemptId, anchor: Key): Promise<void> {
    const { env, hlc, recovery } = this.#services;
    while (attemptTime(attemptId) >= horizonAt(hlc.read())) {
      const outcome = await recovery.recover(attemptId, anchor).catch(ignoreKvError);
      if (outcome?.kind === 'committed' || outcome?.kind === 'aborted') return;
      await env.scheduler.sleep(RECOVERY_RETRY_MS);
    }
  }

  /** Returns undefined if every attempt after the first `count` has been decided. */
  whenDecided(count: number): Promise<unknown> | undefined {
    if (this.#undecided.size === 0 || isBroken('ADVISORY-5')) return undefined;
    const later = [...this.#undecided].filter(([number]) => number > count);
    return later.length === 0 ? undefined : Promise.all(later.map(([, decided]) => decided));
  }
}
