/**
 * Connects the waiters of a lock to the session that took it, for `pg_blocking_pids()` and traces (TXN-46). A waiter's
 * node follows the lock's newest grant, and each session remembers its own grants. Only monitoring depends on this.
 */
import type { LockGroup } from '../../../base/lock-group.ts';
import type { Claim } from './lock-queue.ts';

/** A session that takes more locks without releasing them is no longer shown as the holder of the oldest. */
const REMEMBERED_MAX = 32;

type Grant = Pick<Claim, 'name' | 'number' | 'lease'>;

function blockerId({ number, lease }: Grant): string {
  return `lease ${lease} ${number}`;
}

export function rememberGrant(session: LockGroup, grant: Grant): void {
  const locks = (session.leaseLocks ??= new Map<string, string>());
  locks.delete(grant.name);
  locks.set(grant.name, blockerId(grant));
  const [oldest = ''] = locks.keys();
  if (locks.size > REMEMBERED_MAX) locks.delete(oldest);
}

export class LockHolders {
  /** The locks that this node's sessions are requesting, by name. */
  readonly #wanted = new Map<string, { calls: number; newest: Grant | undefined }>();

  /** Follows a lock until the returned function is called. Call this before reading the holder, to miss no grant. */
  follow(name: string): () => void {
    const wanted = this.#wanted.getOrInsertComputed(name, () => ({ calls: 0, newest: undefined }));
    wanted.calls++;
    return () => {
      if (--wanted.calls === 0) this.#wanted.delete(name);
    };
  }

  readonly noteGrant = ({ name, number, lease }: Grant): void => {
    const wanted = this.#wanted.get(name);
    if (wanted !== undefined && number > (wanted.newest?.number ?? 0n))
      wanted.newest = { name, number, lease };
  };

  blockersOf(name: string): readonly string[] {
    const newest = this.#wanted.get(name)?.newest;
    return newest === undefined ? [] : [blockerId(newest)];
  }
}
