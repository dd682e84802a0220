/** Keeps the snapshot types out of descriptors while a node of release 4, which lacks them, could read those. */
import { SINCE } from '../../base/version.ts';
import type { Descriptor } from '../catalog/descriptors.ts';
import { requireUpgraded } from '../errors/upgraded.ts';
import { PG_SNAPSHOT_TYPE, TXID_SNAPSHOT_TYPE } from '../types/modules/id-snapshots.ts';

export function requireKnownSnapshotTypes(clusterVersion: number, descriptor: Descriptor): void {
  if (clusterVersion < SINCE.newerSql && hasSnapshotType(descriptor))
    requireUpgraded(clusterVersion, 'snapshot types');
}

function hasSnapshotType(part: unknown): boolean {
  if (typeof part !== 'object' || part === null || ArrayBuffer.isView(part)) return false;
  const isType =
    'oid' in part &&
    [PG_SNAPSHOT_TYPE, TXID_SNAPSHOT_TYPE].some(({ type }) => type.oid === part.oid);
  return isType || Object.values(part).some(hasSnapshotType);
}
