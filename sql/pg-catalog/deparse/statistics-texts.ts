/** Finds and prints the extended statistics objects made by CREATE STATISTICS. */
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { ColumnGroup } from '../../catalog/tables/tuning.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';

export function columnGroupWith(
  tables: readonly TableDescriptor[],
  oid: number,
): { readonly table: TableDescriptor; readonly group: ColumnGroup } | undefined {
  const all = tables.flatMap((table) =>
    (table.traits?.columnGroups ?? []).map((group) => ({ table, group })),
  );
  return all.find(({ group }) => group.oid === oid);
}

const KINDS: Readonly<Record<string, string>> = { d: 'ndistinct', f: 'dependencies', m: 'mcv' };

/** Returns the CREATE STATISTICS statement, or only the column list if `tableName` is undefined. */
export function columnGroupText(
  table: TableDescriptor,
  group: ColumnGroup,
  tableName: string | undefined,
): string {
  const own = table.columns.filter(({ id }) => group.columnIds.includes(id));
  const columns = own.map(({ name }) => quoteIdentifier(name)).join(', ');
  if (tableName === undefined) return columns;
  const hasAll = group.kinds.length === Object.keys(KINDS).length;
  const kinds = hasAll ? '' : ` (${group.kinds.map((kind) => KINDS[kind]).join(', ')})`;
  const name = `${quoteIdentifier(table.schema)}.${quoteIdentifier(group.name)}`;
  return `CREATE STATISTICS ${name}${kinds} ON ${columns} FROM ${tableName}`;
}
