/**
 * Tests conditions on the entries of a secondary index, so that the rows of rejected entries are not fetched. An
 * example is the range on `lon` in a search of an index on `(lat, lon)`. All conditions still test the fetched rows.
 *
 * Isolation needs no read of a skipped row. The row can match only after a tested column changes, which writes a new
 * entry into the scanned span, as an insert does.
 */
import { must } from '../../../base/assert.ts';
import { attempt } from '../../../base/kv/read-filter.ts';
import type { KvRow } from '../../../base/kv/kv-txn.ts';
import type { ScanRel } from '../../algebra/rel.ts';
import { outputIds } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { isLeakproof, isVolatile, rewriteScalar, usesAny } from '../../algebra/walk.ts';
import { constant } from '../../binder/expressions/coerce.ts';
import { and } from '../../binder/expressions/predicates.ts';
import { isSystemRelation } from '../../catalog/system/system-table.ts';
import { mayOffload } from '../../compile/costly-calls.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import { entryReaderOf } from '../../exec/indexes/entry-readers.ts';
import type { AccessPath } from '../../optimize/access-path.ts';
import { ENTRY_COST, idOf } from '../../optimize/access-path.ts';
import { withColumnsOf } from '../../optimize/cost.ts';
import { fractionOf } from '../../optimize/estimate.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import { keyKeepsValue } from '../../rowcodec/row-key.ts';
import type { Frame } from '../frame.ts';

/** Returns false if the entry's row cannot match. */
export type EntryFilter = (entry: KvRow, frame: Frame) => boolean;

/** Decoding the entries pays only if the filter rejects many. */
const PASSING_MAX = 0.5;

/** `conditions` must not wait. `env` has the table's columns `ordinals`. */
export function planEntryFilter(
  scan: ScanRel,
  path: AccessPath,
  conditions: readonly Scalar[],
  { env, ordinals }: { readonly env: RowEnv; readonly ordinals: readonly number[] },
): EntryFilter | undefined {
  if (conditions.length === 0 || path.isPrimary || path.isIndexOnly || path.isPoint)
    return undefined;
  if (path.interval !== undefined || isSystemRelation(scan.table)) return undefined;
  const own = outputIds(scan);
  const absent = new Set(own);
  for (const column of path.index.columns) {
    const found = scan.columns.find(({ id }) => id === idOf(scan, column));
    if (found === undefined || column.expression !== undefined) continue;
    // A key loses only the sign of a floating-point zero, which no comparison sees.
    const isKept = keyKeepsValue(found.type) || ['float4', 'float8'].includes(found.type.name);
    if (isKept && column.collation?.isNondeterministic !== true) absent.delete(found.id);
  }
  const tested = conditions.filter((each) => {
    if (path.served.has(each) || usesAny(each, absent) || !usesAny(each, own)) return false;
    // The entries include those of rows that a policy hides.
    const onColumns = rewriteScalar(each, (part) =>
      usesAny(part, own) ? undefined : constant(part.type, null),
    );
    return isLeakproof(onColumns) && !isVolatile(each) && !mayOffload([each]);
  });
  if (tested.length === 0 || fractionOf(scan, tested) > PASSING_MAX) return undefined;
  if (!isRewriteOn('filter index entries')) return undefined;
  const ids = withColumnsOf([], tested);
  const decoded = ordinals.map((ordinal) =>
    ids.has(must(scan.columns[ordinal]).id) ? ordinal : -1,
  );
  const read = entryReaderOf(scan.table, path.index, decoded);
  const test = env.compileAgain(and(tested));
  return (entry, frame) => {
    // The scan itself reports an error in a value, if a row reaches that condition.
    const result = attempt(() => test(read(entry), frame));
    if (result === undefined || result === true) return true;
    frame.costBudget?.spend(ENTRY_COST);
    return false;
  };
}
