/** The ALTER TABLE actions that change the values of a generated column: SET EXPRESSION, and the type of a virtual one. */
import { must } from '../../../../base/assert.ts';
import type { Steps } from '../../../../base/steps.ts';
import type { ColumnDescriptor } from '../../../catalog/descriptors.ts';
import { namedIndexes } from '../../../catalog/descriptors.ts';
import { isShownAsUnique } from '../../../catalog/tables/exclusion.ts';
import { namesIn, needsColumn } from '../../../catalog/tables/index-parts.ts';
import { REWRITE_REASON } from '../../../ddl/ddl-journal.ts';
import { edgesAround } from '../../../ddl/dependency-graph.ts';
import { requireExecuteOnExpression } from '../../../ddl/execute-privileges.ts';
import { SqlError, notSupported } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import { hasReferencedAncestor } from '../../../exec/constraints/partition-references.ts';
import { parseExpression } from '../../../parser/parse.ts';
import type { Action, Alteration } from '../alteration.ts';
import { verifyLater } from '../alteration.ts';
import { replaceInForeignKeys } from '../constraints/foreign-keys.ts';
import { bindGeneration, virtualRefusal } from './generated-columns.ts';

export function* setExpression(
  alteration: Alteration,
  { column: { name }, expr }: Action<'set expression'>,
): Steps<void> {
  const { editor, builder } = alteration;
  const { generatedSql, isVirtual } = builder.requireColumn(name);
  if (generatedSql === undefined) {
    const message = `column "${name}" of relation "${builder.name}" is not a generated column`;
    throw new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, message);
  }
  yield* bindGeneration(editor, builder, name, expr);
  const column = builder.requireColumn(name);
  if (!isVirtual) return yield* recomputeStored(alteration, column);
  // A row filter would select other rows, and subscribers would get no changes for them.
  if ((yield* edgesAround(editor, builder.id)).some(({ from }) => from.kind === 'published table'))
    throw virtualRefusal(builder, column, 'SET', ' in tables that are part of a publication');
  verifyVirtual(alteration, column);
}

/** The column keeps its id, because views and policies may refer to it. */
function* recomputeStored(alteration: Alteration, column: ColumnDescriptor): Steps<void> {
  const { editor, before, builder } = alteration;
  yield* requireExecuteOnExpression(editor, {
    sql: column.generatedSql,
    types: column.defaultTypes,
  });
  const indexes = namedIndexes(builder).filter((index) => needsColumn(index, column));
  if (hasReferencedAncestor(before) && indexes.some(isShownAsUnique)) {
    const message =
      'cannot change the expression of a key column of a referenced partitioned table';
    throw notSupported(message, 'Drop the foreign key, and add it again afterwards.');
  }
  for (const { name } of indexes)
    builder.changeIndex(name, (index) => ({
      ...index,
      id: builder.newIndexId(),
      isBuilding: undefined,
    }));
  for (const reference of yield* replaceInForeignKeys(editor, builder, column.id, column.id)) {
    if (reference.key.isNotValidated !== true) verifyLater(alteration, reference);
  }
  // The rewrite replaces this NULL when it computes the generated columns.
  (alteration.rewrite ??= new Map()).set(column.id, () => null);
  alteration.rewriteReason |= REWRITE_REASON.computedValue;
}

/** `column` already has its new type. No row is rewritten. */
export function* setVirtualType(alteration: Alteration, column: ColumnDescriptor): Steps<void> {
  const { editor, builder } = alteration;
  builder.replaceColumn(column);
  yield* bindGeneration(editor, builder, column.name, parseExpression(must(column.generatedSql)));
  verifyVirtual(alteration, column);
}

/** Schedules the validation of the constraints on a virtual column that has new values. */
export function verifyVirtual(
  { editor, builder, verify }: Alteration,
  column: ColumnDescriptor,
): void {
  const { rows, expressions } = editor.ports;
  if (column.isNotNull) verify.push(() => rows.verifyNotNull(builder.finish(), column));
  for (const check of builder.checks) {
    if (!namesIn(check.sql).some((name) => name === column.name || name === builder.name)) continue;
    expressions.checkSql(parseExpression(check.sql), builder.finish());
    if (check.isNotValidated !== true) verify.push(() => rows.verifyCheck(builder.finish(), check));
  }
}
