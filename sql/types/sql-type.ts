/**
 * The representation of SQL types and the built-in types, with PostgreSQL's OIDs. This file covers names, modifiers,
 * categories and widths. Casts, comparisons and text formats are in neighboring files. Compare types with `sameType`,
 * or by `name` if the modifier does not matter.
 */
import { assert, must } from '../../src/base/assert.ts';
import { SqlError } from '../errors/sql-error.ts';
import { quoteIdentifier } from '../parser/print/print.ts';
import type { TypeCollation } from './text/collation.ts';
import { CITEXT_OID, ENUM_ARRAY_OID_OFFSET, isFixedOid, isCatalogType } from './enumeration.ts';
import type { Enumeration } from './enumeration.ts';
import { intervalModifier, deparseIntervalModifier } from './intervals/interval-fields.ts';
import { FACTS } from './type-facts.ts';
import type { TypeCategory, TypeFacts } from './type-facts.ts';
import { MODULES, moduleOf } from './modules/all-modules.ts';
import { typeOfModule } from './modules/type-module.ts';
import type { TypeModule } from './modules/type-module.ts';
import type { Domain } from './user-types.ts';
import { BIT } from './modules/bit-string.ts';
import { numericPrecision, numericScale } from './numeric/decimal.ts';
import type { ArrayValue, Interval, Value } from './datum.ts';
import type { Decimal } from './numeric/decimal.ts';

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
  readonly multirange?: { readonly oid: number; readonly name: string };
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
  /** The collation of a string type. If it is missing, the default code point order applies. */
  readonly collation?: TypeCollation;
}

export interface RecordField {
  /** The stable ID of a field in a named composite type. Stored values identify the field by this ID. */
  readonly id?: number | undefined;
  readonly name: string;
  readonly type: SqlType;
}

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
 * Opaque types, whose datums are strings. Except for `aclitem` and `xid8`, they occur only in the system catalogs and
 * are never interpreted.
 */
export const ACLITEM: SqlType<string> = { name: 'opaque', oid: 1033, modifier: -1 };
export const PG_NODE_TREE: SqlType<string> = { name: 'opaque', oid: 194, modifier: -1 };
export const XID: SqlType<string> = { name: 'opaque', oid: 28, modifier: -1 };
export const XID8: SqlType<string> = { name: 'opaque', oid: 5069, modifier: -1 };
const PG_NDISTINCT: SqlType = { name: 'opaque', oid: 3361, modifier: -1 };
const PG_DEPENDENCIES: SqlType = { name: 'opaque', oid: 3402, modifier: -1 };
const PG_MCV_LIST: SqlType = { name: 'opaque', oid: 5017, modifier: -1 };

const RANGES = (
  [
    ['int4', INT4, { range: 3904, multirange: 4451, multiranges: 6150 }],
    ['num', NUMERIC, { range: 3906, multirange: 4532, multiranges: 6151 }],
    ['ts', TIMESTAMP, { range: 3908, multirange: 4533, multiranges: 6152 }],
    ['tstz', TIMESTAMPTZ, { range: 3910, multirange: 4534, multiranges: 6153 }],
    ['date', DATE, { range: 3912, multirange: 4535, multiranges: 6155 }],
    ['int8', INT8, { range: 3926, multirange: 4536, multiranges: 6157 }],
  ] as const
).flatMap(([prefix, subtype, oids]): [SqlType, TypeFacts][] => {
  const range: SqlType = { name: 'range', oid: oids.range, modifier: -1, subtype };
  return [
    [range, opaqueFacts('R', -1, `${prefix}range`, oids.range + 1)],
    [
      { name: 'multirange', oid: oids.multirange, modifier: -1, subtype: range },
      opaqueFacts('R', -1, `${prefix}multirange`, oids.multiranges),
    ],
  ];
});

export const MULTIRANGES = RANGES.map(([type]) => type).filter(({ name }) => name === 'multirange');

/** Pseudo-types, which appear only in function signatures and stand for polymorphic or internal types. */
const PSEUDO_TYPES: readonly (readonly [
  oid: number,
  name: string,
  length: number,
  array?: number,
])[] = [
  [32, 'pg_ddl_command', 8],
  [269, 'table_am_handler', 4],
  [325, 'index_am_handler', 4],
  [2249, 'record', -1, 2287],
  [2275, 'cstring', -2, 1263],
  [2276, 'any', 4],
  [2277, 'anyarray', -1],
  [2279, 'trigger', 4],
  [2280, 'language_handler', 4],
  [2281, 'internal', 8],
  [2283, 'anyelement', 4],
  [2776, 'anynonarray', 4],
  [3115, 'fdw_handler', 4],
  [3310, 'tsm_handler', 4],
  [3500, 'anyenum', 4],
  [3831, 'anyrange', -1],
  [3838, 'event_trigger', 4],
  [4537, 'anymultirange', -1],
  [4538, 'anycompatiblemultirange', -1],
  [5077, 'anycompatible', 4],
  [5078, 'anycompatiblearray', -1],
  [5079, 'anycompatiblenonarray', 4],
  [5080, 'anycompatiblerange', -1],
];

const SIMPLE_TYPES: readonly SqlType[] = [
  BOOL,
  BYTEA,
  CHAR,
  NAME,
  INT8,
  INT2,
  INT4,
  TEXT,
  OID,
  FLOAT4,
  FLOAT8,
  UNKNOWN,
  BPCHAR,
  VARCHAR,
  DATE,
  TIME,
  TIMESTAMP,
  TIMESTAMPTZ,
  TIMETZ,
  INTERVAL,
  NUMERIC,
  VOID,
  UUID,
  JSON_TYPE,
  JSONB,
  JSONPATH,
  INT2VECTOR,
  OIDVECTOR,
];

function regFacts(display: string, array: number): TypeFacts {
  return { category: 'N', isPreferred: false, length: 4, display, array };
}

function opaqueFacts(
  category: TypeCategory,
  length: number,
  display: string,
  array?: number,
): TypeFacts {
  return {
    category,
    isPreferred: false,
    length,
    display,
    ...(array === undefined ? {} : { array }),
  };
}

function moduleFacts(module: TypeModule): TypeFacts {
  const { category, isPreferred = false, length = -1, name, display = name, arrayOid } = module;
  return { category, isPreferred, length, display, array: arrayOid };
}

/** The `pg_type` properties of types that share a generic `name`, such as 'reg' or 'opaque', and differ only by OID. */
const CATALOG_FACTS: ReadonlyMap<SqlType, TypeFacts> = new Map([
  [REGCLASS, regFacts('regclass', 2210)],
  [REGTYPE, regFacts('regtype', 2211)],
  [REGPROC, regFacts('regproc', 1008)],
  [REGPROCEDURE, regFacts('regprocedure', 2207)],
  [REGOPER, regFacts('regoper', 2208)],
  [REGOPERATOR, regFacts('regoperator', 2209)],
  [REGCOLLATION, regFacts('regcollation', 4192)],
  [REGCONFIG, regFacts('regconfig', 3735)],
  [REGDICTIONARY, regFacts('regdictionary', 3770)],
  [REGNAMESPACE, regFacts('regnamespace', 4090)],
  [REGROLE, regFacts('regrole', 4097)],
  [ACLITEM, opaqueFacts('U', 12, 'aclitem', 1034)],
  [PG_NODE_TREE, opaqueFacts('Z', -1, 'pg_node_tree')],
  [XID, opaqueFacts('U', 4, 'xid', 1011)],
  [XID8, opaqueFacts('U', 8, 'xid8', 271)],
  [PG_NDISTINCT, opaqueFacts('Z', -1, 'pg_ndistinct')],
  [PG_DEPENDENCIES, opaqueFacts('Z', -1, 'pg_dependencies')],
  [PG_MCV_LIST, opaqueFacts('Z', -1, 'pg_mcv_list')],
  ...MODULES.map((module): [SqlType, TypeFacts] => [typeOfModule(module), moduleFacts(module)]),
  ...RANGES,
  ...PSEUDO_TYPES.map(([oid, name, length, array]): [SqlType, TypeFacts] => [
    { name: 'opaque', oid, modifier: -1 },
    opaqueFacts('P', length, name, array),
  ]),
]);
const CATALOG_FACTS_BY_OID = new Map(
  [...CATALOG_FACTS].map(([type, facts]) => [type.oid, facts] as const),
);

function factsOf(type: SqlType): TypeFacts {
  const { name, oid } = type;
  if (name === 'enum' || (type.subtype !== undefined && isCatalogType(type))) {
    const display = quoteIdentifier(enumerationOf(type).name);
    const [category, length] = name === 'enum' ? (['E', 4] as const) : (['R', -1] as const);
    return { category, isPreferred: false, length, display, array: ENUM_ARRAY_OID_OFFSET + oid };
  }
  if (type.relation !== undefined) {
    const display = quoteIdentifier(type.relation);
    return {
      category: 'C',
      isPreferred: false,
      length: -1,
      display,
      array: ENUM_ARRAY_OID_OFFSET + oid,
    };
  }
  if (name in FACTS) return FACTS[name as keyof typeof FACTS];
  const facts = CATALOG_FACTS_BY_OID.get(oid);
  assert(facts !== undefined, `unknown type ${oid}`);
  return facts;
}

const BASE_TYPES: readonly SqlType[] = [...SIMPLE_TYPES, ...CATALOG_FACTS.keys()].filter(
  (type) => !isCatalogType(type),
);

/** The built-in array types, keyed by the OID of the element type. */
const ARRAYS = new Map(
  BASE_TYPES.flatMap((element): (readonly [number, SqlType])[] => {
    const oid = factsOf(element).array;
    return oid === undefined ? [] : [[element.oid, { name: 'array', oid, modifier: -1, element }]];
  }),
);

const BY_OID = new Map([...BASE_TYPES, ...ARRAYS.values()].map((type) => [type.oid, type]));

const BY_NAME = new Map<string, SqlType>([
  ...BASE_TYPES.filter(({ name }) => name !== 'opaque').map(
    (type) => [catalogNameOf(type), type] as const,
  ),
  ...[...ARRAYS.values()]
    .filter((type) => elementOf(type).name !== 'opaque')
    .map((type) => [catalogNameOf(type), type] as const),
  ['xid8', XID8],
  ['boolean', BOOL],
  ['smallint', INT2],
  ['int', INT4],
  ['integer', INT4],
  ['bigint', INT8],
  ['decimal', NUMERIC],
  ['dec', NUMERIC],
  ['real', FLOAT4],
  ['float', FLOAT8],
  ['double precision', FLOAT8],
  ['character varying', VARCHAR],
  ['char varying', VARCHAR],
  ['character', BPCHAR],
  ['nchar', BPCHAR],
  ['national character', BPCHAR],
  ['national character varying', VARCHAR],
  ['time without time zone', TIME],
  ['time with time zone', TIMETZ],
  ['timestamp without time zone', TIMESTAMP],
  ['timestamp with time zone', TIMESTAMPTZ],
]);

const MAX_CHARACTER_LENGTH = 10485760;
const MAX_NUMERIC_PRECISION = 1000;
const MAX_TIME_PRECISION = 6;

/** Returns the type's `pg_type.typname`, such as `int4` or `_int4`. */
export function catalogNameOf(type: SqlType): string {
  const own = type.domain?.name ?? type.relation;
  if (own !== undefined) return own;
  switch (type.name) {
    case 'array':
      return `_${catalogNameOf(elementOf(type))}`;
    case 'enum':
      return enumerationOf(type).name;
    case 'reg':
    case 'opaque':
    case 'range':
    case 'multirange':
      return type.enumeration?.name ?? factsOf(type).display;
    case 'module':
      return moduleOf(type).name;
    default:
      return type.name;
  }
}

/**
 * Resolves the type of a system column, including types that user columns cannot have. `modifier` is a length or a
 * precision.
 */
export function systemTypeByName(name: string, modifier: string | undefined): SqlType | undefined {
  const found = typeByName(name, modifier === undefined ? [] : [Number(modifier)]);
  return found ?? [...BY_OID.values()].find((type) => catalogNameOf(type) === name);
}

/** Resolves an opaque type or an array of one. Only system functions and system columns use these types. */
export function opaqueTypeByName(name: string): SqlType | undefined {
  return [...BY_OID.values()].find((type) => {
    return (type.element ?? type).name === 'opaque' && catalogNameOf(type) === name;
  });
}

/** Returns all built-in types that have a row in `pg_type`. */
export function allTypes(): Iterable<SqlType> {
  return BY_OID.values();
}

/** Returns the type's `pg_type.typarray`, or 0 if it has no array type. */
export function arrayOidOf(type: SqlType): number {
  if (type.domain !== undefined) return ENUM_ARRAY_OID_OFFSET + type.domain.oid;
  return type.name === 'array' ? 0 : (factsOf(type).array ?? 0);
}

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

/** Returns the type `element[]`, or undefined if it does not exist. Multidimensional arrays have the same type. */
export function arrayOf<T extends Value>(
  element: SqlType<T>,
): SqlType<ArrayValue<T | null>> | undefined;
export function arrayOf(element: SqlType): SqlType | undefined {
  if (element.domain !== undefined || element.name === 'record') {
    return { name: 'array', oid: arrayOidOf(element), modifier: -1, element };
  }
  if (isCatalogType(element))
    return { name: 'array', oid: ENUM_ARRAY_OID_OFFSET + element.oid, modifier: -1, element };
  const array = ARRAYS.get(element.oid);
  return array === undefined ? undefined : withModifier(array, element.modifier);
}

export function recordOf(fields: readonly RecordField[]): SqlType<ArrayValue> {
  return { ...RECORD, fields };
}

/** Returns the type for an enum or extension type that is stored in the catalog. */
export function typeOfCatalog(oid: number, enumeration: Enumeration): SqlType {
  const name = oid === CITEXT_OID ? 'citext' : isFixedOid(oid) ? 'module' : 'enum';
  return { name, oid, modifier: -1, enumeration };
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

const REPRESENTATIONS = { text: TEXT, bytea: BYTEA, int8: INT8 };

const RANGE_REPRESENTATIONS = new WeakMap<SqlType, SqlType>();

/** Returns the type whose datums represent a module type, a range or a multirange (see ranges/range.ts). */
export function representationOf(type: SqlType): SqlType {
  if (type.name === 'module') return REPRESENTATIONS[moduleOf(type).representation];
  const part = subtypeOf(type);
  let kept = RANGE_REPRESENTATIONS.get(part);
  if (kept === undefined) {
    const fields = [INT2, part, BOOL, part, BOOL].map((each) => ({ name: '', type: each }));
    kept = type.name === 'range' ? recordOf(fields) : must(arrayOf(representationOf(part)));
    RANGE_REPRESENTATIONS.set(part, kept);
  }
  return kept;
}

export function subtypeOf({ subtype }: SqlType): SqlType {
  return must(subtype, 'neither a range nor a multirange');
}

export function boundTypeOf(type: SqlType): SqlType {
  return subtypeOf(type.name === 'range' ? type : subtypeOf(type));
}

export function multirangeTypeOf(range: SqlType): SqlType | undefined {
  const { multirange: made } = range;
  if (made === undefined) return MULTIRANGES.find(({ subtype }) => subtype?.oid === range.oid);
  const enumeration = { ...enumerationOf(range), name: made.name };
  return { name: 'multirange', oid: made.oid, modifier: -1, subtype: range, enumeration };
}

export function isArrayType(type: SqlType): boolean {
  return type.element !== undefined;
}

/** Returns the element type of an array type, with the array's modifier applied. */
export function elementOf({ element, modifier, name }: SqlType): SqlType {
  assert(element !== undefined, 'not an array');
  return name === 'array' ? withModifier(element, modifier) : element;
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

/** Returns the built-in type with this OID, or undefined if Quorate has no such type. */
export function typeOfOid(oid: number, modifier = -1): SqlType | undefined {
  const type = BY_OID.get(oid);
  return type === undefined ? undefined : withModifier(type, modifier);
}

/**
 * Resolves a built-in type name and applies its modifiers. The name must be in lower case, with single spaces between
 * words and no `pg_catalog.` prefix. Returns undefined for an unknown name, and throws 22023 for invalid modifiers.
 *
 * Without a length, `character` means `character(1)`, while `bpchar` and `varchar` are unlimited. `char` is the type
 * `"char"`.
 */
export function typeByName(name: string, modifiers: readonly number[] = []): SqlType | undefined {
  const type = BY_NAME.get(name);
  if (type === undefined) return undefined;
  if (name === 'float') return floatOf(modifiers);
  if (modifiers.length === 0) {
    return type === BPCHAR && name !== 'bpchar' ? bpcharOf(1) : type;
  }
  switch (type.name) {
    case 'varchar':
    case 'bpchar':
      return withModifier(type, characterLength(name, modifiers) + 4);
    case 'numeric':
      return numericWith(modifiers);
    case 'time':
    case 'timetz':
    case 'timestamp':
    case 'timestamptz':
      return withModifier(type, timePrecision(type, modifiers));
    case 'interval':
      return withModifier(type, intervalModifier(undefined, timePrecision(type, modifiers)));
    default:
      return withModifier(type, moduleModifier(type, modifiers));
  }
}

function moduleModifier(type: SqlType, [first = -1, ...others]: readonly number[]): number {
  const modifier = type.name === 'module' ? moduleOf(type).modifier : undefined;
  if (modifier === undefined) {
    throw new SqlError('42601', `type modifier is not allowed for type "${catalogNameOf(type)}"`);
  }
  if (others.length > 0) throw new SqlError('22023', 'invalid type modifier');
  modifier.check(first);
  return first;
}

function floatOf(modifiers: readonly number[]): SqlType {
  const bits = modifiers[0];
  if (bits === undefined) return FLOAT8;
  if (bits < 1) throw new SqlError('22023', 'precision for type float must be at least 1 bit');
  if (bits > 53) throw new SqlError('22023', 'precision for type float must be less than 54 bits');
  return bits <= 24 ? FLOAT4 : FLOAT8;
}

function characterLength(name: string, modifiers: readonly number[]): number {
  const shown = name.includes('var') ? 'varchar' : 'char';
  const length = modifiers[0];
  if (length === undefined || modifiers.length > 1) {
    throw new SqlError('22023', 'invalid type modifier');
  }
  if (length < 1) throw new SqlError('22023', `length for type ${shown} must be at least 1`);
  if (length > MAX_CHARACTER_LENGTH) {
    throw new SqlError('22023', `length for type ${shown} cannot exceed ${MAX_CHARACTER_LENGTH}`);
  }
  return length;
}

function numericWith(modifiers: readonly number[]): SqlType {
  const [precision, scale = 0] = modifiers;
  if (precision === undefined || modifiers.length > 2) {
    throw new SqlError('22023', 'invalid NUMERIC type modifier');
  }
  if (precision < 1 || precision > MAX_NUMERIC_PRECISION) {
    throw new SqlError(
      '22023',
      `NUMERIC precision ${precision} must be between 1 and ${MAX_NUMERIC_PRECISION}`,
    );
  }
  if (scale < -1000 || scale > 1000) {
    throw new SqlError('22023', `NUMERIC scale ${scale} must be between -1000 and 1000`);
  }
  return numericOf(precision, scale);
}

/** Validates a precision and caps it at 6, as PostgreSQL does. Unlike PostgreSQL, it raises no warning. */
function timePrecision(type: SqlType, modifiers: readonly number[]): number {
  const precision = modifiers[0];
  if (precision === undefined || modifiers.length > 1) {
    throw new SqlError('22023', 'invalid type modifier');
  }
  if (precision < 0) {
    throw new SqlError(
      '22023',
      `${type.name.toUpperCase()}(${precision}) precision must not be negative`,
    );
  }
  return Math.min(precision, MAX_TIME_PRECISION);
}

/** Formats a type as `format_type` does: `character varying(20)`, `numeric(10,2)`, `timestamp(3) without time zone`. */
export function formatType(type: SqlType): string {
  if (type.domain !== undefined) return displayName(type);
  if (type.name === 'array') return `${formatType(elementOf(type))}[]`;
  const { modifier } = type;
  const display = type.name === 'opaque' ? displayName(type) : factsOf(type).display;
  if (type.name === 'bpchar' && modifier < 0) return 'bpchar';
  // Without quotes, `bit` would mean `bit(1)`.
  if (type.oid === BIT.oid && modifier < 0) return '"bit"';
  if (modifier < 0) return display;
  switch (type.name) {
    case 'varchar':
    case 'bpchar':
      return `${display}(${modifier - 4})`;
    case 'numeric':
      return `numeric(${numericPrecision(modifier)},${numericScale(modifier)})`;
    case 'time':
    case 'timetz':
    case 'timestamp':
    case 'timestamptz': {
      const [head = '', ...tail] = display.split(' ');
      return `${head}(${modifier}) ${tail.join(' ')}`;
    }
    case 'interval':
      return display + deparseIntervalModifier(modifier);
    case 'module':
      return `${display}(${modifier})`;
    default:
      return display;
  }
}

/** Returns the type's name without its modifier, as PostgreSQL's error messages show it: `character`, `integer`. */
export function displayName(type: SqlType): string {
  if (type.domain !== undefined) return quoteIdentifier(type.domain.name);
  if (type.name === 'array') return `${displayName(elementOf(type))}[]`;
  const { display } = factsOf(type);
  return type.name === 'opaque' ? quoteIdentifier(display) : display;
}

/** Returns the declared length of a varchar or bpchar in characters, or -1 if it is unlimited. */
export function characterLimit(type: SqlType): number {
  return type.modifier < 4 ? -1 : type.modifier - 4;
}

export function categoryOf(type: SqlType): TypeCategory {
  return factsOf(type).category;
}

export function isPreferredType(type: SqlType): boolean {
  return factsOf(type).isPreferred;
}

/**
 * Returns `pg_type.typlen`, as sent in RowDescription: the size in bytes, -1 for variable length, or -2 for a C string.
 */
export function typeLength(type: SqlType): number {
  return factsOf(type).length;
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

export function isNumericCategory(type: SqlType): boolean {
  return factsOf(type).category === 'N';
}

export function isStringCategory(type: SqlType): boolean {
  return factsOf(type).category === 'S';
}
