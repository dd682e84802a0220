/**
 * Turns the row work that one run of a statement has recorded into the copies of an online schema change. The
 * statement has numbered its new indexes as usual. The plan replaces those ids with the ones that were reserved for the
 * copies.
 */
import { must } from '../../../../base/assert.ts';
import { wait, type Steps } from '../../../../base/steps.ts';
import type { Descriptor, IndexDescriptor, TableDescriptor } from '../../../catalog/descriptors.ts';
import { storageIdOf } from '../../../catalog/descriptors.ts';
import { readTree } from '../../../catalog/partitions/inheritance-tree.ts';
import { needsColumn } from '../../../catalog/tables/index-parts.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import type { Copy, CopyPorts } from '../../../exec/online/copy-ports.ts';
import type { RowWork, TableWork } from '../../../exec/online/row-work.ts';
import { TableClone } from '../../../exec/online/table-clone.ts';
import { TableCopy, type CopyTarget } from '../../../exec/online/table-copy.ts';
import type { ForeignKeyCheck } from '../../../exec/tables/schema-rows.ts';
import { indexesOf } from '../../database/contents.ts';
import type { LoadedIndex } from '../indexes/load-records.ts';

interface PlannedTable {
  readonly work: TableWork;
  /** The last version that the statement has written. */
  readonly table: TableDescriptor;
  /** The indexes to fill. The primary index comes first if the rows are rewritten. */
  readonly indexes: readonly IndexDescriptor[];
  readonly hasNewKeys: boolean;
}

/** The index ids that a table needs, and the number of them. The last one may be temporary. */
export interface WantedIds {
  readonly oid: number;
  readonly tableId: number;
  readonly count: number;
  readonly hasTemporary: boolean;
}

export class CopyPlan {
  readonly #editor: SchemaEditor;
  readonly #work: RowWork;
  readonly #tables: readonly PlannedTable[];

  static *of(editor: SchemaEditor, work: RowWork): Steps<CopyPlan> {
    const tables: PlannedTable[] = [];
    for (const [id, each] of work.tables) {
      const table = yield* editor.catalog.descriptorInTxn(id);
      // The statement may have gone on to drop the table.
      if (table?.kind === 'table') tables.push(planTable(each, table));
    }
    return new CopyPlan(editor, work, tables);
  }

  private constructor(editor: SchemaEditor, work: RowWork, tables: readonly PlannedTable[]) {
    this.#editor = editor;
    this.#work = work;
    this.#tables = tables;
  }

  /** Two runs of a statement that have the same signature derive the same copies from the same rows. */
  get signature(): string {
    const tables = this.#tables.map(({ work: { source, steps }, table, indexes }) => [
      storageIdOf(table),
      source.primary.id,
      [source, table].map(columnsOf),
      steps.map((step) => (step.kind === 'check' ? step.name : columnsOf(step.to))),
      indexesOf(table).map((index) => (indexes.includes(index) ? definitionOf(index) : index.id)),
    ]);
    const clones = this.#work.clones.map(({ table, tableId }) => [
      storageIdOf(table),
      tableId,
      indexesOf(table).map(({ id }) => id),
    ]);
    return JSON.stringify([tables, clones]);
  }

  get rewritesTables(): boolean {
    return this.#tables.some(isRewritten);
  }

  get writesRows(): boolean {
    return this.#work.clones.length > 0 || this.rewritesTables;
  }

  get wantedIds(): readonly WantedIds[] {
    return this.#tables.map(({ table, indexes, hasNewKeys }) => ({
      oid: table.id,
      tableId: storageIdOf(table),
      count: indexes.length + Number(hasNewKeys),
      hasTemporary: hasNewKeys,
    }));
  }

  /** The indexes of new or moved tables. They keep the ids of their originals. */
  get clonedIndexes(): readonly LoadedIndex[] {
    return this.#work.clones.flatMap(({ table, tableId }) =>
      indexesOf(table).map(({ id }) => ({ tableId, indexId: id })),
    );
  }

  /** The tables of this database whose rows are decoded. */
  get decodedTableIds(): readonly number[] {
    const linked = this.#work.foreignKeys.flatMap(({ table, referenced }) => [
      table.id,
      referenced.id,
    ]);
    return [...new Set([...this.#tables.map(({ table }) => table.id), ...linked])];
  }

  /** Returns the copies by the storage id of the table that each one reads. */
  copies(ports: CopyPorts, firstIds: FirstIds): ReadonlyMap<number, Copy> {
    const copies = new Map<number, Copy>();
    for (const each of this.#tables)
      copies.set(
        storageIdOf(each.table),
        new TableCopy(ports, each.work, targetOf(each, firstIds)),
      );
    for (const { table, tableId } of this.#work.clones)
      copies.set(storageIdOf(table), new TableClone(ports, table, tableId));
    return copies;
  }

  /** Returns the foreign keys to validate, with the tables as they will be published. */
  *foreignKeys(firstIds: FirstIds): Steps<ForeignKeyCheck[]> {
    const targets = new Map(
      this.#tables.map((each) => [each.table.id, targetOf(each, firstIds).table]),
    );
    const find = (id: number): Steps<Descriptor | undefined> =>
      targets.has(id) ? wait(targets.get(id)) : this.#editor.catalog.descriptorInTxn(id);
    const checks: ForeignKeyCheck[] = [];
    for (const check of this.#work.foreignKeys) {
      const table = yield* find(check.table.id);
      const referenced = yield* find(check.referenced.id);
      if (table?.kind !== 'table' || referenced?.kind !== 'table') continue;
      const key = table.foreignKeys.find(({ name }) => name === check.key.name);
      const tree = check.tree && (yield* readTree(referenced, find));
      if (key !== undefined) checks.push({ ...check, table, key, referenced, tree });
    }
    return checks;
  }

  /** The rewritten tables whose rows keep their keys, before and after. */
  rewrittenInPlace(firstIds: FirstIds): readonly (readonly [TableDescriptor, TableDescriptor])[] {
    return this.#tables
      .filter((each) => isRewritten(each) && !each.hasNewKeys)
      .map((each) => [each.work.source, targetOf(each, firstIds).table]);
  }

  /** Locks the tables that the statement only reads, and writes the descriptors that name the copies. */
  *publish(firstIds: FirstIds): Steps<void> {
    const editor = this.#editor;
    const { txn, catalog, lock } = editor.ports;
    for (const { table } of this.#work.clones) yield* editor.lockOutWriters(table);
    for (const each of this.#tables) {
      if (each.indexes.length === 0) continue;
      const { table } = targetOf(each, firstIds);
      const version = table.version + 1;
      // The statement has locked the table. No other descriptor and no dependency edge contains an index id.
      const fence = {
        tableId: storageIdOf(table),
        version,
        keepsReads: !isRewritten(each),
        skipsLock: true,
      };
      yield* wait(txn.bumpFence(fence, lock));
      yield* catalog.write({ ...table, version });
      yield* editor.discard(
        table,
        each.indexes.filter(
          ({ id }) => hasIndex(each.work.source, id) && !each.work.filled.has(id),
        ),
      );
    }
  }
}

/** The first reserved index id of each table, by storage id. */
export type FirstIds = ReadonlyMap<number, number>;

function planTable(work: TableWork, table: TableDescriptor): PlannedTable {
  const { source, steps, filled } = work;
  const rewrites = steps.filter((step) => step.kind === 'rewrite');
  const hasNewKeys = table.primary.id !== source.primary.id;
  const [first] = rewrites;
  if (first === undefined)
    return { work, table, indexes: table.indexes.filter(({ id }) => filled.has(id)), hasNewKeys };
  const newColumns = table.columns.filter(({ id }) =>
    first.table.columns.every((old) => old.id !== id),
  );
  // An entry contains the primary key's values, but not the id of the primary index.
  const isStillValid = (index: IndexDescriptor): boolean =>
    !hasNewKeys &&
    !filled.has(index.id) &&
    hasIndex(source, index.id) &&
    index.isBuilding !== true &&
    !newColumns.some((column) => needsColumn(index, column));
  const changed = table.indexes.filter((index) => !isStillValid(index));
  return { work, table, indexes: [table.primary, ...changed], hasNewKeys };
}

function hasIndex(table: TableDescriptor, id: number): boolean {
  return indexesOf(table).some((index) => index.id === id);
}

function isRewritten({ table, indexes }: PlannedTable): boolean {
  return indexes[0] === table.primary;
}

function targetOf(planned: PlannedTable, firstIds: FirstIds): CopyTarget {
  const { table, indexes, hasNewKeys } = planned;
  const idAt = (position: number): number => must(firstIds.get(storageIdOf(table))) + position;
  const renumbered = (index: IndexDescriptor): IndexDescriptor =>
    indexes.includes(index)
      ? { ...index, id: idAt(indexes.indexOf(index)), isBuilding: undefined }
      : index;
  return {
    table: {
      ...table,
      primary: renumbered(table.primary),
      indexes: table.indexes.map(renumbered),
      hasCopiedRows: isRewritten(planned) || undefined,
    },
    indexIds: indexes.map((_, i) => idAt(i)),
    keyMapId: hasNewKeys ? idAt(indexes.length) : undefined,
  };
}

function columnsOf({ columns }: TableDescriptor): unknown {
  return columns.map(({ id, name, type, isNotNull, generatedSql, defaultTypes }) => [
    [id, name, type, isNotNull],
    generatedSql && [generatedSql, defaultTypes],
  ]);
}

function definitionOf(index: IndexDescriptor): unknown {
  const { columns, includedIds, where, whereTypes, isUnique, areNullsEqual, isInverted, timing } =
    index;
  return [
    columns,
    includedIds,
    where,
    whereTypes,
    isUnique,
    areNullsEqual,
    isInverted,
    timing,
    index.training,
    ...(index.hasIntervalKeys ? ['interval keys'] : []),
  ];
}

/** Returns a text that changes with everything that determines how the table's rows are stored and constrained. */
export function layoutOf(table: Descriptor | undefined): string {
  if (table?.kind !== 'table') return '';
  const constraints = [...table.checks, ...table.foreignKeys].map(({ oid }) => oid);
  return JSON.stringify([
    storageIdOf(table),
    columnsOf(table),
    indexesOf(table).map(({ id }) => id),
    constraints,
  ]);
}
