/** The syntax tree of statements about functions, procedures and triggers. The conventions are those of `ast.ts`. */
import type { Expr, FunctionCall, Identifier, QualifiedName, TypeName } from './ast.ts';
import type { FunctionName } from './ast-roles.ts';
import type { ObjectMove } from './ast-schema.ts';
import type { ResetVariable, SetVariable } from './ast-statement.ts';
import type { CreateDerived } from './ast-derived.ts';

/** Those that change the catalog. */
export type RoutineStatement =
  | CreateDerived
  | CreateRoutine
  | AlterRoutine
  | DropRoutine
  | CreateTrigger
  | RenameTrigger
  | DropTrigger;

/** 'routine' is any of the first two, or an aggregate. */
export type RoutineWord = 'function' | 'procedure' | 'routine' | 'aggregate' | 'operator' | 'cast';
/** 'table': a column of RETURNS TABLE. */
export type ParameterMode = 'in' | 'out' | 'inout' | 'variadic' | 'table';

/** `t.a%TYPE` */
export interface TypeOfColumn {
  readonly parts: readonly string[];
  readonly position: number;
}

export interface ParameterDefinition {
  readonly name: string | undefined;
  readonly mode: ParameterMode;
  readonly type: TypeName | TypeOfColumn;
  readonly default: Expr | undefined;
}

export type RoutineOption = { readonly position: number } & (
  | { readonly kind: 'as'; readonly value: readonly string[] }
  | { readonly kind: 'language'; readonly value: string }
  | { readonly kind: 'volatility'; readonly value: 'immutable' | 'stable' | 'volatile' }
  | { readonly kind: 'strict' | 'security definer' | 'leakproof'; readonly value: boolean }
  | { readonly kind: 'parallel'; readonly value: string }
  | { readonly kind: 'cost' | 'rows'; readonly value: number }
  | { readonly kind: 'set'; readonly value: SetVariable | ResetVariable }
  | { readonly kind: 'set from current'; readonly value: string }
);

export interface CreateRoutine {
  readonly kind: 'create routine';
  readonly word: 'function' | 'procedure';
  readonly orReplace: boolean;
  readonly name: QualifiedName;
  /** With the columns of RETURNS TABLE. */
  readonly parameters: readonly ParameterDefinition[];
  readonly result: TypeName | TypeOfColumn | undefined;
  readonly returnsSet: boolean;
  readonly options: readonly RoutineOption[];
  /** `RETURN ...` or `BEGIN ATOMIC ... END`, as it was written. */
  readonly standardBody: string | undefined;
  readonly position: number;
}

export interface AlterRoutine {
  readonly kind: 'alter routine';
  readonly word: RoutineWord;
  readonly target: FunctionName;
  readonly move: ObjectMove | undefined;
  readonly options: readonly RoutineOption[];
  readonly position: number;
}

export interface DropRoutine {
  readonly kind: 'drop routine';
  readonly word: RoutineWord;
  readonly ifExists: boolean;
  readonly targets: readonly FunctionName[];
  readonly cascade: boolean;
  readonly position: number;
}

export interface Do {
  readonly kind: 'do';
  readonly language: string;
  readonly body: string;
  readonly position: number;
}

export interface Call {
  readonly kind: 'call';
  readonly call: FunctionCall;
  readonly position: number;
}

export type TriggerTiming = 'before' | 'after' | 'instead of';
export type TriggerEvent = 'insert' | 'update' | 'delete' | 'truncate';
/** For which values of `session_replication_role` it fires. */
export type TriggerFiring = 'origin' | 'replica' | 'always' | 'never';

export interface CreateTrigger {
  readonly kind: 'create trigger';
  readonly orReplace: boolean;
  readonly name: string;
  readonly timing: TriggerTiming;
  readonly events: readonly TriggerEvent[];
  /** Of UPDATE OF. */
  readonly columns: readonly Identifier[];
  readonly table: QualifiedName;
  /** Undefined: it is no constraint trigger. */
  readonly constraint: { readonly isDeferrable: boolean; readonly isDeferred: boolean } | undefined;
  readonly transitions: readonly { readonly isNew: boolean; readonly name: string }[];
  readonly isForEachRow: boolean;
  readonly when: Expr | undefined;
  readonly routine: QualifiedName;
  readonly args: readonly string[];
  readonly position: number;
}

export interface RenameTrigger {
  readonly kind: 'alter trigger';
  readonly name: string;
  readonly table: QualifiedName;
  readonly newName: string;
  readonly position: number;
}

export interface DropTrigger {
  readonly kind: 'drop trigger';
  readonly ifExists: boolean;
  readonly name: string;
  readonly table: QualifiedName;
  readonly position: number;
}

/** An action of ALTER TABLE: ENABLE or DISABLE TRIGGER. */
export interface SwitchTriggers {
  readonly kind: 'switch triggers';
  /** Undefined: all. */
  readonly name: string | undefined;
  /** ALL, and not USER. */
  readonly includesKeys: boolean;
  readonly firing: TriggerFiring;
  readonly position: number;
}
