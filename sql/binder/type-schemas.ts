/** Schema-qualifies the type and function names in an expression before the catalog stores it. */
import { routinesAmong } from '../catalog/routines/called-routines.ts';
import type { RoutineDescriptor } from '../catalog/routines/routines.ts';
import { inputTypes } from '../catalog/routines/routines.ts';
import { isBuiltInType, typesOf } from '../catalog/types/type-names.ts';
import type { Expr, FunctionCall, TypeName } from '../parser/ast/ast.ts';
import { isBareLiteral } from '../parser/ast/nodes.ts';
import { isFixedOid } from '../types/enumeration.ts';
import { isExtensionTypeName } from '../extensions/all-extensions.ts';
import { typeOid } from '../types/sql-type.ts';
import { hasNewerOverloads, isNewerFunctionName } from '../functions/newer-functions.ts';
import { withExplicitClause } from '../parser/ast/json-calls.ts';
import { isType, isUserRange, userTypeName } from '../types/user-types.ts';
import type { Embedded, SqlType } from '../types/sql-type.ts';
import { isSystemFunctionName } from './calls/routine-calls.ts';

/**
 * Returns the expression with a schema added to the name of each user-defined type and function that occurs in `types`.
 */
export function withTypeSchemas(expr: Expr, types: readonly Embedded[]): Expr {
  if (isBareLiteral(expr)) return expr;
  const find = typesOf(types);
  const routines = routinesAmong(types);
  const change = (node: unknown): unknown => {
    if (Array.isArray(node)) return node.map(change);
    if (typeof node !== 'object' || node === null) return node;
    if (!isTypeName(node)) {
      const parts = Object.entries(node).map(([key, part]): [string, unknown] => [
        key,
        change(part),
      ]);
      const range = types.filter(isType).find((type) => isRangeConstructorCall(node, type));
      const made = range ? userTypeName(range) : routines.find((routine) => calls(node, routine));
      const changed = {
        ...Object.fromEntries(parts),
        ...(made && { schema: made.schema }),
      } as Expr;
      return changed.kind === 'function call' ? withExplicitClause(changed) : changed;
    }
    const found = isBuiltInType(node) ? undefined : find(node.schema, node.name);
    return { ...node, schema: (found && userTypeName(found)?.schema) ?? node.schema };
  };
  return change(expr) as Expr;
}

/** Qualifies the calls that would otherwise bind to a newer built-in function while the expression is validated. */
export function withUserCalls(expr: Expr, types: readonly Embedded[]): Expr {
  const routines = routinesAmong(types).filter(({ name }) => hasNewerOverloads(name));
  return routines.length === 0 ? expr : withTypeSchemas(expr, routines);
}

/**
 * Checks whether `node` is an unqualified call of `routine`. If PostgreSQL 15 has a function of that name, the number
 * of arguments decides.
 */
function calls(node: object, routine: RoutineDescriptor): boolean {
  const { kind, schema, name, args } = node as Partial<FunctionCall>;
  if (kind !== 'function call' || schema !== undefined || name !== routine.name) return false;
  return (
    !isSystemFunctionName(name) ||
    isNewerFunctionName(name) ||
    args?.length === inputTypes(routine).length
  );
}

/** Checks whether `node` calls the constructor of `type`, a user-defined range type or an extension's type. */
export function isRangeConstructorCall(node: object, type: SqlType): node is FunctionCall {
  const { kind, schema, name } = node as Partial<FunctionCall>;
  const made =
    kind === 'function call' &&
    (isUserRange(type) || (isFixedOid(typeOid(type)) && isExtensionTypeName(name ?? '')))
      ? userTypeName(type)
      : undefined;
  return made !== undefined && made.name === name && made.schema === (schema ?? made.schema);
}

export function isTypeName(node: object): node is TypeName {
  return 'arrayDimensions' in node;
}
