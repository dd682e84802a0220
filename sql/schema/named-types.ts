/** Types that expressions name which the catalog is to keep. */
import type { Steps } from '../../src/base/steps.ts';
import type { Expr, TypeName } from '../parser/ast.ts';
import { typeOid } from '../types/sql-type.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { SchemaEditor } from './schema-change.ts';
import { isSystemFunctionName } from '../binder/routine-calls.ts';
import { typeKeyName, typeOf } from '../catalog/descriptors.ts';

/** Those of the catalog, which are kept with the expression: see `typesOf`. Undefined: none. */
export function* typesNamedIn(
  editor: SchemaEditor,
  expr: Expr,
): Steps<readonly SqlType[] | undefined> {
  const found = new Map<number, SqlType>();
  for (const name of typeNamesIn(expr)) {
    const type = (yield* editor.typesFor(name))(name.schema, name.name);
    if (type !== undefined) found.set(typeOid(type), type);
  }
  for (const call of callsIn(expr)) {
    const type = yield* rangeMadeBy(editor, call);
    if (type !== undefined) found.set(type.oid, type);
  }
  return found.size === 0 ? undefined : [...found.values()];
}

/** Undefined: it is no call of the function that has the name of a range type. */
export function* rangeMadeBy(editor: SchemaEditor, expr: Expr): Steps<SqlType | undefined> {
  if (expr.kind !== 'function call' || isSystemFunctionName(expr.name)) return undefined;
  const found = yield* editor.findType(expr.schema, typeKeyName(expr.name));
  return found?.ranges === undefined ? undefined : typeOf(found);
}

function callsIn(node: unknown): readonly Expr[] {
  if (typeof node !== 'object' || node === null) return [];
  const within = Object.values(node).flatMap(callsIn);
  return 'kind' in node && node.kind === 'function call' ? [node as Expr, ...within] : within;
}

function typeNamesIn(node: unknown): readonly TypeName[] {
  if (typeof node !== 'object' || node === null) return [];
  if ('arrayDimensions' in node) return [node as TypeName];
  return Object.values(node).flatMap(typeNamesIn);
}
