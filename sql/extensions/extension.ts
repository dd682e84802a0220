/** The definition of an extension. CONTRIBUTING.md explains how to add one. */
import type { FunctionGroup } from '../functions/groups/function-group.ts';
import type { KeyRules } from '../functions/inverted/key-query.ts';
import { ENUM_ARRAY_OID_OFFSET } from '../types/enumeration.ts';
import type { TypeModule } from '../types/modules/type-module.ts';
import type { SqlType } from '../types/sql-type.ts';

export interface Extension {
  readonly name: string;
  /** The version of PostgreSQL's extension that this one corresponds to. */
  readonly version: string;
  readonly comment: string;
  /** If false, only a superuser can create the extension. */
  readonly isTrusted: boolean;
  readonly requires?: readonly string[];
  /** Set for the extensions in built-in.ts, whose functions can be called without CREATE EXTENSION. */
  readonly isBuiltIn?: true;
  /** The types, with their casts. Each ordered type gets the six comparison operators. */
  readonly types?: readonly TypeModule[];
  /** Returns the functions, operators and aggregates. It runs once, on first use. */
  readonly routines?: () => ExtensionRoutines;
  readonly operatorClasses?: readonly ExtensionClass[];
  /** CREATE FUNCTION and CREATE DOMAIN statements for further members. They run after all others exist. */
  readonly script?: string;
}

/** Only a built-in extension can have `sets`. */
export type ExtensionRoutines = Pick<
  FunctionGroup,
  'functions' | 'operators' | 'prefixOperators' | 'aggregates' | 'sets'
>;

export interface ExtensionClass {
  /** Dependencies store this OID, so it must never change. Extensions use 11000 to 11999. */
  readonly oid: number;
  /** The index method, such as `gist`. */
  readonly method: string;
  readonly name: string;
  readonly type: SqlType;
  readonly isDefault: boolean;
  /** See `OperatorClass.keys`. */
  readonly keys: KeyRules | 'value' | 'none';
  /** The operators that an exclusion constraint can use. */
  readonly exclusionOperators?: readonly string[];
  /** The integer parameters of the class, each with its lowest and highest value. */
  readonly parameters?: Readonly<Record<string, readonly [number, number]>>;
}

/**
 * Returns the identifying fields of a type module. `number` determines the OID. It must be unique, below 256, and must
 * never change. The schema is a placeholder, which the binder replaces.
 */
export function extensionType<T>(
  name: string,
  number: number,
): { readonly name: string; readonly type: SqlType<T>; readonly arrayOid: number } {
  const oid = ENUM_ARRAY_OID_OFFSET - number;
  const enumeration = { schema: 'public', name, labels: [] };
  return {
    name,
    type: { name: 'module', oid, modifier: -1, enumeration },
    arrayOid: ENUM_ARRAY_OID_OFFSET + oid,
  };
}
