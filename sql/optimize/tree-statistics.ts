/** Combines the statistics of a table's partitions or children into statistics of the whole. */
import type { ColumnDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import type {
  ColumnStatistics,
  CommonValue,
  TableStatistics,
} from '../catalog/tables/statistics.ts';
import { NEARLY_EMPTY } from '../catalog/tables/statistics.ts';
import { partBelow } from './column-selectivity.ts';
import { threshold } from '../../base/thresholds.ts';

/** The columns of a larger tree are described from a sample of its tables. */
const TABLES_MAX = threshold('tree-statistics.TABLES_MAX', 32, 1);
const COMMON_MAX = threshold('tree-statistics.COMMON_MAX', 100, 1);
const BUCKETS = 32;
/** A column with this many distinct values per row is assumed to repeat no value in another table. */
const UNIQUE_FRACTION = 0.9;

interface Analyzed {
  readonly table: TableDescriptor;
  readonly statistics: TableStatistics;
}

interface Part extends ColumnStatistics {
  readonly rows: number;
}

/** Tables without statistics count as empty. Returns undefined if all are. Each column is merged on first use. */
export function treeStatistics(
  root: TableDescriptor,
  tables: readonly TableDescriptor[],
  statisticsOf: (table: TableDescriptor) => TableStatistics | undefined,
): TableStatistics | undefined {
  const analyzed = tables.flatMap((table): Analyzed[] => {
    const statistics = statisticsOf(table);
    return statistics === undefined || statistics === NEARLY_EMPTY ? [] : [{ table, statistics }];
  });
  if (analyzed.length === 0) return undefined;
  const rows = sum(analyzed, ({ statistics }) => statistics.rows);
  const step = Math.ceil(analyzed.length / TABLES_MAX.value);
  const sample = analyzed.filter((_, i) => (analyzed.length - 1 - i) % step === 0);
  const columns = {};
  for (const column of root.columns) {
    let known: ColumnStatistics | undefined;
    Object.defineProperty(columns, column.id, {
      get: () => (known ??= merged(partsOf(column, sample), rows)),
    });
  }
  return { rows, columns };
}

function partsOf({ name }: ColumnDescriptor, tables: readonly Analyzed[]): Part[] {
  return tables.flatMap(({ table, statistics: { columns, rows } }) => {
    const own = columns[table.columns.find((column) => column.name === name)?.id ?? -1];
    return own === undefined ? [] : { ...own, rows };
  });
}

function merged(parts: readonly Part[], allRows: number): ColumnStatistics | undefined {
  if (parts.length === 0) return undefined;
  const rows = sum(parts, (part) => part.rows);
  const fractions = new Map<string, number>();
  for (const part of parts) {
    for (const { text, fraction } of part.common ?? [])
      fractions.set(text, (fractions.get(text) ?? 0) + (fraction * part.rows) / rows);
  }
  const common = [...fractions]
    .map(([text, fraction]): CommonValue => ({ text, fraction }))
    .sort((a, b) => b.fraction - a.fraction);
  const apart = sum(parts, ({ distinct }) => distinct);
  // A partition key shows in that no two tables share a common value.
  const isDisjoint =
    apart >= UNIQUE_FRACTION * rows ||
    common.length === sum(parts, (part) => part.common?.length ?? 0);
  return {
    nullFraction: sum(parts, (part) => part.nullFraction * part.rows) / rows,
    distinct: isDisjoint
      ? (apart * allRows) / rows
      : Math.max(common.length, ...parts.map(({ distinct }) => distinct)),
    common: common.length === 0 ? undefined : common.slice(0, COMMON_MAX.value),
    bounds: mergedBounds(parts),
    quantiles: mergedQuantiles(parts, rows),
    elements: parts.reduce((largest, part) => (part.rows > largest.rows ? part : largest)).elements,
    correlation: sum(parts, (part) => (part.correlation ?? 1) * part.rows) / rows,
  };
}

/** Each table contributes in proportion to its rows. */
function mergedQuantiles(parts: readonly Part[], allRows: number): string[] | undefined {
  if (parts.every(({ quantiles }) => quantiles === undefined)) return undefined;
  return parts.flatMap(({ quantiles = [], rows }) =>
    quantiles.filter((_, i) => i % Math.round(allRows / rows) === 0),
  );
}

function mergedBounds(parts: readonly Part[]): number[] | undefined {
  const points = parts.flatMap(({ bounds = [] }) => bounds).sort((a, b) => a - b);
  const last = points.at(-1);
  if (last === undefined) return undefined;
  const rowsBelow = (at: number): number =>
    sum(parts, ({ bounds, rows }) => (bounds === undefined ? 0 : rows * partBelow(bounds, at)));
  const rowsPerBucket = rowsBelow(Infinity) / BUCKETS;
  const found: number[] = [];
  for (const point of points) {
    const buckets = Math.min(BUCKETS - 1, rowsBelow(point) / rowsPerBucket);
    while (found.length <= buckets) found.push(point);
  }
  return [...found, last];
}

function sum<T>(items: readonly T[], valueOf: (item: T) => number): number {
  return items.reduce((total, item) => total + valueOf(item), 0);
}
