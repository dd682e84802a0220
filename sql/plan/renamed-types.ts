/**
 * Rewrites expressions stored in the catalog after a type is renamed or its enum labels or fields change, so that they
 * keep their meaning.
 */
import type { BindContext } from '../binder/bind-context.ts';
import type { Expr, StringLiteral } from '../parser/ast/ast.ts';
import { parseExpression } from '../parser/parse.ts';
import { printExpression } from '../parser/print/print.ts';
import type { SqlType } from '../types/sql-type.ts';
import { must } from '../../src/base/assert.ts';
import {
  keepsLabels,
  embedsType,
  isSameLayout,
  userTypeName,
  migrateValue,
  typeReplacer,
} from '../types/user-types.ts';
import { decodeText, encodeText } from '../types/text-format.ts';
import { FOLD_CONTEXT } from '../compile/fold-context.ts';
import { isTypeName, isRangeConstructorCall } from '../binder/type-schemas.ts';

/**
 * Returns `sql` rewritten for the change of a type from `before` to `after`. `labels` gives the positions and types of
 * the string literals that the binder found in `sql`.
 */
export function withTypeRenamed(
  sql: string,
  labels: BindContext['labels'],
  before: SqlType,
  after: SqlType,
): string {
  const types = new Map(labels.map(({ position, type }) => [position, type]));
  const [old, now] = [must(userTypeName(before)), must(userTypeName(after))];
  const keepsTexts = before.fields ? isSameLayout(before, after) : keepsLabels(before, after);
  const change = (node: unknown): unknown => {
    if (Array.isArray(node)) return node.map(change);
    if (typeof node !== 'object' || node === null) return node;
    if (isRangeConstructorCall(node, before))
      return { ...node, schema: now.schema, args: change(node.args) };
    if (isTypeName(node)) {
      const isMeant = node.name === old.name && node.schema === old.schema;
      return isMeant ? { ...node, schema: now.schema, name: now.name } : node;
    }
    const { kind, value = '', position = -1 } = node as Partial<StringLiteral>;
    const type = kind === 'string' ? types.get(position) : undefined;
    if (type === undefined) {
      return Object.fromEntries(Object.entries(node).map(([key, part]) => [key, change(part)]));
    }
    if (keepsTexts || !embedsType(type, old.oid)) return node;
    const to = typeReplacer(after)(type);
    const datum = migrateValue(decodeText(type, value, FOLD_CONTEXT), type, to);
    return { ...node, value: encodeText(to, datum, FOLD_CONTEXT) };
  };
  return printExpression(change(parseExpression(sql)) as Expr);
}
