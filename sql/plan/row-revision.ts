/** Reads the `row_revision` of a single row. */
import type { TableFence } from '../../base/kv/kv-txn.ts';
import { thenMaybe, type MaybePromise } from '../../base/maybe-promise.ts';
import type { Key } from '../../base/span.ts';
import { revisionOf } from '../exec/operators/revision-operator.ts';
import type { Datum } from '../types/datum.ts';
import { txnOf, type Frame } from './frame.ts';
import type { RevisionFormat } from '../exec/operators/revision-operator.ts';

export function readRevision(
  frame: Frame,
  key: Key,
  table: TableFence,
  datumOf: RevisionFormat = revisionOf,
): MaybePromise<Datum> {
  return thenMaybe(txnOf(frame).getVersions([key], table), ([version]) => datumOf(version));
}
