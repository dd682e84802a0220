/**
 * The context in which the planner evaluates stable expressions for its estimates. Unlike the statement's own context,
 * it does not fix the transaction's time, or record that the transaction has read the session. Whatever else needs the
 * session fails, and the value then counts as unknown.
 */
import { FOLD_CONTEXT } from '../../compile/fold-context.ts';
import type { EvalContext } from '../../functions/eval-context.ts';
import type { SessionContext } from '../state/session-context.ts';
import { microsOf } from '../../exec/session-env.ts';

/** Most estimates need no context, so the result creates it on first use. */
export function estimateContext(ctx: SessionContext): () => EvalContext {
  let made: EvalContext | undefined;
  return () => (made ??= contextOf(ctx));
}

function contextOf({ settings, shared }: SessionContext): EvalContext {
  const { format, user } = settings.config;
  const micros = microsOf(shared.env.clock.wallMs());
  const own: Partial<EvalContext> = {
    timeZone: format.timeZone,
    dateOrder: format.dateOrder,
    transactionMicros: micros,
    statementMicros: micros,
    currentUser: user.name,
    setting: (name) => settings.examine(name),
  };
  return Object.assign(Object.create(FOLD_CONTEXT) as EvalContext, own);
}
