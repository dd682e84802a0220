/**
 * The sizes, placement and scan counts of one database's tables and indexes. They come from the same measurements as
 * `pg_relation_size` and `pg_stat_user_indexes`.
 */
import type { SpanMeasure } from '../../../../base/span-measure.ts';
import { addSizes, NO_LIVE_ROWS } from '../../../../base/span-measure.ts';
import type { IndexDescriptor, TableDescriptor } from '../../../../sql/catalog/descriptors.ts';
import {
  childIdsOf,
  isPartition,
  isPartitioned,
} from '../../../../sql/catalog/partitions/inheritance-tree.ts';
import { hasPrivilege } from '../../../../sql/catalog/roles/relation-privileges.ts';
import { isExclusion } from '../../../../sql/catalog/tables/exclusion.ts';
import { isSubjectToPolicies } from '../../../../sql/catalog/tables/row-security.ts';
import { materializedOf } from '../../../../sql/catalog/tables/table-kinds.ts';
import { systemCollations } from '../../../../sql/catalog/types/collations.ts';
import { quoteIdentifier } from '../../../../sql/parser/print/print.ts';
import { indexText } from '../../../../sql/pg-catalog/deparse/definition-texts.ts';
import type { ClusterScans } from '../../../../sql/monitoring/cluster-usage.ts';
import type { Amount, IndexSummary, Placement, TableSummary } from './data-types.ts';
import type { VisibleDatabase } from './visible-databases.ts';
import { DEFAULT_FORMAT } from '../../../../sql/types/format-context.ts';

export interface TableIndex {
  readonly table: TableDescriptor;
  readonly index: IndexDescriptor;
}

/** The measure of each index that stores rows or entries. */
export type Measures = ReadonlyMap<IndexDescriptor, SpanMeasure | undefined>;

export class Inventory {
  readonly #database: VisibleDatabase;
  readonly #measures: Measures;
  readonly #scans: ClusterScans['counts'];
  readonly #byId: ReadonlyMap<number, TableDescriptor>;

  constructor(database: VisibleDatabase, measures: Measures, scans: ClusterScans) {
    this.#database = database;
    this.#measures = measures;
    this.#scans = scans.counts;
    this.#byId = new Map(database.tables.map((table) => [table.id, table]));
  }

  /** Returns the tables that store the rows: the partitions at the lowest level, or the table itself. */
  leavesOf(table: TableDescriptor): readonly TableDescriptor[] {
    if (!isPartitioned(table)) return [table];
    return this.#childrenOf(table).flatMap((child) => this.leavesOf(child));
  }

  table(table: TableDescriptor): TableSummary {
    const { privileges } = this.#database;
    const leaves = this.leavesOf(table);
    const primaries = leaves.map(({ primary }) => primary);
    const indexes = leaves.flatMap((leaf) => leaf.indexes);
    const isHidden =
      !privileges.canUse(table.schema) ||
      !hasPrivilege(privileges, table, 'r', []) ||
      isSubjectToPolicies(table, privileges);
    return {
      oid: table.id,
      schema: table.schema,
      name: table.name,
      kind: kindOf(table),
      parent: this.#byId.get(table.family?.places?.[0]?.parentId ?? 0)?.name,
      rows: isHidden ? undefined : this.#amountOf(primaries, 'rows'),
      isHidden,
      concurrency: this.#database.modeOf(table),
      bytes: this.#amountOf([...primaries, ...indexes], 'bytes'),
      indexBytes: this.#amountOf(indexes, 'bytes'),
      sequentialScans: leaves.reduce((sum, { id }) => sum + (this.#scans.get(id)?.scans ?? 0), 0),
      ...this.#placementOf([...primaries, ...indexes]),
    };
  }

  index({ table, index }: TableIndex): IndexSummary {
    const parts = this.#partsOf({ table, index });
    const counts = parts.flatMap(({ oid = 0 }) => this.#scans.get(oid) ?? []);
    const leading = index.columns[0]?.columnId ?? 0;
    return {
      oid: index.oid ?? 0,
      name: index.name,
      schema: table.schema,
      table: table.name,
      definition: this.#definitionOf({ table, index }),
      holdsRows: index === table.primary,
      isBuilding: index.isBuilding === true,
      foreignKey: table.foreignKeys.find(({ columnIds }) => columnIds.includes(leading))?.name,
      bytes: this.#amountOf(parts, 'bytes'),
      scans: counts.reduce((sum, { scans }) => sum + scans, 0),
      lastScanMs: counts.length === 0 ? undefined : Math.max(...counts.map(({ lastMs }) => lastMs)),
      ...this.#placementOf(parts),
    };
  }

  /** Returns the table's indexes that were never scanned and can be dropped without losing a guarantee. */
  unusedOf(table: TableDescriptor): readonly TableIndex[] {
    return table.indexes
      .filter((index) => isOptional(index))
      .map((index) => ({ table, index }))
      .filter((each) => this.#partsOf(each).every(({ oid = 0 }) => !this.#scans.has(oid)));
  }

  bytesOf(index: TableIndex): number {
    return this.#amountOf(this.#partsOf(index), 'bytes')?.value ?? 0;
  }

  #childrenOf(table: TableDescriptor): readonly TableDescriptor[] {
    return childIdsOf(table).flatMap((id) => this.#byId.get(id) ?? []);
  }

  /** Returns the indexes that store the entries: those of the partitions, or the index itself. */
  #partsOf({ table, index }: TableIndex): readonly IndexDescriptor[] {
    if (!isPartitioned(table)) return [index];
    return this.#childrenOf(table).flatMap((child) => {
      const own = [child.primary, ...child.indexes].find(
        ({ parentOid }) => parentOid === index.oid,
      );
      return own === undefined ? [] : this.#partsOf({ table: child, index: own });
    });
  }

  #amountOf(indexes: readonly IndexDescriptor[], what: 'rows' | 'bytes'): Amount | undefined {
    return totalOf(
      indexes.map((index) => this.#measures.get(index)),
      what,
    );
  }

  #placementOf(indexes: readonly IndexDescriptor[]): Placement {
    const ranges = indexes.flatMap((index) => this.#measures.get(index)?.ranges ?? []);
    return {
      rangeCount: new Set(ranges.map(({ id }) => id)).size,
      leaders: [...new Set(ranges.map(({ leader }) => leader))].sort((a, b) => a - b),
    };
  }

  #definitionOf({ table, index }: TableIndex): string {
    const collationName = (oid: number): string => {
      const own = this.#database.collations.get(oid);
      const name = own ?? [...systemCollations().values()].find((each) => each.oid === oid)?.name;
      return quoteIdentifier(name ?? `${oid}`);
    };
    const tableName = `${quoteIdentifier(table.schema)}.${quoteIdentifier(table.name)}`;
    const how = { column: 0, isPretty: true, tableName, collationName, searchPath: ['public'] };
    return indexText({ table, index }, { ...how, format: DEFAULT_FORMAT });
  }
}

/** Returns undefined unless every measure is known. */
export function totalOf(
  measures: readonly (SpanMeasure | undefined)[],
  what: 'rows' | 'bytes',
): Amount | undefined {
  const sum = measures.map((each) => each?.size ?? 'unavailable').reduce(addSizes, NO_LIVE_ROWS);
  return typeof sum === 'string' ? undefined : { value: sum[what], isEstimate: !sum.isExact };
}

function kindOf(table: TableDescriptor): TableSummary['kind'] {
  if (materializedOf(table) !== undefined) return 'materialized view';
  if (isPartition(table)) return 'partition';
  return isPartitioned(table) ? 'partitioned' : 'table';
}

/** A partition's index that is attached to its parent's can only be dropped together with that. */
function isOptional(index: IndexDescriptor): boolean {
  const enforces = index.isUnique || index.isConstraint || isExclusion(index);
  return !enforces && index.isBuilding !== true && index.parentOid === undefined;
}
