/** Checks the EXECUTE privilege on functions that a schema change itself evaluates, for example to fill a new index. */
import type { Steps } from '../../base/steps.ts';
import type { Descriptor, IndexDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { expressionsOfIndex } from '../plan/changes/write-calls.ts';
import type { StoredExpression } from '../routines/execute-checks.ts';
import { requireExecutePrivilege, routineIdsOf } from '../routines/execute-checks.ts';
import type { SchemaEditor } from './schema-editor.ts';

export function* requireExecuteOnExpression(
  editor: SchemaEditor,
  expression: StoredExpression,
): Steps<void> {
  const privileges = yield* editor.userPrivileges();
  if (privileges.isSuperuser) return;
  const routines: (Descriptor | undefined)[] = [];
  for (const id of routineIdsOf(expression))
    routines.push(yield* editor.ports.catalog.descriptorInTxn(id));
  requireExecutePrivilege(expression, routines, privileges);
}

/** Checks EXECUTE on the functions of a new index. An empty table needs no check, because no function is called yet. */
export function* requireExecuteOnIndex(
  editor: SchemaEditor,
  table: TableDescriptor,
  index: IndexDescriptor,
): Steps<void> {
  const calling = expressionsOfIndex(index).filter((each) => routineIdsOf(each).length > 0);
  if (calling.length === 0 || (yield* editor.ports.rows.isEmpty(table))) return;
  for (const expression of calling) yield* requireExecuteOnExpression(editor, expression);
}
