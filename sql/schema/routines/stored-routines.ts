/**
 * Stores routines in the catalog. Each routine has a descriptor, an entry in the overload list of its name, and a
 * dependency record for each object that it uses.
 */
import { must } from '../../../src/base/assert.ts';
import type { Steps } from '../../../src/base/steps.ts';
import { wait } from '../../../src/base/steps.ts';
import { systemOverloads } from '../../binder/calls/system-overloads.ts';
import { FIRST_OBJECT_ID } from '../../catalog/catalog-keys.ts';
import { calleeIds } from '../../catalog/derived-routines.ts';
import type { ViewUse } from '../../catalog/descriptors.ts';
import { keyName } from '../../catalog/namespaces.ts';
import type { RoutineDescriptor } from '../../catalog/routines.ts';
import { inputTypes, routineSignature, usesOfRoutine } from '../../catalog/routines.ts';
import { enumOidOf } from '../../types/enumeration.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { displayName, typeOid } from '../../types/sql-type.ts';
import type { SchemaEditor } from '../schema-change.ts';
import { updateTriggerRoutineVersion } from '../triggers/stored-triggers.ts';
import { findOverloads, routinesInSchema } from './overloads.ts';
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
  if (word === 'cast') return `cast from ${inputTypes(routine).map(displayName).join(' to ')}`;
  const signature = routineSignature(routine, editor.displayName(routine));
  if (word !== 'operator') return `function ${signature}`;
  return `operator ${routine.parameters.length === 1 ? signature.replace('(', '(NONE,') : signature}`;
}

export function* addRoutine(editor: SchemaEditor, routine: RoutineDescriptor): Steps<void> {
  yield* editor.writeType(routine);
  yield* changeOverloads(editor, routine, (ids) => [...ids, routine.id]);
  for (const id of usedIds(routine)) yield* editor.ports.catalog.writeUse(id, routine.id);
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
  yield* editor.writeType(after);
  yield* updateTriggerRoutineVersion(editor, after);
  yield* propagateToCallers(editor, before, after);
  const [had, has] = [usedIds(before), usedIds(after)];
  for (const used of had) if (!has.includes(used)) yield* editor.ports.catalog.removeUse(used, id);
  for (const used of has) if (!had.includes(used)) yield* editor.ports.catalog.writeUse(used, id);
  if (after.schema !== before.schema || after.name !== before.name) {
    yield* changeOverloads(editor, before, (ids) => ids.filter((other) => other !== id));
    yield* changeOverloads(editor, after, (ids) => [...ids, id]);
  }
  return after;
}

export function* removeRoutine(editor: SchemaEditor, routine: RoutineDescriptor): Steps<void> {
  const { catalog } = editor.ports;
  // The routine may already have been dropped together with another object.
  if ((yield* catalog.descriptorInTxn(routine.id)) === undefined) return;
  yield* remove(editor, routine.id);
  yield* changeOverloads(editor, routine, (ids) => ids.filter((id) => id !== routine.id));
  for (const id of usedIds(routine)) yield* catalog.removeUse(id, routine.id);
}

function* remove({ ports: { catalog, txn, lock } }: SchemaEditor, id: number): Steps<void> {
  yield* wait(txn.bumpFence({ tableId: id, version: 0, keepsReads: false }, lock));
  yield* catalog.remove(id);
}

function* changeOverloads(
  editor: SchemaEditor,
  { schema, name }: RoutineDescriptor,
  change: (ids: readonly number[]) => readonly number[],
): Steps<void> {
  const before = yield* findOverloads(editor, schema, name);
  const routineIds = change(before?.routineIds ?? []);
  const id = before?.id ?? (yield* editor.newObjectId(schema));
  const key = keyName('routine', name);
  if (routineIds.length === 0) {
    yield* remove(editor, id);
    yield* editor.ports.catalog.removeName(schema, key);
    return;
  }
  if (before === undefined) yield* editor.takeName(schema, key, { kind: 'overloads', id });
  const version = (before?.version ?? 0) + 1;
  yield* editor.writeType({ kind: 'overloads', id, schema, name, version, routineIds });
  if (systemOverloads(name).length > 0) yield* noteOverloaded(editor, name);
}

function* noteOverloaded(editor: SchemaEditor, name: string): Steps<void> {
  const roles = yield* editor.rolesInTxn();
  const { overloadedNames = [] } = roles;
  if (!overloadedNames.includes(name))
    yield* editor.writeRoles({ ...roles, overloadedNames: [...overloadedNames, name] });
}

/**
 * Returns the routines that depend on an object through their signature, body or defaults. With `columnId`, returns
 * only those that depend on that column.
 */
export function* routinesUsing(
  { ports: { catalog } }: SchemaEditor,
  id: number,
  columnId?: number,
): Steps<RoutineDescriptor[]> {
  const isMeant = ({ relationId, columns }: ViewUse): boolean =>
    relationId === id && columns.some((column) => column.id === columnId && column.isNeeded);
  const routines: RoutineDescriptor[] = [];
  for (const reader of yield* catalog.readersOf(id)) {
    const found = yield* catalog.descriptorInTxn(reader);
    // Skip stale dependency records, which a node of an older version leaves behind when it replaces a body.
    if (found?.kind !== 'routine' || !usedIds(found).includes(id)) continue;
    if (columnId === undefined || usesOfRoutine(found).some(isMeant)) routines.push(found);
  }
  return routines;
}

/** Returns the descriptor ids of the user-defined types and relations whose values the routine accepts or returns. */
export function typeIdsOf({ parameters, result, aggregate }: RoutineDescriptor): readonly number[] {
  const ids = [result, aggregate?.stateType ?? result, ...parameters.map(({ type }) => type)].map(
    (type) => enumOidOf(typeOid(type)),
  );
  return [...new Set(ids)].filter((id) => id >= FIRST_OBJECT_ID);
}

function usedIds(routine: RoutineDescriptor): readonly number[] {
  const named = usesOfRoutine(routine).map(({ relationId }) => relationId);
  const ids = new Set([...typeIdsOf(routine), ...calleeIds(routine), ...named]);
  return [...ids].filter((id) => id !== routine.id);
}
