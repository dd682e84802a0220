/**
 * Descriptors of functions, procedures and triggers. Each routine has its own descriptor, whose id is its OID. A name
 * resolves to an `OverloadsDescriptor`, which lists all routines of that name in the schema. A plan that chose among
 * the overloads is valid as long as that list is unchanged.
 */
import type { ExtensionMember } from '../extension-member.ts';
import type { Volatility } from '../../functions/function-types.ts';
import type {
  ParameterMode,
  RoutineWord,
  TriggerEvent,
  TriggerFiring,
  TriggerTiming,
} from '../../parser/ast/ast-routine.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { catalogNameOf, displayName } from '../../types/type-registry.ts';
import type { ConstraintTiming, PolicyCondition, ViewUse } from '../descriptors.ts';
import type { Owned } from '../roles/role-privileges.ts';
import type { Derivation } from './derived-routines.ts';

export interface RoutineParameter {
  readonly name?: string | undefined;
  readonly mode: ParameterMode;
  /** The type when the routine was created. A user-defined type may have different labels or fields now. */
  readonly type: SqlType;
  readonly defaultSql?: string | undefined;
  /**
   * The objects that the default expression names. Absent if an older version stored it, in which case the names are
   * resolved on each use.
   */
  readonly defaultUses?: readonly ViewUse[] | undefined;
}

/** A standard body (`RETURN ...` or `BEGIN ATOMIC ... END`) with its names resolved, like the query of a view. */
export interface ResolvedBody {
  /** Plain statements, separated by semicolons. */
  readonly sql: string;
  readonly uses: readonly ViewUse[];
  /**
   * The routine body that was resolved. It detects a stale record, because version 3 replaced the body without
   * updating this record.
   */
  readonly written: string;
  /** The routine's name when the body was resolved. `sql` may use it to qualify parameters. */
  readonly label: string;
}

export interface RoutineDescriptor extends Owned, Derivation, ExtensionMember {
  readonly kind: 'routine';
  readonly id: number;
  readonly schema: string;
  readonly name: string;
  readonly version: number;
  readonly word: Exclude<RoutineWord, 'routine'>;
  readonly parameters: readonly RoutineParameter[];
  /** The result type. It is `record` if there are several output parameters. */
  readonly result: SqlType;
  readonly returnsSet: boolean;
  /** Only an extension creates `internal` routines. Their body names an implementation in the server. */
  readonly language: 'sql' | 'plpgsql' | 'internal';
  readonly body: string;
  /** For a standard body, the search path at creation time. It is used if `resolved` is absent. */
  readonly standardPath?: string | undefined;
  /**
   * The body with its names resolved. Read it through `resolvedBodyOf`. Absent for polymorphic routines and for those
   * stored by older versions.
   */
  readonly resolved?: ResolvedBody | undefined;
  readonly volatility: Volatility;
  readonly isStrict: boolean;
  readonly isSecurityDefiner: boolean;
  readonly isLeakproof: boolean;
  readonly parallel: string;
  readonly cost: number;
  readonly rows: number;
  /** The settings from SET clauses, which apply while the routine runs. */
  readonly settings: readonly (readonly [name: string, value: string])[];
  readonly comment?: string | undefined;
}

export interface OverloadsDescriptor {
  readonly kind: 'overloads';
  readonly id: number;
  readonly schema: string;
  readonly name: string;
  readonly version: number;
  readonly routineIds: readonly number[];
}

/** A trigger. It is stored in the descriptor of its table or view. */
export interface TriggerDescriptor {
  readonly oid: number;
  readonly name: string;
  readonly timing: TriggerTiming;
  readonly events: readonly TriggerEvent[];
  /** The column names in UPDATE OF. If empty, an update of any column fires the trigger. */
  readonly columns: readonly string[];
  readonly isForEachRow: boolean;
  /** The WHEN condition over `old` and `new`, written with the current column names. */
  readonly when?: PolicyCondition | undefined;
  /** The id of a user-defined trigger function, or the name of a built-in one. */
  readonly routine: number | string;
  /** The minimum version of the trigger function. An older cached version must not run. */
  readonly routineVersion?: number | undefined;
  /** In a partition, the OID of the parent's trigger that this one was cloned from. */
  readonly parentOid?: number | undefined;
  readonly args: readonly string[];
  readonly firing: TriggerFiring;
  /** The name of the OLD TABLE transition table. `newTable` is that of NEW TABLE. */
  readonly oldTable?: string | undefined;
  readonly newTable?: string | undefined;
  /** Set for a constraint trigger. */
  readonly constraint?:
    | { readonly oid: number; readonly timing?: ConstraintTiming | undefined }
    | undefined;
  readonly comment?: string | undefined;
  readonly constraintComment?: string | undefined;
}

export function resolvedBodyOf({ resolved, body }: RoutineDescriptor): ResolvedBody | undefined {
  return resolved?.written === body ? resolved : undefined;
}

/** Returns the name that qualifies parameters in the routine's body. */
export function labelOf(routine: RoutineDescriptor): string {
  return resolvedBodyOf(routine)?.label ?? routine.name;
}

/** Returns the objects that a routine's standard body and parameter defaults name. */
export function usesOfRoutine(routine: RoutineDescriptor): readonly ViewUse[] {
  const ofDefaults = routine.parameters.flatMap(({ defaultUses = [] }) => defaultUses);
  return [...(resolvedBodyOf(routine)?.uses ?? []), ...ofDefaults];
}

export function isInput({ mode }: Pick<RoutineParameter, 'mode'>): boolean {
  return mode !== 'out' && mode !== 'table';
}

export function isOutput({ mode }: Pick<RoutineParameter, 'mode'>): boolean {
  return mode !== 'in' && mode !== 'variadic';
}

/** Returns the types of the input parameters, which distinguish a routine from its overloads. */
export function inputTypes({ parameters }: Pick<RoutineDescriptor, 'parameters'>): SqlType[] {
  return parameters.filter(isInput).map(({ type }) => type);
}

/** Formats a signature for messages, such as `f(integer,text)`. Pass a schema-qualified `name` if one is needed. */
export function routineSignature(routine: RoutineDescriptor, name = routine.name): string {
  return `${name}(${inputTypes(routine).map(displayName).join(',')})`;
}

export function isEventTriggerFunction({ result }: Pick<RoutineDescriptor, 'result'>): boolean {
  return result.name === 'opaque' && catalogNameOf(result) === 'event_trigger';
}

export function isTriggerFunction({ result }: Pick<RoutineDescriptor, 'result'>): boolean {
  return result.name === 'opaque' && catalogNameOf(result) === 'trigger';
}

/** Checks for a polymorphic pseudo-type, such as `anyelement` or `anyarray`. */
export function isPolymorphic(type: SqlType): boolean {
  return type.name === 'opaque' && /^any./.test(catalogNameOf(type));
}

/** Checks for the pseudo-type `"any"`, which only parameters of built-in routines can have. */
export function isAnyType(type: SqlType): boolean {
  return type.name === 'opaque' && catalogNameOf(type) === 'any';
}

/** The attributes of a new routine unless CREATE FUNCTION specifies others. */
export const ROUTINE_DEFAULTS = {
  kind: 'routine',
  version: 1,
  volatility: 'volatile',
  isStrict: false,
  isSecurityDefiner: false,
  isLeakproof: false,
  parallel: 'unsafe',
  cost: 100,
  rows: 1000,
  settings: [],
} as const;
