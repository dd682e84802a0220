/** Looks up a built-in function that a statement names, by its name and, if it is overloaded, its argument types. */
import type { Steps } from '../../../base/steps.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { CommentTarget } from '../../parser/ast/ast-statement.ts';
import { displayName } from '../../types/type-registry.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import type { NamedFunction } from '../../catalog/system/function-rows.ts';
import { allFunctions } from '../../catalog/system/function-rows.ts';
import { resolveAnyType } from '../../catalog/types/type-names.ts';

type Routine = 'aggregate' | 'function' | 'procedure' | 'routine';

/** Returns the function's OID. Throws 42883 if it does not exist, and 42725 if the name alone is ambiguous. */
export function* findFunction(
  editor: SchemaEditor,
  { objectType, name, args }: CommentTarget & { readonly objectType: Routine },
  among = allFunctions(),
): Steps<number> {
  const shown = name.join('.');
  const [bare = '', schema = 'pg_catalog'] = name.toReversed();
  const named = schema === 'pg_catalog' ? among.filter((each) => each.name === bare) : [];
  if (args === undefined) {
    const fitting = named.filter((each) => objectType !== 'aggregate' || isAggregate(each));
    const [found, other] = fitting;
    if (found === undefined) {
      const what = objectType === 'routine' ? 'function' : objectType;
      throw undefinedFunction(`could not find ${article(what)} ${what} named "${shown}"`);
    }
    if (other === undefined) return requireRoutineKind(objectType, found, shown);
    const what = objectType === 'routine' ? 'routine' : objectType;
    throw new SqlError(SQLSTATE.AMBIGUOUS_FUNCTION, `${what} name "${shown}" is not unique`, {
      hint: `Specify the argument list to select the ${what} unambiguously.`,
    });
  }
  const types: { readonly oid: number; readonly shown: string }[] = [];
  for (const type of args === '*' ? [] : args) {
    const found = resolveAnyType(type, yield* editor.typesFor(type));
    types.push({ oid: found.oid, shown: displayName(found) });
  }
  const list = args === '*' ? '*' : types.map((type) => type.shown).join(', ');
  const signature = `${shown}(${list})`;
  const found = named.find(({ argTypes }) => {
    return argTypes.length === types.length && argTypes.every((oid, i) => oid === types[i]?.oid);
  });
  if (found !== undefined) return requireRoutineKind(objectType, found, signature);
  const what = objectType === 'routine' ? 'function' : objectType;
  throw undefinedFunction(`${what} ${signature} does not exist`);
}

function isAggregate({ row }: NamedFunction): boolean {
  return row.prokind === 'a';
}

function requireRoutineKind(objectType: Routine, found: NamedFunction, shown: string): number {
  if (objectType === 'procedure') {
    throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `${shown} is not a procedure`);
  }
  if (objectType === 'aggregate' && !isAggregate(found)) {
    throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `function ${shown} is not an aggregate`);
  }
  return found.oid;
}

function article(word: string): string {
  return word === 'aggregate' ? 'an' : 'a';
}

function undefinedFunction(message: string): SqlError {
  return new SqlError(SQLSTATE.UNDEFINED_FUNCTION, message);
}
