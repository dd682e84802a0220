/** DDL rules that apply only to temporary tables, views and sequences. */
import type { Steps } from '../../base/steps.ts';
import type { TableDescriptor, TableTraits } from '../catalog/descriptors.ts';
import { TEMPORARY_SCHEMA } from '../catalog/temporary/temporary-ids.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { CreateTable } from '../parser/ast/ast-schema.ts';
import type { QualifiedName } from '../parser/ast/ast.ts';
import type { SchemaEditor } from './schema-editor.ts';

/**
 * Returns the schema for a new relation, taking its persistence into account. Does not check the user's CREATE
 * privilege.
 */
export function* schemaOfNew(
  editor: SchemaEditor,
  name: QualifiedName,
  persistence: CreateTable['persistence'],
): Steps<string> {
  if (persistence === 'temporary' && name.schema === undefined) return TEMPORARY_SCHEMA;
  const schema = yield* editor.schemaFor(name);
  const isOwn = schema === TEMPORARY_SCHEMA;
  if (persistence === 'permanent' || isOwn === (persistence === 'temporary')) return schema;
  return editor.ports.at(name.position, () => {
    throw invalid(
      isOwn
        ? 'only temporary relations may be created in temporary schemas'
        : 'cannot create temporary relation in non-temporary schema',
    );
  });
}

export function onCommitOf(
  schema: string,
  given: CreateTable['onCommit'],
): TableTraits['onCommit'] {
  if (given !== undefined && schema !== TEMPORARY_SCHEMA) {
    throw invalid('ON COMMIT can only be used on temporary tables');
  }
  return given === 'preserve rows' ? undefined : given;
}

/** Rejects a foreign key from a table that keeps its rows to a table with ON COMMIT DELETE ROWS. */
export function checkOnCommitReference(from: TableDescriptor, to: TableDescriptor): void {
  if (to.traits?.onCommit !== 'delete rows' || from.traits?.onCommit !== undefined) return;
  throw new SqlError(
    SQLSTATE.FEATURE_NOT_SUPPORTED,
    'unsupported ON COMMIT and foreign key combination',
    {
      detail: `Table "${from.name}" references "${to.name}", but they do not have the same ON COMMIT setting.`,
    },
  );
}

function invalid(message: string): SqlError {
  return new SqlError(SQLSTATE.INVALID_TABLE_DEFINITION, message);
}
