/**
 * Inlines a set-returning SQL function in FROM as a subquery, so that the caller's conditions, order and limit reach
 * the tables of its body. The body keeps the privileges and policies of the current user, even inside a view.
 */
import { mentionsCtid } from '../../algebra/ctid.ts';
import type { ProjectItem, Rel, RelColumn, SetCallRel } from '../../algebra/rel.ts';
import { mentionsVersion } from '../../algebra/row-version.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { canRepeat } from '../../algebra/walk.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { namesInBody } from '../../catalog/stored-names.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { BOOL } from '../../types/sql-type.ts';
import type { BindContext, BoundQuery } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import {
  canCopyArgument,
  hasOwnContext,
  namedArgumentsOf,
  onlyStatement,
} from '../calls/inlining.ts';
import { tryCoerce } from '../expressions/coerce.ts';
import { and } from '../expressions/predicates.ts';
import { Scope } from '../scope.ts';

/**
 * Returns the function's rows, with one column for each field of a composite result. Returns undefined if the function
 * must be called. That includes an invalid body, whose error the call reports.
 */
export function tryInlineQuery(
  ctx: BindContext,
  { fn, args, column }: SetCallRel,
): Rel | undefined {
  const { routine } = fn;
  if (routine === undefined || !isPlainSetFunction(routine)) return undefined;
  // A call gives all its arguments their common collation.
  if (!args.every((arg) => canCopyArgument(arg) && arg.type.collation === undefined))
    return undefined;
  try {
    const body = onlyStatement(routine);
    if (body === undefined) return undefined;
    const { text, parsed } = body;
    const { statement } = parsed;
    // The planner looks for these features in the text of the calling statement only.
    const needsOwnPlan = mentionsCtid(text) || mentionsVersion(text) || parsed.asOf !== undefined;
    if (statement.kind !== 'query' || needsOwnPlan) return undefined;
    const variables = { ...namedArgumentsOf(routine, args), namesIn: namesInBody(routine) };
    return ctx.inlineQuery(routine, { text, variables }, (own) => {
      const query = own.bindQuery(statement, new Scope());
      const rel = asResult(own, query, column);
      if (rel === undefined || !canRepeat(rel)) return undefined;
      return routine.isStrict ? unlessNull(rel, args) : rel;
    });
  } catch (error) {
    if (error instanceof SqlError) return undefined;
    throw error;
  }
}

function isPlainSetFunction(routine: RoutineDescriptor): boolean {
  const { language, returnsSet, volatility } = routine;
  return language === 'sql' && returnsSet && volatility !== 'volatile' && !hasOwnContext(routine);
}

/** A STRICT function returns no rows for a NULL argument. The test reads no column of the body, so it runs first. */
function unlessNull(input: Rel, args: readonly Scalar[]): Rel {
  const tests = args.map((operand): Scalar => ({
    kind: 'is null',
    type: BOOL,
    operand,
    negated: true,
  }));
  return tests.length === 0 ? input : { kind: 'filter', input, condition: and(tests) };
}

/** Converts the columns of the body to the declared result. */
function asResult(ctx: BindContext, query: BoundQuery, result: RelColumn): Rel | undefined {
  const { fields, domain } = result.type;
  const columns = fields?.map(({ name, type }) => ctx.newColumn(name, type)) ?? [result];
  const isWholeRow = query.columns.length === 1 && query.columns[0]?.type.fields !== undefined;
  if (isWholeRow || domain !== undefined || result.type.name === 'void') return undefined;
  const items: ProjectItem[] = [];
  for (const [i, source] of query.columns.entries()) {
    const column = columns[i];
    const placed = { scalar: columnScalar(source), position: -1 };
    const expr = column && tryCoerce(ctx, placed, column.type, 'assignment');
    if (column === undefined || expr === undefined) return undefined;
    items.push({ column, expr });
  }
  if (items.length < columns.length) return undefined;
  return { kind: 'project', input: query.rel, items, isFunctionResult: true };
}
