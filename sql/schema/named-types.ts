/** Types that expressions name which the catalog is to keep. */
import type { Steps } from '../../src/base/steps.ts';
import type { Expr, TypeName } from '../parser/ast.ts';
import { typeOid } from '../types/sql-type.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { SchemaEditor } from './schema-change.ts';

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
  return found.size === 0 ? undefined : [...found.values()];
}

function typeNamesIn(node: unknown): readonly TypeName[] {
  if (typeof node !== 'object' || node === null) return [];
  if ('arrayDimensions' in node) return [node as TypeName];
  return Object.values(node).flatMap(typeNamesIn);
}
