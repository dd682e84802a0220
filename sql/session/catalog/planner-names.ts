/** Name resolution for the planner, which is synchronous and cannot read the catalog itself. */
import type { Steps } from '../../../base/steps.ts';
import type { PrivilegesPort } from '../../binder/access/access-log.ts';
import { FIRST_OBJECT_ID } from '../../catalog/store/catalog-keys.ts';
import type { CatalogNames, FindCollation, FindType } from '../../catalog/catalog-names.ts';
import { CatalogMiss } from '../../catalog/catalog-names.ts';
import type { Descriptor, RelationDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { asRelation, collationOfDescriptor } from '../../catalog/descriptors.ts';
import { readDescendants } from '../../catalog/partitions/inheritance-tree.ts';
import { keyName, keyNameOf } from '../../catalog/namespaces.ts';
import { permissionDenied } from '../../catalog/roles/denials.ts';
import type { RolePrivileges } from '../../catalog/roles/role-privileges.ts';
import { privilegesOfRole } from '../../catalog/roles/role-privileges.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { ROLES_ID } from '../../catalog/roles/roles-descriptor.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { embedsType } from '../../types/user-types.ts';
import { typeOfDescriptor, typeOrArray } from '../../catalog/types/row-types.ts';
import type { FindConfiguration } from '../../catalog/types/search-objects.ts';
import { asConfiguration } from '../../catalog/types/search-objects.ts';
import {
  systemRelationAfterPath,
  systemRelationInPath,
} from '../../catalog/system/system-table.ts';
import { isTemporary, pathOfRoutines } from '../../catalog/temporary/temporary-ids.ts';
import { sharedTypeIds } from '../../catalog/temporary/type-refresh.ts';
import type { TxnCatalog } from '../../catalog/store/txn-catalog.ts';
import type { ExtensionEntry } from '../../catalog/store/catalog-entries.ts';
import { enumOidOf } from '../../types/enumeration.ts';
import { hasTypeDefinition, typeOid } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { SessionContext, CatalogContext } from '../state/session-context.ts';
import { isCurrentDatabase, withCatalog } from './table-lookup.ts';
import type { Collation } from '../../types/text/collation.ts';
import { defaultCollationIn } from '../../catalog/roles/database-locale.ts';

/** Used in place of the index of an AS OF SYSTEM TIME clause to select the current catalog. */
const PRESENT = -1;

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
  /** The table that the statement itself has created. It does not hide other objects from the statement. */
  readonly #newTableId: number | undefined;
  /** Set with `#newTableId`, because a lookup at execution time would find the new table. */
  readonly relationInString: CatalogNames['relationInString'];

  constructor(
    ctx: CatalogContext & Pick<SessionContext, 'presentBlock'>,
    past: readonly HistoricalCatalog[] = [],
    newTableId?: number,
    asOf?: number,
  ) {
    this.#newTableId = newTableId;
    this.relationInString = newTableId === undefined ? undefined : this.relation.bind(this);
    this.#ctx = ctx;
    this.#epoch = ctx.shared.catalogCache.epoch;
    this.#historicalCatalogs = past;
    this.#asOf = asOf;
  }

  at(asOf: number): StatementNames {
    return this.#namesByAsOf.getOrInsertComputed(
      asOf,
      () => new StatementNames(this.#ctx, this.#historicalCatalogs, this.#newTableId, asOf),
    );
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
    const { searchPath, serverVersion } = this.#ctx.settings.config;
    this.#requireSchemaUsage(schema);
    return (
      systemRelationInPath(searchPath, schema, name, serverVersion) ??
      asRelation(this.#namedBefore(schema, name)) ??
      systemRelationAfterPath(schema, name, serverVersion)
    );
  }

  /** Resolves a relation's name as it was resolved before the statement created its table. */
  #namedBefore(schema: string | undefined, name: string): Descriptor | undefined {
    const found = this.#named(schema, name);
    if (schema !== undefined || found === undefined || found.id !== this.#newTableId) return found;
    for (const each of this.searchPath) {
      const hidden = each === found.schema ? undefined : this.#named(each, name);
      if (hidden !== undefined) return hidden;
    }
    return undefined;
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

  usesUnfenced(tables: readonly TableDescriptor[]): boolean {
    const fenced = tables.filter((table) => !isTemporary(table));
    const isFenced = ({ id }: Descriptor): boolean =>
      fenced.some(
        (table) => table.id === id || table.columns.some(({ type }) => embedsType(type, id)),
      );
    return (
      this.#types.values().some((each) => !isTemporary(each) && !isFenced(each)) ||
      tables.some((table) => isTemporary(table) && sharedTypeIds(table).length > 0)
    );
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
    if (known?.kind !== 'roles') throw new CatalogMiss({ kind: 'roles' }, this.#asOf);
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

  get defaultCollation(): Collation | undefined {
    return defaultCollationIn(this.#ctx.roles);
  }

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
    if (this.#extensions === undefined) throw new CatalogMiss({ kind: 'extensions' }, this.#asOf);
    return this.#extensions.find((each) => each.name === name)?.schema;
  }

  routines(schema: string | undefined, name: string): readonly RoutineDescriptor[] {
    this.#requireSchemaUsage(schema);
    const schemas = schema === undefined ? this.#schemasOfRoutine(name) : [schema];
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

  /**
   * Returns the search path from the first schema that has routines of this name. The node caches that resolution,
   * whereas a lookup in an earlier schema, such as "$user", would cost a round trip for every plan.
   */
  #schemasOfRoutine(name: string): readonly string[] {
    const { searchPath } = this.#ctx.settings.config;
    const path = pathOfRoutines(searchPath);
    if (path.length < searchPath.length) return path;
    const first = this.#named(undefined, keyName('routine', name));
    return first === undefined ? [] : path.slice(Math.max(0, path.indexOf(first.schema)));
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
        id < FIRST_OBJECT_ID
          ? undefined
          : yield* this.#with((catalog) => catalog.byId(id, 'query'));
      if (found !== undefined) this.dependOn(found);
      newest.push(typeOrArray(found, typeOid(type)) ?? type);
    }
    return newest;
  }

  hasSchema(schema: string): boolean {
    this.#hasLookedUp = true;
    const known = this.#schemas.get(schema);
    if (known === undefined) throw new CatalogMiss({ kind: 'schema', schema }, this.#asOf);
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
    throw new CatalogMiss({ kind: 'named', schema, name }, this.#asOf);
  }

  byId(id: number): Descriptor | undefined {
    this.#hasLookedUp = true;
    const key = String(id);
    if (this.#found.has(key)) return this.#found.get(key);
    const { catalogCache } = this.#ctx.shared;
    const known = this.#catalog?.isPrivate === true ? undefined : catalogCache.byId(id);
    if (known === undefined) throw new CatalogMiss({ kind: 'descriptor', id }, this.#asOf);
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
      const { clearCount } = catalogCache;
      const now = yield* this.#with((catalog) => catalog.newest.readByName(schema, name));
      if (now?.descriptor.id === known.id && now.descriptor.version === known.version) continue;
      isOld = true;
      for (const [key, each] of this.#found) if (each === known) this.#found.delete(key);
      catalogCache.forget(known.id);
      if (now !== undefined) catalogCache.putRead(now.descriptor, clearCount);
    }
    this.#fromCache.clear();
    for (const names of this.#namesByAsOf.values()) if (yield* names.revalidate()) isOld = true;
    return isOld;
  }

  *lookUp(miss: CatalogMiss): Steps<void> {
    const { entry, asOf } = miss;
    if (asOf !== undefined && asOf !== this.#asOf) return yield* this.at(asOf).lookUp(miss);
    switch (entry.kind) {
      case 'schema':
        this.#schemas.set(
          entry.schema,
          yield* this.#with((catalog) => catalog.entries.hasSchema(entry.schema)),
        );
        return;
      case 'extensions':
        this.#extensions = yield* this.#with((catalog) =>
          catalog.withoutReadSet(catalog.entries.extensions()),
        );
        return;
      case 'roles':
        yield* this.#with((catalog) => catalog.roles());
        return;
      case 'descriptor': {
        const known = yield* this.#with((catalog) => catalog.byId(entry.id, 'query'));
        this.#found.set(String(entry.id), known);
        if (known?.kind === 'table') yield* this.#lookUpSiblings(known);
        return;
      }
      case 'named': {
        const { schema, name } = entry;
        const schemas = schema === undefined ? this.#ctx.settings.config.searchPath : [schema];
        const cached = schemas.map((each) => this.#ctx.shared.catalogCache.byName(each, name));
        const found = yield* this.#with((catalog) => catalog.inPath(schemas, name, 'query'));
        // The search through the path may have ended at a cached descriptor, which can be stale.
        if (found !== undefined && this.#catalog?.isPrivate !== true && cached.includes(found))
          this.#fromCache.add(found);
        this.#found.set(`${schema ?? ''}\0${name}`, found);
      }
    }
  }

  /**
   * Prefetches all descendants of the table's parents. A planner that needs one child table is about to need the rest.
   */
  *#lookUpSiblings({ family }: TableDescriptor): Steps<void> {
    const byId = (id: number): Steps<Descriptor | undefined> =>
      this.#with((catalog) => catalog.byId(id, 'query'));
    for (const parentId of family?.parentIds ?? []) {
      const parent = yield* byId(parentId);
      if (parent?.kind !== 'table') continue;
      for (const [id, table] of yield* readDescendants(parent, byId)) {
        this.#found.getOrInsert(String(id), table);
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
