/** Compiles the PL/pgSQL statements RAISE, ASSERT and GET DIAGNOSTICS. */
import { must } from '../../base/assert.ts';
import { conditionsNamed, isSqlState } from '../errors/condition-names.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { SqlErrorFields } from '../errors/sql-error.ts';
import type { SqlState } from '../errors/sqlstate.ts';
import type { Command, Raise } from '../parser/plpgsql/ast-plpgsql.ts';
import type { Notice } from '../errors/notice.ts';
import { INT8, TEXT, OID } from '../types/sql-type.ts';
import type { Activation } from './activation.ts';
import type { Compiler } from './compiler.ts';
import type { Typed } from './statement.ts';
import { assignAll } from './targets.ts';

const USUAL_STATES: Partial<Record<Raise['level'], string>> = {
  exception: SQLSTATE.RAISE_EXCEPTION,
  warning: SQLSTATE.WARNING,
};

interface Raised {
  readonly sqlState: string;
  readonly message: string;
  readonly fields: SqlErrorFields;
}

export function compileRaise(compiler: Compiler, statement: Raise): void {
  const { level, condition, format } = statement;
  const values = statement.values.map((value) => compiler.expression(value));
  const options = statement.options.map(({ name, value }) => {
    return { name, value: compiler.expression(value) };
  });
  const usual = USUAL_STATES[level] ?? '00000';
  // This is separate from the instruction, because V8 does not optimize a function that always throws.
  const evaluate = (activation: Activation): Raised => {
    const given = new Map<string, string>();
    if (condition !== undefined) given.set('errcode', condition.name);
    if (format !== undefined) {
      const texts = values.map((value) => value.text(activation) ?? '<NULL>');
      given.set('message', format.map((text, i) => text + (texts[i] ?? '')).join(''));
    }
    for (const { name, value } of options) setRaiseOption(given, name, value.text(activation));
    const code = given.get('errcode');
    const sqlState = code === undefined || code === '00000' ? usual : sqlStateOf(code);
    const message = given.get('message') ?? code ?? sqlState;
    const fields = {
      detail: given.get('detail'),
      hint: given.get('hint'),
      column: given.get('column'),
      constraint: given.get('constraint'),
      dataType: given.get('datatype'),
      table: given.get('table'),
      schema: given.get('schema'),
    };
    return { sqlState, message, fields };
  };
  compiler.code.emit((activation) => {
    activation.host.waitForClient?.();
    const { sqlState, message, fields } = evaluate(activation);
    if (level === 'exception') throw new SqlError(sqlState as SqlState, message, fields);
    const severity = level.toUpperCase() as Notice['severity'];
    activation.host.writeBuffered();
    activation.host.notice({
      severity,
      sqlState,
      message,
      detail: fields.detail,
      hint: fields.hint,
    });
  });
}

function setRaiseOption(given: Map<string, string>, option: string, text: string | null): void {
  if (text === null) {
    throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, 'RAISE statement option cannot be null');
  }
  if (given.has(option)) {
    const message = `RAISE option already specified: ${option.toUpperCase()}`;
    throw new SqlError(SQLSTATE.SYNTAX_ERROR, message);
  }
  given.set(option, text);
}

function sqlStateOf(code: string): string {
  return isSqlState(code) ? code : must(conditionsNamed(code)[0]);
}

export function compileRaiseAgain({ code }: Compiler): void {
  code.emit((activation) => {
    activation.raiseAgain(requireHandledError(activation, 'RAISE without parameters'));
  });
}

function requireHandledError({ handled }: Activation, what: string): SqlError {
  if (handled !== undefined) return handled;
  const message = `${what} cannot be used outside an exception handler`;
  throw new SqlError(SQLSTATE.STACKED_DIAGNOSTICS_ACCESSED_WITHOUT_ACTIVE_HANDLER, message);
}

export function compileAssert(
  compiler: Compiler,
  statement: Extract<Command, { kind: 'assert' }>,
): void {
  const condition = compiler.expression(statement.condition);
  const message = statement.message && compiler.expression(statement.message);
  compiler.code.emit((activation) => {
    if (!activation.host.options.checksAsserts || condition.isTrue(activation)) return;
    throw new SqlError(SQLSTATE.ASSERT_FAILURE, message?.text(activation) ?? 'assertion failed');
  });
}

const OF_ERRORS: Readonly<Record<string, (error: SqlError) => string | undefined>> = {
  returned_sqlstate: ({ sqlState }) => sqlState,
  column_name: ({ column }) => column,
  constraint_name: ({ constraint }) => constraint,
  pg_datatype_name: ({ dataType }) => dataType,
  message_text: ({ message }) => message,
  table_name: ({ table }) => table,
  schema_name: ({ schema }) => schema,
  pg_exception_detail: ({ detail }) => detail,
  pg_exception_hint: ({ hint }) => hint,
  pg_exception_context: ({ context }) => context,
};

export function compileDiagnostics(
  { code, routine }: Compiler,
  { items }: Extract<Command, { kind: 'diagnostics' }>,
): void {
  const targets = items.map(({ target }) => target);
  const valueOf = (activation: Activation, name: string): Typed => {
    if (name === 'row_count') return { type: INT8, value: BigInt(activation.rowCount) };
    if (name === 'pg_routine_oid') return { type: OID, value: routine.id };
    if (name === 'pg_context') return { type: TEXT, value: activation.host.callStack() };
    const error = requireHandledError(activation, 'GET STACKED DIAGNOSTICS');
    return { type: TEXT, value: must(OF_ERRORS[name])(error) ?? '' };
  };
  code.emit((activation) => {
    assignAll(activation, targets, (i) => valueOf(activation, must(items[i]).name));
  });
}
