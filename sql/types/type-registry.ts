/**
 * Finds built-in types by name or OID, and tells what the catalogs say about any type: its names, its category and its
 * array type. The facts of scalar types come from their modules. Those of arrays, ranges and rows are defined here.
 */
import { must } from '../../base/assert.ts';
import { SqlError } from '../errors/sql-error.ts';
import { quoteIdentifier } from '../parser/print/print.ts';
import type { ArrayValue, Value } from './datum.ts';
import { ENUM_ARRAY_OID_OFFSET } from './enumeration.ts';
import { MODULES, registerModule } from './modules/all-modules.ts';
import { floatOf } from './modules/floats.ts';
import type { TypeCategory, TypeFacts, TypeModule } from './modules/type-module.ts';
import {
  BOOL,
  BPCHAR,
  DATE,
  INT2,
  INT2VECTOR,
  INT4,
  INT8,
  NUMERIC,
  OIDVECTOR,
  TIMESTAMP,
  TIMESTAMPTZ,
  bpcharOf,
  elementOf,
  enumerationOf,
  isCatalogType,
  recordOf,
  subtypeOf,
  withModifier,
} from './sql-type.ts';
import type { SqlType } from './sql-type.ts';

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
    [range, { name: `${prefix}range`, category: 'R', arrayOid: oids.range + 1 }],
    [
      { name: 'multirange', oid: oids.multirange, modifier: -1, subtype: range },
      { name: `${prefix}multirange`, category: 'R', arrayOid: oids.multiranges },
    ],
  ];
});

export const MULTIRANGES = RANGES.map(([type]) => type).filter(({ name }) => name === 'multirange');

const DEFINED: readonly (readonly [SqlType, TypeFacts])[] = [
  [INT2VECTOR, { name: 'int2vector', category: 'A', arrayOid: 1006 }],
  [OIDVECTOR, { name: 'oidvector', category: 'A', arrayOid: 1013 }],
  ...RANGES,
  ...MODULES.map((module) => [module.type, module] as const),
];
const FACTS_BY_OID = new Map(DEFINED.map(([type, facts]) => [type.oid, facts]));
const ARRAY_FACTS: TypeFacts = { name: 'array', category: 'A' };

/** Adds the type of an extension. It can be found by its OID, but only the catalog resolves its name. */
export function registerType(module: TypeModule): void {
  registerModule(module);
  FACTS_BY_OID.set(module.type.oid, module);
}

/** Returns the catalog facts of a type. For a domain, they are those of its base type. */
export function factsOf(type: SqlType): TypeFacts {
  if (type.name === 'array') return ARRAY_FACTS;
  return FACTS_BY_OID.get(type.oid) ?? userTypeFacts(type);
}

function userTypeFacts(type: SqlType): TypeFacts {
  const name = type.relation ?? enumerationOf(type).name;
  const display = quoteIdentifier(name);
  const arrayOid = ENUM_ARRAY_OID_OFFSET + type.oid;
  if (type.name === 'enum') return { name, display, arrayOid, category: 'E', length: 4 };
  return { name, display, arrayOid, category: type.name === 'record' ? 'C' : 'R' };
}

const BASE_TYPES = DEFINED.map(([type]) => type).filter((type) => !isCatalogType(type));

/** The built-in array types, keyed by the OID of the element type. */
const ARRAYS = new Map(
  BASE_TYPES.flatMap((element): (readonly [number, SqlType<never>])[] => {
    const oid = factsOf(element).arrayOid;
    return oid === undefined ? [] : [[element.oid, { name: 'array', oid, modifier: -1, element }]];
  }),
);

const BY_OID = new Map([...BASE_TYPES, ...ARRAYS.values()].map((type) => [type.oid, type]));

const BY_NAME = new Map([
  ...[...BY_OID.values()]
    .filter((type) => (type.element ?? type).name !== 'opaque')
    .map((type) => [catalogNameOf(type), type] as const),
  ...MODULES.flatMap(({ type, aliases = [] }) => aliases.map((name) => [name, type] as const)),
]);

/** Returns the type's `pg_type.typname`, such as `int4` or `_int4`. */
export function catalogNameOf(type: SqlType): string {
  if (type.domain !== undefined) return type.domain.name;
  return type.name === 'array' ? `_${catalogNameOf(elementOf(type))}` : factsOf(type).name;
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
  return factsOf(type).arrayOid ?? 0;
}

/** Returns the type `element[]`, or undefined if it does not exist. Multidimensional arrays have the same type. */
export function arrayOf<T extends Value>(
  element: SqlType<T>,
): SqlType<ArrayValue<T | null>> | undefined {
  if (element.domain !== undefined || element.name === 'record') {
    return { name: 'array', oid: arrayOidOf(element), modifier: -1, element };
  }
  if (isCatalogType(element)) {
    const { oid, modifier } = element;
    return {
      name: 'array',
      oid: ENUM_ARRAY_OID_OFFSET + oid,
      modifier,
      element: withModifier(element, -1),
    };
  }
  const array = ARRAYS.get(element.oid);
  return array === undefined ? undefined : withModifier(array, element.modifier);
}

export function multirangeTypeOf(range: SqlType): SqlType | undefined {
  const { multirange: made } = range;
  if (made === undefined) return MULTIRANGES.find(({ subtype }) => subtype?.oid === range.oid);
  const ofRange = enumerationOf(range);
  const enumeration = { ...ofRange, schema: made.schema ?? ofRange.schema, name: made.name };
  return { name: 'multirange', oid: made.oid, modifier: -1, subtype: range, enumeration };
}

const RANGE_LAYOUTS = new WeakMap<SqlType, SqlType>();

/** Returns the row or array type whose datums represent a range or a multirange (see ranges/range.ts). */
export function rangeLayoutOf(type: SqlType): SqlType {
  const part = subtypeOf(type);
  let layout = RANGE_LAYOUTS.get(part);
  if (layout === undefined) {
    const fields = [INT2, part, BOOL, part, BOOL].map((each) => ({ name: '', type: each }));
    layout = type.name === 'range' ? recordOf(fields) : must(arrayOf(rangeLayoutOf(part)));
    RANGE_LAYOUTS.set(part, layout);
  }
  return layout;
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
  if (name === 'float') return floatOf(modifiers);
  const type = BY_NAME.get(name);
  if (type === undefined) return undefined;
  if (modifiers.length === 0) return type === BPCHAR && name !== 'bpchar' ? bpcharOf(1) : type;
  const { modifier } = factsOf(type);
  if (modifier !== undefined) return withModifier(type, modifier.parse(modifiers));
  throw new SqlError('42601', `type modifier is not allowed for type "${catalogNameOf(type)}"`);
}

/** Formats a type as `format_type` does: `character varying(20)`, `numeric(10,2)`, `timestamp(3) without time zone`. */
export function formatType(type: SqlType): string {
  if (type.domain !== undefined) return displayName(type);
  if (type.name === 'array') return `${formatType(elementOf(type))}[]`;
  const { modifier } = factsOf(type);
  if (modifier !== undefined && type.modifier >= 0) return modifier.format(type.modifier);
  return modifier?.unmodifiedName ?? displayName(type);
}

/** Formats the modifier of an extension's type, such as `(3)`. Returns an empty string if there is none. */
export function modifierText(oid: number, modifier: number): string {
  const whole = modifier < 0 ? undefined : FACTS_BY_OID.get(oid)?.modifier?.format(modifier);
  return whole?.slice(whole.indexOf('(')) ?? '';
}

/** Returns the type's name without its modifier, as PostgreSQL's error messages show it: `character`, `integer`. */
export function displayName(type: SqlType): string {
  if (type.domain !== undefined) return quoteIdentifier(type.domain.name);
  if (type.name === 'array') return `${displayName(elementOf(type))}[]`;
  const { name, display = name } = factsOf(type);
  return type.name === 'opaque' ? quoteIdentifier(display) : display;
}

export function categoryOf(type: SqlType): TypeCategory {
  return factsOf(type).category;
}

export function isPreferredType(type: SqlType): boolean {
  return factsOf(type).isPreferred === true;
}

/**
 * Returns `pg_type.typlen`, as sent in RowDescription: the size in bytes, -1 for variable length, or -2 for a C string.
 */
export function typeLength(type: SqlType): number {
  return factsOf(type).length ?? -1;
}

/** Returns the delimiter between elements of this type in an array literal. */
export function delimiterOf(element: SqlType): string {
  return FACTS_BY_OID.get(element.oid)?.delimiter ?? ',';
}

export function isNumericCategory(type: SqlType): boolean {
  return factsOf(type).category === 'N';
}

export function isStringCategory(type: SqlType): boolean {
  return factsOf(type).category === 'S';
}
