/** Types as written in SQL to types; unknown names are 42704, unsupported types 0A000. */
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Expr, TypeName } from '../parser/ast.ts';
import { quoteIdentifier } from '../parser/print.ts';
import type { FindType } from './catalog-names.ts';
import type { SqlType } from '../types/sql-type.ts';
import {
  INT2,
  INT4,
  INT8,
  arrayOf,
  formatType,
  intervalOf,
  opaqueTypeByName,
  typeByName,
  typeOid,
  withModifier,
} from '../types/sql-type.ts';
import { domainType, madeName, madeTypesIn, namedPart } from '../types/made-types.ts';

const SERIALS: ReadonlyMap<string, SqlType> = new Map([
  ['smallserial', INT2],
  ['serial2', INT2],
  ['serial', INT4],
  ['serial4', INT4],
  ['bigserial', INT8],
  ['serial8', INT8],
]);
/** Types that Postgres has and Quorate has not: 0A000 rather than 42704. */
const NOT_YET = new Set(['aclitem', 'xid', 'pg_snapshot', 'txid_snapshot']);

/** SERIAL and its kin: the integer type of the column, or undefined for any other type. */
export function serialType(type: TypeName): SqlType | undefined {
  const serial = type.schema === undefined ? SERIALS.get(type.name) : undefined;
  if (serial === undefined || type.arrayDimensions === 0) return serial;
  throw notSupported('array of serial is not implemented');
}

/** Only those that are always there. */
export const NO_TYPES: FindType = () => undefined;

export function resolveTypeName(type: TypeName, find: FindType): SqlType {
  const schema = type.schema === undefined ? '' : `${type.schema}.`;
  const shown = schema + type.name + (type.arrayDimensions === 0 ? '' : '[]');
  const element = resolveElement(type, shown, find);
  const found = type.arrayDimensions === 0 ? element : arrayOf(element);
  if (found !== undefined) return found;
  throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `type "${shown}" does not exist`);
}

/** As `resolveTypeName`, also of types that no value can be given: those that functions of the system have. */
export function resolveAnyType(type: TypeName, find: FindType): SqlType {
  const isOfSystem = type.schema === undefined || type.schema === 'pg_catalog';
  const name = type.arrayDimensions === 0 ? type.name : `_${type.name}`;
  return (isOfSystem ? opaqueTypeByName(name) : undefined) ?? resolveTypeName(type, find);
}

/** Names the type wherever the search path leads; without its modifier. */
export function writtenType(type: SqlType): string {
  const named = namedPart(type);
  const made = madeName(named);
  if (made === undefined) return formatType(withModifier(type, -1));
  const brackets = named === type ? '' : '[]';
  return `${quoteIdentifier(made.schema)}.${quoteIdentifier(made.name)}${brackets}`;
}

/** Whether the name means one of the types that are always there, wherever the search path leads. */
export function isBuiltInType({ schema, name, intervalFields }: TypeName): boolean {
  const isKnown =
    intervalFields !== undefined || SERIALS.has(name) || typeByName(name) !== undefined;
  return schema === 'pg_catalog' || (schema === undefined && isKnown);
}

/** What the catalog keeps as text names types that are kept with it, or are parts of these: nothing has to be looked up. */
export function typesOf(types: readonly SqlType[]): FindType {
  return (schema, name) => {
    const named = madeTypesIn(types).filter((type) => {
      const made = madeName(type);
      return made?.name === name && (schema === undefined || made.schema === schema);
    });
    const [found] = named;
    if (found === undefined) return undefined;
    // A column may have another collation than its domain.
    const own = found.domain === undefined ? found : domainType(found.domain);
    if (named.every((type) => typeOid(type) === typeOid(found))) return own;
    throw new SqlError(SQLSTATE.AMBIGUOUS_ALIAS, `type name "${name}" is ambiguous`, {
      hint: 'Write its schema, too.',
    });
  };
}

function resolveElement(type: TypeName, shown: string, find: FindType): SqlType {
  if (type.intervalFields !== undefined) return intervalOf(type.intervalFields);
  const isBuiltIn = type.schema === undefined || type.schema === 'pg_catalog';
  const found = isBuiltIn ? typeByName(type.name, type.modifiers.map(modifierOf)) : undefined;
  if (found !== undefined) return found;
  const own = find(type.schema, type.name);
  if (own !== undefined && type.modifiers.length === 0) return own;
  if (own !== undefined) {
    const message = `type modifier is not allowed for type "${type.name}"`;
    throw new SqlError(SQLSTATE.SYNTAX_ERROR, message);
  }
  if (isBuiltIn && NOT_YET.has(type.name)) throw notSupported(`type ${shown} is not supported`);
  throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `type "${shown}" does not exist`);
}

function modifierOf(expr: Expr): number {
  if (expr.kind === 'number' && expr.isInteger) return Number(expr.text);
  if (expr.kind === 'unary' && expr.operator === '-' && expr.operand.kind === 'number') {
    return -Number(expr.operand.text);
  }
  throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, 'invalid type modifier');
}
