/** Adds NOT NULL constraints, and drops, validates, renames and comments on them by name. */
import type { Steps } from '../../../../base/steps.ts';
import type { ColumnDescriptor, TableDescriptor } from '../../../catalog/descriptors.ts';
import { VERSION_SETTING, serverVersionOf } from '../../../catalog/system/server-version.ts';
import { notNullConstraints, withNotNull } from '../../../catalog/tables/not-null.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import { SqlError } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import type { AlterTableAction, TableNotNull } from '../../../parser/ast/ast-schema.ts';
import type { Identifier } from '../../../parser/ast/ast.ts';
import type { Alteration } from '../alteration.ts';
import { changeTable } from '../partitions/inheritance-links.ts';

/** Also validates a constraint that the column already has. Returns false if nothing changes. */
export function addNotNull(
  { editor, builder, verify }: Alteration,
  column: ColumnDescriptor,
  written: TableNotNull | undefined,
): boolean {
  if (column.isNotNull) return false;
  if (written?.notValid === true) {
    const notNull = { name: written.name, ...column.notNull, isNotValidated: true } as const;
    builder.replaceColumn({ ...column, notNull });
  } else {
    builder.replaceColumn(withNotNull(column, written?.name));
    verify.push(() => editor.ports.rows.verifyNotNull(builder.finish(), column));
  }
  return true;
}

function columnOf(table: TableDescriptor, constraint: string): ColumnDescriptor | undefined {
  return notNullConstraints(table).find(({ name }) => name === constraint)?.column;
}

/** Turns DROP and VALIDATE CONSTRAINT into DROP and SET NOT NULL if they name such a constraint. */
export function withNotNullResolved(
  { editor, before }: Alteration,
  action: AlterTableAction,
): AlterTableAction {
  if (action.kind !== 'drop constraint' && action.kind !== 'validate constraint') return action;
  const { kind, position } = action;
  const column = columnOf(before, action.name.name);
  if (column === undefined) return action;
  // Migrations for PostgreSQL 15 give such names to temporary checks, and may drop those a second time.
  const mayMeanCheck =
    kind === 'drop constraint' && (action.ifExists || column.notNull === undefined);
  if (mayMeanCheck && serverVersionOf(editor.ports.currentSetting(VERSION_SETTING)) === 15)
    return action;
  const notNull = kind === 'validate constraint';
  return { kind: 'set not null', column: { name: column.name, position }, notNull, position };
}

/** Returns false if the action names another kind of constraint. */
export function renameNotNull(
  { before, builder }: Alteration,
  { from, to }: Record<'from' | 'to', Identifier>,
): boolean {
  const column = columnOf(builder.finish(), from.name);
  if (column === undefined) return false;
  if (builder.hasConstraint(to.name) || columnOf(before, to.name) !== undefined) {
    const message = `constraint "${to.name}" for relation "${before.name}" already exists`;
    throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, message);
  }
  builder.replaceColumn({ ...column, notNull: { ...column.notNull, name: to.name } });
  return true;
}

export function* commentOnNotNull(
  editor: SchemaEditor,
  tableId: number,
  column: ColumnDescriptor,
  comment: string | undefined,
): Steps<void> {
  const notNull = { ...column.notNull, comment };
  yield* changeTable(editor, tableId, (builder) => builder.replaceColumn({ ...column, notNull }));
}
