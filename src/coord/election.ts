/** Leader election. The leader is the holder of a lock, and observers watch that lock's row in `coord.locks`. */
import { codeOf, SQLSTATE } from './errors.ts';
import { disposable } from './lease.ts';
import { acquire, requireName } from './lock.ts';
import type { CallOptions, Leader, Leadership, LeaseOptions, Pool } from './types.ts';
import { revisionsOf, stoppable } from './watch.ts';

interface LockRow {
  readonly name: string;
  readonly token: number | string;
  readonly value: string | null;
}

/** Resolves when this candidate is the leader. Observers see `value`. `options.signal` cancels only the wait. */
export async function campaign(
  pool: Pool,
  name: string,
  value: string,
  options: LeaseOptions = {},
): Promise<Leadership> {
  if (typeof value !== 'string') throw new TypeError("a candidate's value must be a string");
  const { lock, kept } = await acquire(pool, name, { ...options, value });
  return disposable({ ...lock, resign: kept.revoke }, kept) as Leadership;
}

/** Yields the current leader, and then every change. Null means that there is no leader. */
export function observeLeader(
  pool: Pool,
  name: string,
  options: CallOptions = {},
): AsyncIterableIterator<Leader | null> {
  requireName(name);
  return stoppable(options.signal, (signal) => leadersOf(pool, name, { ...options, signal }));
}

async function* leadersOf(
  pool: Pool,
  name: string,
  options: CallOptions,
): AsyncGenerator<Leader | null> {
  let reported: Leader | null | undefined;
  for (;;) {
    let leader: Leader | null = null;
    try {
      const revisions = revisionsOf<LockRow>(pool, ['coord.locks'], { ...options, prefix: name });
      for await (const { changes } of revisions) {
        // A hand-over deletes one row and inserts another. The prefix also matches longer names.
        if (changes.some(({ op, old }) => op === 'truncate' || old?.name === name)) leader = null;
        const row = changes.find((change) => change.new?.name === name)?.new;
        if (row) leader = { value: row.value, token: BigInt(row.token) };
        const isSame = leader?.token === reported?.token && leader?.value === reported?.value;
        if (reported === undefined || !isSame) yield (reported = leader);
      }
    } catch (error) {
      // An observer needs only the current state, so it can list again.
      if (codeOf(error) !== SQLSTATE.TOO_OLD) throw error;
    }
  }
}
