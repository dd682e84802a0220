/**
 * Embeds the functions that a stored expression calls (a default, a check or an index expression) in the descriptor
 * that holds the expression. Each function is stored among the expression's types as a signature: a record type made of
 * its parameter and result types. The descriptor alone is then enough to bind the expression, and the signature follows
 * changes to those types like any other record type.
 */
import { must } from '../../../src/base/assert.ts';
import { userTypesIn, partsOf } from '../../types/user-types.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { recordOf, typeOid } from '../../types/sql-type.ts';
import type { CatalogNames } from '../catalog-names.ts';
import type { RoutineDescriptor } from './routines.ts';

interface Signature extends SqlType {
  readonly routine: RoutineDescriptor;
}

export function signatureType(routine: RoutineDescriptor): Signature {
  const types = [...routine.parameters.map(({ type }) => type), routine.result];
  const bare = { ...routine, acl: undefined, comment: undefined };
  return { ...recordOf(types.map((type) => ({ name: '', type }))), routine: bare };
}

export function isSignature(type: SqlType): type is Signature {
  return 'routine' in type;
}

const routines = new WeakMap<Signature, RoutineDescriptor>();

function routineOf(signature: Signature): RoutineDescriptor {
  let routine = routines.get(signature);
  if (routine === undefined) {
    const types = partsOf(signature);
    const parameters = signature.routine.parameters.map((each, i) => {
      return { ...each, type: must(types[i]) };
    });
    routine = { ...signature.routine, parameters, result: must(types.at(-1)) };
    routines.set(signature, routine);
  }
  return routine;
}

/** Returns the routines embedded in `types`, including those that nested domains call. */
export function routinesAmong(types: readonly SqlType[]): RoutineDescriptor[] {
  const found: RoutineDescriptor[] = [];
  const visit = (type: SqlType): void => {
    if (isSignature(type)) found.push(routineOf(type));
    else partsOf(type).forEach(visit);
  };
  types.forEach(visit);
  return found;
}

export function routinesOf(types: readonly SqlType[]): NonNullable<CatalogNames['routines']> {
  return (schema, name) => {
    const named = routinesAmong(types).filter(
      (each) => each.name === name && each.schema === (schema ?? each.schema),
    );
    return [...new Map(named.map((each) => [each.id, each])).values()];
  };
}

/** Finds the functions and types among `types` by id, for text whose names were resolved when it was stored. */
export function embeddedLookups(
  types: readonly SqlType[],
): Pick<CatalogNames, 'byId' | 'embeddedType'> {
  return {
    byId: (id) => routinesAmong(types).find((routine) => routine.id === id),
    embeddedType: (oid) => userTypesIn(types).find((type) => typeOid(type) === oid),
  };
}
