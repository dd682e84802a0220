/**
 * Checks the USAGE privilege on types. It is needed to create an object that depends on a type, but not to use values
 * of the type.
 */
import type { Steps } from '../../../base/steps.ts';
import { userTypeName, namedPart } from '../../types/user-types.ts';
import { notSupported } from '../../errors/sql-error.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { displayName } from '../../types/type-registry.ts';
import { typeOid } from '../../types/sql-type.ts';
import type { SchemaEditor } from '../schema-editor.ts';
import { permissionDenied } from '../../catalog/roles/denials.ts';
import { ownedObject } from '../../catalog/roles/role-privileges.ts';

const HINT =
  'Row types of views and system catalogs cannot be stored. Create a composite type instead.';

/** Checks that a column may have this type: its values must be storable, and the user needs USAGE on it. */
export function* checkColumnType(editor: SchemaEditor, type: SqlType): Steps<void> {
  const { catalog } = editor.ports;
  const used = namedPart(type);
  const own = userTypeName(used) && (yield* catalog.descriptorInTxn(typeOid(used)));
  const isStorable = own?.kind === 'type' || own?.kind === 'table';
  if (used.domain === undefined && used.relation !== undefined && !isStorable) {
    throw notSupported(`storing rows of "${used.relation}" is not supported`, HINT);
  }
  yield* requireTypeUsage(editor, type);
}

/** Throws 42501 if the user lacks USAGE on the type. For an array, the element type is checked. */
export function* requireTypeUsage(editor: SchemaEditor, type: SqlType): Steps<void> {
  const privileges = yield* editor.userPrivileges();
  if (privileges.isSuperuser) return;
  const { catalog } = editor.ports;
  const used = namedPart(type);
  const own = userTypeName(used) && (yield* catalog.descriptorInTxn(typeOid(used)));
  const owned = own?.kind === 'type' ? own : ownedObject(yield* catalog.roles(), 'T', used.oid);
  if (!privileges.has('T', owned, 'U')) {
    throw permissionDenied('type', displayName(used));
  }
}
