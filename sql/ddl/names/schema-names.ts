/**
 * Name resolution for DDL statements: finds the object that a name refers to, and checks which names are free. All
 * lookups read the catalog through the statement's transaction.
 */
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { FindType } from '../../catalog/catalog-names.ts';
import type { NameParts } from '../../catalog/tables/constraint-names.ts';
import { candidateName } from '../../catalog/tables/constraint-names.ts';
import type { Address } from '../../catalog/dependencies.ts';
import { addressAt, addressOf } from '../../catalog/dependencies.ts';
import type { NameEntry } from '../../catalog/store/descriptor-codec.ts';
import type {
  CollationDescriptor,
  Descriptor,
  RelationDescriptor,
  TableDescriptor,
  TypeDescriptor,
} from '../../catalog/descriptors.ts';
import { asRelation, namedIndexes } from '../../catalog/descriptors.ts';
import type { Namespace } from '../../catalog/namespaces.ts';
import { keyName } from '../../catalog/namespaces.ts';
import { permissionDenied } from '../../catalog/roles/denials.ts';
import { typeOfDescriptor } from '../../catalog/types/row-types.ts';
import { systemRelationInPath } from '../../catalog/system/system-table.ts';
import { materializedOf } from '../../catalog/tables/table-kinds.ts';
import { rejectTemporarySchemaMove } from '../../catalog/temporary/temporary-checks.ts';
import { TEMPORARY_SCHEMA } from '../../catalog/temporary/temporary-ids.ts';
import { isBuiltInType, NO_TYPES, writtenType } from '../../catalog/types/type-names.ts';
import { SqlError, undefinedTable } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { QualifiedName, TypeName } from '../../parser/ast/ast.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { displayName } from '../../types/type-registry.ts';
import { namedPart, userTypeName } from '../../types/user-types.ts';
import { SchemaPrivileges } from '../schema-privileges.ts';

export interface Found {
  readonly kind: NameEntry['kind'] | 'materialized view';
  readonly schema: string;
  /** For an index, this is the descriptor of its table. */
  readonly descriptor: RelationDescriptor;
}

type Name = Pick<QualifiedName, 'schema' | 'name'>;

export class SchemaNames extends SchemaPrivileges {
  /**
   * Returns the schema in which to create an object with this name. Fails with 3F000 if the schema does not exist, and
   * with 42501 if the user may not create objects in it.
   */
  *creationSchema(name: QualifiedName): Steps<string> {
    const schema = yield* this.schemaFor(name);
    yield* this.requireCreatePrivilege(schema);
    return schema;
  }

  /** Returns the schema in which to create an object with this name, without checking the user's CREATE privilege. */
  *schemaFor(name: QualifiedName): Steps<string> {
    const { catalog, searchPath, namedPath = searchPath } = this.ports;
    if (name.schema !== undefined) {
      if (name.schema === 'pg_catalog' || name.schema === 'information_schema') {
        throw new SqlError(
          SQLSTATE.INSUFFICIENT_PRIVILEGE,
          `permission denied to create "${name.schema}.${name.name}"`,
          { detail: 'System catalog modifications are currently disallowed.' },
        );
      }
      return yield* this.requireSchema(name.schema);
    }
    for (const schema of namedPath) {
      if (schema !== 'pg_catalog' && (yield* catalog.entries.hasSchema(schema))) return schema;
    }
    throw new SqlError(SQLSTATE.INVALID_SCHEMA_NAME, 'no schema has been selected to create in');
  }

  /** Checks the target of `SET SCHEMA` and returns it. The schema must exist, and the user must have CREATE on it. */
  *schemaToMoveTo(name: string, from = ''): Steps<string> {
    rejectTemporarySchemaMove(from, name);
    const schema = yield* this.requireSchema(name);
    yield* this.requireCreatePrivilege(schema);
    return schema;
  }

  /** Returns the schema's name, or fails with 3F000 if the schema does not exist. */
  *requireSchema(name: string): Steps<string> {
    if (yield* this.ports.catalog.entries.hasSchema(name)) return name;
    throw new SqlError(SQLSTATE.INVALID_SCHEMA_NAME, `schema "${name}" does not exist`);
  }

  /**
   * Checks that the user has USAGE on the schema of a qualified name that the user wrote. Unqualified names need no
   * check, because the search path contains only usable schemas.
   */
  *requireSchemaUsage(schema: string | undefined): Steps<void> {
    if (schema === undefined || (yield* this.userPrivileges()).canUse(schema)) return;
    if (yield* this.ports.catalog.entries.hasSchema(schema))
      throw permissionDenied('schema', schema);
  }

  *isNameTaken(schema: string, name: string): Steps<boolean> {
    return (yield* this.ports.catalog.nameInTxn(schema, name)) !== undefined;
  }

  /** Returns whether a relation has this name. A composite type counts, because it is listed in `pg_class`. */
  *isRelationNameTaken(schema: string, name: string): Steps<boolean> {
    yield* this.ports.catalog.prefetchNames(schema, [name, keyName('type', name)]);
    if (yield* this.isNameTaken(schema, name)) return true;
    return (yield* this.#typeIn(schema, name))?.attributes !== undefined;
  }

  /** Generates a name for an index or sequence that is neither in `taken` nor in use in the schema. */
  *freeName(schema: string, parts: NameParts, taken?: ReadonlySet<string>): Steps<string> {
    for (let attempt = 0; ; attempt++) {
      const name = candidateName(parts, attempt);
      if (taken?.has(name) === true) continue;
      if (!(yield* this.isRelationNameTaken(schema, name))) return name;
    }
  }

  /**
   * Writes the catalog entry for an object's name. The name is locked first, so a concurrent transaction that wants the
   * same name waits and then finds it taken.
   */
  takeName(schema: string, name: string, entry: NameEntry): Steps<void> {
    return this.takeNames(schema, new Map([[name, entry]]));
  }

  /** Like `takeName`, with one lock request for all names. */
  *takeNames(schema: string, entries: ReadonlyMap<string, NameEntry>): Steps<void> {
    const { catalog, txn, lock } = this.ports;
    const keys = Array.from(entries.keys(), (name) => catalog.keys.name(schema, name));
    if (schema !== TEMPORARY_SCHEMA) yield* wait(txn.lock(keys, undefined, lock));
    for (const [name, entry] of entries) yield* catalog.writeName(schema, name, entry);
  }

  *requireFreeName(schema: string, name: string): Steps<void> {
    if (!(yield* this.isRelationNameTaken(schema, name))) return;
    throw new SqlError(SQLSTATE.DUPLICATE_TABLE, `relation "${name}" already exists`);
  }

  /**
   * Looks up a table by name. Returns undefined if there is no such relation, and fails if the relation is not a table.
   */
  *findTable(name: QualifiedName): Steps<TableDescriptor | undefined> {
    const found = yield* this.find(name);
    if (found === undefined) return undefined;
    if (found.kind === 'table' && found.descriptor.kind === 'table') return found.descriptor;
    throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${name.name}" is not a table`);
  }

  *requireTable(name: QualifiedName): Steps<TableDescriptor> {
    const table = yield* this.findTable(name);
    if (table === undefined) throw yield* this.notFoundError(name);
    return table;
  }

  /** Looks up a table or materialized view by name, and fails if there is none. */
  *requireTableOrMaterializedView(name: QualifiedName): Steps<TableDescriptor> {
    const found = yield* this.find(name);
    const isMaterialized = found?.kind === 'materialized view';
    return isMaterialized && found.descriptor.kind === 'table'
      ? found.descriptor
      : yield* this.requireTable(name);
  }

  /**
   * Returns the error for a relation that was not found: 3F000 if its schema does not exist either, otherwise `error`.
   */
  *notFoundError(name: QualifiedName, error = undefinedTable(writtenName(name))): Steps<SqlError> {
    const { schema } = name;
    if (schema === undefined || (yield* this.ports.catalog.entries.hasSchema(schema))) return error;
    return new SqlError(SQLSTATE.INVALID_SCHEMA_NAME, `schema "${schema}" does not exist`);
  }

  /** Looks up an object that is not a relation. An unqualified name is searched for in the search path. */
  *findIn(namespace: Namespace, { schema, name }: Name): Steps<Descriptor | undefined> {
    yield* this.requireSchemaUsage(schema);
    for (const each of schema === undefined ? this.ports.searchPath : [schema]) {
      const found = yield* this.#namedIn(each, keyName(namespace, name));
      if (found !== undefined) return found;
    }
    return undefined;
  }

  /** Looks up a type defined by CREATE TYPE or CREATE DOMAIN. */
  *findType(schema: string | undefined, name: string): Steps<TypeDescriptor | undefined> {
    const found = yield* this.findIn('type', { schema, name });
    return found?.kind === 'type' ? found : undefined;
  }

  *#typeIn(schema: string, name: string): Steps<TypeDescriptor | undefined> {
    const found = yield* this.#namedIn(schema, keyName('type', name));
    return found?.kind === 'type' ? found : undefined;
  }

  *#namedIn(schema: string, key: string): Steps<Descriptor | undefined> {
    const { catalog } = this.ports;
    const entry = yield* catalog.nameInTxn(schema, key);
    return entry && (yield* catalog.descriptorInTxn(entry.id));
  }

  /** Looks up a collation defined by CREATE COLLATION. */
  *findCollation(schema: string | undefined, name: string): Steps<CollationDescriptor | undefined> {
    const found = yield* this.findIn('collation', { schema, name });
    return found?.kind === 'collation' ? found : undefined;
  }

  /**
   * Reads a named type from the catalog, and returns the synchronous lookup function that `resolveTypeName` needs for
   * it.
   */
  *typesFor(type: TypeName): Steps<FindType> {
    if (isBuiltInType(type)) return NO_TYPES;
    const { schema, name, position } = type;
    const own =
      (yield* this.findType(schema, name)) ??
      systemRelationInPath(this.ports.searchPath, schema, name);
    if (own !== undefined) return () => typeOfDescriptor(own);
    const found = yield* this.find({ catalog: undefined, schema, name, position });
    return found?.kind === 'index' ? NO_TYPES : () => typeOfDescriptor(found?.descriptor);
  }

  /**
   * Checks that no type has the name of a new relation. In PostgreSQL every table has a row type, so a table and a type
   * cannot share a name.
   */
  *requireNoTypeNamed(
    schema: string,
    name: string,
    change: 'create' | 'rename' | 'move' = 'create',
  ): Steps<void> {
    const type = yield* this.#typeIn(schema, name);
    if (type === undefined) return;
    if (type.attributes !== undefined) {
      throw new SqlError(SQLSTATE.DUPLICATE_TABLE, `relation "${name}" already exists`);
    }
    const message = `type "${name}" already exists${change === 'move' ? ` in schema "${schema}"` : ''}`;
    if (change !== 'create') throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, message);
    throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, message, {
      hint: "A relation has an associated type of the same name, so you must use a name that doesn't conflict with any existing type.",
    });
  }

  *find(name: QualifiedName): Steps<Found | undefined> {
    const { catalog, searchPath } = this.ports;
    yield* this.requireSchemaUsage(name.schema);
    const schemas = name.schema === undefined ? searchPath : [name.schema];
    for (const schema of schemas) {
      const entry = yield* catalog.nameInTxn(schema, name.name);
      if (entry === undefined) continue;

      const descriptor = asRelation(yield* catalog.descriptorInTxn(entry.id));
      if (descriptor === undefined) continue;
      const isMaterialized = entry.kind === 'table' && materializedOf(descriptor) !== undefined;
      return { kind: isMaterialized ? 'materialized view' : entry.kind, schema, descriptor };
    }
    return undefined;
  }

  /** Returns an object's name for use in messages. The name is qualified if its schema is not on the search path. */
  displayName({ schema, name }: { readonly schema: string; readonly name: string }): string {
    const parts = this.ports.searchPath.includes(schema) ? [name] : [schema, name];
    return parts.map((part) => quoteIdentifier(part)).join('.');
  }

  /** Does the same for a type. */
  typeDisplayName(type: SqlType): string {
    const { schema } = userTypeName(namedPart(type)) ?? {};
    return schema === undefined || this.ports.searchPath.includes(schema)
      ? displayName(type)
      : writtenType(type);
  }
}

export function writtenName(name: QualifiedName): string {
  return name.schema === undefined ? name.name : `${name.schema}.${name.name}`;
}

/** Returns the address of the relation or index that was found under `name`. */
export function addressOfFound({ kind, descriptor }: Found, name: string): Address {
  if (kind !== 'index' || descriptor.kind !== 'table') return addressOf(descriptor);
  return addressAt(
    'index',
    descriptor.id,
    namedIndexes(descriptor).find((each) => each.name === name)?.oid,
  );
}
