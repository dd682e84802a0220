/**
 * Refuses the rows and index keys with a value that a node of an older release would misread (added-values.ts). Every
 * path that stores a new value calls one of these functions. They return at once if the cluster version is current.
 */
import { RELEASE_VERSION } from '../../../base/version.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { addedValueFinder } from '../../catalog/releases/added-values.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import { requireUpgraded } from '../../errors/upgraded.ts';
import type { Row } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { IndexCodec } from './table-codec.ts';
import { codecOf } from './table-codec.ts';

export type RowCheck = (row: Row) => void;

const checks = new WeakMap<
  TableDescriptor,
  { readonly clusterVersion: number; readonly check: RowCheck | undefined }
>();

/** Returns the check for the columns and the index expressions of a table, or undefined if all its rows can be stored. */
export function storableRowCheck(
  table: TableDescriptor,
  clusterVersion: number,
): RowCheck | undefined {
  if (clusterVersion >= RELEASE_VERSION || isTemporary(table)) return undefined;
  const known = checks.get(table);
  if (known?.clusterVersion === clusterVersion) return known.check;
  const types = table.columns.map(({ type }) => type);
  const all = [
    valuesCheck(types, clusterVersion),
    ...codecOf(table).indexes.map((index) => storableKeyCheck(index, clusterVersion)),
  ].filter((each) => each !== undefined);
  const check = all.length === 0 ? undefined : (row: Row) => all.forEach((each) => each(row));
  checks.set(table, { clusterVersion, check });
  return check;
}

/** Returns the check for the values that an index computes from a row. */
export function storableKeyCheck(codec: IndexCodec, clusterVersion: number): RowCheck | undefined {
  if (clusterVersion >= RELEASE_VERSION || isTemporary(codec.table)) return undefined;
  const types = codec.index.columns.map(({ expression }) => expression?.type);
  const check = valuesCheck(types, clusterVersion);
  if (check === undefined) return undefined;
  return (row) => {
    if (codec.has(row)) check(codec.values(row));
  };
}

function valuesCheck(
  types: readonly (SqlType | undefined)[],
  clusterVersion: number,
): RowCheck | undefined {
  const finders = types.map((type) => type && addedValueFinder(type, clusterVersion));
  if (finders.every((find) => find === undefined)) return undefined;
  return (values) => {
    for (const [i, find] of finders.entries())
      requireUpgraded(clusterVersion, find?.(values[i] ?? null));
  };
}
