/**
 * User-defined types: enums, ranges, domains, composite types, and the row types of tables and views. A type embeds the
 * complete definitions of its component types, so reading or checking a value needs no catalog lookup.
 *
 * A domain is represented as its base type plus the field `domain`. Code that ignores this field treats the domain's
 * values as values of the base type.
 */
import type { Datum } from './datum.ts';
import { rankOfLabel, isFixedOid } from './enumeration.ts';
import type {
  Domain,
  Embedded,
  RangeTypeName,
  RecordField,
  SqlType,
  UserTypeName,
} from './sql-type.ts';
import { arrayOf, multirangeTypeOf, catalogNameOf } from './type-registry.ts';
import { withoutDomain, elementOf, withModifier } from './sql-type.ts';
import { must } from '../../base/assert.ts';
import { ownCollation } from './text/collation.ts';

/**
 * The definition given by CREATE TYPE ... AS RANGE. The subtype is built in. The schemas are absent until one of the two
 * types moves.
 */
export interface RangeDefinition {
  readonly subtype: SqlType;
  readonly range: RangeTypeName;
  readonly multirange: RangeTypeName;
}

/** Returns the range type or the multirange type of a definition, whichever has the given OID. */
export function userRangeType(ranges: RangeDefinition, schema: string, oid: number): SqlType {
  const { subtype, range, multirange } = ranges;
  const enumeration = { schema: range.schema ?? schema, name: range.name, labels: [] };
  const type: SqlType = {
    name: 'range',
    oid: range.oid,
    modifier: -1,
    subtype,
    multirange,
    enumeration,
  };
  return oid === range.oid ? type : must(multirangeTypeOf(type));
}

/** Sets the schema of an extension's type, or of an array of one. Any other type is returned unchanged. */
export function withExtensionSchema(type: SqlType, schema: string): SqlType {
  const { oid, element } = type;
  if (element && isFixedOid(element.oid))
    return { ...type, element: withExtensionSchema(element, schema) };
  return isFixedOid(oid)
    ? { ...type, enumeration: { schema, name: catalogNameOf(type), labels: [] } }
    : type;
}

export function domainType(domain: Domain): SqlType {
  return { ...domain.base, domain };
}

/** Returns a composite type or the row type of a relation. `oid` is the ID of its descriptor. */
export function namedRowType(
  { oid, schema, name }: UserTypeName,
  fields: readonly RecordField[],
): SqlType {
  return {
    name: 'record',
    oid,
    modifier: -1,
    fields: fields.map(({ id, name: field, type }) => ({ id, name: field, type })),
    relation: name,
    schema,
  };
}

/** Returns the OID, schema and name of a user-defined type. Returns undefined for arrays and built-in types. */
export function userTypeName(type: SqlType): UserTypeName | undefined {
  const { oid, domain, enumeration, schema, relation } = type;
  if (domain !== undefined) return domain;
  if (enumeration !== undefined) return { oid, schema: enumeration.schema, name: enumeration.name };
  return schema === undefined || relation === undefined
    ? undefined
    : { oid, schema, name: relation };
}

/**
 * Returns the element type of an array, and any other type unchanged. A domain over an array does not count as an
 * array.
 */
export function namedPart(type: SqlType): SqlType {
  return type.name === 'array' && type.domain === undefined ? (type.element ?? type) : type;
}

export function isType(each: Embedded): each is SqlType {
  return !('kind' in each);
}

/**
 * Returns the direct dependencies of a type: its component types, and what a domain's expressions refer to. Those of a
 * function are the types of its parameters, followed by that of its result.
 */
export function partsOf(whole: Embedded): readonly Embedded[] {
  if (!isType(whole)) return [...whole.parameters.map(({ type }) => type), whole.result];
  const { domain, element, fields } = whole;
  if (domain !== undefined) {
    const { base, defaultTypes = [], checks } = domain;
    return [base, ...defaultTypes, ...checks.flatMap(({ types = [] }) => types)];
  }
  return element === undefined ? (fields ?? []).map((field) => field.type) : [element];
}

/** Returns the user-defined types among `types` and nested in them, outermost first. */
export function userTypesIn(types: readonly Embedded[]): SqlType[] {
  const found: SqlType[] = [];
  const visit = (each: Embedded): void => {
    if (isType(each) && userTypeName(each) !== undefined) found.push(each);
    partsOf(each).forEach(visit);
  };
  types.forEach(visit);
  return found;
}

export function embedsType(whole: Embedded, oid: number): boolean {
  if (isType(whole) && userTypeName(whole)?.oid === oid) return true;
  return partsOf(whole).some((part) => embedsType(part, oid));
}

/** Returns whether the type is a domain or contains one. */
export function hasDomains({ domain, element, fields }: SqlType): boolean {
  if (domain !== undefined) return true;
  if (element !== undefined) return hasDomains(element);
  return fields?.some((field) => hasDomains(field.type)) === true;
}

/**
 * Returns whether any field has a language collation. Such rows compare by the collation, whereas index keys are in
 * code point order.
 */
export function hasCollatedFields({ element, fields = [] }: SqlType): boolean {
  if (element !== undefined) return hasCollatedFields(element);
  return fields.some(
    ({ type }) => ownCollation(type)?.locale !== undefined || hasCollatedFields(type),
  );
}

export type TypeMap = (type: SqlType) => SqlType;

/**
 * Returns a function that replaces each embedded older version of a type with `now`. Types that do not embed it are
 * returned unchanged. `updateDomain` can update the expressions of each domain that embeds it.
 */
export function typeReplacer(
  now: SqlType,
  updateDomain = (domain: Domain): Domain => domain,
): TypeMap {
  const oid = userTypeName(now)?.oid ?? 0;
  const map: TypeMap = (type) => {
    if (!embedsType(type, oid)) return type;
    const { domain, element, fields = [], collation } = type;
    const collated = (made: SqlType): SqlType =>
      collation === undefined ? made : { ...made, collation };
    if (userTypeName(type)?.oid === oid) return collated(withModifier(now, type.modifier));
    if (domain !== undefined) return collated(domainType(mapDomain(updateDomain(domain), map)));
    if (element !== undefined) return collated(arrayOf(map(elementOf(type))) ?? type);
    return { ...type, fields: mapFields(fields, map) };
  };
  return map;
}

function mapDomain(domain: Domain, map: TypeMap): Domain {
  return {
    ...domain,
    base: map(domain.base),
    defaultTypes: mapEmbedded(domain.defaultTypes, map),
    checks: domain.checks.map((check) => ({ ...check, types: mapEmbedded(check.types, map) })),
  };
}

/** Maps the types in a list, and those in the signatures of its functions. */
export function mapEmbedded(
  all: readonly Embedded[] | undefined,
  map: TypeMap,
): readonly Embedded[] | undefined {
  return all?.map((each) =>
    isType(each)
      ? map(each)
      : { ...each, parameters: mapFields(each.parameters, map), result: map(each.result) },
  );
}

export function mapFields<T extends { readonly type: SqlType }>(
  fields: readonly T[],
  map: TypeMap,
): T[] {
  return fields.map((field) => ({ ...field, type: map(field.type) }));
}

/** Converts a value from one version of its type to another. Fields that were added become NULL. */
export function migrateValue(value: Datum, before: SqlType, now: SqlType): Datum {
  if (value === null || typeof value !== 'object' || !('elements' in value)) return value;
  const [from, to] = [withoutDomain(before), withoutDomain(now)];
  if (from.element !== undefined && to.element !== undefined) {
    const [was, is] = [from.element, to.element];
    return { ...value, elements: value.elements.map((each) => migrateValue(each, was, is)) };
  }
  // Other values, such as ranges, have the representation of a row too.
  if (to.fields === undefined) return value;
  const { fields: had = [] } = from;
  const elements = to.fields.map(({ id, type }, i) => {
    const at = id === undefined ? i : had.findIndex((field) => field.id === id);
    return migrateValue(value.elements[at] ?? null, had[at]?.type ?? type, type);
  });
  return { lengths: [elements.length], lowerBounds: [1], elements };
}

/** Returns whether two versions of a type have the same fields in the same positions. */
export function isSameLayout(a: SqlType, b: SqlType): boolean {
  if (a.element !== undefined && b.element !== undefined) return isSameLayout(a.element, b.element);
  const { fields = [] } = a;
  const { fields: others = [] } = b;
  if (fields === others) return true;
  return (
    fields.length === others.length &&
    fields.every(({ id, type }, i) => {
      const other = others[i];
      return other !== undefined && other.id === id && isSameLayout(type, other.type);
    })
  );
}

/** Returns whether the type is a user-defined range or multirange, which has a constructor function with its name. */
export function isUserRange({ subtype, enumeration, domain }: SqlType): boolean {
  return subtype !== undefined && enumeration !== undefined && domain === undefined;
}

/**
 * Returns whether every value of type `before` prints the same under type `after`, that is, no enum label was renamed.
 */
export function keepsLabels(before: SqlType, after: SqlType): boolean {
  if (before.element !== undefined) return keepsLabels(before.element, after.element ?? after);
  if (before.fields !== undefined) return before.fields === after.fields;
  const [old, now] = [before.enumeration, after.enumeration];
  if (old === undefined || now === undefined || old === now) return true;
  return old.labels.every(({ name, rank }) => rankOfLabel(now, name) === rank);
}
