/** Binds the declared types of routine parameters and variables, including `t.a%TYPE`, `t%ROWTYPE` and pseudo-types. */
import { must } from '../../base/assert.ts';
import { columnsByName } from '../catalog/descriptors.ts';
import { typeOfDescriptor } from '../catalog/types/row-types.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { QualifiedName, TypeName } from '../parser/ast/ast.ts';
import type { TypeOfColumn } from '../parser/ast/ast-routine.ts';
import type { SqlType } from '../types/sql-type.ts';
import { categoryOf, displayName, opaqueTypeByName } from '../types/type-registry.ts';
import { isUnknown } from '../types/sql-type.ts';
import type { BindContext } from './bind-context.ts';
import { bindTypeName } from './expressions/rows.ts';
import { notSupported } from '../errors/sql-error.ts';

/** Resolves a declared type. With `isOfRows` (`%ROWTYPE`), the name refers to a relation or a composite type. */
export function bindDeclaredType(
  ctx: BindContext,
  written: TypeName | TypeOfColumn,
  isOfRows = false,
): SqlType {
  if ('parts' in written) return typeOfColumn(ctx, written);
  const { schema, name, position } = written;
  if (isOfRows) {
    const type = ctx.catalog.type(schema, name);
    return (
      type ?? must(typeOfDescriptor(ctx.relation({ catalog: undefined, schema, name, position })))
    );
  }
  const isPlain = (schema ?? 'pg_catalog') === 'pg_catalog' && written.arrayDimensions === 0;
  const pseudo = isPlain && name !== 'record' ? opaqueTypeByName(name) : undefined;
  return pseudo !== undefined && categoryOf(pseudo) === 'P' ? pseudo : bindTypeName(ctx, written);
}

/** Resolves the type of a PL/pgSQL variable. The only pseudo-type allowed is `record`. */
export function bindVariableType(
  ctx: BindContext,
  name: string,
  written: TypeName | TypeOfColumn,
  isOfRows: boolean,
): SqlType {
  const type = bindDeclaredType(ctx, written, isOfRows);
  if (type.name === 'record' || (categoryOf(type) !== 'P' && !isUnknown(type))) return type;
  throw notSupported(`variable "${name}" has pseudo-type ${displayName(type)}`);
}

function typeOfColumn(ctx: BindContext, { parts, position }: TypeOfColumn): SqlType {
  const [column, name, schema, catalog] = parts.toReversed();
  if (name === undefined) {
    throw ctx.error(SQLSTATE.SYNTAX_ERROR, `invalid type name "${column}%TYPE"`, position);
  }
  const relation: QualifiedName = { catalog, schema, name, position };
  const fields = ctx.catalog.type(schema, name)?.fields ?? columnsByName(ctx.relation(relation));
  const found = fields.find((field) => field.name === column);
  if (found !== undefined) return found.type;
  const message = `column "${column}" of relation "${name}" does not exist`;
  throw ctx.error(SQLSTATE.UNDEFINED_COLUMN, message, position);
}
