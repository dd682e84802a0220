/** User-defined types, and the row types of tables and views, in the system catalogs. */
import { must } from '../../../base/assert.ts';
import type { Descriptor, TypeDescriptor } from '../../catalog/descriptors.ts';
import { typeOf } from '../../catalog/descriptors.ts';
import { CLASS, OWNER } from '../../catalog/system/oids.ts';
import { ownedColumns } from '../../catalog/system/owned-columns.ts';
import { userRangeRows } from '../../catalog/system/range-rows.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { enumRows, typeRow } from '../../catalog/system/type-rows.ts';
import { newRowType } from '../../catalog/types/row-types.ts';
import { writtenType } from '../../catalog/types/type-names.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { ObjectAddress, ObjectIdentity } from '../../functions/catalog-lookups.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import { deparseDefaultSql } from '../../pg-catalog/deparse/deparse-expressions.ts';
import type { Introspection } from '../../pg-catalog/introspection.ts';
import { columnIn, fullTypeName, inSchema, onlyName } from '../../pg-catalog/object-naming.ts';
import type { TablePart } from '../../pg-catalog/row-sources.ts';
import { ofNonRelations, ofTypes } from '../../pg-catalog/row-sources.ts';
import type { SchemaSnapshot } from '../../pg-catalog/schema-snapshot.ts';
import type { ObjectNames } from '../../types/format-context.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { REGCLASS, REGTYPE, typeOid } from '../../types/sql-type.ts';
import { arrayOf, catalogNameOf, typeOfOid } from '../../types/type-registry.ts';
import { namedPart, userTypeName } from '../../types/user-types.ts';
import { attribute } from '../table/relation-rows.ts';

export const TYPE_INTROSPECTION: Introspection = {
  rows: {
    pg_type: [{ perObject: typePart }],
    pg_attribute: [ofTypes(attributeRows)],
    pg_class: [ofTypes(compositeClassRows)],
    pg_constraint: [ofTypes(domainConstraintRows)],
    pg_enum: [ofTypes(enumRows)],
    pg_range: [ofNonRelations(userRangeRows)],
  },
  identities: {
    [CLASS.type]: identifyType,
    [CLASS.relation]: identifyComposite,
    [CLASS.constraint]: identifyDomainCheck,
  },
  addresses: {
    type(_schema, known, { names }) {
      return { catalog: CLASS.type, object: known.oidOf(REGTYPE.oid, onlyName(names)), column: 0 };
    },
    'domain constraint'(schema, known, { names: [first = ''], args }) {
      const { domain } = schema.type(known.oidOf(REGTYPE.oid, first)) ?? {};
      const check = domain?.checks.find(({ name }) => name === args[0]);
      if (check !== undefined) return { catalog: CLASS.constraint, object: check.oid, column: 0 };
      const message = `constraint "${args.join()}" for domain ${domain?.name ?? first} does not exist`;
      throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
    },
  },
};

const OWNED = { owner: 'typowner', acl: 'typacl' } as const;

/** Returns the `pg_type` rows of a type, or of a relation's row type, with those of its array type. */
function typePart(schema: SchemaSnapshot, of: Descriptor): TablePart | undefined {
  if (of.kind !== 'type' && of.kind !== 'table' && of.kind !== 'view') return undefined;
  const { owner = OWNER } = of;
  const namespace = schema.schemaOid(of.schema);
  const name = arrayName(schema, of);
  const rows = (): SystemRow[] => {
    const type = of.kind === 'type' ? typeOf(of) : newRowType(of);
    return [
      of.kind === 'type'
        ? {
            ...typeRow(type, namespace),
            ...domainColumns(type),
            ...ownedColumns(schema.roles, OWNED, of),
          }
        : { ...typeRow(type, namespace), typowner: owner },
      arrayRow(type, name, namespace, owner),
    ];
  };
  return { origin: of, inputs: [namespace, name, of.kind === 'type' && schema.roles], rows };
}

function arrayRow(element: SqlType, typname: string, namespace: number, owner = OWNER): SystemRow {
  return { ...typeRow(must(arrayOf(element)), namespace), typname, typowner: owner };
}

/**
 * Names a type's array type. It prepends underscores until the name clashes with neither another type nor that type's
 * array type.
 */
function arrayName(
  snapshot: SchemaSnapshot,
  { schema, name }: { readonly schema: string; readonly name: string },
): string {
  const isType = (other: string): boolean =>
    other !== name && snapshot.typeNamed(schema, other) !== undefined;
  let array = `_${name}`;
  while (isType(array) || isType(array.slice(1))) array = `_${array}`;
  return array;
}

function domainColumns(type: SqlType): SystemRow {
  if (type.domain === undefined) return {};
  const { base, isNotNull, defaultSql } = type.domain;
  const shown = defaultSql && deparseDefaultSql(defaultSql, base);
  return {
    typnotnull: isNotNull,
    typbasetype: typeOid(base),
    typtypmod: base.domain === undefined ? base.modifier : -1,
    typndims: base.name === 'array' && base.domain === undefined ? 1 : 0,
    typdefaultbin: shown,
    typdefault: shown,
  };
}

/** Yields the `pg_class` row of a composite type, which has the same OID as the type. */
function* compositeClassRows(type: TypeDescriptor, namespace: number): Iterable<SystemRow> {
  const { id, name, owner = OWNER, attributes } = type;
  if (attributes === undefined) return;
  yield {
    oid: id,
    relname: name,
    relnamespace: namespace,
    reltype: id,
    relowner: owner,
    relkind: 'c',
    relnatts: attributes.length,
    reltuples: -1,
    relpersistence: 'p',
    relispopulated: true,
    relreplident: 'n',
  };
}

function attributeRows({ id, attributes = [] }: TypeDescriptor): Iterable<SystemRow> {
  return attributes.map(({ name, type }, i) => attribute(id, { name, type, number: i + 1 }));
}

function domainConstraintRows(type: TypeDescriptor, namespace: number): Iterable<SystemRow> {
  return (type.domain?.checks ?? []).map(({ oid, name, sql, isNotValidated }) => ({
    oid,
    conname: name,
    connamespace: namespace,
    contype: 'c',
    contypid: type.id,
    convalidated: isNotValidated !== true,
    conislocal: true,
    confupdtype: ' ',
    confdeltype: ' ',
    confmatchtype: ' ',
    conbin: sql,
  }));
}

function identifyType(
  schema: SchemaSnapshot,
  shown: ObjectNames,
  { object }: ObjectAddress,
): ObjectIdentity | undefined {
  const type = schema.type(object) ?? typeOfOid(object);
  if (type === undefined) return undefined;
  const place = {
    schema: userTypeName(namedPart(type))?.schema ?? 'pg_catalog',
    name: catalogNameOf(type),
  };
  const identity = fullTypeName(type);
  return {
    ...inSchema('type', place, shown.nameOf(REGTYPE.oid, typeOid(type))),
    identity,
    names: [identity],
  };
}

function identifyComposite(
  schema: SchemaSnapshot,
  shown: ObjectNames,
  { object, column }: ObjectAddress,
): ObjectIdentity | undefined {
  const type = schema.composite(object);
  if (type === undefined) return undefined;
  const whole = inSchema('composite type', type, shown.nameOf(REGCLASS.oid, type.id));
  const found = type.attributes?.[column - 1];
  return column === 0 ? whole : found && columnIn(whole, found.name);
}

function identifyDomainCheck(
  schema: SchemaSnapshot,
  _shown: ObjectNames,
  { object }: ObjectAddress,
): ObjectIdentity | undefined {
  const found = schema.domainCheck(object);
  if (found === undefined) return undefined;
  const { name } = found.check;
  const domain = writtenType(typeOf(found.type));
  return {
    kind: 'domain constraint',
    schema: found.type.schema,
    name: undefined,
    identity: `${quoteIdentifier(name)} on ${domain}`,
    names: [domain],
    args: [name],
    description: `constraint ${name}`,
  };
}
