/**
 * Settings that a node gives its sessions as their defaults: the limits that follow from its memory. What ALTER ROLE has
 * said, what a client asks for at its start, or sets later, goes before them.
 */
import type { SessionFactory } from '../../sql/session/session-api.ts';
import type { MemoryShares } from './memory-shares.ts';
import { txnMaxOf } from './memory-shares.ts';

/** As `SET` takes them: a number without a unit is in kB. */
export function limitsOf(shares: MemoryShares): ReadonlyMap<string, string> {
  return new Map([
    ['txn_max_bytes', String(txnMaxOf(shares) / 1024)],
    ['work_mem', String(shares.workMemBytes / 1024)],
  ]);
}

export function withDefaults(
  sessions: SessionFactory,
  defaults: ReadonlyMap<string, string>,
): SessionFactory {
  return {
    applicant: (user) => sessions.applicant(user),
    open: (options) => sessions.open({ ...options, defaults }),
  };
}
