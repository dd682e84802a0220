/**
 * Rows of `pg_am` for index methods, and rows of `pg_opclass` and `pg_opfamily` other than the default B-tree classes.
 */
import type { IndexColumn, IndexDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import {
  classOfColumn,
  indexedType,
  usesDefaultBtreeClass,
} from '../../catalog/tables/index-classes.ts';
import type { OperatorClass } from '../../catalog/tables/operator-classes.ts';
import {
  CLASS_TYPES,
  METHOD_OIDS,
  OPERATOR_CLASS_LIST,
  defaultClassOf,
} from '../../catalog/tables/operator-classes.ts';
import { BOOTSTRAP } from '../../catalog/roles/roles-descriptor.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { OPERATOR_CLASSES, operatorClassOf } from '../../catalog/system/type-facts.ts';
import type { SchemaSnapshot } from '../schema-snapshot.ts';
import { indexMethodRows } from '../../catalog/system/built-in-rows.ts';

function oidListedElsewhere({ method, name }: OperatorClass): number | undefined {
  return method === 'btree' ? OPERATOR_CLASSES.find(([, other]) => other === name)?.[0] : undefined;
}

/**
 * Yields each available operator class with the name of its schema. An extension's classes are available only if it is
 * installed.
 */
function* classesIn(schema: SchemaSnapshot): Iterable<readonly [OperatorClass, string]> {
  for (const each of OPERATOR_CLASS_LIST) {
    const { extension } = each;
    const home = extension && schema.extensions.find(({ name }) => name === extension)?.schema;
    if (oidListedElsewhere(each) !== undefined || (extension !== undefined && home === undefined))
      continue;
    yield [each, home ?? 'pg_catalog'];
  }
}

/** Returns the schema of an operator class, or of its operator family, which has the same OID. */
export function schemaOfOperatorClass(schema: SchemaSnapshot, oid: number): string | undefined {
  if (OPERATOR_CLASSES.some(([each]) => each === oid)) return 'pg_catalog';
  return [...classesIn(schema)].find(([each]) => each.oid === oid)?.[1];
}

export function* extensionMethodRows({ extensions }: SchemaSnapshot): Iterable<SystemRow> {
  if (extensions.some(({ name }) => name === 'vector')) yield* indexMethodRows(true);
}

export function* otherClassRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  for (const [{ oid, name, type, method, isDefault }, home] of classesIn(schema)) {
    yield {
      oid,
      opcname: name,
      opcintype: typeof type === 'number' ? type : CLASS_TYPES[type],
      opcmethod: METHOD_OIDS[method],
      opcdefault: isDefault,
      opcfamily: oid,
      opcnamespace: schema.schemaOid(home),
      opcowner: BOOTSTRAP,
    };
  }
}

export function* otherFamilyRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  for (const [{ oid, name, method }, home] of classesIn(schema)) {
    const opfnamespace = schema.schemaOid(home);
    yield { oid, opfname: name, opfmethod: METHOD_OIDS[method], opfnamespace, opfowner: BOOTSTRAP };
  }
}

export function classOidOf(
  table: TableDescriptor,
  index: IndexDescriptor,
  column: IndexColumn,
): number {
  if (!usesDefaultBtreeClass(index, column)) {
    const named = classOfColumn(table, index, column);
    return oidListedElsewhere(named) ?? named.oid;
  }
  const type = indexedType(table, column);
  const own = defaultClassOf('btree', type);
  return own === undefined ? operatorClassOf(type) : (oidListedElsewhere(own) ?? own.oid);
}
