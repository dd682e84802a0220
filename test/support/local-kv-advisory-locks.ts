/** Advisory locks for `LocalKv`. They share the lock table with row locks. */
import type {
  HeldAdvisoryLock,
  AdvisoryLockOptions,
  AdvisoryLockStrength,
  AdvisoryLockWait,
  KvAdvisoryLock,
} from '../../base/kv/kv-advisory-lock.ts';
import type { LockGroup } from '../../base/lock-group.ts';
import { ADVISORY_LOCKS_SPAN } from '../../base/kv/keyspace.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import type { LocalLocks, LockOwner } from './local-kv-locks.ts';

export interface AdvisoryLockStore {
  readonly locks: LocalLocks;
  after(delayMs: number, fn: () => void): { cancel(): void };
  readonly holds: Set<LocalAdvisoryLock>;
}

export class LocalAdvisoryLock implements KvAdvisoryLock, LockOwner {
  readonly order: number;
  readonly group: LockGroup;
  readonly #store: AdvisoryLockStore;
  readonly #name: string;
  readonly #processId: number;

  constructor(store: AdvisoryLockStore, order: number, name: string, options: AdvisoryLockOptions) {
    this.#store = store;
    this.order = order;
    this.#name = name;
    this.group = options.group;
    this.#processId = options.processId;
  }

  get #key(): string {
    return ADVISORY_LOCKS_SPAN.start + this.#name;
  }

  async acquire(
    strength: AdvisoryLockStrength,
    { wait, timeoutMs, signal }: AdvisoryLockWait,
  ): Promise<void> {
    const { locks, holds } = this.#store;
    if (!locks.tryLock(this.#key, this, strength)) {
      if (wait === 'nowait')
        throw new KvError('lock_not_available', 'another session holds the advisory lock');
      const after = (ms: number, fn: () => void): { cancel(): void } => this.#store.after(ms, fn);
      await locks.wait(this.#key, this, strength, { timeoutMs, signal, after });
    }
    holds.add(this);
  }

  downgrade(): Promise<void> {
    this.#store.locks.weaken(this.#key, this, 'share');
    return Promise.resolve();
  }

  retake(): undefined {
    // No lock is kept.
  }

  release(): Promise<void> {
    this.#store.holds.delete(this);
    this.#store.locks.releaseAll(this);
    return Promise.resolve();
  }

  describe(): HeldAdvisoryLock {
    const strength = this.#store.locks.strengthOf(this.#key, this) === 'share' ? 'share' : 'update';
    return { name: this.#name, strength, processId: this.#processId };
  }
}
