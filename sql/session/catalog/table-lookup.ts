/**
 * Name resolution for a session. It serves the planner (`StatementNames`), the sequence functions, and statements that
 * have no plan, such as COPY, SHOW RANGES and SPLIT AT.
 */
import type { Steps } from '../../../base/steps.ts';
import type { PrivilegesPort } from '../../binder/access/access-log.ts';
import { FIRST_OBJECT_ID } from '../../catalog/store/catalog-keys.ts';
import type { CatalogNames, FindCollation, FindType } from '../../catalog/catalog-names.ts';
import { CatalogMiss, EXTENSIONS_KEY } from '../../catalog/catalog-names.ts';
import type {
  Descriptor,
  RelationDescriptor,
  SequenceDescriptor,
  TableDescriptor,
} from '../../catalog/descriptors.ts';
import { asRelation, collationOfDescriptor } from '../../catalog/descriptors.ts';
import { readDescendants } from '../../catalog/partitions/inheritance-tree.ts';
import { keyName, keyNameOf } from '../../catalog/namespaces.ts';
import { databaseNamed } from '../../catalog/roles/databases.ts';
import { permissionDenied } from '../../catalog/roles/denials.ts';
import { requirePrivilege } from '../../catalog/roles/relation-privileges.ts';
import type { RolePrivileges } from '../../catalog/roles/role-privileges.ts';
import { privilegesOfRole } from '../../catalog/roles/role-privileges.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { ROLES_ID } from '../../catalog/roles/roles-descriptor.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { systemTypeOfOid, typeOfDescriptor, typeOrArray } from '../../catalog/types/row-types.ts';
import type { FindConfiguration } from '../../catalog/types/search-objects.ts';
import { asConfiguration } from '../../catalog/types/search-objects.ts';
import {
  systemRelationAfterPath,
  systemRelationInPath,
} from '../../catalog/system/system-table.ts';
import { isTemporary, pathOfRoutines } from '../../catalog/temporary/temporary-ids.ts';
import type { ExtensionEntry } from '../../catalog/store/txn-catalog.ts';
import { TxnCatalog } from '../../catalog/store/txn-catalog.ts';
import { NO_TYPES, isBuiltInType } from '../../catalog/types/type-names.ts';
import { SqlError, undefinedTable } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { EvaluationWait } from '../../exec/evaluation-wait.ts';
import type { MaintenanceTarget } from '../../parser/ast/ast-statement.ts';
import type { QualifiedName, TypeName } from '../../parser/ast/ast.ts';
import { fullName, plainName, relationOfText } from '../../parser/names/relation-names.ts';
import { enumOidOf } from '../../types/enumeration.ts';
import { hasTypeDefinition, typeOid } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { KnownSequence } from '../../sequences/sequence-numbers.ts';
import type { SequenceNames } from '../state/sequence-state.ts';
import type { SessionContext, CatalogContext, SessionWith } from '../state/session-context.ts';

const LOOKUP_BYTES = 1 << 20;
/** Used in place of the index of an AS OF SYSTEM TIME clause to select the current catalog. */
const PRESENT = -1;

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
  const system = systemRelationInPath(schemas, schema, name);
  if (system !== undefined) return system;
  return asRelation(yield* findNamed(ctx, schema, name)) ?? systemRelationAfterPath(schema, name);
}

function* requireSchemaUsage(ctx: CatalogContext, schema: string | undefined): Steps<void> {
  const { oid, isSuperuser } = ctx.settings.config.user;
  if (schema !== undefined && !isSuperuser && !privilegesOfRole(ctx.roles, oid).canUse(schema)) {
    const isThere = yield* withCatalog(ctx, (catalog) => catalog.hasSchema(schema));
    if (isThere) throw permissionDenied('schema', schema);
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
  found: (relation: RelationDescriptor) => void,
): Steps<void> {
  for (const { table } of targets) {
    const { schema, name } = table;
    const relation = yield* findRelation(ctx, schema, name);
    if (relation !== undefined) {
      found(relation);
      continue;
    }
    const isThere =
      schema === undefined || (yield* withCatalog(ctx, (catalog) => catalog.hasSchema(schema)));
    if (isThere) throw undefinedTable(schema === undefined ? name : `${schema}.${name}`);
    throw new SqlError(SQLSTATE.INVALID_SCHEMA_NAME, `schema "${schema}" does not exist`);
  }
}

/** The catalog at the timestamp of an AS OF SYSTEM TIME clause. */
export interface HistoricalCatalog {
  readonly catalog: TxnCatalog;
}

/**
 * Resolves names for the planner during one statement, using the node's catalog cache and the statement's earlier
 * lookups. An unknown name throws `CatalogMiss`. The caller then calls `lookUp` and plans again.
 */
export class StatementNames implements CatalogNames, PrivilegesPort {
  readonly #ctx: CatalogContext & Pick<SessionContext, 'presentBlock'>;
  readonly #found = new Map<string, Descriptor | undefined>();
  /** Descriptors that came from the node's catalog cache and may therefore be stale. */
  readonly #fromCache = new Set<Descriptor>();
  readonly #types = new Set<Descriptor>();
  #roles: RolesDescriptor | undefined;
  #extensions: readonly ExtensionEntry[] | undefined;
  /** Whether each schema that was looked up exists, by schema name. */
  readonly #schemas = new Map<string, boolean>();
  #hasLookedUp = false;
  readonly #epoch: number;
  readonly #historicalCatalogs: readonly HistoricalCatalog[];
  /**
   * Index of the AS OF SYSTEM TIME clause at whose timestamp names are resolved. Undefined for the statement's own
   * timestamp.
   */
  readonly #asOf: number | undefined;
  readonly #namesByAsOf = new Map<number, StatementNames>();

  constructor(
    ctx: CatalogContext & Pick<SessionContext, 'presentBlock'>,
    past: readonly HistoricalCatalog[] = [],
    asOf?: number,
  ) {
    this.#ctx = ctx;
    this.#epoch = ctx.shared.catalogCache.epoch;
    this.#historicalCatalogs = past;
    this.#asOf = asOf;
  }

  at(asOf: number): StatementNames {
    let names = this.#namesByAsOf.get(asOf);
    if (names === undefined) {
      names = new StatementNames(this.#ctx, this.#historicalCatalogs, asOf);
      this.#namesByAsOf.set(asOf, names);
    }
    return names;
  }

  present(): StatementNames {
    return this.#ctx.block?.asOf === undefined ? this : this.at(PRESENT);
  }

  get #catalog(): TxnCatalog | undefined {
    const { block } = this.#ctx;
    if (this.#asOf === PRESENT) return this.#ctx.presentBlock()?.catalog;
    return this.#asOf === undefined
      ? block?.catalog
      : this.#historicalCatalogs[this.#asOf]?.catalog;
  }

  #with<T>(use: (catalog: TxnCatalog) => Steps<T>): Steps<T> {
    const catalog = this.#catalog;
    return catalog === undefined ? withCatalog(this.#ctx, use) : use(catalog);
  }

  /**
   * False if the catalog cache was invalidated since this object was created. A name may then refer to a new relation.
   */
  get isCurrent(): boolean {
    return this.#epoch === this.#ctx.shared.catalogCache.epoch;
  }

  /** True if nothing has been looked up in the stored catalog, except the roles. */
  get areBuiltIn(): boolean {
    return !this.#hasLookedUp && this.#namesByAsOf.size === 0;
  }

  relation(schema: string | undefined, name: string): RelationDescriptor | undefined {
    const { searchPath } = this.#ctx.settings.config;
    this.#requireSchemaUsage(schema);
    return (
      systemRelationInPath(searchPath, schema, name) ??
      asRelation(this.#named(schema, name)) ??
      systemRelationAfterPath(schema, name)
    );
  }

  permanentRelation(name: string): RelationDescriptor | undefined {
    const found = this.relation(undefined, name);
    if (found === undefined || !isTemporary(found)) return found;
    const path = pathOfRoutines(this.#ctx.settings.config.searchPath);
    for (const schema of ['pg_catalog', ...path]) {
      const permanent = this.relation(schema, name);
      if (permanent !== undefined) return permanent;
    }
    return undefined;
  }

  /** Checks that the user has USAGE on the schema of a qualified name. The search path contains only usable schemas. */
  #requireSchemaUsage(schema: string | undefined): void {
    if (schema !== undefined && this.user?.canUse(schema) === false && this.hasSchema(schema)) {
      throw permissionDenied('schema', schema);
    }
  }

  /**
   * The plan's dependencies other than its tables: types, collations, routines and text search configurations, plus the
   * roles descriptor if privileges were checked.
   */
  get others(): readonly Descriptor[] {
    const own = [...this.#types, ...(this.#roles === undefined ? [] : [this.#roles])];
    return [...own, ...[...this.#namesByAsOf.values()].flatMap(({ others }) => others)];
  }

  get user(): RolePrivileges | undefined {
    const { user } = this.#ctx.settings.config;
    return user.isSuperuser ? undefined : this.privilegesOf(user.oid);
  }

  isCurrentDatabase(name: string): boolean {
    return isCurrentDatabase(this.#ctx, name);
  }

  get isRowSecurityOn(): boolean {
    return this.#ctx.settings.config.isRowSecurityOn;
  }

  privilegesOf(role: number): RolePrivileges {
    const { block, shared } = this.#ctx;
    const known = block?.catalog.uncommittedRoles ?? shared.catalogCache.byId(ROLES_ID);
    if (known?.kind !== 'roles') throw new CatalogMiss(undefined, ROLES_ID, this.#asOf);
    // Binding can yield. If the roles change meanwhile, the plan has to depend on the oldest version that it used.
    this.#roles ??= known;
    return privilegesOfRole(known, role);
  }

  readonly type: FindType = (schema, name) => {
    this.#requireSchemaUsage(schema);
    const found = this.#named(schema, keyName('type', name)) ?? this.relation(schema, name);
    if (found !== undefined) this.dependOn(found);
    return typeOfDescriptor(found);
  };

  dependOn(found: Descriptor): void {
    if (found.id >= FIRST_OBJECT_ID) this.#types.add(found);
  }

  readonly configuration: FindConfiguration = (schema, name) => {
    this.#requireSchemaUsage(schema);
    const found = asConfiguration(this.#named(schema, keyName('text search configuration', name)));
    if (found !== undefined) this.dependOn(found);
    return found;
  };

  readonly collation: FindCollation = (schema, name) => {
    this.#requireSchemaUsage(schema);
    const found = this.#named(schema, keyName('collation', name));
    if (found?.kind !== 'collation') return undefined;
    this.#types.add(found);
    return collationOfDescriptor(found);
  };

  get searchPath(): readonly string[] {
    return this.#ctx.settings.config.searchPath;
  }

  overloadsSystem(name: string): boolean {
    const { block, shared } = this.#ctx;
    return (
      block?.catalog.uncommittedRoles?.overloadedNames ?? shared.catalogCache.overloadedNames
    ).includes(name);
  }

  extensionSchema(name: string): string | undefined {
    this.#hasLookedUp = true;
    if (this.#extensions === undefined)
      throw new CatalogMiss(undefined, EXTENSIONS_KEY, this.#asOf);
    return this.#extensions.find((each) => each.name === name)?.schema;
  }

  routines(schema: string | undefined, name: string): readonly RoutineDescriptor[] {
    this.#requireSchemaUsage(schema);
    const schemas =
      schema === undefined ? pathOfRoutines(this.#ctx.settings.config.searchPath) : [schema];
    return schemas.flatMap((each) => {
      const overloads = this.#named(each, keyName('routine', name));
      if (overloads?.kind !== 'overloads') return [];
      this.dependOn(overloads);
      return overloads.routineIds.flatMap((id) => {
        const found = this.byId(id);
        if (found?.kind !== 'routine') return [];
        this.dependOn(found);
        return found;
      });
    });
  }

  /** Returns the current definitions of the parameter types that the client declared. */
  *declared(types: readonly (SqlType | undefined)[]): Steps<readonly (SqlType | undefined)[]> {
    const newest: (SqlType | undefined)[] = [];
    for (const type of types) {
      if (type === undefined || !hasTypeDefinition(type)) {
        newest.push(type);
        continue;
      }
      this.#hasLookedUp = true;
      const id = enumOidOf(typeOid(type));
      const found =
        id < FIRST_OBJECT_ID ? undefined : yield* this.#with((catalog) => catalog.byId(id));
      if (found !== undefined) this.dependOn(found);
      newest.push(typeOrArray(found, typeOid(type)) ?? type);
    }
    return newest;
  }

  hasSchema(schema: string): boolean {
    this.#hasLookedUp = true;
    const known = this.#schemas.get(schema);
    if (known === undefined) throw new CatalogMiss(schema, '', this.#asOf);
    return known;
  }

  #named(schema: string | undefined, name: string): Descriptor | undefined {
    this.#hasLookedUp = true;
    const key = `${schema ?? ''}\0${name}`;
    if (this.#found.has(key)) return this.#found.get(key);
    if (this.#catalog?.isPrivate !== true) {
      const known = this.#cached(schema, name);
      if (known !== undefined) {
        this.#fromCache.add(known);
        return known;
      }
    }
    throw new CatalogMiss(schema, name, this.#asOf);
  }

  byId(id: number): Descriptor | undefined {
    this.#hasLookedUp = true;
    const key = String(id);
    if (this.#found.has(key)) return this.#found.get(key);
    const { catalogCache } = this.#ctx.shared;
    const known = this.#catalog?.isPrivate === true ? undefined : catalogCache.byId(id);
    if (known === undefined) throw new CatalogMiss(undefined, id, this.#asOf);
    this.#fromCache.add(known);
    return known;
  }

  /**
   * Revalidates cached descriptors against the newest catalog. Returns true if any was stale, so that the caller plans
   * again. The schema fence normally detects a stale cache, but a statement that fails in planning never reaches a
   * fence.
   */
  *revalidate(): Steps<boolean> {
    const { catalogCache } = this.#ctx.shared;
    let isOld = false;
    // Tables of one inheritance tree must be consistent with each other, but were looked up at different times, so they
    // are revalidated too. Temporary tables are skipped: they are not in the shared catalog, and no other session
    // changes them.
    const relatives = [...this.#found.values()].filter(
      (each) => each?.kind === 'table' && each.family && !isTemporary(each),
    );
    const asked =
      this.#catalog?.isPrivate === true ? [] : relatives.filter((each) => each !== undefined);
    for (const known of new Set([...this.#fromCache, ...asked])) {
      // A routine cannot be looked up by name. Its overload list can, and is revalidated instead.
      if (known.kind === 'routine') continue;
      const { schema } = known;
      const name = keyNameOf(known);
      const now = yield* this.#with((catalog) => catalog.newestByName(schema, name));
      if (now?.descriptor.id === known.id && now.descriptor.version === known.version) continue;
      isOld = true;
      for (const [key, each] of this.#found) if (each === known) this.#found.delete(key);
      catalogCache.forget(known.id);
      if (now !== undefined) catalogCache.put(now.descriptor);
    }
    this.#fromCache.clear();
    for (const names of this.#namesByAsOf.values()) if (yield* names.revalidate()) isOld = true;
    return isOld;
  }

  *lookUp(miss: CatalogMiss): Steps<void> {
    const { schema, relation, asOf } = miss;
    if (asOf !== undefined && asOf !== this.#asOf) {
      yield* this.at(asOf).lookUp(miss);
      return;
    }
    if (relation === '' && schema !== undefined) {
      const isThere = yield* this.#with((catalog) => catalog.hasSchema(schema));
      this.#schemas.set(schema, isThere);
      return;
    }
    if (relation === EXTENSIONS_KEY) {
      this.#extensions = yield* this.#with((catalog) =>
        catalog.withoutReadSet(catalog.extensions()),
      );
      return;
    }
    if (relation === ROLES_ID) {
      yield* this.#with((catalog) => catalog.roles());
      return;
    }
    if (typeof relation === 'number') {
      const known = yield* this.#with((catalog) => catalog.byId(relation));
      this.#found.set(String(relation), known);
      if (known?.kind === 'table') yield* this.#lookUpSiblings(known);
      return;
    }
    const schemas = schema === undefined ? this.#ctx.settings.config.searchPath : [schema];
    const found = yield* this.#with((catalog) => catalog.inPath(schemas, relation));
    this.#found.set(`${schema ?? ''}\0${relation}`, found);
  }

  /**
   * Prefetches all descendants of the table's parents. A planner that needs one child table is about to need the rest.
   */
  *#lookUpSiblings({ family }: TableDescriptor): Steps<void> {
    const byId = (id: number): Steps<Descriptor | undefined> =>
      this.#with((catalog) => catalog.byId(id));
    for (const parentId of family?.parentIds ?? []) {
      const parent = yield* byId(parentId);
      if (parent?.kind !== 'table') continue;
      for (const [id, table] of yield* readDescendants(parent, byId)) {
        if (!this.#found.has(String(id))) this.#found.set(String(id), table);
      }
    }
  }

  #cached(schema: string | undefined, name: string): Descriptor | undefined {
    const { catalogCache } = this.#ctx.shared;
    if (schema !== undefined) return catalogCache.byName(schema, name);
    if (this.#ctx.temporary.byName(name) !== undefined) return undefined;
    return catalogCache.inPath(this.#ctx.settings.config.searchPath, name);
  }
}

export function isCurrentDatabase(
  { roles, shared }: SessionWith<'roles' | 'shared.catalogCache'>,
  name: string,
): boolean {
  return databaseNamed(roles, name)?.oid === shared.catalogCache.database;
}

/** Returns the sequence lookups for `nextval` and related functions, which take SQL identifiers in a string. */
export function sequenceNames(ctx: CatalogContext): SequenceNames {
  let names = SEQUENCE_NAMES.get(ctx);
  if (names === undefined) SEQUENCE_NAMES.set(ctx, (names = newSequenceNames(ctx)));
  return names;
}

/** Every statement needs its session's lookups, and creating generator functions is slow. */
const SEQUENCE_NAMES = new WeakMap<CatalogContext, SequenceNames>();

function newSequenceNames(ctx: CatalogContext): SequenceNames {
  const isCurrent = (database: string): boolean => isCurrentDatabase(ctx, database);
  return {
    *sequence(name: string): Steps<KnownSequence> {
      const { schema, name: relation } = relationOfText(name, isCurrent);
      const schemas = schema === undefined ? ctx.settings.config.searchPath : [schema];
      // Outside a transaction block, a cached descriptor saves opening a transaction for the lookup.
      if (ctx.block === undefined && ctx.temporary.byName(relation) === undefined) {
        const descriptor = ctx.shared.catalogCache.inPath(schemas, relation);
        if (descriptor?.kind === 'sequence') return { descriptor, isOwn: false };
      }
      const found = yield* withCatalog(ctx, (catalog) =>
        catalog.newestOrUncommitted(schemas, relation),
      );
      if (found === undefined) throw undefinedTable(plainName(name));
      const { descriptor, isOwn } = found;
      if (descriptor.kind === 'sequence') return { descriptor, isOwn };
      throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${relation}" is not a sequence`);
    },
    requirePrivilege(descriptor, letters): void {
      if (ctx.block?.isReadOnly === true && letters.includes('w') && !isTemporary(descriptor)) {
        const message = `cannot execute ${letters === 'w' ? 'setval' : 'nextval'}() in a read-only transaction`;
        throw new SqlError(SQLSTATE.READ_ONLY_SQL_TRANSACTION, message);
      }
      const { oid, isSuperuser } = ctx.settings.config.user;
      if (isSuperuser) return;
      const privileges = privilegesOfRole(ctx.roles, oid);
      const has = privileges.privileges('s', descriptor);
      if (Array.from(letters).some((letter) => has.includes(letter))) return;
      // The INSERT privilege on a table is enough to use the sequence of its identity column.
      const { tableId, columnId } = descriptor.ownedBy ?? {};
      const table = tableId === undefined ? undefined : ctx.shared.catalogCache.byId(tableId);
      const column =
        table?.kind === 'table' ? table.columns.find(({ id }) => id === columnId) : undefined;
      if (table?.kind !== 'table' || column?.identity === undefined || !letters.includes('U')) {
        throw permissionDenied('sequence', descriptor.name);
      }
      requirePrivilege(privileges, table, 'a', []);
    },
    checkSchemaUsage(name): void {
      const { oid, isSuperuser } = ctx.settings.config.user;
      if (isSuperuser || !name.includes('.')) return;
      const { schema } = relationOfText(name);
      if (schema === undefined || privilegesOfRole(ctx.roles, oid).canUse(schema)) return;
      throw new EvaluationWait(() => throwSchemaError(ctx, schema));
    },
    forget: (id) => ctx.shared.catalogCache.forget(id),
    *sequenceById(id): Steps<SequenceDescriptor | undefined> {
      const found = yield* withCatalog(ctx, (catalog) => catalog.byId(id));
      return found?.kind === 'sequence' ? found : undefined;
    },
    *serialSequence(table: string, column: string): Steps<string | null> {
      const { schema, name: relation } = relationOfText(table, isCurrent);
      const found = yield* findRelation(ctx, schema, relation);
      if (found?.kind !== 'table') throw undefinedTable(plainName(table));
      const owned = found.columns.find((c) => c.name === column && !c.isHidden);
      if (owned === undefined) {
        throw new SqlError(
          SQLSTATE.UNDEFINED_COLUMN,
          `column "${column}" of relation "${relation}" does not exist`,
        );
      }
      const id = owned.ownedSequenceId;
      if (id === undefined) return null;
      const sequence = yield* withCatalog(ctx, (catalog) => catalog.byId(id));
      return sequence === undefined ? null : fullName(sequence);
    },
  };
}

/** Throws the error for a schema that the user cannot use: permission denied if it exists, and 3F000 otherwise. */
function* throwSchemaError(ctx: CatalogContext, schema: string): Steps<void> {
  yield* requireSchemaUsage(ctx, schema);
  throw new SqlError(SQLSTATE.INVALID_SCHEMA_NAME, `schema "${schema}" does not exist`);
}
