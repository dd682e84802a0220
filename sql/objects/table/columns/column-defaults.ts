/** Sets column defaults: a default expression, or the `nextval` of a sequence that the column owns. */
import type { Steps } from '../../../../base/steps.ts';
import type { ColumnDescriptor } from '../../../catalog/descriptors.ts';
import { ownedSequenceIds, withOwnedSequences } from '../../../catalog/descriptors.ts';
import type { TableBuilder } from '../../../catalog/tables/table-builder.ts';
import { qualifiedDefault } from '../../../ddl/names/relation-literals.ts';
import { evaluating } from '../../../exec/evaluation-wait.ts';
import type { SequenceOption } from '../../../parser/ast/ast-schema.ts';
import type { Expr } from '../../../parser/ast/ast.ts';
import { fullName } from '../../../parser/names/relation-names.ts';
import { quoteLiteral } from '../../../parser/print/print.ts';
import { withModifier } from '../../../types/sql-type.ts';
import { typesNamedIn } from '../../../ddl/names/named-types.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import { createOwnedSequence } from '../../sequence/sequence-change.ts';

/**
 * Sets a column's default and returns the changed column. An undefined `expr` removes the default, and so does NULL
 * unless the column has a domain type.
 */
export function* setDefault(
  editor: SchemaEditor,
  builder: TableBuilder,
  column: ColumnDescriptor,
  expr: Expr | undefined,
): Steps<ColumnDescriptor> {
  // On a domain column DEFAULT NULL is kept, because it overrides the domain's default.
  const isNone = expr === undefined || (expr.kind === 'null' && column.type.domain === undefined);
  const defaultTypes = isNone ? undefined : yield* typesNamedIn(editor, expr);
  const linked = isNone ? undefined : yield* qualifiedDefault(editor, expr, column.type);
  const { expressions } = editor.ports;
  // The length limit is checked when the default is used, not here.
  // An interval keeps its modifier, because its fields determine how a literal is parsed.
  const type = column.type.name === 'interval' ? column.type : withModifier(column.type, -1);
  const defaultSql =
    linked &&
    (yield* evaluating(() => expressions.defaultSql(linked, column.name, type, defaultTypes)));
  const changed = { ...column, defaultSql, defaultTypes };
  builder.replaceColumn(changed);

  return changed;
}

/** Gives a column the default of another column, without resolving its names again. */
export function copyDefault(
  builder: TableBuilder,
  column: ColumnDescriptor,
  { defaultSql, defaultTypes }: ColumnDescriptor,
): void {
  if (defaultSql !== undefined) builder.replaceColumn({ ...column, defaultSql, defaultTypes });
}

/** Creates a sequence that the column owns, and makes its `nextval` the column's default. */
export function* addOwnedSequence(
  editor: SchemaEditor,
  builder: TableBuilder,
  column: ColumnDescriptor,
  how: {
    readonly schema: string;
    readonly options: readonly SequenceOption[];
    readonly identity: ColumnDescriptor['identity'];
  },
): Steps<ColumnDescriptor> {
  const { schema, options, identity } = how;
  const sequence = yield* createOwnedSequence(editor, {
    schema,
    table: builder.name,
    tableId: builder.id,
    column,
    options,
    owner: builder.owner,
  });
  const owned = withOwnedSequences(column, [sequence.id, ...ownedSequenceIds(column)]);
  const defaultSql = `nextval(${quoteLiteral(fullName(sequence))})`;
  const changed = { ...owned, identity, defaultSql };
  builder.replaceColumn(changed);
  return changed;
}
