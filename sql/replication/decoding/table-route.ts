/** Turns the changes of one table into those that a consumer receives, by the rules of its publications. */
import { must } from '../../../base/assert.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { ordinalsIn, rowAt } from '../../catalog/partitions/inheritance-tree.ts';
import type { Publishing, RowOperation } from '../../catalog/publications.ts';
import { replicaIdentityOf } from '../../catalog/tables/replica-identity.ts';
import { compileRowFilters } from '../../compile/row-filters.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { RowChange } from '../../feed/row-change.ts';
import type { Row } from '../../types/datum.ts';
import { typeOid, type SqlType } from '../../types/sql-type.ts';
import { relationOf, withColumns, type Relation, type RelationChange } from './relation.ts';

type RowFilters = Readonly<Record<RowOperation, (row: Row) => boolean>>;

/** How the rows of an earlier version of the table are sent. */
interface OldShape {
  readonly relation: Relation;
  readonly convert: (row: Row) => Row;
  /** Undefined if the filters cannot be applied to the old types of the columns. */
  readonly filters: RowFilters | undefined;
}

export class TableRoute {
  readonly publishing: Publishing;
  readonly relation: Relation;
  readonly #table: TableDescriptor;
  /** Converts a row of a partition to one of the ancestor as which it is sent. */
  readonly #convert: (row: Row) => Row;
  readonly #filters: RowFilters;
  readonly #oldShapes = new WeakMap<TableDescriptor, OldShape>();

  constructor(table: TableDescriptor, publishing: Publishing) {
    const { as, columnIds, filters } = publishing;
    this.publishing = publishing;
    this.relation = relationOf(as, columnIds);
    this.#table = table;
    const ordinals = ordinalsIn(table, as);
    this.#convert = as === table ? (row) => row : (row) => rowAt(row, ordinals);
    this.#filters = compileFilters(as, filters);
    this.#oldShapes.set(table, {
      relation: this.relation,
      convert: this.#convert,
      filters: this.#filters,
    });
  }

  /**
   * Returns undefined if the change is not sent. An update that crosses the row filter becomes an insert or a delete.
   */
  changeOf(kind: RowOperation, change: RowChange): RelationChange | undefined {
    if (!this.publishing.operations.has(kind)) return undefined;
    if (kind === 'update' && this.#isKeylessRewrite(change.oldTable)) return undefined;
    const { relation } = this;
    const { relation: oldRelation, convert, filters } = this.#shapeOf(change.oldTable);
    let row = change.row && this.#convert(change.row);
    let old = change.old && convert(change.old);
    if (row !== undefined && !this.#filters[kind](row)) row = undefined;
    // Without usable filters, a delete is sent, and an update follows its new row.
    if (old !== undefined && !(filters?.[kind](old) ?? (kind === 'delete' || row !== undefined)))
      old = undefined;
    if (row === undefined) return old && { kind: 'delete', relation, row, oldRelation, old };
    return { kind: old === undefined ? 'insert' : 'update', relation, row, oldRelation, old };
  }

  /**
   * ALTER TABLE rewrites rows with updates. Without a replica identity a consumer could not apply them, and PostgreSQL
   * sends nothing for a rewrite either.
   */
  #isKeylessRewrite(oldTable: TableDescriptor): boolean {
    return oldTable !== this.#table && !hasIdentity(oldTable) && !hasIdentity(this.#table);
  }

  #shapeOf(oldTable: TableDescriptor): OldShape {
    let shape = this.#oldShapes.get(oldTable);
    if (shape === undefined) this.#oldShapes.set(oldTable, (shape = this.#makeShape(oldTable)));
    return shape;
  }

  /**
   * An old row keeps the types of its values. A column that it lacks gets the value of rows that predate the column.
   */
  #makeShape(oldTable: TableDescriptor): OldShape {
    const sources = this.#table.columns.map(({ id, name, missing }) => {
      let ordinal = oldTable.columns.findIndex((column) => column.id === id);
      // A conversion gives the column a new id.
      if (ordinal < 0) ordinal = oldTable.columns.findIndex((column) => column.name === name);
      return { ordinal, missing, type: oldTable.columns[ordinal]?.type };
    });
    const { as, filters } = this.publishing;
    const ordinals = ordinalsIn(this.#table, as);
    const oldColumns = as.columns.map((each, i) => {
      return { ...each, type: sources[must(ordinals[i])]?.type ?? each.type };
    });
    const columns = this.relation.columns.map((each) => {
      return { ...each, type: must(oldColumns[each.ordinal]).type };
    });
    return {
      relation: withColumns(this.relation, columns),
      filters: tryCompileFilters({ ...as, columns: oldColumns }, filters),
      convert: (row) =>
        this.#convert(
          sources.map(({ ordinal, missing }) => (ordinal < 0 ? missing : (row[ordinal] ?? null))),
        ),
    };
  }
}

function compileFilters(table: TableDescriptor, filters: Publishing['filters']): RowFilters {
  return {
    insert: compileRowFilters(table, filters.insert),
    update: compileRowFilters(table, filters.update),
    delete: compileRowFilters(table, filters.delete),
  };
}

/** One transaction can remove a filter, convert its column, and add a filter that fits only the new type. */
function tryCompileFilters(
  table: TableDescriptor,
  filters: Publishing['filters'],
): RowFilters | undefined {
  try {
    return compileFilters(table, filters);
  } catch (error) {
    if (error instanceof SqlError) return undefined;
    throw error;
  }
}

/** A delete and an insert can replace an update only if all three are published, and the delete can name its row. */
export function canSplitUpdates(table: TableDescriptor, { operations }: Publishing): boolean {
  const isPublished =
    operations.has('insert') && operations.has('update') && operations.has('delete');
  return isPublished && hasIdentity(table);
}

function hasIdentity(table: TableDescriptor): boolean {
  const identity = replicaIdentityOf(table);
  return identity === 'full' || identity.length > 0;
}

/** Whether a new primary index comes from a change of the key, which moves all rows, and not from TRUNCATE. */
export function isKeyChange({ table, oldTable }: RowChange): boolean {
  const keyOf = ({ primary, columns }: TableDescriptor): string =>
    primary.columns
      .map(({ columnId }) => {
        const type: SqlType = must(columns.find(({ id }) => id === columnId)).type;
        return `${columnId} ${typeOid(type)} ${type.modifier} ${type.collation?.oid}`;
      })
      .join();
  return keyOf(table) !== keyOf(oldTable);
}
