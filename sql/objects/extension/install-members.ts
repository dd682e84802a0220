/** Creates the routines of an extension, and runs its script. The bootstrap superuser owns these members. */
import { assert } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { ROUTINE_DEFAULTS } from '../../catalog/routines/routines.ts';
import type { ExtensionEntry } from '../../catalog/store/catalog-entries.ts';
import { SchemaEditor } from '../../ddl/schema-editor.ts';
import type { Extension } from '../../extensions/extension.ts';
import type { NativeRoutine } from '../../extensions/native-routines.ts';
import { asSqlType, nativeRoutinesOf } from '../../extensions/native-routines.ts';
import type { DeclaredType } from '../../functions/polymorphic-types.ts';
import { RECORD } from '../../types/sql-type.ts';
import { privilegesOfBuiltIn } from './built-in-members.ts';
import { parseStatements } from '../../parser/parse.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { withExtensionSchema } from '../../types/user-types.ts';
import { nothing } from '../common-operations.ts';
import { duplicateRoutine } from '../routine/create-derived.ts';
import { createRoutine } from '../routine/create-routine.ts';
import { addRoutine, findSameSignature } from '../routine/stored-routines.ts';
import { createType } from '../type/user-types.ts';
import { keyName } from '../../catalog/namespaces.ts';

/** A built-in extension skips the routines that exist. */
export function* installMembers(
  asked: SchemaEditor,
  extension: Extension,
  { oid, schema }: ExtensionEntry,
): Steps<void> {
  const required = (yield* asked.catalog.entries.extensions()).filter(({ name }) =>
    extension.requires?.includes(name),
  );
  const searchPath = [...new Set([schema, ...required.map((each) => each.schema)])];
  const { ports } = asked.asSuperuser();
  const editor = new SchemaEditor({
    ...ports,
    extensionOid: oid,
    createsMany: true,
    searchPath,
    namedPath: searchPath,
    checkBody: nothing,
  });
  const natives = nativeRoutinesOf(extension);
  const names = Array.from(natives.values(), ({ name }) => keyName('routine', name));
  yield* editor.catalog.prefetchNames(schema, names);
  for (const [symbol, native] of natives) {
    yield* ports.yieldIfDue();
    const routine = descriptorOf(native, symbol, schema);
    if ((yield* findSameSignature(editor, routine)) === undefined) {
      const owned = yield* privilegesOfBuiltIn(editor, routine);
      yield* addRoutine(editor, { ...routine, ...owned, id: yield* editor.newObjectId() });
    } else if (!extension.isBuiltIn) throw duplicateRoutine(routine);
  }
  for (const { statement } of parseStatements(extension.script ?? '')) {
    if (statement.kind === 'create type') yield* createType(editor, statement);
    else {
      assert(statement.kind === 'create routine', 'a script creates only types and routines');
      yield* createRoutine(editor, statement);
    }
  }
}

function descriptorOf(native: NativeRoutine, symbol: string, schema: string): RoutineDescriptor {
  const { word, name, isStrict, volatility } = native;
  const placed = (type: DeclaredType): SqlType => withExtensionSchema(asSqlType(type), schema);
  const result = placed(native.resultType);
  // No function in the catalog implements a native operator or aggregate.
  const callee = { oid: 0, name, isStrict };
  return {
    ...ROUTINE_DEFAULTS,
    id: 0,
    schema,
    name,
    word,
    parameters: [
      ...native.argTypes.map((type) => ({ mode: 'in' as const, type: placed(type) })),
      ...(result.fields ?? []).map((field) => ({
        mode: 'out' as const,
        name: field.name,
        type: field.type,
      })),
    ],
    result: result.fields === undefined ? result : RECORD,
    returnsSet: native.returnsSet === true,
    language: 'internal',
    body: symbol,
    isStrict,
    volatility,
    parallel: 'safe',
    cost: 1,
    operator: word === 'operator' ? callee : undefined,
    aggregate:
      word === 'aggregate' ? { step: callee, stateType: result, isFinalExtra: false } : undefined,
  };
}
