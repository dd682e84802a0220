/**
 * Decides whether to push a scan down to the leaders of its ranges as a fragment. It does so if several nodes lead the
 * table's ranges and the statistics predict that the scan reads many rows but returns few. The rows and their order are
 * the same as for a local scan.
 */
import type { Span } from '../../../base/span.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { looksUpObjectNames, isVolatile, mayWait, someScalar } from '../../algebra/walk.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { Frame } from '../frame.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { Operator } from '../../exec/operator.ts';
import { GatherOperator } from '../../exec/operators/gather-operator.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import type { CompiledAccess } from '../scans/compile-access.ts';
import type { ScanFilters } from '../filters/scan-filter.ts';
import { encodeProgram } from './fragment-codec.ts';
import type { ScanProgram } from './fragment-codec.ts';
import type { Reduction } from './fragment.ts';
import { FragmentScalars, scalarsOfReduction } from './fragment.ts';
import { openFragment } from './open-fragment.ts';
import type { ScanSite } from '../../exec/scan-tally.ts';
import type { TableFence } from '../../../base/kv/kv-txn.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A smaller scan finishes at the gateway within the time of a few round trips. */
const READ_ROWS_MIN = threshold('distribute-scan.READ_ROWS_MIN', 50_000, 1);
/** Minimum number of rows read for each row returned. */
const READ_FOR_EACH_MIN = threshold('distribute-scan.READ_FOR_EACH_MIN', 20, 1);

const TITLES = { rows: 'Filter', first: 'Top-N Sort', groups: 'Partial Aggregate' };

/** The work that the scan's consumer pushes down into the fragment. */
export interface PushedReduction {
  readonly reduction: Reduction;
  /** The environment of the reduction's expressions, over the scan's rows. */
  readonly env: RowEnv;
  /** Estimated number of rows after the reduction. */
  readonly rows: number;
}

/** Opens the scan as a distributed fragment. Returns undefined if the caller should open the ordinary scan instead. */
export type OpenDistributedScan = (frame: Frame, pushed: PushedReduction) => Operator | undefined;

/** A forward scan over spans of the primary index. None of its conditions may wait or be volatile. */
interface DistributableScan {
  readonly env: RowEnv;
  readonly table: TableDescriptor;
  readonly fence: TableFence;
  readonly ordinals: readonly number[];
  readonly access: CompiledAccess<Frame>;
  readonly conditions: readonly Scalar[];
  readonly filters: ScanFilters;
  readonly site: ScanSite;
  readonly countReads: (frame: Frame, rows: number) => void;
  /** Estimated number of rows read, or 0 if unknown. */
  readonly readRows: number;
}

export function planDistributedScan(scan: DistributableScan): OpenDistributedScan {
  const { table, fence, readRows, site } = scan;
  const whole = codecOf(table).span;
  return (frame, pushed) => {
    const { execution } = frame;
    const { txn, reads, isInterleaved, spreading } = execution;
    const isWorthIt =
      readRows >= Math.max(READ_ROWS_MIN.value, pushed.rows * READ_FOR_EACH_MIN.value);
    const isWanted = spreading === 'always' || (spreading === 'where it pays' && isWorthIt);
    if (!isWanted || isInterleaved === true || txn?.atLeaders.maySpread(whole) !== true)
      return undefined;
    const { atLeaders } = txn;
    const program = programOf(scan, pushed, frame);
    const bytes = program && encodeProgram(program);
    if (program === undefined || bytes === undefined) return undefined;
    const own = { ...frame, parameters: program.parameters };
    const countReads = (rows: number): void => scan.countReads(frame, rows);
    const parts = {
      title: TITLES[pushed.reduction.kind],
      site,
      countReads,
      pieces: () => {
        const access = scan.access(frame);
        const spans = access.kind === 'spans' ? access.spans : [];
        return atLeaders.scan(spans, fence, bytes, scan.filters.ofRows(frame));
      },
      open: (span: Span) =>
        openFragment(
          program.fragment,
          { table, fence, source: reads ?? txn, span, site, countReads },
          own,
        ),
    };
    return new GatherOperator(parts, execution);
  };
}

function programOf(
  scan: DistributableScan,
  pushed: PushedReduction,
  frame: Frame,
): ScanProgram | undefined {
  const isTied = (scalar: Scalar): boolean =>
    mayWait(scalar) || isVolatile(scalar) || someScalar(scalar, looksUpObjectNames);
  if ([...scan.conditions, ...scalarsOfReduction(pushed.reduction)].some(isTied)) return undefined;
  const scalars = new FragmentScalars(frame);
  try {
    const fragment = {
      ordinals: scan.ordinals,
      conditions: scan.conditions.map((condition) => scalars.of(condition, scan.env)),
      reduction: scalars.ofReduction(pushed.reduction, pushed.env),
    };
    return { table: codecOf(scan.table).fence, fragment, parameters: scalars.parameters };
  } catch (error) {
    // Evaluating a parameter failed, but it may be that no row needs that value. Run the scan locally instead.
    if (error instanceof SqlError) return undefined;
    throw error;
  }
}
