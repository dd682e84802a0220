/**
 * Inlines SQL functions whose body is a single expression, as long as this does not change the result. Inlining lets
 * the optimizer fold the body's constants and use indexes for its conditions.
 */
import { must } from '../../../base/assert.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import {
  columnsIn,
  looksUpObjectNames,
  isImmutable,
  isVolatile,
  mayWait,
  someScalar,
  termCount,
} from '../../algebra/walk.ts';
import { fallibleColumns, mayFail } from '../../algebra/partial-operations.ts';
import { propagatesNull } from '../../algebra/strictness.ts';
import type { RoutineCall } from '../../algebra/routine-call.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { isInput, labelOf, resolvedBodyOf } from '../../catalog/routines/routines.ts';
import { SqlError, internalError, notSupported } from '../../errors/sql-error.ts';
import type { RowStatement } from '../../parser/ast/ast-change.ts';
import type { Expr, Query } from '../../parser/ast/ast.ts';
import type { ParsedStatement, Statement } from '../../parser/ast/ast-statement.ts';
import { parseStatements } from '../../parser/parse.ts';
import { namesInBody } from '../../catalog/stored-names.ts';
import type { Block } from '../../parser/plpgsql/ast-plpgsql.ts';
import { parseBody } from '../../parser/plpgsql/parse-body.ts';
import { asStatements } from '../../parser/standard-body.ts';
import { resolveUnknownAsText, tryCoerce } from '../expressions/coerce.ts';
import type { ExprBinder } from '../expressions/expr-binder.ts';
import { fieldNamed } from '../expressions/rows.ts';
import { Scope } from '../scope.ts';
import type { Variables } from '../variables.ts';
import { writtenAsParameter } from '../written-forms.ts';
import { signatureOf } from './routine-scalars.ts';
import { hasQuery } from '../../parser/ast/nodes.ts';
import { plannedOf } from '../../parser/planned-statement.ts';
import { threshold } from '../../../base/thresholds.ts';

export interface BodyStatement {
  readonly text: string;
  readonly parsed: ParsedStatement;
}

const bodies = new WeakMap<RoutineDescriptor, readonly BodyStatement[]>();

/** Returns the parsed statements of a SQL-language routine. The result is cached. */
export function statementsOf(routine: RoutineDescriptor): readonly BodyStatement[] {
  let statements = bodies.get(routine);
  if (statements === undefined) {
    const { standardPath, body } = routine;
    const text =
      standardPath === undefined ? body : (resolvedBodyOf(routine)?.sql ?? asStatements(body));
    statements = parseStatements(text).map((parsed) => ({ text, parsed }));
    bodies.set(routine, statements);
  }
  return statements;
}

/** Returns the statements of a SQL-standard body. Throws if one is not a query or a data-modifying statement. */
export function dataStatementsOf(routine: RoutineDescriptor): readonly (Query | RowStatement)[] {
  return statementsOf(routine).map(({ parsed: { statement } }) => {
    const planned = plannedOf(statement);
    if (planned !== undefined) return planned;
    throw notSupported(
      `${statement.kind.toUpperCase()} is not yet supported in unquoted SQL function body`,
    );
  });
}

/** Returns the expression of a bare `SELECT expression` without subqueries, or undefined for any other statement. */
export function onlyExpression(statement: Statement): Expr | undefined {
  const expr = onlyItem(statement);
  return expr === undefined || hasQuery(expr) ? undefined : expr;
}

/** Like `onlyExpression`, but allows subqueries. */
export function onlyItem(statement: Statement): Expr | undefined {
  if (statement.kind !== 'query' || statement.body.kind !== 'select') return undefined;
  const { body, orderBy, limit, offset, locking } = statement;
  const { items, from, where, groupBy, having, distinct } = body;
  const clauses = [statement.with, limit, offset, where, groupBy, having, distinct];
  const isBare = clauses.every((clause) => clause === undefined);
  const [item, other] = items;
  if (!isBare || from.length + orderBy.length + locking.length > 0) return undefined;
  if (item?.kind !== 'select expr' || other !== undefined) return undefined;
  return item.expr.kind === 'field' && item.expr.name === undefined ? undefined : item.expr;
}

/** Returns the function's body with the arguments substituted, or undefined if the function must be called. */
export function tryInline(
  binder: ExprBinder,
  call: RoutineCall,
  args: readonly Scalar[],
): Scalar | undefined {
  if (!binder.ctx.inlinesScalars) return undefined;
  const { routine, result } = call;
  const { language, returnsSet, isStrict, isSecurityDefiner, settings, standardPath } = routine;
  const isPlain = !returnsSet && !isSecurityDefiner && settings.length === 0;
  if (language !== 'sql' || !isPlain || result.fields !== undefined) return undefined;
  // An embedded body (`tryEmbedBody`) is as fast, but hides a condition from the indexes.
  if (isStrict && routine.volatility === 'immutable' && result.name !== 'bool') return undefined;
  const uses = args.map(() => 0);
  // Bind a SQL-standard body without catalog names, because this session's search path does not apply to it.
  const scalar = boundBody(
    binder,
    call,
    argumentsOf(routine, args, uses),
    standardPath === undefined,
  );
  if (scalar === undefined || (isStrict && !isStrictBody(scalar, args))) return undefined;
  const isAsOften = args.every((arg, i) => uses[i] === 1 || canSubstitute(arg, must(uses[i])));
  return isAsOften && matchesDeclaredVolatility(routine, scalar, args) ? scalar : undefined;
}

/**
 * Binds a call that carries the function's body, for an immutable, single-expression function that cannot be inlined.
 * Such a call is evaluated without a session, as index expressions must be. Returns undefined if the function must be
 * called normally.
 */
export function tryEmbedBody(
  binder: ExprBinder,
  call: RoutineCall,
  args: readonly Scalar[],
): Scalar | undefined {
  const { routine, result } = call;
  const { volatility, isStrict, isSecurityDefiner, settings, standardPath } = routine;
  const isPlain = !isSecurityDefiner && settings.every(([name]) => name === 'search_path');
  if (volatility !== 'immutable' || !isPlain || result.fields !== undefined) return undefined;
  const parameters = args.map(({ type }, index): Scalar => ({ kind: 'parameter', type, index }));
  // The functions of extensions call each other, and should be as fast as if they were built in.
  const namesIn = routine.extensionOid === undefined ? undefined : namesInBody(routine);
  const variables = { ...argumentsOf(routine, parameters), namesIn };
  const hasNames = (standardPath === undefined || namesIn !== undefined) && settings.length === 0;
  const body = boundBody(binder, call, variables, hasNames);
  if (body === undefined || isVolatile(body) || mayWait(body) || someScalar(body, needsSession)) {
    return undefined;
  }
  const impl = (): never => {
    throw internalError('an inlined function cannot be called directly');
  };
  const fn = { ...signatureOf(call, args), routine: undefined, isStrict, impl };
  return { kind: 'call', type: result, fn, args, body };
}

/** Returns true if the expression needs the session for more than formatting settings. */
function needsSession(scalar: Scalar): boolean {
  if (looksUpObjectNames(scalar)) return true;
  if (scalar.kind !== 'call' || scalar.fn.volatility === 'immutable') return false;
  return !FORMATTING.test(scalar.fn.name);
}

const FORMATTING =
  /^(array_to_|concat|format$|quote_|unaccent|to_(char|date|number|timestamp|json)|jsonb?_build_|row_to_json|date_(part|trunc)|extract|timezone)/;

/**
 * Binds a function's body as one expression. Returns undefined if that is not possible, so that the normal call reports
 * any error.
 */
function boundBody(
  binder: ExprBinder,
  { routine, result }: RoutineCall,
  variables: Variables,
  hasNames: boolean,
): Scalar | undefined {
  try {
    const expr = expressionOf(routine);
    const ctx = expr && binder.ctx.inRoutine(routine, variables, hasNames);
    if (expr === undefined || ctx === undefined) return undefined;
    const placed = binder.within(new Scope(), ctx).placed(expr);
    return tryCoerce(
      ctx,
      { ...placed, scalar: resolveUnknownAsText(ctx, placed) },
      result,
      'assignment',
    );
  } catch (error) {
    if (error instanceof SqlError) return undefined;
    throw error;
  }
}

const expressions = new WeakMap<RoutineDescriptor, Expr | undefined>();

/** Returns the single expression of a routine's body, or undefined if the body is more than that. */
function expressionOf(routine: RoutineDescriptor): Expr | undefined {
  if (routine.language === 'internal') return undefined;
  if (!expressions.has(routine)) {
    const only = routine.language === 'sql' ? onlyStatement(routine) : onlyReturned(routine);
    expressions.set(routine, only && onlyExpression(only.parsed.statement));
  }
  return expressions.get(routine);
}

export function onlyStatement(routine: RoutineDescriptor): BodyStatement | undefined {
  const [only, other] = statementsOf(routine);
  return other === undefined ? only : undefined;
}

/** Returns the RETURN expression of a PL/pgSQL body that has no other statement. */
function onlyReturned(routine: RoutineDescriptor): BodyStatement | undefined {
  const block = plainBlockOf(routine);
  const [only, other] = block?.declarations.length === 0 ? block.statements : [];
  return only?.kind === 'return' && other === undefined ? only.value : undefined;
}

/** Returns the block of a PL/pgSQL body, unless it handles exceptions or assigns to a parameter. */
export function plainBlockOf({ body, returnsSet }: RoutineDescriptor): Block | undefined {
  try {
    const { block } = parseBody(body, {
      names: undefined,
      slotCount: 0,
      returns: 'value',
      returnsSet,
    });
    return block.exceptions === undefined ? block : undefined;
  } catch (error) {
    // The body was parsed without its parameters.
    if (error instanceof SqlError) return undefined;
    throw error;
  }
}

/** Returns true if the body runs with another user or other settings than its caller. */
export function hasOwnContext(routine: RoutineDescriptor): boolean {
  const hasOwnPath = routine.standardPath !== undefined && resolvedBodyOf(routine) === undefined;
  return routine.isSecurityDefiner || routine.settings.length > 0 || hasOwnPath;
}

/** Exposes a call's arguments as the variables of the routine's body. `uses` counts the references to each argument. */
export function argumentsOf(
  routine: RoutineDescriptor,
  args: readonly Scalar[],
  uses = args.map(() => 0),
): Variables {
  const names = routine.parameters.filter(isInput).map(({ name }) => name);
  const placeOf = (name = ''): number =>
    name.startsWith('$') ? Number(name.slice(1)) - 1 : names.indexOf(name);
  return {
    types: [],
    conflict: 'use_column',
    named(written) {
      const isLabelled = written[0] === labelOf(routine) && placeOf(written[1]) >= 0;
      const [name, ...fields] = written.slice(isLabelled ? 1 : 0);
      const at = placeOf(name);
      if (args[at] !== undefined) uses[at] = must(uses[at]) + 1;
      return fields.reduce<Scalar | undefined>(
        (row, field) => row && fieldNamed(row, field),
        args[at],
      );
    },
  };
}

/** Like `argumentsOf`, for a body with queries. Its clauses must not mistake an argument for an equal expression. */
export function namedArgumentsOf(routine: RoutineDescriptor, args: readonly Scalar[]): Variables {
  return argumentsOf(
    routine,
    args.map((arg, i) => writtenAsParameter(arg, `argument ${i + 1}`)),
  );
}

/** Returns true if evaluating `arg` `times` times instead of once is cheap and has no visible effect. */
function canSubstitute(arg: Scalar, times: number): boolean {
  if (times === 0) return !isVolatile(arg) && !mayWait(arg);
  const value = arg.kind === 'cast' && arg.cast.isImmutable ? arg.operand : arg;
  return value.kind === 'column' || (canCopyArgument(arg) && columnsIn(arg).size === 0);
}

/** Maximum size, in terms, of an argument that is copied. Nested calls would otherwise grow exponentially. */
const COPIED_TERMS_MAX = threshold('inlining.COPIED_TERMS_MAX', 40, 1);

export function canCopyArgument(arg: Scalar): boolean {
  const isSmall = termCount(arg, COPIED_TERMS_MAX.value) <= COPIED_TERMS_MAX.value;
  const mustStay = (part: Scalar): boolean =>
    part.kind === 'tested' || (part.kind === 'call' && part.body !== undefined);
  return isSmall && !isVolatile(arg) && !mayWait(arg) && !someScalar(arg, mustStay);
}

/** Returns true if a body yields NULL for any NULL argument, as a STRICT function must, and has no side effects. */
function isStrictBody(body: Scalar, args: readonly Scalar[]): boolean {
  if (isVolatile(body) || mayWait(body)) return false;
  // A call of `a + 1 / b` does not divide if `a` is NULL.
  // A condition may compute its search keys in any case, as in `at > now() - age`.
  const isCondition = body.type.name === 'bool' && columnsIn(body).size > 0;
  if (args.length > 1 && (isCondition ? fallibleColumns(body).size > 0 : mayFail(body)))
    return false;
  return args.every((arg) => propagatesNull(body, (part) => part === arg));
}

/**
 * Returns false if the body is more volatile than the function declares. Such a function is not inlined, so that its
 * declared volatility applies.
 */
function matchesDeclaredVolatility(
  { volatility }: RoutineDescriptor,
  body: Scalar,
  args: readonly Scalar[],
): boolean {
  if (volatility === 'immutable') return isImmutable(body) || !args.every(isImmutable);
  return volatility === 'volatile' || !isVolatile(body) || args.some(isVolatile);
}
