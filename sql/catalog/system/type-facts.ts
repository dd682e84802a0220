/**
 * PostgreSQL's storage properties of each type, as pg_type and pg_attribute report them, and the type's collation and
 * default operator class.
 */
import type { SqlType } from '../../types/sql-type.ts';
import { categoryOf, factsOf, typeLength } from '../../types/type-registry.ts';
import { elementOf } from '../../types/sql-type.ts';
import { MODULES, moduleOf } from '../../types/modules/all-modules.ts';
import { C_ORDER, DEFAULT_COLLATION_OID } from '../../types/text/collation.ts';

export interface TypeLayout {
  readonly length: number;
  readonly isByValue: boolean;
  readonly align: 'c' | 's' | 'i' | 'd';
  readonly storage: 'p' | 'm' | 'x';
}

export function typeLayout(type: SqlType): TypeLayout {
  const length = typeLength(type);
  const isByValue = length > 0 && length <= 8 && moduleOf(type).representation !== 'bytea';
  return { length, isByValue, align: alignOf(type, length), storage: storageOf(type, length) };
}

function alignOf(type: SqlType, length: number): TypeLayout['align'] {
  const part = type.name === 'array' ? elementOf(type) : type.subtype;
  if (part !== undefined) return alignOf(part, typeLength(part)) === 'd' ? 'd' : 'i';
  const { alignment, category } = factsOf(type);
  if (alignment !== undefined) return alignment;
  if (length === 1 || length === -2) return 'c';
  if (length === 2) return 's';
  const isWide = category === 'G' || category === 'C' || (category === 'P' && length === -1);
  return length === 8 || isWide ? 'd' : 'i';
}

function storageOf(type: SqlType, length: number): TypeLayout['storage'] {
  if (length !== -1 || type.name === 'int2vector' || type.name === 'oidvector') return 'p';
  return type.name === 'numeric' || categoryOf(type) === 'I' ? 'm' : 'x';
}

/** Returns the OID of the type's collation, or 0 if the type is not collatable. */
export function collationOf(type: SqlType): number {
  if (type.collation !== undefined) return type.collation.oid;
  if (type.name === 'array') return collationOf(elementOf(type));
  if (type.name === 'name') return C_ORDER.oid;
  return categoryOf(type) === 'S' ? DEFAULT_COLLATION_OID : 0;
}

/** The default B-tree operator classes: OID, name, and the OID of the indexed type. */
export const OPERATOR_CLASSES: readonly (readonly [oid: number, name: string, type: number])[] = [
  [10000, 'array_ops', 2277],
  [10069, 'enum_ops', 3500],
  [10034, 'record_ops', 2249],
  [10032, 'oidvector_ops', 30],
  ...MODULES.flatMap(({ operatorClassOid: oid, name, type }) =>
    oid === undefined ? [] : [[oid, `${name}_ops`, type.oid] as const],
  ),
];
const CLASS_BY_TYPE = new Map(OPERATOR_CLASSES.map(([oid, , type]) => [type, oid]));
const ANYARRAY = 2277;
const RECORD = 2249;
const ANYENUM = 3500;
const TEXT = 25;
const OID = 26;

export function operatorClassOf(type: SqlType): number {
  const own = CLASS_BY_TYPE.get(type.name === 'enum' ? ANYENUM : type.fields ? RECORD : type.oid);
  if (own !== undefined) return own;
  const like = type.name === 'array' ? ANYARRAY : type.name === 'reg' ? OID : TEXT;
  return CLASS_BY_TYPE.get(like) ?? 0;
}
