/** The syntax tree of statements about functions, procedures and triggers. The conventions are those of `ast.ts`. */
import type { Expr, FunctionCall, Identifier, QualifiedName, TypeName } from './ast.ts';
import type { FunctionName } from './ast-roles.ts';
import type { ObjectMove } from './ast-schema.ts';
import type { ResetVariable, SetVariable } from './ast-statement.ts';
import type { CreateDerived } from './ast-derived.ts';

/** The routine and trigger statements that change the catalog. DO and CALL are not included. */
export type RoutineStatement =
  | CreateDerived
  | CreateRoutine
  | AlterRoutine
  | DropRoutine
  | CreateTrigger
  | RenameTrigger
  | DropTrigger;

/** The object type that a statement names. 'routine' matches a function, a procedure or an aggregate. */
export type RoutineWord = 'function' | 'procedure' | 'routine' | 'aggregate' | 'operator' | 'cast';
/** The mode 'table' marks a column of RETURNS TABLE. */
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
  /** Also includes the columns of RETURNS TABLE. */
  readonly parameters: readonly ParameterDefinition[];
  readonly result: TypeName | TypeOfColumn | undefined;
  readonly returnsSet: boolean;
  readonly options: readonly RoutineOption[];
  /** The source text of a SQL-standard body: `RETURN ...` or `BEGIN ATOMIC ... END`. */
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
/** Specifies under which values of `session_replication_role` a trigger fires. */
export type TriggerFiring = 'origin' | 'replica' | 'always' | 'never';

export interface CreateTrigger {
  readonly kind: 'create trigger';
  readonly orReplace: boolean;
  readonly name: string;
  readonly timing: TriggerTiming;
  readonly events: readonly TriggerEvent[];
  /** The columns of UPDATE OF. */
  readonly columns: readonly Identifier[];
  readonly table: QualifiedName;
  /** Set only for a constraint trigger. */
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

/** ENABLE TRIGGER or DISABLE TRIGGER in ALTER TABLE. */
export interface SwitchTriggers {
  readonly kind: 'switch triggers';
  /** The trigger's name. Undefined for ALL and USER. */
  readonly name: string | undefined;
  /** True for TRIGGER ALL, which also affects foreign key enforcement. TRIGGER USER does not. */
  readonly includesKeys: boolean;
  readonly firing: TriggerFiring;
  readonly position: number;
}
