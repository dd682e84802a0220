/** Expressions that the catalog keeps, once a type has another name, other labels or fields: they mean what they did. */
import type { BindContext } from '../binder/bind-context.ts';
import { isBuiltInType, typesOf } from '../catalog/type-names.ts';
import type { Expr, FunctionCall, StringLiteral, TypeName } from '../parser/ast.ts';
import { parseExpression } from '../parser/parse.ts';
import { printExpression } from '../parser/print.ts';
import type { SqlType } from '../types/sql-type.ts';
import { must } from '../../src/base/assert.ts';
import { keepsLabels } from '../types/enumeration.ts';
import {
  holdsType,
  isMadeRange,
  isSameLayout,
  madeName,
  valueAsNow,
  withTypeNow,
} from '../types/made-types.ts';
import { decodeText, encodeText } from '../types/text-format.ts';
import { FOLD_CONTEXT } from '../compile/fold-context.ts';
import { isSystemFunctionName } from '../binder/routine-calls.ts';
import { routinesAmong } from '../catalog/called-routines.ts';
import type { RoutineDescriptor } from '../catalog/routines.ts';
import { inputTypes } from '../catalog/routines.ts';

/** The expression as the catalog keeps it: types and functions of the catalog, which are within `types`, have their schemas. */
export function withTypeSchemas(expr: Expr, types: readonly SqlType[]): Expr {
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
      const range = types.find((type) => makesRange(node, type));
      const made = range ? madeName(range) : routines.find((routine) => calls(node, routine));
      return { ...Object.fromEntries(parts), ...(made && { schema: made.schema }) };
    }
    const found = isBuiltInType(node) ? undefined : find(node.schema, node.name);
    return { ...node, schema: (found && madeName(found)?.schema) ?? node.schema };
  };
  return change(expr) as Expr;
}

/** Of a name that the system has too, by the number of its arguments. */
function calls(node: object, routine: RoutineDescriptor): boolean {
  const { kind, schema, name, args } = node as Partial<FunctionCall>;
  if (kind !== 'function call' || schema !== undefined || name !== routine.name) return false;
  return !isSystemFunctionName(name) || args?.length === inputTypes(routine).length;
}

/** Whether it is a call of the function that has the name of a range type. */
function makesRange(node: object, type: SqlType): node is FunctionCall {
  const { kind, schema, name } = node as Partial<FunctionCall>;
  const made = kind === 'function call' && isMadeRange(type) ? madeName(type) : undefined;
  return made !== undefined && made.name === name && made.schema === (schema ?? made.schema);
}

/** `labels`: as the binder has found them in the text. */
export function withTypeRenamed(
  sql: string,
  labels: BindContext['labels'],
  before: SqlType,
  after: SqlType,
): string {
  const types = new Map(labels.map(({ position, type }) => [position, type]));
  const [old, now] = [must(madeName(before)), must(madeName(after))];
  const keepsTexts = before.fields ? isSameLayout(before, after) : keepsLabels(before, after);
  const change = (node: unknown): unknown => {
    if (Array.isArray(node)) return node.map(change);
    if (typeof node !== 'object' || node === null) return node;
    if (makesRange(node, before)) return { ...node, schema: now.schema, args: change(node.args) };
    if (isTypeName(node)) {
      const isMeant = node.name === old.name && node.schema === old.schema;
      return isMeant ? { ...node, schema: now.schema, name: now.name } : node;
    }
    const { kind, value = '', position = -1 } = node as Partial<StringLiteral>;
    const type = kind === 'string' ? types.get(position) : undefined;
    if (type === undefined) {
      return Object.fromEntries(Object.entries(node).map(([key, part]) => [key, change(part)]));
    }
    if (keepsTexts || !holdsType(type, old.oid)) return node;
    const to = withTypeNow(after)(type);
    const datum = valueAsNow(decodeText(type, value, FOLD_CONTEXT), type, to);
    return { ...node, value: encodeText(to, datum, FOLD_CONTEXT) };
  };
  return printExpression(change(parseExpression(sql)) as Expr);
}

function isTypeName(node: object): node is TypeName {
  return 'arrayDimensions' in node;
}
