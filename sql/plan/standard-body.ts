/** Resolves the names in a `RETURN ...` or `BEGIN ATOMIC ... END` body when its routine is created, as for a view. */
import { must } from '../../base/assert.ts';
import type { Change } from '../algebra/change.ts';
import { stepsOfChange } from '../algebra/change-parts.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { bindChange } from '../binder/changes/any-change.ts';
import { BindContext } from '../binder/bind-context.ts';
import type { Bound } from '../binder/changes/changes.ts';
import { argumentsOf, dataStatementsOf } from '../binder/calls/inlining.ts';
import { ParameterTypes } from '../binder/parameters.ts';
import { bindQuery, bindTopQuery } from '../binder/queries/query.ts';
import { QueryNotes } from '../binder/queries/query-notes.ts';
import type { Scope } from '../binder/scope.ts';
import type { CatalogNames } from '../catalog/catalog-names.ts';
import type { ResolvedBody, RoutineDescriptor } from '../catalog/routines/routines.ts';
import { inputTypes } from '../catalog/routines/routines.ts';
import { FOLD_CONTEXT } from '../compile/fold-context.ts';
import { checkerOf, foldContextWith } from '../compile/row-expressions.ts';
import type { RowStatement } from '../parser/ast/ast-change.ts';
import { printDataStatement } from '../parser/print/print-change.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import { storedForm } from './fixed-literals.ts';

/**
 * Binds the routine's body and returns it with resolved names and its dependencies. Throws `CatalogMiss` for a name
 * that `catalog` has not cached. Error positions are relative to the body. See `storedForm` for `writer`.
 */
export function resolveBody(
  routine: RoutineDescriptor,
  catalog: CatalogNames,
  writer: EvalContext | undefined,
): ResolvedBody {
  const { body, name } = routine;
  const notes = new QueryNotes(name);
  const ctx = bindBody(routine, catalog, notes, writer && foldContextWith(writer.dateOrder));
  const texts = dataStatementsOf(routine).map((statement) =>
    printDataStatement(storedForm(statement, ctx, writer)),
  );
  return { sql: texts.join('; '), uses: notes.uses(), written: body, label: name };
}

export function bindBody(
  routine: RoutineDescriptor,
  catalog: CatalogNames,
  notes: QueryNotes,
  evalContext = FOLD_CONTEXT,
): BindContext {
  const types = inputTypes(routine);
  const args = types.map((type, index): Scalar => ({ kind: 'parameter', type, index }));
  const statements = dataStatementsOf(routine);
  // All statements share one context so that their column ids are distinct. `QueryNotes` identifies columns by id.
  const top = { clause: statements[0]?.with, bindChange: bindChangeWithDependencies };
  const ctx = new BindContext({
    text: routine.body,
    catalog,
    parameters: new ParameterTypes(types),
    variables: argumentsOf(routine, args),
    evalContext,
    bindQuery,
    checkerOf,
    notes,
    top,
  });
  for (const statement of statements) {
    top.clause = statement.with;
    if (statement.kind === 'query') bindTopQuery(ctx, statement);
    else bindChangeWithDependencies(ctx, statement);
  }
  return ctx;
}

/**
 * Binds a change and records the columns that it writes, because the routine depends on them even if it never reads
 * them.
 */
function bindChangeWithDependencies(
  ctx: BindContext,
  statement: RowStatement,
  around?: Scope,
): Bound<Change> {
  const bound = bindChange(ctx, statement, around);
  const { change } = bound;
  const { columns } = change.kind === 'insert' ? change : change.scan;
  const written = stepsOfChange(change).flatMap((step) => {
    if (step.kind === 'insert') return step.listed;
    const set = step.kind === 'update' ? step.set : [];
    return set.filter(({ origin }) => origin !== 'generated').map(({ ordinal }) => ordinal);
  });
  for (const ordinal of written) ctx.notes?.needs(must(columns[ordinal]));
  return bound;
}
