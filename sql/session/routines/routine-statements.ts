/** CALL and DO, and the validation of a newly created routine's body. */
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { bindVariableType } from '../../binder/declared-types.ts';
import { ExpressionBinder } from '../../binder/expressions/expression-binder.ts';
import { bindProcedureCall } from '../../binder/calls/routine-calls.ts';
import { rowOfOutputs } from '../../binder/calls/routine-choice.ts';
import { Scope } from '../../binder/scope.ts';
import type { RoutineCall } from '../../algebra/routine-call.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { isPolymorphic, resolvedBodyOf } from '../../catalog/routines/routines.ts';
import { NO_ROW, frameOf } from '../../compile/frame.ts';
import { compileIn } from '../../compile/row-expressions.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { evaluating } from '../../exec/evaluation-wait.ts';
import type { Call, Do } from '../../parser/ast/ast-routine.ts';
import { anonymousCall } from '../../routines/anonymous.ts';
import { bodyOf } from '../../routines/compile-plpgsql.ts';
import { checkSqlFunction } from '../../routines/compile-sql-function.ts';
import { activationOf, programOf } from '../../routines/programs.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import type { PreparedDescription } from '../session-api.ts';
import type { ResultColumn } from '../../types/result-column.ts';
import type { SessionContext } from '../state/session-context.ts';
import { endDeferral } from '../conflicts/end-deferral.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';
import type { Job, RunMode } from '../run/job.ts';
import { sequenceNames } from '../catalog/sequence-names.ts';
import { bindCacheable, planCacheable } from './cached-bindings.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { reportExtraCheck } from '../../routines/language-options.ts';
import { isReg, withNames } from '../../binder/named-oids.ts';
import { hidePasswords } from '../../../base/hide-passwords.ts';
import { withValues } from '../run/bound-parameters.ts';

type CallSource = Pick<Job, 'text' | 'prepared' | 'variables'>;

function* bindCall(ctx: SessionContext, { text, prepared, variables }: CallSource, { call }: Call) {
  const parameterTypes = prepared?.declaredTypes ?? [];
  const { value } = yield* bindCacheable(ctx, { text, parameterTypes, variables }, (bindCtx) => {
    const bound = bindProcedureCall(new ExpressionBinder(bindCtx, new Scope()), call);
    const columns = bound.call.result.fields?.map(({ name, type }): ResultColumn => {
      return { name, type, tableId: 0, columnNumber: 0 };
    });
    return { ...bound, columns, parameterTypes: bindCtx.parameters.finish() };
  });
  return value;
}

export function describeCall(
  ctx: SessionContext,
  source: CallSource,
  statement: Call,
): Steps<PreparedDescription> {
  return bindCall(ctx, source, statement);
}

export function* runCall(
  ctx: SessionContext,
  job: Job,
  statement: Call,
  mode: RunMode,
): Steps<string> {
  const declaring = job.prepared ?? { declaredTypes: [] };
  const bound = yield* withValues(declaring, job.parameters, () => bindCall(ctx, job, statement));
  const { call, args, columns } = bound.plan;
  const compiled = args.map((arg) => compileIn(arg, []));
  // The arguments may draw values before the routine starts (TXN-42).
  if (ctx.block?.txn.hasDeferred === true) yield* endDeferral(ctx);
  const result = yield* perform(ctx, call, job, mode, () => {
    const frame = frameOf(new SessionEvalContext(ctx), bound.parameters);
    return evaluating(() => compiled.map((arg) => arg(NO_ROW, frame)));
  });
  if (columns !== undefined) {
    const evalContext = new SessionEvalContext(ctx);
    const row = isReg(call.result)
      ? yield* evaluating(() => withNames(call.result, result, evalContext.objectNames))
      : result;
    mode.sink.columns(columns);
    yield* wait(mode.sink.row((row as ArrayValue | null)?.elements ?? columns.map(() => null)));
  }
  return 'CALL';
}

export function* runDo(ctx: SessionContext, job: Job, statement: Do, mode: RunMode): Steps<string> {
  const call = anonymousCall(statement);
  try {
    programOf(call.routine);
  } catch (error) {
    throw placedInBody(error, job.text, statement.body);
  }
  yield* perform(ctx, call, job, mode, () => wait([]));
  return 'DO';
}

function* perform(
  ctx: SessionContext,
  call: RoutineCall,
  { portal }: Job,
  { isAlone }: RunMode,
  args: () => Steps<readonly Datum[]>,
): Steps<Datum> {
  const { block } = ctx;
  // After a replay, the statement runs again in the block that it has begun.
  const isRerun =
    block?.isExplicit === false && block.log?.statements.length === 0 && block.log.replays > 0;
  // In the extended protocol, the Sync that would show the statement to be alone may not have arrived yet.
  const mayCommit = (isAlone || portal !== undefined) && (block === undefined || isRerun);
  ctx.ensureBlock();
  if (!ctx.routines.isRunning) ctx.sequences.begin(sequenceNames(ctx));
  ctx.advisory.beginStatement();
  return yield* ctx.routines.perform(call, yield* args(), mayCommit);
}

/**
 * Checks the syntax of a routine's body and the types of its variables. For a SQL function, also checks its names and
 * its result type. `text` is the CREATE statement, for error positions.
 */
export function* checkBody(
  ctx: SessionContext,
  routine: RoutineDescriptor,
  text: string,
): Steps<void> {
  if (routine.language === 'internal' || ctx.settings.show('check_function_bodies') === 'off')
    return;
  const leave = ctx.settings.enter(routine, routine.settings, undefined);
  try {
    programOf(routine);
    if (routine.language === 'plpgsql') yield* checkVariables(ctx, routine);
    const types = routine.parameters.map(({ type }) => type);
    if (routine.language !== 'sql' || types.some(isPolymorphic)) return;
    const call = { routine, types, result: rowOfOutputs(routine, types) ?? routine.result };
    yield* checkSqlFunction(routine, activationOf(ctx.routines, call, []), (statement, variables) =>
      planCacheable(ctx, statement, variables, false),
    );
  } catch (error) {
    const isOfResult = error instanceof SqlError && error.sqlState === '42P13';
    if (isOfResult) throw error.with({ context: `SQL function "${routine.name}"` });
    // A resolved body is not the text that the client sent, so its error positions would be misleading.
    if (resolvedBodyOf(routine) !== undefined && error instanceof SqlError)
      throw error.withoutPosition();
    throw placedInBody(error, text, routine.body);
  } finally {
    leave();
  }
}

/** Checks that the types of all variables exist, and reports shadowed variables. */
function* checkVariables(ctx: SessionContext, routine: RoutineDescriptor): Steps<void> {
  const within = { text: '', parameterTypes: [], variables: undefined };
  for (const { name, offset } of bodyOf(routine).shadowing) {
    const message = `variable "${name}" shadows a previously defined variable`;
    const error = new SqlError(SQLSTATE.DUPLICATE_ALIAS, message).at(routine.body, offset);
    reportExtraCheck(ctx.routines, 'shadowed_variables', error);
  }
  try {
    yield* bindCacheable(ctx, within, (bindCtx) => {
      for (const { name, type } of bodyOf(routine).types) {
        if (type.kind === 'variable' || type.kind === 'array of') continue;
        const written = type.kind === 'column' ? type.column : type.name;
        bindVariableType(bindCtx, name, written, type.kind === 'row of');
      }
    });
  } catch (error) {
    throw error instanceof SqlError ? error.withoutPosition() : error;
  }
}

/**
 * Converts an error position in the body to a position in the statement, if the statement contains the body verbatim.
 * Otherwise reports the body as the internal query.
 */
function placedInBody(error: unknown, text: string, body: string): unknown {
  if (!(error instanceof SqlError) || error.position === undefined) return error;
  const offset = text.lastIndexOf(body);
  if (offset >= 0) return error.within(text, offset);
  const query = hidePasswords(body);
  const internal = { query, position: Math.min(error.position, query.length + 1) };
  return error.with({ position: undefined, internal });
}
