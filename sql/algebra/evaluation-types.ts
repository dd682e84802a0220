/**
 * Extends the types of sql/functions with the members that need catalog descriptors. That lower layer cannot name the
 * descriptors, but its context and its resolved calls serve built-in and user-defined functions alike.
 */
import type { Datum } from '../types/datum.ts';
import type { RolePrivileges } from '../catalog/roles/role-privileges.ts';
import type { RoutineCall } from './routine-call.ts';
import type { RoutineDescriptor } from '../catalog/routines/routines.ts';

export interface RoutineContext {
  /** Calls a user-defined function. A set-returning function returns its rows as an array. */
  callRoutine(call: RoutineCall, args: readonly Datum[]): Datum;
}

export interface PrivilegeContext {
  /**
   * The privileges of the user who began the statement, which limit what its errors show. Undefined for a superuser.
   */
  readonly userPrivileges: RolePrivileges | undefined;
}

declare module '../functions/eval-context.ts' {
  interface EvalContext extends RoutineContext, PrivilegeContext {}
}

declare module '../functions/function-types.ts' {
  // oxlint-disable-next-line typescript/no-empty-object-type -- It merges with the declaration there.
  interface CalledRoutine extends RoutineDescriptor {}
}
