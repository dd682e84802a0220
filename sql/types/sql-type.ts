/**
 * SQL types as values. `oid` is Postgres'. Only what the type itself says: names, modifiers, category, width; casts,
 * comparison and text forms live beside. Types are compared with `sameType`, or by `name` where the modifier does
 * not matter.
 */
import { assert, must } from '../../src/base/assert.ts';
import { SqlError } from '../errors/sql-error.ts';
import { quoteIdentifier } from '../parser/print.ts';
import type { TypeCollation } from './collation.ts';
import { CITEXT_OID, ENUM_ARRAYS, isFixedOid, isOfCatalog } from './enumeration.ts';
import type { Enumeration } from './enumeration.ts';
import { intervalModifier, showIntervalModifier } from './interval-fields.ts';
import { FACTS } from './type-facts.ts';
import type { TypeCategory, TypeFacts } from './type-facts.ts';
import { MODULES, moduleOf } from './modules/all-modules.ts';
import { typeOfModule } from './modules/type-module.ts';
import type { TypeModule } from './modules/type-module.ts';
import type { Domain } from './made-types.ts';
import { BIT } from './modules/bit-string.ts';
import { numericPrecision, numericScale } from './decimal.ts';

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

export interface SqlType {
  readonly name: TypeName;
  readonly oid: number;
  /**
   * As in pg_attribute.atttypmod: length + 4 for varchar/bpchar, ((precision << 16) | scale) + 4 for numeric,
   * precision for time, timestamp and timestamptz, interval-fields.ts for interval, -1 without. An array has that of
   * its elements.
   */
  readonly modifier: number;
  /** Of arrays, and of the two vectors: see `elementOf`. */
  readonly element?: SqlType;
  /** Of a range: the type of its bounds. Of a multirange: that of its ranges. */
  readonly subtype?: SqlType;
  /** Of a range type of the catalog: its multirange type. */
  readonly multirange?: { readonly oid: number; readonly name: string };
  /** Of rows. */
  readonly fields?: readonly RecordField[];
  /** The row types that a mixed record type holds: see mixed-records.ts. */
  readonly variants?: readonly SqlType[];
  /** Of a composite type, and of rows of a table or view: its name, and where that is. */
  readonly relation?: string;
  readonly schema?: string;
  /** Of a domain; all else is as of its base type, `oid` too: see `typeOid`. */
  readonly domain?: Domain;
  /** Of types that the catalog keeps: enum and range types, and those of extensions. */
  readonly enumeration?: Enumeration;
  /** Of texts; missing: they are compared by code points, and nothing says so. */
  readonly collation?: TypeCollation;
}

export interface RecordField {
  /** Of the fields of a type with a name: stored values know them by it. */
  readonly id?: number | undefined;
  readonly name: string;
  readonly type: SqlType;
}

export const BOOL: SqlType = { name: 'bool', oid: 16, modifier: -1 };
export const BYTEA: SqlType = { name: 'bytea', oid: 17, modifier: -1 };
/** In quotes, `"char"`: one byte. The type `char(n)` is BPCHAR. */
export const CHAR: SqlType = { name: 'char', oid: 18, modifier: -1 };
export const NAME: SqlType = { name: 'name', oid: 19, modifier: -1 };
export const INT8: SqlType = { name: 'int8', oid: 20, modifier: -1 };
export const INT2: SqlType = { name: 'int2', oid: 21, modifier: -1 };
export const INT4: SqlType = { name: 'int4', oid: 23, modifier: -1 };
export const TEXT: SqlType = { name: 'text', oid: 25, modifier: -1 };
export const OID: SqlType = { name: 'oid', oid: 26, modifier: -1 };
export const JSON_TYPE: SqlType = { name: 'json', oid: 114, modifier: -1 };
export const FLOAT4: SqlType = { name: 'float4', oid: 700, modifier: -1 };
export const FLOAT8: SqlType = { name: 'float8', oid: 701, modifier: -1 };
export const UNKNOWN: SqlType = { name: 'unknown', oid: 705, modifier: -1 };
export const BPCHAR: SqlType = { name: 'bpchar', oid: 1042, modifier: -1 };
/** Of the extension; where a column has it, or a name means it, with what the catalog says of it. */
export const CITEXT: SqlType = { name: 'citext', oid: CITEXT_OID, modifier: -1 };
export const VARCHAR: SqlType = { name: 'varchar', oid: 1043, modifier: -1 };
export const DATE: SqlType = { name: 'date', oid: 1082, modifier: -1 };
export const TIME: SqlType = { name: 'time', oid: 1083, modifier: -1 };
export const TIMESTAMP: SqlType = { name: 'timestamp', oid: 1114, modifier: -1 };
export const TIMESTAMPTZ: SqlType = { name: 'timestamptz', oid: 1184, modifier: -1 };
export const TIMETZ: SqlType = { name: 'timetz', oid: 1266, modifier: -1 };
export const INTERVAL: SqlType = { name: 'interval', oid: 1186, modifier: -1 };
export const NUMERIC: SqlType = { name: 'numeric', oid: 1700, modifier: -1 };
export const VOID: SqlType = { name: 'void', oid: 2278, modifier: -1 };
export const UUID: SqlType = { name: 'uuid', oid: 2950, modifier: -1 };
export const JSONPATH: SqlType = { name: 'jsonpath', oid: 4072, modifier: -1 };
export const JSONB: SqlType = { name: 'jsonb', oid: 3802, modifier: -1 };
/** A row as one value, of any fields: see `recordOf`. No column has it. */
export const RECORD: SqlType = { name: 'record', oid: 2249, modifier: -1, fields: [] };
/** Arrays of one dimension, counted from 0, that the catalogs have. They print as `1 2 3`. */
export const INT2VECTOR: SqlType = { name: 'int2vector', oid: 22, modifier: -1, element: INT2 };
export const OIDVECTOR: SqlType = { name: 'oidvector', oid: 30, modifier: -1, element: OID };

/** OIDs that are read and printed as the names of what they stand for. */
export const REGCLASS: SqlType = { name: 'reg', oid: 2205, modifier: -1 };
export const REGTYPE: SqlType = { name: 'reg', oid: 2206, modifier: -1 };
export const REGPROC: SqlType = { name: 'reg', oid: 24, modifier: -1 };
export const REGPROCEDURE: SqlType = { name: 'reg', oid: 2202, modifier: -1 };
export const REGOPER: SqlType = { name: 'reg', oid: 2203, modifier: -1 };
export const REGOPERATOR: SqlType = { name: 'reg', oid: 2204, modifier: -1 };
export const REGCOLLATION: SqlType = { name: 'reg', oid: 4191, modifier: -1 };
export const REGCONFIG: SqlType = { name: 'reg', oid: 3734, modifier: -1 };
export const REGDICTIONARY: SqlType = { name: 'reg', oid: 3769, modifier: -1 };
export const REGNAMESPACE: SqlType = { name: 'reg', oid: 4089, modifier: -1 };
export const REGROLE: SqlType = { name: 'reg', oid: 4096, modifier: -1 };
/** Kept as texts. But for `aclitem` and `xid8` only the catalogs have them, and nothing looks into them. */
export const ACLITEM: SqlType = { name: 'opaque', oid: 1033, modifier: -1 };
export const PG_NODE_TREE: SqlType = { name: 'opaque', oid: 194, modifier: -1 };
export const XID: SqlType = { name: 'opaque', oid: 28, modifier: -1 };
export const XID8: SqlType = { name: 'opaque', oid: 5069, modifier: -1 };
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

/** The built-in ones. */
export const MULTIRANGES = RANGES.map(([type]) => type).filter(({ name }) => name === 'multirange');

/** Pseudo-types, which functions have for arguments and results of several types, or of none that SQL knows. */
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

/** Of types whose name says how they are kept: by oid. */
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
  if (name === 'enum' || (type.subtype !== undefined && isOfCatalog(type))) {
    const display = quoteIdentifier(enumerationOf(type).name);
    const [category, length] = name === 'enum' ? (['E', 4] as const) : (['R', -1] as const);
    return { category, isPreferred: false, length, display, array: ENUM_ARRAYS + oid };
  }
  if (type.relation !== undefined) {
    const display = quoteIdentifier(type.relation);
    return { category: 'C', isPreferred: false, length: -1, display, array: ENUM_ARRAYS + oid };
  }
  if (name in FACTS) return FACTS[name as keyof typeof FACTS];
  const facts = CATALOG_FACTS_BY_OID.get(oid);
  assert(facts !== undefined, `no type ${oid}`);
  return facts;
}

const BASE_TYPES: readonly SqlType[] = [...SIMPLE_TYPES, ...CATALOG_FACTS.keys()].filter(
  (type) => !isOfCatalog(type),
);

/** By the oid of the element. */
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

/** pg_type.typname: `int4`, `_int4`. */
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

/** Of a column of the system: also types that nothing else can have. `modifier`: a length or precision. */
export function systemTypeByName(name: string, modifier: string | undefined): SqlType | undefined {
  const found = typeByName(name, modifier === undefined ? [] : [Number(modifier)]);
  return found ?? [...BY_OID.values()].find((type) => catalogNameOf(type) === name);
}

/** Of those that only functions and columns of the system have. */
export function opaqueTypeByName(name: string): SqlType | undefined {
  return [...BY_OID.values()].find((type) => {
    return (type.element ?? type).name === 'opaque' && catalogNameOf(type) === name;
  });
}

/** All that have a row in pg_type. */
export function allTypes(): Iterable<SqlType> {
  return BY_OID.values();
}

/** pg_type.typarray; 0 where there are no arrays of it. */
export function arrayOidOf(type: SqlType): number {
  if (type.domain !== undefined) return ENUM_ARRAYS + type.domain.oid;
  return type.name === 'array' ? 0 : (factsOf(type).array ?? 0);
}

export function withoutCollation(type: SqlType): SqlType {
  if (type.collation === undefined) return type;
  const plain: { -readonly [K in keyof SqlType]: SqlType[K] } = { ...type };
  delete plain.collation;
  return plain;
}

/** What the catalogs know it by: of a domain its own OID, not that of its base type. */
export function typeOid(type: SqlType): number {
  return type.domain?.oid ?? type.oid;
}

/** The type that a domain is over in the end; any other type itself. */
export function withoutDomain(type: SqlType): SqlType {
  if (type.domain === undefined) return type;
  const base = withoutDomain(type.domain.base);
  const { collation } = type;
  if (collation === base.collation) return base;
  return collation === undefined ? withoutCollation(base) : { ...base, collation };
}

/** The modifier of a domain is part of it, and stays. */
export function withModifier(type: SqlType, modifier: number): SqlType {
  return type.modifier === modifier || type.domain !== undefined ? type : { ...type, modifier };
}

/** `element[]`, or undefined where there is no such type. An array of more dimensions has the same type. */
export function arrayOf(element: SqlType): SqlType | undefined {
  if (element.domain !== undefined || element.name === 'record') {
    return { name: 'array', oid: arrayOidOf(element), modifier: -1, element };
  }
  if (isOfCatalog(element))
    return { name: 'array', oid: ENUM_ARRAYS + element.oid, modifier: -1, element };
  const array = ARRAYS.get(element.oid);
  return array === undefined ? undefined : withModifier(array, element.modifier);
}

export function recordOf(fields: readonly RecordField[]): SqlType {
  return { ...RECORD, fields };
}

/** What the catalog keeps as a type. */
export function typeOfCatalog(oid: number, enumeration: Enumeration): SqlType {
  const name = oid === CITEXT_OID ? 'citext' : isFixedOid(oid) ? 'module' : 'enum';
  return { name, oid, modifier: -1, enumeration };
}

/** Of a type that the catalog keeps. */
export function enumerationOf({ enumeration }: SqlType): Enumeration {
  return must(enumeration, 'not a type of the catalog');
}

/** Rows, and arrays of them. */
export function hasFields({ name, element }: SqlType): boolean {
  return name === 'record' || element?.name === 'record';
}

/** Its text has names of objects, which only a running statement can look up. */
export function namesObjects(type: SqlType): boolean {
  const { name, oid, fields = [], variants = [] } = type.element ?? type;
  return (
    name === 'reg' ||
    oid === ACLITEM.oid ||
    fields.some((field) => namesObjects(field.type)) ||
    variants.some(namesObjects)
  );
}

/** Of a row. */
export function fieldsOf({ fields }: SqlType): readonly RecordField[] {
  return must(fields, 'not a row');
}

const KEPT = { text: TEXT, bytea: BYTEA, int8: INT8 };

const KEPT_RANGES = new WeakMap<SqlType, SqlType>();

/** Of the type of a module, a range or a multirange (ranges/range.ts): the type whose datums it has. */
export function keptAs(type: SqlType): SqlType {
  if (type.name === 'module') return KEPT[moduleOf(type).keptAs];
  const part = subtypeOf(type);
  let kept = KEPT_RANGES.get(part);
  if (kept === undefined) {
    const fields = [INT2, part, BOOL, part, BOOL].map((each) => ({ name: '', type: each }));
    kept = type.name === 'range' ? recordOf(fields) : must(arrayOf(keptAs(part)));
    KEPT_RANGES.set(part, kept);
  }
  return kept;
}

export function subtypeOf({ subtype }: SqlType): SqlType {
  return must(subtype, 'neither a range nor a multirange');
}

/** Of a range or a multirange. */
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

/** Of a type that `isArrayType`. */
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

/** `fields` as in `interval day to second(3)`. */
export function intervalOf(fields: string): SqlType {
  return withModifier(INTERVAL, intervalModifier(fields));
}

/** The type of an oid, or undefined when Quorate has no such type. */
export function typeOfOid(oid: number, modifier = -1): SqlType | undefined {
  const type = BY_OID.get(oid);
  return type === undefined ? undefined : withModifier(type, modifier);
}

/**
 * The type that a name written in SQL means (lower case, words separated by one blank, without a `pg_catalog.`
 * prefix), with its modifiers applied. Undefined for an unknown name; throws 22023 for bad modifiers. `character`
 * without a length is character(1); `bpchar` and `varchar` without one are unlimited; `char` is the type "char".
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

/** As Postgres, a precision above 6 is taken as 6 (it warns; we do not). */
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

/** As `format_type` prints it: `character varying(20)`, `numeric(10,2)`, `timestamp(3) without time zone`. */
export function formatType(type: SqlType): string {
  if (type.domain !== undefined) return displayName(type);
  if (type.name === 'array') return `${formatType(elementOf(type))}[]`;
  const { modifier } = type;
  const display = type.name === 'opaque' ? displayName(type) : factsOf(type).display;
  if (type.name === 'bpchar' && modifier < 0) return 'bpchar';
  // Without quotes it would be bit(1).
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
      return display + showIntervalModifier(modifier);
    case 'module':
      return `${display}(${modifier})`;
    default:
      return display;
  }
}

/** The name without its modifier, as in Postgres' error messages: `character`, `integer`. */
export function displayName(type: SqlType): string {
  if (type.domain !== undefined) return quoteIdentifier(type.domain.name);
  if (type.name === 'array') return `${displayName(elementOf(type))}[]`;
  const { display } = factsOf(type);
  return type.name === 'opaque' ? quoteIdentifier(display) : display;
}

/** The declared length in characters of a varchar or bpchar, or -1. */
export function characterLimit(type: SqlType): number {
  return type.modifier < 4 ? -1 : type.modifier - 4;
}

export function categoryOf(type: SqlType): TypeCategory {
  return factsOf(type).category;
}

export function isPreferredType(type: SqlType): boolean {
  return factsOf(type).isPreferred;
}

/** pg_type.typlen, which RowDescription carries: bytes, -1 variable, -2 C string. */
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
