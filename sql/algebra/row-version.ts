/**
 * The expressions that implement the system columns `xmin` and `xmax`. If a statement mentions one of them, the revision
 * column of its scans holds a *version*: the text `commit timestamp:xmin`. All three hidden columns derive from it.
 */
import { indexPrefix } from '../../base/kv/keyspace.ts';
import type { KvVersion } from '../../base/kv/kv-txn.ts';
import { prefixSpan } from '../../base/span.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { storageIdOf } from '../catalog/descriptors.ts';
import type { ScalarImpl } from '../functions/function-types.ts';
import { xminOfRow } from '../rowcodec/row-stamp.ts';
import type { Datum } from '../types/datum.ts';
import { INT8, TEXT, XID } from '../types/sql-type.ts';
import type { RelColumn } from './rel.ts';
import type { Scalar } from './scalar.ts';
import { sessionCall } from './session-call.ts';

/** The version of a row that the transaction has written. */
const OWN = '';

/** Tells from a statement's text whether it may use `xmin` or `xmax`. */
export function mentionsVersion(text: string): boolean {
  return /\bxm(?:in|ax)\b/i.test(text);
}

export function holdsVersion(revisionColumn: RelColumn | undefined): boolean {
  return revisionColumn?.type.oid === TEXT.oid;
}

export function versionOf(row: KvVersion | undefined): Datum {
  return row?.ts === undefined ? OWN : `${row.ts}:${xminOfRow(row.value, row.ts)}`;
}

/** Returns the value of a revision column for a row that has not been committed. */
export function uncommittedRevision(revisionColumn: RelColumn | undefined): Datum {
  return holdsVersion(revisionColumn) ? OWN : null;
}

export function revisionOfVersion(version: Scalar): Scalar {
  return sessionCall('row_revision', INT8, version, ([text]) =>
    text === OWN ? null : BigInt(Number.parseInt(text as string, 10)),
  );
}

/** `tables` are those in which the row can lie. */
export function xminOf(version: Scalar, tables: readonly TableDescriptor[]): Scalar {
  const spans = tables.map((table) =>
    prefixSpan(indexPrefix(storageIdOf(table), table.primary.id)),
  );
  return sessionCall(
    'xmin',
    XID,
    version,
    ([text], ctx) => (text as string).split(':')[1] ?? String(ctx.versions.ownXmin(spans)),
  );
}

export function isXmin(scalar: Scalar): boolean {
  return scalar.kind === 'call' && scalar.fn.name === 'xmin' && scalar.fn.routine === undefined;
}

/** A snapshot shows neither the locks nor the uncommitted deletions of other transactions. */
const NOT_DELETED: ScalarImpl = () => '0';

export function xmaxOf(version: Scalar): Scalar {
  return sessionCall('xmax', XID, version, NOT_DELETED);
}

/** Returns the version if the expression came from `xmaxOf`. */
export function versionUnderXmax(scalar: Scalar): Scalar | undefined {
  return scalar.kind === 'call' && scalar.fn.impl === NOT_DELETED ? scalar.args[0] : undefined;
}

/** Returns the `xmax` of a changed row: the transaction's own `xmin` if `action` is `setBy`, and otherwise 0. */
export function xmaxAfter(action: Scalar, setBy: Scalar): Scalar {
  return sessionCall('xmax', XID, [action, setBy], ([done, wanted], ctx) =>
    done === wanted ? String(ctx.versions.ownXmin([])) : '0',
  );
}
