/**
 * Fits the rows of a system table to a server version. Row sources use the columns of PostgreSQL 15, and add those that
 * only 18 has. The columns that 18 has renamed or redefined are derived here.
 */
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { RowMaker, SystemRow } from '../catalog/system/system-row.ts';
import { rowMaker } from '../catalog/system/system-row.ts';
import { systemRelation } from '../catalog/system/system-table.ts';

const DERIVED_IN_18: Readonly<Record<string, (row: SystemRow) => SystemRow>> = {
  pg_attribute: ({ attstattarget: target }) => ({ attstattarget: target === -1 ? null : target }),
  pg_statistic_ext: ({ stxstattarget: target }) => ({
    stxstattarget: target === -1 ? null : target,
  }),
  pg_collation: ({ colliculocale }) => ({ colllocale: colliculocale }),
  pg_database: ({ daticulocale }) => ({ datlocale: daticulocale }),
  pg_subscription: ({ substream }) => ({ substream: substream === true ? 't' : 'f' }),
};

export function versionedRowMaker(table: TableDescriptor): RowMaker {
  const isNewer = table.version === 18;
  const other = systemRelation(table.schema, table.name, isNewer ? 15 : 18);
  const ofOtherVersion = other?.columns.map(({ name }) => name);
  const make = rowMaker(table, ofOtherVersion);
  const derive = isNewer ? DERIVED_IN_18[table.name] : undefined;
  return derive === undefined ? make : (row) => make({ ...row, ...derive(row) });
}
