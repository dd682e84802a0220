/**
 * EXECUTE on the functions of a stored expression. Indexes, generated columns and partition keys are evaluated without a
 * session, so the calls within their functions are checked here too, from the text of the bodies.
 */
import { isSignature } from '../catalog/called-routines.ts';
import type { Descriptor } from '../catalog/descriptors.ts';
import { permissionDenied } from '../catalog/roles/denials.ts';
import type { Rights } from '../catalog/roles/rights.ts';
import { ownerOf } from '../catalog/roles/rights.ts';
import type { RoutineDescriptor } from '../catalog/routines.ts';
import { resolvedBodyOf } from '../catalog/routines.ts';
import { parseExpression } from '../parser/parse.ts';
import type { SqlType } from '../types/sql-type.ts';
import { isCall, nodesIn, nodesOf } from './body-nodes.ts';

export interface StoredExpression {
  /** The types and functions that are stored with it. */
  readonly types?: readonly SqlType[] | undefined;
  /** Set if `types` also has the functions that its functions call. */
  readonly sql?: string | undefined;
}

/** The stored copies of the functions have no ACL, so the caller looks them up by these ids. */
export function routineIdsOf({ types = [] }: StoredExpression): readonly number[] {
  return types.filter(isSignature).map(({ routine }) => routine.id);
}

/** Throws 42501. `found`: the current descriptors for `routineIdsOf`. */
export function mustExecute(
  { sql }: StoredExpression,
  found: readonly (Descriptor | undefined)[],
  user: Rights,
): void {
  const all = found.filter((each) => each?.kind === 'routine');
  const mayExecute = (rights: Rights, routine: RoutineDescriptor): boolean =>
    rights.privileges('f', routine).includes('X');
  if (all.every((routine) => !routine.isSecurityDefiner && mayExecute(user, routine))) return;
  const checked = new Set<string>();
  const check = (routine: RoutineDescriptor, rights: Rights): void => {
    const key = `${routine.id} ${rights.oid}`;
    if (checked.has(key)) return;
    checked.add(key);
    if (!mayExecute(rights, routine)) throw permissionDenied('function', routine.name);
    if (sql === undefined) return;
    const inBody = routine.isSecurityDefiner ? rights.ofRole(ownerOf(routine)) : rights;
    for (const callee of calledBy(routine, all)) check(callee, inBody);
  };
  const direct = sql === undefined ? all : namedIn(nodesIn(parseExpression(sql)), all);
  for (const routine of direct) check(routine, user);
}

function calledBy(
  routine: RoutineDescriptor,
  all: readonly RoutineDescriptor[],
): readonly RoutineDescriptor[] {
  const uses = resolvedBodyOf(routine)?.uses;
  if (uses === undefined) return namedIn(nodesOf(routine), all);
  return all.filter(({ id }) => uses.some(({ relationId }) => relationId === id));
}

/** A name stands for all of its overloads, because the text is not bound. */
function namedIn(
  nodes: readonly object[],
  all: readonly RoutineDescriptor[],
): readonly RoutineDescriptor[] {
  const calls = nodes.filter(isCall);
  return all.filter(({ schema, name }) =>
    calls.some((call) => call.name === name && (call.schema ?? schema) === schema),
  );
}
