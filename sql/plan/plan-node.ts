/**
 * The nodes of a physical plan. A node is immutable and shared by all executions, and `open` creates the operators for
 * one execution. A row has one slot for each entry of `columns`. Unused slots may contain NULL.
 */
import type { ColumnId } from '../algebra/scalar.ts';
import type { Operator } from '../exec/operator.ts';
import type { RuntimeFilter } from '../exec/vectors/row-tests.ts';
import type { PlanRequest } from '../optimize/cost.ts';
import type { Needs } from './plan-builder.ts';
import type { Frame } from './frame.ts';
import type { Explained } from './explain/explained.ts';
import type { OpenDistributedScan } from './fragments/distribute-scan.ts';
import type { LookUps } from './lookups/batch.ts';

export interface PlanNode extends Explained {
  readonly columns: readonly ColumnId[];
  /** Estimated number of output rows. */
  readonly rows: number;
  /** True if the rows come in the order that the parent node requested. */
  readonly isOrdered: boolean;
  readonly children: readonly PlanNode[];
  /** Creates the node's operator. `sieve` is an optional runtime filter: the node may omit rows that fail it. */
  open(frame: Frame, sieve?: RuntimeFilter): Operator;
  /** Set for scans. An alternative to `open` that runs a plan fragment at the leaders of the table's ranges. */
  readonly spread?: OpenDistributedScan | undefined;
  /**
   * Set if the node returns the rows of one scan of a primary index, each once. It is `unfiltered` if those are all the
   * rows of one span.
   */
  readonly primaryScan?: 'filtered' | 'unfiltered' | undefined;
  /** Batched alternative to `open`. A node that copies another one and changes its rows must replace this too. */
  readonly lookUps?: LookUps | undefined;
  /** True if the node only reads rows by their unique keys, so that an unneeded lookup costs little. */
  readonly isPointRead?: boolean | undefined;
}

/** Returns the question for the plan search that corresponds to a parent node's needs. */
export function requestOf({ columns, order, goal, limit }: Needs): PlanRequest {
  return { columns, goal: order?.limit ?? goal?.rows ?? limit };
}
