/**
 * Implements `pg_get_object_address`, which finds an object by its kind and names. It is the inverse of
 * object-identities.ts.
 */
import { columnsByName } from '../../catalog/descriptors.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { ObjectAddress, ObjectIdentity } from '../../functions/catalog-lookups.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import { must } from '../../../src/base/assert.ts';
import type { ObjectNames } from '../../types/format-context.ts';
import { REGCLASS, REGCOLLATION, REGPROCEDURE, REGTYPE } from '../../types/sql-type.ts';
import { GLOBAL_KINDS, PART_KINDS } from './object-identities.ts';
import type { Relation, SchemaSnapshot } from '../schema-snapshot.ts';
import { kindOf } from '../../catalog/tables/table-kinds.ts';

type Wanted = Pick<ObjectIdentity, 'kind' | 'names' | 'args'>;

export function addressOf(
  schema: SchemaSnapshot,
  known: ObjectNames,
  wanted: Wanted,
): ObjectAddress {
  const { kind, names, args } = wanted;
  const [first] = names;
  if (first === undefined) throw wrongLength('at least 1');
  const at = (catalog: number, object: number): ObjectAddress => ({ catalog, object, column: 0 });
  switch (kind) {
    case 'table':
    case 'view':
    case 'materialized view':
    case 'index':
    case 'sequence': {
      const relation = relationOf(schema, known, names);
      if ((relation.kind === 'index' ? 'index' : kindOf(relation)) === kind)
        return at(CLASS.relation, relation.id);
      const message = `"${relation.name}" is not ${kind === 'index' ? 'an' : 'a'} ${kind}`;
      throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, message);
    }
    case 'type':
      if (names.length > 1) throw wrongLength('exactly 1');
      return at(CLASS.type, known.oidOf(REGTYPE.oid, first));
    case 'domain constraint': {
      const { domain } = schema.type(known.oidOf(REGTYPE.oid, first)) ?? {};
      const check = domain?.checks.find(({ name }) => name === args[0]);
      if (check !== undefined) return at(CLASS.constraint, check.oid);
      const message = `constraint "${args.join()}" for domain ${domain?.name ?? first} does not exist`;
      throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
    }
    case 'collation':
      return at(CLASS.collation, known.oidOf(REGCOLLATION.oid, written(names)));
    case 'function':
    case 'procedure':
    case 'aggregate':
    case 'routine':
      return at(CLASS.function, known.oidOf(REGPROCEDURE.oid, `${written(names)}(${args.join()})`));
    default:
      return globalAddress(schema, wanted) ?? partAddress(schema, known, wanted);
  }
}

function globalAddress(schema: SchemaSnapshot, { kind, names }: Wanted): ObjectAddress | undefined {
  const of = GLOBAL_KINDS.find((each) => each.kind === kind);
  if (of === undefined) return undefined;
  if (names.length > 1) throw wrongLength('exactly 1');
  const object = of.all(schema).find(({ name }) => name === names[0])?.oid;
  if (object !== undefined) return { catalog: of.catalog, object, column: 0 };
  const states = { schema: SQLSTATE.INVALID_SCHEMA_NAME, database: SQLSTATE.INVALID_CATALOG_NAME };
  const state = kind === 'schema' || kind === 'database' ? states[kind] : SQLSTATE.UNDEFINED_OBJECT;
  throw new SqlError(state, `${kind} "${names.join()}" does not exist`);
}

function partAddress(
  schema: SchemaSnapshot,
  known: ObjectNames,
  { kind, names }: Wanted,
): ObjectAddress {
  const of = PART_KINDS.find((each) => each.kind === kind);
  if (of === undefined && kind !== 'table column' && kind !== 'default value') {
    throw notSupported(`object type "${kind}" is not supported`);
  }
  if (names.length < 2) throw wrongLength('at least 2');
  const name = must(names.at(-1));
  const relation = relationOf(schema, known, names.slice(0, -1));
  if (of !== undefined) {
    const object = of.all(relation).find((each) => each.name === name)?.oid;
    if (object !== undefined) return { catalog: of.catalog, object, column: 0 };
    const message = `${of.word} "${name}" for table "${relation.name}" does not exist`;
    throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
  }
  const missing = `column "${name}" of relation "${names.slice(0, -1).join('.')}" does not exist`;
  if (kind === 'default value') {
    const columns = relation.kind === 'table' ? relation.columns : [];
    const object = columns.find((each) => each.name === name)?.defaultOid;
    if (object !== undefined) return { catalog: CLASS.default, object, column: 0 };
    throw new SqlError(SQLSTATE.UNDEFINED_COLUMN, `default value for ${missing}`);
  }
  const columns = relation.kind === 'index' ? [] : columnsByName(relation);
  const column = columns.findIndex((each) => each.name === name) + 1;
  if (column === 0) throw new SqlError(SQLSTATE.UNDEFINED_COLUMN, missing);
  return { catalog: CLASS.relation, object: relation.id, column };
}

function relationOf(
  schema: SchemaSnapshot,
  known: ObjectNames,
  names: readonly string[],
): Relation {
  const relation = schema.relation(known.oidOf(REGCLASS.oid, written(names)));
  if (relation !== undefined) return relation;
  throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${names.at(-1) ?? ''}" is a composite type`);
}

function written(names: readonly string[]): string {
  return names.map(quoteIdentifier).join('.');
}

function wrongLength(wanted: string): SqlError {
  return new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, `name list length must be ${wanted}`);
}
