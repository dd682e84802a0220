/**
 * Resolves the function that an aggregate, operator or cast is defined with. The function may be built in or
 * user-defined.
 */
import type { Steps } from '../../../base/steps.ts';
import type { Callee } from '../../catalog/routines/derived-routines.ts';
import { permissionDenied } from '../../catalog/roles/denials.ts';
import { inputTypes, isPolymorphic } from '../../catalog/routines/routines.ts';
import { allFunctions } from '../../catalog/system/function-rows.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { DeclaredType } from '../../functions/polymorphic-types.ts';
import { resolveResultType, resolveArgTypes } from '../../functions/polymorphic-types.ts';
import { isNewerFunction } from '../../functions/newer-functions.ts';
import type { QualifiedName } from '../../parser/ast/ast.ts';
import { findCast } from '../../types/casts/casts.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { UNKNOWN, typeOid } from '../../types/sql-type.ts';
import { catalogNameOf, displayName, typeOfOid } from '../../types/type-registry.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { routinesNamed } from '../../ddl/names/overloads.ts';
import { areSameTypes } from './stored-routines.ts';

type Name = Pick<QualifiedName, 'schema' | 'name'>;

interface FoundCallee {
  readonly callee: Callee;
  readonly types: readonly SqlType[];
  readonly result: SqlType;
}

/** Finds a function that accepts the `given` types without converting the values. Throws 42883 if there is none. */
export function* requireCallee(
  editor: SchemaEditor,
  name: Name,
  given: readonly SqlType[],
): Steps<FoundCallee> {
  const builtIn = builtInCallees(name);
  const older = builtIn.filter(({ types }) => !isNewerFunction(name.name, types));
  const choose = (all: readonly FoundCallee[]): FoundCallee | undefined =>
    all.find(({ types }) => areSameTypes(types, given)) ??
    all.find(({ types }) => takes(types, given));
  const found = choose([...older, ...(yield* userDefinedCallees(editor, name))]) ?? choose(builtIn);
  if (found === undefined) {
    const shown = name.schema === undefined ? name.name : `${name.schema}.${name.name}`;
    const message = `function ${shown}(${given.map(displayName).join(', ')}) does not exist`;
    throw new SqlError(SQLSTATE.UNDEFINED_FUNCTION, message);
  }
  const routine = yield* editor.ports.catalog.descriptorInTxn(found.callee.oid);
  if (
    routine?.kind === 'routine' &&
    !(yield* editor.userPrivileges()).privileges('f', routine).includes('X')
  ) {
    throw permissionDenied('function', name.name);
  }
  if (!isPolymorphic(found.result) || given.some(isPolymorphic)) return found;
  const declared = found.types.map(asDeclaredType);
  const closed = resolveArgTypes(declared, given) ?? given;
  return { ...found, result: resolveResultType(asDeclaredType(found.result), declared, closed) };
}

function asDeclaredType(type: SqlType): DeclaredType {
  return isPolymorphic(type) ? (catalogNameOf(type) as DeclaredType) : type;
}

function takes(types: readonly SqlType[], given: readonly SqlType[]): boolean {
  if (types.length !== given.length) return false;
  const fits = (type: SqlType, from: SqlType): boolean => {
    if (isPolymorphic(from)) return typeOid(type) === typeOid(from);
    return isPolymorphic(type) || findCast(from, type, 'implicit')?.isRelabel === true;
  };
  if (!types.every((type, i) => fits(type, given[i] ?? type))) return false;
  return (
    given.some(isPolymorphic) || resolveArgTypes(types.map(asDeclaredType), given) !== undefined
  );
}

function* userDefinedCallees(editor: SchemaEditor, { schema, name }: Name): Steps<FoundCallee[]> {
  const routines = yield* routinesNamed(editor, schema, name);
  return routines
    .filter(({ word, returnsSet }) => word === 'function' && !returnsSet)
    .map((routine) => {
      const { id: oid, isStrict, result } = routine;
      return { callee: { oid, isStrict }, types: inputTypes(routine), result };
    });
}

function builtInCallees({ schema = 'pg_catalog', name }: Name): FoundCallee[] {
  const typeOf = (oid: unknown): SqlType => typeOfOid(oid as number) ?? UNKNOWN;
  return allFunctions()
    .filter((each) => each.name === name && schema === 'pg_catalog')
    .filter(({ row }) => row.prokind === 'f' && row.proretset !== true)
    .map(({ oid, argTypes, row }) => ({
      callee: { oid, name, isStrict: row.proisstrict === true },
      types: argTypes.map(typeOf),
      result: typeOf(row.prorettype),
    }));
}
