/** ALTER and DROP of functions and procedures. */
import type { Steps } from '../../../base/steps.ts';
import { addressOf } from '../../catalog/dependencies.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { alterObject } from '../../ddl/alter-object.ts';
import { dropAll } from '../../ddl/drop.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { FunctionName } from '../../parser/ast/ast-roles.ts';
import { allFunctions } from '../../catalog/system/function-rows.ts';
import type { AlterRoutine, DropRoutine, RoutineWord } from '../../parser/ast/ast-routine.ts';
import { findFunction } from './function-lookup.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { writtenName } from '../../ddl/names/schema-names.ts';
import { findRoutine } from './named-routines.ts';
import { withOptions } from './routine-options.ts';
import { replaceRoutine } from './stored-routines.ts';
import { nativeRoutine } from '../../extensions/all-extensions.ts';

export function* requireRoutine(
  editor: SchemaEditor,
  word: RoutineWord,
  target: FunctionName,
): Steps<RoutineDescriptor> {
  const found = yield* findRoutine(editor, word, target);
  if (found !== undefined) return found;
  const { name, args } = target;
  if (name.schema !== undefined) yield* editor.requireSchema(name.schema);
  if (word === 'operator' || word === 'cast') {
    const types = typeof args === 'object' ? args.map((type) => type.name) : [];
    throw word === 'cast'
      ? new SqlError(
          SQLSTATE.UNDEFINED_OBJECT,
          `cast from type ${types.join(' to type ')} does not exist`,
        )
      : new SqlError(
          SQLSTATE.UNDEFINED_FUNCTION,
          `operator does not exist: ${types.toSpliced(-1, 0, name.name).join(' ')}`,
        );
  }
  const parts = name.schema === undefined ? [name.name] : [name.schema, name.name];
  // `DROP FUNCTION IF EXISTS uuidv7()` must succeed before the application has created its own function.
  const among = allFunctions().filter(
    ({ isNewer }) => isNewer !== true || name.schema !== undefined,
  );
  yield* findFunction(editor, { objectType: word, name: parts, on: undefined, args }, among);
  throw notSupported(`changing built-in ${word} ${name.name} is not supported`);
}

export function* alterRoutine(editor: SchemaEditor, statement: AlterRoutine): Steps<void> {
  const { word, target, move, options } = statement;
  const before = yield* requireRoutine(editor, word, target);
  yield* editor.requireOwner(before, { kind: before.word, name: before.name });
  if (move !== undefined) return yield* alterObject(editor, before, move);
  if (nativeRoutine(before))
    throw notSupported(
      `changing built-in ${word} ${before.name} is not supported`,
      'Create a function with the wanted options that calls it.',
    );
  const { isSuperuser } = yield* editor.userPrivileges();
  yield* replaceRoutine(editor, before, withOptions(editor, before, options, isSuperuser));
}

export function* dropRoutines(editor: SchemaEditor, statement: DropRoutine): Steps<void> {
  const routines: RoutineDescriptor[] = [];
  for (const target of statement.targets) {
    const found = yield* routineToDrop(editor, statement, target);
    if (found === undefined) continue;
    if (statement.word === 'function' && found.word === 'aggregate') {
      throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${found.name}" is an aggregate function`, {
        hint: 'Use DROP AGGREGATE to drop aggregate functions.',
      });
    }
    yield* editor.requireDropPrivilege(found, { kind: found.word, name: found.name });
    routines.push(found);
  }
  yield* dropAll(editor, routines.map(addressOf), statement);
}

const MISSING: ReadonlySet<string> = new Set([
  SQLSTATE.UNDEFINED_FUNCTION,
  SQLSTATE.UNDEFINED_OBJECT,
  SQLSTATE.INVALID_SCHEMA_NAME,
]);

/** Finds a routine to drop. Returns undefined if it does not exist and the statement has IF EXISTS. */
function* routineToDrop(
  editor: SchemaEditor,
  { word, ifExists }: DropRoutine,
  target: FunctionName,
): Steps<RoutineDescriptor | undefined> {
  try {
    return yield* requireRoutine(editor, word, target);
  } catch (error) {
    if (!ifExists || !(error instanceof SqlError) || !MISSING.has(error.sqlState)) throw error;
    const isItself = error.sqlState === SQLSTATE.UNDEFINED_FUNCTION;
    const list = typeof target.args === 'object' ? target.args.map(({ name }) => name) : [];
    const itself = `${word} ${writtenName(target.name)}(${list.join(',')}) does not exist`;
    editor.ports.notice('00000', `${isItself ? itself : error.message}, skipping`);
    return undefined;
  }
}
