/** System catalog rows for user-defined types, and for the row types of tables and views. */
import type { Descriptor, TypeDescriptor } from '../../catalog/descriptors.ts';
import { asRelation } from '../../catalog/descriptors.ts';
import { typeOfDescriptor } from '../../catalog/types/row-types.ts';
import { OWNER } from '../../catalog/system/oids.ts';
import { ownedColumns } from '../../catalog/system/owned-columns.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { typeRow } from '../../catalog/system/type-rows.ts';
import { must } from '../../../src/base/assert.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { arrayOf } from '../../types/type-registry.ts';
import { typeOid } from '../../types/sql-type.ts';
import { attribute } from '../table/relation-rows.ts';
import type { SchemaSnapshot } from '../../pg-catalog/schema-snapshot.ts';
import { deparseDefaultSql } from '../../pg-catalog/deparse/deparse-expressions.ts';
import type { TablePart } from '../../pg-catalog/table-contents.ts';

const OWNED = { owner: 'typowner', acl: 'typacl' } as const;

/** Returns the `pg_type` rows of a type, or of a relation's row type, with those of its array type. */
export function typePart(schema: SchemaSnapshot, of: Descriptor): TablePart | undefined {
  const type = typeOfDescriptor(of);
  const origin = of.kind === 'type' ? of : asRelation(of);
  if (type === undefined || origin === undefined) return undefined;
  const { owner = OWNER } = origin;
  const namespace = schema.schemaOid(of.schema);
  const name = arrayName(schema, of);
  const rows = (): SystemRow[] => [
    of.kind === 'type'
      ? {
          ...typeRow(type, namespace),
          ...domainColumns(type),
          ...ownedColumns(schema.roles, OWNED, of),
        }
      : { ...typeRow(type, namespace), typowner: owner },
    arrayRow(type, name, namespace, owner),
  ];
  return { origin, inputs: [namespace, name, of.kind === 'type' && schema.roles], rows };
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
export function* compositeClassRows(type: TypeDescriptor, namespace: number): Iterable<SystemRow> {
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

export function attributeRows({ id, attributes = [] }: TypeDescriptor): Iterable<SystemRow> {
  return attributes.map(({ name, type }, i) => attribute(id, { name, type, number: i + 1 }));
}

export function domainConstraintRows(type: TypeDescriptor, namespace: number): Iterable<SystemRow> {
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
