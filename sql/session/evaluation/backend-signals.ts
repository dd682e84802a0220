/** Implements `pg_cancel_backend()` and `pg_terminate_backend()` for sessions on any node. */
import { wait } from '../../../base/steps.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { EvaluationWait, evaluationRecord } from '../../exec/evaluation-wait.ts';
import type { BackendSignal } from '../../functions/eval-context.ts';
import type { SignalResult } from '../../activity/peer-sessions.ts';
import { signalElsewhere, signalHere } from '../../activity/peer-sessions.ts';
import type { SessionContext, SessionWith } from '../state/session-context.ts';

/** An `EvaluationRecord` stores a result as its index in this list. */
const RESULTS: readonly SignalResult[] = ['nobody', 'sent', 'refused', 'superuser'];

/**
 * Cancels or terminates a session. Warns and returns false if there is no such session. A repeated evaluation does not
 * signal or warn again.
 */
export function signalBackend(
  ctx: SessionWith<
    'options' | 'settings' | 'warn' | 'shared.catalogCache' | 'shared.kv' | 'shared.sessions'
  >,
  pid: number,
  signal: BackendSignal,
): boolean {
  const record = evaluationRecord();
  const done = record?.replay(signal);
  if (done !== undefined) return resultOf(ctx, { pid, signal }, RESULTS[Number(done)]);
  const { oid: role, isSuperuser } = ctx.settings.config.user;
  const request = { pid, signal, role, isSuperuser };
  const note = (result: SignalResult): void => {
    if (result === 'nobody')
      ctx.warn(SQLSTATE.WARNING, `PID ${pid} is not a PostgreSQL backend process`);
    record?.add(signal, BigInt(RESULTS.indexOf(result)));
  };
  const here = signalHere(ctx.shared, request);
  if (here === 'nobody' && record !== undefined) {
    throw new EvaluationWait(function* () {
      note(yield* wait(signalElsewhere(ctx.shared, request)));
    });
  }
  note(here);
  return resultOf(ctx, request, here);
}

function resultOf(
  ctx: Pick<SessionContext, 'options'>,
  { pid, signal }: { readonly pid: number; readonly signal: BackendSignal },
  result: SignalResult | undefined,
): boolean {
  if (result === 'refused') throw notAllowed(signal);
  if (result === 'superuser') {
    const what = signal === 'cancel' ? 'cancel superuser query' : 'terminate superuser process';
    const message = `must be a superuser to ${what}`;
    throw new SqlError(SQLSTATE.INSUFFICIENT_PRIVILEGE, message);
  }
  if (result !== 'sent') return false;
  // A session that terminates itself must not run the rest of the statement.
  if (signal === 'terminate' && pid === ctx.options.processId) throw terminated();
  return true;
}

export function terminated(): SqlError {
  return new SqlError(
    SQLSTATE.ADMIN_SHUTDOWN,
    'terminating connection due to administrator command',
    { severity: 'FATAL' },
  );
}

export function notAllowed(signal: BackendSignal): SqlError {
  const what = signal === 'cancel' ? 'query is being canceled' : 'process is being terminated';
  return new SqlError(
    SQLSTATE.INSUFFICIENT_PRIVILEGE,
    `must be a member of the role whose ${what} or member of pg_signal_backend`,
  );
}
