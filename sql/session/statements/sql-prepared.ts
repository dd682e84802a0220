/**
 * PREPARE, EXECUTE and DEALLOCATE: the SQL form of prepared statements. They share one namespace with those of the wire
 * protocol.
 */
import type { Steps } from '../../../base/steps.ts';
import type { FindType } from '../../catalog/catalog-names.ts';
import { resolveTypeName } from '../../catalog/types/type-names.ts';
import { withModifier, UNKNOWN } from '../../types/sql-type.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Deallocate, Execute, Prepare } from '../../parser/ast/ast-statement.ts';
import type { TypeName } from '../../parser/ast/ast.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { PreparedStatement } from '../run/prepared-statement.ts';
import type { PreparedDescription } from '../session-api.ts';
import type { SessionContext } from '../state/session-context.ts';
import { typesFor } from '../catalog/table-lookup.ts';
import { endDeferral } from '../conflicts/end-deferral.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';
import type { Job, RunMode } from '../run/job.ts';
import { evaluating } from '../../exec/evaluation-wait.ts';
import type { Datum } from '../../types/datum.ts';
import { parsedText } from '../run/long-texts.ts';
import type { Runner } from './runner.ts';

/** Estimated size of a statement's syntax tree and plan, per character of its text. */
const BYTES_PER_CHARACTER = 64;

export function* prepareFromSql(runner: Runner, statement: Prepare, job: Job): Steps<string> {
  runner.ctx.effects.noteLasting('it ran PREPARE');
  yield* runner.ctx.prepared.keep(
    statement.name,
    preparedOf(runner, statement, job),
    runner.ctx.time.statementMs,
  );
  return 'PREPARE';
}

function* preparedOf(runner: Runner, statement: Prepare, job: Job): Steps<PreparedStatement> {
  const { ctx } = runner;
  const text = job.text.slice(statement.statementStart, statement.statementEnd);
  const [parsed] = yield* parsedText(ctx, text);
  const declaredTypes: SqlType[] = [];
  for (const type of statement.parameterTypes) {
    declaredTypes.push(parameterType(type, job.text, yield* typesFor(ctx, type)));
  }
  const source = job.text;
  const prepared: PreparedStatement = {
    text,
    source,
    parsed,
    declaredTypes,
    description: undefined,
  };
  try {
    yield* runner.describe(prepared);
  } catch (error) {
    throw error instanceof SqlError ? error.within(job.text, statement.statementStart) : error;
  }
  return prepared;
}

/** Resolves a declared parameter type. Any length or precision is dropped. */
function parameterType(type: TypeName, text: string, types: FindType): SqlType {
  try {
    return withModifier(resolveTypeName(type, types), -1);
  } catch (error) {
    throw error instanceof SqlError ? error.at(text, type.position) : error;
  }
}

export function* executePrepared(
  runner: Runner,
  statement: Execute,
  own: Job,
  mode: RunMode,
): Steps<string | undefined> {
  const job = yield* executedJob(runner, statement, own);
  return job === undefined ? 'EXECUTE' : yield* runner.run(job, mode);
}

export function* describeExecute(runner: Runner, { name }: Execute): Steps<PreparedDescription> {
  const named = runner.ctx.prepared.get(name);
  return { columns: named && (yield* runner.describe(named)).columns, parameterTypes: [] };
}

/**
 * Evaluates the arguments of EXECUTE, and returns the job for the prepared statement. Returns undefined if that
 * statement is empty.
 */
export function* executedJob(runner: Runner, statement: Execute, job: Job): Steps<Job | undefined> {
  const { ctx } = runner;
  const { name } = statement;
  // A replay runs the same statement, even if the name has been deallocated or reused since.
  const bytes = BYTES_PER_CHARACTER * (ctx.prepared.get(name)?.text.length ?? 0);
  const prepared = ctx.recorder.draw(`prepared ${name}`, () => ctx.prepared.mustGet(name), bytes);
  const { parameterTypes } = yield* runner.describe(prepared);
  if (statement.args.length !== parameterTypes.length) {
    throw new SqlError(
      SQLSTATE.SYNTAX_ERROR,
      `wrong number of parameters for prepared statement "${statement.name}"`,
      { detail: `Expected ${parameterTypes.length} parameters but got ${statement.args.length}.` },
    );
  }
  if (!statement.args.every(isConstant)) {
    // An argument may draw a value, which only a block records (TXN-41, TXN-42).
    const block = prepared.parsed?.asOf === undefined ? ctx.ensureBlock() : ctx.block;
    if (block?.txn.hasDeferred === true) yield* endDeferral(ctx);
  }
  const evalContext = new SessionEvalContext(ctx);
  const values: Datum[] = [];
  for (const [i, arg] of statement.args.entries()) {
    const value = ctx.shared.planner.argument(arg, i + 1, parameterTypes[i] ?? UNKNOWN, job.text);
    values.push(yield* evaluating(() => value(evalContext)));
  }
  const { text, parsed } = prepared;
  return parsed === undefined
    ? undefined
    : { text, parsed, parameters: { values, types: parameterTypes }, prepared };
}

function isConstant(expr: Execute['args'][number]): boolean {
  if (expr.kind === 'cast' || expr.kind === 'unary') return isConstant(expr.operand);
  if (expr.kind === 'binary') return isConstant(expr.left) && isConstant(expr.right);
  return ['number', 'string', 'boolean', 'null'].includes(expr.kind);
}

export function deallocate(
  ctx: Pick<SessionContext, 'effects' | 'prepared'>,
  statement: Deallocate,
): string {
  ctx.effects.noteLasting('it ran DEALLOCATE');
  if (statement.name === undefined) {
    ctx.prepared.clear();
    return 'DEALLOCATE ALL';
  }
  ctx.prepared.mustGet(statement.name);
  ctx.prepared.delete(statement.name);
  return 'DEALLOCATE';
}
