/** Ends a session whose sealed block has been idle for too long while another one waits for it (TXN-63). */
import type { Idleness } from '../../../base/idleness.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { SessionOptions } from '../session-api.ts';
import type { Settings } from '../settings/settings.ts';

interface BlockingSession {
  readonly idleness: Idleness;
  readonly options: SessionOptions;
  readonly settings: Settings;
}

/** Implements `LockGroup.endIdleBlocker`. */
export function endIdleBlocker(
  { idleness, options, settings }: BlockingSession,
  waiter: number,
): boolean {
  const timeoutMs = settings.parsed.idleBlockerSessionTimeoutMs;
  if (timeoutMs === 0 || idleness.clientMs < timeoutMs) return false;
  const blocked = waiter === 0 ? 'a background task' : `process ${waiter}`;
  options.onFatal(
    new SqlError(
      SQLSTATE.IDLE_IN_TRANSACTION_SESSION_TIMEOUT,
      'terminating connection because its idle transaction blocks another session',
      {
        severity: 'FATAL',
        detail: `The transaction had been idle for ${Math.floor(idleness.clientMs)} ms, and ${blocked} was waiting for it. It has been rolled back.`,
        hint: 'Do slow work before the first write of a transaction, or increase idle_blocker_session_timeout.',
      },
    ),
  );
  return true;
}
