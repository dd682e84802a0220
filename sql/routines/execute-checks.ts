/**
 * Checks the EXECUTE privilege on the functions of a stored expression. Indexes, generated columns and partition keys
 * are evaluated without a session, so calls nested inside their functions are checked here too, by inspecting the
 * function bodies.
 */
import { routinesCalled } from '../catalog/routines/called-routines.ts';
import type { Descriptor } from '../catalog/descriptors.ts';
import { permissionDenied } from '../catalog/roles/denials.ts';
import type { RolePrivileges } from '../catalog/roles/role-privileges.ts';
import { ownerOf } from '../catalog/roles/role-privileges.ts';
import { calleeIds } from '../catalog/routines/derived-routines.ts';
import type { RoutineDescriptor } from '../catalog/routines/routines.ts';
import { resolvedBodyOf } from '../catalog/routines/routines.ts';
import { parseExpression } from '../parser/parse.ts';
import type { Embedded } from '../types/sql-type.ts';
import { isCall, nodesIn, nodesOf } from './body-nodes.ts';

export interface StoredExpression {
  /** The types and function copies that are stored with the expression. */
  readonly types?: readonly Embedded[] | undefined;
  /** The expression's text. Set only if `types` also includes the functions that are called indirectly. */
  readonly sql?: string | undefined;
}

/**
 * Returns the ids of the expression's functions. The stored copies have no ACL, so the caller must look up the current
 * descriptors.
 */
export function routineIdsOf({ types = [] }: StoredExpression): readonly number[] {
  return routinesCalled(types).map(({ id }) => id);
}

/**
 * Throws 42501 if `user` may not execute a function that the expression calls. `found` contains the current descriptors
 * for `routineIdsOf`.
 */
export function requireExecutePrivilege(
  { sql }: StoredExpression,
  found: readonly (Descriptor | undefined)[],
  user: RolePrivileges,
): void {
  const all = found.filter((each) => each?.kind === 'routine');
  const mayExecute = (privileges: RolePrivileges, routine: RoutineDescriptor): boolean =>
    privileges.privileges('f', routine).includes('X');
  if (all.every((routine) => !routine.isSecurityDefiner && mayExecute(user, routine))) return;
  const checked = new Set<string>();
  const check = (routine: RoutineDescriptor, privileges: RolePrivileges): void => {
    const key = `${routine.id} ${privileges.oid}`;
    if (checked.has(key)) return;
    checked.add(key);
    if (!mayExecute(privileges, routine)) throw permissionDenied('function', routine.name);
    if (sql === undefined) return;
    const inBody = routine.isSecurityDefiner ? privileges.ofRole(ownerOf(routine)) : privileges;
    for (const callee of calledBy(routine, all)) check(callee, inBody);
  };
  const direct = sql === undefined ? all : namedIn(nodesIn(parseExpression(sql)), all);
  const ofOperators = all.flatMap(calleeIds);
  for (const routine of all)
    if (direct.includes(routine) || ofOperators.includes(routine.id)) check(routine, user);
}

function calledBy(
  routine: RoutineDescriptor,
  all: readonly RoutineDescriptor[],
): readonly RoutineDescriptor[] {
  const uses = resolvedBodyOf(routine)?.uses;
  if (uses === undefined) return namedIn(nodesOf(routine), all);
  return all.filter(({ id }) => uses.some(({ relationId }) => relationId === id));
}

/**
 * Returns the routines in `all` that `nodes` call by name. A name matches all of its overloads, because the tree is not
 * bound.
 */
function namedIn(
  nodes: readonly object[],
  all: readonly RoutineDescriptor[],
): readonly RoutineDescriptor[] {
  const calls = nodes.filter(isCall);
  return all.filter(({ schema, name }) =>
    calls.some((call) => call.name === name && (call.schema ?? schema) === schema),
  );
}
