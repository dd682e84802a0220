/** Collects the databases, tables, indexes and ranges that the viewer may see. */
import type { SpanMeasure } from '../../../../base/span-measure.ts';
import type { Span } from '../../../../base/span.ts';
import type { IndexDescriptor, TableDescriptor } from '../../../../sql/catalog/descriptors.ts';
import { DatabaseKeys } from '../../../../sql/catalog/store/catalog-keys.ts';
import { RangeContents } from '../../../../sql/monitoring/range-contents.ts';
import type { TableDirectory } from '../../../../sql/monitoring/table-directory.ts';
import type { ClusterScans } from '../../../../sql/monitoring/cluster-usage.ts';
import { indexSpansOf } from '../../../../sql/statistics/span-sizes.ts';
import { TABLES_LISTED_MAX, UNUSED_LISTED_MAX } from '../bounds.ts';
import { Refusal } from '../calls.ts';
import type {
  DatabaseSummary,
  DataReport,
  IndexesReport,
  RangeSummary,
  ScanCounting,
} from './data-types.ts';
import type { Measures, TableIndex } from './inventory.ts';
import { Inventory, totalOf } from './inventory.ts';
import type { LedRange, ReportPorts } from './report.ts';
import type { Viewer } from './viewer.ts';
import type { VisibleDatabase } from './visible-databases.ts';
import { visibleDatabases } from './visible-databases.ts';
import { isLargeObjectTable } from '../../../../sql/catalog/tables/large-object-tables.ts';
import { namedIndexes } from '../../../../sql/catalog/descriptors.ts';

export async function dataReport(
  viewer: Viewer,
  ports: ReportPorts,
  wanted: string | undefined,
): Promise<DataReport> {
  const directory = await directoryOf(viewer, ports);
  const visible = await visibleDatabases(viewer, ports, directory);
  const catalogs = visible.map(({ database }) =>
    new DatabaseKeys(database.oid).span('descriptors'),
  );
  const silent: number[] = [];
  const [{ measures, ofOthers }, scans, ranges] = await Promise.all([
    measureTables(
      ports,
      visible.flatMap(({ tables }) => tables),
      catalogs,
    ),
    ports.inspector.scans(),
    ports.notableRanges((node) => silent.push(node)),
  ]);
  viewer.noteSilent('Ranges', silent);
  const sizes = new Set([...measures.values(), ...ofOthers].map((each) => each?.size));
  if (sizes.has('unavailable')) {
    viewer.problems.push(
      'Some sizes and row counts are missing: a range has no leader, or its leader did not answer.',
    );
  }
  if (scans.missing.length > 0)
    viewer.problems.push(
      `Scan counts are incomplete: no answer from node ${scans.missing.join(', ')}.`,
    );
  const chosen = choose(visible, wanted);
  if (wanted !== undefined && chosen?.database.name !== wanted)
    viewer.problems.push(`The database "${wanted}" does not exist, or you may not connect to it.`);

  const databases: DatabaseSummary[] = [];
  let lists: Pick<DataReport, 'tables' | 'unused'> = { tables: [], unused: [] };
  for (const [i, each] of visible.entries()) {
    const inventory = new Inventory(each, measures, scans);
    // Large objects count toward the size of the database, but their tables are not listed.
    const tables = each.tables.filter((table) => !isLargeObjectTable(table));
    const unused = (await mapInSteps(ports, tables, (table) => inventory.unusedOf(table))).flat();
    const stored = each.tables.flatMap(storedIndexesOf).map((index) => measures.get(index));
    databases.push({
      name: each.database.name,
      tableCount: tables.length,
      bytes: totalOf([...stored, ofOthers[i]], 'bytes'),
      unusedCount: unused.length,
    });
    if (each === chosen) lists = await listsOf(viewer, ports, { inventory, tables, unused });
  }
  return {
    databases,
    chosen: chosen?.database.name,
    ...lists,
    counting: countingOf(scans, ports.nowMs()),
    ranges: rangesOf(ranges, directory, visible, viewer.isSuperuser),
    isMeasuring: sizes.has('pending'),
  };
}

export async function indexesReport(
  viewer: Viewer,
  ports: ReportPorts,
  oid: string | undefined,
): Promise<IndexesReport> {
  const visible = await visibleDatabases(viewer, ports, await directoryOf(viewer, ports));
  const isWanted = (each: TableDescriptor): boolean =>
    `${each.id}` === oid && !isLargeObjectTable(each);
  const database = visible.find(({ tables }) => tables.some(isWanted));
  const table = database?.tables.find(isWanted);
  if (database === undefined || table === undefined)
    throw new Refusal(404, 'the table does not exist, or you may not connect to its database');
  const scans = await ports.inspector.scans();
  const leaves = new Inventory(database, new Map(), scans).leavesOf(table);
  const inventory = new Inventory(
    database,
    (await measureTables(ports, leaves, [])).measures,
    scans,
  );
  return { indexes: namedIndexes(table).map((index) => inventory.index({ table, index })) };
}

async function directoryOf(viewer: Viewer, { inspector }: ReportPorts): Promise<TableDirectory> {
  const directory = await inspector.tableDirectory(viewer.signal);
  if (directory !== undefined) return directory;
  throw new Refusal(
    503,
    'the catalog cannot be read: this node cannot reach a majority, or the first range has no leader',
  );
}

/** The order is that of `indexSpansOf`. */
function storedIndexesOf({ primary, indexes }: TableDescriptor): readonly IndexDescriptor[] {
  return [primary, ...indexes];
}

/** Measures the tables, and the spans `others` in the same request. */
async function measureTables(
  ports: ReportPorts,
  tables: readonly TableDescriptor[],
  others: readonly Span[],
): Promise<{ measures: Measures; ofOthers: readonly SpanMeasure[] }> {
  const spans = (await mapInSteps(ports, tables, indexSpansOf)).flat();
  const found = await ports.inspector.measure([...spans, ...others]);
  const measures = new Map(tables.flatMap(storedIndexesOf).map((index, i) => [index, found[i]]));
  return { measures, ofOthers: found.slice(spans.length) };
}

/** Without a valid choice, prefers a database that has tables, and among those the viewer's own. */
function choose(
  visible: readonly VisibleDatabase[],
  wanted: string | undefined,
): VisibleDatabase | undefined {
  const ownFirst = visible.toSorted((a, b) => Number(b.isOwn) - Number(a.isOwn));
  return (
    visible.find(({ database }) => database.name === wanted) ??
    ownFirst.find(({ tables }) => tables.length > 0) ??
    ownFirst[0]
  );
}

interface Listed {
  readonly inventory: Inventory;
  readonly tables: readonly TableDescriptor[];
  readonly unused: readonly TableIndex[];
}

async function listsOf(
  viewer: Viewer,
  ports: ReportPorts,
  { inventory, tables, unused }: Listed,
): Promise<Pick<DataReport, 'tables' | 'unused'>> {
  const largest = <Item>(
    what: string,
    items: readonly Item[],
    countMax: number,
    bytesOf: (item: Item) => number,
  ) => {
    if (items.length <= countMax) return items;
    viewer.problems.push(`Only the ${countMax} largest of ${items.length} ${what} are listed.`);
    const sized = items.map((item) => ({ item, bytes: bytesOf(item) }));
    return sized
      .sort((a, b) => b.bytes - a.bytes)
      .slice(0, countMax)
      .map(({ item }) => item);
  };
  const summaries = await mapInSteps(ports, tables, (table) => inventory.table(table));
  const listed = largest('unused indexes', unused, UNUSED_LISTED_MAX, (each) =>
    inventory.bytesOf(each),
  );
  return {
    tables: largest('tables', summaries, TABLES_LISTED_MAX, ({ bytes }) => bytes?.value ?? 0),
    unused: await mapInSteps(ports, listed, (each) => inventory.index(each)),
  };
}

function countingOf({ since, missing }: ClusterScans, nowMs: number): ScanCounting {
  const { node = 0, ms: sinceMs = nowMs } = since.toSorted((a, b) => b.ms - a.ms)[0] ?? {};
  return { node, sinceMs, forMs: Math.max(0, nowMs - sinceMs), missing };
}

function rangesOf(
  ranges: readonly LedRange[],
  { databases }: TableDirectory,
  visible: readonly VisibleDatabase[],
  showsKeys: boolean,
): readonly RangeSummary[] {
  const contents = new RangeContents(databases);
  const names = new Set(visible.map(({ database }) => database.name));
  const isVisible = ({ database }: { readonly database: string }): boolean => names.has(database);
  return ranges.map(({ id, start, end, leader, bytes, requestsPerSecond }) => {
    const values = showsKeys ? contents.valuesAt(start) : undefined;
    const from = values !== undefined && isVisible(values) ? values.text : '';
    return {
      id,
      name: contents.nameOf({ start, end }, isVisible),
      from,
      leader,
      bytes,
      requestsPerSecond,
    };
  });
}

/** Like `map`, but yields to the event loop. */
async function mapInSteps<Item, Result>(
  { yieldIfDue }: ReportPorts,
  items: readonly Item[],
  convert: (item: Item) => Result,
): Promise<Result[]> {
  const results: Result[] = [];
  for (const item of items) {
    results.push(convert(item));
    await yieldIfDue();
  }
  return results;
}
