/**
 * Types that have a name in the catalog: enum types, domains, composite types, the rows of tables and views. A type has
 * those that it is made of within it, whole, so that nothing is looked up to read or check a value.
 *
 * A domain is its base type in all that `SqlType` says, and has `domain` besides: who does not ask for that treats its
 * values as those of the base type.
 */
import type { Datum } from './datum.ts';
import type { RecordField, SqlType } from './sql-type.ts';
import { arrayOf, multirangeTypeOf, withoutDomain } from './sql-type.ts';
import { must } from '../../src/base/assert.ts';

export interface DomainCheck {
  readonly oid: number;
  readonly name: string;
  /** A condition over `value`. */
  readonly sql: string;
  /** Added as NOT VALID: values from before may violate it. */
  readonly isNotValidated?: boolean | undefined;
  readonly comment?: string | undefined;
  /** Those of the catalog that `sql` names. */
  readonly types?: readonly SqlType[] | undefined;
}

/** What CREATE DOMAIN says. */
export interface DomainDefinition {
  /** With its modifier and collation; it may be a domain itself. */
  readonly base: SqlType;
  readonly isNotNull: boolean;
  readonly defaultSql?: string | undefined;
  /** Those of the catalog that the default names. */
  readonly defaultTypes?: readonly SqlType[] | undefined;
  readonly checks: readonly DomainCheck[];
}

export interface MadeName {
  readonly oid: number;
  readonly schema: string;
  readonly name: string;
}

export type Domain = DomainDefinition & MadeName;

/** What CREATE TYPE ... AS RANGE says. The two types are in one schema; the subtype is a built-in one. */
export interface RangeDefinition {
  readonly subtype: SqlType;
  readonly range: Omit<MadeName, 'schema'>;
  readonly multirange: Omit<MadeName, 'schema'>;
}

/** The one of the two that has the OID. */
export function madeRangeType(ranges: RangeDefinition, schema: string, oid: number): SqlType {
  const { subtype, range, multirange } = ranges;
  const enumeration = { schema, name: range.name, labels: [] };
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

export function domainType(domain: Domain): SqlType {
  return { ...domain.base, domain };
}

/** A composite type, or the rows of a relation: `oid` is the id of its descriptor. */
export function namedRowType(
  { oid, schema, name }: MadeName,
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

/** Undefined for an array, and for what is always there. */
export function madeName(type: SqlType): MadeName | undefined {
  const { oid, domain, enumeration, schema, relation } = type;
  if (domain !== undefined) return domain;
  if (enumeration !== undefined) return { oid, schema: enumeration.schema, name: enumeration.name };
  return schema === undefined || relation === undefined
    ? undefined
    : { oid, schema, name: relation };
}

/** What is written in front of `[]`; a domain over an array is no such array. */
export function namedPart(type: SqlType): SqlType {
  return type.name === 'array' && type.domain === undefined ? (type.element ?? type) : type;
}

/** The types that a type is made of, or whose names its expressions have. */
export function partsOf(type: SqlType): readonly SqlType[] {
  const { domain, element, fields } = type;
  if (domain !== undefined) {
    const { base, defaultTypes = [], checks } = domain;
    return [base, ...defaultTypes, ...checks.flatMap(({ types = [] }) => types)];
  }
  return element === undefined ? (fields ?? []).map((field) => field.type) : [element];
}

/** Those with names among the types and within them, the outer ones first. */
export function madeTypesIn(types: readonly SqlType[]): SqlType[] {
  return types.flatMap((type) => [
    ...(madeName(type) === undefined ? [] : [type]),
    ...madeTypesIn(partsOf(type)),
  ]);
}

export function holdsType(type: SqlType, oid: number): boolean {
  return madeName(type)?.oid === oid || partsOf(type).some((part) => holdsType(part, oid));
}

/** Whether its values, or parts of them, are of a domain. */
export function hasDomains({ domain, element, fields }: SqlType): boolean {
  if (domain !== undefined) return true;
  if (element !== undefined) return hasDomains(element);
  return fields?.some((field) => hasDomains(field.type)) === true;
}

/** Rows compare by the collations of their fields, whereas keys are in the order of code points. */
export function hasCollatedFields({ element, fields = [] }: SqlType): boolean {
  if (element !== undefined) return hasCollatedFields(element);
  return fields.some(({ type }) => type.collation?.locale !== undefined || hasCollatedFields(type));
}

export type TypeMap = (type: SqlType) => SqlType;

/**
 * Gives a type with `now` wherever it has an earlier state of that; the same object where it has none. `retold`: a domain
 * on the way, with expressions that fit.
 */
export function withTypeNow(now: SqlType, retold = (domain: Domain): Domain => domain): TypeMap {
  const oid = madeName(now)?.oid ?? 0;
  const map: TypeMap = (type) => {
    if (!holdsType(type, oid)) return type;
    const { domain, element, fields = [], collation } = type;
    const collated = (made: SqlType): SqlType =>
      collation === undefined ? made : { ...made, collation };
    if (madeName(type)?.oid === oid) return collated(now);
    if (domain !== undefined) return collated(domainType(mapDomain(retold(domain), map)));
    if (element !== undefined) return collated(arrayOf(map(element)) ?? type);
    return { ...type, fields: mapFields(fields, map) };
  };
  return map;
}

function mapDomain(domain: Domain, map: TypeMap): Domain {
  return {
    ...domain,
    base: map(domain.base),
    defaultTypes: domain.defaultTypes?.map(map),
    checks: domain.checks.map((check) => ({ ...check, types: check.types?.map(map) })),
  };
}

export function mapFields<T extends { readonly type: SqlType }>(
  fields: readonly T[],
  map: TypeMap,
): T[] {
  return fields.map((field) => ({ ...field, type: map(field.type) }));
}

/** A value of a type as one of another state of it: fields that have come are NULL. */
export function valueAsNow(value: Datum, before: SqlType, now: SqlType): Datum {
  if (value === null || typeof value !== 'object' || !('elements' in value)) return value;
  const [from, to] = [withoutDomain(before), withoutDomain(now)];
  if (from.element !== undefined && to.element !== undefined) {
    const [was, is] = [from.element, to.element];
    return { ...value, elements: value.elements.map((each) => valueAsNow(each, was, is)) };
  }
  const { fields: had = [] } = from;
  const elements = (to.fields ?? []).map(({ id, type }, i) => {
    const at = id === undefined ? i : had.findIndex((field) => field.id === id);
    return valueAsNow(value.elements[at] ?? null, had[at]?.type ?? type, type);
  });
  return { lengths: [elements.length], lowerBounds: [1], elements };
}

/** Whether the values of two states of a type have the same fields at the same places. */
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

/** A range or multirange type of the catalog: a function has its name. */
export function isMadeRange({ subtype, enumeration, domain }: SqlType): boolean {
  return subtype !== undefined && enumeration !== undefined && domain === undefined;
}
