/**
 * The functions that a stored expression calls (a default, a check or an index expression). The descriptor that holds
 * the expression embeds a copy of each, so it is enough to bind the expression. The signature of a copy follows changes
 * to its types.
 */
import { isType, partsOf, userTypesIn } from '../../types/user-types.ts';
import type { CalledRoutine, Embedded } from '../../types/sql-type.ts';
import { typeOid } from '../../types/sql-type.ts';
import type { CatalogNames } from '../catalog-names.ts';
import type { RoutineDescriptor } from './routines.ts';

export function embeddedCopyOf(routine: RoutineDescriptor): RoutineDescriptor {
  return { ...routine, acl: undefined, comment: undefined };
}

/** An embedded function is always a whole descriptor, of which `sql/types` knows only the signature. */
export function descriptorOf(called: CalledRoutine): RoutineDescriptor {
  return called as RoutineDescriptor;
}

/** Returns the routines that are stored with one expression. */
export function routinesCalled(types: readonly Embedded[]): RoutineDescriptor[] {
  return types.flatMap((each) => (isType(each) ? [] : descriptorOf(each)));
}

/** Returns the routines embedded in `types`, including those that nested domains call. */
export function routinesAmong(types: readonly Embedded[]): RoutineDescriptor[] {
  const found: RoutineDescriptor[] = [];
  const visit = (each: Embedded): void => {
    if (isType(each)) partsOf(each).forEach(visit);
    else found.push(descriptorOf(each));
  };
  types.forEach(visit);
  return found;
}

export function routinesOf(types: readonly Embedded[]): NonNullable<CatalogNames['routines']> {
  return (schema, name) => {
    const named = routinesAmong(types).filter(
      (each) => each.name === name && each.schema === (schema ?? each.schema),
    );
    return [...new Map(named.map((each) => [each.id, each])).values()];
  };
}

/** Finds the functions and types among `types` by id, for text whose names were resolved when it was stored. */
export function embeddedLookups(
  types: readonly Embedded[],
): Pick<CatalogNames, 'byId' | 'embeddedType'> {
  return {
    byId: (id) => routinesAmong(types).find((routine) => routine.id === id),
    embeddedType: (oid) => userTypesIn(types).find((type) => typeOid(type) === oid),
  };
}
