/** Name resolution for a session's statements that have no plan, such as COPY, SHOW RANGES and SPLIT AT. */
import type { Steps } from '../../../base/steps.ts';
import { FIRST_OBJECT_ID } from '../../catalog/store/catalog-keys.ts';
import type { FindType } from '../../catalog/catalog-names.ts';
import type { Descriptor, RelationDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { asRelation } from '../../catalog/descriptors.ts';
import { keyName } from '../../catalog/namespaces.ts';
import { databaseNamed } from '../../catalog/roles/databases.ts';
import { permissionDenied } from '../../catalog/roles/denials.ts';
import { privilegesOfRole } from '../../catalog/roles/role-privileges.ts';
import { systemTypeOfOid, typeOfDescriptor, typeOrArray } from '../../catalog/types/row-types.ts';
import {
  systemRelationAfterPath,
  systemRelationInPath,
} from '../../catalog/system/system-table.ts';
import { TxnCatalog } from '../../catalog/store/txn-catalog.ts';
import { NO_TYPES, isBuiltInType } from '../../catalog/types/type-names.ts';
import { SqlError, undefinedTable } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { MaintenanceTarget } from '../../parser/ast/ast-statement.ts';
import type { QualifiedName, TypeName } from '../../parser/ast/ast.ts';
import { enumOidOf } from '../../types/enumeration.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { CatalogContext, SessionWith } from '../state/session-context.ts';

const LOOKUP_BYTES = 1 << 20;

/** Runs `use` with the catalog of the open transaction block, or with the newest catalog if no block is open. */
export function* withCatalog<T>(
  ctx: CatalogContext,
  use: (catalog: TxnCatalog) => Steps<T>,
): Steps<T> {
  return yield* ctx.block === undefined ? withNewestCatalog(ctx, use) : use(ctx.block.catalog);
}

/** Runs `use` with the newest catalog, in a separate transaction that ignores the session's snapshot. */
export function* withNewestCatalog<T>(
  ctx: CatalogContext,
  use: (catalog: TxnCatalog) => Steps<T>,
): Steps<T> {
  const { kv, catalogCache } = ctx.shared;
  const txn = kv.begin({ txnMaxBytes: LOOKUP_BYTES, signal: ctx.signal });
  try {
    return yield* use(new TxnCatalog(txn, kv, catalogCache, ctx));
  } finally {
    txn.rollback();
  }
}

export function* findRelation(
  ctx: CatalogContext,
  schema: string | undefined,
  name: string,
): Steps<RelationDescriptor | undefined> {
  yield* requireSchemaUsage(ctx, schema);
  const schemas = schema === undefined ? ctx.settings.config.searchPath : [schema];
  const { serverVersion } = ctx.settings.config;
  const system = systemRelationInPath(schemas, schema, name, serverVersion);
  if (system !== undefined) return system;
  return (
    asRelation(yield* findNamed(ctx, schema, name)) ??
    systemRelationAfterPath(schema, name, serverVersion)
  );
}

export function* requireSchemaUsage(ctx: CatalogContext, schema: string | undefined): Steps<void> {
  const { oid, isSuperuser } = ctx.settings.config.user;
  if (schema !== undefined && !isSuperuser && !privilegesOfRole(ctx.roles, oid).canUse(schema)) {
    const exists = yield* withCatalog(ctx, (catalog) => catalog.entries.hasSchema(schema));
    if (exists) throw permissionDenied('schema', schema);
  }
}

/** Looks up a descriptor in `schema`, or in the search path. `name` is the catalog key name (see `keyNameOf`). */
function findNamed(
  ctx: CatalogContext,
  schema: string | undefined,
  name: string,
): Steps<Descriptor | undefined> {
  const schemas = schema === undefined ? ctx.settings.config.searchPath : [schema];
  return withCatalog(ctx, (catalog) => catalog.inPath(schemas, name));
}

/**
 * Looks up a type name for a statement that has no plan. The result is the lookup function that `resolveTypeName`
 * needs.
 */
export function* typesFor(ctx: CatalogContext, type: TypeName): Steps<FindType> {
  if (isBuiltInType(type)) return NO_TYPES;
  const { schema, name } = type;
  yield* requireSchemaUsage(ctx, schema);
  const found =
    (yield* findNamed(ctx, schema, keyName('type', name))) ??
    (yield* findRelation(ctx, schema, name));
  return () => typeOfDescriptor(found);
}

/** Returns the type for an OID that a client sent, or undefined if no type has this OID. */
export function* typeWithOid(ctx: CatalogContext, oid: number): Steps<SqlType | undefined> {
  if (enumOidOf(oid) < FIRST_OBJECT_ID) return systemTypeOfOid(oid);
  const found = yield* withCatalog(ctx, (catalog) => catalog.byId(enumOidOf(oid)));
  return typeOrArray(found, oid);
}

export function* findTable(ctx: CatalogContext, name: QualifiedName): Steps<TableDescriptor> {
  const shown = name.schema === undefined ? name.name : `${name.schema}.${name.name}`;
  const found = yield* findRelation(ctx, name.schema, name.name);
  if (found === undefined) throw undefinedTable(shown);
  if (found.kind === 'table') return found;
  throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${name.name}" is not a table`);
}

/**
 * Resolves the target relations of VACUUM or ANALYZE and passes each to `found`. A missing relation is an error, even
 * if the command would have no work to do for it.
 */
export function* resolveMaintenanceTargets(
  ctx: CatalogContext,
  targets: readonly MaintenanceTarget[],
  found: (relation: RelationDescriptor, isOnly: boolean) => void,
): Steps<void> {
  for (const { table, isOnly } of targets) {
    const { schema, name } = table;
    const relation = yield* findRelation(ctx, schema, name);
    if (relation !== undefined) {
      found(relation, isOnly);
      continue;
    }
    const exists =
      schema === undefined ||
      (yield* withCatalog(ctx, (catalog) => catalog.entries.hasSchema(schema)));
    if (exists) throw undefinedTable(schema === undefined ? name : `${schema}.${name}`);
    throw new SqlError(SQLSTATE.INVALID_SCHEMA_NAME, `schema "${schema}" does not exist`);
  }
}

export function isCurrentDatabase(
  { roles, shared }: SessionWith<'roles' | 'shared.catalogCache'>,
  name: string,
): boolean {
  return databaseNamed(roles, name)?.oid === shared.catalogCache.database;
}
