/** Tells the client why a statement for backups takes long, while this node waits for a failing store. */
import type { Steps } from '../../base/steps.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { ResultSink } from '../session/session-api.ts';
import type { SessionWith } from '../session/state/session-context.ts';

export function* withRetryNotices<T>(
  ctx: SessionWith<'shared.backups' | 'notice'>,
  { location }: { readonly location: string },
  sink: ResultSink,
  statement: Steps<T>,
): Steps<T> {
  const stop = ctx.shared.backups?.onRetry?.(location, (reason) => {
    const message = `${reason}; retrying`;
    ctx.notice(sink, { severity: 'NOTICE', sqlState: SQLSTATE.SUCCESSFUL_COMPLETION, message });
  });
  try {
    return yield* statement;
  } finally {
    stop?.();
  }
}
