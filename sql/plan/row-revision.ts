/** Reads the `row_revision` of a single row. */
import type { TableFence } from '../../base/kv/kv-client.ts';
import { thenMaybe, type MaybePromise } from '../../base/maybe-promise.ts';
import type { Key } from '../../base/span.ts';
import { SINCE } from '../../base/version.ts';
import { ROW_REVISION } from '../catalog/catalog-names.ts';
import { notSupported } from '../errors/sql-error.ts';
import { revisionOf } from '../exec/operators/revision-operator.ts';
import type { Datum } from '../types/datum.ts';
import type { Execution } from './execution.ts';
import { txnOf, type Frame } from './frame.ts';

export function readRevision(frame: Frame, key: Key, table: TableFence): MaybePromise<Datum> {
  requireRevisions(frame.execution);
  return thenMaybe(txnOf(frame).getVersions([key], table), ([version]) => revisionOf(version));
}

export function requireRevisions({ kv }: Execution): void {
  if (kv.clusterVersion() >= SINCE.coordination) return;
  throw notSupported(
    `column "${ROW_REVISION}" is not available while a node runs an older release`,
    'Upgrade all nodes of the cluster.',
  );
}
