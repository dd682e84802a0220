/**
 * The representation of SQL types, and constants for the built-in types with PostgreSQL's OIDs. The behavior of each
 * scalar type is defined by its module (modules/type-module.ts), and type-registry.ts looks up types and their names.
 * Compare types with `sameType`, or by `name` if the modifier does not matter.
 */
import { assert, must } from '../../base/assert.ts';

import { CITEXT_OID, isFixedOid } from './enumeration.ts';
import type { Enumeration } from './enumeration.ts';
import { intervalModifier } from './intervals/interval-fields.ts';
import type { ArrayValue, Interval, Value } from './datum.ts';
import type { Decimal } from './numeric/decimal.ts';

/** The kind of a type. Types that the binder and the planner need not tell apart share 'module', 'reg' or 'opaque'. */
export type TypeName =
  | 'bool'
  | 'int2'
  | 'int4'
  | 'int8'
  | 'numeric'
  | 'float4'
  | 'float8'
  | 'text'
  | 'varchar'
  | 'bpchar'
  | 'citext'
  | 'name'
  | 'char'
  | 'bytea'
  | 'enum'
  | 'uuid'
  | 'date'
  | 'time'
  | 'timetz'
  | 'timestamp'
  | 'timestamptz'
  | 'interval'
  | 'json'
  | 'jsonb'
  | 'jsonpath'
  | 'oid'
  | 'array'
  | 'int2vector'
  | 'oidvector'
  | 'reg'
  | 'opaque'
  | 'module'
  | 'range'
  | 'multirange'
  | 'record'
  | 'unknown'
  | 'void';

/** An SQL type. `T` is the JavaScript type of its non-NULL datums, from which function definitions infer theirs. */
export interface SqlType<T = Value> {
  /** A phantom field that only carries `T`. It is never set. */
  readonly datum?: T;
  readonly name: TypeName;
  readonly oid: number;
  /**
   * The type modifier, encoded like `pg_attribute.atttypmod`, or -1 for none. An array has the modifier of its
   * elements.
   * - varchar and bpchar: length + 4
   * - numeric: ((precision << 16) | scale) + 4
   * - time and timestamp types: the precision
   * - interval: see interval-fields.ts
   */
  readonly modifier: number;
  /**
   * The element type of an array, `int2vector` or `oidvector`. Read it with `elementOf`, which also applies the
   * modifier.
   */
  readonly element?: SqlType;
  /** For a range, the type of its bounds. For a multirange, its range type. */
  readonly subtype?: SqlType;
  /** For a user-defined range type, the corresponding multirange type. */
  readonly multirange?: RangeTypeName;
  readonly fields?: readonly RecordField[];
  /** The possible row types of a mixed record type. See mixed-records.ts. */
  readonly variants?: readonly SqlType[];
  /** The name of a composite type, or of the table or view that defines a row type. `schema` is its schema. */
  readonly relation?: string;
  readonly schema?: string;
  /** The definition of a domain. All other fields, including `oid`, describe the base type. See `typeOid`. */
  readonly domain?: Domain;
  /**
   * The schema, name and labels of a type that is defined in the catalog: an enum, a user-defined range or an extension
   * type.
   */
  readonly enumeration?: Enumeration;
  /** The collation of a string type or an array of one. If it is missing, the database's default applies. */
  readonly collation?: TypeCollation;
}

export interface CollationDefinition {
  /** Such as `de-u-co-phonebk` for ICU, or `de_DE.utf8` for libc. Undefined means code point order. */
  readonly locale?: string | undefined;
  /** Absent for ICU, and for a collation that is equivalent to `C`. */
  readonly provider?: 'libc' | 'builtin' | undefined;
  /** The locale that defines upper and lower case. It is set together with `provider`. */
  readonly ctype?: string | undefined;
  /** True if strings that the locale does not distinguish are equal. */
  readonly isNondeterministic?: boolean | undefined;
}

export type Collation = CollationDefinition & UserTypeName;

/** The collation of an expression, with how it was derived. */
export interface TypeCollation extends Collation {
  /** True if the collation comes from a COLLATE clause and not from a column. */
  readonly isExplicit?: boolean | undefined;
  /** Position of the COLLATE clause in the statement text. */
  readonly position?: number | undefined;
  /** True if comparators and key encoders must follow the collation. They always follow a nondeterministic one. */
  readonly isOrder?: boolean | undefined;
}

export interface RecordField {
  /** The stable ID of a field in a named composite type. Stored values identify the field by this ID. */
  readonly id?: number | undefined;
  readonly name: string;
  readonly type: SqlType;
}

/** The signature of a function that a stored expression calls. The catalog adds the rest (called-routines.ts). */
export interface CalledRoutine {
  readonly kind: 'routine';
  readonly parameters: readonly { readonly type: SqlType }[];
  readonly result: SqlType;
}

/** A copy of a type or function, which is stored with an expression so that the expression binds without the catalog. */
export type Embedded = SqlType | CalledRoutine;

export interface DomainCheck {
  readonly oid: number;
  readonly name: string;
  /** The CHECK expression, which refers to the checked value as `value`. */
  readonly sql: string;
  /** True if the constraint was added as NOT VALID, so older values may violate it. */
  readonly isNotValidated?: boolean | undefined;
  readonly comment?: string | undefined;
  /** The database's default collation, with which `sql` is bound. */
  readonly collation?: Collation | undefined;
  /** The user-defined types and functions that `sql` refers to. */
  readonly types?: readonly Embedded[] | undefined;
}

export interface DomainDefinition {
  /** The base type, with its modifier and collation. It can be another domain. */
  readonly base: SqlType;
  readonly isNotNull: boolean;
  readonly defaultSql?: string | undefined;
  /** The user-defined types and functions that the default expression refers to. */
  readonly defaultTypes?: readonly Embedded[] | undefined;
  readonly checks: readonly DomainCheck[];
}

export interface UserTypeName {
  readonly oid: number;
  readonly schema: string;
  readonly name: string;
}

export type Domain = DomainDefinition & UserTypeName;

export const BOOL: SqlType<boolean> = { name: 'bool', oid: 16, modifier: -1 };
export const BYTEA: SqlType<Uint8Array> = { name: 'bytea', oid: 17, modifier: -1 };
/** The single-byte type `"char"`, written with quotes. The type `char(n)` is `BPCHAR`. */
export const CHAR: SqlType<number> = { name: 'char', oid: 18, modifier: -1 };
export const NAME: SqlType<string> = { name: 'name', oid: 19, modifier: -1 };
export const INT8: SqlType<bigint> = { name: 'int8', oid: 20, modifier: -1 };
export const INT2: SqlType<number> = { name: 'int2', oid: 21, modifier: -1 };
export const INT4: SqlType<number> = { name: 'int4', oid: 23, modifier: -1 };
export const TEXT: SqlType<string> = { name: 'text', oid: 25, modifier: -1 };
export const OID: SqlType<number> = { name: 'oid', oid: 26, modifier: -1 };
export const JSON_TYPE: SqlType<string> = { name: 'json', oid: 114, modifier: -1 };
export const FLOAT4: SqlType<number> = { name: 'float4', oid: 700, modifier: -1 };
export const FLOAT8: SqlType<number> = { name: 'float8', oid: 701, modifier: -1 };
export const UNKNOWN: SqlType<string> = { name: 'unknown', oid: 705, modifier: -1 };
export const BPCHAR: SqlType<string> = { name: 'bpchar', oid: 1042, modifier: -1 };
/**
 * The `citext` extension type in function signatures. For a column or a type name, the type also carries its catalog
 * data.
 */
export const CITEXT: SqlType<string> = { name: 'citext', oid: CITEXT_OID, modifier: -1 };
export const VARCHAR: SqlType<string> = { name: 'varchar', oid: 1043, modifier: -1 };
export const DATE: SqlType<number> = { name: 'date', oid: 1082, modifier: -1 };
export const TIME: SqlType<bigint> = { name: 'time', oid: 1083, modifier: -1 };
export const TIMESTAMP: SqlType<bigint> = { name: 'timestamp', oid: 1114, modifier: -1 };
export const TIMESTAMPTZ: SqlType<bigint> = { name: 'timestamptz', oid: 1184, modifier: -1 };
export const TIMETZ: SqlType<bigint> = { name: 'timetz', oid: 1266, modifier: -1 };
export const INTERVAL: SqlType<Interval> = { name: 'interval', oid: 1186, modifier: -1 };
export const NUMERIC: SqlType<Decimal> = { name: 'numeric', oid: 1700, modifier: -1 };
export const VOID: SqlType<string> = { name: 'void', oid: 2278, modifier: -1 };
export const UUID: SqlType<string> = { name: 'uuid', oid: 2950, modifier: -1 };
export const JSONPATH: SqlType<string> = { name: 'jsonpath', oid: 4072, modifier: -1 };
export const JSONB: SqlType<Uint8Array> = { name: 'jsonb', oid: 3802, modifier: -1 };
/** The anonymous row type. `recordOf` gives it fields. It cannot be the type of a table column. */
export const RECORD: SqlType<ArrayValue> = { name: 'record', oid: 2249, modifier: -1, fields: [] };
/** One-dimensional, zero-based array types that the system catalogs use. They print as `1 2 3`. */
export const INT2VECTOR: SqlType<ArrayValue<number>> = {
  name: 'int2vector',
  oid: 22,
  modifier: -1,
  element: INT2,
};
export const OIDVECTOR: SqlType<ArrayValue<number>> = {
  name: 'oidvector',
  oid: 30,
  modifier: -1,
  element: OID,
};

/** The OID alias types, which are read and printed as object names. */
export const REGCLASS: SqlType<number> = { name: 'reg', oid: 2205, modifier: -1 };
export const REGTYPE: SqlType<number> = { name: 'reg', oid: 2206, modifier: -1 };
export const REGPROC: SqlType<number> = { name: 'reg', oid: 24, modifier: -1 };
export const REGPROCEDURE: SqlType<number> = { name: 'reg', oid: 2202, modifier: -1 };
export const REGOPER: SqlType<number> = { name: 'reg', oid: 2203, modifier: -1 };
export const REGOPERATOR: SqlType<number> = { name: 'reg', oid: 2204, modifier: -1 };
export const REGCOLLATION: SqlType<number> = { name: 'reg', oid: 4191, modifier: -1 };
export const REGCONFIG: SqlType<number> = { name: 'reg', oid: 3734, modifier: -1 };
export const REGDICTIONARY: SqlType<number> = { name: 'reg', oid: 3769, modifier: -1 };
export const REGNAMESPACE: SqlType<number> = { name: 'reg', oid: 4089, modifier: -1 };
export const REGROLE: SqlType<number> = { name: 'reg', oid: 4096, modifier: -1 };
/**
 * Opaque types, whose datums are strings. Except for `aclitem`, `xid` and `xid8`, they occur only in the system
 * catalogs and are never interpreted.
 */
export const ACLITEM: SqlType<string> = { name: 'opaque', oid: 1033, modifier: -1 };
export const PG_NODE_TREE: SqlType<string> = { name: 'opaque', oid: 194, modifier: -1 };
export const XID: SqlType<string> = { name: 'opaque', oid: 28, modifier: -1 };
export const XID8: SqlType<string> = { name: 'opaque', oid: 5069, modifier: -1 };

export function withoutCollation(type: SqlType): SqlType {
  if (type.collation === undefined) return type;
  const plain: { -readonly [K in keyof SqlType]: SqlType[K] } = { ...type };
  delete plain.collation;
  return plain;
}

/**
 * Returns the OID under which the catalogs list the type. For a domain, this is the domain's OID and not the base
 * type's.
 */
export function typeOid(type: SqlType): number {
  return type.domain?.oid ?? type.oid;
}

/** Returns the innermost base type of a domain, and any other type unchanged. */
export function withoutDomain(type: SqlType): SqlType {
  if (type.domain === undefined) return type;
  const base = withoutDomain(type.domain.base);
  const { collation } = type;
  if (collation === base.collation) return base;
  return collation === undefined ? withoutCollation(base) : { ...base, collation };
}

/**
 * Returns the type with a different modifier. A domain is returned unchanged, because its modifier is part of its
 * definition.
 */
export function withModifier<T>(type: SqlType<T>, modifier: number): SqlType<T> {
  return type.modifier === modifier || type.domain !== undefined ? type : { ...type, modifier };
}

export function recordOf(fields: readonly RecordField[]): SqlType<ArrayValue> {
  return { ...RECORD, fields };
}

/** Returns the type for an enum or extension type that is stored in the catalog. */
export function typeOfCatalog(oid: number, enumeration: Enumeration): SqlType {
  const name = oid === CITEXT_OID ? 'citext' : isFixedOid(oid) ? 'module' : 'enum';
  return { name, oid, modifier: -1, enumeration };
}

/**
 * Returns whether the type is defined by a catalog descriptor: an enum, a user-defined range type or an extension type.
 */
export function isCatalogType({ name, oid, enumeration }: SqlType): boolean {
  return name === 'enum' || enumeration !== undefined || isFixedOid(oid);
}

/**
 * Returns whether the OID alone does not describe the type. This applies to row types, domains, catalog-defined types
 * and arrays of them. Such types must not be cached by OID.
 */
export function hasTypeDefinition(type: SqlType): boolean {
  const { name, element, domain } = type;
  if (domain !== undefined) return true;
  return (
    isCatalogType(type) ||
    name === 'record' ||
    (element !== undefined && hasTypeDefinition(element))
  );
}

/** Returns whether the OID and the modifier describe the type completely, so that they can be the key of a cache. */
export function isCacheable(type: SqlType): boolean {
  return !hasTypeDefinition(type) && (type.collation ?? type.element?.collation) === undefined;
}

/** Returns the schema, name and labels of a type that is defined in the catalog. */
export function enumerationOf({ enumeration }: SqlType): Enumeration {
  return must(enumeration, 'the type is not in the catalog');
}

/** Returns whether the type is a row type or an array of rows. */
export function hasFields({ name, element }: SqlType): boolean {
  return name === 'record' || element?.name === 'record';
}

/** Returns whether the type's text format contains object names, which only a running statement can look up. */
export function containsObjectNames(type: SqlType): boolean {
  const { name, oid, fields = [], variants = [] } = type.element ?? type;
  return (
    name === 'reg' ||
    oid === ACLITEM.oid ||
    fields.some((field) => containsObjectNames(field.type)) ||
    variants.some(containsObjectNames)
  );
}

export function fieldsOf({ fields }: SqlType): readonly RecordField[] {
  return must(fields, 'the type is not a row type');
}

export function subtypeOf({ subtype }: SqlType): SqlType {
  return must(subtype, 'neither a range nor a multirange');
}

export function boundTypeOf(type: SqlType): SqlType {
  return subtypeOf(type.name === 'range' ? type : subtypeOf(type));
}

/** Returns whether the type has a module of its own, as opposed to an array, a range or a row. */
export function isScalarType({ element, subtype, fields }: SqlType): boolean {
  return element === undefined && subtype === undefined && fields === undefined;
}

export function isArrayType(type: SqlType): boolean {
  return type.element !== undefined;
}

/** Returns the element type of an array type, with the array's modifier and collation applied. */
export function elementOf({ element, modifier, name, collation }: SqlType): SqlType {
  assert(element !== undefined, 'not an array');
  const type = name === 'array' ? withModifier(element, modifier) : element;
  return collation === undefined ? type : { ...type, collation };
}

export function bpcharOf(length: number): SqlType {
  return withModifier(BPCHAR, length + 4);
}

export function numericOf(precision: number, scale: number): SqlType {
  return withModifier(NUMERIC, ((precision << 16) | (scale & 0x7ff)) + 4);
}

/** Returns an interval type that is restricted to `fields`, such as `day to second(3)`. */
export function intervalOf(fields: string): SqlType {
  return withModifier(INTERVAL, intervalModifier(fields));
}

/** Returns the declared length of a varchar or bpchar in characters, or -1 if it is unlimited. */
export function characterLimit(type: SqlType): number {
  return type.modifier < 4 ? -1 : type.modifier - 4;
}

export function sameType(a: SqlType, b: SqlType): boolean {
  return a.oid === b.oid && a.modifier === b.modifier;
}

export function isUnknown(type: SqlType): boolean {
  return type.name === 'unknown';
}

export function isIntegerType(type: SqlType): boolean {
  return type.name === 'int4' || type.name === 'int8' || type.name === 'int2';
}

/** Names a user-defined range or multirange type. Without `schema`, the two types are in the same schema. */
export type RangeTypeName = Omit<UserTypeName, 'schema'> & { readonly schema?: string };
