/**
 * Default session settings that follow from the node's memory budget. `ALTER ROLE`, the client's startup parameters and
 * `SET` all override them.
 */
import type { SessionFactory } from '../../../sql/session/session-api.ts';
import type { MemoryShares } from './memory-shares.ts';
import { txnMaxOf } from './memory-shares.ts';

/** Returns the default memory limits in the syntax of `SET`, where a number without a unit means kB. */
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
    confirmRoles: () => sessions.confirmRoles(),
    applicant: (user) => sessions.applicant(user),
    open: (options) => sessions.open({ ...options, defaults }),
  };
}
