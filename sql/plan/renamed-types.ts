/**
 * Rewrites expressions stored in the catalog after a type is renamed or its enum labels or fields change, so that they
 * keep their meaning.
 */
import { must } from '../../base/assert.ts';
import type { BindContext } from '../binder/bind-context.ts';
import { outputName } from '../binder/queries/output-name.ts';
import { isTypeName, isRangeConstructorCall } from '../binder/type-schemas.ts';
import { FOLD_CONTEXT } from '../compile/fold-context.ts';
import type { Expr, SelectItem } from '../parser/ast/ast.ts';
import { parseExpression } from '../parser/parse.ts';
import { printExpression } from '../parser/print/print.ts';
import type { SqlType } from '../types/sql-type.ts';
import { decodeText, encodeText } from '../types/text-format.ts';
import {
  keepsLabels,
  embedsType,
  isSameLayout,
  userTypeName,
  migrateValue,
  typeReplacer,
} from '../types/user-types.ts';
import { FieldRewriter } from './renamed-fields.ts';

/** Returns `sql` rewritten for the change of a type from `before` to `after`. `ctx` is the context that bound it. */
export function withTypeRenamed(
  sql: string,
  ctx: BindContext,
  before: SqlType,
  after: SqlType,
): string {
  const [old, now] = [must(userTypeName(before)), must(userTypeName(after))];
  const change = (node: unknown): unknown => {
    if (typeof node !== 'object' || node === null) return node;
    if (isRangeConstructorCall(node, before))
      return { ...node, schema: now.schema, args: change(node.args) };
    if (!isTypeName(node)) return mapChildren(node, change);
    const isOldName = node.name === old.name && node.schema === old.schema;
    return isOldName ? { ...node, schema: now.schema, name: now.name } : node;
  };
  return printExpression(
    change(withLabelsRenamed(parseExpression(sql), ctx, before, after)) as Expr,
  );
}

/** Rewrites the literals and field selections in a syntax tree for new enum labels or fields of a type. */
export function withLabelsRenamed<T>(
  tree: T,
  ctx: BindContext,
  before: SqlType,
  after: SqlType,
): T {
  const types = new Map(ctx.labels.map(({ position, type }) => [position, type]));
  const { oid } = must(userTypeName(before));
  const keepsTexts = before.fields ? isSameLayout(before, after) : keepsLabels(before, after);
  const fields = new FieldRewriter(ctx, before, after);
  const change = (node: unknown): unknown => {
    if (typeof node !== 'object' || node === null) return node;
    if (Array.isArray(node)) return node.flatMap((each) => fields.expandStar(change(each)));
    const written = node as Expr | SelectItem;
    const changed = fields.rewrite(mapChildren(node, change) as Expr | SelectItem);
    if (written.kind === 'select expr' && changed.kind === 'select expr') {
      // The output column keeps the name that it has from a field.
      const name = outputName(written.expr);
      return name === outputName(changed.expr)
        ? changed
        : { ...changed, alias: written.alias ?? name };
    }
    if (changed.kind === 'row' && !keepsTexts && types.get(changed.position)?.oid === oid) {
      const { fields: values, position } = changed;
      const had = before.fields ?? [];
      // A column gets a new id when its type changes, so it is also looked up by name.
      const kept = after.fields?.map(({ id, name }) => {
        const was = had.find((each) => each.id === id) ?? had.find((each) => each.name === name);
        return (was && values[had.indexOf(was)]) ?? { kind: 'null', position };
      });
      return values.length === had.length ? { ...changed, fields: kept } : changed;
    }
    if (written.kind !== 'string' || keepsTexts) return changed;
    const type = types.get(written.position);
    if (type === undefined || !embedsType(type, oid)) return node;
    const to = typeReplacer(after)(type);
    const datum = migrateValue(decodeText(type, written.value, FOLD_CONTEXT), type, to);
    return { ...node, value: encodeText(to, datum, FOLD_CONTEXT) };
  };
  return change(tree) as T;
}

export function mapChildren(node: object, map: (child: unknown) => unknown): unknown {
  if (Array.isArray(node)) return node.map(map);
  return Object.fromEntries(Object.entries(node).map(([key, part]) => [key, map(part)]));
}
