/**
 * Measures the leader's cost for row locks, both in the TPC-B pattern (three rows per transaction, with a contended
 * branch row) and when one hot row passes from waiter to waiter. Messages and waiting time are not measured.
 */
import { bench, describe } from 'vitest';
import { LockTable } from '../../cluster/leader/locks/lock-table.ts';
import type { TxnId } from '../../base/ids.ts';
import { makeAttemptId, nodeId } from '../../base/ids.ts';
import type { Key } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { codecOf } from '../../sql/exec/tables/table-codec.ts';
import { ACCOUNTS_TABLE, accountNumbers, accountRow, cycle } from './accounts.ts';

const codec = codecOf(ACCOUNTS_TABLE);
const keys: readonly Key[] = accountNumbers(4096).map((aid) => codec.primaryKey(accountRow(aid)));
const sessions = Array.from(
  { length: 64 },
  (_, i) => makeAttemptId((1_000_000 + i) as Timestamp, nodeId(1 + (i % 3)), i) as string as TxnId,
);
const hot = codec.primaryKey(accountRow(1));

describe('lock table', () => {
  const free = new LockTable(1, 1);
  const nextKey = cycle(keys);
  const nextSession = cycle(sessions);
  bench('acquire and release three uncontended row locks', () => {
    const session = nextSession();
    for (let i = 0; i < 3; i++) free.tryAcquire(nextKey(), session, 'update');
    free.release(session);
  });

  const busy = new LockTable(1, 1);
  const waiting: TxnId[] = [];
  let holder = sessions[0] as TxnId;
  const onGrant = (): void => {
    holder = waiting.shift() as TxnId;
  };
  busy.tryAcquire(hot, holder, 'update');
  for (const session of sessions.slice(1)) {
    waiting.push(session);
    busy.wait(hot, session, 'update', onGrant);
  }
  bench('pass a contended row lock to the next of 63 waiters, and queue again', () => {
    const last = holder;
    busy.release(last);
    busy.tryAcquire(hot, last, 'update');
    waiting.push(last);
    busy.wait(hot, last, 'update', onGrant);
  });

  const shared = new LockTable(1, 1);
  bench('acquire and release a shared row lock in 64 sessions', () => {
    for (const session of sessions) shared.tryAcquire(hot, session, 'share');
    for (const session of sessions) shared.release(session);
  });
});
