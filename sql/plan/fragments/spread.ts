/**
 * Whether a scan runs at the leaders of its ranges, as a fragment. It does where several nodes lead the table, and by what
 * ANALYZE has found it reads many rows and gives few. The rows are the same as if it ran here, and come in the same order.
 */
import type { Span } from '../../../src/base/span.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { asksForNames, isVolatile, mayWait, someScalar } from '../../algebra/walk.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { Frame } from '../../compile/frame.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { Operator } from '../../exec/operator.ts';
import { GatherOperator } from '../../exec/operators/gather-operator.ts';
import { codecOf } from '../../exec/table-codec.ts';
import type { CompiledAccess } from '../compile-access.ts';
import { encodeProgram } from './fragment-codec.ts';
import type { ScanProgram } from './fragment-codec.ts';
import type { Reduction } from './fragment.ts';
import { FragmentScalars, scalarsOfReduction } from './fragment.ts';
import { openFragment } from './open-fragment.ts';

/** Fewer are read here in the time of some round trips. */
const READ_ROWS_MIN = 50_000;
/** For each row that comes back. */
const READ_FOR_EACH_MIN = 20;

const TITLES = { rows: 'Filter', first: 'Top-N Sort', groups: 'Partial Aggregate' };

/** What who takes the rows of a scan has it make of them. */
export interface Pushed {
  readonly reduction: Reduction;
  /** Of its expressions, over the scan's rows. */
  readonly env: RowEnv;
  /** That are left, roughly. */
  readonly rows: number;
}

/** Undefined: the scan is to be opened as it is. */
export type Spread = (frame: Frame, pushed: Pushed) => Operator | undefined;

/** A scan of spans of the clustered index, in their order. None of its conditions waits or is volatile. */
interface SpreadScan {
  readonly env: RowEnv;
  readonly table: TableDescriptor;
  readonly ordinals: readonly number[];
  readonly access: CompiledAccess;
  readonly conditions: readonly Scalar[];
  /** 0: it is not known. */
  readonly readRows: number;
}

export function spreadOf(scan: SpreadScan): Spread {
  const { table, readRows } = scan;
  const { span: whole, fence } = codecOf(table);
  return (frame, pushed) => {
    const { execution } = frame;
    const { txn, reads, spreading } = execution;
    const isWorthIt = readRows >= Math.max(READ_ROWS_MIN, pushed.rows * READ_FOR_EACH_MIN);
    const isWanted = spreading === 'always' || (spreading === 'where it pays' && isWorthIt);
    if (!isWanted || reads !== undefined || txn?.atLeaders?.maySpread(whole) !== true)
      return undefined;
    const { atLeaders } = txn;
    const program = programOf(scan, pushed, frame);
    const bytes = program && encodeProgram(program);
    if (program === undefined || bytes === undefined) return undefined;
    const own = { ...frame, parameters: program.parameters };
    const parts = {
      title: TITLES[pushed.reduction.kind],
      pieces: () => {
        const access = scan.access(frame);
        return atLeaders.scan(access.kind === 'spans' ? access.spans : [], fence, bytes);
      },
      open: (span: Span) => openFragment(program.fragment, { table, source: txn, span }, own),
    };
    return new GatherOperator(parts, execution);
  };
}

function programOf(scan: SpreadScan, pushed: Pushed, frame: Frame): ScanProgram | undefined {
  const isTied = (scalar: Scalar): boolean =>
    mayWait(scalar) || isVolatile(scalar) || someScalar(scalar, asksForNames);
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
    // No row may come to the value that cannot be made.
    if (error instanceof SqlError) return undefined;
    throw error;
  }
}
