/**
 * Checks the WHERE clause of a published table, and converts it to its stored form. The decoder evaluates a row filter
 * without a session or a catalog, so the filter may use only the row, constants and immutable built-in objects.
 */
import type { Scalar } from '../algebra/scalar.ts';
import { isImmutable, someScalar } from '../algebra/walk.ts';
import { bindTarget } from '../binder/queries/from.ts';
import { ExpressionBinder } from '../binder/expressions/expression-binder.ts';
import { QueryNotes } from '../binder/queries/query-notes.ts';
import { Scope } from '../binder/scope.ts';
import { startOf } from '../binder/start-of.ts';
import type { CatalogNames } from '../catalog/catalog-names.ts';
import { ROW_REVISION, SYSTEM_COLUMNS } from '../catalog/catalog-names.ts';
import type { TableDescriptor, ViewUse } from '../catalog/descriptors.ts';
import { columnsByName } from '../catalog/descriptors.ts';
import { parseKeyName } from '../catalog/namespaces.ts';
import type { RowFilter } from '../catalog/publications.ts';
import { FIRST_OBJECT_ID } from '../catalog/store/catalog-keys.ts';
import { isBuiltInMember } from '../extensions/all-extensions.ts';
import { textInIndex } from '../catalog/tables/index-parts.ts';
import { bindRow, contextIn } from '../compile/row-expressions.ts';
import type { SqlError } from '../errors/sql-error.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import type { Expr } from '../parser/ast/ast.ts';
import { columnNames, columnRefs } from '../parser/ast/column-names.ts';
import { hasQuery } from '../parser/ast/nodes.ts';
import { nodesIn } from '../routines/body-nodes.ts';
import type { SqlType } from '../types/sql-type.ts';
import { namedPart, userTypeName } from '../types/user-types.ts';
import { withFixedLiterals, withoutLiteralCasts } from './fixed-literals.ts';

interface Statement {
  readonly text: string;
  readonly names: CatalogNames;
  readonly evalContext: EvalContext;
}

export function storedRowFilter(
  expr: Expr,
  given: TableDescriptor,
  { text, names, evalContext }: Statement,
): RowFilter {
  const table = { ...given, family: undefined };
  const notes = new QueryNotes();
  const ctx = contextIn(text, names, notes, [], evalContext);
  const refused = (detail: string, position = startOf(expr)): SqlError =>
    ctx.refused('invalid publication WHERE expression', position).with({ detail });
  const visible = columnsByName(table);
  const isColumn = (name: string | undefined): boolean => visible.some((c) => c.name === name);
  if (hasQuery(expr)) {
    throw refused(
      'Only columns, constants, built-in operators, built-in data types, built-in collations, and immutable built-in functions are allowed.',
    );
  }
  for (const { parts, position } of columnRefs(expr)) {
    const name = parts.at(-1) ?? '';
    if (!isColumn(name) && (SYSTEM_COLUMNS.has(name) || name === ROW_REVISION))
      throw refused('System columns are not allowed.', position);
  }
  const { tables, columns } = bindTarget(ctx, table);
  const binder = new ExpressionBinder(ctx, new Scope({ tables, columns }).in('WHERE'));
  const scalar = binder.condition(expr, 'PUBLICATION WHERE');
  const refs = columnNames(expr);
  const named = visible.filter(({ name }) => refs.includes(name));
  const usesWholeRow =
    named.length < refs.length ||
    nodesIn(expr).some((node: Partial<Expr>) => node.kind === 'star ref');
  // The binder replaces the domain of a column with its base type.
  const problem =
    usesWholeRow || named.some(hasUserType) ? USER_TYPE : userObjectIn(scalar, notes.uses(), names);
  if (problem !== undefined) throw refused(problem);

  const fixed = withFixedLiterals(expr, ctx, evalContext);
  if (!isImmutable(withoutLiteralCasts(bindRow(table, fixed, text, 'WHERE').scalar)))
    throw refused(MUTABLE);
  return { sql: textInIndex(fixed), columns: named.map(({ id, name }) => ({ id, name })) };
}

const MUTABLE = 'User-defined or built-in mutable functions are not allowed.';
const USER_TYPE = 'User-defined types are not allowed.';

function hasUserType({ type }: { readonly type: SqlType }): boolean {
  return userTypeName(namedPart(type)) !== undefined;
}

/** Returns the error detail for a user-defined object that the filter needs, if there is one. */
function userObjectIn(
  scalar: Scalar,
  uses: readonly ViewUse[],
  names: CatalogNames,
): string | undefined {
  const namespaces = new Set(uses.map(({ name }) => parseKeyName(name).namespace));
  const used = uses.map(({ relationId }) => names.byId(relationId));
  if (
    used.some(
      (each) => each?.kind === 'routine' && each.word === 'operator' && !isBuiltInMember(each),
    )
  )
    return 'User-defined operators are not allowed.';
  if (used.some((each) => each?.kind === 'routine' && !isBuiltInMember(each))) return MUTABLE;
  if (namespaces.has('type') || someScalar(scalar, hasUserType)) return USER_TYPE;
  const hasUserCollation = ({ type }: Scalar): boolean =>
    (type.collation?.oid ?? 0) >= FIRST_OBJECT_ID;
  if (namespaces.has('collation') || someScalar(scalar, hasUserCollation))
    return 'User-defined collations are not allowed.';
  return namespaces.has('text search configuration')
    ? 'User-defined text search configurations are not allowed.'
    : undefined;
}
