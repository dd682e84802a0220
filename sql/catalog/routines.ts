/**
 * What the catalog says of functions, procedures and triggers. Each routine has a descriptor of its own, whose id is its
 * OID. Those of one name in a schema are listed in another one, which the name leads to: a plan that has chosen among them
 * holds as long as the list is the same.
 */
import type { Volatility } from '../functions/function-types.ts';
import type {
  ParameterMode,
  RoutineWord,
  TriggerEvent,
  TriggerFiring,
  TriggerTiming,
} from '../parser/ast-routine.ts';
import type { SqlType } from '../types/sql-type.ts';
import { catalogNameOf, displayName } from '../types/sql-type.ts';
import type { ConstraintTiming, PolicyCondition, ViewUse } from './descriptors.ts';
import type { Owned } from './roles/rights.ts';
import type { Derivation, Folding } from './derived-routines.ts';

export interface RoutineParameter {
  readonly name?: string | undefined;
  readonly mode: ParameterMode;
  /** As it was then: a type of the catalog may have other labels or fields now. */
  readonly type: SqlType;
  readonly defaultSql?: string | undefined;
  /** What the names in the default stand for. Missing: an older version stored it, and they are looked up. */
  readonly defaultUses?: readonly ViewUse[] | undefined;
}

/** A standard body (`RETURN ...` or `BEGIN ATOMIC ... END`) with its names resolved, like the query of a view. */
export interface ResolvedBody {
  /** Plain statements, separated by semicolons. */
  readonly sql: string;
  readonly uses: readonly ViewUse[];
  /** The body that this was made from. A node of an older version replaces a body without replacing this record. */
  readonly written: string;
  /** The routine's name at that time, which may qualify its parameters. */
  readonly label: string;
}

export interface RoutineDescriptor extends Owned, Derivation {
  readonly kind: 'routine';
  readonly id: number;
  readonly schema: string;
  readonly name: string;
  readonly version: number;
  readonly word: Exclude<RoutineWord, 'routine'>;
  readonly parameters: readonly RoutineParameter[];
  /** With several parameters that give something, `record`. */
  readonly result: SqlType;
  readonly returnsSet: boolean;
  readonly language: 'sql' | 'plpgsql';
  readonly body: string;
  /** Only a standard body has it: the search path at its creation. It is used if there is no `resolved`. */
  readonly standardPath?: string | undefined;
  /** Read it through `resolvedBodyOf`. Missing for polymorphic routines, and for those that older versions stored. */
  readonly resolved?: ResolvedBody | undefined;
  readonly volatility: Volatility;
  readonly isStrict: boolean;
  readonly isSecurityDefiner: boolean;
  readonly isLeakproof: boolean;
  readonly parallel: string;
  readonly cost: number;
  readonly rows: number;
  /** In force while it runs. */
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

/** Part of the descriptor of its table or view. */
export interface TriggerDescriptor {
  readonly oid: number;
  readonly name: string;
  readonly timing: TriggerTiming;
  readonly events: readonly TriggerEvent[];
  /** The names in UPDATE OF; empty: all. */
  readonly columns: readonly string[];
  readonly isForEachRow: boolean;
  /** Over `old` and `new`, by the names that their columns have now. */
  readonly when?: PolicyCondition | undefined;
  /** Of a function of the system, its name. */
  readonly routine: number | string;
  /** No older one is to run. */
  readonly routineVersion?: number | undefined;
  /** Of a partition: the trigger of its parent that this is a copy of. */
  readonly parentOid?: number | undefined;
  readonly args: readonly string[];
  readonly firing: TriggerFiring;
  /** The names of its transition tables. */
  readonly oldTable?: string | undefined;
  readonly newTable?: string | undefined;
  /** Of a constraint trigger. */
  readonly constraint?:
    { readonly oid: number; readonly timing?: ConstraintTiming | undefined } | undefined;
  readonly comment?: string | undefined;
  readonly constraintComment?: string | undefined;
}

/** The ids of its function, and of what its condition names. */
export function usedByTrigger({ routine, when }: TriggerDescriptor): readonly number[] {
  const named = when?.uses.map(({ relationId }) => relationId) ?? [];
  return typeof routine === 'number' ? [routine, ...named] : named;
}

/** A routine as it is called in one place: what it leaves open is known there. */
export interface RoutineCall {
  readonly routine: RoutineDescriptor;
  /** Of all its parameters. */
  readonly types: readonly SqlType[];
  /** Of a value, or of each row. */
  readonly result: SqlType;
  /** Of an aggregate, whose one argument is then what has been gathered. */
  readonly folding?: Folding;
  /** An immutable function with the same arguments for all rows: a statement calls it once. */
  readonly isInvariant?: boolean;
  /** The call is part of a policy. It reads the present even in a transaction that reads the past. */
  readonly isInPolicy?: boolean;
}

export function resolvedBodyOf({ resolved, body }: RoutineDescriptor): ResolvedBody | undefined {
  return resolved?.written === body ? resolved : undefined;
}

/** The name that qualifies parameters in the body. */
export function labelOf(routine: RoutineDescriptor): string {
  return resolvedBodyOf(routine)?.label ?? routine.name;
}

/** What its standard body and the defaults of its parameters name. */
export function usesOfRoutine(routine: RoutineDescriptor): readonly ViewUse[] {
  const ofDefaults = routine.parameters.flatMap(({ defaultUses = [] }) => defaultUses);
  return [...(resolvedBodyOf(routine)?.uses ?? []), ...ofDefaults];
}

/** Routines have names of their own, as types and collations have. */
export function routineKeyName(name: string): string {
  return `\0\0\0${name}`;
}

export function isRoutineUse({ name }: ViewUse): boolean {
  return name.startsWith(routineKeyName(''));
}

export function isInput({ mode }: Pick<RoutineParameter, 'mode'>): boolean {
  return mode !== 'out' && mode !== 'table';
}

export function isOutput({ mode }: Pick<RoutineParameter, 'mode'>): boolean {
  return mode !== 'in' && mode !== 'variadic';
}

/** What tells it from others of its name. */
export function inputTypes({ parameters }: Pick<RoutineDescriptor, 'parameters'>): SqlType[] {
  return parameters.filter(isInput).map(({ type }) => type);
}

/** As messages have it: `f(integer,text)`. `name`: with its schema, where that is needed. */
export function routineSignature(routine: RoutineDescriptor, name = routine.name): string {
  return `${name}(${inputTypes(routine).map(displayName).join(',')})`;
}

export function isTriggerFunction({ result }: Pick<RoutineDescriptor, 'result'>): boolean {
  return result.name === 'opaque' && catalogNameOf(result) === 'trigger';
}

/** `anyelement` and its kin. */
export function isPolymorphic(type: SqlType): boolean {
  return type.name === 'opaque' && /^any./.test(catalogNameOf(type));
}

/** What a new one has where nothing else is said. */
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
