/**
 * The mutable form of a table descriptor, used while a table is created or altered. It assigns column and index ids and
 * chooses constraint names. It enforces only the rules that concern a single table, so the caller must check for
 * conflicts with other objects.
 */
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { INT8 } from '../../types/sql-type.ts';
import { FIRST_OBJECT_ID } from '../store/catalog-keys.ts';
import { SYSTEM_COLUMNS } from '../catalog-names.ts';
import { requireCollatable } from '../types/collations.ts';
import { chooseName } from './constraint-names.ts';
import type {
  CheckDescriptor,
  ColumnDescriptor,
  ForeignKeyDescriptor,
  IndexColumn,
  IndexDescriptor,
  Referrer,
  RowSecurity,
  TableDescriptor,
} from '../descriptors.ts';
import { usesColumn, needsColumn } from './index-parts.ts';
import { withRowStarred } from './own-references.ts';
import type { Owned } from '../roles/role-privileges.ts';
import { ownerOf } from '../roles/role-privileges.ts';
import type { TableStatistics } from './statistics.ts';
import { requireOperatorClass } from './index-classes.ts';
import { hasCollatedFields } from '../../types/user-types.ts';

/** The name of the hidden column that holds the row id of a table without a primary key. */
export const ROW_ID_NAME = 'rowid';
const COLUMNS_MAX = 1600;
export const INDEX_COLUMNS_MAX = 32;

export interface NewColumn {
  readonly name: string;
  readonly type: SqlType;
  readonly isNotNull?: boolean;
  readonly defaultSql?: string | undefined;
  readonly missing?: ColumnDescriptor['missing'];
  readonly isHidden?: boolean;
  readonly identity?: ColumnDescriptor['identity'];
}

export class TableBuilder {
  readonly id: number;
  readonly #base: {
    readonly schema: string;
    readonly name: string;
    readonly version: number;
    readonly comment: string | undefined;
    readonly namedRelations: TableDescriptor['namedRelations'];
    readonly extensionOid: number | undefined;
    readonly initialAcl: TableDescriptor['initialAcl'];
  };
  readonly #owned: Owned;
  storageId: number | undefined;
  collation: TableDescriptor['collation'];
  columns: ColumnDescriptor[];
  primary: IndexDescriptor;
  hasPrimaryKey: boolean;
  indexes: IndexDescriptor[];
  checks: CheckDescriptor[];
  foreignKeys: ForeignKeyDescriptor[];
  referencedBy: readonly Referrer[];
  rowSecurity: RowSecurity | undefined;
  triggers: TableDescriptor['triggers'];
  ignoresForeignKeys: TableDescriptor['ignoresForeignKeys'];
  statistics: TableStatistics | undefined;
  analyses: TableDescriptor['analyses'];
  parameters: TableDescriptor['parameters'];
  family: TableDescriptor['family'];
  traits: TableDescriptor['traits'];
  #nextColumnId: number;
  #nextIndexId: number;

  private constructor(table: TableDescriptor, version: number) {
    this.id = table.id;
    this.storageId = table.storageId;
    const { schema, name, comment, namedRelations, extensionOid, initialAcl } = table;
    this.#base = { schema, name, version, comment, namedRelations, extensionOid, initialAcl };
    this.#owned = { owner: table.owner, acl: table.acl };
    this.collation = table.collation;
    this.columns = [...table.columns];
    this.primary = table.primary;
    this.hasPrimaryKey = table.hasPrimaryKey;
    this.indexes = [...table.indexes];
    this.checks = [...table.checks];
    this.foreignKeys = [...table.foreignKeys];
    this.referencedBy = table.referencedBy ?? [];
    this.rowSecurity = table.rowSecurity;
    this.triggers = table.triggers;
    this.ignoresForeignKeys = table.ignoresForeignKeys;
    this.statistics = table.statistics;
    this.analyses = table.analyses;
    this.parameters = table.parameters;
    this.traits = table.traits;
    this.family = table.family;
    this.#nextColumnId = table.nextColumnId;
    this.#nextIndexId = table.nextIndexId;
  }

  /** Starts a new table whose only column is the hidden row id. */
  static create(id: number, schema: string, name: string, owned: Owned = {}): TableBuilder {
    const builder = new TableBuilder(
      {
        kind: 'table',
        id,
        schema,
        name,
        version: 1,
        columns: [],
        indexes: [],
        checks: [],
        foreignKeys: [],
        primary: { id: 1, name: `${name}_rowid`, isUnique: true, columns: [], isConstraint: false },
        hasPrimaryKey: false,
        nextColumnId: 1,
        nextIndexId: 2,
        ...owned,
      },
      1,
    );
    const column = builder.addColumn({
      name: ROW_ID_NAME,
      type: INT8,
      isNotNull: true,
      isHidden: true,
    });
    builder.primary = { ...builder.primary, columns: [ascending(column.id)] };
    return builder;
  }

  /** Starts the next version of an existing table. */
  static change(table: TableDescriptor): TableBuilder {
    return new TableBuilder(table, table.version + 1);
  }

  get schema(): string {
    return this.#base.schema;
  }

  get name(): string {
    return this.#base.name;
  }

  get owner(): number {
    return ownerOf(this.#owned);
  }

  setTraits(changes: NonNullable<TableDescriptor['traits']>): void {
    this.traits = { ...this.traits, ...changes };
  }

  addColumn(column: NewColumn): ColumnDescriptor {
    this.prepareColumnName(column.name);
    // System relations may have columns with reserved names, such as `xmin`.
    const isOwn = column.isHidden !== true && this.id >= FIRST_OBJECT_ID;
    if (isOwn) checkColumnName(column.name);
    if (this.columns.some((other) => other.name === column.name && !other.isHidden)) {
      throw new SqlError(
        SQLSTATE.DUPLICATE_COLUMN,
        `column "${column.name}" of relation "${this.name}" already exists`,
      );
    }
    if (this.columns.length > COLUMNS_MAX) {
      throw new SqlError(
        SQLSTATE.TOO_MANY_COLUMNS,
        `tables can have at most ${COLUMNS_MAX} columns`,
      );
    }
    const added: ColumnDescriptor = {
      id: this.#nextColumnId++,
      name: column.name,
      type: column.type,
      isNotNull: column.isNotNull ?? false,
      defaultSql: column.defaultSql,
      missing: column.missing ?? null,
      isHidden: column.isHidden ?? false,
      identity: column.identity,
      ownedSequenceId: undefined,
      // Adding a field to a copy would give each column a hidden class of its own.
      defaultTypes: undefined,
      defaultOid: undefined,
    };
    this.columns.push(added);
    return added;
  }

  requireColumn(name: string): ColumnDescriptor {
    const column = this.columns.find((other) => other.name === name && !other.isHidden);
    if (column !== undefined) return column;
    throw new SqlError(
      SQLSTATE.UNDEFINED_COLUMN,
      `column "${name}" of relation "${this.name}" does not exist`,
    );
  }

  replaceColumn(column: ColumnDescriptor): void {
    this.columns = this.columns.map((other) => (other.id === column.id ? column : other));
  }

  newIndexId(): number {
    return this.#nextIndexId++;
  }

  /**
   * Resolves the columns of a key constraint. Fails with 42703 for an unknown column and with 42701 for a duplicate.
   */
  keyColumns(names: readonly string[], what: string): IndexColumn[] {
    if (names.length > INDEX_COLUMNS_MAX) {
      throw new SqlError(
        SQLSTATE.TOO_MANY_COLUMNS,
        `cannot use more than ${INDEX_COLUMNS_MAX} columns in an index`,
      );
    }
    const seen = new Set<string>();
    return names.map((name) => {
      const column = this.columns.find((other) => other.name === name && !other.isHidden);
      if (column === undefined) {
        throw new SqlError(
          SQLSTATE.UNDEFINED_COLUMN,
          `column "${name}" named in key does not exist`,
        );
      }
      if (seen.has(name)) {
        throw new SqlError(
          SQLSTATE.DUPLICATE_COLUMN,
          `column "${name}" appears twice in ${what} constraint`,
        );
      }
      seen.add(name);
      return ascending(column.id);
    });
  }

  /**
   * Makes the columns the clustered primary key and marks them NOT NULL. If `isEmpty`, the table has no rows and the
   * primary index keeps its id. Otherwise the caller must rewrite the rows under the new id.
   */
  setPrimaryKey(name: string, columns: readonly IndexColumn[], isEmpty: boolean): void {
    this.#refuseSecondPrimaryKey();
    const id = isEmpty ? this.primary.id : this.newIndexId();
    this.primary = { id, name, isUnique: true, columns, isConstraint: true };
    this.hasPrimaryKey = true;
    this.columns = this.columns
      .filter((column) => !column.isHidden)
      .map((column) => withoutNull(column, columns));
  }

  /**
   * Adds a DEFERRABLE or temporal primary key as a secondary index. Rows stay keyed by the hidden row id, because
   * duplicate keys may exist until the check.
   */
  addSecondaryPrimaryKey(index: Omit<IndexDescriptor, 'id'>): IndexDescriptor {
    this.#refuseSecondPrimaryKey();
    this.columns = this.columns.map((column) => withoutNull(column, index.columns));
    return this.addIndex({ ...index, isPrimaryKey: true });
  }

  #refuseSecondPrimaryKey(): void {
    if (!this.hasPrimaryKey && !this.indexes.some((index) => index.isPrimaryKey)) return;
    throw new SqlError(
      SQLSTATE.INVALID_TABLE_DEFINITION,
      `multiple primary keys for table "${this.name}" are not allowed`,
    );
  }

  /** Replaces the primary key with a hidden row id, under a new index id. */
  dropPrimaryKey(): void {
    const column = this.addColumn({
      name: ROW_ID_NAME,
      type: INT8,
      isNotNull: true,
      isHidden: true,
    });
    const id = this.newIndexId();
    const columns = [ascending(column.id)];
    const name = `${this.name}_rowid`;
    this.primary = { id, name, isUnique: true, columns, isConstraint: false };
    this.hasPrimaryKey = false;
  }

  addIndex(index: Omit<IndexDescriptor, 'id'>): IndexDescriptor {
    const added = Object.assign({}, index, { id: this.newIndexId() });
    this.indexes.push(added);
    return added;
  }

  /** Applies `change` to the named index, which may be the primary index, and returns the result. */
  changeIndex(name: string, change: (index: IndexDescriptor) => IndexDescriptor): IndexDescriptor {
    const at = this.indexes.findIndex((index) => index.name === name);
    const changed = change(this.indexes[at] ?? this.primary);
    if (at < 0) this.primary = changed;
    else this.indexes = this.indexes.with(at, changed);
    return changed;
  }

  /** Keeps the meaning of whole-row references if a column is about to take the table's name. */
  prepareColumnName(name: string): void {
    if (name !== this.name) return;
    const { checks, indexes } = withRowStarred(this);
    this.checks = [...checks];
    this.indexes = [...indexes];
  }

  /** Renames an index. This also renames its constraint, which shares the name. */
  renameIndex(from: string, to: string): void {
    const renamed = (index: IndexDescriptor): IndexDescriptor =>
      index.name === from ? { ...index, name: to } : index;
    this.primary = renamed(this.primary);
    this.indexes = this.indexes.map(renamed);
  }

  /**
   * Replaces a column in all indexes. An index whose key or predicate uses the column gets a new id and must be
   * rebuilt.
   */
  replaceInIndexes(from: ColumnDescriptor, to: number): void {
    const replaced = (before: IndexDescriptor): IndexDescriptor => {
      const includedIds = before.includedIds?.map((id) => (id === from.id ? to : id));
      const index = { ...before, includedIds };
      if (!usesColumn(index, from)) return index;
      const columns = index.columns.map((key) =>
        key.columnId === from.id ? { ...key, columnId: to } : key,
      );
      return { ...index, columns, id: this.newIndexId(), isBuilding: undefined };
    };
    this.primary = replaced(this.primary);
    this.indexes = this.indexes.map(replaced);
  }

  /** Replaces a column in the extended statistics objects. */
  replaceInGroups(from: number, to: number): void {
    const columnGroups = this.traits?.columnGroups?.map((group) => {
      return { ...group, columnIds: group.columnIds.map((id) => (id === from ? to : id)) };
    });
    if (columnGroups !== undefined) this.setTraits({ columnGroups });
  }

  /** Gives all indexes new ids, which makes them empty. */
  renewIndexes(): void {
    this.primary = { ...this.primary, id: this.newIndexId() };
    this.renewSecondaryIndexes();
  }

  renewSecondaryIndexes(): void {
    this.indexes = this.indexes.map((index) => {
      return { ...index, id: this.newIndexId(), isBuilding: undefined };
    });
  }

  /** Returns the names of this table's constraints. Each table has its own namespace for them. */
  #constraintNames(): Set<string> {
    const names = new Set<string>();
    for (const { name } of this.checks) names.add(name);
    for (const { name } of this.foreignKeys) names.add(name);
    for (const { name, isConstraint } of this.indexes) if (isConstraint) names.add(name);
    return this.hasPrimaryKey ? names.add(this.primary.name) : names;
  }

  hasConstraint(name: string): boolean {
    return this.#constraintNames().has(name);
  }

  /** Returns the names within this table that a new index cannot have. They may not be in the catalog yet. */
  takenNames(): ReadonlySet<string> {
    const names = this.#constraintNames().add(this.name);
    for (const { name } of this.indexes) names.add(name);
    return names;
  }

  chooseConstraintName(columns: readonly string[], label: string): string {
    return chooseName({ table: this.name, columns, label }, this.#constraintNames());
  }

  finish(): TableDescriptor {
    for (const column of this.columns) if (column.isVirtual) this.#refuseIndexOn(column);
    for (const index of [this.primary, ...this.indexes]) this.#checkKeyTypes(index);
    const base = this.#base;
    return {
      kind: 'table',
      id: this.id,
      storageId: this.storageId,
      schema: base.schema,
      name: base.name,
      version: base.version,
      comment: base.comment,
      namedRelations: base.namedRelations,
      extensionOid: base.extensionOid,
      initialAcl: base.initialAcl,
      owner: this.#owned.owner,
      acl: this.#owned.acl,
      collation: this.collation,
      columns: this.columns,
      primary: this.primary,
      hasPrimaryKey: this.hasPrimaryKey,
      indexes: this.indexes,
      checks: this.checks,
      foreignKeys: this.foreignKeys,
      referencedBy: this.referencedBy.length === 0 ? undefined : this.referencedBy,
      family: this.family,
      nextColumnId: this.#nextColumnId,
      nextIndexId: this.#nextIndexId,
      rowSecurity: this.rowSecurity,
      triggers: this.triggers,
      ignoresForeignKeys: this.ignoresForeignKeys,
      statistics: this.statistics,
      analyses: this.analyses,
      parameters: this.parameters,
      traits: this.traits,
    };
  }

  #refuseIndexOn(virtual: ColumnDescriptor): void {
    const index = [this.primary, ...this.indexes].find((each) => needsColumn(each, virtual));
    if (index === undefined) return;
    const isPrimary = index === this.primary || index.isPrimaryKey === true;
    const what = isPrimary ? 'primary keys' : index.isConstraint ? 'unique constraints' : 'indexes';
    throw notSupported(`${what} on virtual generated columns are not supported`);
  }

  #checkKeyTypes(index: IndexDescriptor): void {
    for (const key of index.columns) {
      const { columnId, expression, collationId } = key;
      const column = this.columns.find(({ id }) => id === columnId);
      const type = expression?.type ?? column?.type;
      if (type === undefined) continue;
      if (collationId !== undefined) requireCollatable(type);
      requireOperatorClass(index, key, type);
      if (hasCollatedFields(type)) {
        throw notSupported(
          'indexes on composite values whose fields have an ICU collation are not supported',
        );
      }
    }
  }
}

function withoutNull(column: ColumnDescriptor, key: readonly IndexColumn[]): ColumnDescriptor {
  const isKey = key.some(({ columnId }) => columnId === column.id);
  if (isKey && column.notNull?.isNotValidated) {
    const message = `cannot create primary key on column "${column.name}"`;
    const hint = 'Validate its NOT NULL constraint with ALTER TABLE ... VALIDATE CONSTRAINT.';
    throw new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, message, { hint });
  }
  return isKey ? { ...column, isNotNull: true } : column;
}

export function checkColumnName(name: string): void {
  if (!SYSTEM_COLUMNS.has(name)) return;
  throw new SqlError(
    SQLSTATE.DUPLICATE_COLUMN,
    `column name "${name}" conflicts with a system column name`,
  );
}

export function ascending(columnId: number): IndexColumn {
  return { columnId, isDescending: false, isNullsFirst: false };
}
