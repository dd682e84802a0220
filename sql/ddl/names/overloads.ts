/** Looks up the overloads of a routine name in the current transaction. */
import type { Steps } from '../../../base/steps.ts';
import { keyName } from '../../catalog/namespaces.ts';
import type { OverloadsDescriptor, RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { pathOfRoutines } from '../../catalog/temporary/temporary-ids.ts';
import type { SchemaEditor } from '../schema-editor.ts';

export function* findOverloads(
  { ports: { catalog } }: SchemaEditor,
  schema: string,
  name: string,
): Steps<OverloadsDescriptor | undefined> {
  const entry = yield* catalog.nameInTxn(schema, keyName('routine', name));
  const found = entry && (yield* catalog.descriptorInTxn(entry.id));
  return found?.kind === 'overloads' ? found : undefined;
}

/** Returns all routines with this name, in search path order if no schema is given. */
export function* routinesNamed(
  editor: SchemaEditor,
  schema: string | undefined,
  name: string,
): Steps<RoutineDescriptor[]> {
  yield* editor.requireSchemaUsage(schema);
  const routines: RoutineDescriptor[] = [];
  for (const each of schema === undefined ? pathOfRoutines(editor.ports.searchPath) : [schema]) {
    routines.push(...(yield* routinesInSchema(editor, each, name)));
  }
  return routines;
}

/**
 * Returns the routines with this name in one schema. It does not check USAGE on the schema, so use it only for names
 * that the user did not write.
 */
export function* routinesInSchema(
  editor: SchemaEditor,
  schema: string,
  name: string,
): Steps<RoutineDescriptor[]> {
  const routines: RoutineDescriptor[] = [];
  for (const id of (yield* findOverloads(editor, schema, name))?.routineIds ?? []) {
    const found = yield* editor.ports.catalog.descriptorInTxn(id);
    if (found?.kind === 'routine') routines.push(found);
  }
  return routines;
}
