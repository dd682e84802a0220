/** Catalog rows and definitions of the extended statistics objects made by CREATE STATISTICS. */
import { must } from '../../../src/base/assert.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { ownerOf } from '../../catalog/roles/role-privileges.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import type { ColumnGroup } from '../../catalog/tables/tuning.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import type { RelationFacts } from '../relation-facts.ts';
import { columnNumbers } from '../table-parts.ts';

export function* columnGroupRows({ relation, namespace }: RelationFacts): Iterable<SystemRow> {
  if (relation.kind !== 'table') return;
  for (const { oid, name, kinds, columnIds, target = -1 } of relation.traits?.columnGroups ?? []) {
    yield {
      oid,
      stxrelid: relation.id,
      stxname: name,
      stxnamespace: namespace,
      stxowner: ownerOf(relation),
      stxstattarget: target,
      stxkeys: columnIds.map((id) => must(columnNumbers(relation).get(id))),
      stxkind: kinds.map((kind) => kind.charCodeAt(0)),
    };
  }
}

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
