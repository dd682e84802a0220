/**
 * Binds the body of a *lookup function* as an expression with subqueries. A lookup function is STABLE, and returns one
 * value that one query computes. In PL/pgSQL, its body is `RETURN expr`, or `SELECT ... INTO v; RETURN expr`.
 *
 * An IMMUTABLE function does not count, because its call must match an indexed expression.
 */
import { mentionsCtid } from '../../algebra/ctid.ts';
import type { Rel } from '../../algebra/rel.ts';
import type { RoutineCall } from '../../algebra/routine-call.ts';
import { mentionsVersion } from '../../algebra/row-version.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { relsIn } from '../../algebra/walk.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { isInput, labelOf } from '../../catalog/routines/routines.ts';
import { namesInBody } from '../../catalog/stored-names.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { TypeName } from '../../parser/ast/ast.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { INT8 } from '../../types/sql-type.ts';
import type { BindContext } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import { bindVariableType } from '../declared-types.ts';
import { constant, tryCoerce } from '../expressions/coerce.ts';
import { Scope } from '../scope.ts';
import type { Variables } from '../variables.ts';
import { writtenAsParameter } from '../written-forms.ts';
import type { BodyStatement } from './inlining.ts';
import { hasOwnContext, namedArgumentsOf, onlyStatement, plainBlockOf } from './inlining.ts';

interface LookupBody {
  readonly into?: { readonly name: string; readonly type: TypeName; readonly query: BodyStatement };
  readonly result: BodyStatement;
}

/** Checks the declaration only. */
export function mayBeLookup({ routine, types, result }: RoutineCall): boolean {
  return (
    routine.volatility === 'stable' &&
    routine.language !== 'internal' &&
    routine.parameters.every(isInput) &&
    !hasOwnContext(routine) &&
    types.every(({ collation }) => collation === undefined) &&
    isPlainValue(result)
  );
}

function isPlainValue({ name, domain, collation }: SqlType): boolean {
  return name !== 'record' && name !== 'void' && (domain ?? collation) === undefined;
}

/**
 * Returns undefined, or throws an `SqlError`, if the function must be called. `finish` applies access control to the
 * body, and may reject it.
 */
export function bindLookup(
  ctx: BindContext,
  { routine, result }: RoutineCall,
  args: readonly Scalar[],
  finish: (body: Scalar) => Scalar | undefined,
): Scalar | undefined {
  const body = lookupBodyOf(routine);
  if (body === undefined) return undefined;
  const { into } = body;
  const isSql = routine.language === 'sql';
  const parameters = namedArgumentsOf(routine, args);
  /** The value of the INTO variable, until its only use. */
  let assigned: Scalar | undefined;
  const named: Variables['named'] = (parts) => {
    const name = parts[parts.length > 1 && parts[0] === labelOf(routine) ? 1 : 0];
    if (name !== into?.name && name !== 'found') return parameters.named(parts);
    const value = name === into?.name && parts.length === 1 ? assigned : undefined;
    assigned = undefined;
    // After any other error, the binder would look for a column of this name.
    if (value === undefined) throw new SqlError(SQLSTATE.AMBIGUOUS_COLUMN, 'variable has no value');
    return writtenAsParameter(value, 'variable');
  };
  // A body without name conflicts means the same for every `plpgsql.variable_conflict`.
  const variables: Variables = isSql
    ? { ...parameters, namesIn: namesInBody(routine) }
    : { types: [], conflict: 'error', named };
  return ctx.inlineQuery(routine, { text: body.result.text, variables }, (own) => {
    if (into !== undefined) {
      const type = bindVariableType(own, into.name, into.type, false);
      assigned = isPlainValue(type) ? bindValue(own, into.query, type, false) : undefined;
      if (assigned === undefined) return undefined;
    }
    const value = bindValue(own, body.result, result, isSql);
    return value === undefined || assigned !== undefined ? undefined : finish(value);
  });
}

const bodies = new WeakMap<RoutineDescriptor, LookupBody | undefined>();

function lookupBodyOf(routine: RoutineDescriptor): LookupBody | undefined {
  if (routine.language === 'sql') {
    const result = onlyStatement(routine);
    return result && { result };
  }
  return bodies.getOrInsertComputed(routine, () => plpgsqlLookupOf(routine));
}

function plpgsqlLookupOf(routine: RoutineDescriptor): LookupBody | undefined {
  const block = plainBlockOf(routine);
  if (block === undefined || block.label.name !== undefined) return undefined;
  const { declarations, statements } = block;
  const [first, last, declared] = [statements[0], statements.at(-1), declarations[0]];
  if (last?.kind !== 'return' || last.value === undefined) return undefined;
  if (declarations.length > 1 || statements.length !== declarations.length + 1) return undefined;
  if (declared === undefined) return { result: last.value };
  const { variable, type, value, collation } = declared;
  if (type.kind !== 'name' || (value ?? collation) !== undefined) return undefined;
  // The parser turns an alias into a second name, without a declaration.
  if (variable.isNotNull === true || /\balias\b/i.test(routine.body)) return undefined;
  if (first?.kind !== 'sql' || first.source.kind !== 'query') return undefined;
  const targets = first.into?.isStrict === false ? first.into.targets : [];
  if (targets.length !== 1 || targets[0]?.fields.length !== 0) return undefined;
  const into = { name: variable.name, type: type.name, query: first.source.query };
  return { into, result: last.value };
}

/** Binds a query as a value of `type`. Only a SQL function always ignores the rows after the first. */
function bindValue(
  ctx: BindContext,
  { text, parsed: { statement, asOf } }: BodyStatement,
  type: SqlType,
  ignoresMoreRows: boolean,
): Scalar | undefined {
  const needsOwnPlan = mentionsCtid(text) || mentionsVersion(text) || asOf !== undefined;
  if (statement.kind !== 'query' || needsOwnPlan) return undefined;
  const { rel, columns } = ctx.bindQuery(statement, new Scope());
  const [only, other] = columns;
  const query = hasOneRowAtMost(rel) ? rel : ignoresMoreRows ? firstRowOf(rel) : undefined;
  if (query === undefined || only === undefined || other !== undefined) return undefined;
  if (!isPlainValue(only.type)) return undefined;
  const scalar: Scalar = bareExpressionOf(query) ?? {
    kind: 'subquery',
    mode: 'scalar',
    type: only.type,
    query,
    column: columnScalar(only),
    comparisons: [],
  };
  // A routine converts its values without the user's casts, which a context without names cannot find.
  return tryCoerce(ctx.withoutNames(), { scalar, position: -1 }, type, 'assignment');
}

function bareExpressionOf(rel: Rel): Scalar | undefined {
  if (rel.kind !== 'project' || rel.items.length > 1 || rel.input.kind !== 'values')
    return undefined;
  return rel.input.columns.length === 0 ? rel.items[0]?.expr : undefined;
}

function hasOneRowAtMost(rel: Rel): boolean {
  switch (rel.kind) {
    case 'values':
      return rel.rows.length === 1;
    case 'aggregate':
      return rel.groupBy.length === 0 && rel.sets === undefined;
    case 'limit':
      return rel.limit?.kind === 'constant' && Number(rel.limit.value) === 1 && !rel.ties;
    case 'project':
    case 'filter':
    case 'with':
      return hasOneRowAtMost(rel.input);
    default:
      return false;
  }
}

function firstRowOf(input: Rel): Rel | undefined {
  // A limit would let a sort become an approximate nearest-neighbor search.
  if (relsIn(input).some(({ kind }) => kind === 'sort')) return undefined;
  return { kind: 'limit', input, limit: constant(INT8, 1n), offset: undefined, ties: undefined };
}
