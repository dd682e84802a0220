/**
 * Compiles the SQL statements within PL/pgSQL: static statements with or without INTO, PERFORM, EXECUTE, CALL, COMMIT
 * and ROLLBACK.
 */
import { must } from '../../base/assert.ts';
import type { Steps } from '../../base/steps.ts';
import { bindProcedureCall } from '../binder/calls/routine-calls.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Expr, FunctionCall } from '../parser/ast/ast.ts';
import type { ParsedStatement } from '../parser/ast/ast-statement.ts';
import type { Command, Into, RowSource, Sql, Target } from '../parser/plpgsql/ast-plpgsql.ts';
import { findVariable } from '../parser/plpgsql/names.ts';
import type { ArrayValue } from '../types/datum.ts';
import { fieldsOf } from '../types/sql-type.ts';
import type { Activation } from './activation.ts';
import { anonymousCall } from './anonymous.ts';
import type { Compiler } from './compiler.ts';
import { closureOf } from './expression.ts';
import { Site } from './site.ts';
import type { Outcome, StatementText } from './host.ts';
import type { Runnable } from './statement.ts';
import { StaticStatement, dynamicStatement, inStatement } from './statement.ts';
import { outcomeOf, withStatement } from './statement.ts';
import { assignAll, assignRow } from './targets.ts';
import { ExpressionBinder } from '../binder/expressions/expression-binder.ts';
import { Scope } from '../binder/scope.ts';
import { textOf } from './conversions.ts';
import { reportExtraCheck } from './language-options.ts';
import { plannedOf } from '../parser/planned-statement.ts';

const NOTHING: Outcome = { columns: undefined, first: undefined, count: 0 };

/** How the rows of a statement are going to be fetched. */
type Fetching = Pick<StatementText, 'firstRows' | 'isCursor' | 'isLoop'>;

/**
 * Compiles a static statement or an EXECUTE. The result is a list because an EXECUTE string may contain any number of
 * statements.
 */
function compileAll(
  compiler: Compiler,
  source: RowSource,
  { firstRows, isCursor, isLoop }: Fetching,
): (activation: Activation) => readonly Runnable[] {
  if (source.kind === 'query') {
    if (isTransactionCommand(source.query.parsed)) {
      return () => {
        throw notSupported('unsupported transaction command in PL/pgSQL');
      };
    }
    const statement = new StaticStatement(
      { ...source.query, firstRows, isCursor, isLoop },
      compiler.conflict,
    );
    return (activation) => [statement.in(activation)];
  }
  const written = compiler.expression(source.text);
  const using = source.using.map((each) => compiler.expression(each));
  return (activation) => {
    const given = written.text(activation);
    if (given === null) {
      const message = 'query string argument of EXECUTE is null';
      throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, message);
    }
    const values = using.map((each) => each.typed(activation));
    const { host } = activation;
    // If parsing yields, the instruction runs again and the expression may produce a different string. So the text is
    // recorded together with its statements.
    const { text, statements } = host.once(() => parseDynamic(host, given));
    if (statements.some(isTransactionCommand))
      throw notSupported('EXECUTE of transaction commands is not implemented');
    try {
      return statements.map((parsed) =>
        dynamicStatement(activation, { text, parsed, isLoop }, values),
      );
    } catch (error) {
      throw error instanceof SqlError ? withStatement(error, text) : error;
    }
  };
}

const TRANSACTION_COMMANDS = new Set<ParsedStatement['statement']['kind']>([
  'begin',
  'commit',
  'rollback',
  'savepoint',
  'release savepoint',
  'rollback to savepoint',
]);

function isTransactionCommand({ statement }: ParsedStatement): boolean {
  return TRANSACTION_COMMANDS.has(statement.kind);
}

function* parseDynamic(
  host: Activation['host'],
  text: string,
): Steps<{ readonly text: string; readonly statements: readonly ParsedStatement[] }> {
  return { text, statements: yield* inStatement(host.parse(text), text) };
}

/**
 * Compiles a row source for a cursor, FOR loop or RETURN QUERY. Running it throws 42P11 unless it has exactly one
 * statement.
 */
export function compileSource(
  compiler: Compiler,
  source: RowSource,
  fetching: Fetching = {},
): (activation: Activation) => Runnable {
  const statementsIn = compileAll(compiler, source, fetching);
  return (activation) => {
    const [only, other] = statementsIn(activation);
    if (only !== undefined && other === undefined) return only;
    const message = 'cannot open multi-query plan as cursor';
    throw new SqlError(SQLSTATE.INVALID_CURSOR_DEFINITION, message);
  };
}

export function noRows({ parsed }: Runnable): SqlError {
  const message = `cannot open ${parsed.statement.kind.toUpperCase()} query as cursor`;
  return new SqlError(SQLSTATE.INVALID_CURSOR_DEFINITION, message);
}

export function compileSql(
  compiler: Compiler,
  { source, into }: Extract<Command, { kind: 'sql' }>,
): void {
  // With STRICT, the query has to run to its end.
  const firstRows = into?.isStrict === false ? 1 : undefined;
  const statementsIn = compileAll(compiler, source, { firstRows });
  const isStatic = source.kind === 'query';
  const planned = isStatic ? plannedOf(source.query.parsed.statement) : undefined;
  const isChange = planned !== undefined && planned.kind !== 'query';
  compiler.code.emit((activation) => {
    const statements = statementsIn(activation);
    const { options } = activation.host;
    const isChecked = isStatic && options.extraChecks.has('too_many_rows');
    const limit = into === undefined || !isStatic ? Infinity : into.isStrict || isChecked ? 2 : 1;
    const outcome = activation.host.once(() =>
      isStatic ? outcomeOf(must(statements[0]), limit, 0) : lastOutcome(statements, limit),
    );
    const { columns, count } = outcome;
    if (into !== undefined) {
      const mismatch = rowCountError(outcome, into, isChange || isChecked);
      if (mismatch !== undefined) {
        const prints = compiler.printsStrictParameters ?? options.printsStrictParameters;
        const error = prints ? withParameterDetail(mismatch, activation, statements) : mismatch;
        if (into.isStrict || isChange) throw error;
        reportExtraCheck(activation.host, 'too_many_rows', error);
      }
      assignRow(activation, into.targets, must(columns), outcome.first);
    } else if (isStatic && columns !== undefined) {
      const hint = 'If you want to discard the results of a SELECT, use PERFORM instead.';
      const message = 'query has no destination for result data';
      throw new SqlError(SQLSTATE.SYNTAX_ERROR, message, { hint: isChange ? undefined : hint });
    }
    activation.rowCount = count;
    if (isChange || (isStatic && columns !== undefined)) {
      activation.values[compiler.found] = count > 0;
    }
  });
}

function* lastOutcome(statements: readonly Runnable[], limit: number): Steps<Outcome> {
  let outcome = NOTHING;
  for (const statement of statements) outcome = yield* outcomeOf(statement, limit, 0);
  return outcome;
}

/** Returns the error for an INTO that got too few or too many rows, or undefined if the count is allowed. */
function rowCountError(
  { columns, count }: Outcome,
  { isStrict }: Into,
  isOneAtMost: boolean,
): SqlError | undefined {
  if (columns === undefined) {
    throw new SqlError(SQLSTATE.SYNTAX_ERROR, 'INTO used with a command that cannot return data');
  }
  if (count === 0 && isStrict)
    return new SqlError(SQLSTATE.NO_DATA_FOUND, 'query returned no rows');
  if (count <= 1 || !(isStrict || isOneAtMost)) return undefined;
  const hint = 'Make sure the query returns a single row, or use LIMIT 1.';
  return new SqlError(SQLSTATE.TOO_MANY_ROWS, 'query returned more than one row', { hint });
}

function withParameterDetail(
  error: SqlError,
  { host }: Activation,
  run: readonly Runnable[],
): SqlError {
  const shown = (run.at(-1)?.given() ?? []).map(({ name, type, value }) => {
    const text = textOf(value, type, host.evalContext);
    return `${name} = ${text === null ? 'NULL' : `'${text.replaceAll("'", "''")}'`}`;
  });
  return shown.length === 0 ? error : error.with({ detail: `parameters: ${shown.join(', ')}` });
}

export function compilePerform({ code, conflict, found }: Compiler, sql: Sql): void {
  const statement = new StaticStatement(sql, conflict);
  code.emit((activation) => {
    const { count } = activation.host.once(() => outcomeOf(statement.in(activation), Infinity, 0));
    activation.rowCount = count;
    activation.values[found] = count > 0;
  });
}

/** Compiles a CALL or DO statement. */
export function compileCall(compiler: Compiler, sql: Sql): void {
  const { statement } = sql.parsed;
  const mayCommit = (activation: Activation): boolean =>
    activation.mayCommit && !activation.isInSubtransaction;
  if (statement.kind === 'do') {
    const call = anonymousCall(statement);
    compiler.code.emit((activation) => {
      const { host } = activation;
      host.once(() => inStatement(host.perform(call, [], mayCommit(activation)), sql.text));
    });
    return;
  }
  if (statement.kind !== 'call') throw notSupported(`${sql.text} is not supported`);
  const site = procedureSite(compiler, sql, statement.call);
  compiler.code.emit((activation) => {
    const { host } = activation;
    const { call, args, targets } = site.get(activation);
    const values = args.map((arg) => arg.evaluate(activation));
    const result = host.once(() =>
      inStatement(host.perform(call, values, mayCommit(activation)), sql.text),
    );
    assignAll(activation, targets, (i) => ({
      type: must(fieldsOf(call.result)[i]).type,
      value: (result as ArrayValue | null)?.elements[i] ?? null,
    }));
  });
}

function procedureSite({ conflict }: Compiler, sql: Sql, written: FunctionCall) {
  const targetOf = (name: string, expr: Expr | undefined): Target => {
    const parts = expr?.kind === 'parameter' ? [`$${expr.index}`] : [];
    const found = findVariable(sql.names, expr?.kind === 'column ref' ? expr.parts : parts);
    if (found?.variable.isConstant === true) {
      const message = `variable "${found.variable.name}" is declared CONSTANT`;
      throw new SqlError(SQLSTATE.ERROR_IN_ASSIGNMENT, message);
    }
    if (found !== undefined) return found;
    throw new SqlError(
      SQLSTATE.SYNTAX_ERROR,
      `procedure parameter "${name}" is an output parameter but corresponding argument is not writable`,
    );
  };
  return Site.of(sql, conflict, (ctx) => {
    const { call, args, outputs } = bindProcedureCall(
      new ExpressionBinder(ctx, new Scope()),
      written,
    );
    const targets = outputs.map(({ name, expr }) => targetOf(name, expr));
    return { call, args: args.map(closureOf), targets };
  });
}

export function compileEnd(
  { code }: Compiler,
  { kind: how, andChain }: Extract<Command, { kind: 'commit' | 'rollback' }>,
): void {
  code.emit((activation) => {
    const { host, mayCommit, isInSubtransaction } = activation;
    if (mayCommit && !isInSubtransaction) {
      host.once(() => host.endTransaction(how, andChain));
      return;
    }
    const verb = how === 'commit' ? 'commit' : 'roll back';
    const message = mayCommit
      ? `cannot ${verb} while a subtransaction is active`
      : 'invalid transaction termination';
    throw new SqlError(SQLSTATE.INVALID_TRANSACTION_TERMINATION, message);
  });
}
