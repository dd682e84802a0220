/** Resolves type names in SQL to types. An unknown name fails with 42704, and an unsupported type with 0A000. */
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Expr, TypeName } from '../../parser/ast/ast.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import type { FindType } from '../catalog-names.ts';
import type { Embedded, SqlType } from '../../types/sql-type.ts';
import { INT2, INT4, INT8, intervalOf, typeOid, withModifier } from '../../types/sql-type.ts';
import {
  arrayOf,
  formatType,
  opaqueTypeByName,
  typeByName,
  factsOf,
} from '../../types/type-registry.ts';
import { domainType, userTypeName, userTypesIn, namedPart } from '../../types/user-types.ts';

const SERIALS: ReadonlyMap<string, SqlType> = new Map<string, SqlType>([
  ['smallserial', INT2],
  ['serial2', INT2],
  ['serial', INT4],
  ['serial4', INT4],
  ['bigserial', INT8],
  ['serial8', INT8],
]);
/** PostgreSQL types that Quorate does not support. They fail with 0A000 instead of 42704. */
const UNSUPPORTED_TYPES = new Set(['aclitem']);
/** Earlier releases lacked these types, so a user-defined type of the same name takes precedence. */
const SHADOWED_TYPES = new Set(['xid', 'pg_snapshot', 'txid_snapshot']);

/** Returns the integer type behind SERIAL, SMALLSERIAL or BIGSERIAL, or undefined for any other type. */
export function serialType(type: TypeName): SqlType | undefined {
  const serial = type.schema === undefined ? SERIALS.get(type.name) : undefined;
  if (serial === undefined || type.arrayDimensions === 0) return serial;
  throw notSupported('array of serial is not implemented');
}

/** A lookup that finds no user-defined types, so only built-in types resolve. */
export const NO_TYPES: FindType = () => undefined;

export function resolveTypeName(type: TypeName, find: FindType): SqlType {
  const schema = type.schema === undefined ? '' : `${type.schema}.`;
  const shown = schema + type.name + (type.arrayDimensions === 0 ? '' : '[]');
  const element = resolveElement(type, shown, find);
  const found = type.arrayDimensions === 0 ? element : arrayOf(element);
  if (found !== undefined) return found;
  throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `type "${shown}" does not exist`);
}

/**
 * Resolves a type name like `resolveTypeName`, but also accepts the pseudo-types in the signatures of built-in
 * functions.
 */
export function resolveAnyType(type: TypeName, find: FindType): SqlType {
  const isOfSystem = type.schema === undefined || type.schema === 'pg_catalog';
  const name = type.arrayDimensions === 0 ? type.name : `_${type.name}`;
  return (isOfSystem ? opaqueTypeByName(name) : undefined) ?? resolveTypeName(type, find);
}

/** Returns SQL that names the type under any search path. The type modifier is omitted. */
export function writtenType(type: SqlType): string {
  const named = namedPart(type);
  const made = userTypeName(named);
  if (made === undefined) return formatType(withModifier(type, -1));
  const brackets = named === type ? '' : '[]';
  return `${quoteIdentifier(made.schema)}.${quoteIdentifier(made.name)}${brackets}`;
}

/** Checks whether the name refers to a built-in type, regardless of the search path. */
export function isBuiltInType({ schema, name, intervalFields }: TypeName): boolean {
  const isKnown =
    intervalFields !== undefined || SERIALS.has(name) || typeByName(name) !== undefined;
  return schema === 'pg_catalog' || (schema === undefined && isKnown && !SHADOWED_TYPES.has(name));
}

/**
 * Returns a type lookup over `types` and the types nested in them. A stored expression names only the types that are
 * embedded with it, so it needs no catalog access.
 */
export function typesOf(types: readonly Embedded[]): FindType {
  return (schema, name) => {
    const named = userTypesIn(types).filter((type) => {
      const made = userTypeName(type);
      return made?.name === name && (schema === undefined || made.schema === schema);
    });
    const [found] = named;
    if (found === undefined) return undefined;
    // Rebuild a domain from its definition, because a column may override the domain's collation.
    const own = found.domain === undefined ? withModifier(found, -1) : domainType(found.domain);
    if (named.every((type) => typeOid(type) === typeOid(found))) return own;
    throw new SqlError(SQLSTATE.AMBIGUOUS_ALIAS, `type name "${name}" is ambiguous`, {
      hint: 'Qualify the type name with its schema.',
    });
  };
}

function resolveElement(type: TypeName, shown: string, find: FindType): SqlType {
  if (type.intervalFields !== undefined) return intervalOf(type.intervalFields);
  const isBuiltIn = type.schema === undefined || type.schema === 'pg_catalog';
  const found = isBuiltIn ? typeByName(type.name, type.modifiers.map(modifierOf)) : undefined;
  const mayBeShadowed = type.schema === undefined && SHADOWED_TYPES.has(type.name);
  if (found !== undefined) return mayBeShadowed ? (find(undefined, type.name) ?? found) : found;
  const own = find(type.schema, type.name);
  if (own !== undefined && type.modifiers.length === 0) return own;
  if (own !== undefined) {
    const modifier = own.domain === undefined ? factsOf(own).modifier : undefined;
    if (modifier) return withModifier(own, modifier.parse(type.modifiers.map(modifierOf)));
    const message = `type modifier is not allowed for type "${type.name}"`;
    throw new SqlError(SQLSTATE.SYNTAX_ERROR, message);
  }
  if (isBuiltIn && UNSUPPORTED_TYPES.has(type.name))
    throw notSupported(`type ${shown} is not supported`);
  throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `type "${shown}" does not exist`);
}

function modifierOf(expr: Expr): number {
  if (expr.kind === 'number' && expr.isInteger) return Number(expr.text);
  if (expr.kind === 'unary' && expr.operator === '-' && expr.operand.kind === 'number') {
    return -Number(expr.operand.text);
  }
  throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, 'invalid type modifier');
}
