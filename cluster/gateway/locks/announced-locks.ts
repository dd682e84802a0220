/** The announced advisory locks of one registration, by number and by name. */
import { ChurnMap } from '../../../base/collections/churn-map.ts';
import type { AnnouncedLock } from '../../protocol/bodies/advisory-locks.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A witness keeps no more locks of one registration. Beyond that, other nodes must ask its node about every lock. */
export const WITNESSED_MAX = threshold('announced-locks.WITNESSED_MAX', 2048, 1);

export class AnnouncedLocks<Lock extends AnnouncedLock> {
  readonly #byNumber = new ChurnMap<number, Lock>();
  readonly #byName = new ChurnMap<string, readonly Lock[]>();

  get size(): number {
    return this.#byNumber.size;
  }

  all(): Lock[] {
    return [...this.#byNumber.values()];
  }

  add(lock: Lock): void {
    this.delete(lock.number);
    this.#byNumber.set(lock.number, lock);
    this.#byName.set(lock.name, [...(this.#byName.get(lock.name) ?? []), lock]);
  }

  delete(number: number): void {
    const lock = this.#byNumber.get(number);
    if (lock === undefined) return;
    this.#byNumber.delete(number);
    const others = this.#byName.get(lock.name)?.filter((each) => each !== lock) ?? [];
    if (others.length > 0) this.#byName.set(lock.name, others);
    else this.#byName.delete(lock.name);
  }

  /** Returns the locks of other owners that exclude the wanted one. */
  conflicting({ name, strength, txnId }: Omit<AnnouncedLock, 'number'>): readonly Lock[] {
    return (this.#byName.get(name) ?? []).filter(
      (each) => each.txnId !== txnId && (strength === 'update' || each.strength === 'update'),
    );
  }
}
