/** Converts the column list and predicate of CREATE INDEX to the form that the catalog stores. */
import { must } from '../../../../base/assert.ts';
import type { Steps } from '../../../../base/steps.ts';
import type { IndexColumn, TableDescriptor } from '../../../catalog/descriptors.ts';
import { nameOfElement, withCollateOutside } from '../../../catalog/tables/index-parts.ts';
import { collationOf } from '../../../catalog/system/type-facts.ts';
import { INDEX_COLUMNS_MAX } from '../../../catalog/tables/table-builder.ts';
import { SqlError } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import { evaluating } from '../../../exec/evaluation-wait.ts';
import type { IndexElement } from '../../../parser/ast/ast-change.ts';
import type { SqlType } from '../../../types/sql-type.ts';
import { findCollation } from '../../collation/find-collation.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import type { IndexMethod } from '../../../catalog/tables/operator-classes.ts';
import { operatorClassOf } from './index-methods.ts';
import { outputName } from '../../../binder/queries/output-name.ts';
import { typesNamedTransitively } from '../../../ddl/names/named-types.ts';
import { withConfigurations } from '../../../ddl/names/search-lookup.ts';
import { withEmbeddedTypes } from '../../../catalog/types/embedded-types.ts';
import type { IndexDescriptor } from '../../../catalog/descriptors.ts';
import type { Expr } from '../../../parser/ast/ast.ts';
import type { KeyUse } from '../../../plan/schema-expressions.ts';
import { collatedKey } from './collated-keys.ts';

export function* indexColumnsOf(
  editor: SchemaEditor,
  table: TableDescriptor,
  elements: readonly IndexElement[],
  method: IndexMethod = 'btree',
  use: KeyUse = 'index',
): Steps<IndexColumn[]> {
  if (elements.length > INDEX_COLUMNS_MAX) {
    const message = `cannot use more than ${INDEX_COLUMNS_MAX} columns in an index`;
    throw new SqlError(SQLSTATE.TOO_MANY_COLUMNS, message);
  }
  const columns: IndexColumn[] = [];
  for (const element of elements.map(withCollateOutside)) {
    const { type, ...value } = yield* indexedValue(editor, table, element, use);
    const { descending, nullsFirst = descending } = element;
    const collation = element.collation && (yield* findCollation(editor, element.collation, type));
    const isOfValue = collation?.oid === collationOf(type);
    const key = {
      ...value,
      isDescending: descending,
      isNullsFirst: nullsFirst,
      collationId: isOfValue ? undefined : collation?.oid,
      operatorClass: yield* operatorClassOf(editor, method, element, type),
    };
    columns.push(collatedKey(table, key, method, collation));
  }
  return columns;
}

/** Returns the column or expression names from which an index name is generated. */
export function namesOfElements(elements: readonly IndexElement[]): string[] {
  return elements.map((element) => {
    const shown = element.column ?? outputName(must(element.expr));
    return shown === '?column?' ? 'expr' : shown;
  });
}

function* indexedValue(
  editor: SchemaEditor,
  table: TableDescriptor,
  element: IndexElement,
  use: KeyUse,
): Steps<Pick<IndexColumn, 'columnId' | 'expression'> & { readonly type: SqlType }> {
  const name = nameOfElement(element);
  if (name !== undefined) {
    const column = table.columns.find((each) => each.name === name && !each.isHidden);
    if (column !== undefined) return { columnId: column.id, type: column.type };
    throw new SqlError(SQLSTATE.UNDEFINED_COLUMN, `column "${name}" does not exist`);
  }
  const { expr, configurations } = yield* withConfigurations(editor, must(element.expr));
  const types = yield* typesNamedTransitively(editor, expr, table.columns);
  const naming = { ...withEmbeddedTypes(table, types), configurations };
  const bound = yield* evaluating(() =>
    editor.ports.expressions.indexExpression(expr, naming, use),
  );
  const expression = { ...bound, configurations, types };
  return { columnId: 0, expression, type: expression.type };
}

/** Binds the WHERE clause of a partial index. */
export function* indexConditionOf(
  editor: SchemaEditor,
  table: TableDescriptor,
  expr: Expr | undefined,
): Steps<Pick<IndexDescriptor, 'where' | 'whereTypes'>> {
  if (expr === undefined) return {};
  const whereTypes = yield* typesNamedTransitively(editor, expr, table.columns);
  const naming = withEmbeddedTypes(table, whereTypes);
  const where = yield* evaluating(() => editor.ports.expressions.indexCondition(expr, naming));
  return { where, whereTypes };
}
