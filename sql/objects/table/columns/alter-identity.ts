/**
 * The ALTER TABLE actions for the identity of an existing column: ADD GENERATED, SET GENERATED, sequence options and
 * DROP IDENTITY.
 */
import type { Steps } from '../../../../base/steps.ts';
import { addressOf } from '../../../catalog/dependencies.ts';
import type {
  ColumnDescriptor,
  SequenceDescriptor,
  TableDescriptor,
} from '../../../catalog/descriptors.ts';
import { ownedSequenceIds, withOwnedSequences } from '../../../catalog/descriptors.ts';
import type { TableBuilder } from '../../../catalog/tables/table-builder.ts';
import { dropAll } from '../../../ddl/drop.ts';
import { SqlError } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import type { AlterTableAction } from '../../../parser/ast/ast-schema.ts';
import type { SqlType } from '../../../types/sql-type.ts';
import { isIntegerType } from '../../../types/sql-type.ts';
import { addOwnedSequence } from './column-defaults.ts';
import { invalidIdentityType } from '../create-table.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import { changeOptions } from '../../sequence/sequence-change.ts';
import { sequencesOf } from '../../sequence/stored-sequences.ts';

type Action<K extends AlterTableAction['kind']> = Extract<AlterTableAction, { kind: K }>;

/** The table that is being altered: its old descriptor and the builder of its next version. */
export interface IdentityPorts {
  readonly editor: SchemaEditor;
  readonly before: TableDescriptor;
  readonly builder: TableBuilder;
}

export function* addIdentity(
  { editor, before, builder }: IdentityPorts,
  { column: { name }, identity }: Action<'add identity'>,
): Steps<void> {
  const column = builder.requireColumn(name);
  if (!isIntegerType(column.type) || column.type.domain) throw invalidIdentityType();
  const isWrong =
    column.identity !== undefined
      ? 'is already an identity column'
      : !column.isNotNull
        ? 'must be declared NOT NULL before identity can be added'
        : (column.defaultSql ?? column.generatedSql) !== undefined
          ? 'already has a default value'
          : undefined;
  if (isWrong !== undefined) throw wrongState(`${describeColumn(before, name)} ${isWrong}`);
  yield* addOwnedSequence(editor, builder, column, {
    schema: before.schema,
    options: identity.options,
    identity: identity.always ? 'always' : 'by default',
  });
}

export function* setIdentity(
  { editor, before, builder }: IdentityPorts,
  { column: { name }, always, options }: Action<'set identity'>,
): Steps<void> {
  const column = builder.requireColumn(name);
  if (column.identity === undefined) {
    throw wrongState(`${describeColumn(before, name)} is not an identity column`);
  }
  if (always !== undefined) {
    builder.replaceColumn({ ...column, identity: always ? 'always' : 'by default' });
  }
  if (options.length === 0) return;
  const sequence = yield* identitySequence(editor, column);
  if (sequence !== undefined) yield* changeOptions(editor, sequence, sequence.type, options);
}

/** Removes a column's identity and drops its sequence. Returns false if IF EXISTS skipped a column without one. */
export function* dropIdentity(
  { editor, before, builder }: IdentityPorts,
  { column: { name }, ifExists }: Action<'drop identity'>,
): Steps<boolean> {
  const column = builder.requireColumn(name);
  if (column.identity === undefined) {
    const message = `${describeColumn(before, name)} is not an identity column`;
    if (!ifExists) throw wrongState(message);
    editor.ports.notice('00000', `${message}, skipping`);
    return false;
  }
  const sequence = yield* identitySequence(editor, column);
  const left = ownedSequenceIds(column).filter((id) => id !== sequence?.id);
  builder.replaceColumn({
    ...withOwnedSequences(column, left),
    identity: undefined,
    defaultSql: undefined,
  });
  if (sequence !== undefined)
    yield* dropAll(editor, [addressOf(sequence)], { cascade: false, isInternal: true });
  return true;
}

/** Changes the type of an identity column's sequence to match the column's new type. */
export function* setIdentityType(
  editor: SchemaEditor,
  column: ColumnDescriptor,
  type: SqlType,
): Steps<void> {
  if (!isIntegerType(type) || type.domain) throw invalidIdentityType();
  const sequence = yield* identitySequence(editor, column);
  if (sequence !== undefined) yield* changeOptions(editor, sequence, type, []);
}

export function refuseDefault(
  table: TableDescriptor,
  { name, identity, generatedSql }: ColumnDescriptor,
  isDrop: boolean,
): void {
  if ((identity ?? generatedSql) === undefined) return;
  const [what, part] =
    identity === undefined ? ['a generated', 'EXPRESSION'] : ['an identity', 'IDENTITY'];
  const message = `${describeColumn(table, name)} is ${what} column`;
  const hint = `Use ALTER TABLE ... ALTER COLUMN ... DROP ${part} instead.`;
  throw new SqlError(SQLSTATE.SYNTAX_ERROR, message, isDrop ? { hint } : {});
}

/** Returns the sequence that was created for the identity, which is the first sequence that the column owns. */
function* identitySequence(
  editor: SchemaEditor,
  column: ColumnDescriptor,
): Steps<SequenceDescriptor | undefined> {
  const [first] = yield* sequencesOf(editor, [column]);
  return first;
}

function describeColumn(table: TableDescriptor, name: string): string {
  return `column "${name}" of relation "${table.name}"`;
}

function wrongState(message: string): SqlError {
  return new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, message);
}
