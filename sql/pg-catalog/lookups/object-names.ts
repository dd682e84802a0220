/**
 * Converts between OIDs and names for `regclass`, `regtype` and the other OID alias types. Also answers catalog
 * functions such as `pg_get_indexdef`.
 */
import type { Span } from '../../../base/span.ts';
import { prefixSpan } from '../../../base/span.ts';
import { indexPrefix } from '../../../base/kv/keyspace.ts';
import { SqlError, undefinedTable } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { parseExpression } from '../../parser/parse.ts';
import { foldCase } from '../../parser/lexer/scanner.ts';
import { quoteIdentifier, quoteLiteral, withPlainOperators } from '../../parser/print/print.ts';
import type {
  CatalogLookups,
  ObjectAddress,
  ObjectIdentity,
  StoredSpans,
  DeparseStyle,
} from '../../functions/catalog-lookups.ts';
import {
  REGCLASS,
  REGCOLLATION,
  REGCONFIG,
  REGDICTIONARY,
  REGNAMESPACE,
  REGOPER,
  REGOPERATOR,
  REGPROC,
  REGPROCEDURE,
  REGROLE,
  REGTYPE,
  typeOid,
} from '../../types/sql-type.ts';
import { displayName, typeOfOid } from '../../types/type-registry.ts';
import type {
  RelationDescriptor,
  IndexDescriptor,
  TableDescriptor,
} from '../../catalog/descriptors.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import {
  fullName,
  plainName,
  relationOfText,
  simpleNameOfText,
} from '../../parser/names/relation-names.ts';
import { NO_TYPES, resolveAnyType, writtenType } from '../../catalog/types/type-names.ts';
import type { FindType } from '../../catalog/catalog-names.ts';
import { permissionDenied } from '../../catalog/roles/denials.ts';
import { privilegesOfRole, roleNamed, roleWithOid } from '../../catalog/roles/role-privileges.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { userTypeName, namedPart } from '../../types/user-types.ts';
import { deparseDomainCheck, deparseList } from '../deparse/deparse-expressions.ts';
import { LruCache } from '../../../base/lru-cache.ts';
import { isSystemRelation } from '../../catalog/system/system-table.ts';
import { columnProperty, constraintText, indexText } from '../deparse/definition-texts.ts';
import { RoutineLookups } from './routine-lookups.ts';
import { triggerConstraintText } from '../deparse/trigger-texts.ts';
import type { CallingUser } from './privilege-lookups.ts';
import { PrivilegeLookups } from './privilege-lookups.ts';
import type { Relation, SchemaSnapshot } from '../schema-snapshot.ts';
import { isUpdatableColumn, updatableEvents } from './updatable.ts';
import { deparseView } from '../deparse/deparse-view.ts';
import { schemaOfOperatorClass } from '../rows/operator-class-rows.ts';
import { findAddress, identify } from './object-identities.ts';
import { SearchNames } from './search-names.ts';
import { PartitionLookups } from './partition-lookups.ts';
import { definitionOf } from '../../catalog/tables/table-kinds.ts';
import { columnGroupText, columnGroupWith } from '../deparse/statistics-texts.ts';
import { OperatorNames } from './operator-names.ts';
import { PublicationLookups } from './publication-lookups.ts';
import { isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';
import { systemCollations } from '../../catalog/types/collations.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Matches the schema part of a qualified name, quoted or not. */
const SCHEMA_PREFIX = /^\s*(?:"((?:[^"]|"")+)"|([^\s".(][^\s.(]*))\s*\./u;

const PARSED_TYPES_MAX = threshold('object-names.PARSED_TYPES_MAX', 32, 1);

export interface Naming {
  nameOf(oid: number): string | undefined;
  oidOf(text: string): number | undefined;
  missing(text: string): SqlError;
}

export class CatalogObjectNames implements CatalogLookups {
  readonly #schema: SchemaSnapshot;
  readonly #schemaVersion: string;
  readonly #path: readonly string[];
  readonly #namings: ReadonlyMap<number, Naming>;
  readonly privileges: PrivilegeLookups;
  readonly search: SearchNames;
  readonly partitions: PartitionLookups;
  readonly publications: PublicationLookups;
  readonly routines: RoutineLookups;
  readonly #operators: OperatorNames;
  readonly #user: CallingUser;
  /** The results of `typeOfText`, which is usually called with the same name for every row. */
  #parsedTypes: LruCache<string, SqlType> | undefined;

  /**
   * `searchPath` lists the schemas in which unqualified names are resolved. `today` is the current catalog, which
   * decides privileges even if `schema` is a historical snapshot.
   */
  constructor(
    schema: SchemaSnapshot,
    searchPath: readonly string[],
    user: CallingUser,
    today = schema,
    schemaVersion = '',
  ) {
    this.#schemaVersion = schemaVersion;
    this.#schema = schema;
    this.#user = user;
    this.partitions = new PartitionLookups(schema, (oid) => this.nameOf(REGCOLLATION.oid, oid));
    this.publications = new PublicationLookups(schema);
    this.privileges = new PrivilegeLookups(today, user, (...name) => this.oidOf(...name));
    this.#path = searchPath.includes('pg_catalog') ? searchPath : ['pg_catalog', ...searchPath];
    this.search = new SearchNames(schema, this.#path);
    this.routines = new RoutineLookups(schema, this.#path, this);
    this.#operators = new OperatorNames(schema, this.#path, this);
    this.#namings = new Map([
      [REGCLASS.oid, this.#relations()],
      [REGTYPE.oid, this.#types()],
      [REGPROC.oid, this.routines.byName],
      [REGPROCEDURE.oid, this.routines.bySignature],
      [REGOPER.oid, this.#operators.naming(false)],
      [REGOPERATOR.oid, this.#operators.naming(true)],
      [REGNAMESPACE.oid, this.#schemas()],
      [REGROLE.oid, this.#roles()],
      [REGCOLLATION.oid, this.#collations()],
      [REGCONFIG.oid, this.search.naming(REGCONFIG.oid)],
      [REGDICTIONARY.oid, this.search.naming(REGDICTIONARY.oid)],
    ]);
  }

  nameOf(type: number, oid: number): string {
    // `-` is the name of an operator, so it cannot also stand for no operator.
    if (oid === 0) return type === REGOPER.oid || type === REGOPERATOR.oid ? '0' : '-';
    return this.#namings.get(type)?.nameOf(oid) ?? String(oid);
  }

  withoutSearchPath(): CatalogObjectNames {
    return new CatalogObjectNames(this.#schema, [], this.#user);
  }

  oidOf(type: number, text: string): number {
    const found = this.find(type, text);
    if (found !== undefined) return found;
    throw this.#namings.get(type)?.missing(text) ?? notFound('object', text);
  }

  /** Resolves a name to an OID for the OID alias type `type`. Returns undefined if no such object exists. */
  find(type: number, text: string): number | undefined {
    if (text === '-') return 0;
    if (/^\d+$/.test(text)) return Number(text);
    const schema = SCHEMA_PREFIX.exec(text);
    const name = schema?.[1]?.replaceAll('""', '"') ?? (schema?.[2] && foldCase(schema[2]));
    const isInSchema = type !== REGNAMESPACE.oid && type !== REGROLE.oid;
    if (isInSchema && name !== undefined && this.#lacksUsage(name))
      throw permissionDenied('schema', name);
    return this.#namings.get(type)?.oidOf(text);
  }

  relation(text: string): Relation | undefined {
    const { schema, name } = relationOfText(text, this.#user.isConnectedTo);
    if (schema !== undefined && this.#lacksUsage(schema)) throw permissionDenied('schema', schema);
    return this.relationNamed(schema, name);
  }

  #lacksUsage(schema: string): boolean {
    const { roles, schemas } = this.#schema;
    const exists = schemas.some(({ name }) => name === schema);
    return exists && !privilegesOfRole(roles, this.#user.oid).canUse(schema);
  }

  relationNamed(schema: string | undefined, name: string): Relation | undefined {
    const schemas = schema === undefined ? this.#path : [schema];
    for (const each of schemas) {
      const found = this.#schema.named(each, name);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  isVisible(oid: number): boolean | null {
    const relation = this.#schema.relation(oid);
    if (relation !== undefined) return this.#isFound(relation);
    return this.#schema.composite(oid) === undefined ? null : this.isTypeVisible(oid);
  }

  #isFound(relation: Relation): boolean {
    return this.relationNamed(undefined, relation.name) === relation;
  }

  typeOfText(text: string): SqlType | undefined {
    const known = this.#parsedTypes?.get(text);
    if (known !== undefined) return known;
    const type = parseType(text, (schema, name) => {
      if (schema !== undefined && this.#lacksUsage(schema))
        throw permissionDenied('schema', schema);
      return this.#typeNamed(schema, name);
    });
    if (type !== undefined)
      (this.#parsedTypes ??= new LruCache(PARSED_TYPES_MAX.value)).set(text, type);
    return type;
  }

  typeWithOid(oid: number): SqlType | undefined {
    return this.#schema.type(oid) ?? typeOfOid(oid);
  }

  isTypeVisible(oid: number): boolean | null {
    const type = this.#schema.type(oid);
    if (type === undefined) return typeOfOid(oid) === undefined ? null : true;
    const made = userTypeName(namedPart(type));
    const found = made && this.#typeNamed(undefined, made.name);
    return found !== undefined && typeOid(found) === made?.oid;
  }

  isCollationVisible(oid: number): boolean | null {
    return isVisibleAmong(this.#allCollations(), oid, this.#path);
  }

  isOperatorClassVisible(oid: number): boolean | null {
    const schema = schemaOfOperatorClass(this.#schema, oid);
    return schema === undefined ? null : this.#path.includes(schema);
  }

  isOperatorVisible(oid: number): boolean | null {
    return this.#operators.isVisible(oid);
  }

  updatableEvents(oid: number, byTriggers: boolean): number {
    const relation = this.#descriptor(oid);
    return relation === undefined
      ? 0
      : updatableEvents(relation, (id) => this.#descriptor(id), byTriggers);
  }

  isUpdatableColumn(oid: number, column: number, byTriggers: boolean): boolean {
    const relation = this.#descriptor(oid);
    if (relation === undefined) return false;
    return isUpdatableColumn(relation, column, (id) => this.#descriptor(id), byTriggers);
  }

  #descriptor(oid: number): RelationDescriptor | undefined {
    const found = this.#schema.relation(oid);
    return found?.kind === 'index' ? undefined : found;
  }

  /** Returns the relation's quoted name, qualified with its schema unless the search path resolves to it. */
  relationDisplayName(relation: Relation): string {
    const name = quoteIdentifier(relation.name);
    return this.#isFound(relation) ? name : `${quoteIdentifier(relation.schema)}.${name}`;
  }

  /**
   * Prepares stored SQL for display. Stored SQL qualifies all sequence, type and function names, so this removes the
   * schemas that the search path makes unnecessary.
   */
  unqualifiedSql(sql: string): string {
    return this.#unqualifyNames(sql).replaceAll(
      /'((?:[^']|'')+)'::regclass/g,
      (whole, literal: string) => {
        const { schema, name } = relationOfText(literal.replaceAll("''", "'"));
        const relation = this.relationNamed(schema, name);
        return relation === undefined
          ? whole
          : `${quoteLiteral(this.relationDisplayName(relation))}::regclass`;
      },
    );
  }

  /** Removes the schema from type, function and operator names that the search path resolves without it. */
  #unqualifyNames(sql: string): string {
    const plain = withPlainOperators(sql, this.#path);
    return plain.replaceAll(LITERAL_OR_NAME, (whole, cast?: string, called?: string) => {
      if (called !== undefined) {
        const { schema = '', name } = relationOfText(called);
        // PostgreSQL 16 reserves this word, so a dump can call the function only with its schema.
        if (name === 'system_user') return whole;
        return this.routines.areAllIn(schema, name) ? quoteIdentifier(name) : whole;
      }
      if (cast === undefined) return whole;
      const { schema, name } = relationOfText(cast);
      const type = this.#typeNamed(schema, name);
      return type !== undefined && this.isTypeVisible(typeOid(type)) === true
        ? `::${displayName(type)}`
        : whole;
    });
  }

  expressionText(sql: string, oid: number, style: DeparseStyle): string {
    const relation = this.#schema.relation(oid);
    return this.unqualifiedSql(
      deparseList(sql, relation?.kind === 'table' ? relation : undefined, style),
    );
  }

  indexDefinition(oid: number, column: number, style: DeparseStyle): string | null {
    const relation = this.#schema.relation(oid);
    if (relation?.kind !== 'index') return null;
    const { table } = relation;
    const full = `${quoteIdentifier(table.schema)}.${quoteIdentifier(table.name)}`;
    const tableName = style.isPretty ? this.relationDisplayName(table) : full;
    const collationName = (id: number): string => this.nameOf(REGCOLLATION.oid, id);
    const how = { ...style, column, tableName, collationName, searchPath: this.#path };
    return this.#unqualifyNames(indexText(relation, how));
  }

  indexColumnHas(oid: number, column: number, property: string): boolean | null {
    const relation = this.#schema.relation(oid);
    const key = relation?.kind === 'index' ? relation.index.columns[column - 1] : undefined;
    const has = key === undefined ? null : columnProperty(key, property);
    return has && relation?.kind === 'index' && relation.index.method === undefined;
  }

  fileNodeOf(oid: number): number | null {
    const found = this.#schema.relation(oid);
    const relation = found?.kind === 'index' ? found.table : found;
    if (relation === undefined || relation.kind === 'view' || isSystemRelation(relation))
      return null;
    return relation.kind === 'table' && isPartitioned(relation) ? null : oid;
  }

  /** Returns the key spans that store a relation and its indexes. The primary index counts as the table's own data. */
  spansOf(oid: number): StoredSpans | null {
    const relation = this.#schema.relation(oid);
    if (relation === undefined) return null;
    if (relation.kind === 'index') {
      const { table, index } = relation;
      const isOwn = index !== table.primary && !isSystemRelation(table);
      return { own: isOwn ? [spanOf(table, index)] : [], indexes: [] };
    }
    if (relation.kind !== 'table' || isSystemRelation(relation)) return { own: [], indexes: [] };
    const { primary, indexes } = relation;
    return {
      own: [spanOf(relation, primary)],
      indexes: indexes.map((index) => spanOf(relation, index)),
    };
  }

  constraintDefinition(oid: number, style: DeparseStyle): string | null {
    const found = this.#schema.constraint(oid);
    if (found === undefined) {
      const made = [...this.#schema.triggers].find(
        ({ trigger }) => trigger.constraint?.oid === oid,
      );
      if (made !== undefined) return triggerConstraintText(made.trigger);
      const { type, check } = this.#schema.domainCheck(oid) ?? {};
      if (type?.domain === undefined || check === undefined) return null;
      return this.unqualifiedSql(deparseDomainCheck(type.domain.base, check, style));
    }
    const shown = (id: number): string => {
      const relation = this.#schema.relation(id);
      return relation === undefined ? String(id) : this.relationDisplayName(relation);
    };
    const collationName = (id: number): string => this.nameOf(REGCOLLATION.oid, id);
    const how = { ...style, shown, collationName, searchPath: this.#path };
    return this.unqualifiedSql(constraintText(this.#schema, found, how));
  }

  statisticsDefinition(oid: number, isWhole: boolean): string | null {
    const found = columnGroupWith(this.#schema.tables, oid);
    if (found === undefined) return null;
    const { table, group } = found;
    return columnGroupText(table, group, isWhole ? this.nameOf(REGCLASS.oid, table.id) : undefined);
  }

  isStatisticsVisible(oid: number): boolean | null {
    const all = this.#schema.tables.flatMap(({ schema, traits }) =>
      (traits?.columnGroups ?? []).map((group) => ({ oid: group.oid, schema, name: group.name })),
    );
    return isVisibleAmong(all, oid, this.#path);
  }

  viewDefinition(oid: number): string | null {
    const view = definitionOf(this.#descriptor(oid));
    if (view === undefined) return null;
    return ` ${deparseView(view, (id) => this.#schema.descriptor(id))};`;
  }

  ruleDefinition(oid: number, isPretty: boolean): string | null {
    const view = this.#schema.withoutIndexes.find((each) => definitionOf(each)?.ruleOid === oid);
    if (view === undefined) return null;
    const name = isPretty ? this.relationDisplayName(view) : fullName(view);
    return `CREATE RULE "_RETURN" AS\n    ON SELECT TO ${name} DO INSTEAD ${this.viewDefinition(view.id)}`;
  }

  schemaVersion(): string {
    return this.#schemaVersion;
  }

  identify(address: ObjectAddress): ObjectIdentity | undefined {
    return identify(this.#schema, this, address);
  }

  addressOf(kind: string, names: readonly string[], args: readonly string[]): ObjectAddress {
    return findAddress(this.#schema, this, { kind, names, args });
  }

  comment(catalog: string | undefined, object: number, column: number): string | null {
    return this.#schema.comment(catalog, object, column) ?? null;
  }

  #relations(): Naming {
    return {
      nameOf: (oid) => {
        const relation = this.#schema.relation(oid);
        if (relation !== undefined) return this.relationDisplayName(relation);
        return this.#schema.composite(oid) && this.nameOf(REGTYPE.oid, oid);
      },
      oidOf: (text) => this.relation(text)?.id ?? this.#compositeNamed(text),
      missing: (text) => undefinedTable(plainName(text)),
    };
  }

  #types(): Naming {
    const schema = this.#schema;
    return {
      ...TYPES,
      nameOf: (oid) => {
        const type = schema.type(oid);
        if (type === undefined) return TYPES.nameOf(oid);
        return this.isTypeVisible(oid) === true ? displayName(type) : writtenType(type);
      },
      oidOf: (text) => typeNamed(text, (...name) => this.#typeNamed(...name)),
    };
  }

  #typeNamed(schema: string | undefined, name: string): SqlType | undefined {
    for (const each of schema === undefined ? this.#path : [schema]) {
      const found = this.#schema.typeNamed(each, name);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  #compositeNamed(text: string): number | undefined {
    const { schema, name } = relationOfText(text);
    return this.#schema.composite(this.#typeNamed(schema, name)?.oid ?? 0)?.id;
  }

  #roles(): Naming {
    const { roles } = this.#schema;
    return {
      nameOf: (oid) => quotedName(roleWithOid(roles, oid)?.name),
      oidOf: (text) => roleNamed(roles, simpleNameOfText(text))?.oid,
      missing: (text) => notFound('role', plainName(text)),
    };
  }

  #allCollations(): readonly SchemaObject[] {
    const made = this.#schema.collations.map(({ id, schema, name }) => ({ oid: id, schema, name }));
    return [...systemCollations().values(), ...made];
  }

  #collations(): Naming {
    return {
      nameOf: (oid) => {
        const found = this.#allCollations().find((each) => each.oid === oid);
        if (found === undefined) return undefined;
        const prefix =
          this.isCollationVisible(oid) === true ? '' : `${quoteIdentifier(found.schema)}.`;
        return prefix + quoteIdentifier(found.name);
      },
      oidOf: (text) => {
        const { schema, name } = relationOfText(text);
        return firstInPath(
          this.#allCollations(),
          name,
          schema === undefined ? this.#path : [schema],
        )?.oid;
      },
      missing: (text) =>
        new SqlError('42704', `collation "${plainName(text)}" for encoding "UTF8" does not exist`),
    };
  }

  #schemas(): Naming {
    const { schemas } = this.#schema;
    return {
      nameOf: (oid) => quotedName(schemas.find((schema) => schema.oid === oid)?.name),
      oidOf: (text) => {
        const name = simpleNameOfText(text);
        return schemas.find((schema) => schema.name === name)?.oid;
      },
      missing: (text) =>
        new SqlError(SQLSTATE.INVALID_SCHEMA_NAME, `schema "${plainName(text)}" does not exist`),
    };
  }
}

const FULL_NAME = /(?:"(?:[^"]|"")+"|\b[a-z_]\w*)\.(?:"(?:[^"]|"")+"|[a-z_]\w*)/.source;
/** Matches a string literal, a qualified type name after `::`, or a qualified function name. */
const LITERAL_OR_NAME = new RegExp(`'(?:[^']|'')*'|::(${FULL_NAME})|(${FULL_NAME})(?=\\()`, 'g');

const TYPES: Naming = {
  nameOf: (oid) => {
    const type = typeOfOid(oid);
    return type === undefined ? undefined : displayName(type);
  },
  oidOf: (text) => typeNamed(text, NO_TYPES),
  missing: (text) => notFound('type', text),
};

function typeNamed(text: string, find: FindType): number | undefined {
  const type = parseType(text, find);
  return type && typeOid(type);
}

function parseType(text: string, find: FindType): SqlType | undefined {
  const parsed = parseExpression(`NULL::${text}`);
  if (parsed.kind !== 'cast') return undefined;
  try {
    return resolveAnyType(parsed.type, find);
  } catch (error) {
    const states: readonly string[] = [SQLSTATE.UNDEFINED_OBJECT, SQLSTATE.FEATURE_NOT_SUPPORTED];
    if (error instanceof SqlError && states.includes(error.sqlState)) return undefined;
    throw error;
  }
}

function spanOf(table: TableDescriptor, index: IndexDescriptor): Span {
  return prefixSpan(indexPrefix(storageIdOf(table), index.id));
}

function quotedName(name: string | undefined): string | undefined {
  return name === undefined ? undefined : quoteIdentifier(name);
}

function notFound(what: string, name: string): SqlError {
  return new SqlError(SQLSTATE.UNDEFINED_OBJECT, `${what} "${name}" does not exist`);
}

interface SchemaObject {
  readonly oid: number;
  readonly schema: string;
  readonly name: string;
}

function firstInPath(
  all: readonly SchemaObject[],
  name: string,
  path: readonly string[],
): SchemaObject | undefined {
  const named = all.filter((each) => each.name === name);
  return path.flatMap((schema) => named.filter((each) => each.schema === schema))[0];
}

/** Returns whether the search path finds an object by its unqualified name, or null if no object has this OID. */
function isVisibleAmong(
  all: readonly SchemaObject[],
  oid: number,
  path: readonly string[],
): boolean | null {
  const object = all.find((each) => each.oid === oid);
  return object === undefined ? null : firstInPath(all, object.name, path) === object;
}
