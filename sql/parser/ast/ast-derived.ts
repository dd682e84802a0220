/**
 * Syntax trees of objects that are defined in terms of functions: aggregates, operators and casts. The conventions are
 * those of `ast.ts`.
 */
import type { FunctionName } from './ast-roles.ts';
import type { ParameterDefinition } from './ast-routine.ts';
import type { QualifiedName, TypeName } from './ast.ts';

export type CreateDerived = CreateAggregate | CreateOperator | CreateCast;

/**
 * A `name = value` option. A value that is a name is parsed as a type name into `named`, even if it names a function.
 * Any other value is in `text`.
 */
export interface DefinitionOption {
  readonly name: string;
  readonly named?: TypeName | undefined;
  readonly text?: string | undefined;
}

export interface CreateAggregate {
  readonly kind: 'create aggregate';
  readonly orReplace: boolean;
  readonly name: QualifiedName;
  /** Undefined for the old syntax, where the BASETYPE option gives the argument type. */
  readonly parameters: readonly ParameterDefinition[] | undefined;
  readonly options: readonly DefinitionOption[];
  readonly position: number;
}

export interface CreateOperator {
  readonly kind: 'create operator';
  readonly name: QualifiedName;
  readonly options: readonly DefinitionOption[];
  readonly position: number;
}

export interface CreateCast {
  readonly kind: 'create cast';
  readonly from: TypeName;
  readonly to: TypeName;
  readonly by: FunctionName | 'inout' | 'nothing';
  readonly context: 'implicit' | 'assignment' | 'explicit';
  readonly position: number;
}

/**
 * A cast is stored as a routine with this name. The routine's two parameters have the source type and the target type.
 */
export const CAST_NAME: QualifiedName = {
  catalog: undefined,
  schema: 'pg_catalog',
  name: '::',
  position: 0,
};
