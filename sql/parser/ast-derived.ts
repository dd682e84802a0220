/** The syntax trees of what is made of functions: aggregates, operators, casts. The conventions are those of `ast.ts`. */
import type { FunctionName } from './ast-roles.ts';
import type { ParameterDefinition } from './ast-routine.ts';
import type { QualifiedName, TypeName } from './ast.ts';

export type CreateDerived = CreateAggregate | CreateOperator | CreateCast;

/** `name = value`. A value that is a name is read as one of a type, whatever it names; any other is `text`. */
export interface DefinitionOption {
  readonly name: string;
  readonly named?: TypeName | undefined;
  readonly text?: string | undefined;
}

export interface CreateAggregate {
  readonly kind: 'create aggregate';
  readonly orReplace: boolean;
  readonly name: QualifiedName;
  /** Undefined: the option BASETYPE says it. */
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

/** A cast is kept as a routine of this name, which takes the one type and gives the other. */
export const CAST_NAME: QualifiedName = {
  catalog: undefined,
  schema: 'pg_catalog',
  name: '::',
  position: 0,
};
