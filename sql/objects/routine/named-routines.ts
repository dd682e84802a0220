/** Looks up a user-defined routine that a statement names, by its name and, if it is overloaded, its argument types. */
import type { Steps } from '../../../base/steps.ts';
import { bindDeclaredType } from '../../binder/declared-types.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { inputTypes } from '../../catalog/routines/routines.ts';
import { contextIn } from '../../compile/row-expressions.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { FunctionName } from '../../parser/ast/ast-roles.ts';
import type { RoutineWord } from '../../parser/ast/ast-routine.ts';
import { displayName } from '../../types/type-registry.ts';
import { bindInTxn } from '../../ddl/names/names-in-txn.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { writtenName } from '../../ddl/names/schema-names.ts';
import { routinesNamed } from '../../ddl/names/overloads.ts';
import { areSameTypes } from './stored-routines.ts';
import type { CatalogNames } from '../../catalog/catalog-names.ts';
import type { SqlType } from '../../types/sql-type.ts';

/** Returns the matching user-defined routine, or undefined if there is none. */
export function* findRoutine(
  editor: SchemaEditor,
  word: RoutineWord,
  { name, args }: FunctionName,
): Steps<RoutineDescriptor | undefined> {
  const named = yield* routinesNamed(editor, name.schema, name.name);
  const shown = writtenName(name);
  const isOfWord = (routine: RoutineDescriptor): boolean => matchesWord(word, routine);
  if (args === undefined) {
    const [found, ...others] = named.filter(isOfWord);
    const isTwin = (other: RoutineDescriptor): boolean =>
      found !== undefined && areSameTypes(inputTypes(other), inputTypes(found));
    if (others.every(isTwin)) return found;
    throw new SqlError(SQLSTATE.AMBIGUOUS_FUNCTION, `${word} name "${shown}" is not unique`, {
      hint: `Specify the argument list to select the ${word} unambiguously.`,
    });
  }
  if (named.length === 0) return undefined;
  const bindTypes = (names: CatalogNames): SqlType[] => {
    try {
      return (args === '*' ? [] : args).map((type) => bindDeclaredType(contextIn('', names), type));
    } catch (error) {
      throw error instanceof SqlError ? error.withoutPosition() : error;
    }
  };
  const { bound: types } = yield* bindInTxn(editor, bindTypes);
  // A procedure may also be identified by all of its parameters, including the OUT parameters.
  const found = named.find(
    (routine) =>
      areSameTypes(inputTypes(routine), types) ||
      (routine.word === 'procedure' &&
        areSameTypes(
          routine.parameters.map(({ type }) => type),
          types,
        )),
  );
  if (found === undefined || isOfWord(found)) return found;
  const signature = `${shown}(${types.map(displayName).join(', ')})`;
  throw new SqlError(
    SQLSTATE.WRONG_OBJECT_TYPE,
    `${signature} is not ${word === 'aggregate' ? 'an' : 'a'} ${word}`,
  );
}

export function* routinesIn(
  { ports }: SchemaEditor,
  schemas: readonly string[],
  word: RoutineWord,
): Steps<RoutineDescriptor[]> {
  const all = schemas.length === 0 ? [] : yield* ports.catalog.scans.all();
  return all
    .filter((each) => each.kind === 'routine')
    .filter((routine) => schemas.includes(routine.schema) && matchesWord(word, routine));
}

/** Returns true if the keyword `word` can refer to the routine. FUNCTION also covers aggregates. */
function matchesWord(word: RoutineWord, routine: RoutineDescriptor): boolean {
  if (word === 'routine') return routine.word !== 'operator' && routine.word !== 'cast';
  return routine.word === word || (word === 'function' && routine.word === 'aggregate');
}
