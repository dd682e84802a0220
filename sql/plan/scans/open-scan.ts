/** Opens the operators of a compiled table scan for one execution. */
import { must } from '../../../base/assert.ts';
import type { Execution, HistoricalSource } from '../execution.ts';
import type { KvRow } from '../../../base/kv/kv-txn.ts';
import type { ReadFilter } from '../../../base/kv/read-filter.ts';
import { isSystemRelation } from '../../catalog/system/system-table.ts';
import type { Operator } from '../../exec/operator.ts';
import { FilterOperator } from '../../exec/operators/row-operators.ts';
import { LatestSource, NeedsSnapshot } from '../../exec/operators/latest-source.ts';
import { LockedPointsOperator } from '../../exec/operators/lock-operators.ts';
import { ScanOperator } from '../../exec/operators/scan-operators.ts';
import type { PendingAccess, RowSource } from '../../exec/operators/scan-operators.ts';
import type { RuntimeFilter } from '../../exec/vectors/row-tests.ts';
import { TentativeScan } from '../../exec/operators/tentative-scan.ts';
import type { Access } from './compile-access.ts';
import type { Frame } from '../frame.ts';
import { candidatesOf, lockOptionsOf, lockerOf } from '../frame.ts';
import { predicateIn } from '../../compile/row-env.ts';
import type { IndexScanFilter } from '../filters/predicate-reads.ts';
import { reportingClose } from '../filters/predicate-reads.ts';
import type { ScanFilters } from '../filters/scan-filter.ts';
import { MANY_ROWS } from '../row-goal.ts';
import { candidateSource } from '../../exec/operators/candidate-source.ts';
import { CountedOperator } from '../../exec/operators/counted-operator.ts';
import { CoalesceOperator } from '../../exec/operators/coalesce-operator.ts';
import { mayReadRemotely, subqueryRunahead } from '../speculative-frames.ts';
import { isTemporaryId } from '../../catalog/temporary/temporary-ids.ts';
import { abandonTask } from '../../exec/speculation.ts';
import type { CompiledScan, ScanTime } from './compile-scan.ts';
import { preparing } from '../lookups/subquery-look-ups.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Maximum expected number of rows for which a latest read is attempted. */
const LATEST_ROWS_MAX = threshold('open-scan.LATEST_ROWS_MAX', 5000, 1);

/** Opens a read of the rows with the given encoded primary keys, using the compiled full-table scan. */
export function openRows(whole: CompiledScan, pieces: readonly string[], frame: Frame): Operator {
  const keys = pieces.map((each) => whole.spec.codec.keyOfPieces(each));
  const countReads = ({ execution }: Frame, rows: number): void =>
    execution.related.countReads(whole.spec.codec.table.id, 'fetch', rows);
  return openScan({ ...whole, countReads, access: () => ({ kind: 'points', keys }) }, frame);
}

/** Only a scan that rejects some rows of its index entries can gain from a predicate read. */
export function indexFilterOf(
  { isSecondary, predicateRead }: CompiledScan,
  own: ReadFilter | undefined,
  frame: Frame,
  kind: keyof ScanFilters,
): IndexScanFilter | undefined {
  return isSecondary && own?.rejectsRows === true ? predicateRead?.()(own, frame, kind) : undefined;
}

/** Opens the scan. `whole` is the full table scan to fall back to if a tentative index range turns out to be large. */
export function openScan(
  scan: CompiledScan,
  frame: Frame,
  whole?: CompiledScan,
  sieve?: RuntimeFilter,
): Operator {
  const { execution } = frame;
  const { spec, goal, lock, length, conditions, site, entryFilter } = scan;
  const { tally } = execution;
  if (sieve !== undefined && tally !== undefined) tally.of(site).sieved++;
  const expectedRows = goal?.at(frame);
  const limit = goal?.isExact === true ? must(expectedRows) : scan.limit;
  const access = (): Access | PendingAccess => (scan.access.yielding ?? scan.access)(frame);
  const predicate = scan.predicate === undefined ? undefined : predicateIn(scan.predicate, frame);
  const countReads = (rows: number): void => {
    scan.countReads(frame, rows);
    frame.costBudget?.spend(rows * scan.rowCost);
  };
  let operator: Operator;
  if (lock === undefined) {
    const source = sourceOf(scan, frame);
    if (source instanceof LatestSource && Math.min(length.rows, limit) > LATEST_ROWS_MAX.value) {
      throw new NeedsSnapshot('the last span was too long for one request');
    }
    const own = scan.filters.ofRows(frame);
    const indexFilter = indexFilterOf(scan, own, frame, 'ofRows');
    const input = {
      access: scan.skips ? skippingAccess(scan, frame, source, indexFilter ?? own) : access,
      predicate,
      entryFilter: entryFilter && ((entry: KvRow): boolean => entryFilter(entry, frame)),
      source,
      limit,
      expectedRows,
      txn: execution.txn,
      length,
      site,
      countReads,
      filter: indexFilter ?? own,
      conditions: conditions?.bind(undefined, frame),
      sieve,
    };
    operator =
      whole === undefined || (expectedRows !== undefined && expectedRows <= MANY_ROWS.value)
        ? new ScanOperator(spec, input, execution)
        : new TentativeScan(spec, input, execution, () => openScan(whole, frame));
    operator = reportingClose(operator, indexFilter);
    if (scan.coalescedRows !== undefined && mayReadRemotely(frame))
      operator = new CoalesceOperator(operator, execution, scan.coalescedRows(frame));
  } else {
    const written = frame.execution.together?.written;
    const locking = {
      txn: lockerOf(frame),
      lock: lockOptionsOf(lock, frame, true),
      written,
      reads: execution.reads,
    };
    operator = new LockedPointsOperator(
      spec,
      { access, predicate, countReads },
      locking,
      execution,
    );
  }
  return scan.behind.length === 0 ? operator : withPostFilters(operator, scan, frame);
}

/** The probes have the scan's filter, because a row that does not match it cannot change the result. */
function skippingAccess(
  { access, spec }: CompiledScan,
  frame: Frame,
  source: RowSource,
  filter: ReadFilter | undefined,
): () => Access | PendingAccess {
  return () =>
    must(access.yielding)(frame, (span) =>
      source.scan(span, spec.codec.keyFence, { limit: 1, filter }),
    );
}

/** Applies the filters above a scan, and takes the rows that they discard out of the scan's count of passed rows. */
function withPostFilters(rows: Operator, { behind, site }: CompiledScan, frame: Frame): Operator {
  const { execution } = frame;
  const counted = (input: Operator, sign: number): Operator =>
    new CountedOperator(input, (count) => execution.tally?.add(site, 0, 0, sign * count));
  let operator = counted(rows, -1);
  for (const { condition, withSideEffects: acts, isCorrelated, subqueries } of behind) {
    const how = { mayWait: true, withSideEffects: acts };
    const ahead = isCorrelated ? subqueryRunahead([condition], frame) : undefined;
    const input = preparing(operator, subqueries, frame);
    operator = new FilterOperator(input, predicateIn(condition, frame), execution, how, ahead);
  }
  return counted(operator, 1);
}

/**
 * Returns the source for a scan that reads at a different timestamp than its statement, or undefined for an ordinary
 * scan.
 */
export function sourceAt(
  { asOf, isInPolicy }: ScanTime,
  execution: Execution,
): HistoricalSource | undefined {
  if (asOf !== undefined) return must(execution.past?.[asOf]);
  return isInPolicy === true ? execution.present?.() : undefined;
}

export function sourceOf(
  { spec, time, keyColumn }: Pick<CompiledScan, 'spec' | 'time' | 'keyColumn'>,
  frame: Frame,
): RowSource {
  const { execution, memo } = frame;
  const { txn, kv, signal } = execution;
  const { openSystemRows, reads = txn } = sourceAt(time, execution) ?? execution;
  if (!isSystemRelation(spec.codec.table)) {
    // The rows of a temporary table belong to the session, which a runahead task lacks.
    if (execution.speculation !== undefined && isTemporaryId(spec.codec.table.id)) abandonTask();
    if (reads === undefined) return new LatestSource(kv, signal);
    const candidates = candidatesOf(frame, keyColumn);
    return candidates === undefined ? reads : candidateSource(reads, spec.codec, candidates);
  }
  // All scans of system catalogs at this timestamp share one source.
  let rows = memo.get(openSystemRows) as RowSource | undefined;
  if (rows === undefined) memo.set(openSystemRows, (rows = openSystemRows(reads)));
  return rows;
}
