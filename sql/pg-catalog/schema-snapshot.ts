/**
 * An immutable snapshot of the whole catalog, with lookups by OID and by name. The tables of `pg_catalog` are built
 * from it. A snapshot is derived from an earlier one and shares its unchanged parts, so the cost of a new version
 * depends on the objects that changed.
 */
import { must } from '../../base/assert.ts';
import type {
  CheckDescriptor,
  ColumnDescriptor,
  CollationDescriptor,
  Descriptor,
  ForeignKeyDescriptor,
  IndexDescriptor,
  RelationDescriptor,
  TableDescriptor,
  TypeDescriptor,
  ViewDescriptor,
} from '../catalog/descriptors.ts';
import { asRelation } from '../catalog/descriptors.ts';
import type { RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import { INITIAL_ROLES, ROLES_ID } from '../catalog/roles/roles-descriptor.ts';
import type { RoutineDescriptor, TriggerDescriptor } from '../catalog/routines/routines.ts';
import type { ServerVersion } from '../catalog/system/server-version.ts';
import { notNullConstraints } from '../catalog/tables/not-null.ts';
import { typeOfDescriptor, typeOrArray } from '../catalog/types/row-types.ts';
import type { SearchDescriptor } from '../catalog/types/search-objects.ts';
import { isSearchObject } from '../catalog/types/search-objects.ts';
import { CLASS, classOf } from '../catalog/system/oids.ts';
import { isSystemRelation, systemRelations } from '../catalog/system/system-table.ts';
import {
  TEMPORARY_SCHEMA_DISPLAY_NAME,
  TEMPORARY_SCHEMA,
} from '../catalog/temporary/temporary-ids.ts';
import type {
  CatalogComment,
  ExtensionEntry,
  SchemaEntry,
} from '../catalog/store/catalog-entries.ts';
import { withBuiltInSchemas } from '../catalog/store/catalog-entries.ts';
import { enumOidOf } from '../types/enumeration.ts';
import type { SqlType, DomainCheck } from '../types/sql-type.ts';
import { typeOid } from '../types/sql-type.ts';
import type { ObjectComment } from './comments.ts';
import { commentsIn, listedComments } from './comments.ts';
import type { DescriptorChange } from './descriptor-index.ts';
import { DescriptorIndex } from './descriptor-index.ts';
import { LayeredMap } from './layered-map.ts';
import { ANY_OBJECT, mentionedIds } from './mentioned-objects.ts';
import { haveSameKeys } from './referenced-keys.ts';
import { indexesOf } from './table-parts.ts';
import type { IntrospectedKinds } from './introspection.ts';
import type { PublicationDescriptor } from '../catalog/publications.ts';

/** An object that has a row in `pg_class`, which includes indexes. */
export type Relation = RelationDescriptor | TableIndex;

export interface TableIndex {
  readonly kind: 'index';
  readonly id: number;
  readonly schema: string;
  readonly name: string;
  readonly table: TableDescriptor;
  readonly index: IndexDescriptor;
}

/** A constraint and its table. Exactly one of `check`, `key`, `foreignKey` and `notNull` is set. */
export interface TableConstraint {
  readonly table: TableDescriptor;
  readonly check?: CheckDescriptor;
  readonly key?: IndexDescriptor;
  readonly foreignKey?: ForeignKeyDescriptor;
  readonly notNull?: ColumnDescriptor;
}

export interface TableColumn {
  readonly table: TableDescriptor;
  readonly column: ColumnDescriptor;
}

export interface RelationTrigger {
  readonly relation: TableDescriptor | ViewDescriptor;
  readonly trigger: TriggerDescriptor;
}

/** The parts of the catalog that are not descriptors. */
export interface CatalogLists {
  readonly schemas: readonly SchemaEntry[];
  readonly extensions: readonly ExtensionEntry[];
  /** Comments on objects that have no descriptor to store them in. */
  readonly comments: readonly CatalogComment[];
}

/** Everything except the relations. Snapshots that differ only in their relations share this object. */
interface NonRelations {
  readonly lists: CatalogLists;
  readonly roles: RolesDescriptor;
  readonly descriptors: readonly Descriptor[];
  readonly schemas: readonly SchemaEntry[];
  readonly schemaOids: ReadonlyMap<string, number>;
  readonly comments: readonly ObjectComment[];
}

interface Indexes {
  readonly relations: DescriptorIndex<number, Relation>;
  readonly relationsByName: DescriptorIndex<string, Relation>;
  readonly typesByName: DescriptorIndex<string, TypeDescriptor>;
  readonly routinesByName: DescriptorIndex<string, RoutineDescriptor>;
  readonly triggers: DescriptorIndex<number, RelationTrigger>;
  readonly constraints: DescriptorIndex<number, TableConstraint>;
  readonly comments: DescriptorIndex<number, ObjectComment>;
  /** The ids of the tables that have a foreign key to a table, by that table's id. */
  readonly referencing: DescriptorIndex<number, number>;
  /** The inverse of `mentionedIds`. */
  readonly mentioning: DescriptorIndex<number, number>;
}

function emptyIndexes(kinds: IntrospectedKinds, version: ServerVersion): Indexes {
  return {
    relations: new DescriptorIndex((of) => relationsIn(of).map((each) => [each.id, each])),
    relationsByName: new DescriptorIndex((of) => relationsIn(of).map(byName)),
    typesByName: new DescriptorIndex((of) => (of.kind === 'type' ? [byName(of)] : [])),
    routinesByName: new DescriptorIndex((of) =>
      of.kind === 'routine' && classOf(of) === CLASS.function ? [byName(of)] : [],
    ),
    triggers: new DescriptorIndex(triggersOf),
    constraints: new DescriptorIndex((of) =>
      of.kind === 'table' ? constraintsOf(of, version) : [],
    ),
    comments: new DescriptorIndex((of) => commentsIn(kinds, of).map((each) => [each.object, each])),
    referencing: new DescriptorIndex((of) => referencedIds(of).map((id) => [id, of.id])),
    mentioning: new DescriptorIndex((of) => mentionedIds(of).map((id) => [id, of.id])),
  };
}

export class SchemaSnapshot {
  /** Identifies this snapshot in caches, without keeping it in memory. */
  readonly identity = {};
  readonly kinds: IntrospectedKinds;
  readonly version: ServerVersion;
  readonly nonRelations: NonRelations;
  readonly roles: RolesDescriptor;
  /** Includes the system relations. */
  readonly #byId: LayeredMap<number, Descriptor>;
  readonly #indexes: Indexes;
  #sorted: readonly Descriptor[] | undefined;

  private constructor(
    { kinds, version }: Pick<SchemaSnapshot, 'kinds' | 'version'>,
    byId: LayeredMap<number, Descriptor>,
    indexes: Indexes,
    rest: NonRelations,
  ) {
    this.kinds = kinds;
    this.version = version;
    this.#byId = byId;
    this.#indexes = indexes;
    this.nonRelations = rest;
    this.roles = rest.roles;
  }

  /** Returns the snapshot of a database that has only the built-in objects. */
  static initial(kinds: IntrospectedKinds, version: ServerVersion = 15): SchemaSnapshot {
    return new SchemaSnapshot(
      { kinds, version },
      new LayeredMap(),
      emptyIndexes(kinds, version),
      nonRelationsOf({ schemas: [], extensions: [], comments: [] }),
    ).with(new Map(systemRelations(version).map((each) => [each.id, each])));
  }

  /** Returns a snapshot with these descriptors replaced, by id. An undefined descriptor drops the object. */
  with(
    descriptors: ReadonlyMap<number, Descriptor | undefined>,
    lists = this.nonRelations.lists,
  ): SchemaSnapshot {
    // The roles descriptor has the id of the table `pg_authid`, so it is kept apart.
    const objects = new Map([...descriptors].filter(([, each]) => each?.kind !== 'roles'));
    const changes = [...objects].map(([id, after]) => ({ before: this.#byId.get(id), after }));
    const indexes = Object.fromEntries(
      Object.entries(this.#indexes).map(([name, index]: [string, Indexes[keyof Indexes]]) => {
        return [name, index.with(changes)];
      }),
    ) as unknown as Indexes;
    const rest = changedNonRelations(this.nonRelations, changes, lists);
    const roles = descriptors.get(ROLES_ID);
    const withRoles = roles?.kind === 'roles' ? { ...rest, roles } : rest;
    return new SchemaSnapshot(this, this.#byId.with(objects), indexes, withRoles);
  }

  /** Returns the ids of the objects whose system catalog rows may differ between the two snapshots. */
  idsAffectedSince(other: SchemaSnapshot | undefined): Iterable<number> {
    if (other?.roles !== this.roles || other.schemas !== this.schemas) {
      return new Set([...this.#byId.keys(), ...(other === undefined ? [] : other.#byId.keys())]);
    }
    const { mentioning, referencing } = this.#indexes;
    const ids = new Set(mentioning.all(ANY_OBJECT));
    for (const id of this.#byId.keysThatDiffer(other.#byId)) {
      ids.add(id);
      for (const each of mentioning.all(id)) ids.add(each);
      const versions = [other.#byId.get(id), this.#byId.get(id)] as const;
      if (referencing.get(id) !== undefined && !haveSameKeys(...versions))
        for (const each of referencing.all(id)) ids.add(each);
      for (const version of versions) {
        if (version === undefined) continue;
        for (const each of [...referencedIds(version), ...this.#arrayNameRivals(version)])
          ids.add(each);
      }
    }
    return ids;
  }

  /** Returns the ids of the types whose array type may have to avoid this name. For example, `_a` is avoided by `a`. */
  *#arrayNameRivals({ schema, name }: Descriptor): Iterable<number> {
    for (let at = 1; name[at - 1] === '_'; at++) {
      const key = `${schema}\0${name.slice(at)}`;
      const { typesByName, relationsByName } = this.#indexes;
      for (const { id } of [...typesByName.all(key), ...relationsByName.all(key)]) yield id;
    }
  }

  get schemas(): readonly SchemaEntry[] {
    return this.nonRelations.schemas;
  }

  get extensions(): readonly ExtensionEntry[] {
    return this.nonRelations.lists.extensions;
  }

  get types(): readonly TypeDescriptor[] {
    return this.nonRelations.descriptors.filter((each) => each.kind === 'type');
  }

  get collations(): readonly CollationDescriptor[] {
    return this.nonRelations.descriptors.filter((each) => each.kind === 'collation');
  }

  get publications(): readonly PublicationDescriptor[] {
    return this.nonRelations.descriptors.filter((each) => each.kind === 'publication');
  }

  get searchObjects(): readonly SearchDescriptor[] {
    return this.nonRelations.descriptors.filter(isSearchObject);
  }

  /** User-defined functions, procedures, aggregates, operators and casts. */
  get routines(): readonly RoutineDescriptor[] {
    return this.nonRelations.descriptors.filter((each) => each.kind === 'routine');
  }

  /** All descriptors except the roles and the system relations, sorted by id. */
  get descriptors(): readonly Descriptor[] {
    this.#sorted ??= this.#byId
      .keys()
      .sort((a, b) => a - b)
      .map((id) => must(this.#byId.get(id)))
      .filter((each) => asRelation(each) === undefined || !isSystemRelation(each));
    return this.#sorted;
  }

  get withoutIndexes(): readonly RelationDescriptor[] {
    return [
      ...systemRelations(this.version),
      ...this.descriptors.flatMap((each) => asRelation(each) ?? []),
    ];
  }

  /** Returns the OIDs of all rows of `pg_class` in ascending order. */
  classOids(): number[] {
    const composites = this.types.filter(({ attributes }) => attributes !== undefined);
    const all = [...this.withoutIndexes.flatMap(withIndexes), ...composites];
    return [...new Set(all.map(({ id }) => id))].sort((a, b) => a - b);
  }

  get tables(): readonly TableDescriptor[] {
    return this.withoutIndexes.filter((relation) => relation.kind === 'table');
  }

  /** Returns the descriptor of a relation, type, collation, text search object or routine. */
  descriptor(id: number): Descriptor | undefined {
    const found = this.#byId.get(id);
    return found?.kind === 'overloads' ? undefined : found;
  }

  relation(oid: number): Relation | undefined {
    return this.#indexes.relations.get(oid);
  }

  named(schema: string, name: string): Relation | undefined {
    return this.#indexes.relationsByName.get(
      `${schema === TEMPORARY_SCHEMA_DISPLAY_NAME ? TEMPORARY_SCHEMA : schema}\0${name}`,
    );
  }

  /** Returns the user-defined type with this OID, or undefined for a built-in or unknown OID. */
  type(oid: number): SqlType | undefined {
    return typeOrArray(this.descriptor(enumOidOf(oid)), oid);
  }

  /**
   * Returns the current version of a type. A routine stores its types under the names that they had when it was
   * created.
   */
  currentType(type: SqlType): SqlType {
    return this.type(typeOid(type)) ?? type;
  }

  typeNamed(schema: string, name: string): SqlType | undefined {
    const found = this.#indexes.typesByName.get(`${schema}\0${name}`) ?? this.named(schema, name);
    return found?.kind === 'index' ? undefined : typeOfDescriptor(found);
  }

  /** Returns the functions, procedures and aggregates with this name, but no operators or casts. */
  routinesNamed(schema: string, name: string): readonly RoutineDescriptor[] {
    const home = schema === TEMPORARY_SCHEMA_DISPLAY_NAME ? TEMPORARY_SCHEMA : schema;
    return this.#indexes.routinesByName.all(`${home}\0${name}`);
  }

  get triggers(): Iterable<RelationTrigger> {
    return this.descriptors.flatMap(triggersOf).map(([, trigger]) => trigger);
  }

  trigger(oid: number): RelationTrigger | undefined {
    return this.#indexes.triggers.get(oid);
  }

  /** Returns the composite type with this OID, which is also its OID in `pg_class`. */
  composite(oid: number): TypeDescriptor | undefined {
    const found = this.descriptor(oid);
    return found?.kind === 'type' && found.attributes !== undefined ? found : undefined;
  }

  domainCheck(
    oid: number,
  ): { readonly type: TypeDescriptor; readonly check: DomainCheck } | undefined {
    for (const type of this.types) {
      const check = type.domain?.checks.find((each) => each.oid === oid);
      if (check !== undefined) return { type, check };
    }
    return undefined;
  }

  constraint(oid: number): TableConstraint | undefined {
    return this.#indexes.constraints.get(oid);
  }

  /** Returns the column whose default expression has this OID. */
  default(oid: number): TableColumn | undefined {
    for (const table of this.tables) {
      const column = table.columns.find(({ defaultOid }) => defaultOid === oid);
      if (column !== undefined) return { table, column };
    }
    return undefined;
  }

  /**
   * Returns the comment on an object or column. `catalog` names the system catalog that contains the object, or is
   * undefined to match any catalog.
   */
  comment(catalog: string | undefined, object: number, column: number): string | undefined {
    const wanted = catalog === undefined ? undefined : this.named('pg_catalog', catalog)?.id;
    const listed = this.nonRelations.comments.filter((each) => each.object === object);
    const found = [...this.#indexes.comments.all(object), ...listed].find((each) => {
      return each.column === column && (catalog === undefined || each.catalog === wanted);
    });
    return found?.text;
  }

  isReferenced({ id }: RelationDescriptor): boolean {
    return this.#indexes.referencing.get(id) !== undefined;
  }

  /** Returns a schema's OID, or 0 if the schema does not exist. */
  schemaOid(name: string): number {
    const shown = name === TEMPORARY_SCHEMA ? TEMPORARY_SCHEMA_DISPLAY_NAME : name;
    return this.nonRelations.schemaOids.get(shown) ?? 0;
  }
}

function nonRelationsOf(lists: CatalogLists): NonRelations {
  const schemas = withBuiltInSchemas(lists.schemas);
  const schemaOids = new Map(schemas.map(({ name, oid }) => [name, oid]));
  const comments = listedComments(schemas, lists.comments);
  return { lists, roles: INITIAL_ROLES, descriptors: [], schemas, schemaOids, comments };
}

function changedNonRelations(
  from: NonRelations,
  changes: readonly DescriptorChange[],
  lists: CatalogLists,
): NonRelations {
  const isOther = (each: Descriptor | undefined): each is Descriptor =>
    each !== undefined && asRelation(each) === undefined;
  const removed = new Set(changes.map(({ before }) => before).filter(isOther));
  const added = changes.map(({ after }) => after).filter(isOther);
  if (removed.size + added.length === 0 && lists === from.lists) return from;
  const kept = from.descriptors.filter((each) => !removed.has(each));
  const descriptors = [...kept, ...added].sort((a, b) => a.id - b.id);
  return {
    ...(lists === from.lists ? from : nonRelationsOf(lists)),
    roles: from.roles,
    descriptors,
  };
}

function byName<T extends { readonly schema: string; readonly name: string }>(of: T): [string, T] {
  return [`${of.schema}\0${of.name}`, of];
}

function relationsIn(descriptor: Descriptor): readonly Relation[] {
  const relation = asRelation(descriptor);
  return relation === undefined ? [] : withIndexes(relation);
}

function referencedIds(descriptor: Descriptor): number[] {
  return descriptor.kind === 'table'
    ? descriptor.foreignKeys.map((key) => key.referencedTableId)
    : [];
}

function constraintsOf(
  table: TableDescriptor,
  version: ServerVersion,
): (readonly [number, TableConstraint])[] {
  const keys = indexesOf(table).filter((index) => index.isConstraint);
  const notNulls = version === 15 ? [] : notNullConstraints(table);
  return [
    ...notNulls.map(({ oid, column }) => [oid, { table, notNull: column }] as const),
    ...table.checks.map((check) => [check.oid ?? 0, { table, check }] as const),
    ...keys.map((key) => [key.constraintOid ?? 0, { table, key }] as const),
    ...table.foreignKeys.map((foreignKey) => [foreignKey.oid ?? 0, { table, foreignKey }] as const),
  ];
}

function triggersOf(relation: Descriptor): (readonly [number, RelationTrigger])[] {
  if (relation.kind !== 'table' && relation.kind !== 'view') return [];
  return (relation.triggers ?? []).map((trigger) => [trigger.oid, { relation, trigger }]);
}

const relationsOf = new WeakMap<RelationDescriptor, readonly Relation[]>();

/**
 * Returns a relation followed by its indexes. The result is cached, so the same descriptor always gives the same
 * objects.
 */
export function withIndexes(descriptor: RelationDescriptor): readonly Relation[] {
  let relations = relationsOf.get(descriptor);
  if (relations === undefined) {
    relations =
      descriptor.kind === 'table' ? [descriptor, ...tableIndexes(descriptor)] : [descriptor];
    relationsOf.set(descriptor, relations);
  }
  return relations;
}

function tableIndexes(table: TableDescriptor): readonly TableIndex[] {
  const { schema } = table;
  return indexesOf(table).map((index) => {
    return { kind: 'index', id: index.oid ?? 0, schema, name: index.name, table, index };
  });
}
