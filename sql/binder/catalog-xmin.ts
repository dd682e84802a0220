/**
 * Computes the `xmin` of a system catalog's row. These rows are derived from descriptors and have no stored version, so
 * `xmin` is a checksum of the schema version and the row. Every schema change therefore changes it in all rows, which
 * include those that PostgreSQL would change. The row counts too, because statistics, large objects and the state of
 * subscriptions change without a new schema version.
 */
import { crc32c } from '../../base/crc32c.ts';
import type { ScanRel } from '../algebra/rel.ts';
import { mentionsVersion } from '../algebra/row-version.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { isSystemRelation, isSystemView } from '../catalog/system/system-table.ts';
import type { ScalarImpl } from '../functions/function-types.ts';
import { xminFrom } from '../rowcodec/row-stamp.ts';
import { XID } from '../types/sql-type.ts';
import { implicit } from './access/column-reads.ts';
import type { BindContext } from './bind-context.ts';
import { columnScalar } from './bind-context.ts';

/** The columns of `pg_class` that PostgreSQL updates in place, without a new row version. */
const STATISTICS: ReadonlySet<string> = new Set([
  'relpages',
  'reltuples',
  'relallvisible',
  'relallfrozen',
]);

/** Returns the expression for `xmin`, if the scan reads a system catalog and the statement text may name the column. */
export function catalogXminOf(ctx: BindContext, { table, columns }: ScanRel): Scalar | undefined {
  if (!isSystemRelation(table) || isSystemView(table) || !mentionsVersion(ctx.text))
    return undefined;
  const hashed = columns.filter(
    ({ name }, i) => table.columns[i]?.isHidden !== true && !STATISTICS.has(name),
  );
  const fn = {
    name: 'xmin',
    argTypes: hashed.map(({ type }) => type),
    resultType: XID,
    isStrict: false,
    volatility: 'stable',
    asksForNames: true,
    impl: checksum,
  } as const;
  // The privilege check applies to the column `xmin`, and only if the statement uses it.
  return implicit({ kind: 'call', type: XID, fn, args: hashed.map((each) => columnScalar(each)) });
}

export function isCatalogXmin(scalar: Scalar): boolean {
  return scalar.kind === 'call' && scalar.fn.impl === checksum;
}

const checksum: ScalarImpl = (values, { objectNames }) => {
  const bytes = Buffer.from(JSON.stringify([objectNames.schemaVersion(), values], withBigInts));
  return String(xminFrom(crc32c(bytes, 0, bytes.length) >>> 0));
};

function withBigInts(_key: string, value: unknown): unknown {
  return typeof value === 'bigint' ? String(value) : value;
}
