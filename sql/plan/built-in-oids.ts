/**
 * Fixes the values of literals such as `'int4'::regtype` in indexes, generated columns and partition keys. Those are
 * evaluated without the catalog, so a name is replaced by its OID. That is possible only for built-in objects, because
 * other objects get new OIDs when a database is copied or restored.
 */
import type { BindContext } from '../binder/bind-context.ts';
import { FIRST_OBJECT_ID } from '../catalog/store/catalog-keys.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import type { Expr } from '../parser/ast/ast.ts';
import { parseExpression } from '../parser/parse.ts';
import { quoteLiteral } from '../parser/print/print.ts';
import type { ArrayValue } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';
import { decodeText } from '../types/text-format.ts';
import { displayName } from '../types/type-registry.ts';
import { mapChildren } from './renamed-types.ts';

/** `ctx` is the context that bound `expr`. May throw `EvaluationWait`. */
export function withBuiltInOids(expr: Expr, ctx: BindContext, evalContext: EvalContext): Expr {
  const literals = ctx.sessionLiterals?.filter(({ type }) => (type.element ?? type).name === 'reg');
  const types = new Map(literals?.map(({ position, type }) => [position, type]));
  const change = (node: unknown): unknown => {
    if (typeof node !== 'object' || node === null) return node;
    const part = node as Expr;
    const literal = part.kind === 'cast' ? part.operand : part;
    const type = literal.kind === 'string' ? types.get(literal.position) : undefined;
    if (literal.kind !== 'string' || type === undefined) return mapChildren(node, change);
    const oids = oidSql(literal.value, type, evalContext);
    return part.kind === 'cast'
      ? { ...part, operand: parseExpression(oids) }
      : parseExpression(`${oids}::${displayName(type)}`);
  };
  return change(expr) as Expr;
}

function oidSql(name: string, type: SqlType, evalContext: EvalContext): string {
  const value = decodeText(type, name, evalContext);
  const isArray = type.element !== undefined;
  const oids = isArray ? (value as ArrayValue).elements : [value];
  if (oids.some((oid) => Number(oid) >= FIRST_OBJECT_ID)) {
    const message = `cannot use the ${displayName(type)} constant "${name}" in an index, a generated column or a partition key`;
    throw new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, message, {
      detail: 'Only built-in objects keep their OIDs when a database is copied or restored.',
      hint: "Store the object's name as text, and compare that.",
    });
  }
  return isArray
    ? `${quoteLiteral(`{${oids.map((oid) => (oid === null ? 'NULL' : Number(oid))).join()}}`)}::oid[]`
    : `${Number(value)}::oid`;
}
