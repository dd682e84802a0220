/** Stores routines in the catalog. Each routine has a descriptor, and an entry in the overload list of its name. */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { systemOverloads } from '../../binder/calls/system-overloads.ts';
import { keyName } from '../../catalog/namespaces.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { inputTypes } from '../../catalog/routines/routines.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { typeOid } from '../../types/sql-type.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { updateTriggerRoutineVersion } from '../trigger/stored-triggers.ts';
import { findOverloads, routinesInSchema } from '../../ddl/names/overloads.ts';
import { propagateToCallers } from './routine-callers.ts';

export function areSameTypes(a: readonly SqlType[], b: readonly SqlType[]): boolean {
  return a.length === b.length && a.every((type, i) => typeOid(type) === typeOid(must(b[i])));
}

/** Returns the existing routine with the same schema, name and input types, if there is one. */
export function* findSameSignature(
  editor: SchemaEditor,
  routine: RoutineDescriptor,
): Steps<RoutineDescriptor | undefined> {
  const others = yield* routinesInSchema(editor, routine.schema, routine.name);
  return others.find((other) => areSameTypes(inputTypes(other), inputTypes(routine)));
}

/** Returns the routine's description for messages, such as `function f(integer)`. */
export function describeRoutine(editor: SchemaEditor, routine: RoutineDescriptor): string {
  const { word } = routine;
  const types = inputTypes(routine).map((type) => editor.typeDisplayName(type));
  if (word === 'cast') return `cast from ${types.join(' to ')}`;
  const shown = editor.displayName(routine);
  if (word !== 'operator') return `function ${shown}(${types.join(',')})`;
  // An operator's symbol is never quoted.
  const name = shown.replace(/"([^"]+)"$/, '$1');
  return `operator ${name}(${types.length === 1 ? 'NONE,' : ''}${types.join(',')})`;
}

export function* addRoutine(editor: SchemaEditor, routine: RoutineDescriptor): Steps<void> {
  yield* editor.write(routine);
  yield* changeOverloads(editor, routine, (ids) => [...ids, routine.id]);
}

/**
 * Writes a new version of a routine and updates the objects that embed it. The types in its signature must not change.
 */
export function* replaceRoutine(
  editor: SchemaEditor,
  before: RoutineDescriptor,
  changes: Partial<RoutineDescriptor>,
): Steps<RoutineDescriptor> {
  const { id } = before;
  const after = { ...before, ...changes, id, version: before.version + 1 };
  yield* editor.write(after);
  yield* updateTriggerRoutineVersion(editor, after);
  yield* propagateToCallers(editor, before, after);

  if (after.schema !== before.schema || after.name !== before.name) {
    yield* changeOverloads(editor, before, (ids) => ids.filter((other) => other !== id));
    yield* changeOverloads(editor, after, (ids) => [...ids, id]);
  }
  return after;
}

export function* removeRoutine(editor: SchemaEditor, routine: RoutineDescriptor): Steps<void> {
  yield* editor.remove(routine);
  yield* changeOverloads(editor, routine, (ids) => ids.filter((id) => id !== routine.id));
}

function* changeOverloads(
  editor: SchemaEditor,
  { schema, name, language }: RoutineDescriptor,
  change: (ids: readonly number[]) => readonly number[],
): Steps<void> {
  const before = yield* findOverloads(editor, schema, name);
  const routineIds = change(before?.routineIds ?? []);
  const id = before?.id ?? (yield* editor.newObjectId(schema));
  const key = keyName('routine', name);
  if (routineIds.length === 0) return yield* editor.remove(must(before));
  if (before === undefined) yield* editor.takeName(schema, key, { kind: 'overloads', id });
  const version = (before?.version ?? 0) + 1;
  yield* editor.write({ kind: 'overloads', id, schema, name, version, routineIds });
  // The routines of extensions never take precedence over built-in ones.
  if (language !== 'internal' && systemOverloads(name).length > 0)
    yield* noteOverloaded(editor, name);
}

function* noteOverloaded(editor: SchemaEditor, name: string): Steps<void> {
  yield* editor.editRoles((roles) => {
    const { overloadedNames = [] } = roles;
    if (overloadedNames.includes(name)) return roles;
    return { ...roles, overloadedNames: [...overloadedNames, name] };
  });
}
