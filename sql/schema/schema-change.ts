/**
 * Schema changes are ordinary writes of an ordinary transaction: descriptors, names and fences go with its commit or
 * its rollback, and its own later statements see them at once (docs/protocol.md, schema changes). Here is what all changes share:
 * names and ids, reading what is to be changed, writing the new version with its fence. What each statement does is in
 * `create-table.ts`, `alter-table.ts` and `drop-objects.ts`; rows are changed through `SchemaRows`.
 */
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import type { SessionTxn, LockOptions, NewFence, NodeInfo } from '../../src/kv/kv-client.ts';
import { SqlError, notSupported, undefinedTable } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { SqlState } from '../errors/sqlstate.ts';
import type { ResetVariable, SetVariable } from '../parser/ast-statement.ts';
import type { Expr, QualifiedName, Query, TypeName } from '../parser/ast.ts';
import type { Datum } from '../types/datum.ts';
import { keepsLabels } from '../types/enumeration.ts';
import type { SqlType } from '../types/sql-type.ts';
import { sameType } from '../types/sql-type.ts';
import type { CatalogNames } from '../catalog/catalog-names.ts';
import { databaseWithOid, rolesIn } from '../catalog/roles/databases.ts';
import { garbageKey } from '../catalog/catalog-keys.ts';
import type { NameEntry } from '../catalog/descriptor-codec.ts';
import { encodeGarbage } from '../catalog/descriptor-codec.ts';
import type {
  CheckDescriptor,
  CollationDescriptor,
  ColumnDescriptor,
  RelationDescriptor,
  ForeignKeyDescriptor,
  IndexDescriptor,
  IndexExpression,
  Ownable,
  PolicyCondition,
  SequenceDescriptor,
  SequenceValue,
  TableDescriptor,
  TypeDescriptor,
  ViewColumn,
  ViewDescriptor,
  ViewUse,
} from '../catalog/descriptors.ts';
import {
  asRelation,
  collationKeyName,
  ownedSequenceIds,
  owning,
  typeKeyName,
} from '../catalog/descriptors.ts';
import type { TableStatistics } from '../catalog/statistics.ts';
import { TableBuilder } from '../catalog/table-builder.ts';
import type { NamedBuild } from './index-build.ts';
import type { ObjectIds } from './object-ids.ts';
import { withOids } from '../catalog/part-oids.ts';
import type { FindType } from '../catalog/catalog-names.ts';
import { NO_TYPES, isBuiltInType } from '../catalog/type-names.ts';
import { mustHave } from '../binder/access-log.ts';
import { notOwner, permissionDenied } from '../catalog/roles/denials.ts';
import type { Rights } from '../catalog/roles/rights.ts';
import { ownedObject, rightsOf } from '../catalog/roles/rights.ts';
import { readByPolicies } from '../catalog/held-by-policies.ts';
import type { RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import { BOOTSTRAP, FIRST_ROLES, ROLES_ID } from '../catalog/roles/roles-descriptor.ts';
import type { TxnCatalog } from '../catalog/txn-catalog.ts';
import { typeOfDescriptor } from '../catalog/row-types.ts';
import { systemRelationInPath } from '../catalog/system/system-table.ts';
import { tellHolders } from './type-holders.ts';
import type { Member } from '../catalog/family-tree.ts';
import { TEMPORARY_SCHEMA, isTemporary } from '../catalog/temporary/temporary-ids.ts';
import { mustStay } from '../catalog/temporary/kept-apart.ts';
import { definitionOf, kindOf, materializedOf } from '../catalog/table-kinds.ts';
import type { OverloadsDescriptor, RoutineDescriptor } from '../catalog/routines.ts';
import { usedByTrigger } from '../catalog/routines.ts';
import type { CreateTrigger } from '../parser/ast-routine.ts';
import type { SearchDescriptor, TableNaming } from '../catalog/search-objects.ts';
import { changeCopies, forgetCopies } from './table-copies.ts';

/** Changes of a table's rows that go with a change of its schema, within the transaction. */
export interface SchemaRows {
  /** Writes the entries of a new index; 23505 if it is unique and the rows are not. */
  fillIndex(table: TableDescriptor, index: IndexDescriptor): Steps<void>;
  /** Writes all rows of `from`, as `change` makes them, into the primary and other indexes of `to`. */
  rewrite(
    from: TableDescriptor,
    to: TableDescriptor,
    change: (row: readonly Datum[]) => Datum[],
    /** False: `change` leaves the values of all columns as they are. */
    isConverting: boolean,
  ): Steps<void>;
  /** Throws if a row violates the constraint: 23502, 23514. */
  verifyNotNull(table: TableDescriptor, column: ColumnDescriptor): Steps<void>;
  verifyCheck(table: TableDescriptor, check: CheckDescriptor): Steps<void>;
  /** Shows each value of a column to `verify`. */
  verifyColumn(
    table: TableDescriptor,
    ordinal: number,
    verify: (value: Datum) => void,
  ): Steps<void>;
  /** 23503 for a row that refers to none of `referenced`. */
  verifyForeignKey(
    table: TableDescriptor,
    key: ForeignKeyDescriptor,
    referenced: TableDescriptor,
    tree?: Member,
  ): Steps<void>;
  holdsOfAll(table: TableDescriptor, holds: (row: readonly Datum[]) => boolean): Steps<boolean>;
  isEmpty(table: TableDescriptor): Steps<boolean>;
  /** Whether its rows are too many to keep writers waiting while they are gone through. */
  isLarge(table: TableDescriptor): Steps<boolean>;
  /** Undefined: there are no rows to go by. */
  statistics(table: TableDescriptor): Steps<TableStatistics | undefined>;
}

/** Expressions of a schema statement, checked and turned into what the catalog keeps. */
export interface SchemaExpressions {
  /** A default for a column: text that gives the column's type; `named`: the types of the catalog in it. */
  defaultSql(expr: Expr, column: string, type: SqlType, named?: readonly SqlType[]): string;
  checkSql(expr: Expr, table: TableDescriptor): string;
  generatedSql(expr: Expr, table: TableDescriptor, column: ColumnDescriptor): string;
  /** 42P17 for what is not the same at all times. */
  indexExpression(expr: Expr, table: TableNaming): IndexExpression;
  indexCondition(expr: Expr, table: TableDescriptor): string;
  /** The table once a type within it is another, with expressions that say the same as before. */
  withType(
    table: TableDescriptor,
    before: SqlType,
    after: SqlType,
  ): Pick<TableDescriptor, 'columns' | 'checks' | 'indexes'>;
  /** The columns that a check mentions. */
  columnsOf(expr: Expr): readonly string[];
  /** The value of a default that does not depend on the moment; undefined otherwise. */
  constantOf(sql: string, type: SqlType, named?: readonly SqlType[]): Datum | undefined;
  /** A default that is computed for each row; it may ask to wait (`EvaluationWait`). */
  valueOf(sql: string, type: SqlType, named?: readonly SqlType[]): () => Datum;
  /** Throws for a value that a domain within the type does not allow. */
  valueCheck(type: SqlType): (value: Datum) => void;
  /** Throws `CatalogMiss` for what `names` does not know yet. */
  view(query: Query, names: CatalogNames): BoundView;
  /** Likewise. */
  triggerCondition(
    expr: Expr,
    table: TableDescriptor,
    trigger: CreateTrigger,
    names: CatalogNames,
  ): PolicyCondition;
  /** Likewise. */
  policyCondition(expr: Expr, table: TableDescriptor, names: CatalogNames): PolicyCondition;
  /** A conversion of a column's values: `USING expr`, or the assignment cast. */
  conversion(
    table: TableDescriptor,
    column: ColumnDescriptor,
    type: SqlType,
    using: Expr | undefined,
  ): (row: readonly Datum[]) => Datum;
}

/** The query of a view, with all its names as they are meant. */
export interface BoundView {
  readonly columns: readonly ViewColumn[];
  readonly query: Query;
  readonly uses: readonly ViewUse[];
}

/** As messages name it. */
interface Shown {
  readonly kind: string;
  readonly name: string;
}

/** Whose rights a statement has. */
export interface ActingUser {
  readonly oid: number;
  /** Of who has logged in, or has become so by SET SESSION AUTHORIZATION. */
  readonly sessionOid: number;
  /** As the client has called itself, whether there is such a role or not. */
  readonly login: string;
}

export interface SchemaPorts {
  readonly catalog: TxnCatalog;
  readonly txn: SessionTxn;
  readonly lock: LockOptions;
  /** Schemas in which an unqualified name is looked for; the first is where objects are created. */
  readonly searchPath: readonly string[];
  /** Without the temporary schema, unless the setting names it. Missing: the same. */
  readonly namedPath?: readonly string[];
  readonly rows: SchemaRows;
  readonly expressions: SchemaExpressions;
  readonly objectIds: ObjectIds;
  /** Tables with a family that have been written, as they were before: see family-passing.ts. */
  readonly unsettled: Map<number, TableDescriptor | undefined>;
  uniqueInt(): bigint;
  /** Of the cluster. */
  nodes(): readonly NodeInfo[];
  /** Takes on the filling of an index, once the transaction has committed; undefined: all is to be done within it. */
  readonly buildLater: ((build: NamedBuild) => void) | undefined;
  /** Whether the transaction has left constraints of the table's rows unchecked. */
  hasUnchecked(tableId: number): boolean;
  /** Gives an error of the statement its place in the text. */
  readonly at: <T>(position: number, work: () => T) => T;
  notice(sqlState: string, message: string, detail?: string): void;
  warn(sqlState: SqlState, message: string, hint?: string): void;
  readonly user: ActingUser;
  /** Between the triggers of the tables. */
  truncating(tables: readonly TableDescriptor[], truncate: () => Steps<void>): Steps<void>;
  /** Throws for what is wrong with the body of a routine that has been written. */
  checkBody(routine: RoutineDescriptor): Steps<void>;
  /** Whether a statement that has called a routine, which runs this one, is at changing rows of the table. */
  isChanging(tableId: number): boolean;
  currentSetting(name: string): string;
  /** A setting as it is to be kept; without value it is back to its default. */
  settingOf(change: SetVariable | ResetVariable): {
    readonly name: string;
    readonly value: string | undefined;
  };
  timestampOf(text: string): bigint;
  randomBytes(count: number): Uint8Array;
  /** Lets the event loop turn. */
  readonly pause: () => Promise<void>;
  /** The last number of a sequence, whatever transaction it was taken in. */
  lastNumber(sequence: SequenceDescriptor): Steps<SequenceValue>;
  /** The row of a sequence's state, for a copy of the sequence. */
  copyOfNumbers(row: Uint8Array): Steps<Uint8Array>;
}

const SALT_KEY_BYTES = 32;

export class SchemaEditor {
  readonly ports: SchemaPorts;

  constructor(ports: SchemaPorts) {
    this.ports = ports;
  }

  /** For what goes with a change that the user may make. */
  asSuperuser(): SchemaEditor {
    const user = { ...this.ports.user, oid: BOOTSTRAP };
    return new SchemaEditor({ ...this.ports, user });
  }

  /** What the user may do, by the roles as they are now. */
  *rights(): Steps<Rights> {
    return rightsOf(yield* this.ports.catalog.roles(), this.ports.user.oid);
  }

  /** To be changed, or depended on: whoever changes them meanwhile is in the way. */
  *rolesInTxn(): Steps<RolesDescriptor> {
    const { catalog } = this.ports;
    const found = yield* catalog.descriptorInTxn(ROLES_ID);
    return found?.kind === 'roles' ? found : rolesIn(FIRST_ROLES, catalog.database);
  }

  *writeRoles(roles: RolesDescriptor): Steps<void> {
    const { ports } = this;
    const { catalog, txn, lock } = ports;
    const version = roles.version + 1;
    const saltKey =
      roles.saltKey ?? Buffer.from(ports.randomBytes(SALT_KEY_BYTES)).toString('base64');
    yield* wait(txn.bumpFence({ tableId: ROLES_ID, version, keepsReads: true }, lock));
    yield* catalog.write({ ...roles, version, saltKey });
  }

  /** 42501 for what belongs to somebody else. `shown`: the index of a table that is meant. */
  *mustOwn(
    object: Ownable,
    shown: Shown = { kind: kindOf(object), name: object.name },
  ): Steps<void> {
    if ((yield* this.rights()).owns(object)) return;
    throw notOwner(shown.kind, shown.name);
  }

  /** Who has a schema can drop what others have in it. */
  *mustLetDrop(object: Ownable, shown: Shown = object): Steps<void> {
    const rights = yield* this.rights();
    if (rights.owns(object)) return;
    const roles = yield* this.ports.catalog.roles();
    if (!rights.owns(ownedObject(roles, 'n', object.schema))) {
      throw notOwner(shown.kind, shown.name);
    }
  }

  /** 42501 without a privilege on the relation, or on each of the columns. */
  *mustHave(relation: RelationDescriptor, letter: string, names: readonly string[]): Steps<void> {
    mustHave(yield* this.rights(), relation, letter, names);
  }

  *mustOwnSchema(name: string): Steps<void> {
    const roles = yield* this.ports.catalog.roles();
    const rights = yield* this.rights();
    if (!rights.owns(ownedObject(roles, 'n', name))) throw notOwner('schema', name);
  }

  /** 42501 where the user, or a role that is to own it, may make nothing. */
  *mustLetCreate(schema: string, role = this.ports.user.oid): Steps<void> {
    if (schema === TEMPORARY_SCHEMA) return yield* this.mustHaveOnDatabase('T');
    const roles = yield* this.ports.catalog.roles();
    const isAllowed = rightsOf(roles, role).privileges('n', ownedObject(roles, 'n', schema));
    if (!isAllowed.includes('C')) throw permissionDenied('schema', schema);
  }

  /** CREATE on the database is for schemas. */
  *mustLetCreateSchemas(): Steps<void> {
    yield* this.mustHaveOnDatabase('C');
  }

  /** 42501 without this privilege on the session's database. */
  *mustHaveOnDatabase(letter: 'C' | 'T'): Steps<void> {
    const { catalog } = this.ports;
    const roles = yield* catalog.roles();
    const database = ownedObject(roles, 'd', catalog.database);
    if ((yield* this.rights()).privileges('d', database).includes(letter)) return;
    throw permissionDenied('database', databaseWithOid(roles, catalog.database)?.name ?? '');
  }

  /** `schema`: of a relation, or of the table that it is part of. */
  *newObjectId(schema?: string): Steps<number> {
    const { catalog, objectIds } = this.ports;
    return schema === TEMPORARY_SCHEMA ? catalog.newTemporaryId() : yield* wait(objectIds.next());
  }

  /** Where an object of this name is created; 3F000 for a schema that does not exist, 42501 for one of others. */
  *creationSchema(name: QualifiedName): Steps<string> {
    const schema = yield* this.schemaFor(name);
    yield* this.mustLetCreate(schema);
    return schema;
  }

  /** The same, whatever the user may do there. */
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
      return yield* this.mustSchema(name.schema);
    }
    for (const schema of namedPath) {
      if (schema !== 'pg_catalog' && (yield* catalog.hasSchema(schema))) return schema;
    }
    throw new SqlError(SQLSTATE.INVALID_SCHEMA_NAME, 'no schema has been selected to create in');
  }

  /** The same for what is there already. */
  *schemaToMoveTo(name: string, from = ''): Steps<string> {
    mustStay(from, name);
    const schema = yield* this.mustSchema(name);
    yield* this.mustLetCreate(schema);
    return schema;
  }

  /** 3F000 for a schema that does not exist. */
  *mustSchema(name: string): Steps<string> {
    if (yield* this.ports.catalog.hasSchema(name)) return name;
    throw new SqlError(SQLSTATE.INVALID_SCHEMA_NAME, `schema "${name}" does not exist`);
  }

  *isNameTaken(schema: string, name: string): Steps<boolean> {
    return (yield* this.ports.catalog.nameInTxn(schema, name)) !== undefined;
  }

  /** A free name for an index or sequence, built on the names that the transaction sees. */
  *freeName(schema: string, choose: (isTaken: (name: string) => boolean) => string): Steps<string> {
    const taken = new Set<string>();
    for (;;) {
      const name = choose((candidate) => taken.has(candidate));
      if (!(yield* this.isNameTaken(schema, name))) return name;
      taken.add(name);
    }
  }

  /** Gives an object its name. Who wants the same one waits, and then finds it taken. */
  *takeName(schema: string, name: string, entry: NameEntry): Steps<void> {
    const { catalog, txn, lock } = this.ports;
    const isShared = schema !== TEMPORARY_SCHEMA;
    if (isShared) yield* wait(txn.lock([catalog.keys.name(schema, name)], undefined, lock));
    yield* catalog.writeName(schema, name, entry);
  }

  *mustBeFree(schema: string, name: string): Steps<void> {
    if (!(yield* this.isNameTaken(schema, name))) return;
    throw new SqlError(SQLSTATE.DUPLICATE_TABLE, `relation "${name}" already exists`);
  }

  /** The table of a name as the transaction sees it; undefined when there is no such relation. */
  *findTable(name: QualifiedName): Steps<TableDescriptor | undefined> {
    const found = yield* this.find(name);
    if (found === undefined) return undefined;
    if (found.kind === 'table' && found.descriptor.kind === 'table') return found.descriptor;
    throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${name.name}" is not a table`);
  }

  *mustTable(name: QualifiedName): Steps<TableDescriptor> {
    const table = yield* this.findTable(name);
    if (table === undefined) throw yield* this.missing(name);
    return table;
  }

  /** A table or a materialized view. */
  *mustHaveRows(name: QualifiedName): Steps<TableDescriptor> {
    const found = yield* this.find(name);
    const isMaterialized = found?.kind === 'materialized view';
    return isMaterialized && found.descriptor.kind === 'table'
      ? found.descriptor
      : yield* this.mustTable(name);
  }

  /** Until the transaction ends; those who only read are not in the way. */
  *keepOutWriters({ id }: TableDescriptor): Steps<void> {
    const { txn, lock } = this.ports;
    yield* wait(txn.lockTable(id, { ...lock, strength: 'no key update' }));
  }

  /** Why there is no such relation: its schema may be missing already. */
  *missing(name: QualifiedName, error = undefinedTable(shownName(name))): Steps<SqlError> {
    const { schema } = name;
    if (schema === undefined || (yield* this.ports.catalog.hasSchema(schema))) return error;
    return new SqlError(SQLSTATE.INVALID_SCHEMA_NAME, `schema "${schema}" does not exist`);
  }

  /** The type that CREATE TYPE or CREATE DOMAIN has made under a name. `key`: as the catalog has it. */
  *findType(schema: string | undefined, key: string): Steps<TypeDescriptor | undefined> {
    const { catalog, searchPath } = this.ports;
    for (const each of schema === undefined ? searchPath : [schema]) {
      const entry = yield* catalog.nameInTxn(each, key);
      const found = entry === undefined ? undefined : yield* catalog.descriptorInTxn(entry.id);
      if (found?.kind === 'type') return found;
    }
    return undefined;
  }

  /** What CREATE COLLATION has made under this name. */
  *findCollation(schema: string | undefined, name: string): Steps<CollationDescriptor | undefined> {
    const { catalog, searchPath } = this.ports;
    for (const each of schema === undefined ? searchPath : [schema]) {
      const entry = yield* catalog.nameInTxn(each, collationKeyName(name));
      const found = entry === undefined ? undefined : yield* catalog.descriptorInTxn(entry.id);
      if (found?.kind === 'collation') return found;
    }
    return undefined;
  }

  /** What `resolveTypeName` asks for a type that a statement names. */
  *typesFor(type: TypeName): Steps<FindType> {
    if (isBuiltInType(type)) return NO_TYPES;
    const { schema, name, position } = type;
    const own =
      (yield* this.findType(schema, typeKeyName(name))) ??
      systemRelationInPath(this.ports.searchPath, schema, name);
    if (own !== undefined) return () => typeOfDescriptor(own);
    const found = yield* this.find({ catalog: undefined, schema, name, position });
    return found?.kind === 'index' ? NO_TYPES : () => typeOfDescriptor(found?.descriptor);
  }

  /** Tables have row types in Postgres: what is called like one cannot be a type, and the other way round. */
  *mustHaveNoType(schema: string, name: string): Steps<void> {
    const type = yield* this.findType(schema, typeKeyName(name));
    if (type === undefined) return;
    if (type.attributes !== undefined) {
      throw new SqlError(SQLSTATE.DUPLICATE_TABLE, `relation "${name}" already exists`);
    }
    throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, `type "${name}" already exists`, {
      hint: "A relation has an associated type of the same name, so you must use a name that doesn't conflict with any existing type.",
    });
  }

  *find(name: QualifiedName): Steps<Found | undefined> {
    const { catalog, searchPath } = this.ports;
    if (name.schema !== undefined && !(yield* this.rights()).canUse(name.schema)) {
      if (yield* catalog.hasSchema(name.schema)) throw permissionDenied('schema', name.schema);
    }
    const schemas = name.schema === undefined ? searchPath : [name.schema];
    for (const schema of schemas) {
      const entry = yield* catalog.nameInTxn(schema, name.name);
      if (entry === undefined) continue;
      if (entry.kind === 'type' || entry.kind === 'collation' || entry.kind === 'search') continue;
      const descriptor = asRelation(yield* catalog.descriptorInTxn(entry.id));
      if (descriptor === undefined) continue;
      const isMaterialized = entry.kind === 'table' && materializedOf(descriptor) !== undefined;
      return { kind: isMaterialized ? 'materialized view' : entry.kind, schema, descriptor };
    }
    return undefined;
  }

  /** Writes a new version of a table, and its fence. The names of its indexes are the caller's. */
  *writeTable(changed: TableDescriptor): Steps<void> {
    const { catalog, txn, lock } = this.ports;
    const table = yield* withOids(changed, () => this.newObjectId(changed.schema));
    // NB: the fence first: it waits for other schema changes and moves the snapshot past them.
    const before = yield* catalog.descriptorInTxn(table.id);
    const known = before?.kind === 'table' ? before : undefined;
    const isReshaped = known !== undefined && !isSameShape(known, table);
    if (isReshaped && this.ports.isChanging(table.id)) this.mustBeChecked(table, 'alter');
    const keepsReads = known !== undefined && onlyAdds(known, table);
    yield* wait(txn.bumpFence({ tableId: table.id, version: table.version, keepsReads }, lock));
    yield* catalog.write(table);
    yield* changeCopies(this, known, table);
    const { unsettled } = this.ports;
    if (table.family !== undefined && !unsettled.has(table.id)) unsettled.set(table.id, known);
    yield* this.#writeUses(table.id, known && readByTable(known), readByTable(table));
    yield* tellHolders(this, known, table);
  }

  *dropTable(table: TableDescriptor): Steps<void> {
    const { catalog, txn, lock } = this.ports;
    yield* wait(txn.bumpFence(droppedFence(table.id), lock));
    yield* catalog.removeName(table.schema, table.name);
    for (const name of relationNames(table)) yield* catalog.removeName(table.schema, name);
    for (const sequence of yield* this.sequencesOf(table.columns))
      yield* this.dropSequence(sequence);
    yield* catalog.remove(table.id);
    yield* forgetCopies(this, table);
    yield* this.#writeUses(table.id, readByTable(table), []);
    yield* tellHolders(this, table, undefined);
    yield* this.discard(table, [table.primary, ...table.indexes]);
  }

  /**
   * Gives up indexes with all their entries. Their ids never come again, so nothing can see what they hold; it is
   * removed later, behind everyone's back, rather than row by row within this transaction.
   */
  *discard(table: TableDescriptor, indexes: readonly IndexDescriptor[]): Steps<void> {
    // Those of a temporary table go with the commit.
    for (const { id } of isTemporary(table) ? [] : indexes) {
      const value = encodeGarbage({ tableId: table.id, indexId: id });
      yield* wait(this.ports.txn.put(garbageKey(table.id, id), value, undefined));
    }
  }

  /** Writes a new version of a sequence. Its fence tells the other nodes; numbers are taken by the descriptor itself. */
  *writeSequence(sequence: SequenceDescriptor): Steps<void> {
    const { catalog, txn, lock } = this.ports;
    const { id: tableId, version } = sequence;
    yield* wait(txn.bumpFence({ tableId, version, keepsReads: false }, lock));
    yield* catalog.write(sequence);
  }

  *changeSequence(
    sequence: SequenceDescriptor,
    changes: SequenceChanges,
  ): Steps<SequenceDescriptor> {
    const changed = { ...sequence, ...changes, version: sequence.version + 1 };
    yield* this.writeSequence(changed);
    return changed;
  }

  /** Begins anew: where it was said to start, unless the changes name a `first`. */
  *restartSequence(sequence: SequenceDescriptor, changes: SequenceChanges = {}): Steps<void> {
    yield* this.#forgetState(sequence);
    const stateId = this.newStateId();
    yield* this.changeSequence(sequence, { first: undefined, ...changes, stateId });
  }

  /** The sequences that go with the columns. */
  *sequencesOf(columns: readonly ColumnDescriptor[]): Steps<readonly SequenceDescriptor[]> {
    const found: SequenceDescriptor[] = [];
    for (const id of columns.flatMap(ownedSequenceIds)) {
      const sequence = yield* this.ports.catalog.descriptorInTxn(id);
      if (sequence?.kind === 'sequence') found.push(sequence);
    }
    return found;
  }

  /** The column that a sequence went with does so no more. */
  *disown({ id, ownedBy }: SequenceDescriptor): Steps<void> {
    if (ownedBy === undefined) return;
    const table = yield* this.ports.catalog.descriptorInTxn(ownedBy.tableId);
    const column =
      table?.kind === 'table'
        ? table.columns.find((other) => other.id === ownedBy.columnId)
        : undefined;
    if (table?.kind !== 'table' || column === undefined) return;
    const builder = TableBuilder.change(table);
    const left = ownedSequenceIds(column).filter((other) => other !== id);
    builder.replaceColumn(owning(column, left));
    yield* this.writeTable(builder.finish());
  }

  /** As messages name it: with its schema where the path does not lead to it. */
  shown({ schema, name }: { readonly schema: string; readonly name: string }): string {
    return this.ports.searchPath.includes(schema) ? name : `${schema}.${name}`;
  }

  *dropSequence(sequence: SequenceDescriptor): Steps<void> {
    const { catalog, txn, lock } = this.ports;
    yield* wait(txn.bumpFence(droppedFence(sequence.id), lock));
    yield* catalog.removeName(sequence.schema, sequence.name);
    yield* catalog.remove(sequence.id);
    yield* this.#forgetState(sequence);
  }

  *#forgetState(sequence: SequenceDescriptor): Steps<void> {
    const { catalog, txn } = this.ports;
    if (isTemporary(sequence)) return;
    yield* wait(txn.delete(catalog.keys.sequence(sequence.stateId), undefined));
  }

  /** 55006 for a table whose rows are being changed, or still to be looked at. */
  mustBeChecked({ id, name }: TableDescriptor, command: string): void {
    if (this.ports.isChanging(id)) {
      const why = 'because it is being used by active queries in this session';
      throw new SqlError(SQLSTATE.OBJECT_IN_USE, `cannot ${command} "${name}" ${why}`);
    }
    if (!this.ports.hasUnchecked(id)) return;
    throw new SqlError(
      SQLSTATE.OBJECT_IN_USE,
      `cannot ${command} "${name}" because it has pending trigger events`,
    );
  }

  /** Writes a new version of a view with its fence, and who reads what by it. */
  *writeView(view: ViewDescriptor, before: ViewDescriptor | undefined): Steps<void> {
    const { catalog, txn, lock } = this.ports;
    const { id: tableId, version } = view;
    yield* wait(txn.bumpFence({ tableId, version, keepsReads: false }, lock));
    yield* catalog.write(view);
    yield* this.#writeUses(tableId, before && readByView(before), readByView(view));
    yield* tellHolders(this, before, view);
  }

  /** Relations and types that a view, or the policies of a table, read now and did before. */
  *#writeUses(reader: number, had: readonly number[] = [], has: readonly number[]): Steps<void> {
    const { catalog } = this.ports;
    for (const id of had) if (!has.includes(id)) yield* catalog.removeUse(id, reader);
    for (const id of has) if (!had.includes(id)) yield* catalog.writeUse(id, reader);
  }

  /** Its fence tells the other nodes. */
  *writeType(
    type:
      | TypeDescriptor
      | CollationDescriptor
      | SearchDescriptor
      | RoutineDescriptor
      | OverloadsDescriptor,
  ): Steps<void> {
    const { catalog, txn, lock } = this.ports;
    const { id: tableId, version } = type;
    const before = yield* catalog.descriptorInTxn(tableId);
    yield* wait(txn.bumpFence({ tableId, version, keepsReads: false }, lock));
    yield* catalog.write(type);
    yield* tellHolders(this, before, type);
  }

  *dropView(view: ViewDescriptor): Steps<void> {
    const { catalog, txn, lock } = this.ports;
    yield* wait(txn.bumpFence(droppedFence(view.id), lock));
    yield* catalog.removeName(view.schema, view.name);
    yield* catalog.remove(view.id);
    yield* this.#writeUses(view.id, readByView(view), []);
    yield* tellHolders(this, view, undefined);
  }

  newStateId(): string {
    return this.ports.uniqueInt().toString(16);
  }
}

type SequenceChanges = Partial<Omit<SequenceDescriptor, 'kind' | 'id' | 'version'>>;

export interface Found {
  readonly kind: NameEntry['kind'] | 'materialized view';
  readonly schema: string;
  /** Of an index, that of its table. */
  readonly descriptor: RelationDescriptor;
}

function readByView({ uses = [], triggers = [] }: ViewDescriptor): readonly number[] {
  return [...uses.map(({ relationId }) => relationId), ...triggers.flatMap(usedByTrigger)];
}

function readByTable(table: TableDescriptor): readonly number[] {
  const view = definitionOf(table);
  if (view !== undefined) return readByView(view);
  return [...readByPolicies(table), ...(table.triggers ?? []).flatMap(usedByTrigger)];
}

function droppedFence(tableId: number): NewFence {
  return { tableId, version: 0, keepsReads: false };
}

/** Rows that are written by the one are right for the other. */
function isSameShape(before: TableDescriptor, after: TableDescriptor): boolean {
  const shapeOf = ({ columns, primary, indexes, checks, foreignKeys }: TableDescriptor): string =>
    [columns, [primary, ...indexes]].map((all) => all.map(({ id }) => id)).join(';') +
    [...checks, ...foreignKeys].map(({ name }) => name).join();
  return shapeOf(before) === shapeOf(after);
}

/** What was read of the table by its old descriptor is still there, and read in the same way, by the same users. */
function onlyAdds(before: TableDescriptor, after: TableDescriptor): boolean {
  const isColumnKept = (column: ColumnDescriptor, ordinal: number): boolean => {
    const now = after.columns[ordinal];
    if (now?.id !== column.id || now.name !== column.name) return false;
    return sameType(now.type, column.type) && keepsLabels(column.type, now.type);
  };
  const isIndexKept = ({ id }: IndexDescriptor): boolean =>
    after.indexes.some((index) => index.id === id);
  return (
    before.schema === after.schema &&
    before.name === after.name &&
    before.primary.id === after.primary.id &&
    before.rowSecurity === after.rowSecurity &&
    before.family?.children === after.family?.children &&
    before.columns.every(isColumnKept) &&
    before.indexes.every(isIndexKept)
  );
}

/** Names that a table's indexes hold in its schema. */
export function relationNames(table: TableDescriptor): string[] {
  const names = table.indexes.map((index) => index.name);
  return table.hasPrimaryKey ? [table.primary.name, ...names] : names;
}

export function shownName(name: QualifiedName): string {
  return name.schema === undefined ? name.name : `${name.schema}.${name.name}`;
}

export function refuse(isRefused: boolean, what: string, hint?: string): void {
  if (isRefused) throw notSupported(`${what} is not supported`, hint);
}
